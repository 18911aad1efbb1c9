package pbio_spark;

import java.io.Serializable;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.spark.SparkConf;
import org.apache.spark.SparkEnv$;
import org.apache.spark.rpc.RpcEndpointRef;
import org.apache.spark.rpc.RpcEnv;
import org.apache.spark.util.RpcUtils;
import scala.reflect.ClassTag$;

/**
 * A thread that keeps the idle Python workers of a session in this JVM, for as long as its `WorkerLease` says.
 *
 * Spark ends the idle workers of a pool whose last activity is a minute old, so the thread moves that time forward.
 * It runs no task and wakes no worker.
 */
final class WorkerKeeper extends Thread {
    /** The variable in the environment of our workers. */
    static final String MARK = "PBIO_SPARK_WORKER";

    private static final long PERIOD_SECONDS = 10L;
    private static final long KEPT_BY_SPARK = TimeUnit.MINUTES.toNanos(1L);
    private static final Set RUNNING = ConcurrentHashMap.newKeySet();

    /** The `SparkEnv`. Janino cannot call its methods, since some name classes that Spark does not ship. */
    private final Object env;
    private final String session;

    /** By pool: the time of its last real activity, and the time that this thread has left in its place. */
    private final Map usedAt = new HashMap(), movedTo = new HashMap();

    /** Starts the keeper of a session, unless this JVM has it already. */
    static final class Start implements Runnable, Serializable {
        private final String session;

        Start(String session) { this.session = session; }

        public void run() {
            Object env = SparkEnv$.MODULE$.get();
            if (RUNNING.add(keyOf(env, session))) new WorkerKeeper(env, session).start();
        }
    }

    WorkerKeeper(Object env, String session) {
        super(null, null, endpointOf(session), 0L, false);
        this.env = env;
        this.session = session;
        setDaemon(true);
    }

    static String endpointOf(String session) { return "pbio-workers-" + session; }

    static Object keyOf(Object env, String session) { return Arrays.asList(new Object[] {env, session}); }

    public void run() {
        try {
            while (Boolean.FALSE.equals(read(env, "isStopped"))) {
                long keep = TimeUnit.SECONDS.toNanos(askDriver());
                for (Object pool : listPools()) postponeEnd(pool, keep);
                TimeUnit.SECONDS.sleep(PERIOD_SECONDS);
            }
        } catch (Throwable error) {  // an uncaught one would end the executor
            // Other errors say that the session has ended, or that the driver is out of reach.
            if (error instanceof ReflectiveOperationException || error instanceof LinkageError) Workers.warn(error);
        }
        RUNNING.remove(keyOf(env, session));
    }

    private long askDriver() throws ReflectiveOperationException {
        SparkConf conf = (SparkConf) read(env, "conf");
        RpcEndpointRef lease = RpcUtils.makeDriverRef(endpointOf(session), conf, (RpcEnv) read(env, "rpcEnv"));
        return ((Long) lease.askSync("keepSeconds", ClassTag$.MODULE$.Object())).longValue();
    }

    /** Spark's `PythonWorkerFactory` for each kind of our workers in this session. */
    private List listPools() throws ReflectiveOperationException {
        List pools = new ArrayList();
        synchronized (env) {
            for (Object pool : Plans.toMap(read(env, "pythonWorkers")).values()) {
                Map variables = Plans.toMap(read(pool, "envVars"));
                boolean isOfSession = session.equals(variables.get("SPARK_JOB_ARTIFACT_UUID"));
                // If Spark captures the workers' logs, each run of a stream has new pools, which would pile up.
                boolean isLogged = variables.containsKey("PYSPARK_SPARK_SESSION_UUID");
                if (isOfSession && !isLogged && variables.containsKey(MARK)) pools.add(pool);
            }
        }
        return pools;
    }

    private void postponeEnd(Object pool, long keep) throws ReflectiveOperationException {
        Field activity = findField(pool, "lastActivityNs");
        synchronized (pool) {
            if (!activity.get(pool).equals(movedTo.get(pool))) usedAt.put(pool, activity.get(pool));
            long used = ((Long) usedAt.get(pool)).longValue();
            long extension = Math.max(0L, keep - KEPT_BY_SPARK);
            activity.setLong(pool, used + Math.min(extension, System.nanoTime() - used));
            movedTo.put(pool, activity.get(pool));
        }
    }

    static Object read(Object owner, String field) throws ReflectiveOperationException {
        return findField(owner, field).get(owner);
    }

    /** Scala puts the name of the class before that of some private fields. */
    private static Field findField(Object owner, String name) throws NoSuchFieldException {
        for (Field field : owner.getClass().getDeclaredFields()) {
            if (field.getName().equals(name) || field.getName().endsWith("$" + name)) {
                field.setAccessible(true);
                return field;
            }
        }
        throw new NoSuchFieldException(name);
    }
}

package pbio_spark;

import java.io.File;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.Map;
import java.util.Set;
import org.apache.spark.JobArtifactSet;
import org.apache.spark.JobArtifactState;
import org.apache.spark.SparkEnv$;
import org.apache.spark.rpc.RpcCallContext;
import org.apache.spark.rpc.RpcEndpoint;
import org.apache.spark.rpc.RpcEnv;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.artifact.ArtifactManager$;
import org.apache.spark.sql.execution.datasources.DataSourceManager;
import org.apache.spark.sql.internal.SQLConf;
import scala.Option;
import scala.PartialFunction;
import scala.runtime.AbstractPartialFunction;
import scala.runtime.BoxedUnit;

/**
 * The driver's answer to each `WorkerKeeper`: for how many seconds the idle workers of a session are kept.
 *
 * Each session of Connect, and each of its streams, has workers of its own and so a lease. Classic sessions share one.
 */
public final class WorkerLease implements RpcEndpoint {
    private static final String CLASSIC = "default";
    private static final Map BY_SESSION = new HashMap();

    /** It is loaded now, since the last question comes when a session of Connect has lost its jars. */
    private static final Class LOADED = Answer.class;

    private final RpcEnv rpcEnv;
    private final String session;

    /** The folder that Spark deletes when a session of Connect ends; null for classic sessions. */
    private final File artifacts;

    /** The threads of the streams that read or write a source of ours. Each ends with its stream. */
    private final Set streams = new HashSet();
    private final boolean isMadeByStream = isStream(Thread.currentThread());
    private SQLConf settings = SparkSession.active().sessionState().conf();

    private WorkerLease(RpcEnv rpcEnv, String session) {
        this.rpcEnv = rpcEnv;
        this.session = session;
        artifacts = session.equals(CLASSIC)
            ? null : ArtifactManager$.MODULE$.artifactRootDirectory().resolve(session).toFile();
        if (artifacts != null) artifacts.mkdirs();
        noteThread();
    }

    /** Notes that this thread uses a source. Returns what starts the keeper of its session on an executor. */
    public static Runnable renew() throws ReflectiveOperationException {
        markSources();
        Option state = JobArtifactSet.getCurrentJobArtifactState();
        String session = state.isEmpty() ? CLASSIC : ((JobArtifactState) state.get()).uuid();
        findLease(session).noteThread();
        Runnable start = new WorkerKeeper.Start(session);
        start.run();
        return start;
    }

    /** Spark has a pool of workers for each environment, so a variable sets ours apart from those of other code. */
    private static void markSources() {
        DataSourceManager sources = SparkSession.active().sessionState().dataSourceManager();
        for (String name : new String[] {"pbio", "bp5"}) {
            if (!sources.dataSourceExists(name)) continue;
            Map variables = sources.lookupDataSource(name).dataSourceCls().envVars();
            synchronized (variables) {
                variables.putIfAbsent(WorkerKeeper.MARK, "1");
            }
        }
    }

    private static WorkerLease findLease(String session) throws ReflectiveOperationException {
        RpcEnv rpcEnv = (RpcEnv) WorkerKeeper.read(SparkEnv$.MODULE$.get(), "rpcEnv");
        synchronized (BY_SESSION) {
            WorkerLease lease = (WorkerLease) BY_SESSION.get(session);
            if (lease != null && lease.rpcEnv == rpcEnv) return lease;
            lease = new WorkerLease(rpcEnv, session);
            rpcEnv.setupEndpoint(WorkerKeeper.endpointOf(session), lease);
            BY_SESSION.put(session, lease);
            return lease;
        }
    }

    /** A stream has a copy of the settings from its start, which must not hide later changes. */
    private synchronized void noteThread() {
        if (isStream(Thread.currentThread())) streams.add(Thread.currentThread());
        else settings = SparkSession.active().sessionState().conf();
    }

    /** The package of this class differs between the versions of Spark. */
    private static boolean isStream(Thread thread) {
        return thread.getClass().getSuperclass().getName().endsWith(".QueryExecutionThread");
    }

    private synchronized boolean hasStreams() {
        for (Iterator threads = streams.iterator(); threads.hasNext(); ) {
            if (!((Thread) threads.next()).isAlive()) threads.remove();
        }
        return !streams.isEmpty();
    }

    private synchronized long keepSeconds() {
        try {
            long seconds = Settings.keepSeconds(settings);
            return hasStreams() && seconds > 0 ? Long.MAX_VALUE : seconds;
        } catch (IllegalArgumentException reportedByNextQuery) {
            return 0L;
        }
    }

    /** Nothing can use the workers of a stream of Connect after that stream. */
    private boolean hasEnded() {
        if (session.equals(CLASSIC)) return false;
        return isMadeByStream ? !hasStreams() : !artifacts.exists();
    }

    private void reply(RpcCallContext caller) {
        boolean hasEnded = hasEnded();
        caller.reply(Long.valueOf(hasEnded ? 0L : keepSeconds()));
        if (hasEnded) stop();
    }

    public RpcEnv rpcEnv() { return rpcEnv; }

    public PartialFunction receiveAndReply(RpcCallContext caller) { return new Answer(caller); }

    public void onStop() {
        synchronized (BY_SESSION) {
            BY_SESSION.remove(session, this);
        }
    }

    final class Answer extends AbstractPartialFunction {
        private final RpcCallContext caller;

        Answer(RpcCallContext caller) { this.caller = caller; }

        public boolean isDefinedAt(Object question) { return true; }

        public Object apply(Object question) {
            reply(caller);
            return BoxedUnit.UNIT;
        }
    }
}

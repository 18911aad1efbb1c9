package pbio_spark;

import org.apache.spark.sql.internal.SQLConf;

/** Keeps the Python workers of the sources through pauses, if this Spark allows it. Otherwise it does nothing. */
final class Workers {
    /** Call it on the driver, before Python is asked. It returns what tasks give to `keepOnExecutor`, or null. */
    static Runnable keep() {
        Settings.keepSeconds(SQLConf.get());  // a bad value fails the query
        try {
            return (Runnable) Class.forName("pbio_spark.WorkerLease").getMethod("renew").invoke(null);
        } catch (Throwable error) {
            warn(error.getCause() == null ? error : error.getCause());
            return null;
        }
    }

    static void keepOnExecutor(Runnable keeper) {
        if (keeper != null) keeper.run();
    }

    static void warn(Throwable reason) {
        Settings.warnOnce("The pbio adapter cannot keep Python workers through a pause on this Spark: " + reason);
    }
}

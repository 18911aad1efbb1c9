package pbio_spark;

/** Which part of Spark asks the provider for a table. The arguments are the same for all, so only the stack tells. */
final class Caller {
    static boolean isCatalog() { return direct().endsWith(".V2SessionCatalog"); }

    static boolean isWriter() { return direct().endsWith(".DataFrameWriter"); }

    static boolean isStreamWriter() { return isWithin("DataStreamWriter", "startInternal"); }

    static boolean replacesTable() {
        return isWithin("ReplaceTableAsSelectExec", "run") || isWithin("AtomicReplaceTableAsSelectExec", "run");
    }

    static boolean refreshesTable() { return isWithin("Catalog", "refreshTable"); }

    /** Spark 4.0 runs `saveAsTable` of its own formats without a plan: it looks the table up, and then drops it. */
    static boolean dropsTableUnseen() {
        StackTraceElement[] frames = new Throwable().getStackTrace();
        for (int i = 1; i < frames.length; i++) {
            if (is(frames[i - 1], "SparkSession", "table") && is(frames[i], "DataFrameWriter", "saveAsTable")) {
                return true;
            }
        }
        return false;
    }

    private static boolean isWithin(String className, String method) {
        for (StackTraceElement frame : new Throwable().getStackTrace()) {
            if (is(frame, className, method)) return true;
        }
        return false;
    }

    private static boolean is(StackTraceElement frame, String className, String method) {
        return frame.getClassName().endsWith("." + className) && frame.getMethodName().equals(method);
    }

    private static String direct() {
        for (StackTraceElement frame : new Throwable().getStackTrace()) {
            if (!frame.getClassName().startsWith("pbio_spark.")) return frame.getClassName();
        }
        return "";
    }
}

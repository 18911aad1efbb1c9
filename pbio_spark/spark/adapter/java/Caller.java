package pbio_spark;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;

/** Which part of Spark asks the provider for a table. The arguments are the same for all, so only the stack tells. */
final class Caller {
    /** The names of the methods below that this Spark lacks. */
    private static final List MISSING = new ArrayList();

    private static final Site CATALOG = find("execution.datasources.v2.V2SessionCatalog", "loadTable");
    private static final Site REPLACE = find("execution.datasources.v2.ReplaceTableAsSelectExec", "run");
    private static final Site ATOMIC_REPLACE = find("execution.datasources.v2.AtomicReplaceTableAsSelectExec", "run");
    private static final Site SAVE_AS_TABLE = find("classic.DataFrameWriter", "saveAsTable");
    private static final Site START_STREAM = find("classic.DataStreamWriter", "startInternal");
    private static final Site REFRESH = find("classic.Catalog", "refreshTable");
    private static final Site LOOK_UP = find("classic.SparkSession", "table");

    /** A method of Spark to look for on the stack. */
    static final class Site {
        final String className, method;

        Site(String className, String method) {
            this.className = className;
            this.method = method;
        }

        boolean matches(StackTraceElement frame) {
            return frame.getClassName().equals(className) && frame.getMethodName().equals(method);
        }

        boolean exists() {
            try {
                ClassLoader ofSpark = org.apache.spark.sql.SparkSession.class.getClassLoader();
                for (Method declared : Class.forName(className, false, ofSpark).getDeclaredMethods()) {
                    if (declared.getName().equals(method)) return true;
                }
                return false;
            } catch (ClassNotFoundException missing) {
                return false;
            }
        }
    }

    private static Site find(String className, String method) {
        Site site = new Site("org.apache.spark.sql." + className, method);
        if (!site.exists()) MISSING.add(site.className + "." + method);
        return site;
    }

    /** Whether this Spark has all those methods. A vendor's build may have renamed one. */
    static boolean isReliable() { return MISSING.isEmpty(); }

    static void warnIfUnreliable() {
        if (isReliable()) return;
        Settings.warnOnce("The pbio adapter refuses to replace pbio tables, because this Spark lacks " + MISSING);
    }

    static boolean isCatalog() { return direct().equals(CATALOG.className); }

    static boolean isWriter() { return direct().equals(SAVE_AS_TABLE.className); }

    static boolean isStreamWriter() { return isWithin(START_STREAM); }

    static boolean replacesTable() { return isWithin(REPLACE) || isWithin(ATOMIC_REPLACE); }

    static boolean refreshesTable() { return isWithin(REFRESH); }

    /** Spark 4.0 runs `saveAsTable` of its own formats without a plan: it looks the table up, and then drops it. */
    static boolean dropsTableUnseen() {
        StackTraceElement[] frames = new Throwable().getStackTrace();
        for (int i = 1; i < frames.length; i++) {
            if (LOOK_UP.matches(frames[i - 1]) && SAVE_AS_TABLE.matches(frames[i])) return true;
        }
        return false;
    }

    private static boolean isWithin(Site site) {
        for (StackTraceElement frame : new Throwable().getStackTrace()) {
            if (site.matches(frame)) return true;
        }
        return false;
    }

    private static String direct() {
        for (StackTraceElement frame : new Throwable().getStackTrace()) {
            if (!frame.getClassName().startsWith("pbio_spark.")) return frame.getClassName();
        }
        return "";
    }
}

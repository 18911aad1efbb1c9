package pbio_spark;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Collections;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.security.UserGroupInformation;
import org.apache.spark.network.util.JavaUtils;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.catalyst.util.DateTimeUtils;
import org.apache.spark.sql.internal.SQLConf;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;

/** The settings of the session: those that switch the adapter on, and those that Python gets as options. */
final class Settings {
    /** Both are filled in when the jar is compiled: the minor version of Spark, and a hash of these sources. */
    static final String SPARK = "@SPARK@", BUILD = "@BUILD@";

    private static final String OF_FILE_SYSTEMS = "^fs\\.(s3a|azure|gs)\\.|^google\\.cloud\\."
        + "|^fs\\.(defaultFS$|viewfs\\.mounttable\\.|permissions\\.umask-mode)"
        + "|^dfs\\.(replication$|blocksize$|nameservices|ha\\.namenodes\\.|namenode\\.rpc-address"
        + "|data\\.transfer\\.protection)"
        + "|^dfs\\.client\\.(failover\\.|use\\.datanode\\.hostname|socket-timeout|block\\.write\\.)"
        + "|^hadoop\\.(rpc\\.protection|security\\.(authentication|key\\.provider\\.path|token\\.service\\.use_ip))"
        + "|^spark\\.sql\\.(files\\.|sources\\.partitionColumnTypeInference|streaming\\.schemaInference)"
        + "|^spark\\.pbio\\.strict$";
    private static final String KEEP_WORKERS = "spark.pbio.adapter.keepWorkers";
    private static final Set WARNED = Collections.synchronizedSet(new HashSet());

    static void warnOnce(String message) {
        if (WARNED.add(message)) org.slf4j.LoggerFactory.getLogger("pbio_spark").warn(message);
    }

    static boolean isSet(String name) {
        return !"false".equalsIgnoreCase(SQLConf.get().getConfString("spark.pbio.adapter." + name, "true"));
    }

    /** How long idle Python workers are kept after their last use. */
    static long keepSeconds(SQLConf conf) {
        String time = conf.getConfString(KEEP_WORKERS, "30min");
        try {
            long seconds = JavaUtils.timeStringAsSec(time);
            if (seconds >= 0) return seconds;
        } catch (NumberFormatException reportedBelow) {
            // Its message does not name the setting.
        }
        throw new IllegalArgumentException("[PBIO_BAD_OPTION] " + KEEP_WORKERS + " must be a time, not '" + time
            + "'\n  hint: give one such as 90s, 30min or 2h; or 0, to leave idle workers to Spark");
    }

    static boolean fitsSpark() { return org.apache.spark.package$.MODULE$.SPARK_VERSION().startsWith(SPARK + "."); }

    static boolean isOn() {
        if (fitsSpark()) return isSet("enabled");
        warnOnce("The pbio adapter was built for Spark " + SPARK + " and is not used; run `pbio jar` again.");
        return false;
    }

    /** Options for the Python source: those of a table, then those of the query, and Hadoop's settings. */
    static CaseInsensitiveStringMap forPython(Map ofTable, CaseInsensitiveStringMap ofQuery) {
        Map options = new TreeMap(String.CASE_INSENSITIVE_ORDER);
        options.putAll(ofTable);
        options.putAll(ofQuery.asCaseSensitiveMap());
        options.put("hadoopSecrets", hadoopSettings());
        return new CaseInsensitiveStringMap(options);
    }

    /** The same, with the session's time zone as a default. */
    static CaseInsensitiveStringMap forReading(Map ofTable, CaseInsensitiveStringMap ofQuery) {
        Map options = new TreeMap(String.CASE_INSENSITIVE_ORDER);
        options.put("timeZone", DateTimeUtils.getZoneId(SQLConf.get().sessionLocalTimeZone()).normalized().getId());
        options.putAll(ofTable);
        return forPython(options, ofQuery);
    }

    /** What the session has set for file sources and Hadoop's file systems, and Hadoop's user, as JSON. */
    private static String hadoopSettings() {
        try {
            Class.forName("org.apache.hadoop.hdfs.HdfsConfiguration"); // Hadoop reads hdfs-site.xml only from then on
        } catch (ClassNotFoundException missing) {
            // This Spark has no client of HDFS, and so none of its settings.
        }
        Configuration hadoop = SparkSession.active().sessionState().newHadoopConf();
        ObjectNode json = PythonSource.JSON.createObjectNode();
        for (Object key : hadoop.getValByRegex(OF_FILE_SYSTEMS).keySet()) {
            String[] sources = hadoop.getPropertySources((String) key);
            boolean isDefault = sources != null && sources[sources.length - 1].endsWith("-default.xml");
            if (!isDefault) json.put((String) key, hadoop.get((String) key));
        }
        try {
            UserGroupInformation user = UserGroupInformation.getCurrentUser();
            if (user.getRealUser() != null) json.put("user.proxy", "true");
            return json.put("user.name", user.getShortUserName()).toString();
        } catch (java.io.IOException error) {
            throw new java.io.UncheckedIOException(error);
        }
    }
}

package pbio_spark;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Collections;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.catalyst.util.DateTimeUtils;
import org.apache.spark.sql.internal.SQLConf;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;

/** The settings of the session: those that switch the adapter on, and those that Python gets as options. */
final class Settings {
    /** Both are filled in when the jar is compiled: the minor version of Spark, and a hash of these sources. */
    static final String SPARK = "@SPARK@", BUILD = "@BUILD@";

    private static final String OF_FILE_SYSTEMS = "^fs\\.(defaultFS$|s3a\\.|azure\\.|gs\\.)|^google\\.cloud\\."
        + "|^spark\\.sql\\.(files\\.|sources\\.partitionColumnTypeInference|streaming\\.schemaInference)"
        + "|^spark\\.pbio\\.strict$";
    private static final Set WARNED = Collections.synchronizedSet(new HashSet());

    static void warnOnce(String message) {
        if (WARNED.add(message)) org.slf4j.LoggerFactory.getLogger("pbio_spark").warn(message);
    }

    static boolean isSet(String name) {
        return !"false".equalsIgnoreCase(SQLConf.get().getConfString("spark.pbio.adapter." + name, "true"));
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
        Configuration hadoop = SparkSession.active().sessionState().newHadoopConf();
        ObjectNode json = PythonSource.JSON.createObjectNode();
        for (Object key : hadoop.getValByRegex(OF_FILE_SYSTEMS).keySet()) {
            String[] sources = hadoop.getPropertySources((String) key);
            boolean isDefault = sources != null && sources[sources.length - 1].equals("core-default.xml");
            if (!isDefault) json.put((String) key, hadoop.get((String) key));
        }
        return json.put("user.name", org.apache.spark.util.Utils.getCurrentUserName()).toString();
    }
}

package pbio_spark;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.regex.Pattern;
import org.apache.spark.sql.catalyst.analysis.ResolvedIdentifier;
import org.apache.spark.sql.catalyst.analysis.ResolvedTable;
import org.apache.spark.sql.catalyst.catalog.CatalogStorageFormat;
import org.apache.spark.sql.catalyst.catalog.CatalogTable;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.plans.logical.TableSpec;
import org.apache.spark.sql.execution.command.CreateTableLikeCommand;
import org.apache.spark.sql.execution.datasources.v2.DataSourceV2Relation;
import org.apache.spark.sql.internal.SQLConf;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import scala.Option;
import scala.Product;

/**
 * Shows `credentials.py` what a statement would store of a table. This happens in the optimiser: Spark logs the plan of
 * a statement only once it has a physical one.
 */
final class Credentials {
    private static final String REDACTED = "spark.sql.redaction.options.regex";
    private static final String HIDDEN = "(?i)^(option\\.)?(storage(\\.|$)|kafka\\.(sasl|ssl)\\.)"
        + "|^(spark\\.hadoop\\.)?(fs|google\\.cloud)\\..*\\bkey\\b"
        + "|(s3[an]?://\\w+:)[^\\s\":@]{1,256}@"
        + "|(://[^/\\s:?#\"\\[]+:)(?!\\d*[/,;?#]|\\$)[^\\s\":@]{1,256}@"
        + "|(:/+[^/\\s:?#\"]*:)[^/\\s?#\"]+@|(https?:/+)[^/\\s?#\"]+@"
        + "|\\?(?:\\S*&)?(?:[\\w-]*(?:sig|signature|token|secret|password|credential"
        + "|(?:api|app|auth|access|account|private|rl|subscription)[-_]?key)|key|delegation)=";
    private static final Set HIDING = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap()));

    /** Does once what `register` does, for a session that has only the jar. */
    static void hide(SQLConf conf) {
        if (!HIDING.add(conf)) return;
        String before = conf.getConfString(REDACTED);
        if (!before.contains(HIDDEN)) conf.setConfString(REDACTED, before + "|" + HIDDEN);
    }

    /** Throws Python's refusal. */
    static void check(LogicalPlan statement) {
        String kind = statement.nodeName();
        Object spec = find(statement, "tableSpec"), described = find(statement, "tableDesc");
        if (described == null && kind.startsWith("Create")) described = find(statement, "table");
        if (spec instanceof TableSpec) {
            TableSpec table = (TableSpec) spec;
            Object provider = find(table, "provider");
            if (provider == null) provider = SQLConf.get().defaultDataSourceName();
            ask(provider, nameOf(statement), table.properties(), Plans.toMap(table.options()), find(table, "location"));
        } else if (described instanceof CatalogTable) {
            CatalogTable table = (CatalogTable) described;
            askOfFormat(find(table, "provider"), table.identifier(), table.properties(), table.storage());
        } else if (statement instanceof CreateTableLikeCommand) {
            checkCopy((CreateTableLikeCommand) statement);
        } else if (kind.matches("CreateTableLike|SetTableProperties|SetTableLocation")) {
            RelayTable altered = Plans.tableOf(find(statement, "table"));
            Object provider = altered == null ? find(statement, "provider") : altered.name;
            ask(provider, nameOf(statement), find(statement, "properties"), new HashMap(), find(statement, "location"));
        } else if (find(statement, "originalText") instanceof String) {
            checkView(statement, (String) find(statement, "originalText"));
        }
    }

    private static void checkCopy(CreateTableLikeCommand copy) {
        Object provider = find(copy, "provider");
        if (provider == null && Catalog.active().tableExists(copy.sourceTable())) {
            provider = find(Catalog.describe(copy.sourceTable()), "provider");
        }
        askOfFormat(provider, copy.targetTable(), copy.properties(), copy.fileFormat());
    }

    /** A view keeps its text, and with it the options that follow WITH. */
    private static void checkView(LogicalPlan statement, String text) {
        for (Object node : Plans.nodes(statement)) {
            if (!(node instanceof DataSourceV2Relation) || Plans.tableOf(node) == null) continue;
            Map given = ((DataSourceV2Relation) node).options(), spelled = new HashMap();
            for (Object key : given.keySet()) {
                String value = (String) given.get(key);
                boolean isSpelled = text.contains(value) || value.matches("(?s).*['\"\\\\].*");  // or may be escaped
                String option = "(?is).*\\bWITH\\s*\\((.*[^\\w.])?" + Pattern.quote((String) key) + "[^\\w.].*";
                if (isSpelled && text.matches(option)) spelled.put(key, value);
            }
            ask(Plans.tableOf(node).name, nameOf(statement), null, spelled, null);
        }
    }

    private static void askOfFormat(Object provider, Object name, Object properties, CatalogStorageFormat format) {
        ask(provider, name, properties, Plans.toMap(format.properties()), find(format, "locationUri"));
    }

    /** The properties, a map of Scala, and the location may be null. */
    private static void ask(Object provider, Object name, Object properties, Map options, Object location) {
        if (!(provider instanceof String) || !Relay.provides((String) provider)) return;
        Map stored = properties == null ? new HashMap() : new HashMap(Plans.toMap(properties));
        for (Object key : options.keySet()) stored.put("option." + key, options.get(key));
        if (location != null && location.toString().contains("://")) stored.put("location", location.toString());
        stored.values().removeAll(Collections.singleton(null));
        if (stored.isEmpty()) return;
        ObjectNode question = PythonSource.question("credentials").put("place", String.valueOf(name));
        question.putPOJO("properties", stored);
        PythonSource.ask(((String) provider).toLowerCase(), CaseInsensitiveStringMap.empty(), question);
    }

    private static Object nameOf(LogicalPlan statement) {
        Object name = find(statement, "name");
        if (name == null) name = find(statement, "table");
        if (name instanceof ResolvedTable) return ((ResolvedTable) name).identifier();
        return name instanceof ResolvedIdentifier ? ((ResolvedIdentifier) name).identifier() : name;
    }

    /** An argument of a node, or the content of an optional one; null if it has none. */
    private static Object find(Product node, String name) {
        for (int i = 0; i < node.productArity(); i++) {
            if (!node.productElementName(i).equals(name)) continue;
            Object value = node.productElement(i);
            if (!(value instanceof Option)) return value;
            return ((Option) value).isEmpty() ? null : ((Option) value).get();
        }
        return null;
    }
}

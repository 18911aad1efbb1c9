package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.spark.sql.SaveMode;
import org.apache.spark.sql.catalyst.TableIdentifier;
import org.apache.spark.sql.catalyst.analysis.ResolvedIdentifier;
import org.apache.spark.sql.catalyst.catalog.CatalogTable;
import org.apache.spark.sql.catalyst.catalog.CatalogUtils;
import org.apache.spark.sql.catalyst.catalog.HiveTableRelation;
import org.apache.spark.sql.catalyst.plans.logical.*;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.execution.datasources.HadoopFsRelation;
import org.apache.spark.sql.execution.datasources.LogicalRelation;
import org.apache.spark.sql.execution.datasources.v2.DataSourceV2Relation;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import scala.Option;

/** Describes CREATE TABLE and REPLACE TABLE to `guards.py`, also those of `saveAsTable` and `writeTo`. */
final class NewTables {
    /** Returns the statement to run. */
    static LogicalPlan checkCreation(LogicalPlan statement) {
        V2CreateTablePlan creation = (V2CreateTablePlan) statement;
        if (!(creation.name() instanceof ResolvedIdentifier)) return statement;
        ResolvedIdentifier resolved = (ResolvedIdentifier) creation.name();
        if (!Catalog.has(resolved)) return statement;
        TableIdentifier name = Catalog.toTableIdentifier(resolved.identifier());
        TableSpec spec = (TableSpec) Plans.argument(statement, "tableSpec");
        String provider = spec.provider().isEmpty() ? "" : ((String) spec.provider().get()).toLowerCase();
        boolean isReplace = statement instanceof ReplaceTableAsSelect, exists = Catalog.active().tableExists(name);
        if (statement instanceof ReplaceTable && exists) requireKnownCallers(name, provider);
        if (isReplace && exists) checkReplacement(name, statement, provider);
        if (!Relay.provides(provider)) return statement;

        Transform[] partitioning = (Transform[]) Plans.toList(creation.partitioning()).toArray(new Transform[0]);
        String partitionColumns = Statements.partitionColumns(provider, partitioning);
        if (statement instanceof V2CreateTableAsSelectPlan && (isReplace || !exists)) {
            Map options = RelayTable.mark(Plans.toMap(spec.options()));
            options.putAll(Plans.toMap(Plans.argument(statement, "writeOptions")));
            if (partitioning.length > 0) options.put("partitionColumns", partitionColumns);
            checkWrite(name, statement, provider, options, spec.location(), isReplace);
        }
        return Catalog.isHive() ? NewColumns.withPartitionsLast(statement, partitioning) : statement;
    }

    private static void checkWrite(
            TableIdentifier name, LogicalPlan statement, String source, Map options, Option location, boolean replaces) {
        ObjectNode question = PythonSource.question("create").put("replace", replaces);
        question.put("schema", queryOf(statement).schema().json());
        question.put("knowsPath", Settings.isOn() || options.containsKey("path"));
        if (Catalog.active().tableExists(name) && Catalog.isManaged(name)) {
            question.put("dropped", Catalog.locationOf(name));
        }
        if (statement instanceof V2CreateTablePlan) options.put(StoredTable.IN_CATALOG, "true");
        options.put("path", Catalog.newLocation(name, location));
        ask(source, options, question, statement);
    }

    /** `saveAsTable` from or to Spark's own formats, since Spark 4.1. It does not see that its query reads a V2 table. */
    static void checkSaveAsOtherFormat(LogicalPlan statement) {
        CatalogTable table = (CatalogTable) Plans.argument(statement, "tableDesc");
        boolean isOverwrite = Plans.argument(statement, "mode") == SaveMode.Overwrite;
        if (!isOverwrite || !Catalog.active().tableExists(table.identifier())) return;
        String provider = ((String) table.provider().get()).toLowerCase();
        checkReplacement(table.identifier(), statement, provider);
        if (!Relay.provides(provider)) return;

        Map options = new HashMap(Plans.toMap(table.storage().properties()));
        List partitioning = Plans.toList(table.partitionColumnNames());
        if (!partitioning.isEmpty()) options.put("partitionColumns", PythonSource.JSON.valueToTree(partitioning).toString());
        String location = table.storage().locationUri().isEmpty() ? null : CatalogUtils.URIToString(table.location());
        checkWrite(table.identifier(), statement, provider, options, Option.apply(location), true);
    }

    /** If `Caller` cannot recognise a replacement, Spark may drop the old table and then fail to write the new one. */
    private static void requireKnownCallers(TableIdentifier name, String provider) {
        if (Caller.isReliable()) return;
        Option old = Catalog.describe(name).provider();
        boolean isOfAdapter = Relay.provides(provider) || (old.isDefined() && Relay.provides((String) old.get()));
        if (isOfAdapter) Statements.refuse("pbio", "UnknownCallers");
    }

    /** Spark drops a table before it runs the query that replaces it. */
    private static void checkReplacement(TableIdentifier name, LogicalPlan statement, String provider) {
        requireKnownCallers(name, provider);
        String source = Relay.provides(provider) ? provider : null;
        for (Object node : Plans.nodes(queryOf(statement))) {
            if (source == null && Plans.tableOf(node) != null) source = Plans.tableOf(node).name;
        }
        if (source == null || Catalog.locationOf(name) == null) return;
        Map options = new HashMap();
        options.put("path", Catalog.locationOf(name));
        ask(source, options, PythonSource.question("replace"), statement);
    }

    private static void ask(String source, Map options, ObjectNode question, LogicalPlan statement) {
        ArrayNode reads = question.putArray("reads");
        for (Object node : Plans.nodes(queryOf(statement))) describeRead(node, reads);
        PythonSource.ask(source, Settings.forPython(options, CaseInsensitiveStringMap.empty()), question);
    }

    /** A table of the adapter by its options, and other files by their paths. */
    private static void describeRead(Object node, ArrayNode reads) {
        RelayTable table = Plans.tableOf(node);
        Object relation = node instanceof LogicalRelation ? ((LogicalRelation) node).relation() : null;
        if (table != null && node instanceof DataSourceV2Relation) {
            Map options = Settings.forReading(table.markedOptions(), ((DataSourceV2Relation) node).options());
            reads.addObject().put("source", table.name).putPOJO("options", options);
        } else if (node instanceof HiveTableRelation) {
            reads.addObject().put("path", CatalogUtils.URIToString(((HiveTableRelation) node).tableMeta().location()));
        } else if (relation instanceof HadoopFsRelation) {
            for (Object path : Plans.toList(((HadoopFsRelation) relation).location().rootPaths())) {
                reads.addObject().put("path", path.toString());
            }
        }
    }

    private static LogicalPlan queryOf(LogicalPlan statement) {
        return (LogicalPlan) Plans.argument(statement, "query");
    }
}

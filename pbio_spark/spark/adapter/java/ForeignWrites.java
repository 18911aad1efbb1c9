package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.spark.sql.AnalysisException;
import org.apache.spark.sql.SaveMode;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.catalyst.analysis.ResolvedIdentifier;
import org.apache.spark.sql.catalyst.expressions.Attribute;
import org.apache.spark.sql.catalyst.plans.logical.AppendData;
import org.apache.spark.sql.catalyst.plans.logical.LocalRelation;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.plans.logical.RowLevelWrite;
import org.apache.spark.sql.catalyst.plans.logical.TableSpec;
import org.apache.spark.sql.catalyst.plans.logical.V2CreateTableAsSelectPlan;
import org.apache.spark.sql.catalyst.plans.logical.V2WriteCommand;
import org.apache.spark.sql.catalyst.trees.TreeNode;
import org.apache.spark.sql.connector.catalog.Table;
import org.apache.spark.sql.execution.datasources.FileIndex;
import org.apache.spark.sql.execution.datasources.SaveIntoDataSourceCommand;
import org.apache.spark.sql.streaming.OutputMode;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import scala.Product;
import scala.collection.Seq;
import scala.runtime.AbstractFunction1;
import scala.runtime.BoxedUnit;

/**
 * Tells `foreign_units.py` of an append, a stream or a merge that puts a field of a pbio source into a column of
 * another unit, in a table such as Delta's or Iceberg's. A new table takes its units from the query, which for a union
 * are those of the first branch. It changes no plan, and knows Delta's classes only by name.
 */
final class ForeignWrites {
    /** The origins of the written rows, with the paths that they get in the target. */
    private final List written = new ArrayList();

    /** The columns of the target; null if there is nothing to compare. */
    private StructType target;

    /** The target has a name in a catalog, or the path of a Delta table. */
    private String name, path;

    /** Whether the target gets the columns of the query. */
    private boolean isNew;

    /** Spark removes a sink such as Delta's from the plan before it optimises that, so this is a check of analysis. */
    static final class StreamCheck extends AbstractFunction1 {
        /** The columns of the sources that were idle in all checked batches. Each run of a stream has its own check. */
        private Set unchecked;

        public Object apply(Object root) {
            LogicalPlan plan = (LogicalPlan) root;
            if (!isStream(plan)) return BoxedUnit.UNIT;
            Statements.checkOutputMode(plan, sinkOf(plan));
            Set idle = findIdleColumns(plan);
            if (unchecked == null || !idle.containsAll(unchecked)) {
                check(plan);
                if (unchecked != null) idle.retainAll(unchecked);
                unchecked = idle;
            }
            return BoxedUnit.UNIT;
        }

        /** In a batch, Spark replaces each source without new rows by an empty relation that has the same columns. */
        private static Set findIdleColumns(LogicalPlan batch) {
            Set idle = new HashSet();
            for (Object leaf : Plans.toList(batch.collectLeaves())) {
                if (!(leaf instanceof LocalRelation) || !((LogicalPlan) leaf).isStreaming()) continue;
                for (Object column : Plans.toList(((LogicalPlan) leaf).output())) idle.add(((Attribute) column).exprId());
            }
            return idle;
        }
    }

    /** Throws Python's error for a column of another unit. */
    static void check(LogicalPlan statement) {
        ForeignWrites write = new ForeignWrites();
        try {
            write.describe(statement);
        } catch (Exception error) {  // as from a release of Delta with other plans, whose writes must go on
            Settings.warnOnce("The pbio adapter cannot check the units of " + statement.nodeName() + ": " + error);
            return;
        }
        if (write.target != null) write.report();
    }

    private static boolean isStream(LogicalPlan plan) {
        return plan.nodeName().startsWith("WriteToMicroBatchDataSource");
    }

    private static Object sinkOf(LogicalPlan stream) {
        if (stream.nodeName().endsWith("V1")) return Plans.argument(stream, "sink");
        Object relation = Plans.argument(stream, "relation");  // since Spark 4.2, only this has the table
        return Plans.argument((Product) (relation instanceof LogicalPlan ? relation : stream), "table");
    }

    private static boolean isOfDelta(Object part, String className) {
        return part.getClass().getName().equals("org.apache.spark.sql.delta." + className);
    }

    private void describe(LogicalPlan statement) {
        if (statement instanceof AppendData || statement instanceof RowLevelWrite) {
            describeWrite((V2WriteCommand) statement);
        } else if (statement instanceof V2CreateTableAsSelectPlan) {
            describeCreation((V2CreateTableAsSelectPlan) statement);
        } else if (statement instanceof SaveIntoDataSourceCommand) {
            describeSave((SaveIntoDataSourceCommand) statement);
        } else if (isOfDelta(statement, "commands.MergeIntoCommand")) {
            describeDeltaMerge(statement);
        } else if (isStream(statement)) {
            describeStream(statement);
        }
    }

    /** An append to a table of a catalog, or a merge that Spark itself has planned, as for Iceberg. */
    private void describeWrite(V2WriteCommand write) {
        if (Plans.tableOf(write.table()) != null) return;
        StructType columns = ((LogicalPlan) write.table()).schema();
        boolean isByPosition = write instanceof AppendData && !write.isByName();
        addColumns(write.query(), isByPosition ? columns : write.query().schema());
        if (!written.isEmpty()) setTable(write.table().name(), columns);
    }

    /** A table of this package has its own checks. */
    private void describeCreation(V2CreateTableAsSelectPlan creation) {
        TableSpec spec = (TableSpec) Plans.argument((Product) creation, "tableSpec");
        if (spec.provider().nonEmpty() && Relay.provides((String) spec.provider().get())) return;
        addColumns(creation.query(), creation.query().schema());
        name = ((ResolvedIdentifier) creation.name()).identifier().toString();
        setNewTable(creation.query());
    }

    private void describeSave(SaveIntoDataSourceCommand save) {
        if (!isOfDelta(save.dataSource(), "sources.DeltaDataSource")) return;
        addColumns(save.query(), save.query().schema());
        Map options = new CaseInsensitiveStringMap(Plans.toMap(save.options()));
        path = (String) options.get("path");
        if (!written.isEmpty() && save.mode() == SaveMode.Append) loadDelta(options);
        if (target == null) setNewTable(save.query());
    }

    private void describeStream(LogicalPlan stream) {
        LogicalPlan query = (LogicalPlan) Plans.argument(stream, "query");
        addColumns(query, query.schema()).remember(query);
        if (written.isEmpty() || Plans.argument(stream, "outputMode").equals(OutputMode.Complete())) return;
        Object sink = sinkOf(stream);
        if (isOfDelta(sink, "sources.DeltaSink")) {
            path = Plans.argument((Product) sink, "path").toString();
            loadDelta(Plans.toMap(Plans.argument(stream, "writeOptions")));
            if (target == null) setNewTable(query);
        } else if (!stream.nodeName().endsWith("V1") && !(sink instanceof RelayTable)) {
            setTable(((Table) sink).name(), ((Table) sink).schema());
        }
    }

    private void describeDeltaMerge(LogicalPlan merge) {
        Lineage source = new Lineage((LogicalPlan) Plans.argument(merge, "source"));
        if (source.isEmpty()) return;
        for (Object clause : Plans.toList(merge.expressions())) {
            for (Object action : Plans.toList(((TreeNode) clause).children())) {
                if (!((TreeNode) action).nodeName().equals("DeltaMergeAction")) continue;
                List origins = source.of(Plans.argument((Product) action, "expr"));
                List names = Plans.toList((Seq) Plans.argument((Product) action, "targetColNameParts"));
                for (int i = names.size() - 1; i >= 0; i--) origins = Lineage.below((String) names.get(i), origins);
                written.addAll(origins);
            }
        }
        target = ((LogicalPlan) Plans.argument(merge, "target")).schema();
        path = ((FileIndex) Plans.argument(merge, "targetFileIndex")).rootPaths().head().toString();
    }

    /** Notes that the columns of a query go, by position, into those of some names. */
    private Lineage addColumns(LogicalPlan query, StructType named) {
        Lineage lineage = new Lineage(query);
        List columns = Plans.toList(query.output());
        for (int i = 0; i < Math.min(columns.size(), named.size()); i++) {
            written.addAll(Lineage.below(named.apply(i).name(), lineage.of(columns.get(i))));
        }
        return lineage;
    }

    private void setTable(String tableName, StructType columns) {
        name = tableName;
        target = columns;
    }

    private void setNewTable(LogicalPlan query) {
        isNew = true;
        target = query.schema();
    }

    /** Of the options of the write, only the settings of file systems apply to this read. */
    private void loadDelta(Map options) {
        Map settings = new HashMap();
        for (Object key : options.keySet()) {
            if (((String) key).matches("d?fs\\..*")) settings.put(key, options.get(key));
        }
        try {
            target = SparkSession.active().read().format("delta").options(settings).load(path).schema();
        } catch (Exception error) {
            boolean isNewTable = error instanceof AnalysisException;
            if (!isNewTable) throw new IllegalStateException(error);
        }
    }

    /** Python is asked only if two units are spelled differently, since it knows whether they mean the same. */
    private void report() {
        Map units = ColumnUnits.of(target);
        ObjectNode question = PythonSource.question("units").put("table", name).put("path", path).put("isNew", isNew);
        ArrayNode columns = question.putArray("columns");
        for (Object field : written) {
            Lineage.Origin origin = (Lineage.Origin) field;
            String stated = (String) units.get(origin.path);
            if (stated == null || stated.equals(origin.unit) || origin.checked.contains(keyOf(origin))) continue;
            ObjectNode column = columns.addObject().putPOJO("path", origin.path);
            column.put("unit", origin.unit).put("stated", stated);
        }
        if (columns.size() == 0) return;
        PythonSource.ask("pbio", Settings.forPython(new HashMap(), CaseInsensitiveStringMap.empty()), question);
        for (Object field : written) ((Lineage.Origin) field).checked.add(keyOf((Lineage.Origin) field));
    }

    private List keyOf(Lineage.Origin origin) { return Arrays.asList(new Object[] {name, path, origin.path}); }
}

package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.List;
import java.util.Map;
import org.apache.spark.sql.catalyst.analysis.ResolvedTable;
import org.apache.spark.sql.catalyst.plans.logical.*;
import org.apache.spark.sql.connector.catalog.TableChange;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.streaming.OutputMode;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;

/**
 * Describes statements to `guards.py` before they run. Spark guards the tables of its own file formats, but of a V2
 * provider it drops, renames and replaces whatever it is told to.
 */
final class Statements {
    /** The statements on a table that Python may refuse, besides those that alter it. */
    private static final List GUARDED = Filter.words(
        "TruncateTable AddPartitions DropPartitions RenamePartitions TruncatePartition DeleteFromTable UpdateTable "
        + "MergeIntoTable AnalyzeTable AnalyzeColumn LoadData SetTableSerDeProperties");

    /** Throws Python's refusal, or returns the statement to run. */
    static LogicalPlan check(LogicalPlan statement) {
        String kind = statement.nodeName();
        if (kind.startsWith("CreateTableLike")) statement = TableCopies.withOptions(statement);
        Credentials.check(statement);
        ForeignWrites.check(statement);
        if (statement instanceof V2CreateTablePlan) return NewTables.checkCreation(statement);
        if (kind.equals("SaveAsV1TableCommand")) NewTables.checkSaveAsOtherFormat(statement);
        if (kind.startsWith("CreateTableLike")) return statement;

        LogicalPlan target = statement;
        while (target.children().nonEmpty()) target = (LogicalPlan) target.children().head();
        RelayTable table = Plans.tableOf(target);
        if (table == null) return statement;
        if (statement instanceof RepairTable || statement instanceof RecoverPartitions) {
            return new NoopCommand(kind, scala.collection.immutable.Nil$.MODULE$);  // each query finds all partitions
        }
        if (GUARDED.contains(kind) || statement instanceof AlterTableCommand) {
            ObjectNode question = PythonSource.question("statement").put("statement", kind);
            question.put("managed", target instanceof ResolvedTable && isManaged((ResolvedTable) target));
            if (statement instanceof AlterTableCommand) describeChanges((AlterTableCommand) statement, question);
            PythonSource.ask(table.name, table.pythonOptions(), question);
        }
        return statement instanceof AddColumns ? NewColumns.beforePartitions((AddColumns) statement) : statement;
    }

    /** Refuses a stream's updates to a table of files. Spark does so later, without a code or a hint. */
    static void checkOutputMode(LogicalPlan stream, Object sink) {
        if (!(sink instanceof RelayTable) || !Plans.argument(stream, "outputMode").equals(OutputMode.Update())) return;
        RelayTable table = (RelayTable) sink;
        Map options = Plans.toMap(Plans.argument(stream, "writeOptions"));
        if (table.writesFiles(options)) refuse(table.name, "OutputMode");
    }

    /** Throws Python's error for something that the adapter cannot relay. */
    static void refuse(String source, String operation) {
        ObjectNode question = PythonSource.question("statement").put("statement", operation);
        PythonSource.ask(source, CaseInsensitiveStringMap.empty(), question);
        throw new UnsupportedOperationException(operation);
    }

    /** The names of the partition columns, as JSON. Refuses buckets and other transforms. */
    static String partitionColumns(String source, Transform[] partitioning) {
        ArrayNode names = PythonSource.JSON.createArrayNode();
        for (Transform transform : partitioning) {
            if (!transform.name().equals("identity")) refuse(source, "Partitioning");
            names.add(String.join(".", transform.references()[0].fieldNames()));
        }
        return names.toString();
    }

    private static boolean isManaged(ResolvedTable table) {
        return Catalog.isManaged(Catalog.toTableIdentifier(table.identifier()));
    }

    private static void describeChanges(AlterTableCommand statement, ObjectNode question) {
        ArrayNode changes = question.putArray("changes");
        for (Object change : Plans.toList(statement.changes())) {
            boolean isAdded = change instanceof TableChange.AddColumn;
            boolean isRequired = isAdded && !((TableChange.AddColumn) change).isNullable();
            changes.add(isRequired ? "AddRequiredColumn" : change.getClass().getSimpleName());
        }
    }
}

package pbio_spark;

import java.util.ArrayList;
import java.util.List;
import org.apache.spark.sql.catalyst.analysis.ResolvedFieldPosition;
import org.apache.spark.sql.catalyst.analysis.ResolvedTable;
import org.apache.spark.sql.catalyst.catalog.CatalogTable;
import org.apache.spark.sql.catalyst.plans.logical.*;
import org.apache.spark.sql.connector.catalog.TableChange;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.types.StructType;
import scala.Option;
import scala.collection.immutable.Seq;
import scala.jdk.javaapi.CollectionConverters;

/** Where the catalog insists that partition columns are last, but does not see to it for a V2 provider. */
final class NewColumns {
    /** CREATE and REPLACE in a Hive metastore. */
    static LogicalPlan withPartitionsLast(LogicalPlan statement, Transform[] partitioning) {
        boolean hasQuery = statement instanceof V2CreateTableAsSelectPlan;
        LogicalPlan query = hasQuery ? (LogicalPlan) Plans.argument(statement, "query") : null;
        List declared = Plans.toList(hasQuery ? query.output() : (Seq) Plans.argument(statement, "columns"));
        List columns = new ArrayList(declared);
        StructType schema = ((V2CreateTablePlan) statement).tableSchema();
        for (Transform transform : partitioning) {
            Object column = declared.get(schema.fieldIndex(transform.references()[0].fieldNames()[0]));
            columns.remove(column);
            columns.add(column);
        }
        if (columns.equals(declared)) return statement;
        Seq ordered = CollectionConverters.asScala(columns).toList();
        if (hasQuery) return (LogicalPlan) Plans.withArgument(statement, "query", new Project(ordered, query));
        return (LogicalPlan) Plans.withArgument(statement, "columns", ordered);
    }

    /** ADD COLUMNS. */
    static LogicalPlan beforePartitions(AddColumns statement) {
        ResolvedTable resolved = (ResolvedTable) statement.table();
        CatalogTable table = Catalog.describe(Catalog.toTableIdentifier(resolved.identifier()));
        List partitioning = Plans.toList(table.partitionColumnNames());
        if (partitioning.isEmpty()) return statement;
        String[] names = table.schema().fieldNames();
        int first = names.length - partitioning.size();
        for (int i = 0; i < partitioning.size(); i++) {
            boolean isLast = first > 0 && names[first + i].equalsIgnoreCase((String) partitioning.get(i));
            if (!isLast) Statements.refuse(Plans.tableOf(resolved).name, "AddColumnAfterPartitions");
        }

        String previous = names[first - 1];
        List columns = new ArrayList();
        for (Object added : Plans.toList(statement.columnsToAdd())) {
            QualifiedColType column = (QualifiedColType) added;
            if (column.position().isEmpty() && column.name().size() == 1) {
                Option position = Option.apply(new ResolvedFieldPosition(TableChange.ColumnPosition.after(previous)));
                added = Plans.withArgument(column, "position", position);
                previous = column.colName();
            }
            columns.add(added);
        }
        return new AddColumns(resolved, CollectionConverters.asScala(columns).toList());
    }
}

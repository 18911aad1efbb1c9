package pbio_spark;

import java.util.ArrayList;
import java.util.List;
import org.apache.spark.sql.catalyst.analysis.ResolvedFieldPosition;
import org.apache.spark.sql.catalyst.analysis.ResolvedTable;
import org.apache.spark.sql.catalyst.catalog.CatalogTable;
import org.apache.spark.sql.catalyst.plans.logical.AddColumns;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.plans.logical.QualifiedColType;
import org.apache.spark.sql.connector.catalog.TableChange;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** ADD COLUMNS. The catalog insists that partition columns stay last, but for a V2 provider it adds after them. */
final class NewColumns {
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

package pbio_spark;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.SaveMode;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.catalyst.InternalRow;
import org.apache.spark.sql.connector.catalog.SupportsPartitionManagement;
import org.apache.spark.sql.connector.catalog.TruncatableTable;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.types.DataType;
import org.apache.spark.sql.types.StructType;

/** A table in the session's catalog. Each query lists its data anew, and its partitions are those that have rows. */
final class StoredTable extends RelayTable implements SupportsPartitionManagement, TruncatableTable {
    /** The option that tells Python of such a table. */
    static final String IN_CATALOG = "adapter.table";

    private final Map properties;

    StoredTable(String name, StructType schema, Transform[] partitioning, Map stored) {
        super(name, schema, partitioning, stored);
        properties = new HashMap(stored);
        Object path = properties.remove("path");
        if (path != null) properties.put("location", path);
        properties.put("provider", name);
        options.put(IN_CATALOG, "true");
    }

    boolean keepsSnapshot() { return false; }

    public Map properties() { return properties; }

    /** The catalog makes a new object for each query, and Spark finds a cached table by equality. */
    public boolean equals(Object other) {
        if (!(other instanceof StoredTable)) return false;
        StoredTable that = (StoredTable) other;
        return name.equals(that.name) && schema.equals(that.schema) && options.equals(that.options);
    }

    public int hashCode() { return schema.hashCode(); }

    public boolean truncateTable() {
        Map all = markedOptions();
        all.put("partitionOverwriteMode", "static");
        Dataset noRows = SparkSession.active().createDataFrame(new ArrayList(), schema);
        Save.write(name, SaveMode.Overwrite, all, partitionSchema().fieldNames(), noRows);
        return true;
    }

    public StructType partitionSchema() {
        StructType columns = new StructType();
        for (Transform transform : partitioning()) {
            columns = columns.add(findColumn(transform.references()[0].fieldNames()[0]));
        }
        return columns;
    }

    public InternalRow[] listPartitionIdentifiers(String[] names, InternalRow wanted) {
        StructType columns = partitionSchema();
        String[] selected = new String[columns.size()];
        for (int i = 0; i < selected.length; i++) selected[i] = quoted(columns.apply(i).name());
        Dataset rows = SparkSession.active().read().format(name).schema(schema).options(markedOptions()).load();
        Dataset distinct = rows.selectExpr(selected).distinct();
        List partitions = new ArrayList();
        for (InternalRow values : distinct.queryExecution().executedPlan().executeCollect()) {
            boolean isWanted = true;
            for (int i = 0; i < names.length; i++) {
                int place = columns.fieldIndex(names[i]);
                DataType type = columns.apply(place).dataType();
                isWanted &= Objects.equals(values.get(place, type), wanted.get(i, type));
            }
            if (isWanted) partitions.add(values);
        }
        return (InternalRow[]) partitions.toArray(new InternalRow[0]);
    }

    public Map loadPartitionMetadata(InternalRow partition) { return new HashMap(); }

    // `Statements` refuses what would call these.

    public void createPartition(InternalRow partition, Map metadata) { throw new UnsupportedOperationException(); }

    public boolean dropPartition(InternalRow partition) { throw new UnsupportedOperationException(); }

    public void replacePartitionMetadata(InternalRow partition, Map metadata) {
        throw new UnsupportedOperationException();
    }
}

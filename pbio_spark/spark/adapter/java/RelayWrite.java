package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import java.util.HashMap;
import java.util.Map;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.connector.expressions.filter.Predicate;
import org.apache.spark.sql.connector.write.*;
import org.apache.spark.sql.internal.connector.SupportsStreamingUpdateAsAppend;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;

/** A write to a table. Its partitions and what it overwrites become options of Spark's own write of a Python source. */
class RelayWrite implements SupportsOverwriteV2, SupportsDynamicOverwrite, LogicalWriteInfo {
    private final RelayTable table;
    private final LogicalWriteInfo info;
    private final Map ofTable, ofQuery;
    private boolean isOverwrite;

    /** In the output mode `update`, each changed row is one more event, as for Kafka. */
    static final class ToChannel extends RelayWrite implements SupportsStreamingUpdateAsAppend {
        ToChannel(RelayTable table, LogicalWriteInfo info) { super(table, info); }
    }

    RelayWrite(RelayTable table, LogicalWriteInfo info) {
        this.table = table;
        this.info = info;
        ofTable = table.markedOptions();
        ofQuery = new HashMap(info.options());
        Transform[] partitioning = table.partitioning(ofQuery);
        if (partitioning.length > 0) {
            ofTable.put("partitionColumns", Statements.partitionColumns(table.name, partitioning));
        }
        String path = (String) ofQuery.get("path");
        if (path != null && table instanceof StoredTable && QueryRule.current().sqlText() == null) {
            if (!Catalog.isSameLocation((String) ofTable.get("path"), path)) Statements.refuse(table.name, "OtherPath");
            ofQuery.remove("path");  // if it is relative, the catalog has taken it to start in the warehouse
        }
    }

    /** For an INSERT, Spark has already considered the session's `partitionOverwriteMode`. */
    public WriteBuilder truncate() {
        if (!table.isSaved) ofTable.putIfAbsent("adapter.overwrite", "[]");
        isOverwrite = true;
        return this;
    }

    public WriteBuilder overwrite(Predicate[] predicates) {
        ArrayNode filters = PythonSource.JSON.createArrayNode();
        for (Predicate predicate : predicates) {
            Filter filter = new Filter(predicate, table.schema);
            if (filter.json == null) Statements.refuse(table.name, "OverwriteByExpression");
            filters.add(filter.json);
        }
        ofTable.put("adapter.overwrite", filters.toString());
        return truncate();
    }

    public WriteBuilder overwriteDynamicPartitions() {
        Predicate[] named = NamedPartition.find(table);
        if (named != null) return overwrite(named);
        // Spark has not said which partitions the statement names, so a static overwrite would remove all of them.
        if ("static".equalsIgnoreCase((String) options().get("partitionOverwriteMode"))) {
            Statements.refuse(table.name, "OverwritePartitionsDynamic");
        }
        ofTable.put("partitionOverwriteMode", "dynamic");
        isOverwrite = true;
        return this;
    }

    public Write build() {
        if (isOverwrite) ofTable.put("adapter.reads", Reads.toJson());
        WriteBuilder plain = new PythonSource(table.name).table(table.schema).newWriteBuilder(this);
        Write write = (isOverwrite ? ((SupportsTruncate) plain).truncate() : plain).build();
        return SortedWrite.of(new CountedWrite(write), table.partitioning());
    }

    public CaseInsensitiveStringMap options() {
        return Settings.forPython(ofTable, new CaseInsensitiveStringMap(ofQuery));
    }

    public String queryId() { return info.queryId(); }

    public StructType schema() { return info.schema(); }
}

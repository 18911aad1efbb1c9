package pbio_spark;

import java.io.IOException;
import org.apache.spark.rdd.InputFileBlockHolder;
import org.apache.spark.sql.catalyst.InternalRow;
import org.apache.spark.sql.catalyst.plans.QueryPlan;
import org.apache.spark.sql.catalyst.trees.TreeNode;
import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.sql.types.DataTypes;
import org.apache.spark.sql.types.Metadata;
import org.apache.spark.sql.types.StructField;
import org.apache.spark.sql.types.StructType;

/** Reads rows for `input_file_name` and its like: Python sends the file of each row in one more column, the last. */
public final class FileNames implements PartitionReaderFactory {
    private static final StructType PARTS = new StructType()
        .add("file_uri", DataTypes.StringType, false)
        .add("file_block_start", DataTypes.LongType, false)
        .add("file_block_length", DataTypes.LongType, false);
    static final StructField COLUMN = new StructField("_adapter_input_file", PARTS, false, Metadata.empty());

    private final PartitionReaderFactory rows;

    FileNames(PartitionReaderFactory rows) {
        this.rows = rows;
        Executors.sendJar();
    }

    static boolean areUsedBy(QueryPlan operator) {
        for (Object expression : Plans.toList(operator.expressions())) {
            for (Object node : Plans.nodes((TreeNode) expression)) {
                if (((TreeNode) node).nodeName().startsWith("InputFile")) return true;
            }
        }
        return false;
    }

    public PartitionReader createReader(InputPartition partition) { return new Reader(rows.createReader(partition)); }

    static class Reader implements PartitionReader {
        private final PartitionReader rows;
        private InternalRow file;

        Reader(PartitionReader rows) { this.rows = rows; }

        public boolean next() throws IOException { return rows.next(); }

        public Object get() {
            InternalRow row = (InternalRow) rows.get();
            InternalRow ofRow = row.getStruct(row.numFields() - 1, PARTS.size());
            if (!ofRow.equals(file)) {
                file = ofRow.copy();
                InputFileBlockHolder.set(file.getUTF8String(0).toString(), file.getLong(1), file.getLong(2));
            }
            return row;
        }

        public void close() throws IOException {
            InputFileBlockHolder.unset();
            rows.close();
        }
    }
}

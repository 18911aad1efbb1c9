package pbio_spark;

import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.util.CollectionAccumulator;

/** Readers whose tasks report what they have read; see `TaskCounts`. */
public final class CountedRead implements PartitionReaderFactory {
    private final PartitionReaderFactory readers;
    private final CollectionAccumulator leftOut;

    CountedRead(PartitionReaderFactory readers, CollectionAccumulator leftOut) {
        this.readers = readers;
        this.leftOut = leftOut;
        Executors.sendJar();
    }

    public boolean supportColumnarReads(InputPartition partition) { return readers.supportColumnarReads(partition); }

    public PartitionReader createReader(InputPartition partition) { return readers.createReader(count(partition)); }

    public PartitionReader createColumnarReader(InputPartition partition) {
        return readers.createColumnarReader(count(partition));
    }

    private InputPartition count(InputPartition partition) {
        TaskCounts.expect("read", leftOut, indexOf(partition));
        return partition;
    }

    /** The partitions of batches and of streams are case classes that begin with their index. */
    private static int indexOf(InputPartition partition) {
        return ((Integer) ((scala.Product) partition).productElement(0)).intValue();
    }
}

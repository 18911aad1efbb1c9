package pbio_spark;

import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.util.CollectionAccumulator;

/** Readers whose tasks report what they have read; see `TaskCounts`. Their workers are kept for the next task. */
public final class CountedRead implements PartitionReaderFactory {
    private final PartitionReaderFactory readers;
    private final CollectionAccumulator leftOut;
    private final Runnable keeper = Workers.keep();

    CountedRead(PartitionReaderFactory readers, CollectionAccumulator leftOut) {
        this.readers = readers;
        this.leftOut = leftOut;
        Executors.sendJar();
    }

    public boolean supportColumnarReads(InputPartition partition) { return readers.supportColumnarReads(partition); }

    public PartitionReader createReader(InputPartition partition) {
        TaskCounts counts = begin(partition);
        return EarlyEnd.watch(readers.createReader(partition), counts);
    }

    public PartitionReader createColumnarReader(InputPartition partition) {
        TaskCounts counts = begin(partition);
        return EarlyEnd.watch(readers.createColumnarReader(partition), counts);
    }

    private TaskCounts begin(InputPartition partition) {
        Workers.keepOnExecutor(keeper);
        return TaskCounts.expect("read", leftOut, indexOf(partition));
    }

    /** The partitions of batches and of streams are case classes that begin with their index. */
    private static int indexOf(InputPartition partition) {
        return ((Integer) ((scala.Product) partition).productElement(0)).intValue();
    }
}

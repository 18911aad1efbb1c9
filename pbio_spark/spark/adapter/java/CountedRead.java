package pbio_spark;

import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.util.CollectionAccumulator;

/** Readers whose tasks report what they have read; see `CountedReader`. Their workers are kept for the next task. */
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

    public PartitionReader createReader(InputPartition partition) { return begin(partition, false); }

    public PartitionReader createColumnarReader(InputPartition partition) { return begin(partition, true); }

    private PartitionReader begin(InputPartition partition, boolean isColumnar) {
        Workers.keepOnExecutor(keeper);
        ScanFile file = ScanFile.create();
        if (file == null) return create(partition, isColumnar);
        CountedReader counted = new CountedReader(file, leftOut, indexOf(partition));
        counted.read(create(file.nameIn(partition), isColumnar));
        return counted;
    }

    private PartitionReader create(InputPartition partition, boolean isColumnar) {
        return isColumnar ? readers.createColumnarReader(partition) : readers.createReader(partition);
    }

    /** The partitions of batches and of streams are case classes that begin with their index. */
    private static int indexOf(InputPartition partition) {
        return ((Integer) ((scala.Product) partition).productElement(0)).intValue();
    }
}

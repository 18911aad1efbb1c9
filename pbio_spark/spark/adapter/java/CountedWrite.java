package pbio_spark;

import org.apache.spark.sql.connector.metric.CustomMetric;
import org.apache.spark.sql.connector.write.*;
import org.apache.spark.sql.connector.write.streaming.StreamingDataWriterFactory;
import org.apache.spark.sql.connector.write.streaming.StreamingWrite;

/** A write whose tasks report what they have written; see `TaskCounts`. */
final class CountedWrite implements Write {
    private final Write write;

    CountedWrite(Write write) { this.write = write; }

    public String description() { return write.description(); }

    public CustomMetric[] supportedCustomMetrics() { return write.supportedCustomMetrics(); }

    public BatchWrite toBatch() {
        final BatchWrite batch = write.toBatch();
        return new BatchWrite() {
            public DataWriterFactory createBatchWriterFactory(PhysicalWriteInfo info) {
                return new Writers(batch.createBatchWriterFactory(info));
            }

            public void commit(WriterCommitMessage[] messages) { batch.commit(messages); }

            public void abort(WriterCommitMessage[] messages) { batch.abort(messages); }
        };
    }

    public StreamingWrite toStreaming() {
        final StreamingWrite stream = write.toStreaming();
        return new StreamingWrite() {
            public StreamingDataWriterFactory createStreamingWriterFactory(PhysicalWriteInfo info) {
                return new Writers(stream.createStreamingWriterFactory(info));
            }

            public void commit(long epoch, WriterCommitMessage[] messages) { stream.commit(epoch, messages); }

            public void abort(long epoch, WriterCommitMessage[] messages) { stream.abort(epoch, messages); }
        };
    }

    /** Wraps the factory of a batch, or that of a stream. */
    static final class Writers implements DataWriterFactory, StreamingDataWriterFactory {
        private final Object factory;
        private final Runnable keeper = Workers.keep();

        Writers(Object factory) {
            this.factory = factory;
            Executors.sendJar();
        }

        public DataWriter createWriter(int partition, long task) {
            begin(partition);
            return ((DataWriterFactory) factory).createWriter(partition, task);
        }

        public DataWriter createWriter(int partition, long task, long epoch) {
            begin(partition);
            return ((StreamingDataWriterFactory) factory).createWriter(partition, task, epoch);
        }

        private void begin(int partition) {
            Workers.keepOnExecutor(keeper);
            TaskCounts.expect("write", null, partition);
        }
    }
}

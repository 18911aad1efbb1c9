package pbio_spark;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Iterator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.spark.TaskContext;
import org.apache.spark.executor.OutputMetrics;
import org.apache.spark.sql.connector.metric.CustomMetric;
import org.apache.spark.sql.connector.metric.CustomTaskMetric;
import org.apache.spark.sql.connector.write.*;
import org.apache.spark.sql.connector.write.streaming.StreamingDataWriterFactory;
import org.apache.spark.sql.connector.write.streaming.StreamingWrite;
import scala.Product;

/** A write whose tasks report what they have written. `metrics.py` puts the counts into each task's commit message. */
final class CountedWrite implements Write {
    private static final Pattern COUNTS = Pattern.compile("recordsWritten=(\\d{1,18});bytesWritten=(\\d{1,18});");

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
            Workers.keepOnExecutor(keeper);
            return new Writer(((DataWriterFactory) factory).createWriter(partition, task));
        }

        public DataWriter createWriter(int partition, long task, long epoch) {
            Workers.keepOnExecutor(keeper);
            return new Writer(((StreamingDataWriterFactory) factory).createWriter(partition, task, epoch));
        }
    }

    static final class Writer implements DataWriter {
        private final DataWriter writer;

        Writer(DataWriter writer) { this.writer = writer; }

        public void write(Object row) throws IOException { writer.write(row); }

        public void writeAll(Iterator rows) throws IOException { writer.writeAll(rows); }

        public WriterCommitMessage commit() throws IOException {
            WriterCommitMessage message = writer.commit();
            byte[] pickled = (byte[]) ((Product) message).productElement(0);
            Matcher counts = COUNTS.matcher(new String(pickled, StandardCharsets.ISO_8859_1));
            OutputMetrics metrics = TaskContext.get().taskMetrics().outputMetrics();
            while (counts.find()) {  // the last match counts, since a file's name may look the same
                metrics.setRecordsWritten(Long.parseLong(counts.group(1)));
                metrics.setBytesWritten(Long.parseLong(counts.group(2)));
            }
            return message;
        }

        public void abort() throws IOException { writer.abort(); }

        public void close() throws IOException { writer.close(); }

        public CustomTaskMetric[] currentMetricsValues() { return writer.currentMetricsValues(); }
    }
}

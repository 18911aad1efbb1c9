package pbio_spark;

import java.io.IOException;
import java.util.Map;
import org.apache.hadoop.fs.FileSystem;
import org.apache.spark.TaskContext;
import org.apache.spark.sql.connector.metric.CustomTaskMetric;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.util.CollectionAccumulator;
import org.apache.spark.util.TaskCompletionListener;

/**
 * One scan of a partition. It turns Python's report into metrics, and has the scan cut when its task has enough rows.
 *
 * A cut never looks like the end of the data. Python reports that it has cut the scan, and if anything but `EarlyEnd`
 * reads on to that point, or reads after the task has ended, the task fails.
 */
final class CountedReader implements PartitionReader {
    private final TaskContext task = TaskContext.get();
    private final ScanFile file;
    private final CollectionAccumulator leftOut;
    private final int partition;
    private final EarlyEnd earlyEnd;

    private PartitionReader reader;
    private volatile boolean isFinished, isCut;

    /** Call it before Spark makes its reader. Unless it is null, `leftOut` gets all counts other than the bytes. */
    CountedReader(ScanFile file, CollectionAccumulator leftOut, int partition) {
        this.file = file;
        this.leftOut = leftOut;
        this.partition = partition;
        task.addTaskCompletionListener(new TaskCompletionListener() {
            public void onTaskCompletion(TaskContext ended) { finish(); }
        });
        earlyEnd = new EarlyEnd(task);
    }

    /** Listeners run in reverse order, so the cut comes before Spark's reader gives up its worker. */
    void read(PartitionReader ofSpark) {
        reader = ofSpark;
        earlyEnd.findWorker();
        task.addTaskCompletionListener(new TaskCompletionListener() {
            public void onTaskCompletion(TaskContext ended) { cut(); }
        });
    }

    public boolean next() throws IOException {
        if (isCut) throw cutError();
        if (reader.next()) return true;
        finish();
        if (isCut) throw cutError();
        return false;
    }

    public Object get() { return reader.get(); }

    public void close() throws IOException { reader.close(); }

    public CustomTaskMetric[] currentMetricsValues() { return reader.currentMetricsValues(); }

    public void initMetricsValues(CustomTaskMetric[] metrics) { reader.initMetricsValues(metrics); }

    private void cut() {
        if (isFinished || !earlyEnd.isPossible()) return;
        isCut = true;
        earlyEnd.end(reader, file);
    }

    private synchronized void finish() {
        if (isFinished) return;
        isFinished = true;
        Map report = file.finish();
        if (report.remove("cut") != null) isCut = true;
        Number bytes = (Number) report.remove("bytesRead");
        if (bytes != null) addBytesRead(bytes.longValue());
        if (leftOut == null || report.isEmpty()) return;
        leftOut.add((Object) new Object[] {Integer.valueOf(partition), report});
    }

    private void addBytesRead(long bytes) {
        task.taskMetrics().inputMetrics().incBytesRead(bytes);
        // Spark sets this metric from Hadoop's statistics, before or after this, depending on its version.
        FileSystem.getStatistics("pbio", FileSystem.class).incrementBytesRead(bytes);
    }

    private IOException cutError() {
        return new IOException("[PBIO_SCAN_CUT] the scan of partition " + partition + " was ended early, but the query "
            + "needs more of its rows\n  hint: run it again; with spark.pbio.adapter.enabled=false, no scan is cut");
    }
}

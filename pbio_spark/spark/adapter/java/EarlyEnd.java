package pbio_spark;

import org.apache.spark.TaskContext;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.util.TaskCompletionListener;

/**
 * Ends the scan of a task that has enough rows, as that of `show` does; `early_end.py` is the other side.
 *
 * Spark kills a worker whose output is not read to the end, and the next task would wait for a new one.
 */
final class EarlyEnd implements TaskCompletionListener {
    private final PartitionReader reader;
    private final TaskCounts counts;
    private final Thread readingThread = Thread.currentThread();

    private EarlyEnd(PartitionReader reader, TaskCounts counts) {
        this.reader = reader;
        this.counts = counts;
    }

    /** Listeners run in reverse order, so this one comes before that which the reader has added to kill its worker. */
    static PartitionReader watch(PartitionReader reader, TaskCounts counts) {
        TaskCompletionListener listener = new EarlyEnd(reader, counts);
        if (counts != null) TaskContext.get().addTaskCompletionListener(listener);
        return reader;
    }

    public void onTaskCompletion(TaskContext task) {
        if (task.isFailed() || task.isInterrupted()) return;
        if (Thread.currentThread() != readingThread) return;  // which may still be reading
        try {
            counts.sayEnough();
            while (reader.next()) reader.get();  // Spark's reader of rows moves on only in `get`
            reader.close();
        } catch (Exception ignored) {
            // The rows that were wanted have been read.
        }
    }
}

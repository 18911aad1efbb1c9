package pbio_spark;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import org.apache.hadoop.fs.FileSystem;
import org.apache.spark.TaskContext;
import org.apache.spark.executor.TaskMetrics;
import org.apache.spark.util.CollectionAccumulator;
import org.apache.spark.util.TaskCompletionListener;

/** Spark takes nothing but rows from a Python task, so that leaves its counts in a file, which becomes metrics here. */
final class TaskCounts implements TaskCompletionListener {
    private final File file;
    private final CollectionAccumulator leftOut;
    private final int partition;

    private TaskCounts(CollectionAccumulator leftOut, int partition) throws IOException {
        file = File.createTempFile("pbio-counts-", ".json");
        this.leftOut = leftOut;
        this.partition = partition;
    }

    /**
     * Call it before Python starts to "read" or to "write". Unless it is null, `leftOut` gets all other counts.
     * It returns null if the file cannot be made.
     */
    static TaskCounts expect(String side, CollectionAccumulator leftOut, int partition) {
        TaskCounts counts;
        try {
            counts = new TaskCounts(leftOut, partition);
        } catch (IOException error) {
            return null;  // no task fails for its metrics
        }
        TaskContext.get().getLocalProperties().setProperty("pbio.counts." + side, counts.file.getAbsolutePath());
        TaskContext.get().addTaskCompletionListener((TaskCompletionListener) counts);
        return counts;
    }

    /** Tells Python that the task needs no more rows. A space does no harm to counts that are written meanwhile. */
    void sayEnough() throws IOException { Files.write(file.toPath(), new byte[] {(byte) ' '}, StandardOpenOption.APPEND); }

    public void onTaskCompletion(TaskContext task) {
        try {
            if (file.length() > 0) add((Map) PythonSource.JSON.readValue(file, Map.class), task.taskMetrics());
        } catch (IOException incomplete) {
            // The task has ended before its worker.
        } finally {
            file.delete();
        }
    }

    private void add(Map counts, TaskMetrics metrics) {
        long bytes = take(counts, "bytesRead");
        metrics.inputMetrics().incBytesRead(bytes);
        // Spark sets this metric from Hadoop's statistics, before or after this listener, depending on its version.
        FileSystem.getStatistics("pbio", FileSystem.class).incrementBytesRead(bytes);
        if (counts.containsKey("recordsWritten")) {
            metrics.outputMetrics().setBytesWritten(take(counts, "bytesWritten"));
            metrics.outputMetrics().setRecordsWritten(take(counts, "recordsWritten"));
        }
        if (leftOut != null && !counts.isEmpty()) leftOut.add((Object) new Object[] {Integer.valueOf(partition), counts});
    }

    private static long take(Map counts, String name) {
        return counts.containsKey(name) ? ((Number) counts.remove(name)).longValue() : 0L;
    }
}

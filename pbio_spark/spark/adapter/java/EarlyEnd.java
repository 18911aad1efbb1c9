package pbio_spark;

import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.spark.TaskContext;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.util.TaskCompletionListener;

/**
 * Ends the scan of a task that has enough rows, as that of `show` does; `early_end.py` is the other side.
 *
 * Spark gives up a worker whose output is not read to the end, and the next task would wait for a new one. So this
 * tells Python to stop, and reads what is still under way. If that takes too long, the worker is given up after all.
 */
final class EarlyEnd implements Runnable {
    private static final long PATIENCE_SECONDS = 2L;

    private final TaskContext task;
    private final Thread readingThread = Thread.currentThread();
    private final int earlierListeners;
    private final CountDownLatch hasEnded = new CountDownLatch(1);

    /** Spark's listener that closes the worker's socket, unless the worker is back in its pool. It may be null. */
    private TaskCompletionListener givesUpWorker;

    /** Call it before Spark makes its reader, and `findWorker` after that. */
    EarlyEnd(TaskContext task) {
        this.task = task;
        earlierListeners = listListeners().size();
    }

    void findWorker() {
        List listeners = listListeners();
        for (int i = earlierListeners; i < listeners.size(); i++) {
            if (isOfPythonRunner(listeners.get(i))) givesUpWorker = (TaskCompletionListener) listeners.get(i);
        }
    }

    /** Returns false if the wait for Python would have no bound, or if another thread may still be reading. */
    boolean isPossible() {
        if (task.isFailed() || task.isInterrupted()) return false;
        return givesUpWorker != null && Thread.currentThread() == readingThread;
    }

    void end(PartitionReader reader, ScanFile file) {
        Thread timer = new Thread(this, "pbio-early-end");
        timer.setDaemon(true);
        timer.start();
        try {
            file.sayEnough();
            while (reader.next()) reader.get();  // Spark's reader of rows moves on only in `get`
            reader.close();
        } catch (Exception ignored) {
            // The rows that were wanted have been read.
        } finally {
            hasEnded.countDown();
        }
    }

    /** Runs in the timer's thread. A closed socket ends the task's wait with an exception. */
    public void run() {
        try {
            if (hasEnded.await(PATIENCE_SECONDS, TimeUnit.SECONDS)) return;
        } catch (InterruptedException early) {
            // Giving up the worker is always safe.
        }
        givesUpWorker.onTaskCompletion(task);
    }

    /** Returns the task's completion listeners, the oldest first; none if this Spark keeps them in another way. */
    private List listListeners() {
        try {
            Field listeners = task.getClass().getDeclaredField("onCompleteCallbacks");
            listeners.setAccessible(true);
            synchronized (task) {
                return new ArrayList((List) listeners.get(task));
            }
        } catch (Exception otherSpark) {
            return new ArrayList();
        }
    }

    /** Spark's listener holds a function, whose class is named after the class that has made it. */
    private static boolean isOfPythonRunner(Object listener) {
        try {
            for (Field field : listener.getClass().getDeclaredFields()) {
                field.setAccessible(true);
                Object value = field.get(listener);
                if (value != null && value.getClass().getName().contains(".BasePythonRunner$")) return true;
            }
        } catch (Exception otherSpark) {
            // The scan is not ended early.
        }
        return false;
    }
}

package pbio_spark;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.util.HashMap;
import java.util.Map;
import org.apache.spark.sql.connector.read.InputPartition;
import scala.Product;

/**
 * The file that one scan of a partition shares with its Python worker, since Spark takes nothing but rows from Python.
 *
 * The JVM sets the first byte to `E` when the task has enough rows. At its end, Python writes a report behind that
 * byte, as in `{"bytesRead": 4096}`.
 * The path travels in the partition, and not in the task's local properties: in local mode, tasks share those.
 */
final class ScanFile {
    private final File path;

    /** Both sides keep the file open, so they still share it if a cleaner of temporary files removes it. */
    private final RandomAccessFile file;

    private ScanFile() throws IOException {
        path = File.createTempFile("pbio-scan-", ".json");
        try {
            file = new RandomAccessFile(path, "rw");
        } catch (IOException error) {
            path.delete();
            throw error;
        }
    }

    /** Returns null if the file cannot be made. The scan then has no metrics, and does not end early. */
    static ScanFile create() {
        try {
            return new ScanFile();
        } catch (IOException error) {
            return null;
        }
    }

    /** Returns a copy of a partition that names this file. */
    InputPartition nameIn(InputPartition partition) {
        byte[] plain = PythonSource.Reply.pickled(partition);
        byte[] named = PythonSource.withAttribute(plain, "scan_file", path.getAbsolutePath());
        Product arguments = (Product) partition;
        return (InputPartition) Plans.withArgument(arguments, arguments.productElementName(1), named);
    }

    /** Tells Python that the task needs no more rows. */
    void sayEnough() throws IOException {
        file.seek(0L);
        file.write('E');
    }

    /** Returns Python's report, which is empty if Python has not finished it, and removes the file. */
    Map finish() {
        try {
            byte[] report = new byte[Math.max(0, (int) file.length() - 1)];
            file.seek(1L);
            file.readFully(report);
            return (Map) PythonSource.JSON.readValue(report, Map.class);
        } catch (IOException unfinished) {
            return new HashMap();
        } finally {
            remove();
        }
    }

    private void remove() {
        try {
            file.close();
        } catch (IOException ignored) {
            // Nothing in it is needed any more.
        }
        path.delete();
    }
}

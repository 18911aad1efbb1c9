package pbio_spark;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import org.apache.spark.unsafe.Platform;
import scala.Option;

/**
 * One run of a streaming query that reads the adapter's sources. It tells `skipped_batches.py` of a sink that may not
 * fit the checkpoint.
 *
 * Spark gives each run a thread, which makes its sources and its writes. The classes of a run moved in Spark 4.1, and
 * the log of the file sink is private, so they are reached by reflection.
 */
final class StreamRun {
    private static final ThreadLocal CURRENT = new ThreadLocal();

    /** The option `strict` of each source; null where it is not given. */
    private final List strict = new ArrayList();

    private boolean isChecked;

    static StreamRun current() {
        if (CURRENT.get() == null) CURRENT.set(new StreamRun());
        return (StreamRun) CURRENT.get();
    }

    void addSource(Map options) { strict.add(options.get("strict")); }

    /** Warns, or throws Python's error in a strict job. Call it before Spark stores the first offset of the run. */
    void checkSink() {
        if (isChecked) return;
        isChecked = true;
        try {
            SparkSession session = SparkSession.active();
            String id = session.sparkContext().getLocalProperty("sql.streaming.queryId");
            Map queries = (Map) call(session.sharedState(), "activeStreamingQueries");
            Object query = id == null ? null : queries.get(UUID.fromString(id));
            if (query != null) compare(query, id);
        } catch (InvocationTargetException error) {  // a log cannot be listed, so Spark could not run a batch either
            Platform.throwException(error.getCause());
        } catch (ReflectiveOperationException error) {
            org.slf4j.LoggerFactory.getLogger("pbio_spark").debug("This Spark does not show a stream's sink", error);
        }
    }

    private void compare(Object query, String id) throws ReflectiveOperationException {
        Object sink = call(query, "sink");
        if (sink.getClass().getName().endsWith(".FileStreamSink")) {
            compareFileSink(query, sink);
        } else if (sink instanceof FolderSink) {
            compareFolder(query, id, new HashMap(((FolderSink) sink).options), new HashMap());
        } else if (sink instanceof StoredTable) {
            Map ofQuery = new HashMap(new CaseInsensitiveStringMap(Plans.toMap(field(query, "extraOptions"))));
            ofQuery.remove("path");  // the table has it in full
            StoredTable table = (StoredTable) sink;
            if (table.writesFiles(ofQuery)) compareFolder(query, id, table.markedOptions(), ofQuery);
        }
    }

    private void compareFileSink(Object query, Object sink) throws ReflectiveOperationException {
        long written = lastBatch(field(sink, "fileLog"));
        long planned = lastBatch(call(query, "offsetLog"));
        long committed = lastBatch(call(query, "commitLog"));
        if (written <= planned && (written < 0 || written >= committed)) return;
        ObjectNode question = PythonSource.question("fileSink").put("path", String.valueOf(field(sink, "path")));
        question.put("written", written).put("planned", planned).put("committed", committed).putPOJO("strict", strict);
        PythonSource.ask("pbio", Settings.forPython(new HashMap(), CaseInsensitiveStringMap.empty()), question);
    }

    /** Only Python can list the receipts of a folder, so it is always asked. */
    private void compareFolder(Object query, String id, Map ofSink, Map ofQuery) throws ReflectiveOperationException {
        ObjectNode question = PythonSource.question("folderSink").put("query", id);
        question.put("planned", lastBatch(call(query, "offsetLog")));
        PythonSource.ask("pbio", Settings.forPython(ofSink, new CaseInsensitiveStringMap(ofQuery)), question);
    }

    /** The highest number in one of Spark's logs of batches; -1 if it is empty. */
    private static long lastBatch(Object log) throws ReflectiveOperationException {
        Option last = (Option) call(log, "getLatestBatchId");
        return last.isEmpty() ? -1L : ((Number) last.get()).longValue();
    }

    private static Object call(Object owner, String method) throws ReflectiveOperationException {
        return owner.getClass().getMethod(method, new Class[0]).invoke(owner, new Object[0]);
    }

    private static Object field(Object owner, String name) throws ReflectiveOperationException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
    }
}

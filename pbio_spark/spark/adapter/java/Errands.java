package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import org.apache.spark.api.java.JavaSparkContext;
import org.apache.spark.api.java.function.Function;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.catalyst.InternalRow;
import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.sql.connector.read.streaming.MicroBatchStream;
import org.apache.spark.sql.connector.read.streaming.Offset;
import org.apache.spark.sql.connector.read.streaming.ReadLimit;
import org.apache.spark.sql.connector.read.streaming.SupportsAdmissionControl;
import org.apache.spark.sql.types.DataTypes;
import org.apache.spark.sql.types.StructType;

/** Runs a job for the planner of a stream, such as the walks over a backlog of files; `errands.py` has the messages. */
public final class Errands implements Function {
    private static final StructType RESULT = new StructType().add("result", DataTypes.StringType);

    private final PartitionReaderFactory readers;

    private Errands(PartitionReaderFactory readers) { this.readers = readers; }

    /** The end of the next batch of a Python stream. */
    static Offset latestOffset(SupportsAdmissionControl stream, Offset start, ReadLimit limit) {
        Offset answer = stream.latestOffset(wrap(stream, start, "null"), limit);
        if (answer == null || !answer.json().startsWith("{\"pbioErrands\"")) return answer;
        return stream.latestOffset(wrap(stream, start, run(answer.json())), limit);
    }

    private static Offset wrap(SupportsAdmissionControl stream, Offset start, String results) {
        String message = "{\"pbioResults\": " + results + ", \"start\": " + start.json() + "}";
        return ((MicroBatchStream) stream).deserializeOffset(message);
    }

    /** The results of the errands in a message, as JSON. */
    private static String run(String message) {
        byte[][] arguments = {message.getBytes(StandardCharsets.UTF_8)};
        PythonSource.Reply reply = PythonSource.call("pbio", "sent_on_errands", arguments, RESULT);
        Executors.sendJar();
        JavaSparkContext context = new JavaSparkContext(SparkSession.active().sparkContext());
        List tasks = Arrays.asList((Object[]) reply.partitions);
        ArrayNode results = PythonSource.JSON.createArrayNode();
        for (Object result : context.parallelize(tasks, tasks.size()).map(new Errands(reply.rows)).collect()) {
            results.add((String) result);
        }
        return results.toString();
    }

    /** What a task does. It reads on after its one row, so that its Python worker can be used again. */
    public Object call(Object partition) throws IOException {
        PartitionReader reader = readers.createReader((InputPartition) partition);
        try {
            String result = null;
            while (reader.next()) result = ((InternalRow) reader.get()).getString(0);
            return result;
        } finally {
            reader.close();
        }
    }
}

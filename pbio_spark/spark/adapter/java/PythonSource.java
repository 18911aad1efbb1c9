package pbio_spark;

import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.connector.read.Batch;
import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.sql.errors.QueryCompilationErrors;
import org.apache.spark.sql.execution.datasources.v2.python.PythonDataSourceCreationResult;
import org.apache.spark.sql.execution.datasources.v2.python.PythonDataSourceV2;
import org.apache.spark.sql.execution.datasources.v2.python.PythonTable;
import org.apache.spark.sql.types.DataTypes;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import org.apache.spark.unsafe.Platform;
import scala.Option;
import scala.Product;

/**
 * Calls to a Python source.
 *
 * For each scan, Spark has Python unpickle a source and list its partitions. That is the only message that it passes
 * on, so a call is a pickle that calls a function of `relay.py`, and the answer is a note in the last partition.
 */
final class PythonSource {
    static final ObjectMapper JSON = new ObjectMapper();
    static final byte[] NO_NOTE = new byte[0];

    /** A batch without columns loses its rows in some versions of PySpark, so Python sends one column of nulls. */
    static final StructType NO_COLUMNS = new StructType().add("none", DataTypes.NullType);

    private static final Pattern ANSWER = Pattern.compile("answer=([A-Za-z0-9+/=]*);");

    static {  // the listing of a scan is one string, which grows with its files
        StreamReadConstraints unlimited = StreamReadConstraints.builder().maxStringLength(Integer.MAX_VALUE).build();
        JSON.getFactory().setStreamReadConstraints(unlimited);
    }

    final String name;
    final PythonDataSourceV2 provider = new PythonDataSourceV2();

    /** The note of the first scan, with which later scans read the same data. */
    byte[] firstNote = NO_NOTE;

    PythonSource(String name) {
        this.name = name;
        provider.setShortName(name);
    }

    /** Spark's own table for the source. */
    PythonTable table(StructType schema) {
        return (PythonTable) provider.getTable(schema, new Transform[0], new HashMap());
    }

    /** Plans a scan of a table that sends some columns, for the data that an earlier note describes. */
    Reply plan(CaseInsensitiveStringMap options, StructType table, StructType sent, ObjectNode query, byte[] note) {
        return call(name, "relayed", new byte[][] {pickled(options, table), bytes(query), note}, sent);
    }

    /** The source of a stream of a table, for tasks that send only some columns. */
    PythonDataSourceCreationResult forStreamTasks(CaseInsensitiveStringMap options, StructType table, StructType sent) {
        byte[] query = bytes(JSON.createObjectNode().put("table", table.json()));
        byte[] call = pickle("streamed", new byte[][] {pickled(options, table), query});
        return new PythonDataSourceCreationResult(call, sent);
    }

    private byte[] pickled(CaseInsensitiveStringMap options, StructType table) {
        return provider.getOrCreateDataSourceInPython(name, options, Option.apply(table)).dataSource();
    }

    /** Asks a source with some options something other than rows. If it refuses, the statement fails. */
    static Object ask(String name, CaseInsensitiveStringMap options, ObjectNode question) {
        question.put("source", name).putPOJO("options", options.asCaseSensitiveMap());
        Map answer = call(name, "asked", new byte[][] {bytes(question)}, NO_COLUMNS).answer;
        if (answer.containsKey("error")) {
            String reason = (String) answer.get("error");
            Platform.throwException(QueryCompilationErrors.pythonDataSourceError("run the statement on", name, reason));
        }
        return answer.get("value");
    }

    static ObjectNode question(String kind) { return JSON.createObjectNode().put("kind", kind); }

    private static byte[] bytes(ObjectNode message) {
        return message.put("build", Settings.BUILD).toString().getBytes(StandardCharsets.UTF_8);
    }

    static Reply call(String name, String function, byte[][] arguments, StructType sent) {
        PythonDataSourceV2 callee = new Created(new PythonDataSourceCreationResult(pickle(function, arguments), sent));
        callee.setShortName(name);
        PythonTable table = (PythonTable) callee.getTable(sent, new Transform[0], new HashMap());
        return new Reply(table.newScanBuilder(CaseInsensitiveStringMap.empty()).build().toBatch());
    }

    /** A pickle that calls a function with some byte strings. */
    private static byte[] pickle(String function, byte[][] arguments) {
        byte[] head = ("cpbio_spark.spark.adapter.relay\n" + function + "\n(").getBytes(StandardCharsets.US_ASCII);
        int length = head.length + 3;
        for (byte[] argument : arguments) length += 5 + argument.length;
        ByteBuffer pickle = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN).put(head);
        for (byte[] argument : arguments) pickle.put((byte) 'B').putInt(argument.length).put(argument);
        return pickle.put("tR.".getBytes(StandardCharsets.US_ASCII)).array();
    }

    /** Returns a pickle of the same object with one more attribute, a string. It names no function of ours. */
    static byte[] withAttribute(byte[] pickled, String name, String value) {
        byte[] head = "cpickle\nloads\n(B".getBytes(StandardCharsets.US_ASCII);
        byte[] key = ("tR}V" + name + "\nX").getBytes(StandardCharsets.US_ASCII);
        byte[] text = value.getBytes(StandardCharsets.UTF_8);
        byte[] tail = "sb.".getBytes(StandardCharsets.US_ASCII);
        int length = head.length + 4 + pickled.length + key.length + 4 + text.length + tail.length;
        ByteBuffer pickle = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN);
        pickle.put(head).putInt(pickled.length).put(pickled);
        return pickle.put(key).putInt(text.length).put(text).put(tail).array();
    }

    /** A provider whose source is already created. Each call needs its own, since it keeps the plan of its first. */
    static class Created extends PythonDataSourceV2 {
        private final PythonDataSourceCreationResult source;

        Created(PythonDataSourceCreationResult source) { this.source = source; }

        public PythonDataSourceCreationResult getOrCreateDataSourceInPython(
                String name, CaseInsensitiveStringMap options, Option schema) {
            return source;
        }
    }

    /** The tasks that Python planned, Spark's reader of their rows, and the note with its answer. */
    static class Reply {
        final InputPartition[] partitions;
        final PartitionReaderFactory rows;
        final byte[] note;
        final Map answer;

        Reply(Batch batch) {
            InputPartition[] all = batch.planInputPartitions();
            partitions = (InputPartition[]) Arrays.copyOf((Object[]) all, all.length - 1);
            rows = batch.createReaderFactory();
            note = pickled(all[all.length - 1]);
            Matcher encoded = ANSWER.matcher(new String(note, StandardCharsets.ISO_8859_1));
            encoded.find();
            try {
                answer = (Map) JSON.readValue(Base64.getDecoder().decode(encoded.group(1)), Map.class);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }

        boolean hasTasksOf(Reply other) {
            boolean isSame = partitions.length == other.partitions.length;
            for (int i = 0; isSame && i < partitions.length; i++) {
                isSame = Arrays.equals(pickled(partitions[i]), pickled(other.partitions[i]));
            }
            return isSame;
        }

        /** The partitions of batches and of streams are case classes of an index, and then the pickle. */
        static byte[] pickled(InputPartition partition) { return (byte[]) ((Product) partition).productElement(1); }
    }
}

package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.reflect.Constructor;
import java.util.Arrays;
import java.util.Map;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.connector.metric.CustomMetric;
import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.sql.connector.read.Scan;
import org.apache.spark.sql.connector.read.streaming.Offset;
import org.apache.spark.sql.execution.datasources.v2.python.PythonDataSourceCreationResult;
import org.apache.spark.sql.execution.datasources.v2.python.PythonStreamingPartitionReaderFactory;
import org.apache.spark.sql.execution.datasources.v2.python.UserDefinedPythonDataSource;
import org.apache.spark.sql.types.StructType;
import scala.Option;

/** The columns and rows of a stream that the plan of one micro-batch needs; see `StreamPushdown`. */
final class StreamPart extends NamedStream implements Scan {
    private final RelayScan scan;
    private final StructType columns;
    private final Map filters;

    /** Spark asks for them for each copy of a plan. */
    private InputPartition[] partitions;

    StreamPart(NamedStream whole, RelayScan scan, StreamPushdown.Need need) {
        super(whole);
        this.scan = scan;
        filters = need.filters;
        StructType needed = new StructType();
        for (int i = need.columns.nextSetBit(0); i >= 0; i = need.columns.nextSetBit(i + 1)) {
            needed = needed.add(scan.table.schema.fields()[i]);
        }
        columns = needed;
    }

    public StructType readSchema() { return columns; }

    public String description() {
        return "(Python) PushedFilters: " + filters.values() + ", ReadSchema: " + columns.catalogString();
    }

    public CustomMetric[] supportedCustomMetrics() { return scan.supportedCustomMetrics(); }

    /** Spark passes nothing but the two offsets on to Python, so the query travels with the first. */
    public synchronized InputPartition[] planInputPartitions(Offset start, Offset end) {
        if (partitions != null) return partitions;
        ObjectNode query = PythonSource.JSON.createObjectNode();
        ArrayNode names = query.putArray("columns");
        for (String name : columns.fieldNames()) names.add(name);
        query.putArray("filters").addAll(filters.keySet());
        query.put("parallelism", SparkSession.active().sparkContext().defaultParallelism());
        Offset withQuery = deserializeOffset("{\"adapterQuery\": " + query + ", \"offset\": " + start.json() + "}");
        partitions = super.planInputPartitions(withQuery, end);
        return partitions;
    }

    public PartitionReaderFactory createReaderFactory() {
        if (columns.size() == scan.table.schema.size()) return super.createReaderFactory();
        synchronized (readers) {
            if (!readers.containsKey(columns)) readers.put(columns, createRowReaders());
            return wrap((PartitionReaderFactory) readers.get(columns));
        }
    }

    /** Spark's readers of a Python stream, made as it makes them, but for batches that have only these columns. */
    private Object createRowReaders() {
        StructType sent = columns.isEmpty() ? PythonSource.NO_COLUMNS : columns;
        UserDefinedPythonDataSource python = scan.source.provider.source();
        PythonDataSourceCreationResult source = scan.source.forStreamTasks(scan.options, scan.table.schema, sent);
        byte[] function = python.createReadInfoInPython(source, sent, true).func();
        Object[] known = {python, function, sent, Option.empty(), Option.empty()};  // the last is new in Spark 4.1
        Constructor constructor = PythonStreamingPartitionReaderFactory.class.getConstructors()[0];
        try {
            return constructor.newInstance(Arrays.copyOf(known, constructor.getParameterCount()));
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }
}

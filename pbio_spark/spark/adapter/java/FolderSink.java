package pbio_spark;

import java.util.HashMap;
import java.util.Map;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.SaveMode;
import org.apache.spark.sql.classic.SparkSession;
import org.apache.spark.sql.execution.streaming.Sink;
import org.apache.spark.sql.streaming.OutputMode;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;

/** A stream into a folder. Spark tells `partitionBy` only to a sink of this older kind, which saves each batch. */
final class FolderSink implements Sink {
    private final String name;
    final Map options;
    private final String[] partitioning;

    FolderSink(String name, Map given, String[] partitioning, OutputMode mode) {
        if (!mode.equals(OutputMode.Append())) Statements.refuse(name, "OutputMode");
        this.name = name;
        this.partitioning = partitioning;
        options = new HashMap(new CaseInsensitiveStringMap(given));
        options.put("adapter.stream", "true");
    }

    /** Whether a stream with some options is written to files. */
    static boolean takes(Map given) {
        Map options = new CaseInsensitiveStringMap(given);
        return !options.containsKey("channel") && !options.containsKey("channelColumn");
    }

    /** The tasks know the query and the number of the batch. */
    public void addBatch(long number, Dataset batch) {
        SparkSession session = (SparkSession) batch.sparkSession();
        Dataset rows = session.internalCreateDataFrame(batch.queryExecution().toRdd(), batch.schema(), false);
        Save.write(name, SaveMode.Append, options, partitioning, rows);
    }

    public String toString() { return NamedStream.describe(name, options); }
}

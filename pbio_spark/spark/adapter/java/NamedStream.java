package pbio_spark;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.sql.connector.read.streaming.*;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import org.apache.spark.util.CollectionAccumulator;

/** Spark's stream of a Python source, which says in a query's progress what it reads, leaves out, and is behind. */
abstract class NamedStream implements MicroBatchStream {
    /** The options that say what is read in a channel space. */
    private static final String[] CHANNELS = {"channel", "channels", "channelPattern", "channelColumn"};

    private final MicroBatchStream stream;
    private final String description;
    final StreamRun run;

    /** What tasks have left out, each with its partition; null if this Spark cannot show it. */
    CollectionAccumulator ofTasks;

    /** Spark's readers of rows for the sets of columns that micro-batches have needed, by their schemas. */
    Map readers = new HashMap();

    NamedStream(MicroBatchStream stream, String description, StreamRun run) {
        this.stream = stream;
        this.description = description;
        this.run = run;
    }

    /** Another view of the same stream. */
    NamedStream(NamedStream whole) {
        this(whole.stream, whole.description, whole.run);
        ofTasks = whole.ofTasks;
        readers = whole.readers;
    }

    /** Spark tells the kinds of streams by their interfaces, so the result has the same as the stream. */
    static MicroBatchStream of(MicroBatchStream stream, String name, Map options) {
        String description = describe(name, options);
        StreamRun run = StreamRun.current();
        run.addSource(options);
        if (stream instanceof SupportsTriggerAvailableNow) return new Limited(stream, description, run);
        return stream instanceof AcceptsLatestSeenOffset ? new Unlimited(stream, description, run) : stream;
    }

    /** As `pbio[s3://bucket/space, channel=orders]`, without a password or a signature in the path. */
    static String describe(String name, Map given) {
        Map options = new CaseInsensitiveStringMap(given);
        String path = String.valueOf(options.containsKey("path") ? options.get("path") : options.get("paths"));
        String description = path.replaceAll("(://[^/:@]*):[^/@]*@", "$1@").replaceAll("\\?\\w+=[^\"]*", "");
        for (String option : CHANNELS) {
            if (options.containsKey(option)) description += ", " + option + "=" + options.get(option);
        }
        return name + "[" + description + "]";
    }

    public String toString() { return description; }

    /** A query's progress counts the rows of a scan for the source that equals its stream. */
    public boolean equals(Object other) {
        return other instanceof NamedStream && stream == ((NamedStream) other).stream;
    }

    public int hashCode() { return System.identityHashCode(stream); }

    public Offset initialOffset() { return stream.initialOffset(); }

    public Offset latestOffset() {
        run.checkSink();
        return stream.latestOffset();
    }

    public Offset deserializeOffset(String json) { return stream.deserializeOffset(json); }

    public InputPartition[] planInputPartitions(Offset start, Offset end) {
        return stream.planInputPartitions(start, end);
    }

    public PartitionReaderFactory createReaderFactory() { return wrap(stream.createReaderFactory()); }

    /** Spark's readers of rows, as readers of batches that report what they leave out. */
    PartitionReaderFactory wrap(PartitionReaderFactory rows) {
        return new CountedRead(RelayScan.toColumnar(rows), ofTasks);
    }

    public void commit(Offset end) { stream.commit(end); }

    public void stop() { stream.stop(); }

    /** Before Spark 4.2, each batch reads all that is available. */
    static final class Unlimited extends NamedStream implements AcceptsLatestSeenOffset {
        private final AcceptsLatestSeenOffset resumed;

        Unlimited(MicroBatchStream stream, String description, StreamRun run) {
            super(stream, description, run);
            resumed = (AcceptsLatestSeenOffset) stream;
        }

        public void setLatestSeenOffset(Offset offset) { resumed.setLatestSeenOffset(offset); }
    }

    static final class Limited extends NamedStream implements SupportsTriggerAvailableNow, ReportsSourceMetrics {
        private final SupportsTriggerAvailableNow limited;
        private volatile Offset reported;

        /** The metrics so far, each with the value that it has when nothing is unread. */
        private final Map caughtUp = new TreeMap();

        /** What the tasks of this run have left out, by reason. */
        private final Map leftOut = new TreeMap();

        Limited(MicroBatchStream stream, String description, StreamRun run) {
            super(stream, description, run);
            limited = (SupportsTriggerAvailableNow) stream;
            ofTasks = SparkSession.active().sparkContext().collectionAccumulator();
            if (description.startsWith("pbio")) caughtUp.put("bytesBehindLatest", "0");
        }

        public void prepareForTriggerAvailableNow() { limited.prepareForTriggerAvailableNow(); }

        public ReadLimit getDefaultReadLimit() { return limited.getDefaultReadLimit(); }

        public Offset latestOffset(Offset start, ReadLimit limit) {
            run.checkSink();
            return Errands.latestOffset(limited, start, limit);
        }

        public Offset reportLatestOffset() { return reported = limited.reportLatestOffset(); }

        /** What the reported offset has under "unread", as `filesBehindLatest` and so on; and all that was left out. */
        public Map metrics(Optional consumed) {
            Map metrics = new TreeMap(caughtUp);
            Map counts = new TreeMap(countLeftOut());
            try {
                Map offset = (Map) PythonSource.JSON.readValue(reported == null ? "{}" : reported.json(), Map.class);
                addCounts(counts, (Map) offset.getOrDefault("leftOut", new TreeMap()));
                Map unread = (Map) offset.getOrDefault("unread", new TreeMap());
                for (Object unit : unread.keySet()) {
                    metrics.put(unit + "BehindLatest", String.valueOf(unread.get(unit)));
                    caughtUp.put(unit + "BehindLatest", "0");
                }
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
            for (Object reason : counts.keySet()) metrics.put(reason, String.valueOf(counts.get(reason)));
            return metrics;
        }

        /** A sink may run a batch more than once, so each of its partitions counts once. */
        private Map countLeftOut() {
            Map byPartition = new TreeMap();
            for (Object pair : (List) ofTasks.value()) byPartition.put(((Object[]) pair)[0], ((Object[]) pair)[1]);
            ofTasks.reset();
            for (Object counts : byPartition.values()) addCounts(leftOut, (Map) counts);
            return leftOut;
        }

        private static void addCounts(Map sums, Map counts) {
            for (Object name : counts.keySet()) {
                long before = ((Number) sums.getOrDefault(name, Long.valueOf(0L))).longValue();
                sums.put(name, Long.valueOf(before + ((Number) counts.get(name)).longValue()));
            }
        }
    }
}

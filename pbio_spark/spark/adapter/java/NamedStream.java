package pbio_spark;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.sql.connector.read.streaming.*;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;

/** Spark's stream of a Python source, which says in a query's progress what it reads, and how far it is behind. */
abstract class NamedStream implements MicroBatchStream {
    /** The options that say what is read in a channel space. */
    private static final String[] CHANNELS = {"channel", "channels", "channelPattern", "channelColumn"};

    private final MicroBatchStream stream;
    private final String description;

    NamedStream(MicroBatchStream stream, String description) {
        this.stream = stream;
        this.description = description;
    }

    /** Spark tells the kinds of streams by their interfaces, so the result has the same as the stream. */
    static MicroBatchStream of(MicroBatchStream stream, String name, Map options) {
        String description = describe(name, options);
        if (stream instanceof SupportsTriggerAvailableNow) return new Limited(stream, description);
        return stream instanceof AcceptsLatestSeenOffset ? new Unlimited(stream, description) : stream;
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

    public Offset initialOffset() { return stream.initialOffset(); }

    public Offset latestOffset() { return stream.latestOffset(); }

    public Offset deserializeOffset(String json) { return stream.deserializeOffset(json); }

    public InputPartition[] planInputPartitions(Offset start, Offset end) {
        return stream.planInputPartitions(start, end);
    }

    public PartitionReaderFactory createReaderFactory() { return stream.createReaderFactory(); }

    public void commit(Offset end) { stream.commit(end); }

    public void stop() { stream.stop(); }

    /** Before Spark 4.2, each batch reads all that is available. */
    static final class Unlimited extends NamedStream implements AcceptsLatestSeenOffset {
        private final AcceptsLatestSeenOffset resumed;

        Unlimited(MicroBatchStream stream, String description) {
            super(stream, description);
            resumed = (AcceptsLatestSeenOffset) stream;
        }

        public void setLatestSeenOffset(Offset offset) { resumed.setLatestSeenOffset(offset); }
    }

    static final class Limited extends NamedStream implements SupportsTriggerAvailableNow, ReportsSourceMetrics {
        private final SupportsTriggerAvailableNow limited;
        private volatile Offset reported;

        /** The metrics so far, each with the value that it has when nothing is unread. */
        private final Map caughtUp = new TreeMap();

        Limited(MicroBatchStream stream, String description) {
            super(stream, description);
            limited = (SupportsTriggerAvailableNow) stream;
            if (description.startsWith("pbio")) caughtUp.put("bytesBehindLatest", "0");
        }

        public void prepareForTriggerAvailableNow() { limited.prepareForTriggerAvailableNow(); }

        public ReadLimit getDefaultReadLimit() { return limited.getDefaultReadLimit(); }

        public Offset latestOffset(Offset start, ReadLimit limit) { return limited.latestOffset(start, limit); }

        public Offset reportLatestOffset() { return reported = limited.reportLatestOffset(); }

        /** What the reported offset has under "unread", as `filesBehindLatest` and so on. */
        public Map metrics(Optional consumed) {
            Map metrics = new TreeMap(caughtUp);
            if (reported == null) return metrics;
            try {
                Map offset = (Map) PythonSource.JSON.readValue(reported.json(), Map.class);
                Map unread = (Map) offset.getOrDefault("unread", new TreeMap());
                for (Object unit : unread.keySet()) {
                    metrics.put(unit + "BehindLatest", String.valueOf(unread.get(unit)));
                    caughtUp.put(unit + "BehindLatest", "0");
                }
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
            return metrics;
        }
    }
}

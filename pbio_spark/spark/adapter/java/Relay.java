package pbio_spark;

import java.util.HashMap;
import java.util.Map;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.SQLContext;
import org.apache.spark.sql.SaveMode;
import org.apache.spark.sql.connector.catalog.Table;
import org.apache.spark.sql.connector.catalog.TableProvider;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.execution.streaming.Sink;
import org.apache.spark.sql.sources.BaseRelation;
import org.apache.spark.sql.sources.CreatableRelationProvider;
import org.apache.spark.sql.sources.DataSourceRegister;
import org.apache.spark.sql.sources.StreamSinkProvider;
import org.apache.spark.sql.streaming.OutputMode;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import scala.jdk.javaapi.CollectionConverters;

/**
 * A DataSource V2 provider that relays between Spark's optimiser and the Python source of the same name.
 *
 * The adapter knows nothing of PBIO. Janino compiles it, so it has neither lambdas nor generics.
 */
public abstract class Relay implements TableProvider, DataSourceRegister, CreatableRelationProvider,
        StreamSinkProvider {
    public static class Pbio extends Relay {
        public String shortName() { return "pbio"; }
    }

    public static class Bp5 extends Relay {
        public String shortName() { return "bp5"; }
    }

    static boolean provides(String name) { return "pbio".equalsIgnoreCase(name) || "bp5".equalsIgnoreCase(name); }

    /** The Python source that inferred the schema, and its options. It keeps what it found. */
    private PythonSource inferring;
    private Map inferredWith;

    /** Spark makes a provider when it analyses a statement that names one, and so before it optimises that. */
    Relay() {
        if (Settings.fitsSpark()) Session.install();
    }

    public boolean supportsExternalMetadata() { return true; }

    public StructType inferSchema(CaseInsensitiveStringMap options) {
        inferring = new PythonSource(shortName());
        if (!Settings.isOn()) return inferring.provider.inferSchema(options);
        Workers.keep();
        if (Caller.isCatalog()) options = new CaseInsensitiveStringMap(RelayTable.mark(RelayTable.optionsOf(options)));
        inferredWith = new HashMap(options);
        return inferring.provider.inferSchema(Settings.forReading(new HashMap(), options));
    }

    public Table getTable(StructType schema, Transform[] partitioning, Map properties) {
        if (!Settings.isOn()) {
            PythonSource source = inferring == null ? new PythonSource(shortName()) : inferring;
            return source.provider.getTable(schema, partitioning, properties);
        }
        Workers.keep();
        if (Caller.isCatalog()) {
            RelayTable stored = new StoredTable(shortName(), schema, partitioning, properties);
            if (Caller.dropsTableUnseen()) Statements.refuse(shortName(), "SaveAsV1TableCommand");
            if (Caller.replacesTable()) stored.prepareForSave(true);
            return stored;
        }
        RelayTable table = new RelayTable(shortName(), schema, partitioning, properties);
        if (Caller.isWriter()) table.prepareForSave(properties.containsKey(Save.MODE_IS_SETTLED));
        table.isV1Sink = Caller.isStreamWriter() && FolderSink.takes(properties);
        table.description = NamedStream.describe(shortName(), properties);
        if (inferredWith != null) table.sources.put(inferredWith, inferring);
        return table;
    }

    public boolean supportsDataType(org.apache.spark.sql.types.DataType type) { return true; }  // Python decides

    public BaseRelation createRelation(
            SQLContext context, SaveMode mode, scala.collection.immutable.Map options, Dataset rows) {
        return Save.run(shortName(), mode, CollectionConverters.asJava((scala.collection.Map) options), rows);
    }

    public Sink createSink(
            SQLContext context, scala.collection.immutable.Map options, scala.collection.immutable.Seq partitioning,
            OutputMode mode) {
        String[] columns = (String[]) Plans.toList(partitioning).toArray(new String[0]);
        return new FolderSink(shortName(), CollectionConverters.asJava((scala.collection.Map) options), columns, mode);
    }
}

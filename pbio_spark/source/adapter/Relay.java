// A DataSource V2 provider that relays between Spark's optimiser and the Python source of the same name.
// It knows nothing of PBIO. Janino compiles it, so it has neither lambdas nor generics.
package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.hadoop.conf.Configuration;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.catalyst.util.DateTimeUtils;
import org.apache.spark.sql.connector.catalog.*;
import org.apache.spark.sql.connector.expressions.Expression;
import org.apache.spark.sql.connector.expressions.Literal;
import org.apache.spark.sql.connector.expressions.NamedReference;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.connector.expressions.aggregate.Aggregation;
import org.apache.spark.sql.connector.expressions.aggregate.CountStar;
import org.apache.spark.sql.connector.expressions.filter.Predicate;
import org.apache.spark.sql.connector.metric.CustomMetric;
import org.apache.spark.sql.connector.read.*;
import org.apache.spark.sql.connector.read.streaming.MicroBatchStream;
import org.apache.spark.sql.connector.write.LogicalWriteInfo;
import org.apache.spark.sql.connector.write.WriteBuilder;
import org.apache.spark.sql.execution.datasources.v2.python.*;
import org.apache.spark.sql.internal.SQLConf;
import org.apache.spark.sql.sources.DataSourceRegister;
import org.apache.spark.sql.types.*;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import org.apache.spark.unsafe.types.UTF8String;
import scala.Option;

public abstract class Relay implements TableProvider, DataSourceRegister {
    public static class Pbio extends Relay {
        public String shortName() { return "pbio"; }
    }

    public static class Bp5 extends Relay {
        public String shortName() { return "bp5"; }
    }

    static final String BUILT_FOR = "@SPARK@.";
    static final Set WARNED = Collections.synchronizedSet(new HashSet());

    /** The Python source that inferred the schema, and its options. It keeps what it found. */
    private PythonDataSourceV2 inferring;
    private Map inferredWith;

    static void warnOnce(String message) {
        if (WARNED.add(message)) org.slf4j.LoggerFactory.getLogger("pbio_spark").warn(message);
    }

    static boolean isSet(String name) {
        return !"false".equalsIgnoreCase(SQLConf.get().getConfString("spark.pbio.adapter." + name, "true"));
    }

    static boolean isOn() {
        if (org.apache.spark.package$.MODULE$.SPARK_VERSION().startsWith(BUILT_FOR)) return isSet("enabled");
        warnOnce("The pbio adapter was built for Spark " + BUILT_FOR + "x and is not used; run `pbio jar` again.");
        return false;
    }

    static PythonDataSourceV2 python(String name) {
        PythonDataSourceV2 source = new PythonDataSourceV2();
        source.setShortName(name);
        return source;
    }

    /** Options for the Python source: those of a table in the catalog, then those of the query. */
    static CaseInsensitiveStringMap merged(Map table, CaseInsensitiveStringMap query, boolean isRead) {
        Map all = new TreeMap(String.CASE_INSENSITIVE_ORDER);
        if (isRead) all.put("timeZone", DateTimeUtils.getZoneId(SQLConf.get().sessionLocalTimeZone()).normalized().getId());
        all.putAll(table);
        all.putAll(query.asCaseSensitiveMap());
        all.put("hadoopSecrets", hadoopSettings());
        return new CaseInsensitiveStringMap(all);
    }

    /** What the session has set for Hadoop's file systems, and Hadoop's user, as JSON. */
    static String hadoopSettings() {
        Configuration hadoop = SparkSession.active().sessionState().newHadoopConf();
        ObjectNode json = JsonNodeFactory.instance.objectNode();
        for (Object key : hadoop.getValByRegex("^fs\\.(defaultFS$|s3a\\.|azure\\.|gs\\.)|^google\\.cloud\\.").keySet()) {
            String[] sources = hadoop.getPropertySources((String) key);
            boolean isDefault = sources != null && sources[sources.length - 1].equals("core-default.xml");
            if (!isDefault) json.put((String) key, hadoop.get((String) key));
        }
        return json.put("user.name", org.apache.spark.util.Utils.getCurrentUserName()).toString();
    }

    public boolean supportsExternalMetadata() { return true; }

    public StructType inferSchema(CaseInsensitiveStringMap options) {
        inferring = python(shortName());
        if (!isOn()) return inferring.inferSchema(options);
        inferredWith = new HashMap(options);
        return inferring.inferSchema(merged(new HashMap(), options, true));
    }

    public Table getTable(StructType schema, Transform[] partitioning, Map properties) {
        if (!isOn()) return (inferring == null ? python(shortName()) : inferring).getTable(schema, partitioning, properties);
        RelayTable table = new RelayTable(shortName(), schema, partitioning, properties);
        if (inferredWith != null) table.sources.put(inferredWith, new Source(inferring));
        return table;
    }

    /** The Python source of a table with some options, and the note of its first scan, with which others read the same. */
    static class Source {
        final PythonDataSourceV2 python;
        byte[] note = new byte[0];

        Source(PythonDataSourceV2 python) { this.python = python; }
    }

    static class RelayTable implements SupportsRead, SupportsWrite {
        final String name;
        final StructType schema;
        final Transform[] partitioning;
        final Map stored = new HashMap();
        final Map sources = new HashMap();

        RelayTable(String name, StructType schema, Transform[] partitioning, Map properties) {
            this.name = name;
            this.schema = schema;
            this.partitioning = partitioning;
            for (Object key : properties.keySet()) {
                if (((String) key).startsWith("option.")) stored.put(((String) key).substring(7), properties.get(key));
            }
            if (properties.containsKey("path")) stored.put("path", properties.get("path"));
        }

        public String name() { return name; }
        public StructType schema() { return schema; }
        public Transform[] partitioning() { return partitioning; }
        public Set capabilities() { return plain(python(name), schema).capabilities(); }

        static PythonTable plain(PythonDataSourceV2 source, StructType schema) {
            return (PythonTable) source.getTable(schema, new Transform[0], new HashMap());
        }

        public synchronized ScanBuilder newScanBuilder(CaseInsensitiveStringMap options) {
            Map key = new HashMap(options);
            if (!sources.containsKey(key)) sources.put(key, new Source(python(name)));
            return new RelayScan(this, (Source) sources.get(key), merged(marked(), options, true));
        }

        /** The stored options, and their names: a table has those of reading and of writing together. */
        Map marked() {
            Map options = new HashMap(stored);
            for (Object key : stored.keySet()) options.put("option." + key, "");
            return options;
        }

        public WriteBuilder newWriteBuilder(LogicalWriteInfo info) {
            Map options = marked();
            ArrayNode columns = JsonNodeFactory.instance.arrayNode();
            for (Transform one : partitioning) {
                if (!one.name().equals("identity")) {
                    throw new IllegalArgumentException("[PBIO_BAD_OPTION] cannot partition by " + one.describe());
                }
                columns.add(String.join(".", one.references()[0].fieldNames()));
            }
            if (partitioning.length > 0) options.put("partitionColumns", columns.toString());
            return plain(python(name), schema).newWriteBuilder(new WriteInfo(info, merged(options, info.options(), false)));
        }
    }

    static class WriteInfo implements LogicalWriteInfo {
        final LogicalWriteInfo info;
        final CaseInsensitiveStringMap options;

        WriteInfo(LogicalWriteInfo info, CaseInsensitiveStringMap options) {
            this.info = info;
            this.options = options;
        }

        public CaseInsensitiveStringMap options() { return options; }
        public String queryId() { return info.queryId(); }
        public StructType schema() { return info.schema(); }
    }

    /** A Python source that is already created. Each scan needs its own, since a source keeps the plan of its first. */
    static class Created extends PythonDataSourceV2 {
        final PythonDataSourceCreationResult result;

        Created(String name, PythonDataSourceCreationResult result) {
            setShortName(name);
            this.result = result;
        }

        public PythonDataSourceCreationResult getOrCreateDataSourceInPython(
                String name, CaseInsensitiveStringMap options, Option schema) {
            return result;
        }
    }

    static class RelayScan implements SupportsPushDownRequiredColumns, SupportsPushDownV2Filters, SupportsPushDownLimit,
            SupportsPushDownAggregates, SupportsReportStatistics, Batch, Statistics {
        final RelayTable table;
        final Source source;
        final CaseInsensitiveStringMap options;
        final ArrayNode filters = JsonNodeFactory.instance.arrayNode();
        final List pushed = new ArrayList();
        StructType columns;
        int limit = -1;
        boolean isCount, isStream;
        InputPartition[] partitions;
        PartitionReaderFactory factory;
        long size;

        RelayScan(RelayTable table, Source source, CaseInsensitiveStringMap options) {
            this.table = table;
            this.source = source;
            this.options = options;
            columns = table.schema;
        }

        public Predicate[] pushPredicates(Predicate[] predicates) {
            List left = new ArrayList();
            for (Predicate one : predicates) {
                Translation translation = new Translation(table.schema);
                ArrayNode json = translation.of(one, 0);
                if (json != null) {
                    filters.add(json);
                    pushed.add(one);
                }
                if (json == null || !translation.isExact) left.add(one);
            }
            return (Predicate[]) left.toArray(new Predicate[0]);
        }

        public Predicate[] pushedPredicates() { return (Predicate[]) pushed.toArray(new Predicate[0]); }

        public void pruneColumns(StructType required) { if (!isCount) columns = required; }

        public boolean pushLimit(int rows) {
            limit = rows;
            return true;
        }

        public boolean pushAggregation(Aggregation aggregation) {
            isCount = aggregation.groupByExpressions().length == 0 && aggregation.aggregateExpressions().length == 1
                && aggregation.aggregateExpressions()[0] instanceof CountStar && limit < 0;
            if (isCount) columns = new StructType().add("count", DataTypes.LongType);
            return isCount;
        }

        public Scan build() { return this; }
        public StructType readSchema() { return columns; }
        public Batch toBatch() { return this; }

        public String description() {
            return "(Python) PushedFilters: " + pushed + (isCount ? ", PushedAggregates: [COUNT(*)]" : "")
                + (limit < 0 ? "" : ", PushedLimit: " + limit) + ", ReadSchema: " + columns.catalogString();
        }

        /** A batch without columns loses its rows in some versions of PySpark, so Python sends one of nulls. */
        StructType sent() { return columns.isEmpty() ? columns.add("none", DataTypes.NullType) : columns; }

        Scan scanOf(PythonDataSourceV2 python) { return RelayTable.plain(python, sent()).newScanBuilder(options).build(); }

        public CustomMetric[] supportedCustomMetrics() { return scanOf(source.python).supportedCustomMetrics(); }

        public MicroBatchStream toMicroBatchStream(String checkpoint) {
            isStream = true;
            return scanOf(source.python).toMicroBatchStream(checkpoint);
        }

        /** Has Python plan the scan, once. Its last partition is a note, which begins with the size. */
        void plan() {
            synchronized (source) {
                if (factory != null) return;
                ObjectNode query = JsonNodeFactory.instance.objectNode();
                query.put("table", table.schema.json()).put("limit", limit).put("count", isCount).set("filters", filters);
                query.put("empty", columns.isEmpty());
                query.put("parallelism", org.apache.spark.sql.SparkSession.active().sparkContext().defaultParallelism());
                byte[] created =
                    source.python.getOrCreateDataSourceInPython(table.name, options, Option.apply(table.schema)).dataSource();
                byte[] call = pickledCall(new byte[][] {created, query.toString().getBytes(StandardCharsets.UTF_8), source.note});
                Batch batch = scanOf(new Created(table.name, new PythonDataSourceCreationResult(call, sent()))).toBatch();
                InputPartition[] all = batch.planInputPartitions();
                byte[] note = ((PythonInputPartition) all[all.length - 1]).pickedPartition();
                Matcher found = Pattern.compile("size=(\\d+);").matcher(new String(note, StandardCharsets.ISO_8859_1));
                found.find();
                size = Long.parseLong(found.group(1));
                if (source.note.length == 0) source.note = note;
                partitions = (InputPartition[]) Arrays.copyOf((Object[]) all, all.length - 1);
                factory = columnar(batch.createReaderFactory(), limit >= 0);
            }
        }

        public InputPartition[] planInputPartitions() {
            plan();
            return partitions;
        }

        public PartitionReaderFactory createReaderFactory() {
            plan();
            return factory;
        }

        public Statistics estimateStatistics() { return this; }
        public OptionalLong numRows() { return OptionalLong.empty(); }

        /** As for Spark's own files: the bytes to read, times the share of the columns. */
        public OptionalLong sizeInBytes() {
            if (isStream) return OptionalLong.empty();
            plan();
            double share = (8.0 + columns.defaultSize()) / (8.0 + table.schema.defaultSize());
            return OptionalLong.of(1 + (long) (size * share));
        }
    }

    static PartitionReaderFactory columnar(PartitionReaderFactory rows, boolean isLimited) {
        if (!isSet("columnar")) return rows;
        try {
            Object[] arguments = {rows, Boolean.valueOf(isLimited)};
            return (PartitionReaderFactory) Class.forName("pbio_spark.Columnar").getConstructors()[0].newInstance(arguments);
        } catch (Throwable error) {
            warnOnce("The pbio adapter cannot read columns on this Spark, and reads rows: " + error);
            return rows;
        }
    }

    /** A pickle that calls `relayed` with some byte strings. */
    static byte[] pickledCall(byte[][] arguments) {
        byte[] head = "cpbio_spark.source.adapter.relay\nrelayed\n(".getBytes(StandardCharsets.US_ASCII);
        int length = head.length + 3;
        for (byte[] one : arguments) length += 5 + one.length;
        ByteBuffer pickle = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN).put(head);
        for (byte[] one : arguments) pickle.put((byte) 'B').putInt(one.length).put(one);
        return pickle.put("tR.".getBytes(StandardCharsets.US_ASCII)).array();
    }

    /** One filter as JSON, `[name, operand, ...]`, if it compares columns of plain types with constants. */
    static class Translation {
        static final List TESTS = Arrays.asList((Object[]) "= <> <=> < <= > >= IN IS_NULL IS_NOT_NULL STARTS_WITH".split(" "));
        static final List TYPES = Arrays.asList((Object[]) "boolean byte short integer long float double date timestamp timestamp_ntz string".split(" "));

        final StructType schema;
        /** Spark's own sets and comparisons disagree on NaN and -0.0, so it checks floating-point columns again. */
        boolean isExact = true;

        Translation(StructType schema) { this.schema = schema; }

        ArrayNode of(Expression expression, int depth) {
            if (!(expression instanceof Predicate) || depth > 64) return null;
            String name = ((Predicate) expression).name();
            ArrayNode json = JsonNodeFactory.instance.arrayNode().add(name);
            Expression[] operands = expression.children();
            if (name.equals("AND") || name.equals("OR") || name.equals("NOT")) {
                for (Expression operand : operands) {
                    ArrayNode part = of(operand, depth + 1);
                    if (part == null) return null;
                    json.add(part);
                }
                return json;
            }
            if (!TESTS.contains(name) || !(operands[0] instanceof NamedReference)) return null;
            DataType type = schema;
            ArrayNode path = json.addArray();
            for (String field : ((NamedReference) operands[0]).fieldNames()) {
                if (!(type instanceof StructType) || !((StructType) type).getFieldIndex(field).isDefined()) return null;
                type = ((StructType) type).apply(field).dataType();
                path.add(field);
            }
            // The name of a string type has its collation.
            if (!(type instanceof DecimalType) && !TYPES.contains(type.typeName())) return null;
            isExact &= !(type instanceof FloatType || type instanceof DoubleType) || operands.length == 1;
            for (int i = 1; i < operands.length; i++) {
                if (!(operands[i] instanceof Literal) || !((Literal) operands[i]).dataType().equals(type)) return null;
                Object value = ((Literal) operands[i]).value();
                if (value == null || value instanceof UTF8String && !((UTF8String) value).isValid()) return null;
                if (value instanceof Float) value = Double.valueOf(((Float) value).doubleValue());
                json.add(value instanceof Decimal ? ((Decimal) value).toJavaBigDecimal().toPlainString() : value.toString());
            }
            return json;
        }
    }
}

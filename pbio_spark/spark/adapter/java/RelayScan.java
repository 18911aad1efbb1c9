package pbio_spark;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.ref.WeakReference;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.connector.expressions.Expressions;
import org.apache.spark.sql.connector.expressions.NamedReference;
import org.apache.spark.sql.connector.expressions.aggregate.Aggregation;
import org.apache.spark.sql.connector.expressions.aggregate.CountStar;
import org.apache.spark.sql.connector.expressions.filter.Predicate;
import org.apache.spark.sql.connector.metric.CustomMetric;
import org.apache.spark.sql.connector.read.*;
import org.apache.spark.sql.connector.read.streaming.MicroBatchStream;
import org.apache.spark.sql.types.DataTypes;
import org.apache.spark.sql.types.StructField;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;

/** What a query needs of a table. Spark pushes it down piece by piece, and then Python plans the tasks, once. */
final class RelayScan implements SupportsPushDownRequiredColumns, SupportsPushDownV2Filters, SupportsPushDownLimit,
        SupportsPushDownAggregates, SupportsReportStatistics, SupportsRuntimeV2Filtering, Batch, Statistics {
    final RelayTable table;
    final PythonSource source;
    final CaseInsensitiveStringMap options;
    private final boolean isJoined, namesFiles;

    private final List pushed = new ArrayList();
    private final Set filters = new LinkedHashSet();  // the same as JSON
    private StructType columns;
    private int limit = -1;
    private boolean isCount, isStream;

    private PythonSource.Reply plan;
    private byte[] snapshot;

    /** Plans share a scan, so the keys of one join must reach only the `toBatch` that follows `filter`. */
    private final ThreadLocal joinFilters = new ThreadLocal();

    RelayScan(RelayTable table, PythonSource source, CaseInsensitiveStringMap options) {
        this.table = table;
        this.source = source;
        this.options = options;
        columns = table.schema;
        isJoined = QueryRule.current().hasJoin;
        namesFiles = QueryRule.current().namingFiles.contains(table);
        QueryRule.current().scans.add(new WeakReference(this));
    }

    // Pushdown

    /** Spark prunes the partitions of a join only if it sees a filter on the other side, so there it keeps them. */
    public Predicate[] pushPredicates(Predicate[] predicates) {
        List left = new ArrayList();
        for (Predicate predicate : predicates) {
            Filter filter = new Filter(predicate, table.schema);
            if (filter.json != null) {
                filters.add(filter.json);
                pushed.add(predicate);
            }
            boolean isKept = isJoined && !predicate.name().endsWith("_NULL");
            if (filter.json == null || !filter.isExact || isKept) left.add(predicate);
        }
        return (Predicate[]) left.toArray(new Predicate[0]);
    }

    public Predicate[] pushedPredicates() { return (Predicate[]) pushed.toArray(new Predicate[0]); }

    public boolean supportsIterativePushdown() { return false; }

    public void pruneColumns(StructType required) {
        if (!isCount) columns = required;
    }

    public boolean pushLimit(int rows) {
        limit = rows;
        return true;
    }

    public boolean pushAggregation(Aggregation aggregation) {
        isCount = aggregation.groupByExpressions().length == 0 && aggregation.aggregateExpressions().length == 1
            && aggregation.aggregateExpressions()[0] instanceof CountStar && limit < 0 && !namesFiles;
        if (isCount) columns = new StructType().add("count", DataTypes.LongType);
        return isCount;
    }

    public Scan build() { return this; }

    public StructType readSchema() { return columns; }

    public String description() {
        return "(Python) PushedFilters: " + pushed + (isCount ? ", PushedAggregates: [COUNT(*)]" : "")
            + (limit < 0 ? "" : ", PushedLimit: " + limit) + ", ReadSchema: " + columns.catalogString();
    }

    // Planning

    synchronized PythonSource.Reply plan() {
        if (plan != null) return plan;
        synchronized (source) {
            snapshot = source.firstNote;
            plan = planWith(filters);
            if (snapshot.length == 0) snapshot = plan.note;
            if (table.keepsSnapshot()) source.firstNote = snapshot;
        }
        return plan;
    }

    private PythonSource.Reply planWith(Collection allFilters) {
        ObjectNode query = PythonSource.JSON.createObjectNode();
        query.put("table", table.schema.json()).put("limit", limit).put("count", isCount);
        query.put("empty", columns.isEmpty() && !namesFiles);
        query.put("parallelism", SparkSession.active().sparkContext().defaultParallelism());
        query.put("hadoop", (String) options.get("hadoopSecrets"));
        query.putArray("filters").addAll(allFilters);
        return source.plan(options, table.schema, sent(), query, snapshot);
    }

    /** The columns that Python sends. */
    private StructType sent() {
        if (namesFiles) return columns.add(FileNames.COLUMN);
        return columns.isEmpty() ? PythonSource.NO_COLUMNS : columns;
    }

    public InputPartition[] planInputPartitions() { return plan().partitions; }

    public PartitionReaderFactory createReaderFactory() {
        PartitionReaderFactory rows = plan().rows;
        if (namesFiles) return new CountedRead(new FileNames(rows), null);
        return new CountedRead(toColumnar(rows), null);
    }

    /** Readers of batches instead of rows, if the session and this Spark allow them. */
    static PartitionReaderFactory toColumnar(PartitionReaderFactory rows) {
        if (!Settings.isSet("columnar")) return rows;
        try {
            Object[] arguments = {rows};
            Class columnar = Class.forName("pbio_spark.Columnar");
            return (PartitionReaderFactory) columnar.getConstructors()[0].newInstance(arguments);
        } catch (Throwable error) {
            Settings.warnOnce("The pbio adapter cannot read columns on this Spark, and reads rows: " + error);
            return rows;
        }
    }

    /** Spark computes an exchange or a subquery once if its scans are equal. */
    public boolean equals(Object other) {
        if (this == other) return true;
        if (!(other instanceof RelayScan) || isStream || ((RelayScan) other).isStream) return false;
        RelayScan that = (RelayScan) other;
        boolean isSameQuery = sent().equals(that.sent()) && filters.equals(that.filters) && limit == that.limit
            && isCount == that.isCount && options.equals(that.options);
        boolean isSameTable = table.name.equals(that.table.name) && table.schema.equals(that.table.schema);
        return isSameQuery && isSameTable && (source == that.source || plan().hasTasksOf(that.plan()));
    }

    public int hashCode() { return columns.hashCode() + filters.hashCode(); }

    // Dynamic partition pruning

    public NamedReference[] filterAttributes() {
        if (isStream || isCount || limit >= 0) return new NamedReference[0];
        List references = new ArrayList();
        for (Object name : (List) plan().answer.get("partitioning")) {
            StructField column = table.findColumn((String) name);
            if (column != null && columns.getFieldIndex(column.name()).isDefined()) {
                references.add(Expressions.column(RelayTable.quoted(column.name())));
            }
        }
        return (NamedReference[]) references.toArray(new NamedReference[0]);
    }

    public void filter(Predicate[] predicates) {
        List allFilters = new ArrayList(filters);
        for (Predicate predicate : predicates) {
            Filter filter = new Filter(Filter.withoutNullKeys(predicate), table.schema);
            if (filter.json != null && filter.isExact) allFilters.add(filter.json);
        }
        if (allFilters.size() > filters.size()) joinFilters.set(allFilters);
    }

    public Batch toBatch() {
        List allFilters = (List) joinFilters.get();
        if (allFilters == null) return this;
        joinFilters.remove();
        plan();
        final InputPartition[] remaining = planWith(allFilters).partitions;
        return new Batch() {
            public InputPartition[] planInputPartitions() { return remaining; }

            public PartitionReaderFactory createReaderFactory() { return RelayScan.this.createReaderFactory(); }
        };
    }

    // Statistics

    public Statistics estimateStatistics() { return this; }

    public OptionalLong numRows() { return OptionalLong.empty(); }

    /** As for Spark's own files: the size of the data to read, times the share of the columns. */
    public OptionalLong sizeInBytes() {
        if (isStream) return OptionalLong.empty();
        double share = (8.0 + columns.defaultSize()) / (8.0 + table.schema.defaultSize());
        return OptionalLong.of(1 + (long) (((Number) plan().answer.get("size")).longValue() * share));
    }

    // Streams, which Spark's own scan runs

    private Scan plainScan() { return source.table(table.schema).newScanBuilder(options).build(); }

    public CustomMetric[] supportedCustomMetrics() { return plainScan().supportedCustomMetrics(); }

    public MicroBatchStream toMicroBatchStream(String checkpoint) {
        isStream = true;
        Workers.keep();
        Scan scan = source.table(sent()).newScanBuilder(options).build();
        return NamedStream.of(scan.toMicroBatchStream(checkpoint), table.name, options);
    }
}

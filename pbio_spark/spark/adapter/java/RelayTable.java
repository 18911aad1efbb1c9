package pbio_spark;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.spark.sql.connector.catalog.MetadataColumn;
import org.apache.spark.sql.connector.catalog.SupportsMetadataColumns;
import org.apache.spark.sql.connector.catalog.SupportsRead;
import org.apache.spark.sql.connector.catalog.SupportsWrite;
import org.apache.spark.sql.connector.catalog.TableCapability;
import org.apache.spark.sql.connector.expressions.Expressions;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.connector.read.ScanBuilder;
import org.apache.spark.sql.connector.write.LogicalWriteInfo;
import org.apache.spark.sql.connector.write.WriteBuilder;
import org.apache.spark.sql.types.StructField;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;

/** The table of a DataFrame, of a temporary view, or of one call of `save`. */
class RelayTable implements SupportsRead, SupportsWrite, SupportsMetadataColumns {
    final String name;
    final StructType schema;

    /** The options of reading and of writing that the table has by itself. */
    final Map options;

    /** A `PythonSource` for each set of options with which queries have read the table. */
    final Map sources = new HashMap();

    private Transform[] partitioning;
    private boolean isV1Write;

    /** Whether it serves `save`, or a statement that replaces a table. */
    boolean isSaved;

    /** Whether Spark is to ask the provider for a `FolderSink`. */
    boolean isV1Sink;

    /** For the progress of a stream that writes to it. */
    String description;

    RelayTable(String name, StructType schema, Transform[] declared, Map properties) {
        this.name = name;
        this.schema = schema;
        if (declared.length > 0) partitioning = declared;
        options = optionsOf(properties);
        description = NamedStream.describe(name, options);
    }

    /** Of the properties of a table, only its path and its OPTIONS are for the source. */
    static Map optionsOf(Map properties) {
        Map options = new TreeMap(String.CASE_INSENSITIVE_ORDER);
        for (Object key : properties.keySet()) {
            if (((String) key).startsWith("option.")) options.put(((String) key).substring(7), properties.get(key));
        }
        if (properties.containsKey("path")) options.put("path", properties.get("path"));
        return options;
    }

    /** Options, and their names once more: Python tolerates those of a table that do not apply to a call. */
    static Map mark(Map options) {
        Map marked = new TreeMap(String.CASE_INSENSITIVE_ORDER);
        marked.putAll(options);
        for (Object key : options.keySet()) marked.put("option." + key, "");
        return marked;
    }

    /** Such a write names its own partitions. Spark tells the save mode only to a source without V2 batch writes. */
    void prepareForSave(boolean isModeSettled) {
        if (partitioning == null) partitioning = new Transform[0];
        isSaved = true;
        isV1Write = !isModeSettled;
    }

    /** Whether all queries read the data that the first one found. */
    boolean keepsSnapshot() { return true; }

    /** Lets the next query list the data again. */
    synchronized void refresh() { sources.clear(); }

    public String name() { return name; }

    public String toString() { return description; }

    public StructType schema() { return schema; }

    public MetadataColumn[] metadataColumns() { return new MetadataColumn[] {new FileMetadata()}; }

    /** The analysis of each query asks for them, in its own session. So does `refreshTable`, which tells no more. */
    public Set capabilities() {
        Session.install();
        if (Caller.refreshesTable()) refresh();
        Set capabilities = new HashSet(new PythonSource(name).table(schema).capabilities());
        capabilities.add(TableCapability.OVERWRITE_BY_FILTER);
        capabilities.add(TableCapability.OVERWRITE_DYNAMIC);
        if (isV1Write) capabilities.remove(TableCapability.BATCH_WRITE);
        if (isV1Sink) capabilities.remove(TableCapability.STREAMING_WRITE);
        return capabilities;
    }

    /** Those that were declared, or else those that the data has, if they are columns of the table. */
    public Transform[] partitioning() { return partitioning(new HashMap()); }

    /** The same for a write, whose options may have the credentials that lead to the data. */
    synchronized Transform[] partitioning(Map ofQuery) {
        if (partitioning != null) return partitioning;
        Map ofStore = new HashMap();
        for (Object key : ofQuery.keySet()) {
            if (((String) key).matches("(?i)storage(\\..*)?")) ofStore.put(key, ofQuery.get(key));
        }
        CaseInsensitiveStringMap given = Settings.forPython(markedOptions(), new CaseInsensitiveStringMap(ofStore));
        List names = (List) PythonSource.ask(name, given, PythonSource.question("partitioning"));
        List columns = new ArrayList();
        for (Object columnName : names) {
            StructField column = findColumn((String) columnName);
            if (column != null) columns.add(Expressions.identity(quoted(column.name())));
        }
        if (columns.size() < names.size()) columns.clear();
        partitioning = (Transform[]) columns.toArray(new Transform[0]);
        return partitioning;
    }

    public synchronized ScanBuilder newScanBuilder(CaseInsensitiveStringMap ofQuery) {
        Map key = new HashMap(ofQuery);
        if (!sources.containsKey(key)) sources.put(key, new PythonSource(name));
        return new RelayScan(this, (PythonSource) sources.get(key), Settings.forReading(markedOptions(), ofQuery));
    }

    public WriteBuilder newWriteBuilder(LogicalWriteInfo info) {
        refresh();
        if (writesFiles(info.options())) return new RelayWrite(this, info);
        return new RelayWrite.ToChannel(this, info);
    }

    /** Whether a write with some options goes to a folder, and not to a channel. */
    boolean writesFiles(Map ofQuery) { return FolderSink.takes(options) && FolderSink.takes(ofQuery); }

    Map markedOptions() { return mark(options); }

    CaseInsensitiveStringMap pythonOptions() {
        return Settings.forPython(markedOptions(), CaseInsensitiveStringMap.empty());
    }

    /** The column of a name in any case; null if there is none. */
    StructField findColumn(String columnName) {
        for (StructField column : schema.fields()) {
            if (column.name().equalsIgnoreCase(columnName)) return column;
        }
        return null;
    }

    static String quoted(String columnName) { return "`" + columnName.replace("`", "``") + "`"; }
}

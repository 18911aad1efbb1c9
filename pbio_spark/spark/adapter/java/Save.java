package pbio_spark;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.HashMap;
import java.util.Map;
import org.apache.spark.sql.DataFrameWriter;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.SQLContext;
import org.apache.spark.sql.SaveMode;
import org.apache.spark.sql.execution.command.CreateDataSourceTableAsSelectCommand;
import org.apache.spark.sql.execution.datasources.DataSourceUtils;
import org.apache.spark.sql.sources.BaseRelation;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.util.CaseInsensitiveStringMap;
import scala.collection.immutable.Seq;

/** `save` in every mode. Python says whether to write, and a second `save` appends or overwrites. */
final class Save extends BaseRelation {
    /** The option that marks the second `save`. */
    static final String MODE_IS_SETTLED = "adapter.settled";

    private final Dataset rows;

    private Save(Dataset rows) { this.rows = rows; }

    static BaseRelation run(String name, SaveMode mode, Map given, Dataset rows) {
        Map options = new HashMap(new CaseInsensitiveStringMap(given));
        String[] partitioning = partitionColumns((String) options.remove(DataSourceUtils.PARTITIONING_COLUMNS_KEY()));
        if (options.containsKey(DataSourceUtils.CLUSTERING_COLUMNS_KEY())) Statements.refuse(name, "Partitioning");
        if (mode == SaveMode.ErrorIfExists || mode == SaveMode.Ignore) {
            ObjectNode question = PythonSource.question("save").put("ignore", mode == SaveMode.Ignore);
            CaseInsensitiveStringMap forPython = Settings.forPython(options, CaseInsensitiveStringMap.empty());
            if (Boolean.FALSE.equals(PythonSource.ask(name, forPython, question))) return new Save(rows);
            mode = SaveMode.Append;
        }
        write(name, mode, options, partitioning, rows);
        return new Save(rows);
    }

    static void write(String name, SaveMode mode, Map options, String[] partitioning, Dataset rows) {
        DataFrameWriter writer = rows.write().format(name).mode(mode).options(options).option(MODE_IS_SETTLED, true);
        (partitioning.length == 0 ? writer : writer.partitionBy(partitioning)).save();
    }

    /** Where `saveAsTable` replaces a table of another format, only its statement has the partition columns. */
    private static String[] partitionColumns(String encoded) {
        Object statement = QueryRule.current().plan.get();
        Seq names = encoded == null ? null : DataSourceUtils.decodePartitioningColumns(encoded);
        if (names == null && statement instanceof CreateDataSourceTableAsSelectCommand) {
            names = ((CreateDataSourceTableAsSelectCommand) statement).table().partitionColumnNames();
        }
        return names == null ? new String[0] : (String[]) Plans.toList(names).toArray(new String[0]);
    }

    public SQLContext sqlContext() { return rows.sparkSession().sqlContext(); }

    public StructType schema() { return rows.schema().asNullable(); }
}

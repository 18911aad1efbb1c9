package pbio_spark;

import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import org.apache.spark.sql.catalyst.analysis.ResolvedIdentifier;
import org.apache.spark.sql.catalyst.analysis.ResolvedTable;
import org.apache.spark.sql.catalyst.catalog.CatalogTable;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.execution.command.CreateTableLikeCommand;
import org.apache.spark.sql.execution.datasources.DataSource;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** CREATE TABLE LIKE. For a V2 provider, Spark loses the OPTIONS, and since 4.2 it refuses the statement. */
final class TableCopies {
    static LogicalPlan withOptions(LogicalPlan statement) {
        LogicalPlan command = statement instanceof CreateTableLikeCommand ? statement : toCommand(statement);
        if (!(command instanceof CreateTableLikeCommand)) return statement;
        CreateTableLikeCommand copy = (CreateTableLikeCommand) command;
        if (copy.provider().isDefined() || !Catalog.active().tableExists(copy.sourceTable())) return copy;
        CatalogTable source = Catalog.describe(copy.sourceTable());
        if (source.provider().isEmpty() || !Relay.provides((String) source.provider().get())) return copy;

        Map properties = new HashMap(Plans.toMap(copy.properties())), ofSource = Plans.toMap(source.properties());
        for (Object key : ofSource.keySet()) {
            if (((String) key).startsWith("option.")) properties.putIfAbsent(key, ofSource.get(key));
        }
        return new CreateTableLikeCommand(copy.targetTable(), copy.sourceTable(), copy.fileFormat(), copy.provider(),
            toScala(properties), copy.ifNotExists());
    }

    /** The command that earlier versions of Spark run, if the statement copies a table of the adapter. */
    private static LogicalPlan toCommand(LogicalPlan statement) {
        Object source = Plans.argument(statement, "source");
        ResolvedIdentifier name = (ResolvedIdentifier) Plans.argument(statement, "name");
        if (Plans.tableOf(source) == null || !Catalog.has(name)) return statement;
        Option location = (Option) Plans.argument(statement, "location");
        Map options = location.isEmpty() ? new HashMap() : Collections.singletonMap("path", location.get());
        return new CreateTableLikeCommand(
            Catalog.toTableIdentifier(name.identifier()),
            Catalog.toTableIdentifier(((ResolvedTable) source).identifier()),
            DataSource.buildStorageFormatFromOptions(toScala(options)),
            (Option) Plans.argument(statement, "provider"),
            (scala.collection.immutable.Map) Plans.argument(statement, "properties"),
            ((Boolean) Plans.argument(statement, "ifNotExists")).booleanValue());
    }

    private static scala.collection.immutable.Map toScala(Map map) {
        scala.collection.IterableOnce entries = CollectionConverters.asScala(map);
        return (scala.collection.immutable.Map) scala.collection.immutable.Map$.MODULE$.from(entries);
    }
}

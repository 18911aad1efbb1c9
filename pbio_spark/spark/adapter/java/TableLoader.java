package pbio_spark;

import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import org.apache.spark.sql.classic.SparkSession;
import org.apache.spark.sql.connector.catalog.*;
import org.apache.spark.sql.connector.expressions.Transform;
import org.apache.spark.sql.execution.datasources.v2.V2SessionCatalog;
import org.apache.spark.sql.internal.SQLConf;
import org.apache.spark.sql.types.StructType;
import scala.Option;
import scala.runtime.AbstractFunction0;

/**
 * Below an extension such as Delta's, the built-in catalog asks no provider for its tables. This one takes its place
 * there, and loads the adapter's tables as if it were alone.
 */
final class TableLoader extends V2SessionCatalog {
    private static final String SETTING = "spark.sql.catalog.spark_catalog", BUILT_IN = "builtin";
    private static final Set SERVED = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap()));

    private TableLoader(SparkSession session) { super(session.sessionState().catalog()); }

    static void install(SparkSession session) {
        if (BUILT_IN.equals(session.sessionState().conf().getConfString(SETTING, BUILT_IN))) return;
        try {
            CatalogPlugin catalog = session.sessionState().catalogManager().v2SessionCatalog();
            if (catalog instanceof CatalogExtension && SERVED.add(catalog)) {
                ((CatalogExtension) catalog).setDelegateCatalog(new TableLoader(session));
            }
        } catch (Exception error) {  // it is for the queries that use the catalog to fail
            Settings.warnOnce("The pbio adapter cannot serve the tables of this session's catalog: " + error);
        }
    }

    public Table loadTable(Identifier name) {
        Table table = super.loadTable(name);
        Option provider = table instanceof V1Table ? ((V1Table) table).catalogTable().provider() : Option.empty();
        if (provider.isEmpty() || !Relay.provides((String) provider.get())) return table;
        SQLConf alone = (SQLConf) SQLConf.get().clone();
        alone.setConfString(SETTING, BUILT_IN);
        return (Table) SQLConf.withExistingConf(alone, new Load(this, name));
    }

    /** Delta needs the new table at once, where Spark would look it up. */
    public Table createTable(Identifier name, Column[] columns, Transform[] partitioning, Map properties) {
        return orLoaded(super.createTable(name, columns, partitioning, properties), name, properties);
    }

    public Table createTable(Identifier name, StructType schema, Transform[] partitioning, Map properties) {
        return orLoaded(super.createTable(name, schema, partitioning, properties), name, properties);
    }

    private Table orLoaded(Table created, Identifier name, Map properties) {
        return created == null && Relay.provides((String) properties.get("provider")) ? loadTable(name) : created;
    }

    Table loadAsBuiltIn(Identifier name) { return super.loadTable(name); }

    static class Load extends AbstractFunction0 {
        private final TableLoader loader;
        private final Identifier name;

        Load(TableLoader loader, Identifier name) {
            this.loader = loader;
            this.name = name;
        }

        public Object apply() { return loader.loadAsBuiltIn(name); }
    }
}

package pbio_spark;

import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import org.apache.spark.sql.classic.SparkSession;
import org.apache.spark.sql.connector.catalog.*;
import org.apache.spark.sql.execution.datasources.v2.V2SessionCatalog;
import org.apache.spark.sql.internal.SQLConf;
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

package pbio_spark;

import java.net.URI;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.catalyst.TableIdentifier;
import org.apache.spark.sql.catalyst.analysis.ResolvedIdentifier;
import org.apache.spark.sql.catalyst.catalog.CatalogTable;
import org.apache.spark.sql.catalyst.catalog.CatalogUtils;
import org.apache.spark.sql.catalyst.catalog.SessionCatalog;
import org.apache.spark.sql.connector.catalog.Identifier;
import org.apache.spark.sql.internal.SessionState;
import scala.Option;

/** What the session's catalog knows of tables. */
final class Catalog {
    static SessionCatalog active() { return SparkSession.active().sessionState().catalog(); }

    static boolean isHive() {
        return "hive".equals(SparkSession.active().conf().get("spark.sql.catalogImplementation"));
    }

    /** Whether a name is in this catalog, with or without a table. */
    static boolean has(ResolvedIdentifier name) {
        return name.catalog().name().equals("spark_catalog") && name.identifier().namespace().length == 1;
    }

    static TableIdentifier toTableIdentifier(Identifier identifier) {
        return new TableIdentifier(identifier.name(), Option.apply(identifier.namespace()[0]));
    }

    /** Whether the folder of a table goes with it. */
    static boolean isManaged(TableIdentifier name) { return describe(name).tableType().name().equals("MANAGED"); }

    /** The location of a table; null for a view. */
    static String locationOf(TableIdentifier name) {
        Option location = describe(name).storage().locationUri();
        return location.isEmpty() ? null : CatalogUtils.URIToString((URI) location.get());
    }

    /** Where a new table will be, with or without a LOCATION. */
    static String newLocation(TableIdentifier name, Option location) {
        if (location.isEmpty()) return CatalogUtils.URIToString(active().defaultTablePath(name));
        SessionState state = SparkSession.active().sessionState();
        URI given = CatalogUtils.stringToURI((String) location.get());
        String warehouse = state.conf().warehousePath();
        URI qualified = CatalogUtils.makeQualifiedDBObjectPath(given, warehouse, state.newHadoopConf());
        return CatalogUtils.URIToString(qualified);
    }

    /** Whether a path, which may be relative or lack its scheme, can mean a location. */
    static boolean isSameLocation(String location, String path) {
        URI stored = CatalogUtils.stringToURI(location), given = CatalogUtils.stringToURI(path);
        if (given.getScheme() != null) return stored.equals(given);
        String inStore = given.getPath();
        return inStore.startsWith("/") ? stored.getPath().equals(inStore) : stored.getPath().endsWith("/" + inStore);
    }

    static CatalogTable describe(TableIdentifier name) {
        try {
            return active().getTableMetadata(name);
        } catch (org.apache.spark.sql.AnalysisException droppedMeanwhile) {
            throw new IllegalStateException(droppedMeanwhile);
        }
    }
}

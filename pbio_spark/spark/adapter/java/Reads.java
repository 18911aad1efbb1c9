package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import java.lang.ref.Reference;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.Set;
import org.apache.spark.sql.catalyst.trees.TreeNode;
import org.apache.spark.sql.execution.adaptive.AdaptiveSparkPlanExec;
import org.apache.spark.sql.execution.columnar.InMemoryRelation;
import org.apache.spark.sql.execution.datasources.v2.BatchScanExec;
import org.apache.spark.sql.execution.datasources.v2.DataSourceV2ScanRelation;
import scala.Product;

/** What the scans of a query have listed. Its overwrite keeps the files that arrive later. */
final class Reads {
    private final Set listings = new LinkedHashSet();
    private final Set caches = Collections.newSetFromMap(new IdentityHashMap());

    /** For the query that this thread optimises. Spark builds its write when pushdown has ended. */
    static String toJson() {
        Reads reads = new Reads();
        QueryRule.Query query = QueryRule.current();
        for (Object scan : query.scans) reads.add(((Reference) scan).get());
        TreeNode plan = (TreeNode) query.plan.get();
        if (plan != null) reads.addBelow(plan);
        ArrayNode json = PythonSource.JSON.createArrayNode();
        for (Object listing : reads.listings) json.add((String) listing);
        return json.toString();
    }

    /** Subqueries and caches have made their scans before. */
    private void addBelow(TreeNode root) {
        for (Object node : Plans.nodes(root)) {
            if (node instanceof DataSourceV2ScanRelation || node instanceof BatchScanExec) {
                add(Plans.argument((Product) node, "scan"));
            } else if (node instanceof AdaptiveSparkPlanExec) {
                addBelow(((AdaptiveSparkPlanExec) node).inputPlan());
            } else if (node instanceof InMemoryRelation) {
                TreeNode cached = ((InMemoryRelation) node).cachedPlan();
                if (caches.add(cached)) addBelow(cached);
            }
        }
    }

    private void add(Object scan) {
        Object listing = scan instanceof RelayScan ? ((RelayScan) scan).plan().answer.get("listing") : null;
        if (listing != null) listings.add(listing);
    }
}

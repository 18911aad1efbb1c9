package pbio_spark;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.spark.sql.catalyst.expressions.AttributeSet;
import org.apache.spark.sql.catalyst.expressions.Expression;
import org.apache.spark.sql.catalyst.expressions.NamedExpression;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.plans.logical.Project;
import org.apache.spark.sql.catalyst.plans.logical.Subquery;
import org.apache.spark.sql.catalyst.rules.Rule;
import org.apache.spark.sql.catalyst.trees.TreeNode;
import org.apache.spark.sql.connector.expressions.filter.Predicate;
import org.apache.spark.sql.execution.datasources.DataSourceStrategy$;
import org.apache.spark.sql.execution.datasources.v2.DataSourceV2Strategy$;
import org.apache.spark.sql.execution.datasources.v2.StreamingDataSourceV2ScanRelation;
import scala.Option;
import scala.Product;
import scala.collection.immutable.Seq;

/**
 * Pushes the columns and filters of a micro-batch into its streams, which Spark does not do.
 *
 * Spark optimises the plan of each micro-batch, and moves projections and filters as far down as watermarks and state
 * allow. This rule moves nothing. It tells a stream of the projection and the filter that lie directly above it:
 *
 *     Project [host], Filter (load > 1), stream [id, host, load]
 *     Project [host], Filter (load > 1), stream [host, load] where load > 1
 *
 * Like `Columnar`, it is only in the jars for tested versions of Spark.
 */
public final class StreamPushdown extends Rule {
    /** What a plan needs of a stream. Spark takes all scans of one stream for equal, so they must read the same. */
    static final class Need {
        /** The positions of the columns that any scan needs. */
        final BitSet columns = new BitSet();

        /** The predicates that all scans have, by their JSON. */
        Map filters;
    }

    public TreeNode apply(TreeNode plan) {
        if (plan instanceof Subquery) return plan;  // the query around it may scan the same stream
        Map needs = new HashMap();
        int scans = collect(plan, null, null, needs);
        for (Object node : Plans.nodes(plan)) {
            if (isWholeStream(node)) scans--;
        }
        boolean hasStreamInSubquery = scans != 0;
        return hasStreamInSubquery ? plan : prune(plan, needs);
    }

    private static boolean isWholeStream(Object node) {
        Object stream = Plans.isStream(node) ? ((StreamingDataSourceV2ScanRelation) node).stream() : null;
        return stream instanceof NamedStream && !(stream instanceof StreamPart);
    }

    /** Adds the needs of the scans in a tree to a map, by their streams. Returns the number of these scans. */
    private static int collect(TreeNode node, TreeNode parent, TreeNode grandparent, Map needs) {
        if (isWholeStream(node)) {
            StreamingDataSourceV2ScanRelation scan = (StreamingDataSourceV2ScanRelation) node;
            if (!needs.containsKey(scan.stream())) needs.put(scan.stream(), new Need());
            add((Need) needs.get(scan.stream()), scan, parent, grandparent);
            return 1;
        }
        int scans = 0;
        for (Object child : Plans.toList(node.children())) scans += collect((TreeNode) child, node, parent, needs);
        return scans;
    }

    private static void add(Need need, StreamingDataSourceV2ScanRelation scan, TreeNode parent, TreeNode grandparent) {
        boolean isFiltered = parent instanceof org.apache.spark.sql.catalyst.plans.logical.Filter;
        TreeNode consumer = isFiltered ? grandparent : parent;
        AttributeSet used = consumer instanceof Project ? ((Project) consumer).references() : scan.outputSet();
        Map filters = new LinkedHashMap();
        if (isFiltered) {
            used = used.$plus$plus(((LogicalPlan) parent).references());
            filters = translate((Expression) Plans.argument((Product) parent, "condition"), scan);
        }
        List output = Plans.toList(scan.output());
        for (int i = 0; i < output.size(); i++) {
            if (used.contains((NamedExpression) output.get(i))) need.columns.set(i);
        }
        if (need.filters == null) need.filters = filters;
        need.filters.keySet().retainAll(filters.keySet());
    }

    /** The parts of a condition that Python can test. None if it draws random numbers, which depend on its input. */
    private static Map translate(Expression condition, StreamingDataSourceV2ScanRelation scan) {
        Map filters = new LinkedHashMap();
        if (!condition.deterministic()) return filters;
        Seq parts = DataSourceStrategy$.MODULE$.splitConjunctivePredicates(condition);
        for (Object part : Plans.toList(DataSourceStrategy$.MODULE$.normalizeExprs(parts, scan.output()))) {
            Option predicate = DataSourceV2Strategy$.MODULE$.translateFilterV2((Expression) part);
            if (predicate.isEmpty()) continue;
            Filter filter = new Filter((Predicate) predicate.get(), Plans.tableOf(scan).schema);
            if (filter.json != null) filters.put(filter.json, predicate.get());
        }
        return filters;
    }

    private static TreeNode prune(TreeNode node, Map needs) {
        if (isWholeStream(node)) {
            StreamingDataSourceV2ScanRelation scan = (StreamingDataSourceV2ScanRelation) node;
            return narrow(scan, (Need) needs.get(scan.stream()));
        }
        List children = new ArrayList();
        for (Object child : Plans.toList(node.children())) children.add(prune((TreeNode) child, needs));
        return children.isEmpty() ? node : node.withNewChildren(Plans.toSeq(children));
    }

    private static TreeNode narrow(StreamingDataSourceV2ScanRelation scan, Need need) {
        List output = new ArrayList();
        for (int i = need.columns.nextSetBit(0); i >= 0; i = need.columns.nextSetBit(i + 1)) {
            output.add(scan.output().apply(i));
        }
        StreamPart part = new StreamPart((NamedStream) scan.stream(), (RelayScan) scan.scan(), need);
        Object narrowed = Plans.withArgument(scan, "output", Plans.toSeq(output));
        narrowed = Plans.withArgument((Product) narrowed, "scan", part);
        return (TreeNode) Plans.withArgument((Product) narrowed, "stream", part);
    }
}

package pbio_spark;

import java.lang.ref.WeakReference;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.spark.sql.catalyst.plans.QueryPlan;
import org.apache.spark.sql.catalyst.plans.logical.Command;
import org.apache.spark.sql.catalyst.plans.logical.Join;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.plans.logical.Subquery;
import org.apache.spark.sql.catalyst.rules.Rule;
import org.apache.spark.sql.catalyst.trees.TreeNode;

/**
 * A rule of the optimiser that sees each plan whole, just before pushdown. It has statements checked before they run,
 * and tells scans and streams what Spark does not tell a source.
 */
public final class QueryRule extends Rule {
    private static final ThreadLocal CURRENT = new ThreadLocal();

    /** What scans need to know of the plan that this thread optimises. */
    static class Query {
        final WeakReference plan;

        /** A subquery counts as a join, since it may become one. */
        boolean hasJoin;

        /** The tables below a call of `input_file_name` or its like. */
        final Set namingFiles = new HashSet();

        /** Weak references to the scans that pushdown has made for it. */
        final Set scans = new HashSet();

        Query(LogicalPlan plan) { this.plan = new WeakReference(plan); }

        /** Null for a call of the DataFrame API. */
        String sqlText() {
            LogicalPlan root = (LogicalPlan) plan.get();
            return root == null || root.origin().sqlText().isEmpty() ? null : (String) root.origin().sqlText().get();
        }
    }

    static Query current() { return CURRENT.get() == null ? new Query(null) : (Query) CURRENT.get(); }

    public TreeNode apply(TreeNode root) {
        LogicalPlan plan = (LogicalPlan) root;
        LogicalPlan checked = plan instanceof Command ? Statements.check(plan) : plan;
        Query query = new Query(plan);
        List nodes = Plans.nodes(plan);
        boolean readsAdapter = false, readsStream = false;
        for (Object node : nodes) {
            query.hasJoin |= node instanceof Join || node instanceof Subquery;
            RelayTable table = Plans.tableOf(node);
            readsAdapter |= table != null;
            boolean isStream = table != null && Plans.isStream(node);
            readsStream |= isStream;
            if (isStream && ((QueryPlan) node).output().size() > table.schema.size()) refuseInStream(table);
        }
        if (readsAdapter) {
            for (Object node : nodes) {
                if (FileNames.areUsedBy((QueryPlan) node)) noteTablesBelow((TreeNode) node, query);
            }
        }
        CURRENT.set(query);
        return readsStream ? pushIntoStreams(checked) : (TreeNode) checked;
    }

    private static TreeNode pushIntoStreams(LogicalPlan plan) {
        try {
            return ((Rule) Class.forName("pbio_spark.StreamPushdown").newInstance()).apply(plan);
        } catch (ReflectiveOperationException error) {
            Settings.warnOnce("The pbio adapter pushes nothing into streams on this Spark: " + error);
            return plan;
        }
    }

    private static void noteTablesBelow(TreeNode operator, Query query) {
        for (Object node : Plans.nodes(operator)) {
            RelayTable table = Plans.tableOf(node);
            if (table != null && Plans.isStream(node)) refuseInStream(table);
            if (table != null) query.namingFiles.add(table);
        }
    }

    /** A stream has planned its columns before any rule runs. */
    private static void refuseInStream(RelayTable table) { Statements.refuse(table.name, "FileMetadata"); }
}

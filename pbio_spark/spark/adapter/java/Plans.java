package pbio_spark;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.spark.sql.catalyst.analysis.ResolvedTable;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.trees.TreeNode;
import org.apache.spark.sql.execution.datasources.v2.DataSourceV2RelationBase;
import org.apache.spark.sql.execution.datasources.v2.DataSourceV2ScanRelation;
import org.apache.spark.sql.execution.datasources.v2.StreamingDataSourceV2ScanRelation;
import scala.Product;
import scala.collection.Seq;
import scala.jdk.javaapi.CollectionConverters;

/** Walks Spark's trees. */
final class Plans {
    static List toList(Seq values) { return CollectionConverters.asJava(values); }

    static scala.collection.immutable.Seq toSeq(List values) { return CollectionConverters.asScala(values).toList(); }

    static Map toMap(Object map) { return CollectionConverters.asJava((scala.collection.Map) map); }

    /** An argument of a node by its name, for classes and interfaces that only some versions of Spark have. */
    static Object argument(Product node, String name) {
        int place = 0;
        while (!node.productElementName(place).equals(name)) place++;
        return node.productElement(place);
    }

    /** A node with another value of one argument. */
    static Object withArgument(Product node, String name, Object value) {
        Object[] arguments = new Object[node.productArity()];
        for (int i = 0; i < arguments.length; i++) {
            arguments[i] = node.productElementName(i).equals(name) ? value : node.productElement(i);
        }
        try {
            return node.getClass().getConstructors()[0].newInstance(arguments);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    /** All nodes of a tree, from its root down. Those of a plan include its subqueries, and the query of a command. */
    static List nodes(TreeNode root) {
        List nodes = new ArrayList();
        nodes.add(root);
        for (int i = 0; i < nodes.size(); i++) {
            TreeNode node = (TreeNode) nodes.get(i);
            nodes.addAll(toList(node.children()));
            for (Object inner : toList(node.innerChildren())) {
                if (inner instanceof LogicalPlan) nodes.add(inner);  // and not the whole lineage of a cache
            }
        }
        return nodes;
    }

    /** The table of a node, if it is one of the adapter; else null. */
    static RelayTable tableOf(Object node) {
        node = relationOf(node);
        Object table = node instanceof ResolvedTable ? ((ResolvedTable) node).table() : null;
        if (node instanceof DataSourceV2RelationBase) table = argument((Product) node, "table");
        return table instanceof RelayTable ? (RelayTable) table : null;
    }

    /** The relation of a scan; any other node stays as it is. */
    static Object relationOf(Object node) {
        if (node instanceof DataSourceV2ScanRelation) return ((DataSourceV2ScanRelation) node).relation();
        if (isStream(node)) return ((StreamingDataSourceV2ScanRelation) node).relation();
        return node;
    }

    static boolean isStream(Object node) { return node instanceof StreamingDataSourceV2ScanRelation; }
}

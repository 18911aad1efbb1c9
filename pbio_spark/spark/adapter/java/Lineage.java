package pbio_spark;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import org.apache.spark.sql.catalyst.expressions.*;
import org.apache.spark.sql.catalyst.plans.logical.CTERelationDef;
import org.apache.spark.sql.catalyst.plans.logical.CTERelationRef;
import org.apache.spark.sql.catalyst.plans.logical.Generate;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.plans.logical.MergeRows;
import org.apache.spark.sql.catalyst.plans.logical.Union;
import org.apache.spark.sql.execution.columnar.InMemoryRelation;
import org.apache.spark.sql.types.DataType;
import org.apache.spark.sql.types.StructType;
import scala.collection.Seq;

/**
 * Finds the values of a query that are untouched fields of a pbio source or of `from_pbio`, and have a unit. The
 * metadata of its result cannot tell, since Spark has replaced it with that of the target. So this follows the columns
 * up from the scans:
 *
 *     SELECT temp AS a, struct(temp AS c) AS b, temp + 1 AS d     has the unit of temp at the paths a and b.c
 */
final class Lineage {
    /** The expressions that pass on values of their children unchanged, or only as another type. */
    private static final List PASSING = Filter.words(
        "Alias Cast CheckOverflowInTableInsert CheckOverflowInTableWrite AssertNotNull KnownNotNull KnownNullable "
        + "If Coalesce CreateArray AggregateExpression First Last Explode PosExplode");

    /** The names of the Python functions that `from_pbio` calls. */
    private static final List DECODERS = Filter.words("decode decode_from");

    /**
     * The origins of the columns of streams, since `foreachBatch` gets these columns without their plan.
     *
     * The key is a column's ID, and then the name of the stream's thread, which names the run. A union has the IDs of
     * its first branch, so another query may have the same ID with other origins.
     */
    private static final Map OF_STREAMS = new WeakHashMap();

    /** A field of a source, at some path inside a value. */
    static final class Origin {
        final List path;
        final String unit;

        /** The targets against which the field was checked, so that the batches of a stream ask once. */
        final Set checked;

        Origin(List path, String unit, Set checked) {
            this.path = path;
            this.unit = unit;
            this.checked = checked;
        }

        Origin at(List other) { return new Origin(other, unit, checked); }
    }

    /** The set of origins of each column, by its ID. */
    private final Map origins = new HashMap();

    /** The columns of each query of a WITH, by its number. */
    private final Map definitions = new HashMap();

    /** The plan of a cache may hold the same node many times. */
    private final Set visited = Collections.newSetFromMap(new IdentityHashMap());

    Lineage(LogicalPlan query) { visit(query); }

    /** Keeps the origins of a stream's columns as long as its plan lives, also those of sources that are idle now. */
    void remember(LogicalPlan stream) {
        for (Object column : Plans.toList(stream.output())) {
            if (of(column).isEmpty()) continue;
            ExprId id = ((Attribute) column).exprId();
            String run = Thread.currentThread().getName();
            synchronized (OF_STREAMS) {
                OF_STREAMS.putIfAbsent(id, new HashMap());
                Map byRun = (Map) OF_STREAMS.get(id);
                byRun.putIfAbsent(run, new LinkedHashSet());
                ((Set) byRun.get(run)).addAll(of(column));
            }
        }
    }

    /** Returns the origins that this run has remembered. Another thread may work for any run, so it gets all. */
    private static List recall(ExprId id) {
        synchronized (OF_STREAMS) {
            Map byRun = (Map) OF_STREAMS.getOrDefault(id, new HashMap());
            Set ofThisRun = (Set) byRun.get(Thread.currentThread().getName());
            if (ofThisRun != null) return new ArrayList(ofThisRun);
            List ofAll = new ArrayList();
            for (Object ofRun : byRun.values()) ofAll.addAll((Set) ofRun);
            return ofAll;
        }
    }

    boolean isEmpty() { return origins.isEmpty(); }

    /** The origins of the value of an expression. */
    List of(Object value) {
        if (value instanceof Attribute || value instanceof NamedLambdaVariable) {
            return new ArrayList((Set) origins.getOrDefault(((NamedExpression) value).exprId(), new HashSet()));
        }
        List children = Plans.toList(((Expression) value).children());
        if (isDecoder(value)) return findInType(((Expression) value).dataType());
        if (value instanceof Cast && isDecoder(children.get(0)) && of(children.get(0)).isEmpty()) {
            return findInType(((Expression) value).dataType());  // before Spark 4.2, only the cast has metadata
        }
        if (value instanceof GetArrayItem) return of(children.get(0));
        if (value instanceof GetStructField) {
            StructType type = (StructType) ((Expression) children.get(0)).dataType();
            return inside(type.apply(((GetStructField) value).ordinal()).name(), of(children.get(0)));
        }
        if (value instanceof GetArrayStructFields) {
            return inside(((GetArrayStructFields) value).field().name(), of(children.get(0)));
        }
        if (value instanceof ArrayTransform) {  // by which Spark fits the elements of an array to a table
            LambdaFunction function = (LambdaFunction) children.get(1);
            add(function.arguments().head(), of(children.get(0)));
            return of(function.function());
        }
        List found = new ArrayList();
        if (value instanceof CreateNamedStruct) {
            for (int i = 0; i < children.size(); i += 2) {
                found.addAll(below(children.get(i).toString(), of(children.get(i + 1))));
            }
        } else if (PASSING.contains(((Expression) value).nodeName())) {
            for (Object child : children) found.addAll(of(child));
        }
        return found;
    }

    private static boolean isDecoder(Object value) {
        return value instanceof PythonUDF && DECODERS.contains(((PythonUDF) value).name());
    }

    private static boolean hasDecoder(LogicalPlan node) {
        for (Object expression : Plans.toList(node.expressions())) {
            for (Object part : Plans.nodes((Expression) expression)) {
                if (isDecoder(part)) return true;
            }
        }
        return false;
    }

    /** The origins of a value -> those of a structure that has it as a field. */
    static List below(String name, List ofField) {
        List found = new ArrayList();
        for (Object origin : ofField) found.add(((Origin) origin).at(ColumnUnits.below(name, ((Origin) origin).path)));
        return found;
    }

    /** The origins of a structure -> those of one of its fields. */
    private static List inside(String name, List ofStructure) {
        List found = new ArrayList();
        for (Object origin : ofStructure) {
            List path = ((Origin) origin).path;
            boolean isInside = !path.isEmpty() && name.equalsIgnoreCase((String) path.get(0));
            if (isInside) found.add(((Origin) origin).at(path.subList(1, path.size())));
        }
        return found;
    }

    private void visit(LogicalPlan node) {
        if (!visited.add(node)) return;
        for (Object child : Plans.toList(node.children())) visit((LogicalPlan) child);
        if (node.children().isEmpty()) visitLeaf(node);
        if (isEmpty() && !hasDecoder(node)) return;
        for (Object expression : Plans.toList(node.expressions())) {
            if (expression instanceof Alias) add(expression, of(expression));
            if (expression instanceof MergeRows.Instruction) {
                for (Object row : Plans.toList(((MergeRows.Instruction) expression).outputs())) addRow(node, (Seq) row);
            }
        }
        if (node instanceof Union) {
            for (Object child : Plans.toList(node.children())) addRow(node, ((LogicalPlan) child).output());
        } else if (node instanceof Generate) {
            add(((Generate) node).generatorOutput().last(), of(((Generate) node).generator()));
        } else if (node instanceof CTERelationDef) {
            definitions.put(Long.valueOf(((CTERelationDef) node).id()), node.output());
        }
    }

    private void visitLeaf(LogicalPlan leaf) {
        if (Plans.tableOf(leaf) != null) {
            List ofRows = findInSource(leaf);
            for (Object column : Plans.toList(leaf.output())) add(column, inside(((Attribute) column).name(), ofRows));
        } else if (leaf instanceof InMemoryRelation) {
            LogicalPlan cached = ((InMemoryRelation) leaf).cacheBuilder().logicalPlan();
            visit(cached);
            addRow(leaf, cached.output());
        } else if (leaf instanceof CTERelationRef) {
            Seq defined = (Seq) definitions.get(Long.valueOf(((CTERelationRef) leaf).cteId()));
            if (defined != null && defined.size() == leaf.output().size()) addRow(leaf, defined);
        } else {
            for (Object column : Plans.toList(leaf.output())) {
                add(column, recall(((Attribute) column).exprId()));
            }
        }
    }

    /** The origins of a whole row of a scan. */
    private static List findInSource(LogicalPlan scan) {
        return findInType(Plans.tableOf(scan).schema);
    }

    private static List findInType(DataType type) {
        Map units = ColumnUnits.of(type);
        List found = new ArrayList();
        for (Object path : units.keySet()) {
            Set checked = Collections.synchronizedSet(new HashSet());
            found.add(new Origin((List) path, (String) units.get(path), checked));
        }
        return found;
    }

    /** Notes that the columns of a node get some values, by position. */
    private void addRow(LogicalPlan node, Seq values) {
        List columns = Plans.toList(node.output());
        for (int i = 0; i < columns.size(); i++) add(columns.get(i), of(values.apply(i)));
    }

    private void add(Object column, List found) {
        if (found.isEmpty()) return;
        ExprId id = ((NamedExpression) column).exprId();
        origins.putIfAbsent(id, new LinkedHashSet());
        ((Set) origins.get(id)).addAll(found);
    }
}

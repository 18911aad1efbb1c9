package pbio_spark;

import com.fasterxml.jackson.databind.node.ArrayNode;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.spark.sql.connector.expressions.Expression;
import org.apache.spark.sql.connector.expressions.Literal;
import org.apache.spark.sql.connector.expressions.NamedReference;
import org.apache.spark.sql.connector.expressions.filter.Predicate;
import org.apache.spark.sql.types.*;
import org.apache.spark.unsafe.types.UTF8String;

/** A predicate as JSON, `[name, operand, ...]`, if it compares columns of plain types with constants. */
final class Filter {
    private static final List TESTS = words("= <> <=> < <= > >= IN IS_NULL IS_NOT_NULL STARTS_WITH");
    private static final List TYPES =
        words("boolean byte short integer long float double date timestamp timestamp_ntz string");
    private static final int MAX_DEPTH = 64;

    private final StructType schema;

    /** Null if the predicate cannot be translated. */
    final ArrayNode json;

    /** Spark's own sets and comparisons disagree on NaN and -0.0, so it checks floating-point columns again. */
    boolean isExact = true;

    Filter(Predicate predicate, StructType schema) {
        this.schema = schema;
        json = translate(predicate, 0);
    }

    static List words(String text) { return Arrays.asList((Object[]) text.split(" ")); }

    /** The keys of a join come as an IN, which may have a null. That matches no row. */
    static Predicate withoutNullKeys(Predicate predicate) {
        if (!predicate.name().equals("IN")) return predicate;
        List operands = new ArrayList();
        for (Expression operand : predicate.children()) {
            if (!(operand instanceof Literal) || ((Literal) operand).value() != null) operands.add(operand);
        }
        return new Predicate("IN", (Expression[]) operands.toArray(new Expression[0]));
    }

    private ArrayNode translate(Expression expression, int depth) {
        if (!(expression instanceof Predicate) || depth > MAX_DEPTH) return null;
        String name = ((Predicate) expression).name();
        Expression[] operands = expression.children();
        if (TESTS.contains(name)) return translateTest(name, operands);
        if (!name.equals("AND") && !name.equals("OR") && !name.equals("NOT")) return null;
        ArrayNode parts = PythonSource.JSON.createArrayNode().add(name);
        for (Expression operand : operands) {
            ArrayNode part = translate(operand, depth + 1);
            if (part == null) return null;
            parts.add(part);
        }
        return parts;
    }

    private ArrayNode translateTest(String name, Expression[] operands) {
        if (!(operands[0] instanceof NamedReference)) return null;
        ArrayNode test = PythonSource.JSON.createArrayNode().add(name);
        ArrayNode path = test.addArray();
        DataType type = schema;
        for (String field : ((NamedReference) operands[0]).fieldNames()) {
            if (!(type instanceof StructType) || !((StructType) type).getFieldIndex(field).isDefined()) return null;
            type = ((StructType) type).apply(field).dataType();
            path.add(field);
        }
        // The name of a string type has its collation.
        if (!(type instanceof DecimalType) && !TYPES.contains(type.typeName())) return null;
        isExact &= !(type instanceof FloatType || type instanceof DoubleType) || operands.length == 1;
        for (int i = 1; i < operands.length; i++) {
            if (!(operands[i] instanceof Literal) || !((Literal) operands[i]).dataType().equals(type)) return null;
            Object value = ((Literal) operands[i]).value();
            if (value == null && name.equals("<=>")) return translateTest("IS_NULL", new Expression[] {operands[0]});
            if (value == null || value instanceof UTF8String && !((UTF8String) value).isValid()) return null;
            test.add(toText(value));
        }
        return test;
    }

    private static String toText(Object value) {
        if (value instanceof Float) return Double.toString(((Float) value).doubleValue());
        return value instanceof Decimal ? ((Decimal) value).toJavaBigDecimal().toPlainString() : value.toString();
    }
}

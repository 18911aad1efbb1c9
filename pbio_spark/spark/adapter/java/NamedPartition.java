package pbio_spark;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.catalyst.expressions.Cast;
import org.apache.spark.sql.catalyst.expressions.Literal;
import org.apache.spark.sql.catalyst.plans.logical.InsertIntoStatement;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.connector.expressions.Expression;
import org.apache.spark.sql.connector.expressions.Expressions;
import org.apache.spark.sql.connector.expressions.LiteralValue;
import org.apache.spark.sql.connector.expressions.filter.Predicate;
import org.apache.spark.sql.internal.SQLConf;
import org.apache.spark.sql.types.DataTypes;
import org.apache.spark.sql.types.StructField;
import scala.Option;

/** INSERT OVERWRITE ... PARTITION. In the dynamic mode Spark keeps the values only in the rows, and in the text. */
final class NamedPartition {
    /** The conditions for the one partition that the current statement names in full; else null. */
    static Predicate[] find(RelayTable table) {
        LogicalPlan statement = (LogicalPlan) QueryRule.current().plan.get(), parsed;
        String text = QueryRule.current().sqlText();
        if (text == null) return null;
        try {
            parsed = SparkSession.active().sessionState().sqlParser().parsePlan(text);
        } catch (Exception needsItsParameters) {
            return null;
        }
        for (Object node : Plans.nodes(parsed)) {
            boolean isSame = ((LogicalPlan) node).origin().startIndex().equals(statement.origin().startIndex());
            if (isSame && node instanceof InsertIntoStatement) {
                return toConditions(Plans.toMap(((InsertIntoStatement) node).partitionSpec()), table);
            }
        }
        return null;
    }

    private static Predicate[] toConditions(Map values, RelayTable table) {
        if (values.isEmpty() || values.size() != table.partitioning().length) return null;
        List conditions = new ArrayList();
        for (Object name : values.keySet()) {
            Option text = (Option) values.get(name);
            StructField column = table.findColumn((String) name);
            if (text.isEmpty() || column == null) return null;
            Option zone = Option.apply(SQLConf.get().sessionLocalTimeZone());
            Object value = new Cast(Literal.create(text.get(), DataTypes.StringType), column.dataType(), zone).eval(null);
            Expression reference = Expressions.column(RelayTable.quoted(column.name()));
            conditions.add(new Predicate("<=>", new Expression[] {reference, new LiteralValue(value, column.dataType())}));
        }
        return (Predicate[]) conditions.toArray(new Predicate[0]);
    }
}

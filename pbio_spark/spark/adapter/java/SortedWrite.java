package pbio_spark;

import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.plans.logical.Sort;
import org.apache.spark.sql.connector.distributions.Distribution;
import org.apache.spark.sql.connector.distributions.Distributions;
import org.apache.spark.sql.connector.expressions.*;
import org.apache.spark.sql.connector.metric.CustomMetric;
import org.apache.spark.sql.connector.write.*;
import org.apache.spark.sql.connector.write.streaming.StreamingWrite;

/** A write whose tasks get the rows of each partition together, and so make one file of them. */
final class SortedWrite implements RequiresDistributionAndOrdering {
    private final Write write;
    private final Transform[] partitioning;

    private SortedWrite(Write write, Transform[] partitioning) {
        this.write = write;
        this.partitioning = partitioning;
    }

    /** A query that sorts keeps its own order, which Spark would drop for this one. */
    static Write of(Write write, Transform[] partitioning) {
        LogicalPlan statement = (LogicalPlan) QueryRule.current().plan.get();
        if (partitioning.length == 0 || statement == null) return write;
        for (Object node : Plans.nodes(statement)) {
            if (node instanceof Sort) return write;
        }
        return new SortedWrite(write, partitioning);
    }

    public Distribution requiredDistribution() { return Distributions.unspecified(); }

    public SortOrder[] requiredOrdering() {
        SortOrder[] order = new SortOrder[partitioning.length];
        for (int i = 0; i < order.length; i++) order[i] = Expressions.sort(partitioning[i], SortDirection.ASCENDING);
        return order;
    }

    public String description() { return write.description(); }

    public BatchWrite toBatch() { return write.toBatch(); }

    public StreamingWrite toStreaming() { return write.toStreaming(); }

    public CustomMetric[] supportedCustomMetrics() { return write.supportedCustomMetrics(); }
}

package pbio_spark;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.util.Arrays;
import java.util.Collections;
import org.apache.spark.TaskContext;
import org.apache.spark.api.python.ChainedPythonFunctions;
import org.apache.spark.api.python.PythonEvalType;
import org.apache.spark.sql.catalyst.expressions.GenericInternalRow;
import org.apache.spark.sql.connector.read.InputPartition;
import org.apache.spark.sql.connector.read.PartitionReader;
import org.apache.spark.sql.connector.read.PartitionReaderFactory;
import org.apache.spark.sql.execution.datasources.v2.python.*;
import org.apache.spark.sql.execution.python.ArrowPythonRunner;
import org.apache.spark.sql.internal.SQLConf;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.vectorized.ArrowColumnVector;
import org.apache.spark.sql.vectorized.ColumnVector;
import org.apache.spark.sql.vectorized.ColumnarBatch;
import scala.Option;
import scala.Tuple2;
import scala.collection.Iterator;
import scala.collection.immutable.Seq;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Runs the tasks of a Python source as Spark's own reader does, but hands on the Arrow batches instead of rows.
 * It uses what Spark keeps private, so only the jars for tested versions of Spark have it.
 */
public final class Columnar implements PartitionReaderFactory {
    private final PartitionReaderFactory rows;

    /** Fails on the driver if this Spark's classes differ from those expected. */
    public Columnar(PartitionReaderFactory rows) throws Exception {
        this.rows = rows;
        runner();
        Executors.sendJar();
    }

    public PartitionReader createReader(InputPartition partition) { return rows.createReader(partition); }

    public boolean supportColumnarReads(InputPartition partition) { return true; }

    public PartitionReader createColumnarReader(InputPartition partition) {
        Object pickled = new GenericInternalRow(new Object[] {PythonSource.Reply.pickled(partition)});
        Iterator input = seqOf(seqOf(new GenericInternalRow(new Object[] {pickled})).iterator()).iterator();
        TaskContext task = TaskContext.get();
        try {
            int width = ((StructType) part("outputSchema")).size();
            return new Reader(runner().compute(input, task.partitionId(), task), width);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    private static Seq seqOf(Object value) {
        return CollectionConverters.asScala(Collections.singletonList(value)).toList();
    }

    /** An argument of the factory of rows; None if this Spark has none of that name. */
    private Object part(String name) throws ReflectiveOperationException {
        for (Field field : rows.getClass().getFields()) {
            if (field.getName().endsWith("$" + name)) return field.get(rows);
        }
        return Option.empty();
    }

    private ArrowPythonRunner runner() throws ReflectiveOperationException {
        UserDefinedPythonDataSource source = (UserDefinedPythonDataSource) part("source");
        Object function = source.createPythonFunction((byte[]) part("pickledReadFunc"));
        SQLConf conf = SQLConf.get();
        Object[] known = {
            seqOf(new Tuple2(new ChainedPythonFunctions(seqOf(function)), Long.valueOf(0L))),
            Integer.valueOf(PythonEvalType.SQL_MAP_ARROW_ITER_UDF()),
            new int[][] {{0}},
            new StructType().add("struct", UserDefinedPythonDataSource.readInputSchema()),
            conf.sessionLocalTimeZone(),
            Boolean.valueOf(conf.arrowUseLargeVarTypes()),
            ArrowPythonRunner.getPythonRunnerConfMap(conf),
            PythonCustomMetric.pythonMetrics(),
            part("jobArtifactUUID"),
            part("sessionUUID"),
            Option.empty()  // the profiler, until Spark 4.1
        };
        Constructor constructor = ArrowPythonRunner.class.getConstructors()[0];
        return (ArrowPythonRunner) constructor.newInstance(Arrays.copyOf(known, constructor.getParameterCount()));
    }

    /** Each batch from Python has one column, a structure of the table's columns. */
    static class Reader implements PartitionReader {
        private final Iterator batches;
        private final int width;
        private ColumnarBatch batch;

        Reader(Iterator batches, int width) {
            this.batches = batches;
            this.width = width;
        }

        public boolean next() {
            if (!batches.hasNext()) return false;
            ColumnarBatch whole = (ColumnarBatch) batches.next();
            ColumnVector[] columns = new ColumnVector[width];
            for (int i = 0; i < width; i++) {
                columns[i] = new ColumnarVector((ArrowColumnVector) whole.column(0).getChild(i), whole.numRows());
            }
            batch = new ColumnarBatch(columns, whole.numRows());
            return true;
        }

        public Object get() { return batch; }

        public void close() {}
    }
}

// Runs the tasks of a Python source as Spark's own reader does, but hands on the Arrow batches instead of rows.
// This is the only class that executors need, and the only one that uses what Spark keeps private.
package pbio_spark;

import java.io.File;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.net.URL;
import java.util.Arrays;
import java.util.Collections;
import org.apache.arrow.vector.*;
import org.apache.spark.SparkContext;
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
import org.apache.spark.unsafe.Platform;
import org.apache.spark.unsafe.types.UTF8String;
import scala.Option;
import scala.Tuple2;
import scala.collection.Iterator;
import scala.collection.immutable.Seq;
import scala.jdk.javaapi.CollectionConverters;

public class Columnar implements PartitionReaderFactory {
    private final PartitionReaderFactory rows;
    private final boolean isLimited;

    /** Fails on the driver if this Spark's classes differ from those expected. */
    public Columnar(PartitionReaderFactory rows, boolean isLimited) throws Exception {
        this.rows = rows;
        this.isLimited = isLimited;
        runner();
        // The driver keeps the jar when its context is stopped; the executors of the next one lack it.
        SparkContext context = (SparkContext) org.apache.spark.SparkContext$.MODULE$.getActive().get();
        URL jar = Columnar.class.getProtectionDomain().getCodeSource().getLocation();
        if (!context.listJars().mkString(",").contains(new File(jar.getPath()).getName())) context.addJar(jar.toString());
    }

    public PartitionReader createReader(InputPartition partition) { return rows.createReader(partition); }

    public boolean supportColumnarReads(InputPartition partition) { return true; }

    public PartitionReader createColumnarReader(InputPartition partition) {
        Object pickled = new GenericInternalRow(new Object[] {((PythonInputPartition) partition).pickedPartition()});
        Iterator input = one(one(new GenericInternalRow(new Object[] {pickled})).iterator()).iterator();
        TaskContext task = TaskContext.get();
        try {
            int width = ((StructType) part("outputSchema")).size();
            return new Reader(runner().compute(input, task.partitionId(), task), width, isLimited);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    private static Seq one(Object value) { return CollectionConverters.asScala(Collections.singletonList(value)).toList(); }

    /** An argument of the factory of rows; None if this Spark has none of that name. */
    private Object part(String name) throws ReflectiveOperationException {
        for (Field field : rows.getClass().getFields()) {
            if (field.getName().endsWith("$" + name)) return field.get(rows);
        }
        return Option.empty();
    }

    private ArrowPythonRunner runner() throws ReflectiveOperationException {
        Object function = ((UserDefinedPythonDataSource) part("source")).createPythonFunction((byte[]) part("pickledReadFunc"));
        SQLConf conf = SQLConf.get();
        Object[] known = {
            one(new Tuple2(new ChainedPythonFunctions(one(function)), Long.valueOf(0L))),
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
        private final boolean isLimited;
        private ColumnarBatch batch;

        Reader(Iterator batches, int width, boolean isLimited) {
            this.batches = batches;
            this.width = width;
            this.isLimited = isLimited;
        }

        public boolean next() {
            if (!batches.hasNext()) return false;
            ColumnarBatch whole = (ColumnarBatch) batches.next();
            ColumnVector[] columns = new ColumnVector[width];
            for (int i = 0; i < width; i++) columns[i] = Plain.of((ArrowColumnVector) whole.column(0).getChild(i), whole.numRows());
            batch = new Borrowed(columns, whole.numRows());
            return true;
        }

        public Object get() { return batch; }

        /** A worker whose output is not read to the end is killed, and the next task would wait for a new one. */
        public void close() {
            try {
                if (isLimited) batches.hasNext();
            } catch (Exception ignored) {
                // The rows that were wanted have been read.
            }
        }
    }

    /** Numbers or strings without nulls. Arrow checks bounds and validity for each value; here that is done once. */
    static class Plain extends ArrowColumnVector {
        private final long data, offsets;

        private Plain(ValueVector vector, long offsets) {
            super(vector);
            this.data = vector.getDataBuffer().memoryAddress();
            this.offsets = offsets;
        }

        static ColumnVector of(ArrowColumnVector column, int rows) {
            ValueVector vector = column.getValueVector();
            if (vector.getNullCount() > 0) return column;
            if (vector instanceof VarCharVector && vector.getOffsetBuffer().capacity() >= 4L * (rows + 1)) {
                return new Plain(vector, vector.getOffsetBuffer().memoryAddress());
            }
            long size = vector instanceof IntVector ? 4 : vector instanceof BigIntVector || vector instanceof Float8Vector ? 8 : 0;
            return size > 0 && vector.getDataBuffer().capacity() >= size * rows ? (ColumnVector) new Plain(vector, 0) : column;
        }

        public boolean isNullAt(int row) { return false; }
        public int getInt(int row) { return Platform.getInt(null, data + 4L * row); }
        public long getLong(int row) { return Platform.getLong(null, data + 8L * row); }
        public double getDouble(int row) { return Platform.getDouble(null, data + 8L * row); }

        public UTF8String getUTF8String(int row) {
            int start = Platform.getInt(null, offsets + 4L * row), end = Platform.getInt(null, offsets + 4L * row + 4);
            return UTF8String.fromAddress(null, data + start, end - start);
        }
    }

    /** The runner loads the next batch into the same vectors, and closes them at the end of the task. */
    static class Borrowed extends ColumnarBatch {
        Borrowed(ColumnVector[] columns, int rows) { super(columns, rows); }

        public void close() {}

        public void closeIfFreeable() {}
    }
}

package pbio_spark;

import org.apache.arrow.vector.BaseFixedWidthVector;
import org.apache.arrow.vector.ValueVector;
import org.apache.arrow.vector.VarCharVector;
import org.apache.spark.sql.types.Decimal;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.vectorized.ArrowColumnVector;
import org.apache.spark.sql.vectorized.ColumnVector;
import org.apache.spark.sql.vectorized.ColumnarArray;
import org.apache.spark.sql.vectorized.ColumnarMap;
import org.apache.spark.unsafe.Platform;
import org.apache.spark.unsafe.types.UTF8String;

/**
 * A column of a batch from Python. Like those of Spark's Parquet reader, it is valid until the next batch is read.
 *
 * It must not be an `ArrowColumnVector`: Spark takes such a vector to own its memory, and keeps it without a copy,
 * for example beside a Python UDF. Arrow also checks bounds for each value, which is done once here.
 */
final class ColumnarVector extends ColumnVector {
    private final ArrowColumnVector arrow;
    private final int nulls;
    private final ColumnVector[] children;

    /** The bytes of a value at the address `values`; 0 unless all have the same number. */
    private final int width;

    /** Addresses; `offsets` is 0 unless the values are strings. */
    private final long values, offsets;

    ColumnarVector(ArrowColumnVector arrow, int rows) {
        super(arrow.dataType());
        this.arrow = arrow;
        nulls = arrow.numNulls();
        children = new ColumnVector[type instanceof StructType ? ((StructType) type).size() : 0];
        for (int i = 0; i < children.length; i++) children[i] = new ColumnarVector(arrow.getChild(i), rows);

        ValueVector vector = arrow.getValueVector();
        int bytes = vector instanceof BaseFixedWidthVector ? ((BaseFixedWidthVector) vector).getTypeWidth() : 0;
        boolean isText = vector instanceof VarCharVector && vector.getOffsetBuffer().capacity() >= 4L * (rows + 1);
        width = bytes > 0 && vector.getDataBuffer().capacity() >= (long) bytes * rows ? bytes : 0;
        values = isText || width > 0 ? vector.getDataBuffer().memoryAddress() : 0;
        offsets = isText ? vector.getOffsetBuffer().memoryAddress() : 0;
    }

    /** The reader of Python's output owns the memory. */
    public void close() {}

    public boolean hasNull() { return nulls > 0; }

    public int numNulls() { return nulls; }

    public boolean isNullAt(int row) { return nulls > 0 && arrow.isNullAt(row); }

    public boolean getBoolean(int row) { return arrow.getBoolean(row); }

    public byte getByte(int row) { return width == 1 ? Platform.getByte(null, values + row) : arrow.getByte(row); }

    public short getShort(int row) {
        return width == 2 ? Platform.getShort(null, values + 2L * row) : arrow.getShort(row);
    }

    public int getInt(int row) { return width == 4 ? Platform.getInt(null, values + 4L * row) : arrow.getInt(row); }

    public long getLong(int row) { return width == 8 ? Platform.getLong(null, values + 8L * row) : arrow.getLong(row); }

    public float getFloat(int row) {
        return width == 4 ? Platform.getFloat(null, values + 4L * row) : arrow.getFloat(row);
    }

    public double getDouble(int row) {
        return width == 8 ? Platform.getDouble(null, values + 8L * row) : arrow.getDouble(row);
    }

    /** Up to 18 digits lie in the lower half of Arrow's 16 bytes, and Spark computes with them as a long. */
    public Decimal getDecimal(int row, int precision, int scale) {
        if (width != 16 || precision > 18 || isNullAt(row)) return arrow.getDecimal(row, precision, scale);
        return Decimal.createUnsafe(Platform.getLong(null, values + 16L * row), precision, scale);
    }

    public UTF8String getUTF8String(int row) {
        if (offsets == 0 || isNullAt(row)) return arrow.getUTF8String(row);
        int start = Platform.getInt(null, offsets + 4L * row), end = Platform.getInt(null, offsets + 4L * row + 4);
        return UTF8String.fromAddress(null, values + start, end - start);
    }

    public byte[] getBinary(int row) { return arrow.getBinary(row); }

    public ColumnarArray getArray(int row) { return arrow.getArray(row); }

    public ColumnarMap getMap(int row) { return arrow.getMap(row); }

    public ColumnVector getChild(int ordinal) { return children[ordinal]; }
}

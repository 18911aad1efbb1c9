package pbio_spark;

import org.apache.spark.sql.connector.catalog.MetadataColumn;
import org.apache.spark.sql.types.DataType;
import org.apache.spark.sql.types.DataTypes;
import org.apache.spark.sql.types.StructType;

/** The hidden column `_metadata` of Spark's file sources. Python fills it like any other column. */
final class FileMetadata implements MetadataColumn {
    public String name() { return "_metadata"; }

    public boolean isNullable() { return false; }

    public DataType dataType() {
        return new StructType()
            .add("file_path", DataTypes.StringType, false)
            .add("file_name", DataTypes.StringType, false)
            .add("file_size", DataTypes.LongType, false)
            .add("file_block_start", DataTypes.LongType, false)
            .add("file_block_length", DataTypes.LongType, false)
            .add("file_modification_time", DataTypes.TimestampType, false);
    }
}

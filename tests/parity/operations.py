"""Writes, statements on tables, and the columns that describe files. Each runs in a fresh `Place`."""

import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest
from pyspark.sql import SparkSession
from pyspark.sql import functions as sf

from pbio_spark.spark.compat import VERSION
from tests.adapter import setting

IS_HIVE = os.environ.get("PBIO_DEPLOYMENT") == "hive"
OLD = "SELECT * FROM VALUES (1, 'a', 1), (2, NULL, 1), (3, 'c', 2), (4, 'd', NULL) AS old(id, name, day)"
NEW = "SELECT * FROM VALUES (8, 'x', 2), (9, NULL, 3) AS new(id, name, day)"


@dataclass
class Place:
    """A format, a folder that may not exist, and the table `t`."""

    spark: SparkSession
    format: str
    path: str

    def sql(self, text):
        """Runs statements, and returns the rows of the last."""
        for statement in text.format(format=self.format, path=self.path, old=OLD, new=NEW).split(";"):
            rows = self.spark.sql(statement).collect()
        return rows

    def write(self, mode=None, rows=NEW):
        frame = self.spark.sql(rows) if isinstance(rows, str) else rows
        return frame.write.format(self.format).mode(mode)

    def load(self):
        return self.spark.read.format(self.format).load(self.path)

    def table(self):
        return self.spark.table("t")


@dataclass(frozen=True)
class Operation:
    """Something that a user does.

    Attributes:
        start: a key of `STARTS`.
        action: statements, or a function of a `Place`. What it returns is compared too.
        refused: the code of our refusal of what works on Parquet.
        guarded: the code of our refusal of what Parquet refuses too.
        like: an action with the same meaning, if Parquet refuses this one.
        without_adapter: the code of the refusal there. None if it works; tables are not tried.
    """

    start: str
    action: str | Callable[[Place], object]
    refused: str | None = None
    guarded: str | None = None
    like: str | Callable[[Place], object] | None = None
    without_adapter: str | None = None


def folder(place, *columns):
    place.write("append", OLD).partitionBy(*columns).save(place.path) if columns else place.write("append", OLD).save(
        place.path
    )


STARTS = {
    "nothing": lambda place: None,
    "empty folder": lambda place: os.mkdir(place.path),
    "folder": folder,
    "partitioned folder": lambda place: folder(place, "day"),
    "table": "CREATE TABLE t USING {format} AS {old}",
    "partitioned table": "CREATE TABLE t USING {format} PARTITIONED BY (day) AS {old}",
    "table with its partitions first": "CREATE TABLE t USING {format} PARTITIONED BY (id) AS {old}",
    "external table": "CREATE TABLE t USING {format} LOCATION '{path}' AS {old}",
    "Parquet table": "CREATE TABLE t USING parquet AS {old}",
}
"""What there is before an operation."""


def save(mode):
    return lambda place: place.write(mode).save(place.path)


def save_as_table(mode, rows=lambda place: NEW):
    return lambda place: place.write(mode, rows(place)).saveAsTable("t")


def own_rows(place):
    return place.table().where("id < 3")


def dynamic(action):
    def run(place):
        with setting(place.spark, "spark.sql.sources.partitionOverwriteMode", "dynamic"):
            return place.sql(action) if isinstance(action, str) else action(place)

    return run


def file_names(place, column):
    """Whether each row names a file of its own partition, by the same kind of URI."""
    rows = place.load().selectExpr("id", f"{column} AS uri").collect()
    paths = {row.id: row.uri.replace(place.path, "FOLDER") for row in rows}
    assert all(Path(row.uri.removeprefix("file:")).is_file() for row in rows)
    return sorted((number, path.rpartition("/")[0]) for number, path in paths.items())


def file_metadata(place):
    rows = place.load().where("_metadata.file_size > 0 AND id > 1").select("id", "_metadata.*").collect()
    for row in rows:
        status = (path := Path(row.file_path.removeprefix("file:"))).stat()
        assert (row.file_name, row.file_size, row.file_block_length) == (path.name, status.st_size, status.st_size)
        assert abs(row.file_modification_time.timestamp() - status.st_mtime) < 0.002
    return [(row.id, row.file_block_start) for row in rows]


def stream_file_names(place, column):
    stream = place.spark.readStream.format(place.format).schema("id INT").load(place.path)
    writer = stream.selectExpr("id", f"length({column}) > 0").writeStream.format("memory").queryName("streamed")
    writer.trigger(availableNow=True).start().awaitTermination()
    return place.sql("SELECT * FROM streamed")


def frame_after_insert(place):
    frame = place.table()
    before = frame.count()
    place.sql("INSERT INTO t {new}")
    return [(before, frame.count())]


def cached_table(place):
    place.sql("CACHE TABLE t; INSERT INTO t {new}")
    (plan,) = place.sql("EXPLAIN SELECT id FROM t")[0]
    return [(place.spark.catalog.isCached("t"), "InMemoryRelation" in plan, place.table().count())]


def refreshed_view(place):
    place.sql("CREATE TEMPORARY VIEW v USING {format} OPTIONS (path '{path}'); SELECT * FROM v")
    place.write("append").save(place.path)
    return place.sql("REFRESH TABLE v; SELECT * FROM v")


def view_refreshed_by_a_call(place):
    place.load().createTempView("v")
    place.write("append").save(place.path)
    place.spark.catalog.refreshTable("v")
    return place.sql("SELECT * FROM v")


def partition_by_first_column(place):
    """The order of the columns depends on the catalog."""
    place.write("overwrite").partitionBy("id").saveAsTable("t")
    place.sql("CREATE TABLE u (day INT, id INT) USING {format} PARTITIONED BY (day)")
    rows = place.sql("INSERT INTO u (id, day) SELECT id, day FROM t; SELECT id, name FROM t JOIN u USING (id, day)")
    place.sql("DROP TABLE t")
    return rows


def count_files(place):
    return [(len(list(Path(place.path).rglob("part-*"))),)]


def write_many_partitions(place):
    with setting(place.spark, "spark.sql.execution.arrow.maxRecordsPerBatch", 100):
        place.write(None, "SELECT id, int(id % 70) day FROM range(0, 300, 1, 1)").partitionBy("day").save(place.path)
    return count_files(place)


def write_sorted(place):
    rows = place.spark.range(0, 4, 1, 1).selectExpr("id", "int(id % 2) day").sortWithinPartitions("day", sf.desc("id"))
    place.write(None, rows).partitionBy("day").save(place.path)
    return [tuple(row.id for row in place.load().where("day = 1").collect())]


def follow_settings(place):
    with setting(place.spark, "spark.sql.files.maxRecordsPerFile", 1):
        rows = "SELECT id, if(id = 0, 1, 2) firmware FROM range(0, 3, 1, 1)"
        place.write(None, rows).partitionBy("firmware").save(place.path)
    (junk := Path(place.path, "firmware=1", "z")).write_bytes(b"no records at all")
    with (
        setting(place.spark, "spark.sql.sources.partitionColumnTypeInference.enabled", False),
        setting(place.spark, "spark.sql.files.ignoreCorruptFiles", True),
    ):
        rows = place.load().collect()
    junk.unlink()
    return [*rows, *count_files(place)]


def insert_from_a_stream(place):
    """A stream has a session of its own."""
    if os.environ.get("PBIO_DEPLOYMENT") == "connect":
        pytest.skip("Spark loses a client's jars in foreachBatch, whatever the format; see docs/operating.md")
    place.write().save(place.path)
    stream = place.spark.readStream.format(place.format).schema("id INT, name STRING, day INT").load(place.path)
    writer = stream.writeStream.foreachBatch(lambda rows, _: rows.write.insertInto("t"))
    writer.trigger(availableNow=True).start().awaitTermination()
    return place.sql("REFRESH TABLE t")


def table_on_folder(place):
    """Parquet finds the partitions of a new table only when it is told to."""
    return place.sql(
        "CREATE TABLE t USING {format} LOCATION '{path}'; MSCK REPAIR TABLE t; INSERT INTO t {new};"
        "INSERT OVERWRITE t PARTITION (day = 1) VALUES (7, 'z')"
    )


def created_again(place):
    (text,) = place.sql("SHOW CREATE TABLE t")[0]
    place.sql("DROP TABLE t")
    place.spark.sql(text)


def replace_partitions(place):
    place.write("overwrite").partitionBy("day").option("path", place.path).saveAsTable("t")


def append_at(path):
    return lambda place: place.write("append").option("path", path.format(place.path)).saveAsTable("t")


def relative_path(place):
    place.write().option("path", f"relative-{place.format}").saveAsTable("t")


NO_MODE, UNSUPPORTED, ITSELF = (
    "UNSUPPORTED_DATA_SOURCE_SAVE_MODE",
    "PBIO_UNSUPPORTED_OPERATION",
    "PBIO_OVERWRITES_ITSELF",
)
REPLACE = "CREATE OR REPLACE TABLE t USING {format}"
RECREATE = "DROP TABLE t; CREATE TABLE t USING {format}"

OPERATIONS = {
    # Folders
    "save": Operation("nothing", save(None), without_adapter=NO_MODE),
    "save on a folder": Operation("folder", save(None), guarded="PBIO_PATH_EXISTS", without_adapter=NO_MODE),
    "save on an empty folder": Operation(
        "empty folder", save("error"), guarded="PBIO_PATH_EXISTS", without_adapter=NO_MODE
    ),
    "ignore": Operation("nothing", save("ignore"), without_adapter=NO_MODE),
    "ignore on a folder": Operation("folder", save("ignore"), without_adapter=NO_MODE),
    "append": Operation("folder", save("append")),
    "overwrite": Operation("folder", save("overwrite")),
    "save no rows": Operation("nothing", lambda place: place.write("overwrite", f"{NEW} LIMIT 0").save(place.path)),
    "overwrite of a path with its own rows": Operation(
        "folder",
        lambda place: place.write("overwrite", place.load()).save(place.path),
        refused=ITSELF,
        without_adapter=ITSELF,
    ),
    "many partitions": Operation("nothing", write_many_partitions),
    "sorted rows": Operation("nothing", write_sorted),
    "the session's settings": Operation("nothing", follow_settings),
    "a collation outside a table": Operation(
        "folder",
        lambda place: place.write("overwrite", "SELECT array('a' COLLATE UTF8_LCASE) names").save(place.path),
        refused="PBIO_UNSUPPORTED_TYPE",
    ),
    "a string that is not UTF-8": Operation(
        "folder",
        lambda place: place.write("overwrite", "SELECT array(string(X'E9')) names").save(place.path + "2"),
        refused="PBIO_BAD_VALUE",
    ),
    # Tables from DataFrames
    "saveAsTable, overwrite by its first column": Operation("table", partition_by_first_column),
    "saveAsTable": Operation("nothing", save_as_table(None)),
    "saveAsTable on a table": Operation("table", save_as_table(None), guarded="TABLE_OR_VIEW_ALREADY_EXISTS"),
    "saveAsTable, ignore": Operation("table", save_as_table("ignore")),
    "saveAsTable, append": Operation(
        "partitioned table", lambda place: place.write("append").partitionBy("day").saveAsTable("t")
    ),
    "saveAsTable, append its own rows": Operation("table", save_as_table("append", own_rows)),
    "saveAsTable, overwrite": Operation("partitioned table", save_as_table("overwrite")),
    "saveAsTable, overwrite with its own rows": Operation(
        "table", save_as_table("overwrite", own_rows), guarded=ITSELF
    ),
    "saveAsTable, overwrite at a path": Operation(
        "partitioned folder", lambda place: place.write("overwrite").option("path", place.path).saveAsTable("t")
    ),
    "saveAsTable, dynamic overwrite at a path": Operation("partitioned folder", dynamic(replace_partitions)),
    "saveAsTable, overwrite without the partitions": Operation(
        "partitioned folder",
        dynamic(lambda place: place.write("overwrite").option("path", place.path).saveAsTable("t")),
    ),
    "saveAsTable, append at its path": Operation("external table", append_at("{}/")),
    "saveAsTable, append at another path": Operation("external table", append_at("{}2"), guarded=UNSUPPORTED),
    "saveAsTable at a full path": Operation(
        "folder", lambda place: place.write().option("path", place.path).saveAsTable("t"), guarded="PBIO_NOT_EMPTY"
    ),
    "saveAsTable at a relative path": Operation("nothing", relative_path),
    "saveAsTable over a Parquet table": Operation(
        "Parquet table",
        lambda place: (place.write("overwrite").partitionBy("day").saveAsTable("t"), place.sql("INSERT INTO t {old}"))[
            1
        ],
    ),
    "saveAsTable over a Parquet table, with its rows": Operation(
        "Parquet table",
        save_as_table("overwrite", own_rows),
        guarded=ITSELF if VERSION >= (4, 1) else "UNSUPPORTED_OVERWRITE",
    ),
    "saveAsTable as JSON, with its own rows": Operation(
        "table",
        lambda place: own_rows(place).write.format("json").mode("overwrite").saveAsTable("t"),
        guarded=ITSELF if VERSION >= (4, 1) else UNSUPPORTED,
    ),
    "bucketBy": Operation(
        "nothing", lambda place: place.write().bucketBy(2, "id").saveAsTable("t"), refused=UNSUPPORTED
    ),
    "partitionBy of a name with a space": Operation(
        "nothing",
        lambda place: place.write(None, "SELECT 1 id, 2 `my day`").partitionBy("my day").save(place.path),
        refused="PARSE_SYNTAX_ERROR",
    ),
    "insertInto": Operation("partitioned table", lambda place: place.write().insertInto("t")),
    "insertInto from a stream": Operation("table", insert_from_a_stream),
    "insertInto, dynamic overwrite": Operation(
        "partitioned table", dynamic(lambda place: place.write().insertInto("t", True))
    ),
    "a static overwrite in a dynamic session": Operation(
        "partitioned table",
        dynamic(lambda place: place.write().option("partitionOverwriteMode", "static").insertInto("t", True)),
        refused=UNSUPPORTED,
    ),
    "writeTo, overwrite partitions": Operation(
        "partitioned table",
        lambda place: place.spark.sql(NEW).writeTo("t").overwritePartitions(),
        like=dynamic("INSERT OVERWRITE t {new}"),
    ),
    "writeTo, overwrite by a partition column": Operation(
        "partitioned table",
        lambda place: place.spark.sql(NEW).writeTo("t").overwrite(sf.expr("day > 1")),
        like=dynamic("INSERT OVERWRITE t {new}"),
    ),
    "writeTo, overwrite by another column": Operation(
        "partitioned table",
        lambda place: place.spark.sql(NEW).writeTo("t").overwrite(sf.expr("id = 1")),
        guarded=UNSUPPORTED,
    ),
    "writeTo, overwrite by an expression": Operation(
        "partitioned table",
        lambda place: place.spark.sql(NEW).writeTo("t").overwrite(sf.expr("day % 2 = 1")),
        guarded=UNSUPPORTED,
    ),
    # CREATE and REPLACE
    "CREATE TABLE": Operation("nothing", "CREATE TABLE t (id INT, name STRING) USING {format} COMMENT 'new'"),
    "CREATE TABLE on a folder": Operation(
        "folder",
        "CREATE TABLE t USING {format} LOCATION '{path}' TBLPROPERTIES (team = 'ops', mode = 'x'); INSERT INTO t {new};"
        "SHOW TBLPROPERTIES t (team)",
    ),
    "CREATE TABLE on a partitioned folder": Operation("partitioned folder", table_on_folder),
    "CREATE TABLE on a new path": Operation(
        "nothing",
        "CREATE TABLE t (id INT, name STRING, day INT) USING {format} OPTIONS (path '{path}'); INSERT INTO t {new}",
    ),
    "CREATE TABLE without a folder": Operation("nothing", "CREATE TABLE t (id INT) USING {format} LOCATION '{path}'"),
    "CREATE TABLE with a collation": Operation(
        "nothing",
        "CREATE TABLE t USING {format} AS SELECT 'A' COLLATE UTF8_LCASE name; SELECT * FROM t WHERE name = 'a'",
    ),
    "CREATE OR REPLACE with odd names": Operation(
        "table", f"{REPLACE} AS SELECT 1 `a,b`, 2 `c d`", like=f"{RECREATE} AS SELECT 1 `a,b`, 2 `c d`"
    ),
    "CREATE TABLE LIKE": Operation("partitioned table", "CREATE TABLE u LIKE t; INSERT INTO u {new}; SELECT * FROM u"),
    "CREATE TABLE AS on a full folder": Operation(
        "folder", "CREATE TABLE t USING {format} LOCATION '{path}' AS {new}", guarded="PBIO_NOT_EMPTY"
    ),
    "CREATE TABLE AS on an empty folder": Operation(
        "empty folder", "CREATE TABLE t USING {format} LOCATION '{path}' AS {new}"
    ),
    "CREATE TABLE IF NOT EXISTS AS": Operation(
        "external table", "CREATE TABLE IF NOT EXISTS t USING {format} LOCATION '{path}' AS {new}"
    ),
    "CREATE OR REPLACE": Operation("partitioned table", f"{REPLACE} AS {{new}}", like=f"{RECREATE} AS {{new}}"),
    "CREATE OR REPLACE of a Parquet table": Operation(
        "Parquet table", f"{REPLACE} AS {{new}}", like=f"{RECREATE} AS {{new}}"
    ),
    "CREATE OR REPLACE with its own rows": Operation("table", f"{REPLACE} AS SELECT * FROM t", guarded=ITSELF),
    "CREATE OR REPLACE with the rows of a Parquet table": Operation(
        "Parquet table", f"{REPLACE} AS SELECT * FROM t", guarded=ITSELF
    ),
    "CREATE OR REPLACE through a view and a subquery": Operation(
        "external table",
        "CREATE TEMPORARY VIEW v USING {format} OPTIONS (path '{path}*');"
        f"{REPLACE} LOCATION '{{path}}' AS SELECT * FROM range(9) WHERE id IN (SELECT id FROM v)",
        guarded=ITSELF,
    ),
    "CREATE OR REPLACE with a type that cannot be stored": Operation(
        "table", f"{REPLACE} AS SELECT parse_json('1') v", guarded="PBIO_UNSUPPORTED_TYPE"
    ),
    "DROP TABLE": Operation("table", "DROP TABLE t; CREATE TABLE t (id INT) USING {format}"),
    "DROP TABLE of an external one": Operation("external table", "DROP TABLE t"),
    # Rows
    "INSERT INTO": Operation(
        "partitioned table",
        "INSERT INTO t (day, id, name) VALUES (5, 6, 'x'); INSERT INTO t PARTITION (day = 2) VALUES (7, 'y')",
    ),
    "INSERT INTO some columns": Operation(
        "partitioned table",
        "INSERT INTO t (day, id) VALUES (5, 6)",
        refused=None if VERSION >= (4, 1) else "INCOMPATIBLE_DATA_FOR_TABLE",
    ),
    "INSERT INTO a view": Operation(
        "partitioned folder",
        "CREATE TEMPORARY VIEW v USING {format} OPTIONS (path '{path}'); SELECT * FROM v;"
        "INSERT INTO v {new}; SELECT * FROM v",
    ),
    "INSERT OVERWRITE": Operation("partitioned table", "INSERT OVERWRITE t {new}"),
    "INSERT OVERWRITE with its own rows": Operation(
        "table", "INSERT OVERWRITE t SELECT * FROM t WHERE id = 1", guarded=ITSELF
    ),
    "INSERT OVERWRITE PARTITION": Operation(
        "partitioned table",
        "INSERT OVERWRITE t PARTITION (day = 1) VALUES (7, 'z');"
        "INSERT OVERWRITE t PARTITION (day = NULL) VALUES (6, 'y');"
        "INSERT OVERWRITE t PARTITION (day = 2) SELECT 1, 'none' LIMIT 0;"
        "INSERT OVERWRITE t PARTITION (day = 5) VALUES (5, 'new')",
    ),
    "INSERT OVERWRITE PARTITION of two levels": Operation(
        "nothing",
        "CREATE TABLE t (id INT, site STRING, day DATE) USING {format} PARTITIONED BY (site, day);"
        "INSERT INTO t VALUES (1, 'a/b', DATE '2026-01-01'), (2, 'a/b', DATE '2026-01-02'),"
        "(3, 'a', DATE '2026-01-01');"
        "INSERT OVERWRITE t PARTITION (site = 'a/b', day) VALUES (4, DATE '2026-01-02');"
        "SHOW PARTITIONS t PARTITION (site = 'a')",
    ),
    "INSERT OVERWRITE PARTITION, dynamic, with no rows": Operation(
        "partitioned table",
        dynamic(
            "INSERT OVERWRITE t PARTITION (DAY = '2') SELECT 1, 'none' LIMIT 0;"
            "WITH r AS (SELECT 1, 'none') INSERT OVERWRITE t PARTITION (day = 1) SELECT * FROM r WHERE rand() > 1;"
            "INSERT OVERWRITE t PARTITION (day) SELECT 1, 'none', NULL LIMIT 0"
        ),
    ),
    "INSERT OVERWRITE, dynamic": Operation("partitioned table", dynamic("INSERT OVERWRITE t {new}")),
    "INSERT OVERWRITE, dynamic, with its own rows": Operation(
        "partitioned table", dynamic("INSERT OVERWRITE t SELECT -id, name, day FROM t WHERE day = 1")
    ),
    "TRUNCATE TABLE": Operation("partitioned table", dynamic("TRUNCATE TABLE t; INSERT INTO t {new}")),
    "TRUNCATE TABLE of an external one": Operation("external table", "TRUNCATE TABLE t", guarded=UNSUPPORTED),
    "DELETE": Operation("table", "DELETE FROM t", guarded=UNSUPPORTED),
    "UPDATE": Operation("table", "UPDATE t SET id = 0", guarded=UNSUPPORTED),
    "MERGE": Operation(
        "table", "MERGE INTO t USING ({new}) s ON t.id = s.id WHEN NOT MATCHED THEN INSERT *", guarded=UNSUPPORTED
    ),
    # ALTER
    "ADD COLUMNS": Operation(
        "table",
        "ALTER TABLE t ADD COLUMNS (name2 STRING, more DOUBLE); SELECT more FROM t;"
        "INSERT INTO t VALUES (9, 'x', 1, 'y', 0.5)",
    ),
    "ADD COLUMNS to a partitioned table": Operation(
        "partitioned table", "ALTER TABLE t ADD COLUMNS (a INT, b STRING); INSERT INTO t VALUES (9, 'x', 7, 'y', 1)"
    ),
    "ADD COLUMNS unless partition columns are last": Operation(
        "table with its partitions first", "ALTER TABLE t ADD COLUMNS (a INT)", refused=None if IS_HIVE else UNSUPPORTED
    ),
    "ADD COLUMNS that are NOT NULL": Operation(
        "table", "ALTER TABLE t ADD COLUMNS (more INT NOT NULL)", guarded=UNSUPPORTED
    ),
    "DEFAULT": Operation("table", "ALTER TABLE t ADD COLUMNS (more INT DEFAULT 5)", refused="DEFAULT_UNSUPPORTED"),
    "RENAME COLUMN": Operation("table", "ALTER TABLE t RENAME COLUMN name TO label", guarded=UNSUPPORTED),
    "DROP COLUMN": Operation("table", "ALTER TABLE t DROP COLUMN name", guarded=UNSUPPORTED),
    "REPLACE COLUMNS": Operation("table", "ALTER TABLE t REPLACE COLUMNS (key INT)", guarded=UNSUPPORTED),
    "ALTER COLUMN TYPE": Operation("table", "ALTER TABLE t ALTER COLUMN id TYPE BIGINT", guarded=UNSUPPORTED),
    "ALTER COLUMN FIRST": Operation("table", "ALTER TABLE t ALTER COLUMN name FIRST", guarded=UNSUPPORTED),
    "ALTER COLUMN COMMENT": Operation(
        "table", "ALTER TABLE t ALTER COLUMN id COMMENT 'key'; INSERT INTO t {new}; DESCRIBE t"
    ),
    "RENAME TO": Operation("table", "ALTER TABLE t RENAME TO u; INSERT INTO u {new}; SELECT * FROM u"),
    "SET TBLPROPERTIES": Operation(
        "table", "ALTER TABLE t SET TBLPROPERTIES (team = 'ops'); SHOW TBLPROPERTIES t (team)"
    ),
    "SET LOCATION": Operation(
        "folder", "CREATE TABLE t USING {format} LOCATION '{path}2' AS {new}; ALTER TABLE t SET LOCATION '{path}'"
    ),
    # Partitions
    "SHOW PARTITIONS": Operation("partitioned table", "INSERT OVERWRITE t {new}; SHOW PARTITIONS t"),
    "RECOVER PARTITIONS": Operation("partitioned table", "ALTER TABLE t RECOVER PARTITIONS"),
    "ADD PARTITION": Operation("partitioned table", "ALTER TABLE t ADD PARTITION (day = 9)", refused=UNSUPPORTED),
    "DROP PARTITION": Operation("partitioned table", "ALTER TABLE t DROP PARTITION (day = 1)", refused=UNSUPPORTED),
    "RENAME TO PARTITION": Operation(
        "partitioned table", "ALTER TABLE t PARTITION (day = 1) RENAME TO PARTITION (day = 9)", refused=UNSUPPORTED
    ),
    "TRUNCATE TABLE ... PARTITION": Operation(
        "partitioned table", "TRUNCATE TABLE t PARTITION (day = 1)", refused=UNSUPPORTED
    ),
    # The catalog and its caches
    "ANALYZE TABLE": Operation("table", "ANALYZE TABLE t COMPUTE STATISTICS", refused=UNSUPPORTED),
    "SHOW COLUMNS": Operation("partitioned table", "SHOW COLUMNS IN t"),
    "listColumns": Operation(
        "partitioned table",
        lambda place: [(column.name, column.isPartition) for column in place.spark.catalog.listColumns("t")],
    ),
    "SHOW CREATE TABLE": Operation("external table", created_again),
    "CACHE TABLE": Operation("table", cached_table),
    "a DataFrame of a table after INSERT": Operation("table", frame_after_insert),
    "REFRESH TABLE of a view": Operation("folder", refreshed_view),
    "refreshTable of a view": Operation("folder", view_refreshed_by_a_call),
    # Files
    "a direct query of a path": Operation(
        "folder", "SELECT * FROM {format}.`{path}`", refused="UNSUPPORTED_DATASOURCE_FOR_DIRECT_QUERY"
    ),
    "input_file_name()": Operation("partitioned folder", lambda place: file_names(place, "input_file_name()")),
    "_metadata.file_path": Operation("partitioned folder", lambda place: file_names(place, "_metadata.file_path")),
    "_metadata": Operation("partitioned folder", file_metadata),
    "input_file_name() in a stream": Operation(
        "folder", lambda place: stream_file_names(place, "input_file_name()"), refused=UNSUPPORTED
    ),
    "_metadata in a stream": Operation(
        "folder", lambda place: stream_file_names(place, "_metadata.file_name"), refused=UNSUPPORTED
    ),
}

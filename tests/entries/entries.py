"""The entries of the matrix: each reads an input through one public door, and returns what it can tell of the table."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq

import pbio_spark as pbio
from pbio_spark.spark.compat import VERSION
from tests.adapter import adapter
from tests.entries.inputs import Input

TYPES = {"bigint": pa.int64(), "int": pa.int32(), "double": pa.float64(), "float": pa.float32(), "string": pa.string()}
FLAGS = {"readerFormat": "--reader-format", "cHeader": "--c-header", "Columns": "--columns"}


class CommandError(Exception):
    """What a command that failed printed on standard error."""


@dataclass(frozen=True)
class Read:
    """An input, its folder, and pytest's `request`, which has the fixtures."""

    input: Input
    folder: Path
    request: object

    @property
    def source(self):
        return "bp5" if self.input.kind == "bp5" else "pbio"

    @property
    def path(self):
        return str(self.folder / "run.bp" if self.input.kind == "bp5" else self.folder)

    def fixture(self, name):
        return self.request.getfixturevalue(name)


def ddl_to_arrow(ddl):
    return pa.schema((name, TYPES[type_]) for name, type_ in map(str.split, ddl.split(",")))


def answer(columns, rows):
    """What is compared: the columns as DDL, their names, the rows in any order, and their number."""
    names = [column.split()[0] for column in columns.split(",")]
    return {"columns": columns, "names": names, "rows": sorted(map(tuple, rows), key=repr), "count": len(rows)}


def table_to_answer(table):
    words = {type_: word for word, type_ in TYPES.items()}
    columns = ", ".join(f"{field.name} {words.get(field.type, field.type)}" for field in table.schema)
    return answer(columns, [row.values() for row in table.to_pylist()])


def frame_to_answer(frame, rows):
    return answer(", ".join(map(" ".join, frame.dtypes)), rows)


def dicts_to_answer(rows):
    """Python's values and JSON have names, but no column types."""
    untyped = answer(", ".join(rows[0]), [row.values() for row in rows])
    return {key: untyped[key] for key in ("names", "rows", "count")}


# Spark


def spark_batch(read, *, has_adapter=False):
    with adapter(read.fixture("spark"), has_adapter) as spark:
        reader = spark.read.format(read.source).options(**read.input.options)
        frame = (reader.schema(read.input.columns) if read.input.is_projection else reader).load(read.path)
        return frame_to_answer(frame, frame.collect())


def spark_adapter(read):
    return spark_batch(read, has_adapter=True)


def spark_stream(read):
    """One micro-batch for each file, event or step. Without a named type, the stream infers its columns."""
    given = read.input
    reader = read.fixture("spark").readStream.format(read.source).options(**given.options)
    if given.kind == "channel":
        reader = reader.option("startingOffsets", "earliest")
    if VERSION >= (4, 2):
        limit = {"channel": "maxRecordsPerTrigger", "bp5": "maxStepsPerTrigger"}.get(given.kind, "maxFilesPerTrigger")
        reader = reader.option(limit, 1)
    if given.is_projection:
        reader = reader.schema(given.columns)
    elif given.kind != "channel" and "readerFormat" not in given.options:
        reader = reader.option("schemaInference", True)
    frame, batches = reader.load(read.path), []
    writer = frame.writeStream.foreachBatch(lambda batch, _: batches.append(batch.collect()))
    query = writer.option("checkpointLocation", str(read.fixture("tmp_path"))).start()
    try:
        query.processAllAvailable()
    finally:
        query.stop()
    assert max(map(len, batches)) == 1 or VERSION < (4, 2)
    return frame_to_answer(frame, [row for batch in batches for row in batch])


def from_pbio(read):
    given = read.input
    if given.kind == "raw":
        values, formats = [path.read_bytes() for path in read.folder.iterdir()], []
    else:
        values, formats = [pbio.encode(*record) for record in given.records], [form for form, _ in given.records]
    frame = read.fixture("spark").createDataFrame(pa.table({"value": values})).coalesce(1)
    schema = given.columns if given.is_projection else pbio.schema_of_pbio(formats, given.options)
    frame = frame.select(pbio.from_pbio("value", schema, formats, given.options).alias("record")).select("record.*")
    return frame_to_answer(frame, frame.collect())


# Python


def keywords(given):
    return given.options | ({"schema": ddl_to_arrow(given.columns)} if given.is_projection else {})


def read_arrow(read):
    function = pbio.read_bp5 if read.source == "bp5" else pbio.read_arrow
    return table_to_answer(function(read.path, **keywords(read.input)))


def read_batches(read):
    """With a generator of paths, as `Path.glob` returns one."""
    function = pbio.read_bp5_batches if read.source == "bp5" else pbio.read_batches
    batches = function((Path(path) for path in [read.path]), **keywords(read.input))
    return table_to_answer(pa.Table.from_batches(list(batches), batches.schema))


def scan(read):
    table = pbio.scan(read.path, **keywords(read.input))
    assert table.head(1).equals(table.to_arrow().slice(0, 1))
    return table_to_answer(pa.table(table))


def scan_by_polars(read):
    table = pbio.scan(read.path, **keywords(read.input))
    return table_to_answer(table.to_polars().collect().to_arrow().cast(table.schema))


def write(read):
    """What a scan gives is what its copy gives."""
    pbio.write(pbio.scan(read.path, **keywords(read.input)), copy := read.fixture("tmp_path") / "copy")
    return table_to_answer(pbio.read_arrow(copy))


def subscription(read):
    options = read.input.options
    handlers = {pbio.parse_record(options["readerFormat"]): None} if "readerFormat" in options else None
    channel = pbio.ChannelSpace.open(read.path).channel(options["channel"])
    with channel.subscribe(handlers, start="earliest") as events:
        return table_to_answer(pa.Table.from_batches([delivery.batch for delivery in events.deliveries()]))


# The command line


def run(read, command, *arguments):
    flags = [word for name, value in read.input.options.items() for word in (FLAGS.get(name, f"--{name}"), value)]
    ran = read.fixture("pbio")(*["bp5"] * (read.source == "bp5"), command, read.path, *flags, *arguments)
    if ran.code:
        raise CommandError(ran.err)
    return ran.out


def pbio_cat(read):
    """Without a flag of a table, `cat` prints records as they are stored; so it gets one with its default."""
    all_rows = () if read.input.options or read.source == "bp5" else ("--truncated-tail", "error")
    return dicts_to_answer([json.loads(line) for line in run(read, "cat", *all_rows).splitlines()])


def pbio_count(read):
    return {"count": int(run(read, "count").splitlines()[-1].split()[0])}


def pbio_schema(read):
    ddl = run(read, "schema", *["--spark"] * (read.source == "pbio"))
    return {"columns": ddl.strip().replace("`", "").lower()}


def pbio_convert(read):
    output = read.fixture("tmp_path") / "table.parquet"
    run(read, "convert", "-o", output)
    return table_to_answer(pq.read_table(output))


IN_SPARK = (spark_batch, spark_adapter, spark_stream, from_pbio)
COMMANDS = (pbio_cat, pbio_count, pbio_schema, pbio_convert)
ENTRIES = (*IN_SPARK, read_arrow, read_batches, scan, scan_by_polars, write, subscription, *COMMANDS)


def error_code(error):
    """The first code in an error, which Spark and the command line pass on as text; None if it has none."""
    code = re.search(r"\b(?:PBIO|MORPH|ECODE)_[A-Z0-9_]+", str(error))
    return code and code[0]

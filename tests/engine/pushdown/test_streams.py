"""Streams read only the columns and rows that a query needs, and store what they would store for all of them."""

import json
import subprocess
import sys

import pytest
from pyspark.errors import StreamingQueryException
from pyspark.sql import functions as sf
from pyspark.sql.datasource import CaseInsensitiveDict

import pbio_spark as pbio
from pbio_spark.spark.datasource import PbioDataSource
from tests.adapter import adapter, setting
from tests.connectors.bp5.made import make
from tests.spark.local import next_offset

RECORD = {"r": {"n": "int64", "name": "string", "load": "float64"}}
FORMAT = pbio.Format.of(RECORD)
CHANNEL = {"channel": "c", "startingOffsets": "earliest"}


def deliver(source, folder, numbers):
    rows = [{"n": n, "name": f"n{n}", "load": n / 2} for n in numbers]
    if source == "files":
        folder.mkdir(exist_ok=True)
        with pbio.open_writer(folder / f"{numbers[0]}.ffs", FORMAT) as writer:
            writer.write(rows)
    elif folder.exists():
        pbio.ChannelSpace.open(folder).channel("c").submit(rows)
    else:
        pbio.ChannelSpace.create(folder).create_channel("c", RECORD).submit(rows)


def load(spark, source, folder, **options):
    if source == "channel":
        options |= CHANNEL
    return spark.readStream.format("pbio").load(str(folder), **options)


def run(frame, state):
    """The rows of what is available, and the query."""
    rows = []
    writer = frame.writeStream.foreachBatch(lambda batch, _: rows.extend(map(tuple, batch.collect())))
    query = writer.trigger(availableNow=True).start(checkpointLocation=str(state))
    query.awaitTermination()
    return sorted(rows), query


def plan_of(query):
    return query._jsq.explainInternal(False)


def stored(folder):
    """The first offset of a checkpoint, and the stored schema."""
    offset = json.loads((folder / "state" / "offsets" / "0").read_text().splitlines()[-1])
    return offset, [path.read_text() for path in sorted((folder / "schema").glob("*.json"))]


@pytest.mark.more
@pytest.mark.parametrize("source", ["files", "channel"])
def test_the_adapter_prunes_a_stream_and_a_restart_may_need_other_columns(on, tmp_path, source):
    deliver(source, tmp_path / "in", range(6))
    frame = load(on, source, tmp_path / "in", schemaLocation=str(tmp_path / "schema"))
    rows, query = run(frame.where("n > 3").select("name"), tmp_path / "state")
    assert rows == [("n4",), ("n5",)]
    assert all(part in plan_of(query) for part in ("ColumnarToRow", "n > 3], ReadSchema: struct<n:bigint,name:string>"))
    assert query.lastProgress.sources[0].numInputRows == 2
    deliver(source, tmp_path / "in", range(6, 8))
    with setting(on, "spark.pbio.adapter.columnar", "false"):
        rows, query = run(frame.select("load"), tmp_path / "state")
    assert (rows, "ColumnarToRow" in plan_of(query), query.lastProgress.numInputRows) == ([(3.0,), (3.5,)], False, 2)


@pytest.mark.more
@pytest.mark.parametrize("source", ["files", "channel"])
def test_offsets_and_the_stored_schema_are_those_of_all_columns(spark, tmp_path, source):
    deliver(source, tmp_path / "in", range(4))
    ways = {"whole": (False, {}), "option": (False, {"columns": "load,name", "predicate": "n > 0"})}
    ways["both"] = (True, ways["option"][1])
    rows = {}
    for way, (is_on, options) in ways.items():
        with adapter(spark, is_on):
            frame = load(spark, source, tmp_path / "in", schemaLocation=str(tmp_path / way / "schema"), **options)
            assert frame.columns == (["load", "name"] if options else ["n", "name", "load"])
            rows[way], _ = run(frame.where("load BETWEEN 0.5 AND 1").select("name"), tmp_path / way / "state")
    assert rows == {way: [("n1",), ("n2",)] for way in ways}
    offsets, schemas = zip(*(stored(tmp_path / way) for way in ways), strict=True)
    assert schemas[0] == schemas[1] == schemas[2] != []
    if source == "files":  # a file that has just been written has a mark that depends on the time
        offsets = [offset | {"files": None} for offset in offsets]
    assert offsets[0] == offsets[1] == offsets[2]


@pytest.mark.parametrize("source", ["files", "channel"])
def test_each_batch_may_need_other_columns_and_rows(tmp_path, source):
    deliver(source, tmp_path / "in", range(3))
    options = {"path": str(tmp_path / "in"), "schemaLocation": str(tmp_path / "schema")}
    made = PbioDataSource(CaseInsensitiveDict(options | (CHANNEL if source == "channel" else {})))
    reader = made.streamReader(made.schema())
    start = reader.initialOffset()
    end = next_offset(reader, start)

    def read(column, *filters):
        query = {"columns": [column], "filters": filters, "parallelism": 2}
        tasks = reader.partitions({"adapterQuery": query, "offset": start}, end)
        return [row for task in tasks for batch in reader.read(task) for row in batch.to_pylist()]

    assert read("n", [">", ["n"], "1"]) == [{"n": 2}]
    assert read("name", ["<", ["load"], "0.5"]) == [{"name": "n0"}]
    assert read("load") == [{"load": 0}, {"load": 0.5}, {"load": 1}]


@pytest.mark.more
def test_a_lenient_stream_reads_the_rows_that_its_query_refuses(on, tmp_path):
    """Otherwise its count of bad records would lack some."""
    deliver("channel", tmp_path / "in", range(6))
    rows, query = run(load(on, "channel", tmp_path / "in", mode="DROPMALFORMED").where("n = 1"), tmp_path / "state")
    assert (rows, query.lastProgress.numInputRows) == ([(1, "n1", 0.5)], 6)


@pytest.mark.more
def test_an_observation_counts_the_rows_before_a_filter(on, tmp_path):
    deliver("files", tmp_path / "in", range(6))
    frame = on.readStream.format("pbio").schema("n LONG").load(str(tmp_path / "in"))
    rows, query = run(frame.observe("input", sf.count("*").alias("rows")).where("n = 1"), tmp_path / "state")
    assert (rows, query.lastProgress.observedMetrics["input"].rows) == ([(1,)], 6)


@pytest.mark.more
def test_a_stream_is_pruned_by_its_partition_columns(on, tmp_path):
    for day in (1, 2):
        deliver("files", tmp_path / f"day={day}", [day, 10 + day])
    frame = on.readStream.format("pbio").schema("n LONG, name STRING, day INT").load(str(tmp_path))
    assert run(frame.where("day = 2").select("day"), tmp_path / "_state")[0] == [(2,), (2,)]


@pytest.mark.more
def test_a_stream_of_bp5_is_pruned(on, tmp_path):
    make(tmp_path / "run.bp", [{"a": n, "b": 2 * n, "c": 3 * n} for n in range(4)])
    frame = on.readStream.format("bp5").load(str(tmp_path / "run.bp"), schemaInference=True, columns="c,a")
    rows, query = run(frame.where("a > 1").select("a"), tmp_path / "state")
    assert (frame.columns, rows, query.lastProgress.numInputRows) == (["c", "a"], [(2,), (3,)], 2)


@pytest.mark.more
def test_a_schema_must_have_the_columns_of_the_option(spark, tmp_path):
    deliver("files", tmp_path / "in", [1])
    reader = spark.readStream.format("pbio").schema("name STRING")
    assert run(reader.load(str(tmp_path / "in"), columns="name"), tmp_path / "a")[0] == [("n1",)]
    with pytest.raises(StreamingQueryException, match="PBIO_BAD_OPTION"):
        run(reader.load(str(tmp_path / "in"), columns="n"), tmp_path / "b")


PLAN = """
import sys
from pyspark.sql.datasource import CaseInsensitiveDict
from pbio_spark.spark.compat import VERSION, ReadAllAvailable
from pbio_spark.spark.datasource import PbioDataSource

options = {"path": sys.argv[1], "channel": "c", "startingOffsets": "earliest", "predicate": "n > 1 AND name <> 'n'"}
source = PbioDataSource(CaseInsensitiveDict(options))
reader = source.streamReader(source.schema())
start = reader.initialOffset()
end = reader.latestOffset(start, ReadAllAvailable()) if VERSION >= (4, 2) else reader.latestOffset()
print(len(reader.partitions(start, end)), "pandas" in sys.modules)
"""


@pytest.mark.more
def test_planning_with_a_predicate_does_not_import_pandas(tmp_path):
    """Each query plans in a new process, and its first batch would wait for that."""
    deliver("channel", tmp_path / "in", range(3))
    assert subprocess.check_output([sys.executable, "-c", PLAN, tmp_path / "in"], text=True) == "1 False\n"

"""What Spark's Python processes load for a small job. Each step runs in a new process, and gets pickles as in Spark."""

import os
import subprocess
import sys

import pyarrow as pa
import pytest

import pbio_spark as pbio

pytestmark = pytest.mark.more

NEVER = {"pandas", "networkx", "fsspec", "pint"}
COMPILER = {"numba", "llvmlite"}
PRELUDE = """
import pathlib, sys
from pyspark import TaskContext, cloudpickle
from pyspark.sql.datasource import CaseInsensitiveDict
from pyspark_pbio import DefaultSource
def source(**options): return DefaultSource(CaseInsensitiveDict(options))
def send(name, value): pathlib.Path(name).write_bytes(cloudpickle.dumps(value))
def receive(name): return cloudpickle.loads(pathlib.Path(name).read_bytes())
"""
PLAN_BATCH = """
files = source(path="*.ffs", readerFormat="sensor@1")
reader = files.reader(files.schema())
send("tasks", (reader, reader.partitions()))
"""
PLAN_STREAM = """
files = source(path="*.ffs", readerFormat="sensor@1")
schema = files.schema()
reader = files.streamReader(schema)
if {is_bounded}:
    reader.prepareForTriggerAvailableNow()
start = reader.initialOffset()
end = reader.latestOffset(start, reader.getDefaultReadLimit())
send("tasks", (files.streamReader(schema), reader.partitions(start, end)))
"""
READ = """
reader, partitions = receive("tasks")
batches = [batch for partition in partitions for batch in reader.read(partition)]
assert {temp for batch in batches for temp in batch["temp"].to_pylist()} == {212, 68}
"""
MAKE_SINK = """
writer = source(path="events", channel="sensors").streamWriter(source(path="2.ffs").schema(), False)
"""
WRITE = """
context = TaskContext._getOrCreate()
context._partitionId = 0
context._localProperties = {"sql.streaming.queryId": "query"}
import pbio_spark as pbio
send("message", receive("writer").write(pbio.read_batches("2.ffs", readerFormat="sensor@2")))
"""


@pytest.fixture
def version(tmp_path):
    """The second version of two files in the test's folder."""
    old = {"sensor": {"rh": "float64", "temp": {"type": "float64", "units": "degF"}}}
    new = {"sensor": {"humidity": "float64", "temp": {"type": "float64", "units": "degC"}}}
    evolved = pbio.evolve(old, new, changes={"rh": "humidity"})
    with pbio.open_writer(tmp_path / "1.ffs", old) as writer:
        writer.write({"rh": 0.5, "temp": 212.0})
    with pbio.open_writer(tmp_path / "2.ffs", evolved) as writer:
        writer.write({"humidity": 0.75, "temp": 20.0})
    return evolved


def loaded_by(step, folder, *, has_cache=False):
    command = [sys.executable, "-c", f"{PRELUDE}{step}\nprint(*sys.modules)"]
    environment = os.environ | ({} if has_cache else {"ECODE_CACHE_DIR": ""})
    return set(subprocess.check_output(command, cwd=folder, env=environment, text=True).split())


@pytest.mark.parametrize(
    "plan",
    [PLAN_BATCH, pytest.param(PLAN_STREAM.format(is_bounded=True), marks=pytest.mark.triggers)],
    ids=["batch", "availableNow"],
)
def test_nobody_compiles_for_a_tiny_read(tmp_path, version, plan):
    assert loaded_by(plan, tmp_path) & (NEVER | COMPILER) == set()
    assert loaded_by(READ, tmp_path) & (NEVER | COMPILER | {"lark", "pbio_spark.channels"}) == set()


@pytest.mark.parametrize(
    ("plan", "rows"),
    [(PLAN_BATCH, 1000), pytest.param(PLAN_STREAM.format(is_bounded=False), 1, marks=pytest.mark.triggers)],
    ids=["batch", "stream"],
)
def test_tasks_of_larger_reads_and_lasting_streams_get_machine_code(tmp_path, version, plan, rows):
    with pbio.open_writer(tmp_path / "3.ffs", version) as writer:
        writer.write(pa.table({"humidity": [0.5] * rows, "temp": [20.0] * rows}))
    assert loaded_by(plan, tmp_path, has_cache=True) & NEVER == set()
    assert loaded_by(READ, tmp_path) & (NEVER | COMPILER) == {"llvmlite"}


def test_a_sink_plans_writes_and_commits_without_needless_libraries(tmp_path, version):
    pbio.ChannelSpace.create(tmp_path / "events").create_channel("sensors", version)
    assert loaded_by(MAKE_SINK + "send('writer', writer)", tmp_path, has_cache=True) & NEVER == set()
    assert loaded_by(WRITE, tmp_path) & (NEVER | {"numba"}) == set()
    assert loaded_by(MAKE_SINK + "writer.commit([receive('message')], 0)", tmp_path, has_cache=True) & NEVER == set()
    assert pbio.read_arrow(tmp_path / "events", channel="sensors", readerFormat=version)["temp"].to_pylist() == [20]

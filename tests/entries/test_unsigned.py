"""A value beyond a reader's unsigned field is delivered with a warning, and stops only a job with `strict=all`."""

import json

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.engine.reading import batches
from pbio_spark.engine.reading.binary import ValueReader
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats.store import FolderStore
from pbio_spark.versioning.catalogue import Catalogue
from tests.entries import entries
from tests.entries.inputs import Input

CODE = "PBIO_VALUE_BEYOND_TYPE"
NARROW = {"count": {"n": "uint8"}}
WIDE = pbio.evolve(NARROW, {"count": {"n": "uint16"}}, changes={})


def store(folder, type_, *rows):
    with pbio.open_writer(folder / "a.ffs", type_) as writer:
        for row in rows:
            writer.write(row)
    return folder / "a.ffs"


def from_file(folder, old, new, row):
    return pbio.read_arrow(store(folder, new, row, row), readerFormat=old, maxBatchBytes=1).to_pylist()[0]


def from_channel(folder, old, new, row):
    space = pbio.ChannelSpace.create(folder)
    space.create_channel("c", old)
    space.create_channel("c", new, exist_ok=True).submit(row)
    return pbio.read_arrow(folder, channel="c", readerFormat=old).to_pylist()[0]


def from_subscription(folder, old, new, row, *, live=False):
    space = pbio.ChannelSpace.create(folder)
    with space.create_channel("c", old, live=live).subscribe() as subscription:
        space.create_channel("c", new, live=live, exist_ok=True).submit(row)
        return next(iter(subscription.events(timeout=30))).values


def from_live_channel(*arguments):
    return from_subscription(*arguments, live=True)


def from_kafka(folder, old, new, row):
    return pbio.PbioDeserializer(folder, old)(pbio.PbioSerializer(new, folder)(row))


@pytest.mark.more
@pytest.mark.parametrize("read", [from_file, from_channel, from_subscription, from_live_channel, from_kafka])
@pytest.mark.parametrize(
    ("narrow", "wide", "fitting", "beyond"),
    [
        (pa.uint8(), pa.uint16(), 255, 300),
        (pa.uint32(), pa.int64(), 0, -5),
        (pa.uint64(), pa.int64(), None, -1),
        (pa.list_(pa.struct({"a": "uint8"})), pa.list_(pa.struct({"a": "int16"})), [], [{"a": 1}, {"a": 256}]),
        (pa.map_("string", "uint8"), pa.map_("string", "int16"), {"a": 1}, {"a": -1}),
    ],
)
def test_a_value_beyond_the_type_is_a_doubt(tmp_path_factory, monkeypatch, caplog, read, narrow, wide, fitting, beyond):
    old = pbio.Format.of(pa.schema({"n": narrow}))
    new = pbio.evolve(old, pa.schema({"n": wide}), changes={})

    def deliver(value, strict):
        monkeypatch.setenv("PBIO_STRICT", strict)
        delivered = read(tmp_path_factory.mktemp("data"), old, new, {"n": value})["n"]
        return dict(delivered) if isinstance(value, dict) else delivered

    assert deliver(fitting, "all") == fitting
    assert deliver(beyond, "false") == beyond
    assert caplog.text.count(CODE) == 1
    with pytest.raises(pbio.PbioError, match=CODE):
        deliver(beyond, "all")


@pytest.mark.more
@pytest.mark.usefixtures("spark")  # so that the worker that has the session runs them
@pytest.mark.parametrize(
    "entry",
    [
        *entries.IN_SPARK,
        *(entries.read_batches, entries.scan_by_polars, entries.write, entries.pbio_cat, entries.pbio_convert),
    ],
)
def test_each_entry_stops_under_strict_all(tmp_path_factory, monkeypatch, request, entry):
    store(folder := tmp_path_factory.mktemp("data"), WIDE, {"n": 300})
    options = {"readerFormat": json.dumps(NARROW)}
    if entry in entries.COMMANDS:
        monkeypatch.setenv("PBIO_STRICT", "all")
    else:
        options["strict"] = "all"
    with pytest.raises(Exception, match=CODE):
        entry(entries.Read(Input(None, "", options=options, records=[(WIDE, {"n": 300})]), folder, request))


@pytest.mark.parametrize(
    ("sender", "row", "options"),
    [
        ({"count": {"n": "int16"}}, {"n": 300}, {"fieldAliases": {"m": "n"}}),
        (pbio.evolve(NARROW, {"count": {"m": "int16"}}, changes={"n": "m"}), {"m": 300}, {}),
        (pbio.evolve(NARROW, {"count": {"m": "uint8"}}, changes={"n": "m * 2"}), {"m": 150}, {}),
        (WIDE, {"n": 300}, {"mode": "DROPMALFORMED"}),
    ],
)
def test_no_route_hides_the_value(tmp_path, sender, row, options):
    with pytest.raises(pbio.PbioError, match=CODE):
        pbio.read_arrow(store(tmp_path, sender, row), readerFormat=NARROW, strict="all", **options)


def test_rows_and_columns_that_are_not_selected_raise_nothing(tmp_path):
    file = store(tmp_path, {"count": {"n": "int16", "id": "int8"}}, {"n": 1, "id": 1}, {"n": 300, "id": 2})
    options = {"readerFormat": {"count": {"n": "uint8", "id": "int8"}}, "strict": "all"}
    assert pbio.read_arrow(file, predicate="id = 1", **options).num_rows == 1
    assert pbio.read_arrow(file, columns=["id"], predicate="n > 0", **options).num_rows == 2


def test_values_that_always_fit_are_not_looked_at(tmp_path, monkeypatch):
    monkeypatch.delattr(batches, "check_batch")
    renamed = pbio.evolve(NARROW, {"count": {"m": "uint8"}}, changes={"n": "m"})
    assert from_file(tmp_path, NARROW, renamed, {"m": 255}) == {"n": 255}
    assert from_file(tmp_path, WIDE, NARROW, {"n": 255}) == {"n": 255}


def test_a_format_that_only_a_task_finds_is_checked(tmp_path):
    pbio.PbioSerializer(NARROW, tmp_path)({"n": 1})
    request = ReadRequest.of_type(narrow := pbio.Format.of(NARROW), strict="all")
    plan = ReadPlanner(request, Catalogue([narrow], FolderStore(str(tmp_path)))).plan(InputSummary([narrow]))
    with pytest.raises(pbio.PbioError, match=CODE):
        ValueReader(plan).read(pa.array([pbio.PbioSerializer(WIDE, tmp_path)({"n": 300})]))

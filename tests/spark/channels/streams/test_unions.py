"""Channels whose types give a field two meanings are read in one, and never change it in silence."""

import re

import pyarrow as pa
import pytest
from pyspark.sql.types import StructType

import pbio_spark as pbio
from tests.spark.channels.query import Query, columns
from tests.spark.channels.streams.published import EARLIEST


def in_unit(unit):
    return {"node": {"host": "string", "load": {"type": "float64", "units": unit}}}


FRACTION = {"node": {"host": "string", "load": "float64"}}
PERCENT = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 100.0"})
SCALES = FRACTION, PERCENT
UNITS = in_unit("m"), pbio.evolve(in_unit("m"), in_unit("cm"), changes={})
LOADS = columns(("load", pa.float64()))
NO_TESTS = '{ return input.host != "test"; }'
BOTH = {"channels": "old,new", **EARLIEST}

either_kind = pytest.mark.parametrize("versions", [SCALES, UNITS], ids=["scales", "units"])
either_order = pytest.mark.parametrize("channels", ["old,new", "new,old"])


def create(space, versions=SCALES):
    return space.create_channel("old", versions[0]), space.create_channel("new", versions[1])


def send(*channels, host="a"):
    for channel in channels:
        channel.submit({"host": host, "load": 0.5 if channel.name == "old" else 50.0})


def loads(query):
    return [row["load"] for row in query.batch()]


def read(space, **options):
    return pbio.read_arrow(space.root, **BOTH, **options)["load"].to_pylist()


def unbound(offset):
    """An offset as release 1.3.0 wrote it."""
    offset = {key: value for key, value in offset.items() if key not in ("readerFormats", "units")}
    return offset | {"began": unbound(offset["began"])} if "began" in offset else offset


def start_named(space, **options):
    return Query(space, readerFormat="node@1", **BOTH | options)


def checkpoint(space):
    return unbound(start_named(space).end())


@pytest.mark.more
@either_kind
def test_an_idle_channel_of_another_meaning_is_refused_with_a_hint_that_gives_each(space, versions):
    send(create(space, versions)[1])
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS") as caught:
        read(space, strict=False)
    named = re.findall(r'readerFormat="(\w+)"', caught.value.hint)
    assert [read(space, readerFormat=key) for key in named] == [[0.5], [50.0]]
    assert len(pbio.read_arrow(space.root, columns=["host"], **BOTH)) == 1


def test_a_stated_unit_or_a_tag_says_which_meaning(space):
    send(*create(space, UNITS))
    stated = StructType().add("load", "double", metadata={"units": "cm"})
    assert loads(Query(space, schema=stated, **BOTH)) == [50.0, 50.0]
    assert read(space, schema=pbio.read_arrow(space.root, channel="new", readerFormat="node@2").schema) == [50.0, 50.0]


@pytest.mark.more
@either_kind
@either_order
def test_a_filter_works_unless_the_query_uses_the_field(space, versions, channels):
    both = create(space, versions)
    send(*both)
    send(*both, host="test")
    options = {"channels": channels, "filter": NO_TESTS, "columns": ["host"]}
    assert pbio.read_arrow(space.root, **options).to_pydict() == {"host": ["a", "a"]}
    assert len(pbio.read_arrow(space.root, metadataColumn="meta", mode="PERMISSIVE", **options)) == 2
    for use in ({"columns": ["load"]}, {"predicate": "load > 1"}, {"filter": "{ return input.load > 1; }"}):
        with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
            pbio.read_arrow(space.root, **options | use)


def test_a_stored_binding_stands(space):
    old, new = create(space)
    offset = checkpoint(space) | {"unionVersions": {old.info.format: ["host", "load"]}}
    for _ in range(2):
        send(new)
        query = Query(space, offset, **BOTH)
        assert loads(query) == [0.5]
        offset = query.offset


@either_order
def test_an_unbound_stream_goes_on_if_its_scale_stays(space, channels):
    old, new = create(space)
    send(old)
    offset = checkpoint(space)
    send(old, new)
    assert loads(Query(space, offset, channels=channels)) == [0.5, 0.5]


@pytest.mark.more
@either_order
def test_an_unbound_stream_keeps_its_scale_or_stops_with_a_hint_that_does(space, channels):
    old, new = create(space)
    send(new)
    offset = checkpoint(space)
    send(old, new)
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE") as caught:
        Query(space, offset, channels=channels).end()
    kept = re.search(r"readerFormat=(\w+)", caught.value.hint)[1]
    assert loads(Query(space, offset, channels=channels, readerFormat=kept)) == [50.0, 50.0]
    for _ in range(2):
        query = Query(space, offset, LOADS, channels=channels)
        assert loads(query) == [50.0, 50.0]
        offset = query.offset
        send(old, new)


def test_events_before_the_start_of_an_unbound_stream_do_not_count(space):
    old, new = create(space)
    send(old)
    query = start_named(space, startingOffsets="latest")
    send(new)
    offset = unbound(query.end())
    send(new)
    assert loads(Query(space, offset, LOADS, **BOTH)) == [50.0]


def test_the_first_batch_of_an_unbound_stream_is_repeated_in_its_scale(space):
    send(create(space)[1])
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS"):
        Query(space, schema=LOADS, **BOTH)
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED"):
        Query(space, schema=LOADS, readerFormat="node@1", **BOTH).tasks(checkpoint(space))
    assert Query(space, schema=LOADS, readerFormat="node@2", **BOTH).tasks(checkpoint(space)) == [[{"load": 50.0}]]


@pytest.mark.parametrize(("channels", "load"), [("old,new", 0.5), ("new,old", 50.0)])
def test_the_schema_of_an_unbound_stream_keeps_the_unit_of_its_first_channel(space, channels, load):
    old, new = create(space, UNITS)
    send(new)
    offset = checkpoint(space)
    send(old, new)
    assert loads(Query(space, offset, LOADS, channels=channels)) == [load, load]


def test_an_unbound_stream_that_has_mixed_scales_goes_on_once_it_names_one(space):
    both = create(space)
    send(*both)
    offset = checkpoint(space)
    send(*both)
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS"):
        Query(space, offset, **BOTH).batch()
    assert loads(Query(space, offset, readerFormat="node@1", **BOTH)) == [0.5, 0.5]


@pytest.mark.more
@either_kind
@either_order
def test_an_unbound_stream_with_a_filter_goes_on_until_another_scale_comes(space, versions, channels):
    old, new = create(space, versions)
    send(old)
    query = Query(space, checkpoint(space), LOADS, channels=channels, filter=NO_TESTS)
    send(old)
    assert loads(query) == [0.5]
    send(new)
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        query.batch()


def test_spark_counts_and_selects_with_a_filter_beside_the_field(spark, space):
    both = create(space, UNITS)
    send(*both)
    send(*both, host="test")
    frame = spark.read.format("pbio").options(filter=NO_TESTS, columns="host", **BOTH).load(space.root)
    assert (frame.count(), [row.host for row in frame.collect()]) == (2, ["a", "a"])

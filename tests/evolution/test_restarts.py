"""A restart that gives a column other values is an error, over files and channels alike."""

import json
from itertools import count, product

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.test_read_doubts import KM, M, versions_in
from tests.evolution.test_rules import fill, typed, unit
from tests.spark.channels.query import Query, columns

PLAIN = typed(x="float64")
HISTORIES = {"units": (KM, M), "a step": (PLAIN, pbio.evolve(PLAIN, PLAIN, changes={"x": "x / 1000.0"}))}
SCHEMA = {"schema": columns(("id", pa.int32()), ("x", pa.float64()))}
NAMED = [SCHEMA, {"readerFormat": "m@1"}, {"readerFormat": "m@2"}, SCHEMA | {"readerFormat": "m@2"}]
WITH_UNITS = [{"readerFormat": json.dumps(typed(x=unit(name)))} for name in ("km", "m")]


@pytest.mark.more
@pytest.mark.parametrize("is_repeated", [False, True], ids=["next batch", "repeated batch"])
@pytest.mark.parametrize("history", HISTORIES)
@pytest.mark.parametrize("source", ["channel", "folder"])
def test_a_restart_is_refused_if_it_changes_the_values(tmp_path, source, history, is_repeated):
    old, new = HISTORIES[history]
    if source == "channel":
        space = pbio.ChannelSpace.create(tmp_path)
        space.create_channel("c", old)
        channel = space.evolve_channel("c", new)

    ids = count(1)

    def send():
        if source == "channel":
            channel.submit({"id": next(ids), "x": 3000.0})
        else:
            fill(tmp_path, (new, {"x": 3000.0}))

    where = {"channel": "c", "startingOffsets": "earliest"} if source == "channel" else {}
    ways = [where | way for way in NAMED + WITH_UNITS * (history == "units")]
    if source == "folder":
        fill(tmp_path, (old, {"x": 3.0}))
    send()
    queries = [Query(tmp_path, **way) for way in ways]
    firsts = [(query.batch()[-1]["x"], query) for query in queries]
    send()
    for (before, query), (value, way) in product(firsts, zip((first for first, _ in firsts), ways, strict=True)):
        end = query.end()

        def restart(query=query, end=end, **options):
            restarted = Query(tmp_path, query.offset, **options)
            return (restarted.tasks(end)[0] if is_repeated else restarted.batch())[-1]["x"]

        try:
            after = restart(**way, strict="false")
        except pbio.PbioError as error:
            refusal = error
        else:
            assert after == before, (query.offset, way)
            continue
        assert refusal.code == "PBIO_MEANING_CHANGED"
        assert value != before, (query.offset, way)
        for kept in versions_in(refusal.hint):
            assert restart(**where, readerFormat=kept) == before


def test_a_stored_schema_does_not_take_over_another_unit_from_a_channel(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", M).submit({"id": 0, "x": 3000.0})
    query = Query(space, channel="c", startingOffsets="earliest", **WITH_UNITS[0])
    assert query.batch() == [{"id": 0, "x": 3.0}]
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        Query(space, query.offset, channel="c", schemaLocation=str(tmp_path / "schema")).batch()


def test_only_the_step_that_rescales_stops_a_restart(tmp_path):
    first = pa.schema([("id", pa.int32()), ("x", pa.float64())])
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("c", first)
    second = pbio.evolve(space.channel("c").format, first.append(pa.field("note", pa.string())), changes={})
    space.evolve_channel("c", second)
    channel = space.evolve_channel("c", pbio.evolve(second, second.record, changes={"x": "x / 1000.0"}))

    def restart(offset, version):
        channel.submit([{"id": 0, "x": 3.0, "note": None}, {"id": 1, "x": None, "note": "n"}])
        name = f"{second.name}@{version}"
        query = Query(space, offset, channel="c", startingOffsets="earliest", readerFormat=name)
        return [row["x"] for row in query.batch()], query.offset

    values, offset = restart(None, 1)
    assert values == [0.003, None]
    values, offset = restart(offset, 2)
    assert values == [0.003, None]
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED") as caught:
        restart(offset, 3)
    assert caught.value.field == "$.x"


def test_units_are_compared_if_the_earlier_reader_format_is_not_at_hand(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    channel = space.create_channel("c", M)
    channel.submit({"id": 0, "x": 3000.0})
    query = Query(space, channel="c", startingOffsets="earliest", readerFormat="m@2")
    query.batch()
    offset = query.offset | {"readerFormats": {"elsewhere@1": "02" + "ab" * 11}}
    channel.submit({"id": 1, "x": 3000.0})
    assert Query(space, offset, channel="c", **WITH_UNITS[1]).batch() == [{"id": 1, "x": 3000.0}]
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED"):
        Query(space, offset, channel="c", **WITH_UNITS[0]).batch()


def test_a_restart_warns_of_an_inferred_column_that_has_become_wider(tmp_path, caplog):
    fill(tmp_path, (typed(x="int32"), {"x": 1}))
    query = Query(tmp_path, schemaInference="true")
    query.batch()
    fill(tmp_path, (typed(x="int64"), {"x": 2**40}))
    assert Query(tmp_path, query.offset, schemaInference="true").batch()[0]["x"] == 2**40
    assert "'x' has changed its type from int32 to int64" in caplog.text

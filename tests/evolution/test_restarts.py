"""A restart that gives a column other values is a doubt, over files and channels alike."""

import json
from itertools import product

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.test_read_doubts import KM, M, codes, versions_in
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
def test_a_restart_is_in_doubt_if_it_changes_the_values(tmp_path, caplog, source, history, is_repeated):
    old, new = HISTORIES[history]
    if source == "channel":
        space = pbio.ChannelSpace.create(tmp_path)
        space.create_channel("c", old)
        channel = space.evolve_channel("c", new)

    def send():
        channel.submit({"id": 0, "x": 3000.0}) if source == "channel" else fill(tmp_path, (new, {"x": 3000.0}))

    where = {"channel": "c", "startingOffsets": "earliest"} if source == "channel" else {}
    ways = [where | way for way in NAMED + WITH_UNITS * (history == "units")]
    if source == "folder":
        fill(tmp_path, (old, {"x": 3.0}))
    send()
    queries = [Query(tmp_path, **way) for way in ways]
    firsts = [(query.batch()[-1]["x"], query) for query in queries]
    send()
    for (before, query), way in product(firsts, ways):
        end = query.end()

        def restart(query=query, end=end, **options):
            restarted = Query(tmp_path, query.offset, **options)
            return (restarted.tasks(end)[0] if is_repeated else restarted.batch())[-1]["x"]

        caplog.clear()
        has_changed = restart(**way) != before
        is_in_doubt = "PBIO_MEANING_CHANGED" in codes(caplog)
        # A folder's stream that drops `readerFormat` keeps its units, but is bound to the first version again.
        may_be_false = (source, history, way) == ("folder", "units", SCHEMA)
        assert is_in_doubt == has_changed or (is_in_doubt and may_be_false), (query.offset, way)
        if has_changed:
            with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED") as caught:
                restart(**way, strict="true")
            for kept in versions_in(caught.value.hint):
                assert restart(**where, readerFormat=kept, strict="true") == before


def test_a_stored_schema_does_not_take_over_another_unit_from_a_channel(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    space.create_channel("c", M).submit({"id": 0, "x": 3000.0})
    query = Query(space, channel="c", startingOffsets="earliest", **WITH_UNITS[0])
    assert query.batch() == [{"id": 0, "x": 3.0}]
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_MERGE"):
        Query(space, query.offset, channel="c", schemaLocation=str(tmp_path / "schema")).batch()


def test_only_the_step_that_rescales_puts_a_restart_in_doubt(tmp_path):
    first = pa.schema([("id", pa.int32()), ("x", pa.float64())])
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("c", first)
    second = pbio.evolve(space.channel("c").format, first.append(pa.field("note", pa.string())), changes={})
    space.evolve_channel("c", second)
    channel = space.evolve_channel("c", pbio.evolve(second, second.record, changes={"x": "x / 1000.0"}))

    def restart(offset, version):
        channel.submit([{"id": 0, "x": 3.0, "note": None}, {"id": 1, "x": None, "note": "n"}])
        name = f"{second.name}@{version}"
        query = Query(space, offset, channel="c", startingOffsets="earliest", readerFormat=name, strict="true")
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
    assert Query(space, offset, channel="c", strict="true", **WITH_UNITS[1]).batch() == [{"id": 1, "x": 3000.0}]
    with pytest.raises(pbio.PbioError, match="PBIO_MEANING_CHANGED"):
        Query(space, offset, channel="c", strict="true", **WITH_UNITS[0]).batch()


def test_a_stream_of_an_earlier_release_warns_once_of_a_column_that_loses_decimals(tmp_path, caplog):
    gross = typed(x="decimal(10,2)")
    net = pbio.evolve(gross, typed(x="decimal(12,4)"), changes={"x": "round((long) x * 1.19 / 100)"})
    fill(tmp_path, (gross, {"x": 1}), (net, {"x": 1}))
    query = Query(tmp_path, schemaInference="true")
    query.batch()
    offset = {key: value for key, value in query.offset.items() if key != "columnTypes"}
    for _ in range(2):
        fill(tmp_path, (net, {"x": 2}))
        query = Query(tmp_path, offset, schemaInference="true")
        assert str(query.batch()[0]["x"]) == "2.38"
        offset = query.offset
    (warning,) = (text for text in caplog.messages if "changed its type" in text)
    assert warning.index("'x'") < warning.index("(12, 4)") < warning.index("(10, 2)")


def test_a_restart_warns_of_an_inferred_column_that_has_become_wider(tmp_path, caplog):
    fill(tmp_path, (typed(x="int32"), {"x": 1}))
    query = Query(tmp_path, schemaInference="true")
    query.batch()
    fill(tmp_path, (typed(x="int64"), {"x": 2**40}))
    assert Query(tmp_path, query.offset, schemaInference="true", strict="all").batch()[0]["x"] == 2**40
    assert "'x' has changed its type from int32 to int64" in caplog.text

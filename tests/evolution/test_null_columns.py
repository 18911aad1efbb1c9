"""A column is null in silence if a record lacks it. It is refused if the record has the value, or may have it."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.refusals import refused
from tests.evolution.test_rules import column, fill, typed
from tests.spark.channels.query import Query, columns

SINGLE = pbio.Format.of(typed(temp="int16", volts="int32"))
PROBES = typed(temp="int16[2]", volts="int32")
SEVERAL = pbio.evolve(SINGLE, PROBES, changes={"temp": "temp[0]"})
OLD_ROW, NEW_ROW = {"temp": 250, "volts": 1}, {"temp": [251, 252], "volts": 2}


def test_an_added_field_is_null_in_silence(tmp_path, caplog):
    wider = typed(temp="int16", volts="int32", cycles="int32")
    evolved = pbio.evolve(SINGLE, wider, changes={})
    fill(tmp_path, (SINGLE, OLD_ROW))
    readers = [
        {"readerFormat": evolved},
        {"readerFormat": wider},
        {"schema": pa.schema({"id": pa.int32(), "cycles": pa.int32()})},
    ]
    assert [column(tmp_path, "cycles", **options) for options in readers] == [[None]] * 3
    fill(tmp_path, (evolved, OLD_ROW | {"cycles": 7}))
    assert [column(tmp_path, "cycles", **options) for options in (*readers, {})] == [[None, 7]] * 4
    assert not caplog.text


def test_a_value_that_is_lost_on_the_way_stops_the_reads_that_select_it(tmp_path, caplog):
    fill(tmp_path, (SINGLE, OLD_ROW), (SEVERAL, NEW_ROW))
    assert refused("PBIO_UNFILLED", tmp_path, readerFormat=SEVERAL).field == "$.temp"
    assert column(tmp_path, "volts", readerFormat=SEVERAL, columns=["id", "volts"]) == [1, 2]
    assert column(tmp_path, "temp", readerFormat=SEVERAL, onUnfilled="ignore") == [None, [251, 252]]
    upgraded = {"from": "m@2", "to": "m@1", "changes": {"temp": "temp[0]"}, "upgrade": {"temp": "{temp, temp}"}}
    assert column(tmp_path, "temp", readerFormat=SEVERAL, transforms=[upgraded]) == [[250, 250], [251, 252]]
    assert not caplog.text
    assert column(tmp_path, "temp", readerFormat=SEVERAL, onUnfilled="warn") == [None, [251, 252]]
    assert len(caplog.messages) == 1


def test_a_value_is_lost_under_any_name(tmp_path):
    first = pbio.Format.of(typed(t="int16", volts="int32"))
    renamed = pbio.evolve(first, typed(temp="int16", volts="int32"), changes={"t": "temp"})
    several = pbio.evolve(renamed, PROBES, changes={"temp": "temp[0]"})
    last = pbio.evolve(several, typed(probes="int16[2]", volts="int32"), changes={"temp": "probes"})
    fill(tmp_path, (first, {"t": 250, "volts": 1}), (last, {"probes": [251, 252], "volts": 2}))
    assert refused("PBIO_UNFILLED", tmp_path, readerFormat=several).field == "$.temp"
    assert refused("PBIO_UNFILLED", tmp_path, readerFormat=several, fieldAliases={"x": "temp"}).field == "$.x"
    assert refused("PBIO_UNFILLED", tmp_path, readerFormat=last).field == "$.probes"
    assert column(tmp_path, "probes", readerFormat=last, onUnfilled="ignore") == [None, [251, 252]]


def test_a_reader_of_a_channel_with_a_similar_name_is_a_doubt(tmp_path):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("c", typed(rh="float64", volts="int32"))
    channel.submit({"id": 1, "rh": 0.5, "volts": 1})
    own = pbio.Format.of(typed(humidity="float64", volts="int32"))
    with pytest.raises(pbio.PbioError, match="PBIO_SPLIT_COLUMN"):
        pbio.read_arrow(tmp_path, channel="c", readerFormat=own)
    link = [{"changes": {"humidity": "rh"}}]
    assert column(tmp_path, "humidity", channel="c", readerFormat=own, transforms=link) == [0.5]
    with pytest.raises(pbio.PbioError, match="PBIO_SPLIT_COLUMN"):
        list(channel.subscribe({own: print}, start="earliest").events())
    (event,) = channel.subscribe({own: print}, start="earliest", on_unfilled="ignore").events()
    assert event.values == {"id": 1, "humidity": None, "volts": 1}


def test_only_an_upgrade_of_none_orders_the_loss(tmp_path, caplog):
    fill(tmp_path, (SINGLE, OLD_ROW))
    refused("PBIO_UNFILLED", tmp_path, readerFormat=pbio.evolve(SINGLE, PROBES, changes={"temp": None}))
    ordered = pbio.evolve(SINGLE, PROBES, changes={"temp": "temp[0]"}, upgrade={"temp": None})
    assert (column(tmp_path, "temp", readerFormat=ordered), caplog.text) == ([None], "")


def test_a_stream_stops_before_a_lost_value_and_again_after_a_restart(tmp_path):
    fill(tmp_path, (SEVERAL, NEW_ROW))
    query = Query(tmp_path, readerFormat="m@2")
    query.batch()
    fill(tmp_path, (SINGLE, OLD_ROW))
    for run in (query, Query(tmp_path, query.offset, readerFormat="m@2")):
        with pytest.raises(pbio.PbioError, match="PBIO_UNFILLED"):
            run.batch()
    restarted = Query(tmp_path, query.offset, readerFormat="m@2", onUnfilled="ignore")
    assert restarted.batch() == [{"id": 1, "temp": None, "volts": 1}]


def test_a_subscriber_is_silent_about_a_field_that_events_lack_and_stops_at_one_that_they_lose(tmp_path, caplog):
    channel = pbio.ChannelSpace.create(tmp_path).create_channel("c", SINGLE)
    channel.submit({"id": 0, **OLD_ROW})

    def receive(version, **options):
        events = []
        channel.subscribe({version: events.append}, start="earliest", **options).run()
        return [event.values for event in events]

    wider = pbio.evolve(SINGLE, typed(temp="int16", volts="int32", cycles="int32"), changes={})
    assert receive(wider) == [{"id": 0, **OLD_ROW, "cycles": None}]
    with pytest.raises(pbio.PbioError, match="PBIO_UNFILLED"):
        receive(SEVERAL)
    assert receive(SEVERAL, on_unfilled="ignore") == [{"id": 0, "temp": None, "volts": 1}]
    assert not caplog.text


FEE = typed(zone="string", fee="float64")
FEES = pa.schema({"id": pa.int32(), "fee": pa.float64()})


@pytest.mark.parametrize("has_old_file", [True, False])
@pytest.mark.parametrize(
    ("options", "name"),
    [
        ({"readerFormat": FEE}, "price"),
        ({"readerFormat": pbio.Format.of(FEE)}, "price"),
        ({"schema": FEES}, "total_fee"),
    ],
)
def test_a_rename_without_a_step_is_a_doubt_whichever_files_remain(tmp_path, options, name, has_old_file):
    fill(tmp_path, *[(FEE, {"zone": "A", "fee": 9.0})] * has_old_file)
    fill(tmp_path, (typed(zone="string", **{name: "float64"}), {"zone": "B", name: 4.0}))
    with pytest.raises(pbio.PbioError, match="PBIO_SPLIT_COLUMN") as caught:
        pbio.read_arrow(tmp_path, **options)
    entries = caught.value.hint.partition("transforms=")[2].partition("; ")[0]
    assert column(tmp_path, "fee", transforms=entries, **options) == [9.0] * has_old_file + [4.0]
    assert column(tmp_path, "fee", onUnfilled="ignore", **options) == [9.0] * has_old_file + [None]


def test_a_stream_with_a_schema_stops_at_a_rename_without_a_step(tmp_path):
    fill(tmp_path, (FEE, {"zone": "A", "fee": 9.0}))
    query = Query(tmp_path, schema=columns(("id", pa.int32()), ("fee", pa.float64())))
    assert query.batch() == [{"id": 0, "fee": 9.0}]
    fill(tmp_path, (typed(zone="string", price="float64"), {"zone": "B", "price": 4.0}))
    with pytest.raises(pbio.PbioError, match="PBIO_SPLIT_COLUMN"):
        query.batch()


def test_a_schema_with_both_names_has_no_doubt(tmp_path, caplog):
    fill(
        tmp_path, (FEE, {"zone": "A", "fee": 9.0}), (typed(zone="string", price="float64"), {"zone": "B", "price": 4.0})
    )
    assert column(tmp_path, "fee", schema=FEES.append(pa.field("price", pa.float64()))) == [9.0, None]
    assert not caplog.text

"""A handle decides once how its events are encoded. Later events give what they would give as the first."""

from __future__ import annotations

import copy
import dataclasses
import pickle
from datetime import UTC, datetime

import pyarrow as pa
import pytest

from pbio_spark import ChannelSpace, Format, Modulator, PbioError, evolve
from pbio_spark.channels.publish.encoding import Encoding
from pbio_spark.channels.publish.prepare import Preparer
from tests.channels.live.conftest import SAMPLE, numbers, sample

WHEN = datetime(2020, 1, 1, tzinfo=UTC)
LATER = {"sample": {"milli": "int64", "text": "string"}}
WIDER = {"sample": {"n": "int64", "text": "string", "more": "int8"}}


def table(*rows, **types):
    return pa.RecordBatch.from_pylist(list(rows), pa.schema(types) if types else None)


def not_utf8():
    return pa.record_batch({"n": [1], "text": pa.array([b"\xff"]).view(pa.string())})


def list_submissions():
    rows, large = [sample(n) for n in range(5)], [sample(n, 300_000) for n in range(9)]
    stamp = {"producer": "p", "sequence": 3, "event_time": WHEN}
    plain = [rows, table(*rows), table(*rows)[2:], pa.Table.from_batches([table(*rows)] * 2), rows[:1], table(rows[0])]
    plain += large, table(*large), table(*large[:2]), table(*rows, n=pa.int8(), text=pa.large_string())
    plain += (
        table(*rows).select(["text", "n"]),
        table(*rows).set_column(1, "text", pa.array(["a"] * 5).dictionary_encode()),
    )
    odd = [[], table(*rows)[:0], [*rows, {"n": 1}], [*rows, {"text": "x"}], [*rows, sample(2**63)], [*rows, "row"]]
    odd += table(*rows, {"n": None, "text": "x"}), table({"n": 1, "text": "a\0"}), table({"n": 1, "text": "é"})
    odd += table(sample(1) | {"more": 300}), not_utf8(), table({"n": 1.5, "text": "x"}), tuple(rows)
    wrong = [{"sequence": 1}, {"producer": "p", "sequence": 2**62 - 2}, {"producer": ""}, {"event_time": 3}]
    given = [{"format": SAMPLE}, {"format": "sample@1"}, {"format": Format.of(WIDER)}, {"delivery": "sync"}]
    return [
        *((events, keywords) for events in plain + odd for keywords in ({}, stamp)),
        *((events, keywords) for events in (*plain[:2], []) for keywords in wrong + given),
    ]


def play(root, caplog, setting):
    """What each submission returns or raises, and what the subscribers get of it."""
    space = ChannelSpace.create(root, strict="all" if setting == "strict" else None)
    live, seen, outcomes = space.create_channel("live", SAMPLE, live=True), [], []
    if setting == "evolved":
        space.evolve_channel(live, evolve(SAMPLE, LATER, changes={"n": "milli / 1000"}))
        live = space.channel("live")
    code = Modulator(filter="{ return input.n % 2; }") if setting == "derived" else None
    caplog.clear()
    with live.subscribe({Format.of(SAMPLE): seen.append}, modulator=code, mode="DROPMALFORMED"):
        for events, keywords in list_submissions():
            for _ in range(3):
                try:
                    outcomes.append(live.submit(events, **keywords))
                except PbioError as error:
                    outcomes.append(str(error))
    return outcomes, [dataclasses.replace(event, published=None) for event in seen], caplog.messages


@pytest.mark.more
@pytest.mark.parametrize("setting", ["plain", "strict", "evolved", "derived"])
def test_lists_and_tables_give_what_the_preparer_gives(tmp_path, monkeypatch, caplog, setting):
    by_lane = play(tmp_path / "lane", caplog, setting)
    monkeypatch.setattr(Encoding, "learn", lambda *_: None)
    assert by_lane == play(tmp_path / "preparer", caplog, setting)
    assert len(by_lane[1]) > 100


@pytest.mark.parametrize("events", [[sample(1), sample(2)], table(sample(1), sample(2))], ids=["list", "table"])
@pytest.mark.parametrize("keywords", [{}, {"producer": "p", "sequence": 0}, {"format": SAMPLE}], ids=str)
def test_only_the_first_list_or_table_is_prepared(live, monkeypatch, events, keywords):
    with live.subscribe() as mine:
        live.submit(events, **keywords)
        monkeypatch.setattr(Preparer, "prepare", lambda *_: pytest.fail("it is prepared again"))
        assert live.submit(events, **keywords).events == 2
        assert numbers(mine.events()) == [1, 2, 1, 2]


@pytest.mark.more
def test_a_table_with_other_units_is_not_taken_for_the_last_one(space):
    def in_unit(unit):
        return pa.record_batch([[1.0]], pa.schema([pa.field("depth", pa.float64(), metadata={"units": unit})]))

    probes = space.create_channel("probes", in_unit("m").schema, live=True)
    for _ in range(3):
        probes.submit(in_unit("m"))
    with pytest.raises(PbioError, match="ft"):
        probes.submit(in_unit("ft"))


def test_a_lane_follows_new_subscribers_new_versions_and_the_end_of_its_channel(space, live):
    batch = table(sample(1))
    for events in (sample(0), [sample(0)], batch) * 2:
        live.submit(events)
    with live.subscribe({Format.of(SAMPLE): None}) as mine:
        live.submit(batch)
        space.evolve_channel(live, evolve(SAMPLE, LATER, changes={"n": "milli / 1000"}))
        later = space.channel("live")
        for events in ({"milli": 2000, "text": "x"}, sample(3), [{"milli": 4000, "text": "x"}], [sample(5)]) * 2:
            later.submit(events)
        live.submit(batch)
        assert numbers(mine.events()) == [1, *[2, 3, 4, 5] * 2, 1]
    space.drop_channel(live)
    for events in (sample(0), [sample(0)], batch):
        with pytest.raises(PbioError, match="PBIO_UNKNOWN_CHANNEL"):
            live.submit(events)


def test_events_may_be_given_by_their_keyword(live):
    with live.subscribe() as mine:
        for n, name in enumerate(("events", "events", "Events")):
            live.submit(**{name: sample(n)})
        assert numbers(mine.events()) == [0, 1, 2]


def test_events_are_frozen_dataclasses(live):
    with live.subscribe() as mine:
        live.submit([sample(0), sample(1)])
        event = next(mine.events())
    assert event == copy.deepcopy(event) == pickle.loads(pickle.dumps(event)) == dataclasses.replace(event)
    assert dataclasses.asdict(event)["position"] == {"version": 0, "file": 0, "ordinal": 0}
    for frozen, name in ((event, "values"), (event.position, "ordinal")):
        with pytest.raises(dataclasses.FrozenInstanceError):
            setattr(frozen, name, 1)

"""Bad values, and code that fails at a source, cost only their events, and the subscriber gets an error."""

from __future__ import annotations

from pathlib import Path

import pyarrow as pa
import pytest
import zmq

from pbio_spark import ChannelSpace, Format, Modulator, NotDeliveredError, PbioError, evolve
from pbio_spark.channels.live import deriving
from tests.channels.live.conftest import SAMPLE, numbers, sample
from tests.channels.live.test_peers import MALFORMED
from tests.channels.spaces import everything

FRAGILE = "{ return 12 / input.n; }"
GONE = "PBIO_EVENTS_GONE"
SPOILING = """
from pbio_spark.channels.live import outlet
encode = outlet.encode
outlet.encode = lambda message: encode(message).replace(b"cafe", b"caf\\xe9")
"""
"""Sends text that is not UTF-8, as a source of release 1.8.0 does."""


def read(subscription, count):
    """The numbers of events, and the code of each error in its place, until so many are delivered or lost."""
    seen, delivered = [], 0
    while delivered + subscription.lost < count:
        try:
            for event in subscription.events(0.02):
                seen.append(event.values["n"])
                delivered += 1
        except PbioError as error:
            seen.append(error.code)
    return seen


def test_submit_refuses_text_that_is_not_utf8_and_sends_nothing_of_the_call(live):
    with live.subscribe() as mine:
        for _ in range(2):  # a table of a known schema takes another way
            live.submit(pa.table({"n": [0], "text": [b"fine"]}))
            with pytest.raises(PbioError, match="PBIO_BAD_VALUE"):
                live.submit(pa.table({"n": [1, 2], "text": [b"fine", b"caf\xe9"]}))
        assert (numbers(mine.events()), mine.lost) == ([0, 0], 0)


@pytest.mark.more
def test_text_that_is_not_utf8_costs_only_its_event(space, live, peer):
    source = peer()
    source(SPOILING + "rows = [{'n': n, 'text': 'cafe' if n == 1 else 'tea'} for n in range(3)]")
    with live.subscribe() as mine, live.subscribe(mode="DROPMALFORMED") as lenient:
        recording = space.record(live, "all")
        source("live.submit(rows); live.submit(rows); [live.submit(row) for row in rows]")
        assert read(mine, 9) == [0, "PBIO_BAD_STRING", 2] * 3
        assert numbers(lenient.events()) == [0, 2] * 3
    assert source("live.submit(rows, delivery='sync')") == "PBIO_NOT_DELIVERED"
    with pytest.raises(PbioError, match=rf"{GONE}.*utf-8"):
        recording.close()
    assert (numbers(everything(space.channel("all"))), recording.subscription.lost) == ([0, 2] * 4, 4)


@pytest.mark.parametrize("strict", [True, False])
def test_an_expelled_source_is_an_error(space, live, runtime, strict):
    channel = ChannelSpace.open(space.root, strict=strict).channel("live")
    with channel.subscribe() as mine, zmq.Context() as context, context.socket(zmq.DEALER) as rogue:
        rogue.linger, rogue.routing_id = 0, b"1-000000000000e"
        rogue.connect(f"ipc://{next(Path(runtime).glob('*.socket'))}")
        rogue.send_multipart(MALFORMED["short"](live))
        assert read(mine, 1) == [GONE]


@pytest.mark.parametrize("place", ["filter", "dequeue"])
def test_a_trap_at_the_source_is_a_gap_in_its_place(live, place):
    with live.subscribe(modulator=Modulator(**{place: FRAGILE})) as mine:
        for n in (1, 0, 0, 2, 0):
            live.submit(sample(n))
        assert read(mine, 5) == [1, GONE, 2, GONE]
    assert [(gap.size, "division by zero" in gap.reason) for gap in mine.gaps] == [(2, True), (1, True)]


@pytest.mark.more
def test_the_traps_of_another_process_are_gaps_also_further_down(space, live, peer):
    below = space.derive_channel("below", space.derive_channel("fragile", live, filter=FRAGILE), filter="{ return 1; }")
    with below.subscribe() as mine:
        peer()("[live.submit(sample(n % 3)) for n in range(300)]; live.submit([sample(n % 3) for n in range(30)])")
        seen = read(mine, 330)
    assert (seen[:300], mine.lost) == ([GONE, 1, 2] * 100, 110)
    assert all("division by zero" in gap.reason for gap in mine.gaps)


@pytest.mark.more
def test_code_that_a_source_has_suspended_is_an_error_for_a_later_subscriber(space, live, peer):
    fragile, source = space.derive_channel("fragile", live, filter=FRAGILE, max_traps=2), peer()
    with fragile.subscribe(fail_on_loss=False) as early:
        source("[live.submit(sample(n)) for n in (0, 0, 1)]")
        assert read(early, 3) == []
        with fragile.subscribe() as late:
            source("[live.submit(sample(1)) for _ in range(50)]; live.submit([sample(1)] * 50)")
            assert set(read(late, 100)) == {GONE}
    assert all(gap.reason.startswith("it has suspended the code: 2 events in a row") for gap in late.gaps)


def test_code_that_a_source_refuses_is_an_error_unless_losses_are_allowed(live):
    code = Modulator(filter="{ return clock() > 0; }", services=["clock"])
    with live.subscribe(modulator=code) as mine, live.subscribe(modulator=code, fail_on_loss=False) as lenient:
        live.submit([sample(1), sample(2)])
        with pytest.raises(PbioError, match=rf"{GONE}\] channel live: lost 2 events .*does not grant the service"):
            next(mine.events())
        assert (list(lenient.events()), lenient.lost) == ([], 2)


def test_a_derived_event_that_is_too_large_costs_only_itself(live, monkeypatch):
    monkeypatch.setattr(deriving, "LARGEST_EVENT", 1 << 20)
    with live.subscribe(modulator=Modulator(filter="{ return 1; }")) as mine:
        live.submit([sample(0), sample(1, 2 << 20), sample(2)])
        assert read(mine, 3) == [0, GONE, 2]


def test_a_loss_of_handlers_that_only_submit_calls_is_raised_once_by_run_or_close(live):
    for is_run in (True, False):
        seen = []
        mine = live.subscribe(
            lambda event, seen=seen: seen.append(event.values["n"]), modulator=Modulator(filter=FRAGILE)
        )
        for n in (1, 2, 0):
            live.submit(sample(n))
        with pytest.raises(PbioError, match=GONE):
            mine.run() if is_run else mine.close()
        mine.close()
        assert seen == [1, 2]


def test_a_recording_with_gaps_stores_the_rest_and_fails_at_its_end(space, live):
    fragile = space.derive_channel("fragile", live, filter=FRAGILE)
    recording = space.record(fragile, "kept")
    with space.record(fragile, "lenient", fail_on_loss=False):
        for n in (1, 0, 2):
            live.submit(sample(n))
    with pytest.raises(PbioError, match=r"division by zero[\s\S]*fail_on_loss=False"):
        recording.close()
    assert [numbers(everything(space.channel(name))) for name in ("kept", "lenient")] == [[1, 2]] * 2


def test_an_event_that_the_durable_channel_cannot_hold_costs_a_recording_only_itself(space, live):
    narrow = space.create_channel("narrow", {"sample": SAMPLE["sample"] | {"n": "int8"}})
    with space.record(live, narrow, fail_on_loss=False) as recording:
        with pytest.raises(NotDeliveredError):
            live.submit([sample(n) for n in (1, 300, 2, 3, 400)], producer="p", delivery="sync")
        live.submit(sample(4), producer="p", delivery="sync")
    assert [(event.values["n"], event.producer) for event in everything(narrow)] == [(n, "p") for n in (1, 2, 3, 4)]
    assert recording.subscription.lost == 2


def test_a_correction_of_a_step_reaches_the_recording(space):
    first, later = Format.of({"trip": {"km": "float64"}}), {"trip": {"m": "float64"}}
    live = space.create_channel("trips", first, live=True)
    space.evolve_channel(live, evolve(first, later, changes={"km": "m / 100"}))
    with space.record("trips", "kept"):
        space.evolve_channel(live, evolve(first, later, changes={"km": "m / 1000"})).submit({"m": 2000.0})
    with space.channel("kept").subscribe({first: None}, start="earliest") as old:
        assert [event.values for event in old.events()] == [{"km": 2.0}]


def test_close_raises_for_losses_and_not_for_what_a_handler_has_raised(live, caplog):
    def refuse(event):
        raise PbioError("PBIO_BAD_VALUE", "the handler's own")

    with live.subscribe(refuse):
        live.submit(sample(1))
    mine = live.subscribe(refuse, modulator=Modulator(filter=FRAGILE, max_traps=1))
    caplog.clear()
    for n in (1, 0, *[1] * 20):
        live.submit(sample(n))
    with pytest.raises(PbioError, match=rf"{GONE}[\s\S]*21 are lost in all"):
        mine.close()
    assert len(caplog.records) == 4  # the handler, the trap, the suspension and the first gap


def test_a_loss_does_not_replace_an_exception_that_is_under_way(space, live):
    def work():
        with fragile.subscribe(id), space.record(fragile, "kept"):
            live.submit(sample(0))
            raise KeyboardInterrupt

    fragile = space.derive_channel("fragile", live, filter=FRAGILE)
    with pytest.raises(KeyboardInterrupt):
        work()

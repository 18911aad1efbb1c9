"""Single events take no columns, and give what the batch path gives."""

from contextlib import ExitStack
from datetime import UTC, datetime
from random import Random

import pytest

import ecode
from pbio_spark import ChannelSpace, Modulator, PbioError, Source, evolve
from pbio_spark.channels.derive.single import SingleStep
from pbio_spark.channels.live import cursor
from pbio_spark.channels.live.deriving import LiveDeriver
from pbio_spark.channels.live.node import note_change
from pbio_spark.channels.live.rows import RowEventMaker
from pbio_spark.channels.live.sending import Sending
from tests import selection
from tests.channels.live.conftest import SAMPLE, numbers, sample
from tests.selection import LONG

WIDER = {"sample": {"extra": "int16", **SAMPLE["sample"]}}
TOTAL = {"total": {"n": "int64", "unwritten": "float32", "count": "int32", "ramp": "float64[count]", "mark": "char[2]"}}
THIRD = "{ static int k = 0; return k++ % 3 == 0; }"
SUM = """{
    int i;
    state.sum += input.n;
    output.n = state.sum / input.n;
    output.count = input.n * 10;
    for (i = 0; i < output.count; i++) output.ramp[i] = i / 2.0;
    output.mark[0] = input.n == 7 ? 255 : 65;
    return 1;
}"""
"""Traps for 0, and makes what is no text for 7."""
CHANGED = """#include <string.h>
{ static string last = ""; int is_new = strcmp(last, input.text) != 0; last = input.text; return is_new; }"""
CODES = {
    "third": ("root", {"filter": THIRD}),
    "sum": ("root", {"transform": SUM, "type": TOTAL, "state": {"sum": 0}}),
    "sum of third": ("third", {"transform": SUM, "type": TOTAL, "state": {"sum": 0}}),
    "changed": ("root", {"filter": CHANGED}),
    "above": ("root", {"filter": "{ return input.n > param.least; }", "parameters": {"least": 3}}),
    "also above": ("root", {"filter": "{ return input.n > param.least; }", "parameters": {"least": 3}}),
    "fragile": ("root", {"filter": "{ return 1 / (input.n / 3); }", "max_traps": 4}),
    "wide": ("root", {"transform": "{ output.n = -input.n; return 1; }", "type": {"wide": {"n": "uint64"}}}),
    "timed": ("root", {"filter": THIRD, "period": "{ return 0; }", "every": "1h"}),
    "queued": ("third", {"dequeue": THIRD}),
}


def play(space, seed, caplog, names):
    """All that the subscribers of a tree of derived channels get and are told."""
    chance, root = Random(seed), space.create_channel("root", SAMPLE, live=True)
    caplog.clear()
    with ExitStack() as stack:
        channels = [
            space.derive_channel(name, parent, **code) for name, (parent, code) in CODES.items() if name in names
        ]
        subscriptions = [stack.enter_context(channel.subscribe(fail_on_loss=False)) for channel in channels]
        root.submit(sample(4))
        for _ in range(150):
            rows = [sample(chance.randrange(9), chance.choice([1, 1, 2, 700])) for _ in range(3)]
            producer, luck = chance.choice([None, "a", "b"]), chance.randrange(20)
            if luck == 0 and "above" in names:
                space.set_parameters("above", {"least": chance.randrange(9)})
            elif luck == 1:
                note_change()
            elif luck < 4:
                root.submit(rows, producer=producer)
            elif luck < 6:
                root.submit(rows[0] | {"extra": 1}, format=WIDER, producer=producer)
            else:
                root.submit(
                    rows[0], producer=producer, event_time=datetime(2020, 1, luck, tzinfo=UTC) if luck < 9 else None
                )
        events = [
            [
                (repr(event.values), event.position, event.producer, event.event_time, event.derivation)
                for event in own.events()
            ]
            for own in subscriptions
        ]
        assert all(events)
        told = (message for message in caplog.messages if " of process " not in message)
        return events, [(own.refusals, own.lost) for own in subscriptions], sorted(told)


@pytest.mark.more
@pytest.mark.parametrize("seed", selection.sample(range(50 if LONG else 2), in_ci=1))
@pytest.mark.parametrize("names", [CODES, ["above"], ["fragile"]], ids=["a tree", "one filter", "one that traps"])
def test_derived_events_and_reports_are_those_of_the_batch_path(tmp_path, monkeypatch, caplog, seed, names):
    single = play(ChannelSpace.create(tmp_path / "single"), seed, caplog, names)
    monkeypatch.setattr(SingleStep, "run", lambda *_: None)
    monkeypatch.setattr(RowEventMaker, "_find_reader", lambda *_: None)
    assert single == play(ChannelSpace.create(tmp_path / "batch"), seed, caplog, names)


@pytest.fixture
def no_columns(monkeypatch):
    for owner, method in ((LiveDeriver, "derive"), (cursor.MessageDecoder, "decode")):
        monkeypatch.setattr(owner, method, lambda *_, **__: pytest.fail("the batch path was taken"))


@pytest.mark.usefixtures("no_columns")
@pytest.mark.parametrize(("name", "wanted"), [("third", [1, 4]), ("sum", [1, 1, 2, 2, 3]), ("changed", [1, 2, 4])])
def test_code_with_state_needs_no_columns(live, name, wanted):
    with live.subscribe(modulator=Modulator(**CODES[name][1])) as mine:
        for n in range(1, 6):
            live.submit(sample(n, 1 + n // 2))
        assert numbers(mine.events()) == wanted


def test_a_sole_filter_without_state_runs_as_a_built_in_function(live, monkeypatch):
    odd = Modulator(filter="{ return input.n % 2 && input.text[input.n] == 'x'; }")
    with live.subscribe(modulator=odd) as one, live.subscribe(modulator=odd) as other:
        live.submit(sample(0))
        monkeypatch.setattr(SingleStep, "run", lambda *_: pytest.fail("the general path was taken"))
        for n in (1, 2, 100_001, 100_002, 3):
            live.submit(sample(n, n + 1))
        assert numbers(one.events()) == numbers(other.events()) == [1, 100_001, 3]


def test_a_subscriber_gets_the_error_of_a_single_event_and_goes_on(live):
    with live.subscribe(filter="{ return 2 / input.n; }") as mine:
        for n in (0, 3, 1):
            live.submit(sample(n))
        with pytest.raises(PbioError, match="PBIO_TRAP"):
            next(mine.events())
        assert (numbers(mine.events()), mine.lost) == ([1], 1)


def test_a_sampled_service_is_asked_for_each_event(space, live):
    level = [0]
    source = Source(services=[ecode.service("long level()", lambda: level[0], is_sampled=True)])
    channel = ChannelSpace.open(space.root, source=source).channel("live")
    with live.subscribe(modulator=Modulator(filter="{ return level() % 2; }", services=["long level()"])) as mine:
        for level[0] in range(5):
            channel.submit(sample(level[0]))
        assert numbers(mine.events()) == [1, 3]


def test_a_state_may_not_outgrow_what_its_source_allows(space, live):
    channel = ChannelSpace.open(space.root, source=Source("small", max_state=100)).channel("live")
    with live.subscribe(modulator=Modulator(filter=CHANGED), fail_on_loss=False) as mine:
        for size in (1, 200):
            channel.submit(sample(size, size))
        assert numbers(mine.events()) == [1]
        assert "the source allows 100" in mine.refusals["small"]


def test_the_state_forgets_an_event_that_ctrl_c_keeps_from_being_sent(live, monkeypatch):
    def interrupted(*_):
        raise KeyboardInterrupt

    with live.subscribe(modulator=Modulator(filter=THIRD)) as mine:
        with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):  # noqa: PT012
            patch.setattr(Sending, "send", interrupted)
            live.submit(sample(0))
        for n in range(1, 5):
            live.submit(sample(n))
        assert numbers(mine.events()) == [1, 4]


@pytest.mark.more
@pytest.mark.usefixtures("no_columns")
def test_programs_of_two_versions_keep_their_units(space):
    fahrenheit, celsius = ({"reading": {"temp": {"type": "float64", "units": unit}}} for unit in ("degF", "degC"))
    old = space.create_channel("reading", fahrenheit, live=True)
    with old.subscribe() as before, old.subscribe(modulator=Modulator(filter="{ return input.temp > 100; }")) as alarm:
        new = space.evolve_channel("reading", evolve(fahrenheit, celsius, changes={}))
        with new.subscribe() as after:
            for channel, temp in ((old, 50.0), (new, 100.0), (old, 32.0)):
                channel.submit({"temp": temp})
            new.submit({"temp": 122.0}, format=fahrenheit)
            temps = [[round(event.values["temp"], 9) for event in own.events()] for own in (before, alarm, after)]
    assert temps == [[50, 212, 32, 122], [212, 122], [10, 100, 0, 50]]


@pytest.mark.more
@pytest.mark.parametrize(
    ("row", "options"),
    [
        (sample(1) | {"extra": 2}, {"format": WIDER}),
        (sample(2**63), {"format": {"sample": {"n": "uint64", "text": "string"}}}),
        ({"n": 1}, {"format": {"sample": {"n": "int64"}}}),
        (sample("one"), {"format": SAMPLE}),
        (sample(1), {"format": ["no type"]}),
        (sample(1), {"producer": "a", "sequence": 7, "event_time": datetime(2020, 1, 1, tzinfo=UTC)}),
        (sample(1), {"producer": "a", "sequence": -1}),
        (sample(1), {"sequence": 7}),
        (sample(1), {"event_time": "noon"}),
    ],
)
def test_a_row_is_sent_or_refused_as_a_list_of_it_is(live, row, options):
    def submit(events):
        try:
            live.submit(events, **options)
        except PbioError as error:
            return str(error)
        (event,) = mine.events()
        return event.values, event.producer, event.sequence, event.event_time

    with live.subscribe() as mine:
        assert submit(row) == submit([row])

"""The hints that a subscriber gets."""

from functools import partial

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.hints.following import Hint, evaluating

PLAIN = pbio.parse_record({"r": {"x": "float64"}})
MISSPELT = pbio.parse_record({"r": {"x": "float64", "xx": "*float64"}})
OTHER = pbio.parse_record({"s": {"y": "float64"}})
TIMES = pa.table({"x": [1.0, 2.0], "at": pa.array([2**62, 0], "timestamp[us]")})


def open_channel(type_=PLAIN, **options):
    return pbio.ChannelSpace.create("in", exist_ok=True).create_channel("c", type_, exist_ok=True, **options)


def to_arguments(text):
    return eval(f"dict({text})")


def values_of(subscription):
    return [event.values["x"] for event in subscription.events()]


def receive(text, handlers=None, **options):
    channel = pbio.ChannelSpace.open("in").channel("c")
    with channel.subscribe(handlers, start="earliest", **options | to_arguments(text)) as subscription:
        return values_of(subscription)


def recreate_channel():
    channel = open_channel()
    channel.subscribe(name="n").close()
    channel.submit({"x": 1})
    channel.space.drop_channel("c")
    open_channel().submit({"x": 2})


def receive_times(code, live=False):
    channel = open_channel(TIMES.schema, live=live)
    with channel.subscribe(**{} if live else {"start": "earliest"}) as subscription:
        channel.submit(TIMES, producer=None if live else "p", sequence=None if live else 0)
        return eval(code, {"subscription": subscription, "values_of": values_of})


def receive_live(handlers):
    channel = open_channel(live=True)
    with channel.subscribe(handlers) as subscription:
        channel.submit({"x": 1})
        return values_of(subscription)


def overflow(text):
    channel = open_channel(live=True)
    with channel.subscribe(capacity=1, max_wait=0.01, **to_arguments(text)) as subscription:
        channel.submit({"x": 1})
        with pytest.raises(pbio.PbioError):
            channel.submit({"x": 2}, delivery="sync")
        first = values_of(subscription)
        channel.submit({"x": 3})
        return first + values_of(subscription)


def handle(code):
    events = []
    handlers = eval(code, {"record": PLAIN, "handler": events.append})
    with open_channel().subscribe(handlers, start="earliest") as subscription:
        subscription.run()
    return [event.values["x"] for event in events]


def await_other_type(text):
    channel = open_channel()
    with channel.subscribe({OTHER: None}, **to_arguments(text)) as subscription:
        channel.submit({"y": 4}, format=pbio.evolve(PLAIN, OTHER, changes={"x": "y / 2"}))
        return [event.values for event in subscription.events()]


def submit_one():
    open_channel().submit({"x": 1})


HINTS = [
    Hint(partial(receive, name="n"), r"(\S+) continues with the new", [2], given=recreate_channel),
    Hint(receive, r"mode='\w+'", [2], given=lambda: open_channel(TIMES.schema).submit(TIMES)),
    Hint(
        receive_times, r"seek\(.*\)", [2], "values_of(subscription)", r"subscription.\g<0> or values_of(subscription)"
    ),
    *(
        Hint(
            partial(receive_times, live=live),
            r"deliveries\(\)",
            [1, 2],
            "values_of(subscription)",
            r"next(subscription.\g<0>).batch['x'].to_pylist()",
        )
        for live in (False, True)
    ),
    Hint(evaluating(receive_live, type=PLAIN), r"\{.*\}", [1], "print"),
    Hint(overflow, r"fail_on_loss=\w+", [1, 3]),
    Hint(overflow, "on_gap=", [1, 3], remedy=r"\g<0>print"),
    Hint(handle, r"(\{.*) of the rest", [1], "{5: handler}", r"\1}", submit_one),
    Hint(
        partial(receive, handlers={MISSPELT: None}), r"on_unfilled='\w+'", [1], "on_unfilled='fail'", given=submit_one
    ),
    Hint(await_other_type, r"(\S+) waits", [{"y": 4}]),
]


@pytest.mark.more
@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_for_a_subscriber_delivers_the_right_events(hint, caplog):
    assert hint.follow(caplog) == hint.expected


COUNTING = pbio.Modulator(filter="{ static int n = 0; return ++n; }")
HIGH = pbio.Modulator(filter="{ return input.x > 100; }")


def watch(text, modulator=COUNTING, start="earliest"):
    channel = open_channel()
    with channel.subscribe(**{"start": start, "name": "board", "modulator": modulator} | to_arguments(text)) as board:
        channel.submit({"x": 130})
        return values_of(board)


@pytest.mark.parametrize("pattern", [r"start='\w+'", r"fail_on_loss=\w+"])
def test_code_with_state_can_start_after_the_stored_events(caplog, pattern):
    open_channel().submit({"x": 110})
    assert Hint(watch, pattern, None).follow(caplog) == [130]


def test_code_with_state_can_seek_its_own_first_event(caplog):
    open_channel().submit({"x": 110})
    with open_channel().subscribe(modulator=COUNTING) as board:
        open_channel().submit({"x": 120})
        hint = Hint(lambda start: board.seek(start) or values_of(board), r"start='([\d.]+)'", None, "earliest")
        assert hint.follow(caplog) == [120]


def test_a_modulator_can_start_at_the_first_kept_event(caplog):
    channel = open_channel(keep="subscribed")
    with channel.subscribe(lambda _: None, name="archive") as archive:
        channel.submit({"x": 110})
        archive.run()
    channel.space.vacuum(grace=0, linger=0)
    channel.submit({"x": 120})
    assert Hint(partial(watch, modulator=HIGH, start="1.0.0"), r"start='\w+'", None).follow(caplog) == [120, 130]


def test_a_position_among_the_events_of_former_code_can_become_that_of_its_commit(caplog):
    with open_channel().subscribe(modulator=HIGH) as former:
        open_channel().submit([{"x": 1}, {"x": 110}, {"x": 120}])
        next(former.events())
    hint = Hint(partial(watch, modulator=HIGH, start=former.position), r"start='[\d.]+'", None)
    assert hint.follow(caplog) == [110, 120, 130]

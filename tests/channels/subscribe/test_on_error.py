"""With `on_error`, an event whose handler raises does not block its channel."""

import pytest

from pbio_spark import Modulator, PbioError
from tests.channels.live.conftest import SAMPLE, numbers, runtime, sample  # noqa: F401


def refuse_one(event):
    if event.values["n"] == 1:
        raise ValueError("one")
    return event


@pytest.fixture
def three(space):
    channel = space.create_channel("three", SAMPLE)
    channel.subscribe(name="worker")
    channel.submit([sample(n) for n in range(3)])
    return channel


@pytest.mark.parametrize("live", [False, True])
@pytest.mark.parametrize("failing", ["handler", "demodulator"])
def test_the_event_and_its_exception_go_to_on_error(space, live, failing):
    channel, seen, failed = space.create_channel("c", SAMPLE, live=live), [], []
    options = {"on_error": lambda event, error: failed.append((event.values["n"], str(error)))}
    if failing == "demodulator":
        options |= {"modulator": Modulator(filter="{ return 1; }"), "demodulator": refuse_one}
    handler = seen.append if failing == "demodulator" else lambda event: seen.append(refuse_one(event))
    with channel.subscribe(handler, **options) as subscription:
        channel.submit([sample(n) for n in range(3)])
        assert subscription.run() == 3
    assert (numbers(seen), failed) == ([0, 2], [(1, "one")])


def test_the_event_is_acknowledged_only_if_on_error_returns(three):
    def give_up(event, error):
        raise error

    with pytest.raises(ValueError, match="one"):
        three.subscribe(refuse_one, name="worker", on_error=give_up).run()
    assert three.subscribe(refuse_one, name="worker", on_error=lambda *_: None).run() == 2
    assert three.subscribe(refuse_one, name="worker").run() == 0


def test_an_interrupt_is_no_error_of_an_event(three):
    def interrupted(event):
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        three.subscribe(interrupted, name="worker", on_error=print).run()
    assert numbers(three.subscribe(name="worker").events()) == [0, 1, 2]


async def awaiting(*_):
    pass


@pytest.mark.parametrize(
    ("handler", "on_error", "reason"),
    [
        (None, print, "needs a handler"),
        (print, "skip", "cannot be 'skip'"),
        (print, awaiting, "on_error is a coroutine"),
        (lambda event: awaiting(), print, "a handler is a coroutine"),
    ],
)
def test_what_would_lose_events_is_refused(three, handler, on_error, reason):
    with pytest.raises(PbioError, match=f"PBIO_BAD_OPTION.*{reason}"):
        three.subscribe(handler, name="worker", on_error=on_error).run()
    assert numbers(three.subscribe(name="worker").events()) == [0, 1, 2]

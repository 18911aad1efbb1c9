"""`close` ends every kind of subscription in the same way."""

import signal
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest

import pbio_spark as pbio
from pbio_spark.channels import batcher
from pbio_spark.channels.live.queue import MessageQueue
from pbio_spark.channels.presence import subscribers
from tests.channels.live.conftest import runtime
from tests.channels.upkeep.test_evolution import before

__all__ = ["runtime"]

MODULATOR = pbio.Modulator(filter="{ return input.n >= 0; }")
KINDS = {
    "plain": {},
    "named": {"name": "desk"},
    "eager": {"modulator": MODULATOR},
    "named eager": {"name": "desk", "modulator": MODULATOR},
    "live": {},
    "live eager": {"modulator": MODULATOR},
}


@pytest.fixture
def channel(kind, tmp_path):
    return pbio.ChannelSpace.create(tmp_path).create_channel("counts", {"count": {"n": "int64"}}, live="live" in kind)


def submit(channel, *numbers):
    channel.submit([{"n": n} for n in numbers])


def numbers(events):
    return [event.values["n"] for event in events]


@pytest.mark.parametrize("kind", KINDS)
def test_close_ends_a_read_that_waits_in_another_thread(kind, channel):
    subscription, is_reading = channel.subscribe(**KINDS[kind]), Event()

    def read():
        return numbers(is_reading.set() or event for event in subscription.events(None))

    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(read)
        submit(channel, 1)
        is_reading.wait()
        subscription.close()
        assert reading.result() == [1]


@pytest.mark.parametrize("kind", KINDS)
def test_a_handler_that_closes_gets_no_further_event(kind, channel):
    seen = []
    subscription = channel.subscribe(lambda event: (seen.append(event), subscription.close()), **KINDS[kind])
    submit(channel, 1, 2)
    submit(channel, 3)
    if not channel.is_live:
        assert subscription.run(None) == 1
    assert numbers(seen) == [1]


@pytest.mark.parametrize("kind", KINDS)
def test_nothing_waits_forever_after_close(kind, channel):
    with channel.subscribe(print, **KINDS[kind]) as subscription:
        subscription.close()
    with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_OPTION.*has ended"):
        subscription.run(None)


@pytest.mark.parametrize("kind", ["named", "named eager"])
def test_a_named_subscriber_resumes_after_the_event_during_which_it_closed(kind, channel):
    subscription = channel.subscribe(lambda _: subscription.close(), **KINDS[kind])
    submit(channel, 1, 2)
    subscription.run(None)
    submit(channel, 3)
    assert numbers(channel.subscribe(**KINDS[kind]).events()) == [2, 3]


@pytest.mark.parametrize("kind", ["plain", "named", "named eager"])
def test_programs_that_read_after_close_go_on_with_a_warning(kind, channel):
    with channel.subscribe(**KINDS[kind]) as subscription:
        submit(channel, 1, 2)
    with pytest.warns(DeprecationWarning, match="subscribe again"):
        assert numbers(subscription.events()) == [1, 2]
    subscription.acknowledge()
    assert numbers(channel.subscribe(**KINDS[kind]).events()) == []


@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_has_its_class(kind, channel):
    with channel.subscribe(**KINDS[kind]) as subscription:
        classes = (pbio.Subscription, pbio.EagerSubscription, pbio.LiveSubscription)
        assert [isinstance(subscription, class_) for class_ in classes] == [
            True,
            "eager" in kind or "live" in kind,
            "live" in kind,
        ]


@pytest.fixture
def close_at(monkeypatch):
    """Closes something in a signal handler, at the next call of a function."""

    def arrange(closed, owner, function):
        signal.signal(signal.SIGUSR1, lambda *_: closed.close())
        before(monkeypatch, owner, function, lambda: signal.raise_signal(signal.SIGUSR1))

    handler = signal.getsignal(signal.SIGUSR1)
    yield arrange
    signal.signal(signal.SIGUSR1, handler)


@pytest.mark.parametrize(
    ("kind", "locked"), [("eager", (subscribers, "acknowledge")), ("live eager", (MessageQueue, "_advance"))]
)
def test_a_signal_handler_closes_while_the_read_holds_a_lock(kind, channel, locked, close_at):
    subscription = channel.subscribe(**KINDS[kind])
    submit(channel, 1, 2)
    close_at(subscription, *locked)
    assert numbers(subscription.events(None)) in ([], [1])
    assert [info.name for info in channel.space.channels()] == ["counts"]


@pytest.mark.more
@pytest.mark.parametrize("kind", ["plain"])
def test_a_signal_handler_closes_a_sender_in_the_middle_of_send(channel, close_at):
    with channel.sender(batch_size=1) as sender:
        close_at(sender, batcher.Batcher, "_hurry")
        sender.send({"n": 1})
    assert channel.info.events == 1

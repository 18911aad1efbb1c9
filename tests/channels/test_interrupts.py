"""A channel gets each accepted event once, wherever a signal interrupts its sender."""

from __future__ import annotations

import math
import signal
import threading
from functools import partial
from itertools import count

import pytest

from pbio_spark import Modulator
from pbio_spark.channels import Batcher, ChannelSpace, Concentrator
from tests.channels.concentrator.conftest import sockets  # noqa: F401
from tests.channels.live.conftest import Peer, runtime  # noqa: F401
from tests.channels.spaces import COUNT, again, values
from tests.interrupts import SIGNAL, Interrupter, check_once, each_point, raising_handler

pytestmark = pytest.mark.timeout(120)


@pytest.fixture
def live(space):
    return space.create_channel("live", COUNT, live=True)


class Ledger:
    """Numbers events, and notes which of their calls have returned."""

    def __init__(self):
        self._numbers = count()
        self.accepted = []
        self.interrupted = set()

    def send(self, interrupter, send):
        number = next(self._numbers)
        if interrupter.run(send, {"n": number}):
            self.accepted.append(number)
        else:
            self.interrupted.add(number)

    def check(self, events):
        check_once([event["n"] for event in events], self.accepted, self.interrupted)


def send_at_each_point(channel, ledger, stride=1, **options):
    with channel.sender(**options) as sender:  # an import must not be interrupted
        sender.send({"n": -1})
        ledger.accepted.append(-1)
    for interrupter in each_point(stride):
        sender = channel.sender(**options)
        ledger.send(interrupter, sender.send)
        interrupter.run(sender.flush)
        ledger.send(interrupter, sender.send)
        if not interrupter.run(sender.close):
            sender.close()


@pytest.mark.more
@pytest.mark.parametrize("options", [{"linger": 600}, {"capacity": 1, "producer": "one"}], ids=["lingering", "full"])
def test_a_sender_stores_each_accepted_event_once(space, options):
    channel, ledger = space.create_channel("counts", COUNT), Ledger()
    send_at_each_point(channel, ledger, **options)
    ledger.check(values(channel))


@pytest.mark.more
def test_a_live_sender_sends_each_accepted_event_once(live):
    ledger = Ledger()
    with live.subscribe() as subscription:
        send_at_each_point(live, ledger)
        ledger.check(event.values for event in subscription.events())


def submit_at_each_point(channel, stride):
    ledger = Ledger()
    channel.submit({"n": -1})
    ledger.accepted.append(-1)
    for interrupter in each_point(stride):
        ledger.send(interrupter, channel.submit)
        ledger.send(Interrupter(math.inf), channel.submit)
    return ledger


@pytest.mark.more
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("stride", [5, pytest.param(1, marks=pytest.mark.release)])
def test_submit_stores_and_counts_each_accepted_event_once(space, stride):
    channel = space.create_channel("counts", COUNT)
    ledger = submit_at_each_point(channel, stride)
    for reader in (space, again(space)):
        stored = values(reader.channel("counts"))
        ledger.check(stored)
        assert reader.channel("counts").info.events == len(stored)


@pytest.mark.more
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.usefixtures("sockets")
def test_a_concentrator_stores_each_accepted_event_once(space):
    space.create_channel("counts", COUNT)
    with Concentrator(again(space)):
        channel = ChannelSpace.open(space.root, concentrator="required").channel("counts")
        ledger = submit_at_each_point(channel, 1)
    ledger.check(values(channel))


def test_a_recording_stores_each_event_that_a_live_submit_has_accepted_once(space):
    channel = space.create_channel("counts", COUNT, live=True)
    with space.record(channel, "kept", fail_on_loss=False):  # the event of an interrupted call may be a gap
        ledger = submit_at_each_point(channel, 1)
    ledger.check(values(space.channel("kept")))


@pytest.mark.more
def test_another_process_gets_each_event_that_a_live_submit_has_accepted_once(space, live):
    subscriber = Peer(space.root)
    subscriber("subscription = live.subscribe(fail_on_loss=False)")
    ledger = submit_at_each_point(live, 1)
    live.submit({"n": -2})
    subscriber("events = subscription.events(None)")
    ledger.check({"n": number} for number in subscriber("[*iter(lambda: next(events).values['n'], -2)]"))
    with subscriber.process:
        subscriber.end()


@pytest.mark.more
def test_a_backlog_keeps_each_accepted_event_once(live):
    waiting = Modulator(dequeue="{ return 1; }")
    with live.subscribe(modulator=waiting, capacity=1, max_wait=60, fail_on_loss=False) as subscription:
        ledger = submit_at_each_point(live, 11)
        live.submit({"n": -2})
        events = subscription.events(None)
        ledger.check({"n": number} for number in iter(lambda: next(events).values["n"], -2))


def interrupt_soon():
    threading.Timer(0.05, signal.pthread_kill, (threading.get_ident(), SIGNAL)).start()


def test_a_recording_stores_its_events_after_ctrl_c_in_wait(space):
    channel = space.create_channel("counts", COUNT, live=True)
    with raising_handler(), space.record(channel, "kept") as recording:
        channel.submit({"n": 1})
        interrupt_soon()
        with pytest.raises(KeyboardInterrupt):
            recording.wait()
    assert recording.events == 1


def test_ctrl_c_ends_the_waits_for_a_stuck_commit_and_close_can_be_repeated():
    stored, is_free = [], threading.Event()

    def commit(items):
        is_free.wait()
        stored.extend(items)

    batcher = Batcher(commit, linger=0, capacity=1)
    batcher.put("a", 1)
    with raising_handler():
        for call in (partial(batcher.put, "b", 1), batcher.close):
            interrupt_soon()
            with pytest.raises(KeyboardInterrupt):
                call()
    threading.Timer(0.05, is_free.set).start()
    batcher.close()
    assert stored == ["a", "b"]

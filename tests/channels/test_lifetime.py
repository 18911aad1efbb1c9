"""Senders and spaces when their process forks or ends."""

from __future__ import annotations

import multiprocessing
import subprocess
import sys
import threading
from datetime import UTC, datetime

import pytest

from pbio_spark import ChannelSpace, NotStoredError
from pbio_spark.channels.lifetime import ExitOrder, close_at_exit
from tests.channels.spaces import COUNT, everything
from tests.conftest import ROOT

pytestmark = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
FORK = multiprocessing.get_context("fork")


@pytest.fixture
def counts(space):
    return space.create_channel("counts", COUNT)


def exit_code(work):
    child = FORK.Process(target=work)
    child.start()
    child.join()
    return child.exitcode


def doomed(channel):
    sender = channel.sender(producer="p", linger=60)
    sender.send({"n": 1}, event_time=datetime(2001, 1, 1, tzinfo=UTC))
    sender.send({"n": 2})
    channel.submit({"n": 0}, producer="p", sequence=0)
    return sender


def test_a_child_that_is_forked_during_a_commit_can_commit(space, counts):
    is_held = threading.Event()

    def commit():
        with space.history.lock:
            is_held.set()
            counts.submit({"n": 1})

    threading.Thread(target=commit).start()
    is_held.wait()
    assert exit_code(lambda: counts.submit({"n": 2})) == 0
    assert [event.values["n"] for event in everything(counts)] == [1, 2]


def test_a_worker_closes_the_sender_of_a_thread_that_outlives_its_target(space, counts):
    def late():
        threading.main_thread().join()
        ChannelSpace.open(space.root).channel("counts").sender(linger=60).send({"n": 1})

    assert (exit_code(lambda: threading.Thread(target=late).start()), counts.info.events) == (0, 1)


def test_a_worker_fails_if_its_last_commit_is_interrupted():
    def interrupted():
        raise KeyboardInterrupt

    assert exit_code(lambda: close_at_exit(interrupted, ExitOrder.SENDER)) == 120


def test_a_worker_fails_with_its_last_commit(counts):
    assert exit_code(lambda: doomed(counts)) == 120


def send_and_end(root, fails):
    counts = ChannelSpace.open(root).channel("counts")
    counts.sender(linger=60).send({"n": 7})
    if fails:
        doomed(counts)


@pytest.mark.more
@pytest.mark.parametrize("method", ["fork", "forkserver", "spawn"])
@pytest.mark.parametrize(("fails", "code", "stored"), [(False, 0, [7]), (True, 120, [0, 7])])
def test_a_worker_of_any_start_method_stores_its_last_events(space, counts, method, fails, code, stored):
    program = f"""
import multiprocessing, sys
from tests.channels.test_lifetime import send_and_end
child = multiprocessing.get_context({method!r}).Process(target=send_and_end, args=(sys.argv[1], {fails}))
child.start()
child.join()
sys.exit(child.exitcode)
"""
    assert subprocess.run([sys.executable, "-c", program, space.root], cwd=ROOT).returncode == code
    assert [event.values["n"] for event in everything(counts)] == stored


@pytest.mark.more
def test_a_program_stores_what_its_exit_handlers_send_and_fails_with_its_last_commit(space, counts):
    program = """
import atexit, sys
atexit.register(lambda: counts.sender(linger=60).send({"n": 7}) or print("ended"))
from pbio_spark.channels.lifetime import ExitOrder, close_at_exit
from tests.channels.test_lifetime import ChannelSpace, doomed
counts = ChannelSpace.open(sys.argv[1]).channel("counts")
doomed(counts)
"""
    ended = subprocess.run([sys.executable, "-c", program, space.root], capture_output=True, text=True, cwd=ROOT)
    assert (ended.returncode, ended.stdout, "PBIO_OUT_OF_ORDER" in ended.stderr) == (120, "ended\n", True)
    assert [event.values["n"] for event in everything(counts)] == [0, 7]


def test_events_that_were_not_stored_keep_their_times(counts):
    with pytest.raises(NotStoredError) as failure:
        doomed(counts).close()
    with counts.sender() as sender:
        for event in failure.value.events():
            sender.send(event)
    assert [event.event_time and event.event_time.year for event in everything(counts)] == [None, 2001, None]


WAITING_AT_EXIT = """
import atexit, sys, threading
atexit.register(lambda: thread.join())  # runs after the channels have closed
from pbio_spark import ChannelSpace

channel = ChannelSpace.open(sys.argv[1]).channel("counts")
subscription, has_event = channel.subscribe(), threading.Event()
thread = threading.Thread(target=lambda: [has_event.set() for _ in subscription.events(timeout=60)], daemon=True)
thread.start()
channel.submit({"n": 1})
assert has_event.wait(60)
"""


@pytest.mark.more
def test_a_daemon_thread_that_waits_for_live_events_ends_quietly(space):
    space.create_channel("counts", COUNT, live=True)
    ran = subprocess.run([sys.executable, "-c", WAITING_AT_EXIT, space.root], cwd=ROOT, capture_output=True, text=True)
    assert (ran.returncode, ran.stderr) == (0, "")

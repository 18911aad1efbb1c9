"""A synchronous publication waits for the code that a name has now, and for earlier code only while that runs."""

import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from pbio_spark import Modulator
from pbio_spark.channels.presence import running
from pbio_spark.channels.publish.delivery import NotDeliveredError
from tests.channels.clock import stamp_files
from tests.channels.spaces import COUNT

OLD, NEW, NOTHING = (Modulator(filter=f"{{ return input.n > {least}; }}") for least in (1, 2, 99))


@pytest.fixture
def counts(space):
    return space.create_channel("counts", COUNT, keep="subscribed")


def pager(counts, code, name="pager"):
    return counts.subscribe(lambda _: None, name=name, modulator=code)


def is_delivered(counts):
    """Publishes one event; a further call waits for the same one again."""
    try:
        counts.submit({"n": 5}, producer="p", sequence=0, delivery="sync", sync_timeout=0.01)
    except NotDeliveredError:
        return False
    return True


@pytest.mark.more
@pytest.mark.parametrize(("before", "after"), [(OLD, NEW), (None, NEW), (OLD, None)])
def test_replaced_code_is_awaited_until_it_closes_and_keeps_its_events(counts, before, after):
    with pager(counts, before), pager(counts, after) as new:
        assert not is_delivered(counts)
        new.run()
        assert not is_delivered(counts)
    assert is_delivered(counts)
    counts.space.vacuum(grace=0, linger=0)
    assert pager(counts, before).run() == 1
    counts.unsubscribe("pager")
    assert not list(Path(counts.space.root).glob("_running/*"))


@pytest.mark.more
def test_code_is_awaited_again_after_a_rollback_even_while_it_is_away(counts):
    for code, delivered in [(OLD, None), (NOTHING, True), (OLD, False)]:
        pager(counts, code).close()
        assert delivered is None or is_delivered(counts) == delivered


def test_code_that_came_after_the_event_is_awaited_in_place_of_the_old(counts):
    pager(counts, None).close()
    assert not is_delivered(counts)
    with pager(counts, NEW) as new:
        assert not is_delivered(counts)
        assert new.run() == 1
        assert is_delivered(counts)


@pytest.mark.more
def test_another_name_with_the_old_code_is_still_awaited(counts):
    for code, name in [(OLD, "other"), (OLD, "pager"), (NOTHING, "pager")]:
        pager(counts, code, name).close()
    assert not is_delivered(counts)


@pytest.mark.more
def test_a_killed_process_runs_no_code(counts):
    program = (
        "import sys, pbio_spark as pbio\n"
        "with pbio.ChannelSpace.open(sys.argv[1]).channel('counts').subscribe(name='pager'): input('ready\\n')"
    )
    command = [sys.executable, "-c", program, counts.space.root]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        pager(counts, NOTHING).close()
        assert not is_delivered(counts)
        process.kill()
    assert is_delivered(counts)


def test_without_a_lock_a_fast_clock_does_not_take_code_for_given_up(counts, monkeypatch):
    monkeypatch.setattr(running, "MAX_LOCKS", 0)
    pager(counts, OLD).close()
    pager(counts, NOTHING).close()
    assert not is_delivered(counts)
    ahead = time.time_ns() + 3600 * 10**9
    monkeypatch.setattr(time, "time_ns", lambda: ahead)
    assert not is_delivered(counts)


@pytest.mark.more
@pytest.mark.parametrize("cause", ["earlier release", "too many subscriptions"])
def test_without_a_lock_replaced_code_is_awaited_until_an_event_has_waited_long(counts, monkeypatch, cause):
    pager(counts, OLD).close()
    if cause == "earlier release":
        shutil.rmtree(Path(counts.space.root) / "_running")
    else:
        monkeypatch.setattr(running, "MAX_LOCKS", 0)
        pager(counts, OLD).close()
    pager(counts, NOTHING).close()
    stamp_files(monkeypatch)
    clock = time.time_ns
    for minutes, delivered in [(1, False), (2, True)]:
        monkeypatch.setattr(time, "time_ns", lambda minutes=minutes: clock() + minutes * 60 * 10**9)
        assert is_delivered(counts) == delivered

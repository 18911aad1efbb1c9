"""Threads that publish at the same time share a commit, and each keeps its own result, error and Ctrl-C."""

from __future__ import annotations

import multiprocessing
import signal
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial

import pytest

import ecode
from pbio_spark import ChannelSpace, PbioError
from pbio_spark.channels import Published, Source, Submission
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.publish.prepare import Preparer

ODD = "{ return input.n % 2; }"
COUNT = {"count": {"n": "int64"}}


@pytest.fixture
def counts(space):
    return space.create_channel("counts", COUNT)


def stored(channel):
    return [event.values["n"] for event in channel.subscribe(start="earliest").events()]


def until(condition):
    while not condition():
        time.sleep(0.002)


def together(space, *calls):
    """The futures of calls that all wait while another commit is made."""
    shared, futures = space._shared, []
    shared._is_led = True
    with ThreadPoolExecutor(len(calls)) as pool:
        for call in calls:
            futures.append(pool.submit(call))
            until(lambda: len(shared._waiting) == len(futures))
        shared._is_led = False
    return futures


def outcome(future: Future):
    return future.result() if future.exception() is None else future.exception().code


def fail_once(monkeypatch, code, *, is_appended):
    append = CommitHistory.append

    def failing(*arguments):
        monkeypatch.setattr(CommitHistory, "append", append)
        if is_appended:
            append(*arguments)
        raise PbioError(code, "the disk has failed")

    monkeypatch.setattr(CommitHistory, "append", failing)


def test_each_thread_has_its_own_result_or_error(space, counts):
    gone = space.create_channel("gone", COUNT)
    space.drop_channel(gone)
    version = counts.submit({"n": 0}, producer="p", sequence=0).version + 1
    futures = together(
        space,
        partial(counts.submit, [{"n": 0}, {"n": 1}], producer="p", sequence=0),
        partial(counts.submit, {"n": "x"}),
        partial(counts.submit, {"n": 1}, producer="p", sequence=1),
        partial(gone.submit, {"n": 9}),
        partial(counts.submit, []),
        partial(space.publish, [Submission("counts", [{"n": 2}, {"n": 3}])]),
    )
    assert list(map(outcome, futures)) == [
        *(Published(version, 1, 1), "PBIO_BAD_VALUE", Published(None, 0, 1)),
        *("PBIO_UNKNOWN_CHANNEL", Published(None, 0, 0), Published(version, 2, 0)),
    ]
    assert stored(counts) == [0, 1, 2, 3]


def test_after_a_definite_failure_each_thread_commits_alone(space, counts, monkeypatch):
    fail_once(monkeypatch, "PBIO_NO_ROOM", is_appended=False)
    futures = together(space, *(partial(counts.submit, {"n": n}) for n in range(3)))
    assert (len({future.result().version for future in futures}), sorted(stored(counts))) == (3, [0, 1, 2])


def test_nothing_is_retried_after_an_unknown_outcome(space, counts, monkeypatch):
    fail_once(monkeypatch, "PBIO_OUTCOME_UNKNOWN", is_appended=True)
    futures = together(space, *(partial(counts.submit, {"n": n}) for n in range(3)))
    assert (list(map(outcome, futures)), stored(counts)) == (["PBIO_OUTCOME_UNKNOWN"] * 3, [0, 1, 2])
    assert len({id(future.exception()) for future in futures}) == 3


def test_transactions_sync_iterators_and_many_events_commit_alone(space, counts):
    space._shared._is_led = True  # whatever would share a commit waits for ever
    space.publish([Submission("counts", [{"n": 0}])], transaction=("job", 0))
    counts.submit({"n": 1}, delivery="sync")
    counts.submit({"n": n} for n in (2, 3))
    counts.submit([{"n": 4}] * 1001)
    assert stored(counts) == [0, 1, 2, 3, *[4] * 1001]


@pytest.fixture
def ctrl_c():
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield partial(signal.pthread_kill, threading.main_thread().ident, signal.SIGINT)
    signal.signal(signal.SIGINT, before)


@pytest.mark.parametrize(("presses", "wanted", "events"), [(1, 1, [0, 1]), (2, "PBIO_OUTCOME_UNKNOWN", [])])
def test_ctrl_c_in_the_leader_is_not_that_of_the_others(space, counts, monkeypatch, ctrl_c, presses, wanted, events):
    shared, append = space._shared, CommitHistory.append

    def interrupted(*arguments):
        for _ in range(presses):
            ctrl_c()
            time.sleep(0.01)
        return append(*arguments)

    monkeypatch.setattr(CommitHistory, "append", interrupted)
    with ThreadPoolExecutor() as pool:
        with shared._leading:  # the other thread cannot lead
            other = pool.submit(counts.submit, {"n": 0})
            until(lambda: shared._waiting)
            with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):  # noqa: PT012
                patch.setattr(shared, "_leading", threading.RLock())
                counts.submit({"n": 1})
        assert (getattr(outcome(other), "events", outcome(other)), stored(counts)) == (wanted, events)


def test_ctrl_c_withdraws_the_events_of_a_thread_that_waits(space, counts, ctrl_c):
    space._shared._is_led = True
    threading.Timer(0.1, ctrl_c).start()
    with pytest.raises(KeyboardInterrupt):
        counts.submit({"n": 0})
    space._shared._is_led = False
    counts.submit({"n": 1})
    assert stored(counts) == [1]


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_waits_for_no_thread_of_its_parent(space, counts):
    space._shared._is_led = True
    child = multiprocessing.get_context("fork").Process(target=counts.submit, args=({"n": 1},))
    child.start()
    child.join()
    assert stored(counts) == [1]


def test_ctrl_c_in_a_thread_whose_events_are_taken_waits_for_their_commit(space, counts, monkeypatch, ctrl_c):
    shared, prepare, rows = space._shared, Preparer.prepare_all, [{"n": 1}]

    def slowly(*arguments):
        monkeypatch.setattr(Preparer, "prepare_all", prepare)
        ctrl_c()
        time.sleep(0.2)
        return prepare(*arguments)

    def lead():
        until(lambda: shared._waiting)
        shared._commit_waiting()

    monkeypatch.setattr(Preparer, "prepare_all", slowly)
    shared._is_led = True
    (leader := threading.Thread(target=lead)).start()
    with pytest.raises(KeyboardInterrupt):
        counts.submit(rows)
    rows[0] = {"n": 2}
    assert stored(counts) == [1]
    leader.join()


@pytest.mark.more
@pytest.mark.parametrize("has_service", [False, True])
def test_many_threads_store_each_event_once_and_a_service_runs_in_the_thread_that_submits(space, counts, has_service):
    own = threading.local()
    services = [ecode.service("long is_odd()", lambda: own.n % 2)] if has_service else []
    here = ChannelSpace.open(space.root, source=Source(services=services))
    code = {"filter": "{ return is_odd(); }", "services": ["long is_odd()"]} if has_service else {"filter": ODD}
    odd, channel = here.derive_channel("odd", "counts", **code), here.channel("counts")

    def submit(thread):
        for own.n in range(30 * thread, 30 * thread + 30):
            results[own.n] = channel.submit({"n": own.n}, producer=str(thread), sequence=own.n)

    results = {}
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(submit, range(8)))
    versions = {event.values["n"]: event.position.version for event in counts.subscribe(start="earliest").events()}
    assert results == {n: Published(versions[n], 1, 0) for n in range(240)}
    assert (sorted(stored(counts)), sorted(stored(odd))) == ([*range(240)], [*range(1, 240, 2)])
    assert (len(set(versions.values())) == 240) == has_service

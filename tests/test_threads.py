"""Nothing is lost or hangs if threads outlive the main one, cannot start, or are left behind by a fork."""

import asyncio
import importlib
import pkgutil
import subprocess
import sys
import threading
from concurrent.futures import Executor

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.base import forks
from pbio_spark.storage.pool import Threads

METER = {"meter": {"n": "int64"}}

PROGRAM = """
import threading
import pbio_spark as pbio

def work():
    threading.main_thread().join()
    meter = {"meter": {"n": "int64"}}
    for n in range(3):
        with pbio.open_writer(f"{n}.ffs", meter) as writer:
            writer.write({"n": n})
    table = pbio.read_arrow("*.ffs")
    pbio.ChannelSpace.create("space").create_channel("meters", meter).submit(table)
    print(sorted(pbio.read_arrow("space", channel="meters")["n"].to_pylist()))

threading.Thread(target=work).start()
"""


@pytest.mark.more
def test_a_thread_that_outlives_the_main_one_writes_and_reads(tmp_path):
    ran = subprocess.run([sys.executable, "-c", PROGRAM], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ran.stdout == "[0, 1, 2]\n", ran.stderr


@pytest.fixture
def refuse_threads(monkeypatch):
    """Takes a function that tells by a thread's name whether the system has no room for it."""
    start = threading.Thread.start

    def refuse(is_refused):
        def start_or_fail(thread):
            if is_refused(thread.name):
                raise RuntimeError("can't start new thread")
            start(thread)

        monkeypatch.setattr(threading.Thread, "start", start_or_fail)

    return refuse


@pytest.mark.parametrize("failures", [1, 3, 20])
def test_work_runs_once_if_threads_start_only_later(refuse_threads, failures):
    refusals = [True] * failures
    refuse_threads(lambda _: refusals and refusals.pop())
    calls = []
    with Threads(4) as pool:
        results = list(pool.map(lambda n: calls.append(n) or -n, range(20)))
    assert results == [-n for n in range(20)]
    assert sorted(calls) == list(range(20))


def test_a_scan_that_can_start_only_one_thread_gives_all_rows_in_order(tmp_path, monkeypatch, refuse_threads):
    for part in range(12):
        pbio.write(pa.table({"n": range(part * 100, part * 100 + 100)}), tmp_path / f"t/part={part:02}")
    monkeypatch.setattr(pa, "cpu_count", lambda: 4)
    monkeypatch.setattr("pbio_spark.tables.files.table.gains_by_threads", lambda *_: True)
    refused = []
    refuse_threads(lambda name: name.startswith("pbio-scan") and not name.endswith("_0") and not refused.append(name))
    assert pbio.read_arrow(tmp_path / "t", maxPartitionBytes=1000)["n"].to_pylist() == list(range(1200))
    assert refused


def test_awaited_events_all_arrive_if_their_thread_starts_only_later(tmp_path, refuse_threads):
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("meters", METER)
    channel.submit([{"n": n} for n in range(3)])
    refusals = [True]
    refuse_threads(lambda name: name.startswith("pbio poll") and refusals and refusals.pop())

    async def receive():
        with channel.subscribe(start="earliest") as subscription:
            events = aiter(subscription)
            return [(await asyncio.wait_for(anext(events), 30)).values["n"] for _ in range(3)]

    assert asyncio.run(receive()) == [0, 1, 2]
    assert not refusals


FORKING = """
import multiprocessing, threading
import pbio_spark as pbio
from pbio_spark.engine.reading.planner import ReadPlanner

with pbio.open_writer("a.ffs", {"meter": {"n": "int64"}}) as writer:
    writer.write({"n": 7})
scan, plan = pbio.scan("a.ffs"), ReadPlanner.plan
is_planning, has_forked = threading.Event(), threading.Event()

def plan_slowly(*given):
    ReadPlanner.plan = plan
    is_planning.set()
    has_forked.wait()
    return plan(*given)

def work():
    print(scan.to_arrow().to_pylist(), pbio.scan("a.ffs").to_arrow().to_pylist())

ReadPlanner.plan = plan_slowly
threading.Thread(target=scan.to_arrow).start()
is_planning.wait()
worker = multiprocessing.get_context("fork").Process(target=work, daemon=True)
worker.start()
has_forked.set()
worker.join(60)
"""


def test_a_worker_that_is_forked_while_a_thread_plans_can_scan(tmp_path):
    ran = subprocess.run([sys.executable, "-c", FORKING], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ran.stdout == "[{'n': 7}] [{'n': 7}]\n", ran.stderr


WITH_OWN_HOOKS = ("ecode.native.", "pbio_spark.storage.hdfs.")
BLOCKING = (type(threading.Lock()), type(threading.RLock()), threading.Semaphore, threading.Condition, Executor)


def list_shared_objects():
    """The name and the value of each global of the packages, and of each attribute of their classes and functions."""
    for package in map(importlib.import_module, ("ecode", "morph", "pbio_spark")):
        for found in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            if found.name.endswith("__main__"):
                continue
            for name, value in list(vars(importlib.import_module(found.name)).items()):
                yield f"{found.name}.{name}", value
                if callable(value) and getattr(value, "__module__", None) == found.name:
                    for part, member in getattr(value, "__dict__", {}).items():
                        yield f"{found.name}.{name}.{part}", member


def test_each_lock_of_a_module_or_a_class_is_free_after_a_fork():
    shared = dict(list_shared_objects())
    locks = {name: value for name, value in shared.items() if isinstance(value, BLOCKING)}
    assert "pbio_spark.tables.frames.lazy._planning" in locks
    unsafe = [name for name, lock in locks.items() if lock not in forks._locks]
    assert [name for name in unsafe if not name.startswith(WITH_OWN_HOOKS)] == []

"""Channels beside pyzmq with msgspec and beside NATS, and a durable commit beside two synced files.

A record leaves one process as a dict, and a handler in another reads its values. Batches are Arrow's on both sides, and
the others send them as Arrow IPC. Figures are wall time until the last is handled, the best of three turns. pyzmq is a
bare transport: it has no numbers, times, versions or checks. NATS needs `nats-server` and `nats-py`.
"""

from __future__ import annotations

import os
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from itertools import repeat
from multiprocessing.connection import Connection
from statistics import median
from typing import Any, Literal, NamedTuple

import msgspec
import numpy as np
import psutil
import pyarrow as pa
import zmq

from benchmarks import Row
from benchmarks.events import nats
from benchmarks.events.live import PEER, Bench, best, process, wait
from pbio_spark import ChannelSpace, Format, evolve

READING = {"reading": {"id": "int64", "time": "float64", "value": "float64", "site": "string"}}
LATER = {"reading": {"id": "int64", "time": "float64", "milli": "float64", "site": "string"}}
TRACE = {"trace": {"id": "int64", "samples": "float64[]"}}
ROW = {"id": 1, "time": 1.0, "value": 2.0, "site": "x" * 60}

Send = Callable[[Any], object]


class Job(NamedTuple):
    """Some calls that each send `value`. The number that the receiver reads of each event is 2."""

    title: str
    kind: Literal["row", "sender", "morph", "list", "batch", "array", "array column"]
    value: Any
    calls: int
    goal: float | None

    @property
    def events(self) -> int:
        return self.calls * (len(self.value) if self.kind in ("list", "batch") else 1)


class Tally:
    """Adds up the numbers that a receiver reads, and reports when all of a turn have come."""

    def __init__(self, pipe: Connection, job: Job) -> None:
        self._pipe = pipe
        self._left = self._total = 2.0 * job.events

    def add(self, number: float) -> None:
        self._left -= number
        if self._left == 0:
            self._left = self._total
            self._pipe.send(None)


def rows() -> Iterator[Row]:
    trace = {"id": 1, "samples": np.full(12_500, 2.0)}
    jobs = (
        Job("100 B, submit", "row", ROW, 40_000, 0.4),
        Job("100 B, submit, morphed", "morph", {"id": 1, "time": 1.0, "milli": 2e3, "site": ROW["site"]}, 40_000, 0.4),
        Job("100 B, sender", "sender", ROW, 100_000, 0.7),
        Job("lists of 100 dicts", "list", [ROW] * 100, 1000, 0.3),
        Job("batches of 100 rows", "batch", pa.RecordBatch.from_pylist([ROW] * 100), 3000, 0.3),
        Job("batches of 10,000 rows", "batch", pa.RecordBatch.from_pylist([ROW] * 10_000), 150, 0.33),
        Job("100 kB of doubles, a handler with numpy", "array", trace, 2000, 0.9),
        Job("100 kB of doubles, deliveries()", "array column", trace, 2000, 0.5),
    )
    with tempfile.TemporaryDirectory(prefix="peers") as folder:
        os.environ["PBIO_RUNTIME_DIR"] = f"{folder}/run"
        bench = Bench(folder)
        with nats.serve(folder) as server:
            for number, job in enumerate(jobs):
                yield from compare(bench, f"job{number}", job, server)
        yield compare_paced(bench)
        yield compare_tails(bench)
        yield compare_commits(bench)
        yield compare_threads(bench)
        yield compare_names(bench)


def compare(bench: Bench, name: str, job: Job, server: str | None) -> Iterator[Row]:
    with ExitStack() as stack:
        ours = partial(send_all, *connect(bench, name, job, stack), job)
        theirs = partial(send_all, *connect_peer(bench, job, stack), job)
        yield Row(job.title, PEER, *best(ours, theirs), job.events, "events", job.goal)
        if server is not None and job.kind in ("row", "sender", "list", "batch"):
            pipe = stack.enter_context(process(take_from_nats, server, name, job))
            publish = stack.enter_context(nats.publisher(server, name))

            def through_nats() -> None:
                publish(map(make_encoder(job), repeat(job.value, job.calls)))
                wait([pipe])

            times = best(ours, through_nats)
            yield Row(job.title, "NATS with nats-py", *times, job.events, "events")


def connect(bench: Bench, name: str, job: Job, stack: ExitStack) -> tuple[Send, Connection]:
    """Start a subscriber of a new channel; returns what sends to it, and where it reports."""
    channel = bench.space.create_channel(name, TRACE if "array" in job.kind else READING, live=True)
    pipe = stack.enter_context(process(subscribe, bench.space.root, name, job))
    if job.kind == "morph":
        channel = bench.space.evolve_channel(name, evolve(READING, LATER, changes={"value": "milli / 1000.0"}))
    return stack.enter_context(channel.sender()).send if job.kind == "sender" else channel.submit, pipe


def connect_peer(bench: Bench, job: Job, stack: ExitStack) -> tuple[Send, Connection]:
    """The same for pyzmq."""
    address = bench.address()
    pipe = stack.enter_context(process(pull, address, job))
    push = stack.enter_context(bench.context.socket(zmq.PUSH))
    push.connect(address)
    return make_pusher(push, job), pipe


def compare_paced(bench: Bench) -> Row:
    """Nothing can be joined, and the pauses would hide all else. So this is CPU time, which is counted in 10 ms."""
    job = Job("100 B every 0.3 ms, CPU time of both processes", "row", ROW, 6000, None)

    def send_slowly(send: Send, pipe: Connection) -> None:
        for _ in range(job.calls):
            send(job.value)
            time.sleep(3e-4)
        wait([pipe])

    with ExitStack() as stack:
        sides = connect(bench, "paced", job, stack), connect_peer(bench, job, stack)
        processes = [psutil.Process(), *psutil.Process().children(recursive=True)]
        ours, theirs = (partial(send_slowly, *side) for side in sides)
        times = best(ours, theirs, lambda: sum(sum(one.cpu_times()[:2]) for one in processes))
    return Row(job.title, PEER, *times, job.events, "events")


def compare_tails(bench: Bench, bursts: int = 41) -> Row:
    """The median time from the return of a burst's last call until the report that its last event is handled."""
    job = Job("the delay at the end of a burst of 200", "row", ROW, 200, None)
    delays: tuple[list[float], list[float]] = [], []
    with ExitStack() as stack:
        sides = connect(bench, "tails", job, stack), connect_peer(bench, job, stack)
        for own, (send, pipe) in list(zip(delays, sides, strict=True)) * bursts:
            time.sleep(0.01)
            for _ in range(job.calls):
                send(job.value)
            start = time.perf_counter()
            wait([pipe])
            own.append(time.perf_counter() - start)
    return Row(job.title, PEER, median(delays[0]), median(delays[1]))


def send_all(send: Send, pipe: Connection, job: Job) -> None:
    for _ in range(job.calls):
        send(job.value)
    wait([pipe])


def subscribe(pipe: Connection, root: str, name: str, job: Job) -> None:
    add, channel = Tally(pipe, job).add, ChannelSpace.open(root).channel(name)
    handlers: Any = None
    if job.kind == "array":
        handlers = {Format.of(TRACE): lambda event: add(event.values["samples"][-1])}
    elif job.kind in ("row", "sender", "morph", "list"):
        handlers = {Format.of(READING): lambda event: add(event.values["value"])}
    subscription = channel.subscribe(handlers, max_wait=60, arrays="numpy" if job.kind == "array" else "list")
    pipe.send(None)
    if handlers is not None:
        subscription.run(None)
    for delivery in subscription.deliveries(None):
        batch = delivery.batch
        add(batch["value"].to_numpy().sum() if job.kind == "batch" else batch["samples"].values.to_numpy()[-1])


def make_encoder(job: Job) -> Callable[[Any], bytes]:
    """What the client of NATS is given; it takes only bytes."""
    return (lambda batch: batch.serialize().to_pybytes()) if job.kind == "batch" else msgspec.msgpack.Encoder().encode


def make_pusher(socket: Any, job: Job) -> Send:
    send, encode = socket.send, msgspec.msgpack.Encoder().encode
    if job.kind == "batch":
        return lambda batch: send(batch.serialize(), copy=False)
    if "array" in job.kind:
        return lambda row: send(encode(row | {"samples": row["samples"].data}), copy=False)
    return lambda row: send(encode(row))


def make_reader(job: Job) -> Callable[[bytes], Any]:
    """The peer's function from a message to the number that counts. It converts the later version by hand."""
    if job.kind == "batch":
        schema = job.value.schema
        return lambda data: pa.ipc.read_record_batch(pa.py_buffer(data), schema)["value"].to_numpy().sum()
    row = job.value[0] if job.kind == "list" else job.value
    fields = [(name, memoryview if name == "samples" else type(value)) for name, value in row.items()]
    record: Any = msgspec.defstruct("Record", fields)
    decode: Any = msgspec.msgpack.Decoder(list[record] if job.kind == "list" else record).decode
    if job.kind == "list":
        return decode
    if "array" in job.kind:
        return lambda data: np.frombuffer(decode(data).samples)[-1]
    if job.kind == "morph":
        return lambda data: decode(data).milli / 1000.0
    return lambda data: decode(data).value


def pull(pipe: Connection, address: str, job: Job) -> None:
    socket = zmq.Context().socket(zmq.PULL)
    socket.bind(address)
    add, read, receive = Tally(pipe, job).add, make_reader(job), socket.recv
    pipe.send(None)
    while job.kind == "list":
        for record in read(receive()):
            add(record.value)
    while True:
        add(read(receive()))


def take_from_nats(pipe: Connection, server: str, subject: str, job: Job) -> None:
    add, read = Tally(pipe, job).add, make_reader(job)

    def handle_list(data: bytes) -> None:
        for record in read(data):
            add(record.value)

    nats.listen(server, subject, handle_list if job.kind == "list" else lambda data: add(read(data)), pipe)


def compare_commits(bench: Bench, count: int = 100) -> Row:
    """The layout of a space needs at least two new files, each synced with its folder."""
    channel = bench.space.create_channel("durable", READING)
    folders = [os.open(tempfile.mkdtemp(dir=bench.folder), os.O_RDONLY) for _ in range(2)]

    def write_files() -> None:
        for folder in folders * count:
            file = os.open(uuid.uuid4().hex, os.O_WRONLY | os.O_CREAT, dir_fd=folder)
            os.write(file, msgspec.msgpack.encode(ROW))
            os.fsync(file)
            os.close(file)
            os.fsync(folder)

    times = best(lambda: [channel.submit(ROW) for _ in range(count)], write_files)
    for folder in folders:
        os.close(folder)
    return Row("a durable commit of one event", "two synced files", *times, count, "commits", 0.5)


def compare_threads(bench: Bench, count: int = 200) -> Row:
    submit, rows = bench.space.create_channel("threads", READING).submit, [ROW] * count
    with ThreadPoolExecutor(8) as pool:
        times = best(lambda: list(pool.map(submit, rows)), lambda: list(map(submit, rows)))
    return Row("durable events from eight threads", "one thread", *times, count, "events")


def compare_names(bench: Bench, count: int = 1000, sample: int = 25) -> Row:
    seconds = []
    for channel in [bench.space.create_channel(f"named{number}", READING) for number in range(count)]:
        start = time.perf_counter()
        channel.subscribe(name="reader").close()
        seconds.append(time.perf_counter() - start)
    times = median(seconds[-sample:]), median(seconds[:sample])
    return Row("subscribe(name=) on the 1,000th channel", "on the first", *times)

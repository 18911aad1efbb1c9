"""Channels beside pyzmq with msgspec, and a durable commit beside two synced files.

A record leaves one process as a dict, and a handler in another reads its values. Batches are Arrow's on both sides, and
pyzmq sends them as Arrow IPC. Figures are wall time until the last is handled, the best of three turns.
"""

from __future__ import annotations

import os
import tempfile
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from multiprocessing.connection import Connection
from typing import Any, Literal, NamedTuple

import msgspec
import numpy as np
import pyarrow as pa
import zmq

from benchmarks import Row
from benchmarks.events.live import PEER, Bench, best, process, wait
from pbio_spark import ChannelSpace, Format, evolve

READING = {"reading": {"id": "int64", "time": "float64", "value": "float64", "site": "string"}}
LATER = {"reading": {"id": "int64", "time": "float64", "milli": "float64", "site": "string"}}
TRACE = {"trace": {"id": "int64", "samples": "float64[]"}}
ROW = {"id": 1, "time": 1.0, "value": 2.0, "site": "x" * 60}


class Job(NamedTuple):
    """Some calls that each send `value`. The number that the receiver reads of each event is 2."""

    title: str
    kind: Literal["row", "sender", "morph", "batch", "array", "array column"]
    value: Any
    calls: int
    goal: float

    @property
    def events(self) -> int:
        return self.calls * (len(self.value) if self.kind == "batch" else 1)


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
        Job("100 B, submit", "row", ROW, 20_000, 0.14),
        Job("100 B, submit, morphed", "morph", {"id": 1, "time": 1.0, "milli": 2e3, "site": ROW["site"]}, 20_000, 0.12),
        Job("100 B, sender", "sender", ROW, 100_000, 0.55),
        Job("batches of 100 rows", "batch", pa.RecordBatch.from_pylist([ROW] * 100), 1000, 0.1),
        Job("batches of 10,000 rows", "batch", pa.RecordBatch.from_pylist([ROW] * 10_000), 150, 0.35),
        Job("100 kB of doubles, a handler with numpy", "array", trace, 2000, 0.9),
        Job("100 kB of doubles, deliveries()", "array column", trace, 2000, 0.5),
    )
    with tempfile.TemporaryDirectory(prefix="peers") as folder:
        os.environ["PBIO_RUNTIME_DIR"] = f"{folder}/run"
        bench = Bench(folder)
        for number, job in enumerate(jobs):
            yield compare(bench, f"job{number}", job)
        yield compare_commits(bench)


def compare(bench: Bench, name: str, job: Job) -> Row:
    channel = bench.space.create_channel(name, TRACE if "array" in job.kind else READING, live=True)
    address = bench.address()
    with ExitStack() as stack:
        pipe = stack.enter_context(process(subscribe, bench.space.root, name, job))
        peer_pipe = stack.enter_context(process(pull, address, job))
        push = stack.enter_context(bench.context.socket(zmq.PUSH))
        push.connect(address)
        if job.kind == "morph":
            channel = bench.space.evolve_channel(name, evolve(READING, LATER, changes={"value": "milli / 1000.0"}))
        send = stack.enter_context(channel.sender()).send if job.kind == "sender" else channel.submit
        times = best(partial(send_all, send, job, pipe), partial(send_all, make_pusher(push, job), job, peer_pipe))
    return Row(job.title, PEER, *times, job.events, "events", job.goal)


def send_all(send: Callable[[Any], object], job: Job, pipe: Connection) -> None:
    for _ in range(job.calls):
        send(job.value)
    wait([pipe])


def subscribe(pipe: Connection, root: str, name: str, job: Job) -> None:
    add, channel = Tally(pipe, job).add, ChannelSpace.open(root).channel(name)
    handlers: Any = None
    if job.kind == "array":
        handlers = {Format.of(TRACE): lambda event: add(event.values["samples"][-1])}
    elif job.kind in ("row", "sender", "morph"):
        handlers = {Format.of(READING): lambda event: add(event.values["value"])}
    subscription = channel.subscribe(handlers, max_wait=60, arrays="numpy" if job.kind == "array" else "list")
    pipe.send(None)
    if handlers is not None:
        subscription.run(None)
    for delivery in subscription.deliveries(None):
        batch = delivery.batch
        add(batch["value"].to_numpy().sum() if job.kind == "batch" else batch["samples"].values.to_numpy()[-1])


def make_pusher(socket: Any, job: Job) -> Callable[[Any], object]:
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
    fields = [(name, memoryview if name == "samples" else type(value)) for name, value in job.value.items()]
    decode: Any = msgspec.msgpack.Decoder(msgspec.defstruct("Record", fields)).decode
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
    while True:
        add(read(receive()))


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

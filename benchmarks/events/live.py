"""Live channels and senders, beside pyzmq with msgspec between the same processes, and beside lxml.

Apart from those of `single`, figures are wall time until the last receiver has the values of the last event, the best
of three turns; those of modulators are CPU time of the source. pyzmq uses PUSH and PULL over Unix sockets, and
a socket for each sink.
"""

from __future__ import annotations

import multiprocessing
import os
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import cycle, islice
from multiprocessing.connection import Connection
from typing import Any

import msgspec
import zmq

from benchmarks import Row
from benchmarks.events import single
from pbio_spark import Channel, ChannelSpace, Modulator

TYPE = {"sample": {"t": "int64", "data": "binary"}}
SMALL = 100
LAST = -1
"""The `t` of an event whose arrival is reported."""
PEER = "pyzmq with msgspec"

Run = Callable[[], object]


class Sample(msgspec.Struct):
    t: int
    data: bytes


pack = msgspec.msgpack.Encoder().encode
unpack = msgspec.msgpack.Decoder(Sample).decode


def rows() -> Iterator[Row]:
    with tempfile.TemporaryDirectory(prefix="live") as folder:
        os.environ["PBIO_RUNTIME_DIR"] = f"{folder}/run"
        bench = Bench(folder)
        yield from single.compare_with_plain(bench.space)
        yield from single.compare_with_xml(bench.space)
        yield from bench.pipelines()
        yield from bench.filters()
        yield from bench.sinks()
        yield from bench.channels()
        yield from bench.durable()


def best(ours: Run, theirs: Run, clock: Callable[[], float] = time.perf_counter) -> tuple[float, float]:
    """The first turn warms up."""
    times: list[list[float]] = [[], []]
    for _ in range(4):
        for own, run in zip(times, (ours, theirs), strict=True):
            start = clock()
            run()
            own.append(clock() - start)
    return min(times[0][1:]), min(times[1][1:])


def event(size: int, t: int = 0) -> dict[str, Any]:
    return {"t": t, "data": bytes(size - 8)}


def sink(
    pipe: Connection,
    root: str,
    names: Sequence[str],
    then: str | None,
    modulator: Modulator | None,
    delivery: Any = "async",
) -> None:
    """Passes events on to a channel, or reports the last."""
    space = ChannelSpace.open(root)
    onward = None if then is None else space.channel(then).submit

    def handle(event: Any) -> None:
        if onward is not None:
            onward(event.values, delivery=delivery)
        elif event.values["t"] == LAST:
            pipe.send(None)

    subscriptions = [space.channel(name).subscribe(handle, modulator=modulator, max_wait=60) for name in names]
    pipe.send(None)
    while len(subscriptions) > 1:
        for one in subscriptions:
            one.run()
    subscriptions[0].run(None)


def peer_sink(pipe: Connection, address: str, then: str | None) -> None:
    context: Any = zmq.Context()
    pull, push = context.socket(zmq.PULL), context.socket(zmq.PUSH)
    pull.bind(address)
    if then is not None:
        push.connect(then)
    pipe.send(None)
    while message := unpack(pull.recv()):
        if then is not None:
            push.send(pack(message))
        elif message.t == LAST:
            pipe.send(None)


@contextmanager
def process(target: Callable[..., None], *arguments: object) -> Iterator[Connection]:
    ours, theirs = multiprocessing.Pipe()
    made = multiprocessing.get_context("forkserver").Process(target=target, args=(theirs, *arguments))
    made.start()
    try:
        theirs.close()
        wait([ours])
        yield ours
    finally:
        made.kill()
        made.join()


class Bench:
    def __init__(self, folder: str) -> None:
        multiprocessing.set_forkserver_preload(["pbio_spark.channels.live.subscription", "pbio_spark.channels.space"])
        self.folder, self.space, self.made = folder, ChannelSpace.create(f"{folder}/space"), 0
        self.context: Any = zmq.Context()
        self.context.linger = 0

    def channel(self) -> Channel:
        self.made += 1
        return self.space.create_channel(f"c{self.made}", TYPE, live=True)

    def address(self) -> str:
        self.made += 1
        return f"ipc://{self.folder}/{self.made}"

    def peer(self, stack: ExitStack, then: str | None = None) -> tuple[Any, Connection, str]:
        """A socket to a new sink of pyzmq."""
        address, push = self.address(), stack.enter_context(self.context.socket(zmq.PUSH))
        pipe = stack.enter_context(process(peer_sink, address, then))
        push.connect(address)
        return push, pipe, address

    def pipelines(self, count: int = 1000) -> Iterator[Row]:
        """One event in flight, through some processes and back."""
        with ExitStack() as stack:
            first, address, pull = self.channel(), self.address(), stack.enter_context(self.context.socket(zmq.PULL))
            back = stack.enter_context(first.subscribe()).events(None)
            pull.bind(address)
            for stages in range(1, 6):
                before, first = first, self.channel()
                stack.enter_context(process(sink, self.space.root, [first.name], before.name, None))
                push, _, address = self.peer(stack, address)

                def ours(submit: Any = first.submit, one: Any = event(SMALL)) -> None:  # noqa: B008
                    for _ in range(count):
                        submit(one)
                        next(back)

                def theirs(send: Any = push.send, one: Any = event(SMALL)) -> None:  # noqa: B008
                    for _ in range(count):
                        send(pack(one))
                        unpack(pull.recv())

                if stages in (1, 3, 5):
                    what = "round trip of 100 B" if stages == 1 else f"round trip through {stages} processes"
                    yield Row(what, PEER, *best(ours, theirs), count, "trips", 0.4 if stages == 1 else None)

    def filters(self, count: int = 20_000) -> Iterator[Row]:
        """Beside a channel whose subscriber takes all events."""
        counting, plain = "{ static int k = 0; return k++ % 10 == 0 || input.t < 0; }", self.channel()
        with process(sink, self.space.root, [plain.name], None, None) as plain_pipe:
            for what, code, send, events, goal in (
                ("none, in a burst", rejecting(0), flood, count, 1 / 1.2),
                ("half, in a burst", rejecting(5), flood, count, 1),
                ("nine of ten, in a burst", rejecting(9), flood, count, 1),
                ("all, in a burst", rejecting(10), flood, count, None),
                ("nine of ten by a counter, in a burst", counting, flood, count, None),
                ("nine of ten, with pauses", rejecting(9), trickle, count // 10, 1),
            ):
                channel = self.channel()
                with process(sink, self.space.root, [channel.name], None, Modulator(filter=code)) as pipe:
                    ours, theirs = partial(send, channel, events, pipe), partial(send, plain, events, plain_pipe)
                    times = best(ours, theirs, time.process_time)
                yield Row(f"100 B, a modulator rejects {what}", "sending all", *times, events, "events", goal)

    def sinks(self, count: int = 3000) -> Iterator[Row]:
        with ExitStack() as stack:
            channel, pipes, peers = self.channel(), [], []
            for sinks in range(1, 17):
                pipes.append(stack.enter_context(process(sink, self.space.root, [channel.name], None, None)))
                peers.append(self.peer(stack))
                if sinks in (1, 4, 16):
                    pushes, peer_pipes, _ = zip(*peers, strict=True)
                    times = best(
                        lambda: burst([channel], SMALL, count, pipes, True),
                        lambda: peer_burst(pushes, SMALL, count, peer_pipes),  # noqa: B023
                    )
                    yield Row(f"100 B to {sinks} sinks, sender", PEER, *times, count, "events")

    def channels(self, count: int = 4 * 4096) -> Iterator[Row]:
        """The sink polls each of its subscriptions in turn."""
        channels = [self.channel() for _ in range(4096)]
        with process(sink, self.space.root, [channels[0].name], None, None) as alone:
            one = best(lambda: burst(channels[:1], SMALL, count, [alone]), lambda: None)[0]
        for many in (64, 4096):
            with process(sink, self.space.root, [own.name for own in channels[:many]], None, None) as pipe:
                took = best(lambda: burst(channels[:many], SMALL, count, [pipe]), lambda: None)[0]  # noqa: B023
            yield Row(f"100 B over {many} channels, submit", "one channel", took, one, count, "events")

    def durable(self, count: int = 200_000, few: int = 100) -> Iterator[Row]:
        channel, one = self.space.create_channel("durable", TYPE), event(SMALL)

        def send() -> None:
            with channel.sender(producer="p") as sender:
                for _ in range(count):
                    sender.send(one)

        ours, theirs = best(send, lambda: [channel.submit(one) for _ in range(few)])
        yield Row("100 B to a durable channel, sender", "submit", ours, theirs * count / few, count, "events", 400)


def burst(
    channels: Sequence[Channel], size: int, count: int, pipes: Sequence[Connection], is_sender: bool = False
) -> None:
    one = event(size)
    with ExitStack() as stack:
        sends: list[Any] = [stack.enter_context(own.sender()).send if is_sender else own.submit for own in channels]
        for _ in range(count // len(sends) - 1):
            for send in sends:
                send(one)
        for send in sends[:-1]:
            send(one)
        sends[-1](event(size, LAST))
    wait(pipes)


def rejecting(tenths: int) -> str:
    """A filter that rejects some tenths of the events of `flood` and `trickle`."""
    return f"{{ return input.t < 0 || input.t * 3 % 10 >= {tenths}; }}"


def flood(channel: Channel, count: int, pipe: Connection) -> None:
    submit = channel.submit
    for one in islice(cycle([event(SMALL, t) for t in range(10)]), count - 1):
        submit(one)
    burst([channel], SMALL, 1, [pipe])


def trickle(channel: Channel, count: int, pipe: Connection) -> None:
    """Some thousands a second, so that ZeroMQ cannot write several events at once."""
    for t in range(count - 1):
        channel.submit(event(SMALL, t))
        time.sleep(1e-4)
    burst([channel], SMALL, 1, [pipe])


def wait(pipes: Sequence[Connection]) -> None:
    for pipe in pipes:
        if not pipe.poll(60):
            raise TimeoutError("a sink has not reported")
        pipe.recv()


def peer_burst(sockets: Sequence[Any], size: int, count: int, pipes: Sequence[Connection]) -> None:
    one, sends = event(size), [socket.send for socket in sockets]
    for _ in range(count - 1):
        message = pack(one)
        for send in sends:
            send(message)
    for send in sends:
        send(pack(event(size, LAST)))
    wait(pipes)

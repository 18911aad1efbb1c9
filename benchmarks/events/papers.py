"""The headline experiments of the papers at a small size, as curves for notebooks/06-the-papers.ipynb."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from multiprocessing.connection import Connection
from typing import Any, TypeAlias

import zmq

from benchmarks.events import gateways, single
from benchmarks.events.live import (
    LAST,
    PEER,
    SMALL,
    Bench,
    best,
    burst,
    event,
    flood,
    pack,
    peer_burst,
    process,
    rejecting,
    sink,
    unpack,
    wait,
)
from benchmarks.events.single import least, time_calls
from pbio_spark import Channel, Format, Modulator
from pbio_spark.connectors.gateways.grid.peers.session import event_to_frame
from pbio_spark.connectors.gateways.grid.protocol.messages import EVENTS
from pbio_spark.connectors.gateways.grid.values.compiled import EventWriter
from pbio_spark.connectors.gateways.grid.values.plan import record_to_plan
from pbio_spark.connectors.gateways.grid.values.shapes import ShapeReader
from pbio_spark.engine.columns import RowWriter, SingleConverter
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.versioning.catalogue import Catalogue

Curves: TypeAlias = dict[str, dict[Any, float]]
"""By its name, each curve's values at some places."""

SIZES = (100, 1000, 10_000, 100_000)
_MICRO = 1e6


def measure_morphing(bench: Bench) -> tuple[Curves, Curves]:
    """By the size of a record, the microseconds of CPU time to encode it, and to decode it."""
    from lxml import etree

    encoding: Curves = defaultdict(dict)
    decoding: Curves = defaultdict(dict)
    encode = RowWriter(Format.of(single.NEW)).quick_item
    for size in SIZES:
        row, count = single.make_message(size), max(100_000 // size, 2)
        calls = partial(encode, row), partial(single.to_xml, row), partial(etree.fromstring, single.to_xml(row))
        binary, text, parsed = least(*(partial(time_calls, call, count) for call in calls))
        morphed, plain, transformed = single.time_receiving(bench.space, size)
        encoding["XML"][size], encoding["PBIO"][size] = text * _MICRO, binary * _MICRO
        times = {"XML": parsed, "PBIO": plain, "XML, with XSLT": transformed, "PBIO, morphed": morphed}
        for name, seconds in times.items():
            decoding[name][size] = seconds * _MICRO
    return encoding, decoding


def measure_filters(bench: Bench, count: int = 10_000) -> Curves:
    """By the percentage that a filter rejects, the source's microseconds of CPU time for an event of 100 bytes."""
    with ExitStack() as stack:
        floods = []
        for modulator in (None, *(Modulator(filter=rejecting(tenths)) for tenths in range(0, 11, 2))):
            channel = bench.channel()
            pipe = stack.enter_context(process(sink, bench.space.root, [channel.name], None, modulator))
            floods.append(partial(time_calls, partial(flood, channel, count, pipe), 1))
        plain, *filtered = (seconds / count * _MICRO for seconds in least(*floods))
    shares = range(0, 101, 20)
    return {"sending all": dict.fromkeys(shares, plain), "with the filter": dict(zip(shares, filtered, strict=True))}


def measure_round_trips(bench: Bench, count: int = 200) -> Curves:
    """By the size of an event, the microseconds to another process and back."""
    curves: Curves = defaultdict(dict)
    with ExitStack() as stack:
        there, back, address = bench.channel(), bench.channel(), bench.address()
        answers = stack.enter_context(back.subscribe()).events(None)
        stack.enter_context(process(sink, bench.space.root, [there.name], back.name, None))
        pull = stack.enter_context(bench.context.socket(zmq.PULL))
        pull.bind(address)
        push, _, _ = bench.peer(stack, address)
        for size in SIZES:
            ours = partial(_ask, there.submit, event(size), answers.__next__, count)
            times = best(
                ours, partial(_ask, lambda row: push.send(pack(row)), event(size), lambda: unpack(pull.recv()), count)
            )
            curves["a live channel"][size], curves[PEER][size] = (one / count * _MICRO for one in times)
    return curves


def _ask(send: Callable[[Any], object], message: object, receive: Callable[[], object], count: int) -> None:
    for _ in range(count):
        send(message)
        receive()


def measure_bandwidth(bench: Bench) -> Curves:
    """By the size of an event, the megabytes a second that reach another process from a sender."""
    curves: Curves = defaultdict(dict)
    with ExitStack() as stack:
        channel = bench.channel()
        pipe = stack.enter_context(process(sink, bench.space.root, [channel.name], None, None))
        push, peer_pipe, _ = bench.peer(stack)
        for size in SIZES:
            count = min(20_000, 50_000_000 // size)
            ours = partial(burst, [channel], size, count, [pipe], is_sender=True)
            times = best(ours, partial(peer_burst, [push], size, count, [peer_pipe]))
            curves["a live channel"][size], curves[PEER][size] = (size * count / 1e6 / one for one in times)
    return curves


def measure_sinks(bench: Bench) -> Curves:
    """By the number of processes that subscribe, the microseconds for an event of 100 bytes."""
    curves: Curves = defaultdict(dict)
    with ExitStack() as stack:
        channel, pipes = bench.channel(), list[Connection]()
        for sinks in (1, 2, 4, 8):
            while len(pipes) < sinks:
                pipes.append(stack.enter_context(process(sink, bench.space.root, [channel.name], None, None)))
            curves["synchronous"][sinks] = _time_synchronous([channel], pipes)
            curves["queued"][sinks] = _time_queued([channel], pipes)
    return curves


def measure_pipelines(bench: Bench) -> Curves:
    """By the number of processes that an event of 100 bytes passes in turn, the microseconds for one."""
    curves: Curves = defaultdict(dict)
    for name, delivery, measure in (("synchronous", "sync", _time_synchronous), ("queued", "async", _time_queued)):
        with ExitStack() as stack:
            first = bench.channel()
            pipe = stack.enter_context(process(sink, bench.space.root, [first.name], None, None))
            curves[name][1] = measure([first], [pipe])
            for stages in range(2, 6):
                following, first = first, bench.channel()
                stack.enter_context(process(sink, bench.space.root, [first.name], following.name, None, delivery))
                curves[name][stages] = measure([first], [pipe])
    return curves


def measure_channels(bench: Bench) -> Curves:
    """By the number of channels that a source and a sink use in turn, the microseconds for an event of 100 bytes."""
    curves: Curves = defaultdict(dict)
    for many in (1, 4, 16, 64, 256):
        channels = [bench.channel() for _ in range(many)]
        with process(sink, bench.space.root, [one.name for one in channels], None, None) as pipe:
            curves["synchronous"][many] = _time_synchronous(channels, [pipe], max(many, 64))
            curves["queued"][many] = _time_queued(channels, [pipe])
    return curves


def _time_synchronous(channels: Sequence[Channel], pipes: Sequence[Connection], count: int = 64) -> float:
    def send() -> None:
        for number in range(1, count + 1):
            channels[number % len(channels)].submit(event(SMALL, LAST if number == count else 0), delivery="sync")
        wait(pipes)

    return best(send, lambda: None)[0] / count * _MICRO


def _time_queued(channels: Sequence[Channel], pipes: Sequence[Connection], count: int = 2048) -> float:
    return best(partial(burst, channels, SMALL, count, pipes), lambda: None)[0] / count * _MICRO


def measure_grid_events(count: int = 2000) -> Curves:
    """How many of the paper's events a second of CPU time encodes and decodes."""
    values, form = gateways.event(12_345), Format.of(gateways.LOAD)
    plan = record_to_plan(gateways.LOAD, gateways.NAME, EVENTS)
    writer, reader = EventWriter(plan), ShapeReader({"12": plan})
    message = event_to_frame("12", writer.write(values))[4:]
    converter: Any = ReadPlanner(ReadRequest.of_type(form), Catalogue()).plan(InputSummary([form])).converters[form.id]
    encode, decode = RowWriter(form).quick_item, SingleConverter(converter).convert  # as on a live channel
    item = encode(values)
    if item is None or decode(item) != values:
        raise ValueError("the binary record has other values")
    calls = {
        ("XML", "encode"): lambda: event_to_frame("12", writer.write(values)),
        ("XML", "decode"): partial(reader.read, message),
        ("PBIO", "encode"): partial(encode, values),
        ("PBIO", "decode"): partial(decode, item),
    }
    curves: Curves = defaultdict(dict)
    times = least(*(partial(time_calls, call, count) for call in calls.values()))
    for (name, work), seconds in zip(calls, times, strict=True):
        curves[name][work] = 1 / seconds
    return curves

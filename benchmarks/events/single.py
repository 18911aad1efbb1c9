"""A part of `live`: what programs and versions add to a single event, and morphing beside lxml. All is CPU time."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import numpy as np

from benchmarks import Row
from pbio_spark import Channel, ChannelSpace, Format, Modulator, evolve

FIELDS = {"id": "int64", "temp": "float64", "site": "string"}
READING, WIDER = {"reading": FIELDS}, {"reading": FIELDS | {"level": "int32"}}
RENAMED = {"reading": {"id": "int64", "celsius": "float64", "site": "string"}}
TRANSFORM = "{ output.id = input.id; output.celsius = (input.temp - 32) / 1.8; output.site = input.site; return 1; }"

# The example of Morphable Messaging, figures 4 to 6.
OLD = {"MonitoringMsg": dict.fromkeys(("avg_rqueue_length", "free_memory", "rx_tx_bytes"), "int32")}
TOTALS = {"total_memory": 4096, "used_memory": 1024, "rx_bytes": 500, "tx_bytes": 700}
QUEUES = {"number_of_cpus": "int32", "rqueue_length": "int32[number_of_cpus]"}
NEW = {"NewMonitoringMsg": QUEUES | dict.fromkeys(TOTALS, "int32")}
TO_OLD = """{
    int i, sum = 0;
    for (i = 0; i < new.number_of_cpus; i++) sum += new.rqueue_length[i];
    old.avg_rqueue_length = sum / new.number_of_cpus;
    old.free_memory = new.total_memory - new.used_memory;
    old.rx_tx_bytes = new.rx_bytes + new.tx_bytes;
}"""
XSLT = """<MonitoringMsg xmlns:xsl="http://www.w3.org/1999/XSL/Transform" xsl:version="1.0">
  <avg_rqueue_length><xsl:value-of select="floor(sum(*/rqueue_length/i) div */number_of_cpus)"/></avg_rqueue_length>
  <free_memory><xsl:value-of select="*/total_memory - */used_memory"/></free_memory>
  <rx_tx_bytes><xsl:value-of select="*/rx_bytes + */tx_bytes"/></rx_tx_bytes>
</MonitoringMsg>"""
SIZES = {"100 B": 100, "1 kB": 1000, "10 kB": 10_000, "100 kB": 100_000, "1 MB": 1_000_000}


def time_calls(call: Callable[[], object], count: int) -> float:
    """The seconds of one call."""
    start = time.process_time()
    for _ in range(count):
        call()
    return (time.process_time() - start) / count


def least(*measures: Callable[[], float]) -> list[float]:
    """The best of seven turns."""
    return list(map(min, zip(*([measure() for measure in measures] for _ in range(7)), strict=True)))


def compare_with_plain(space: ChannelSpace, count: int = 5000) -> Iterator[Row]:
    """From `submit` to the handler in one process, where no socket hides the difference."""
    row, last = {"id": 1, "temp": 212.0, "site": "x" * 75}, deque[Any](maxlen=1)
    wider, renamed = row | {"level": 3}, {"id": 1, "celsius": 100.0, "site": row["site"]}

    def create(name: str, type_: Any = READING) -> Channel:
        return space.create_channel(name, type_, live=True)

    def evolved(name: str) -> Channel:
        return space.evolve_channel(create(name), evolve(READING, RENAMED, changes={"temp": "celsius * 1.8 + 32"}))

    def compare(
        what: str, channel: Channel, sent: Any, wanted: Any, type_: Any = None, form: Any = None, **code: Any
    ) -> Row:
        with plain.subscribe(last.append), channel.subscribe({type_ and Format.of(type_): last.append}, **code):
            submits = partial(plain.submit, row), partial(channel.submit, sent, **({"format": form} if form else {}))
            theirs, ours = least(*(partial(time_calls, submit, count) for submit in submits))
        if last[0].values != wanted:
            raise ValueError(f"{what}: {last[0].values}")
        return Row(f"100 B, {what}", "a plain event", ours, theirs, 1, "events", 0.5)

    plain, counting = create("plain"), Modulator(filter="{ static long k = 0; return k++ >= 0; }")
    yield compare(
        "a modulator's transform",
        create("transform"),
        row,
        renamed,
        modulator=Modulator(transform=TRANSFORM, type=RENAMED),
    )
    yield compare("a modulator's filter with a static", create("static"), row, row, modulator=counting)
    yield compare("a filter at the subscriber", create("filter"), row, row, filter="{ return input.id > 0; }")
    yield compare("a field more than the subscriber's type", create("subset", WIDER), wider, row, READING)
    yield compare("a field more than the channel's type", create("superset"), wider, row, form=Format.of(WIDER))
    yield compare("after an evolution", evolved("both new"), renamed, renamed)
    yield compare("from a new source to an old subscriber", evolved("down"), renamed, row, READING)
    yield compare("from an old source to a new subscriber", evolved("up"), row, renamed)


def compare_with_xml(space: ChannelSpace) -> Iterator[Row]:
    for label, size in SIZES.items():
        morphed, plain, xml = time_receiving(space, size)
        yield Row(f"receiving {label}, morphed", "not morphed", morphed, plain, 1, "events", 0.5)
        yield Row(
            f"receiving {label}, morphed", "lxml, parse and XSLT", morphed, xml, 1, "events", 1 if size < 10_000 else 10
        )


def make_message(size: int) -> dict[str, Any]:
    """The paper's new message, with as many processors as make its record so large."""
    lengths = np.random.default_rng(size).integers(0, 100, (size - 32) // 4, np.int32)
    return {"number_of_cpus": len(lengths), "rqueue_length": lengths, **TOTALS}


def to_xml(row: dict[str, Any]) -> bytes:
    texts = row | {"rqueue_length": "".join(f"<i>{length}</i>" for length in row["rqueue_length"].tolist())}
    elements = "".join(f"<{name}>{text}</{name}>" for name, text in texts.items())
    return f"<NewMonitoringMsg>{elements}</NewMonitoringMsg>".encode()


def time_receiving(space: ChannelSpace, size: int) -> list[float]:
    """From a message in memory to an `Event` of the old type, to one of its own, and to lxml's tree of the old type."""
    from lxml import etree

    channel, count = space.create_channel(f"paper {size}", evolve(OLD, NEW, TO_OLD), live=True), max(200_000 // size, 2)
    row = make_message(size)
    xml = to_xml(row)
    transform = etree.XSLT(etree.fromstring(XSLT))
    with channel.subscribe({Format.of(OLD): None}) as old, channel.subscribe() as new:
        morphed, plain = old.events(None), new.events(None)

        def time_morphed() -> float:
            for _ in range(count):
                channel.submit(row)
            return time_calls(morphed.__next__, count)

        times = least(
            time_morphed,
            partial(time_calls, plain.__next__, count),
            partial(time_calls, lambda: transform(etree.fromstring(xml)), count),
        )
        channel.submit(row)
        if next(morphed).values != {field.tag: int(field.text) for field in transform(etree.fromstring(xml)).getroot()}:
            raise ValueError("E-code and XSLT disagree")
    return times

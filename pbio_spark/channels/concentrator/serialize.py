"""Encoded events <-> the bytes of a message. What a process sends is checked before it comes near the log."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, NoReturn, TypeAlias

import msgspec
import numpy as np
import numpy.typing as npt
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import LARGEST, is_name
from pbio_spark.channels.commits.groups import ABSENT, NO_NUMBER, NO_TIME, ROW, Groups, Int64s, are_dates
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.layout import FORMAT_NAME
from pbio_spark.channels.publish.submission import SEQUENCES
from pbio_spark.engine.columns import Encoded
from pbio_spark.formats import Format
from pbio_spark.wire import DATA_ITEM, ITEM_HEAD

Lookup: TypeAlias = "Callable[[str], Format]"
"""The format of an ID in hexadecimal. Raises PBIO_UNKNOWN_FORMAT."""

_LIMITS = np.iinfo(np.int64)
_BOUNDS = {
    "channel": (1, LARGEST),
    "file": (0, 0),
    "format": (0, 0),
    "producer": (NO_NUMBER, LARGEST),
    "sequence": (NO_NUMBER, SEQUENCES[-1]),
    "derivation": (NO_NUMBER, NO_NUMBER),
}
_LEAST, _MOST = (
    np.array([_BOUNDS.get(name, (_LIMITS.min, _LIMITS.max))[i] for name in ROW.names or ()], np.int64) for i in (0, 1)
)
"""The range of each column of a group; the other columns are checked against each other."""


_Count: TypeAlias = Annotated[int, msgspec.Meta(ge=0, le=LARGEST)]


class _Head(msgspec.Struct):
    """What the JSON of a message says of a part; `sequences` and `event_times` have a group's index and length."""

    format: str
    producers: tuple[str, ...]
    groups: _Count
    events: _Count
    bytes: _Count
    sequences: list[tuple[_Count, _Count]] = []
    event_times: list[tuple[_Count, _Count]] = []


def prepared_to_message(events: Sequence[Prepared]) -> tuple[list[dict[str, Any]], list[Any]]:
    """Events as JSON values, and the buffers that these describe."""
    said, buffers = [], []
    for one in events:
        groups = one.groups
        own = [(name, getattr(groups, name)) for name in ("sequences", "event_times")]
        said.append(
            {
                "format": one.format.id.hex(),
                "producers": list(groups.producers),
                "groups": len(groups),
                "events": len(one.encoded.offsets) - 1,
                "bytes": one.encoded.buffer.size,
                **{name: [[i, len(values)] for i, values in known.items()] for name, known in own if known},
            }
        )
        buffers += [groups.rows.tobytes(), one.encoded.offsets.tobytes(), one.encoded.buffer]
        buffers += [values.tobytes() for _, known in own for values in known.values()]
    return said, buffers


def size_of(events: Sequence[Prepared]) -> int:
    """The approximate number of bytes of the message."""
    return sum(
        one.encoded.buffer.size
        + 24 * len(one.encoded.offsets)
        + (ROW.itemsize + 8) * len(one.groups)
        + sum(len(name) + 20 for name in one.groups.producers)
        for one in events
    )


@dataclass(frozen=True, slots=True)
class Part:
    """Events of one format as they came: their lengths add up, and nothing else is known of them.

    Attributes:
        groups, events: how many there are.
        rows, offsets: int64s.
        items: the events.
        own: by the index of a group, the values of its events, for numbers and for times.
    """

    format: Format
    producers: tuple[str, ...]
    groups: int
    events: int
    rows: memoryview
    offsets: memoryview
    items: memoryview
    own: Sequence[dict[int, Int64s]]


def message_to_parts(said: Any, body: memoryview, lookup: Lookup) -> list[Part]:
    """The parts of a message, which share its memory.

    Raises PBIO_BAD_VALUE for lengths that do not add up, and PBIO_UNKNOWN_FORMAT.
    """
    try:
        heads = msgspec.convert(said, list[_Head])
    except msgspec.ValidationError as error:
        _bad(str(error)[:200])

    def take(count: int) -> memoryview:
        nonlocal body
        if count > len(body):
            _bad("the lengths add up to more bytes than there are")
        taken, body = body[:count], body[count:]
        return taken

    made = []
    for head in heads:
        if not FORMAT_NAME.fullmatch(head.format) or not all(map(is_name, head.producers)):
            _bad("a format without an ID, or producers without names")
        if not head.groups or not head.events:
            _bad("a part without events")
        arrays = take(ROW.itemsize * head.groups), take(8 * head.events + 8), take(head.bytes)
        own = []
        for pairs in (head.sequences, head.event_times):
            own.append({index: np.frombuffer(take(8 * count), np.int64).copy() for index, count in pairs})  # aligned
            if len(own[-1]) < len(pairs) or max(own[-1], default=0) >= head.groups:
                _bad("values of events of a group that does not exist")
        made.append(Part(lookup(head.format), head.producers, head.groups, head.events, *arrays, own))
    if not made or len(body):
        _bad("no events, or the lengths add up to fewer bytes than there are")
    return made


def parts_to_prepared(messages: Sequence[Sequence[Part]]) -> list[list[Prepared] | PbioError]:
    """The events of each message; PBIO_BAD_VALUE for those that contradict themselves.

    All are checked in one pass, and one by one only if anything is wrong.
    """
    try:
        of_format: dict[str, list[Part]] = {}
        for message in messages:
            for part in message:
                of_format.setdefault(part.format.id.hex(), []).append(part)
        made = {name: iter(_checked(parts)) for name, parts in of_format.items()}
        return [[next(made[part.format.id.hex()]) for part in message] for message in messages]
    except PbioError as error:
        if len(messages) == 1:
            return [error]
    return [one for message in messages for one in parts_to_prepared([message])]


def _checked(parts: Sequence[Part]) -> Iterator[Prepared]:
    """The events of parts of one format. Raises PBIO_BAD_VALUE before the first one if any contradicts itself."""
    form = parts[0].format
    lengths = [(one.events, one.groups, len(one.items), len(one.producers)) for one in parts]
    events, groups, sizes, producers = np.array(lengths, np.int64).T
    items = b"".join(one.items for one in parts)
    offsets = np.frombuffer(b"".join(one.offsets for one in parts), np.int64)
    rows = np.frombuffer(bytearray(b"".join(one.rows for one in parts)), ROW)
    lasts = np.cumsum(events + 1) - 1
    if offsets[lasts - events].any() or (offsets[lasts] != sizes).any():
        _bad("the events do not fill their bytes")
    # All of them as one part: offsets of hostile sizes may wrap around here, and wrap back in the differences.
    is_start = np.ones(len(offsets), np.bool_)
    is_start[lasts] = False
    places = np.append(offsets[is_start] + np.repeat(_before(sizes), events), len(items))
    _check_items(np.frombuffer(items, np.uint8), places, form)
    moved = rows.copy()
    moved["ordinal"] += np.repeat(_before(events), groups)
    for name in ("start", "end"):
        moved[name] += np.repeat(_before(sizes), groups)
    _check_rows(moved, places, np.repeat(producers, groups))
    if (np.add.reduceat(moved["count"], _before(groups)) != events).any():
        _bad("the groups do not cover all events")
    buffer, names = pa.py_buffer(items), (form.id.hex(),)
    at, first, row = 0, 0, 0
    for part in parts:
        encoded = Encoded(buffer.slice(at, len(part.items)), offsets[first : first + part.events + 1])
        own = rows[row : row + part.groups]
        values = [_values(one, own, name) for one, name in zip(part.own, ("sequence", "event_time"), strict=True)]
        yield Prepared(form, encoded, Groups(own, names, part.producers, *values))
        at, first, row = at + len(part.items), first + part.events + 1, row + part.groups


def _before(counts: Int64s) -> Int64s:
    """The sum of all counts before each."""
    sums: Int64s = np.cumsum(counts) - counts
    return sums


def _values(own: dict[int, Int64s], rows: npt.NDArray[np.void], name: str) -> dict[int, Int64s]:
    """The values of single events of some groups. Raises PBIO_BAD_VALUE if they contradict these."""
    for index, values in own.items():
        row = rows[index]
        is_right = len(values) == row["count"] and values[0] == row[name] != ABSENT[name]
        if is_right and name == "sequence":
            is_right = (np.diff(values) > 0).all() and values[-1] < SEQUENCES.stop
        if not is_right or (name == "event_time" and not are_dates(values).all()):
            _bad(f"the {name}s of events contradict their group")
    return own


def _check_items(items: npt.NDArray[np.uint8], offsets: Int64s, form: Format) -> None:
    """Raise unless each event is one data item of the format with all fields in place; the first and the last offset
    are right."""
    starts, sizes = offsets[:-1, None], offsets[1:] - offsets[:-1]
    start = ITEM_HEAD + len(form.id)
    least = ITEM_HEAD + form.header_size + form.structs[0].record_length
    if sizes.min(initial=least) < least or sizes.max(initial=0) > len(items):
        _bad("an event is too short, or too long")
    # So they are contiguous, and none is outside.
    heads = items[starts + np.arange(ITEM_HEAD)].view(">u8")[:, 0]
    ids = items[starts + np.arange(ITEM_HEAD, start)]
    if (heads != (sizes - ITEM_HEAD) | DATA_ITEM).any() or (ids != np.frombuffer(form.id, np.uint8)).any():
        _bad("an event is not an item of its format")


def _check_rows(rows: npt.NDArray[np.void], offsets: Int64s, producers: Int64s) -> None:
    """Raise unless the groups are contiguous, cover all events, and have possible values.

    Args:
        producers: how many each group may choose from.
    """
    columns = rows.view(np.int64).reshape(-1, len(ROW.names or ()))
    ordinals, counts = rows["ordinal"], rows["count"]
    if counts.min(initial=1) <= 0 or counts.max(initial=0) >= len(offsets) or counts.sum() != len(offsets) - 1:
        _bad("the groups do not cover all events")
    ends = np.cumsum(counts)
    if (ordinals != ends - counts).any():
        _bad("the groups are not contiguous")
    if (rows["start"] != offsets[ordinals]).any() or (rows["end"] != offsets[ends]).any():
        _bad("the groups and their events are in different places")
    times = rows["event_time"]
    wrong = (
        (columns < _LEAST).any()
        or (columns > _MOST).any()
        or (rows["producer"] >= producers).any()
        or ((rows["sequence"] != NO_NUMBER) & (rows["producer"] == NO_NUMBER)).any()
        or not (are_dates(times) | (times == NO_TIME)).all()
        or (rows["sequence"] + counts > SEQUENCES.stop).any()
    )
    if wrong:
        _bad("a group has impossible values")


def _bad(reason: str) -> NoReturn:
    raise PbioError("PBIO_BAD_VALUE", f"a publication for the concentrator contradicts itself: {reason}")

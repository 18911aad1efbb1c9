"""`Prepared`: the one batch type of events on their way into a data file."""

from __future__ import annotations

import struct
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

import numpy as np
import pyarrow as pa

from pbio_spark.channels.commits.groups import NO_NUMBER, Group, Groups, Int64s
from pbio_spark.engine.columns import (
    Encoded,
)
from pbio_spark.formats import Format
from pbio_spark.wire import DATA_ITEM, ITEM_HEAD

_read_head = struct.Struct(">Q").unpack_from


@dataclass(frozen=True, slots=True)
class Prepared:
    """Events of one format, encoded as items of a file, with their groups.

    Attributes:
        groups: where they are, as if `encoded` were the file.
    """

    format: Format
    encoded: Encoded
    groups: Groups

    def without(self, firsts: Mapping[int, int]) -> Prepared:
        """Leave out the first events of some groups: `firsts` maps the index of a group to how many."""
        if not firsts:
            return self
        rows = self.groups.rows.copy()
        sequences, times = dict(self.groups.sequences), dict(self.groups.event_times)
        for i, count in firsts.items():
            row = rows[i]
            row["count"] -= count
            row["ordinal"] += count
            row["start"] = self.encoded.offsets[row["ordinal"]]
            row["sequence"] += count
            if row["count"]:
                for name, known in (("sequence", sequences), ("event_time", times)):
                    if i in known:
                        known[i] = known[i][count:]
                        row[name] = known[i][0]
        groups = replace(self.groups, rows=rows, sequences=sequences, event_times=times)
        return replace(self, groups=groups.take(np.flatnonzero(rows["count"])))

    def of_channels(self, channels: Sequence[int]) -> Prepared:
        """The events of some channels, which may be none."""
        return replace(self, groups=self.groups.take(np.flatnonzero(np.isin(self.groups.rows["channel"], channels))))

    def without_gaps(self) -> Prepared:
        """The same events, without the bytes that belong to none of the groups."""
        rows, offsets = self.groups.rows.copy(), self.encoded.offsets
        ordinals = np.unique(self.groups.ordinals)
        if len(ordinals) == len(offsets) - 1:
            return self
        spans = sorted(set(rows[["start", "end"]].tolist()))
        items = b"".join(self.encoded.buffer.slice(start, end - start) for start, end in spans)
        offsets = np.concatenate([[0], np.cumsum(np.diff(offsets)[ordinals])])
        rows["ordinal"] = np.searchsorted(ordinals, rows["ordinal"])
        rows["start"], rows["end"] = offsets[rows["ordinal"]], offsets[rows["ordinal"] + rows["count"]]
        return Prepared(self.format, Encoded(pa.py_buffer(items), offsets), replace(self.groups, rows=rows))


def find_item_offsets(items: bytes | memoryview, count: int, largest: int = (1 << 48) - 1) -> list[int] | None:
    """Where each data item starts, then where the last one ends; None unless the bytes are so many whole items.

    Args:
        largest: the most bytes of a record.
    """
    found, at = [0], 0
    while at + ITEM_HEAD <= len(items) and 0 < (size := _read_head(items, at)[0] - DATA_ITEM) <= largest:
        found.append(at := at + ITEM_HEAD + size)
    return found if at == len(items) and len(found) == count + 1 else None


def items_to_prepared(
    form: Format,
    items: bytes | bytearray | memoryview,
    offsets: Int64s,
    channel: int,
    producer: str | None,
    sequence: int | None = None,
    times: Int64s | int | None = None,
) -> Prepared:
    """Consecutive data items as one group; `times` are their event times, or the one that all have."""
    first, each = (times, None) if times is None or isinstance(times, int) else (int(times[0]), times)
    said = producer, sequence, first, None, None, each
    group = Group(channel, 0, 0, len(items), 0, len(offsets) - 1, form.id.hex(), *said)
    return Prepared(form, Encoded(pa.py_buffer(items), offsets), Groups.of([group]))


def split(encoded: Encoded, groups: Groups, formats: Sequence[Format]) -> list[Prepared]:
    """A batch for each run of encoded events of one format.

    Args:
        groups: with ordinals, and with the number of their run as their format; the batches take their rows over.
        formats: of each run.
    """
    rows, offsets = groups.rows, encoded.offsets
    rows["start"], rows["end"] = offsets[rows["ordinal"]], offsets[rows["ordinal"] + rows["count"]]
    if len(formats) == 1:
        return [Prepared(formats[0], encoded, replace(groups, formats=(formats[0].id.hex(),)))]
    firsts = np.searchsorted(rows["format"], np.arange(len(formats) + 1))
    ordinals = np.append(rows["ordinal"], len(offsets) - 1)[firsts]
    before = ordinals[rows["format"]]
    rows["start"] -= offsets[before]
    rows["end"] -= offsets[before]
    rows["ordinal"] -= before
    rows["format"] = 0
    made, is_plain = [], not groups.sequences and not groups.event_times
    runs = zip(formats, pairwise(firsts.tolist()), pairwise(ordinals.tolist()), strict=True)
    for form, (first, stop), (ordinal, end) in runs:
        part = replace(groups, rows=rows[first:stop]) if is_plain else groups.take(np.arange(first, stop))
        start = int(offsets[ordinal])
        own = Encoded(encoded.buffer.slice(start, int(offsets[end]) - start), offsets[ordinal : end + 1] - start)
        made.append(Prepared(form, own, replace(_with_own_producers(part), formats=(form.id.hex(),))))
    return made


def _with_own_producers(groups: Groups) -> Groups:
    """The groups with only those producers that they name; changes their rows."""
    if len(groups.producers) < 2:
        return groups
    used, numbers = np.unique(groups.rows["producer"], return_inverse=True)
    absent = int(used[0] == NO_NUMBER)
    groups.rows["producer"] = numbers - absent  # NO_NUMBER is -1
    return replace(groups, producers=tuple(groups.producers[number] for number in used[absent:].tolist()))


def without(events: Sequence[Prepared], known: Mapping[int, int]) -> list[Prepared]:
    """The new events; `known` numbers the groups of all events consecutively."""
    new, first = [], 0
    for one in events:
        count = len(one.groups)
        left = one.without({i - first: known[i] for i in range(first, first + count) if i in known})
        new += [left] if len(left.groups) else []
        first += count
    return new


def by_channel(events: list[Prepared]) -> list[Prepared]:
    """Groups events by channel, unless events of a submission with several channels require their order."""
    of_each = [one.groups.rows["channel"] for one in events]
    if len(events) > 1 and all((channels == channels[0]).all() for channels in of_each):
        events.sort(key=lambda one: int(one.groups.rows["channel"][0]))
    return events


def channels_of(events: Iterable[Prepared]) -> set[int]:
    """The IDs of the channels of events."""
    return {channel for one in events for channel in one.groups.rows["channel"].tolist()}

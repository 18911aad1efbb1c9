"""`SourceBacklog`: the events of a derived channel that wait at their source, for room and then for `dequeue`."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from dataclasses import replace

import numpy as np

from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.live.messages import OVERHEAD

MOST_BYTES = 16 << 20
"""With more, `submit` sends the oldest events, and waits for room as on any channel."""


class SourceBacklog:
    """Use it with the lock of the channel from which its own is derived in the end.

    Attributes:
        size: its bytes, as grants count them.
    """

    def __init__(self) -> None:
        self._groups: deque[Prepared] = deque()
        self.size = 0

    def add(self, events: Iterable[Prepared]) -> None:
        for batch in events:
            for number in range(len(batch.groups)):
                self._groups.append(group := replace(batch, groups=batch.groups.take(np.array([number]))))
                self.size += _size(group)

    def take(self, room: float) -> list[Prepared]:
        """The oldest events that fill some bytes; the last may exceed them."""
        taken = []
        while self._groups and room > 0:
            group = self._groups.popleft()
            self.size -= _size(group)
            if _size(group) > room and group.groups.events > 1:
                group, rest = _split(group, room)
                self._groups.appendleft(rest)
                self.size += _size(rest)
            taken.append(group)
            room -= _size(group)
        self.size = self.size if self._groups else 0
        return taken


def _size(group: Prepared) -> int:
    (row,) = group.groups.rows
    return int(row["end"] - row["start"]) + OVERHEAD


def _split(group: Prepared, size: float) -> tuple[Prepared, Prepared]:
    """The first events that fill some bytes, and the others; neither is empty."""
    rows, offsets = group.groups.rows.copy(), group.encoded.offsets
    first = int(rows["ordinal"][0])
    count = int(np.clip(np.searchsorted(offsets, offsets[first] + size) - first, 1, rows["count"][0] - 1))
    rows["count"], rows["end"] = count, offsets[first + count]
    times = {number: own[:count] for number, own in group.groups.event_times.items()}
    return replace(group, groups=replace(group.groups, rows=rows, event_times=times)), group.without({0: count})

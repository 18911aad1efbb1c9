"""The offset of a stream over channels, as readable JSON.

    {"version": 1, "space": "5ac1e0...", "position": "12.0.7", "channels": [3, 5]}

All channels of a space share one order, so one position is enough, however many channels are read. If a stream starts
to read some channels later than others, the offset says so until it gets there: `"from": {"5": "14.0.0"}`. It also
keeps how far former channels were read: `"left": {"7": "9.0.2"}`. Channels are named by their IDs,
since a channel that is dropped and created again is a different one. The IDs of the formats seen (`"formats":
["0200..."]`) let the next run recognise a new format. While a stream runs its modulator on events that came before
sources had it, the position is one in the parent, and `"backlogEnd": 14` says up to which commit.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec

from pbio_spark.base.checkpoint_hints import OF_ANOTHER_QUERY
from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import CHANNEL_OFFSET, reading_offset
from pbio_spark.channels.position import Position


@dataclass(frozen=True, slots=True)
class LogOffset:
    """How far some channels of a space have been read.

    Attributes:
        position: of the next event to be read.
        starts: by channel ID, where reading it begins, if after `position`.
        channels: the IDs of the channels read; None in old offsets, which lack them.
        left: by ID, how far former channels were read.
        formats: the IDs of the formats of events so far, in hexadecimal; None before the first event.
        backlog_end: the commit from which on sources run the reader's modulator, if it has events to read before that;
            otherwise 0.
    """

    position: Position
    starts: Mapping[int, Position] = field(default_factory=dict)
    channels: frozenset[int] | None = None
    left: Mapping[int, Position] = field(default_factory=dict)
    formats: frozenset[str] | None = None
    backlog_end: int = 0

    @classmethod
    def of(cls, starts: Mapping[int, Position], end: Position) -> LogOffset:
        """The offset for reading channels from given positions; `end` if there are none."""
        first = min(starts.values(), default=end)
        return cls(first, starts, frozenset(starts)).at(first)

    def at(self, position: Position) -> LogOffset:
        """The offset at a later position."""
        starts = {channel: start for channel, start in self.starts.items() if start > position}
        backlog_end = self.backlog_end if position.version < self.backlog_end else 0
        return replace(self, position=position, starts=starts, backlog_end=backlog_end)

    def start(self, channel: int) -> Position:
        """The position at which reading a channel continues."""
        return max(self.position, self.starts.get(channel, self.position))


class _Stored(msgspec.Struct, omit_defaults=True, rename={"starts": "from", "backlog_end": "backlogEnd"}):
    space: str
    position: str
    channels: list[int] | None = None
    formats: list[str] | None = None
    starts: dict[int, str] = {}
    left: dict[int, str] = {}
    backlog_end: int = 0


def offset_to_json(offset: LogOffset, space: str) -> dict[str, Any]:
    """
    >>> channels, formats = frozenset([3, 5]), frozenset(["02"])
    >>> offset = LogOffset(Position(12, 0, 7), {3: Position(15)}, channels, {7: Position(9)}, formats)
    >>> json_to_offset(offset_to_json(offset, "5ac1e0"), "5ac1e0") == offset
    True
    """
    made = _Stored(
        space,
        str(offset.position),
        None if offset.channels is None else sorted(offset.channels),
        None if offset.formats is None else sorted(offset.formats),
        {channel: str(at) for channel, at in offset.starts.items()},
        {channel: str(at) for channel, at in offset.left.items()},
        offset.backlog_end,
    )
    stored = CHANNEL_OFFSET if offset.backlog_end else replace(CHANNEL_OFFSET, version=1)
    return stored.marked(msgspec.to_builtins(made, str_keys=True))


def json_to_offset(said: Mapping[str, Any], space: str) -> LogOffset:
    """Raises PBIO_BAD_OFFSET for an offset that is invalid or belongs to another space."""
    with reading_offset(said, CHANNEL_OFFSET, "is not an offset of channels", OF_ANOTHER_QUERY):
        made = msgspec.convert(said, _Stored, str_keys=True)
        starts, left = (
            {channel: Position.parse(at) for channel, at in own.items()} for own in (made.starts, made.left)
        )
        channels = None if made.channels is None else frozenset(made.channels)
        formats = None if made.formats is None else frozenset(made.formats)
        offset = LogOffset(Position.parse(made.position), starts, channels, left, formats, made.backlog_end)
    if made.space != space:
        raise PbioError(
            "PBIO_BAD_OFFSET",
            f"the checkpoint belongs to the space {made.space[:40]}, and this is {space}: two spaces are mixed up",
            hint="give the query its own checkpoint, or the path of its space",
        )
    return offset

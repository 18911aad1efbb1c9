"""Where a reader with a modulator starts.

A modulator's channel has no events before the commit that created it. A position before that commit is therefore one in
the parent. In later commits, the code's events mostly have other positions than those that they were made from.
"""

from __future__ import annotations

from typing import Literal

from pbio_spark.channels.commits.commit import Data
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position

type EarlyStart = Literal["earliest"] | Position | int
"""A start that may lie among stored events. An integer is a time of publication, in microseconds since 1970."""


def find_start(history: CommitHistory, start: EarlyStart, parent: ChannelInfo, child: ChannelInfo | None) -> Position:
    """The position of a start among the kept events of a channel, and those of a modulator's channel if it exists."""
    if isinstance(start, Position):
        return start
    first = (history.channel(parent.id) or parent).first
    if child is not None:
        first = min(first, (history.channel(child.id) or child).first)
    return Position(max(first, history.first_since(start, 1) if isinstance(start, int) else 0))


def round_up(history: CommitHistory, channel: int, position: Position) -> Position:
    """A position after a channel's last event of a commit, as the next commit: derived events may follow it there."""
    groups = list(history.groups_of(channel, range(position.version, position.version + 1)))
    is_last = bool(groups) and all(group.end_in(version) <= position for version, group in groups)
    return Position(position.version + 1) if is_last else position


def precedes_code(history: CommitHistory, parent: int, position: Position) -> bool:
    """Whether a position follows a channel's events of a commit, but not all that modulators have made of them."""
    entry = history.entry(position.version) if round_up(history, parent, position) != position else None
    if entry is None or not isinstance(entry.change, Data):
        return False
    later = {group.channel for group in history.groups(entry.change) if group.end_in(position.version) > position}
    return any(find_modulated(history, channel) == parent for channel in later)


def find_modulated(history: CommitHistory, channel: int) -> int | None:
    """The parent of a modulator's channel, which may have been dropped; None for any other channel."""
    known = history.channel(channel) or getattr(history.entry(channel), "change", None)
    code = getattr(known, "derivation", None)
    return code.parent if code is not None and code.is_temporary else None


def is_foreign(history: CommitHistory, position: Position, channel: int, others: set[int] | None = None) -> bool:
    """Whether a position divides the events of another channel in a commit, and not those of this one.

    Args:
        others: the channels that count; by default all that are derived.
    """
    entry = history.entry(position.version) if position.ordinal else None
    if entry is None or not isinstance(entry.change, Data):
        return False
    groups = [group for group in history.groups(entry.change) if group.file == position.file]
    begun = {group.channel for group in groups if group.ordinal < position.ordinal}
    divided = begun & {group.channel for group in groups if group.end_in(position.version) > position}
    if others is None:
        others = {group.channel for group in groups if group.derivation is not None}
    return any(group.channel == channel for group in groups) and channel not in divided and bool(divided & others)

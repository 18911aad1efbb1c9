"""Tracks subscribers of channels that are derived only while they have some."""

from __future__ import annotations

import time
from datetime import timedelta

from pbio_spark.base.quantities import Duration
from pbio_spark.channels.commits.commit import Drop, Watch
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers

PRESENCE = timedelta(hours=1)
"""How long an idle subscriber without a name counts as present."""


def watch(
    history: CommitHistory,
    folder: Folder,
    info: ChannelInfo,
    name: str,
    expire_after: Duration = PRESENCE,
    start: Position | None = None,
) -> bool:
    """Note that a subscriber is present; False if the channel was dropped meanwhile.

    Args:
        start: the position of one that is new there; by default the channel's first.
    """
    known = subscribers.read(folder, info.id, name)
    if known is not None and not subscribers.is_due(known, time.time_ns() // 1000):
        # Its presence was noted recently, so no program takes it for gone.
        now = history.channel(info.id)
        if now is not None and now.is_watched:
            return True
    position = (start or Position(info.id)) if known is None else known.position
    subscribers.acknowledge(folder, info.id, name, position, expire_after)
    # A leaving subscriber drops the channel only if this commit and the file of this subscriber do not exist.
    history.commit(lambda state: Watch(info.id, True) if info.id in state.channels else None)
    is_there = history.channel(info.id) is not None
    if not is_there:
        subscribers.forget(folder, info.id, name)
    return is_there


def release(history: CommitHistory, folder: Folder, channel: int) -> None:
    """Once the last subscriber has left, drop a channel that was derived for subscribers, or stop deriving it.

    A subscriber with a modulator counts for the parent, too.
    """
    parent: ChannelInfo | None = None

    def change(state: State) -> Drop | Watch | None:
        nonlocal parent
        info = state.channels.get(channel)
        how = None if info is None else info.derivation
        if info is None or how is None or subscribers.files(folder, {channel}):
            return None
        if how.is_temporary and not state.children(channel):
            parent = state.channels[how.parent]
            return Drop(channel)
        has_code = any(child.is_temporary for child in state.children(channel))
        return Watch(channel, False) if how.when == "subscribed" and info.is_watched and not has_code else None

    history.commit(change)
    if parent is not None and parent.is_watched:
        release(history, folder, parent.id)


def watch_parent(history: CommitHistory, parent: ChannelInfo) -> None:
    """Let sources derive a modulator's parent, if they do so only while it has subscribers."""

    def change(state: State) -> Watch | None:
        info = state.channels.get(parent.id)
        return None if info is None or info.is_derived else Watch(parent.id, True)

    if parent.derivation is not None and not parent.is_live:
        history.commit(change)

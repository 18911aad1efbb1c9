"""Where a named subscriber goes on if it returns with code that its name has not used, or with none.

A name has a position for each code that it has given to a channel's sources, and one on the channel itself.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable
from typing import NamedTuple

from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.missed import LossPolicy
from pbio_spark.channels.presence.starts import round_up
from pbio_spark.channels.presence.subscribers import Subscriber
from pbio_spark.wire.resync import numbered

log = logging.getLogger("pbio_spark.channels")


class MissCause(NamedTuple):
    """Why a subscriber misses events, and how it can get them, if it can."""

    reason: str
    other_way: str = ""


GONE = MissCause("they are no longer kept")
REPLACED = MissCause("its code was replaced before they were read")
AT_SOURCES = MissCause(
    "code that has state or calls services runs only at the sources",
    "to get them, subscribe as before; if the earlier code is doubted but right, open the space with strict=False",
)


def find_last_position(
    folder: Folder, history: CommitHistory, channel: int, name: str, expired: Iterable[Subscriber] = ()
) -> Position | None:
    """The furthest position in a channel that a name has acknowledged, with any code; None for a new name.

    Args:
        expired: what was kept of the name's code that has expired.
    """
    known = {one.channel: one for one in read_positions(folder, history, channel, name)}
    begun = [one for one in (*known.values(), *expired) if one.after not in known]
    return max((_in_parent(history, channel, one) for one in begun), default=None)


def read_positions(folder: Folder, history: CommitHistory, channel: int, name: str) -> list[Subscriber]:
    """The positions of a name on a channel, and on the channels of the code that it has given to its sources."""
    family = {channel, *(child.id for child in history.children(channel) if child.is_temporary)}
    return subscribers.of_name(folder, name, family)


def _in_parent(history: CommitHistory, parent: int, subscriber: Subscriber) -> Position:
    """The events of code have other positions than their parent's, so a commit is either finished or read again."""
    position = subscriber.position
    version = position.version
    if position == Position(version):
        return position
    if subscriber.channel == parent or subscriber.is_catching_up:
        return round_up(history, parent, position)
    is_finished = not subscribers.count_unread(history, subscriber, version, version + 1)
    return Position(version + 1 if is_finished else version)


def report_missed(
    history: CommitHistory,
    parent: ChannelInfo,
    name: str,
    start: Position,
    end: int,
    why: MissCause,
    policy: LossPolicy,
) -> None:
    """Report the events of a channel that a subscriber misses, from a position to before the commit `end`."""
    reader = Subscriber(parent.id, name, start, seen=0, expires_after=1)
    count = subscribers.count_unread(history, reader, 0, end).total()
    at_cut = history.channels_at_cut().get(parent.id)
    if at_cut is not None and start < min(at_cut.gone, Position(end)):
        missed = f"at least {numbered(max(count, 1), 'event')}"  # a cut log does not say how many
    elif count:
        missed = numbered(count, "event")
    else:
        return
    events = f"{missed} of {parent.name!r} from {start} on"
    reason = f"the subscriber {name!r} misses {events}, which came before its present code: {why.reason}"
    policy.report(reason, other_way=why.other_way)


def warn_of_backlog(history: CommitHistory, channel: int, name: str, position: Position) -> None:
    """Warn a subscriber that asks for `latest` if events wait after the position that its name had with other code."""
    _, count = subscribers.backlog(history, Subscriber(channel, name, position, seen=0, expires_after=1))
    if count:
        log.warning(
            "the subscriber %r gives start='latest', but resumes at %s, where its name left off with earlier code, and "
            "has a backlog of %s; call seek('latest') on the subscription to skip it, or leave start out to accept it",
            name,
            position,
            numbered(count, "event"),
        )

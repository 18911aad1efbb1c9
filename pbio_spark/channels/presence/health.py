"""How far the named subscribers of a channel lag, and what they have lost."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime

from pbio_spark.channels import times
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.expiry import expired
from pbio_spark.channels.presence.subscribers import Subscriber, count_unread, count_waiting


@dataclass(frozen=True, slots=True)
class SubscriberHealth:
    """A named subscriber, with one of its modulators or without.

    Attributes:
        commits, events: that are kept, and that it has not acknowledged.
        age: the seconds since the first of them was published; None without any.
        lost: how many events have expired after its position; None if some have, and the log was cut there.
        modulator: the name of the channel that is derived for it, if any.
    """

    name: str
    position: str
    commits: int
    events: int
    seen: datetime
    expired: bool
    age: float | None
    lost: int | None
    modulator: str | None


def list_health(folder: Folder, history: CommitHistory, info: ChannelInfo) -> list[SubscriberHealth]:
    """By name. It reads every commit after a subscriber's position, and writes nothing."""
    hidden = (child for child in history.children(info.id) if child.is_temporary)
    channels, now = {channel.id: channel for channel in (info, *hidden)}, times.now()
    named = [
        stored for stored in subscribers.read_all(folder) if stored.channel in channels and not stored.is_anonymous
    ]
    gone = expired(folder, named, now, note=False)
    moves = {(stored.name, stored.after): stored.position.version for stored in named}

    def measure(subscriber: Subscriber) -> SubscriberHealth:
        channel = channels[subscriber.channel]
        end = moves.get((subscriber.name, channel.id), channel.last + 1)  # where it has left shared code
        unread = count_waiting(history, subscriber, channel, end)
        lost = count_unread(history, subscriber, 0, min(channel.first, end)).total()
        oldest, at_cut = history.entry(min(unread)) if unread else None, history.channels_at_cut().get(channel.id)
        return SubscriberHealth(
            subscriber.name,
            str(subscriber.position),
            len(unread),
            unread.total(),
            times.to_datetime(subscriber.seen),
            subscriber in gone,
            None if oldest is None else max(now - oldest.time, 0) / 1e6,
            None if at_cut is not None and subscriber.position < at_cut.gone else lost,
            None if channel is info else channel.name,
        )

    return sorted(map(measure, named), key=lambda health: health.name)

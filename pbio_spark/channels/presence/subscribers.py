"""Named subscribers: the position of each, and when it was last seen, in a file of its own."""

from __future__ import annotations

import json
import time
import uuid
from collections import Counter
from collections.abc import Collection, Container
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from datetime import timedelta
from typing import Annotated

from msgspec import Meta

from pbio_spark.base.errors import PbioError
from pbio_spark.base.quantities import Duration, span_to_microseconds
from pbio_spark.base.stored_formats import SUBSCRIBER
from pbio_spark.channels.commits.checked import (
    MOST,
    FormatId,
    Number,
    Time,
    a_name,
    a_position,
    bad,
    check_name,
    parse,
    typed,
)
from pbio_spark.channels.layout import (
    SUBSCRIBERS,
    missing_path,
    name_to_channel,
    names_to_channels,
    running_path,
    subscriber_path,
)
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position

EXPIRE_AFTER = timedelta(days=7)

ANONYMOUS = "~"
"""The prefix of the names that record the presence of subscribers without a name. Nothing is kept for them, and nothing
waits for them."""

_LONGEST = 10_000
_FEW_CHANNELS = 4
"""Asking for the files of so many channels costs less than a listing."""
_RENEWALS = 4
"""How often, within `expire_after`, a subscriber with nothing to acknowledge records its presence."""


@dataclass(frozen=True, slots=True, order=True)
class Subscriber:
    """A named subscriber.

    Attributes:
        channel: the ID of its channel.
        name: unique on the channel.
        position: of the first event that it has not acknowledged; in the parent while it `is_catching_up`.
        seen: when it was last present, by its own clock, in microseconds since 1970 UTC.
        expires_after: how long it may stay away before it expires, in microseconds.
        format: the ID of the version in which it reads. Releases up to 1.1.0 ignore this and the next, and store none.
        after: the ID of the channel that it reads up to `position`, because it has replaced the code of that.
    """

    channel: Number
    name: str
    position: Position
    seen: Time
    expires_after: Annotated[int, Meta(ge=1, le=MOST)]
    format: FormatId | None = None
    after: Number | None = None

    @property
    def is_anonymous(self) -> bool:
        """Whether it has only a generated name."""
        return self.name.startswith(ANONYMOUS)

    @property
    def is_catching_up(self) -> bool:
        """Whether it has yet to run its code on events that were published before its channel was derived."""
        return self.position.version < self.channel


def check_given(name: str) -> None:
    """Raise PBIO_BAD_OPTION unless a subscriber can be given this name."""
    check_name(name, "subscriber")
    if name.startswith(ANONYMOUS):
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"a subscriber's name cannot begin with {ANONYMOUS!r}: {name[:80]!r}",
            hint="names with this prefix are for subscribers without a name",
        )


def new_anonymous() -> str:
    """A name for a subscriber without one."""
    return f"{ANONYMOUS}{uuid.uuid4().hex}"


def read(folder: Folder, channel: int, name: str) -> Subscriber | None:
    """A subscriber; None if it does not exist. Raises PBIO_BAD_LOG, and PBIO_BAD_OPTION for an invalid name."""
    return read_file(folder, _path(channel, name))


def acknowledge(
    folder: Folder,
    channel: int,
    name: str,
    position: Position,
    expire_after: Duration = EXPIRE_AFTER,
    *,
    version: str | None = None,
    after: int | None = None,
) -> Subscriber:
    """Record durably that a subscriber has finished all events before a position, and that it is present.

    Acknowledgements are never taken back: an earlier position only records that the subscriber is present, a few times
    in `expire_after`. A program that polls may call this every time: it reads one small file.

    Raises:
        PbioError: PBIO_BAD_LOG if the subscriber's file is damaged; PBIO_BAD_OPTION for an invalid name or expiry.
    """
    known = read(folder, channel, name)
    now = time.time_ns() // 1000
    expires_after = span_to_microseconds(expire_after, "expire_after", is_positive=True)
    if known is not None:
        position = max(position, known.position)
        version, after = version or known.format, after or (known.after if position == known.position else None)
        if Subscriber(channel, name, position, known.seen, expires_after, version, after) == known and not is_due(
            known, now
        ):
            return known
    made = Subscriber(channel, name, position, now, expires_after, version, after)
    said = SUBSCRIBER.marked({key: value for key, value in asdict(made).items() if value is not None}) | {
        "position": str(position)
    }
    folder.replace(_path(channel, name), json.dumps(said).encode())
    return made


def is_due(subscriber: Subscriber, now: int) -> bool:
    """Whether a subscriber should record its presence again; it should after its clock was set."""
    return not 0 <= now - subscriber.seen < subscriber.expires_after // _RENEWALS


def forget(folder: Folder, channel: int, name: str) -> None:
    """Remove a subscriber, if it exists."""
    folder.remove(_path(channel, name))
    folder.remove(missing_path(channel, name))
    if folder.is_local:
        with suppress(PbioError):  # its folder may belong to another user
            folder.remove(running_path(channel, name))


def read_all(folder: Folder) -> list[Subscriber]:
    """All subscribers, by channel and name. Raises PBIO_BAD_LOG."""
    return sorted(found for path in files(folder) if (found := read_file(folder, path)) is not None)


def files(folder: Folder, channels: Container[int] | None = None) -> list[str]:
    """The files of the subscribers of all channels, or of some."""
    return [
        f"{SUBSCRIBERS}/{name}"
        for name in folder.names(SUBSCRIBERS)
        if (channel := name_to_channel(name)) is not None and (channels is None or channel in channels)
    ]


def list_channels(folder: Folder, name: str) -> list[int]:
    """The IDs of the channels on which a name has a position. It reads none of their files."""
    check_name(name, "subscriber")
    return names_to_channels(folder.names(SUBSCRIBERS), name)


def of_name(folder: Folder, name: str, channels: Collection[int]) -> list[Subscriber]:
    """The subscribers of a name on some channels. Raises PBIO_BAD_LOG."""
    if len(channels) > _FEW_CHANNELS:
        channels = set(channels).intersection(list_channels(folder, name))
    return [found for channel in sorted(channels) if (found := read(folder, channel, name)) is not None]


def read_file(folder: Folder, path: str) -> Subscriber | None:
    """The subscriber of a file; None if the file does not exist. Raises PBIO_BAD_LOG."""
    data = folder.read(path, _LONGEST)
    try:
        return None if data is None else json_to_subscriber(data, path)
    except PbioError as error:
        raise error.at(file=path) from None


def json_to_subscriber(data: bytes, path: str) -> Subscriber:
    """The subscriber in the bytes of the file at a path. Raises PBIO_BAD_LOG."""
    made = parse(data, SUBSCRIBER)
    subscriber = typed(made | {"position": a_position(made.get("position"))}, Subscriber)
    if path != _path(subscriber.channel, a_name(subscriber.name)):
        bad("the file belongs to another subscriber")
    return subscriber


def _path(channel: int, name: str) -> str:
    check_name(name, "subscriber")
    return subscriber_path(channel, name)


def backlog(history: CommitHistory, subscriber: Subscriber) -> tuple[int, int]:
    """The numbers of commits and events that a subscriber has not acknowledged.

    It reads every commit after the subscriber's position.
    """
    info = history.channel(subscriber.channel)
    left = Counter[int]() if info is None else count_waiting(history, subscriber, info, info.last + 1)
    return len(left), left.total()


def count_waiting(history: CommitHistory, subscriber: Subscriber, info: ChannelInfo, end: int) -> Counter[int]:
    """`count_unread` for the kept events of its channel, and those of the parent that its code has yet to see."""
    left = count_unread(history, subscriber, info.first, end)
    if subscriber.is_catching_up and info.derivation and (parent := history.channel(info.derivation.parent)):
        left += count_unread(history, replace(subscriber, channel=parent.id), parent.first, info.id)
    return left


def count_unread(history: CommitHistory, subscriber: Subscriber, first: int, end: int) -> Counter[int]:
    """By version, the events after a subscriber's position in the commits from `first` to before `end`."""
    left: Counter[int] = Counter()
    for version, group in history.groups_of(subscriber.channel, range(max(first, subscriber.position.version), end)):
        place = max(Position(version, group.file, group.ordinal), subscriber.position)
        if place.file == group.file and place.ordinal < group.ordinal + group.count:
            left[version] += group.ordinal + group.count - place.ordinal
    return left

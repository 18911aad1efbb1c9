"""Synchronous delivery: waits until all subscribers of a publication acknowledge it."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping

from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import one_of, parse_keyword
from pbio_spark.base.quantities import Duration, to_seconds
from pbio_spark.channels.commits.checked import bad
from pbio_spark.channels.commits.commit import Data
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.expiry import expired
from pbio_spark.channels.presence.replaced import find_successor
from pbio_spark.channels.presence.subscribers import Subscriber
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.errors import PASSING

SYNC_TIMEOUT = 60.0
"""Seconds."""

_PAUSE = 0.001
_LONGEST_PAUSE = {True: 0.02, False: 0.5}
"""The longest pause between two checks of the acknowledgements: on a local disk, and elsewhere."""
_MOST_NAMES = 10


class NotDeliveredError(PbioError):
    """PBIO_NOT_DELIVERED: events are published, but not all their subscribers acknowledged them in time.

    Attributes:
        version: of the commit that published them; None if all of them had been published before.
    """

    version: int | None


def seconds_to_wait(delivery: str, timeout: Duration) -> float | None:
    """How long a publication waits for its subscribers; None, not at all, for `async`.

    Raises PBIO_BAD_OPTION for anything but `async` and `sync`, and for an impossible time.

    >>> seconds_to_wait("sync", "1m")
    60.0
    """
    if delivery not in ("async", "sync"):  # each event may come here, so the usual spellings are not parsed
        delivery = parse_keyword("delivery", delivery, one_of("async", "sync"))
    seconds = to_seconds(timeout, "sync_timeout")
    return seconds if delivery == "sync" else None


def wait_for_subscribers(
    folder: Folder, history: CommitHistory, channels: Iterable[int], version: int | None, seconds: float
) -> None:
    """Wait until every named subscriber that has not expired has acknowledged a publication.

    It does not wait for subscribers that join, or are forgotten, meanwhile. In place of code that a name has given up,
    it waits for the present code of that name.

    Args:
        channels: the IDs of the channels to which events were published directly. If all events for a channel were
            known, the last events published there, and on channels derived from it, count.
        version: of the commit; None if all was known.
        seconds: the timeout.

    Raises:
        NotDeliveredError: PBIO_NOT_DELIVERED, with the subscribers that are late, and their positions.
    """
    try:
        ends = _ends(history, channels, version)
        paths: Iterable[str] = subscribers.files(folder, ends)
        for _ in Backoff(_PAUSE, _LONGEST_PAUSE[folder.is_local]).attempts(seconds):
            paths = late = _late(folder, history, paths, ends)
            if not late:
                return
    except PbioError as error:
        if error.code not in PASSING:
            raise
        # Its own code would say that nothing was published.
        raise _not_delivered(version, f"their subscribers cannot be checked: {error.reason}") from error
    names = _describe_late(history, late)
    raise _not_delivered(version, f"after {seconds:g} s these subscribers have not acknowledged them: {names}")


def _late(
    folder: Folder, history: CommitHistory, paths: Iterable[str], ends: Mapping[int, Position]
) -> dict[str, Subscriber | PbioError]:
    """The subscribers that have not come that far, and those whose files cannot be read, by file."""
    late: dict[str, Subscriber | PbioError] = {}
    for path in paths:
        try:
            found = subscribers.read_file(folder, path)
        except PbioError as error:
            late[path] = error
            continue
        if found is None or found.is_anonymous or found.position >= ends[found.channel]:
            continue
        if expired(folder, [found], time.time_ns() // 1000):
            continue
        if (awaited := _find_awaited(folder, history, found, ends)) is not None:
            late[path] = awaited
    return late


def _find_awaited(
    folder: Folder, history: CommitHistory, late: Subscriber, ends: Mapping[int, Position]
) -> Subscriber | PbioError | None:
    """A late subscriber itself. If its code has been given up, its successor, unless that has nothing left to do."""
    try:
        successor = find_successor(folder, history, late)
    except PbioError as error:
        return error
    if successor is None:
        return late
    end = ends.get(successor.channel)
    version = ends[late.channel].version
    if successor.channel > version and (info := history.channel(successor.channel)) and info.derivation:
        # Code that is newer than the events reads them from the parent.
        end = ends.get(info.derivation.parent, Position(version + 1))
    return successor if end is not None and successor.position < end else None


def _ends(history: CommitHistory, channels: Iterable[int], version: int | None) -> dict[int, Position]:
    """The position that a channel's subscribers must have reached, by channel."""
    ends = {} if version is None else _ends_of(history, version)
    known = set(channels) - ends.keys()
    if not known:
        return ends
    with history.lock:
        state = history.catch_up()
        known |= {child for child, _ in state.descendants(known)} - ends.keys()
        lasts = {channel: state.channels[channel].last for channel in known & state.channels.keys()}
    for last in set(lasts.values()) - {0}:
        found = _ends_of(history, last)
        ends |= {channel: found[channel] for channel in known & found.keys() if lasts.get(channel) == last}
    return ends


def _ends_of(history: CommitHistory, version: int) -> dict[int, Position]:
    """The position after the last event of each channel in a commit; none if the commit has been cut."""
    entry = history.entry(version)
    if entry is None and version < history.cut:
        return {}
    if entry is None or not isinstance(entry.change, Data):
        bad(f"commit {version} no longer has events")
    return {group.channel: group.end_in(version) for group in history.groups(entry.change)}


def _describe_late(history: CommitHistory, late: Mapping[str, Subscriber | PbioError]) -> str:
    shown = []
    for path, one in sorted(late.items()):
        if isinstance(one, PbioError):
            shown.append(f"that of {path} ({one.reason})")
        else:
            info = history.state.channels.get(one.channel)
            shown.append(
                f"{one.name!r} of {'a dropped channel' if info is None else repr(info.name)}, at {one.position}"
            )
    shown = list(dict.fromkeys(shown))  # a successor also stands in for the code that it has replaced
    more = f", and {len(shown) - _MOST_NAMES} more" if len(shown) > _MOST_NAMES else ""
    return "; ".join(shown[:_MOST_NAMES]) + more


def _not_delivered(version: int | None, obstacle: str) -> NotDeliveredError:
    outcome = "had been published before" if version is None else f"are published in commit {version}"
    error = NotDeliveredError(
        "PBIO_NOT_DELIVERED",
        f"the events {outcome}, but {obstacle}",
        hint="submitting them again with the same sequence numbers or transaction is safe, and waits again",
    )
    error.version = version
    return error

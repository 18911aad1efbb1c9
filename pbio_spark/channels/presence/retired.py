"""The files of expired subscribers are set aside: they hold nothing back, but a subscriber that returns resumes."""

from __future__ import annotations

import logging
from collections.abc import Container, Iterator

from pbio_spark.channels.layout import SUBSCRIBERS, name_to_retired, retired_path, subscriber_path
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory, has_events
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.missed import LossPolicy
from pbio_spark.channels.presence.subscribers import Subscriber

log = logging.getLogger("pbio_spark.channels")


def retire(folder: Folder, history: CommitHistory, subscriber: Subscriber) -> None:
    """Remove a subscriber, and keep its file under the channel that it subscribed to."""
    info = history.channel(subscriber.channel)
    stored = folder.read(subscriber_path(subscriber.channel, subscriber.name))
    if info is not None and stored is not None and not subscriber.is_anonymous:
        how = info.derivation
        subscribed = how.parent if how is not None and how.is_temporary else info.id
        folder.replace(retired_path(subscribed, info.id, subscriber.name), stored)
    subscribers.forget(folder, subscriber.channel, subscriber.name)


def reinstate(
    folder: Folder, history: CommitHistory, channels: Container[int], name: str, policy: LossPolicy
) -> list[Subscriber]:
    """Bring back an expired subscriber of some channels, at its first unread event that is kept; report the others.

    Returns where it stood with code that has been removed since.
    """
    homeless = []
    for path, subscribed, channel in _find(folder, channels, name):
        info, stored = history.channel(channel), folder.read(path)
        if stored is None:  # Another process has been faster.
            continue
        subscriber = subscribers.json_to_subscriber(stored, subscriber_path(channel, name))
        if subscribers.read(folder, channel, name) is None:  # Otherwise it has a later position.
            _report_losses(history, subscriber, subscribed, policy)
        if info is None:
            homeless.append(subscriber)
        elif folder.create(subscriber_path(channel, name), stored) and subscriber.position < info.gone:
            subscribers.acknowledge(folder, channel, name, info.gone)
        folder.remove(path)
    return homeless


def _report_losses(history: CommitHistory, subscriber: Subscriber, subscribed: int, policy: LossPolicy) -> None:
    """Report what an expired subscriber of the channel `subscribed` cannot read any more."""
    info = history.channel(subscriber.channel)
    position = subscriber.position
    expired = f"the subscriber {subscriber.name!r} had expired"
    not_derived = f"{expired}, and sources stopped deriving its events: some may be lost"
    if info is None:  # It may still catch up on the events of the parent.
        log.warning("%s", not_derived, extra={"code": "PBIO_EVENTS_GONE"})
    elif info.derivation is not None and not info.is_derived:
        if has_events(history, info.derivation.parent, position, history.last_version() + 1):
            policy.report(not_derived)
        else:
            log.warning("%s", not_derived, extra={"code": "PBIO_EVENTS_GONE"})
    source = info or history.channel(subscribed)
    if source is not None and position < source.gone:
        reason = f"{expired}, and its events from {position} to {source.gone} are no longer kept"
        policy.report(reason, warns=info is not None)


def forget_retired(folder: Folder, channel: int, name: str) -> None:
    """Remove what is kept of an expired subscriber of a channel."""
    for path, *_ in _find(folder, {channel}, name):
        folder.remove(path)


def orphaned_files(folder: Folder, history: CommitHistory) -> list[str]:
    """The files of the expired subscribers of dropped channels."""
    files, channels = list(_list(folder)), history.snapshot().channels
    return [path for path, subscribed, _ in files if subscribed not in channels]


def _find(folder: Folder, channels: Container[int], name: str) -> Iterator[tuple[str, int, int]]:
    for path, subscribed, channel in _list(folder):
        if subscribed in channels and path == retired_path(subscribed, channel, name):
            yield path, subscribed, channel


def _list(folder: Folder) -> Iterator[tuple[str, int, int]]:
    names = [name for name in folder.names(SUBSCRIBERS) if not name.endswith(".json")]  # most are positions
    return ((f"{SUBSCRIBERS}/{name}", *ids) for name in names if (ids := name_to_retired(name)))

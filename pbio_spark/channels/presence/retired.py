"""The files of expired subscribers are set aside: they hold nothing back, but a subscriber that returns resumes."""

from __future__ import annotations

import logging
from collections.abc import Container, Iterator

from pbio_spark.channels.layout import SUBSCRIBERS, name_to_retired, retired_path, subscriber_path
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.presence import subscribers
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


def reinstate(folder: Folder, history: CommitHistory, channels: Container[int], name: str) -> list[Subscriber]:
    """Bring back an expired subscriber of some channels, at its first unread event that is kept; warn of the others.

    Returns where it stood with code that has been removed since.
    """
    homeless = []
    for path, channel in _find(folder, channels, name):
        info, stored = history.channel(channel), folder.read(path)
        if info is None or (info.derivation is not None and not info.is_derived):
            log.warning(
                "the subscriber %r had expired, and sources stopped deriving its events: some may be lost", name
            )
        if info is None and stored is not None:
            homeless.append(subscribers.json_to_subscriber(stored, subscriber_path(channel, name)))
        if info is not None and stored is not None and folder.create(subscriber_path(channel, name), stored):
            subscriber = subscribers.read(folder, channel, name)
            if subscriber is not None and subscriber.position < info.gone:
                message = "the subscriber %r had expired, and its events from %s to %s are no longer kept"
                log.warning(message, name, subscriber.position, info.gone)
                subscribers.acknowledge(folder, channel, name, info.gone)
        folder.remove(path)
    return homeless


def forget_retired(folder: Folder, channel: int, name: str) -> None:
    """Remove what is kept of an expired subscriber of a channel."""
    for path, _ in _find(folder, {channel}, name):
        folder.remove(path)


def orphaned_files(folder: Folder, history: CommitHistory) -> list[str]:
    """The files of the expired subscribers of dropped channels."""
    files, channels = list(_list(folder)), history.snapshot().channels
    return [path for path, subscribed, _ in files if subscribed not in channels]


def _find(folder: Folder, channels: Container[int], name: str) -> Iterator[tuple[str, int]]:
    for path, subscribed, channel in _list(folder):
        if subscribed in channels and path == retired_path(subscribed, channel, name):
            yield path, channel


def _list(folder: Folder) -> Iterator[tuple[str, int, int]]:
    return ((f"{SUBSCRIBERS}/{name}", *ids) for name in folder.names(SUBSCRIBERS) if (ids := name_to_retired(name)))

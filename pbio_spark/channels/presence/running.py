"""Whether a process runs a named subscriber, on a local disk.

Each open subscription holds a shared lock on an empty file, which the kernel releases if its process is killed.
Its time says when a subscription last began. Without a file nothing is known, as on an object store.
"""

from __future__ import annotations

import fcntl
import os
import time
import weakref
from contextlib import suppress
from pathlib import Path

from pbio_spark.channels.layout import running_path
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.presence.subscribers import Subscriber

MAX_LOCKS = 100
"""How many descriptors a process spends on locks; it may have thousands of subscriptions."""

_descriptors: set[int] = set()


class RunningLock:
    """Marks a subscriber as running, until `release` is called or this object is collected."""

    def __init__(self, folder: Folder, channel: int, name: str) -> None:
        path = Path(folder.path(running_path(channel, name)))
        descriptor = _lock(path) if folder.is_local and len(_descriptors) < MAX_LOCKS else None
        self.release = weakref.finalize(self, _unlock, descriptor, os.getpid())
        if folder.is_local:
            with suppress(OSError):  # the file may be missing, or belong to another user
                if descriptor is None:
                    path.unlink()  # a file without a lock would say that nobody runs the subscriber
                else:
                    now = time.time_ns()
                    os.utime(descriptor, ns=(now, now))


def is_running(folder: Folder, subscriber: Subscriber) -> bool | None:
    """Whether a subscription is open; None if that is unknown."""
    if not folder.is_local:
        return None
    try:
        with Path(folder.path(running_path(subscriber.channel, subscriber.name))).open("r+b") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            fcntl.flock(file, fcntl.LOCK_UN)  # which a forked child would otherwise keep
    except BlockingIOError:
        return True
    except OSError:
        return None
    return False


def find_start(folder: Folder, subscriber: Subscriber) -> int:
    """When a subscription last began, or else when the subscriber was last seen; in microseconds since 1970 UTC."""
    if folder.is_local:
        with suppress(OSError):
            return Path(folder.path(running_path(subscriber.channel, subscriber.name))).stat().st_mtime_ns // 1000
    return subscriber.seen


def _lock(path: Path) -> int | None:
    try:
        path.parent.mkdir(exist_ok=True)
        descriptor = os.open(path, os.O_RDONLY | os.O_CREAT, 0o666)
    except OSError:
        return None
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH)
    except OSError:  # not every file system has locks
        os.close(descriptor)
        return None
    _descriptors.add(descriptor)
    return descriptor


def _unlock(descriptor: int | None, owner: int) -> None:
    if descriptor is not None:
        _descriptors.discard(descriptor)
        if owner == os.getpid():  # a forked child shares the lock, and must neither keep nor end it
            fcntl.flock(descriptor, fcntl.LOCK_UN)
        os.close(descriptor)

"""Finds the code that a named subscriber has given up, for which a synchronous publication does not wait.

A name keeps a position for each code that it has used. Code is given up if the name has begun other code since, and no
process runs it. During a rolling upgrade both run, so a publication waits for both.
"""

from __future__ import annotations

import time
from functools import partial

from pbio_spark.channels.layout import subscriber_path
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.presence.returning import read_positions
from pbio_spark.channels.presence.running import find_start, is_running
from pbio_spark.channels.presence.subscribers import Subscriber

SILENCE = 30.0
"""Where no lock says whether code runs: the seconds for which it may acknowledge nothing while an event waits."""


def find_successor(folder: Folder, history: CommitHistory, subscriber: Subscriber) -> Subscriber | None:
    """The subscriber of the same name with the present code; None unless this one's code has been given up."""
    has_process = is_running(folder, subscriber)
    if has_process or (has_process is None and not _is_silent(history, subscriber)):
        return None
    if (info := history.channel(subscriber.channel)) is None:
        return None
    parent = info.derivation.parent if info.derivation and info.is_temporary else info.id
    positions = read_positions(folder, history, parent, subscriber.name)
    latest = max(positions, key=partial(find_start, folder), default=subscriber)
    # After `replace` has left shared code, one subscription reads both channels in turn.
    is_same = subscriber.channel in (latest.channel, latest.after) or subscriber.after == latest.channel
    if is_same:
        return None
    # A subscriber whose clock is behind only seems silent.
    is_heard = has_process is None and folder.is_recent(subscriber_path(subscriber.channel, subscriber.name), SILENCE)
    return None if is_heard else latest


def _is_silent(history: CommitHistory, subscriber: Subscriber) -> bool:
    since = time.time_ns() // 1000 - SILENCE * 1e6
    if subscriber.seen > since:
        return False
    unread = range(subscriber.position.version, history.last_version() + 1)
    for version, group in history.groups_of(subscriber.channel, unread):
        if group.end_in(version) > subscriber.position:
            commit = history.entry(version)
            return commit is None or commit.time <= since
    return False

"""Removes events beyond their channel's retention, and the files that nothing needs.

That changes no position, and may run beside writers and readers. A reader that does not find a file looks up where its
events are now, or that they are no longer kept.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from dataclasses import dataclass

from pbio_spark.base.errors import PbioError
from pbio_spark.base.quantities import Duration, span_to_microseconds
from pbio_spark.channels import times
from pbio_spark.channels.commits.commit import Trim, Trims
from pbio_spark.channels.layout import DATA, FOLDERS, LOG, is_checkpoint_path, is_named_by_commits
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.expiry import expired
from pbio_spark.channels.presence.retired import orphaned_files, retire
from pbio_spark.channels.presence.subscribers import Subscriber
from pbio_spark.channels.presence.watch import release
from pbio_spark.channels.upkeep.compaction import shed_expired
from pbio_spark.channels.upkeep.cutting import commit_cut, cut_files, lock_out, make_base
from pbio_spark.channels.upkeep.folding import folded_files, make_folds
from pbio_spark.channels.upkeep.usage import FileUsage
from pbio_spark.storage.pool import at_once

log = logging.getLogger("pbio_spark.channels")

_CHECKPOINTS = 2
"""How many checkpoints are kept, since the newest might be damaged."""


@dataclass(frozen=True, slots=True)
class Removed:
    """The result of a vacuum.

    Attributes:
        channels: the names of channels whose oldest events are no longer kept.
        files: how many files it removed.
        bytes: the bytes of these files.
        subscribers: those that had expired, and no longer count.
    """

    channels: tuple[str, ...]
    files: int
    bytes: int
    subscribers: tuple[Subscriber, ...] = ()


def vacuum(history: CommitHistory, folder: Folder, grace: Duration, linger: Duration, *, cut: bool = False) -> Removed:
    """See `ChannelSpace.vacuum`."""
    for_writers, for_readers = span_to_microseconds(grace, "grace"), span_to_microseconds(linger, "linger")
    if not isinstance(cut, bool):
        raise PbioError("PBIO_BAD_OPTION", f"cut cannot be {cut!r:.80}", hint="give True or False")
    history.list_again()
    everyone = subscribers.read_all(folder)
    gone = expired(folder, everyone, times.now())
    trimmed = _trim(history, everyone, gone)
    usage = FileUsage(history)
    shed_expired(history, folder, usage)
    make_folds(history, folder)
    if cut:
        usage.catch_up()
        commit_cut(history, usage, times.now() - for_readers)
    until = times.now() - for_readers
    removed = _remove(folder, _unneeded(folder, usage, for_writers, until) + orphaned_files(folder, history))
    make_base(history, folder, usage, until)
    removed += _remove(folder, _replaced(history, folder, usage, until))
    # A subscriber that returned meanwhile is kept.
    forgotten = [one for one in gone if subscribers.read(folder, one.channel, one.name) == one]
    for one in forgotten:
        log.warning("the subscriber %r, last seen %s, has expired", one.name, times.to_datetime(one.seen).isoformat())
        retire(folder, history, one)
    for info in list(history.catch_up().channels.values()):
        if info.derivation is not None and (info.derivation.is_temporary or info.is_watched):
            release(history, folder, info.id)
    return Removed(trimmed, len(removed), sum(removed), tuple(forgotten))


def _remove(folder: Folder, paths: Sequence[str]) -> list[int]:
    """Remove files in order; returns the sizes of those that existed."""
    sizes = list(map(folder.size, paths)) if folder.is_local else at_once(folder.size, paths)
    for path in paths:
        folder.remove(path)
    return [size for size in sizes if size is not None]


def _unneeded(folder: Folder, usage: FileUsage, grace: int, until: int) -> list[str]:
    """The files that were unneeded at a time, and those that no commit names after `grace` microseconds."""
    paths = [f"{sub}/{name}" for sub in (DATA, LOG) for name in folder.names(sub)]
    usage.catch_up()
    since = usage.unneeded_since()
    old = [path for path in paths if path in since and since[path] <= until]
    old += [path for path in paths if is_checkpoint_path(path)][:-_CHECKPOINTS]
    unnamed = [path for path in paths if is_named_by_commits(path) and path not in since]
    unnamed += [f"{sub}/{name}" for sub in FOLDERS for name in folder.names(sub, temporary=True)]
    # By the store's clock: if this machine's were ahead, a file about to be committed would be removed.
    store_time = folder.now()
    return old + [path for path in unnamed if _age(folder, path, store_time) >= grace / 1e6]


def _replaced(history: CommitHistory, folder: Folder, usage: FileUsage, until: int) -> list[str]:
    """The files of the log that the base and folds replace, in the order in which they may be removed."""
    folded = history.across_cuts(lambda: folded_files(history, folder, until))
    cut, guards = history.cut, lock_out(history, folder)
    return [path for path in dict.fromkeys([*cut_files(history, folder, usage, cut), *folded]) if path not in guards]


def _trim(history: CommitHistory, everyone: Sequence[Subscriber], gone: Sequence[Subscriber]) -> tuple[str, ...]:
    """Commit the end of the events that are beyond their retention; returns the names of their channels."""
    known = history.snapshot()
    # A fast clock would expire young events.
    now = history.certain_now() if any(isinstance(info.keep, int) for info in known.channels.values()) else 0
    named: dict[int, list[Subscriber]] = {}
    for subscriber in everyone:
        if subscriber.channel in known.channels and not subscriber.is_anonymous:
            named.setdefault(known.owner_of(subscriber.channel).id, []).append(subscriber)
    trims = []
    for info in known.channels.values():
        owner, before = known.owner_of(info.id), info.first
        if isinstance(owner.keep, int):
            before = history.age_ends(now - owner.keep, info.first, now)
        elif owner.keep == "subscribed" and owner.id in named:
            before = _first_unread(info, named[owner.id], gone)
        before = min(before, known.version + 1)  # `info` says nothing of later commits
        if (end := _last_end(history, info, before)) is not None:
            trims.append(Trim(info.id, before, end))
    names: tuple[str, ...] = ()

    def trim(state: State) -> Trim | Trims | None:
        """Leaves out the channels that were dropped, trimmed or given another `keep` meanwhile."""
        nonlocal names
        channels = state.channels
        left = [one for one in trims if one.channel in channels and channels[one.channel].first < one.before]
        left = [one for one in left if state.owner_of(one.channel).keep == known.owner_of(one.channel).keep]
        names = tuple(channels[one.channel].name for one in left)
        return Trims(tuple(left)) if len(left) > 1 else left[0] if left else None

    history.commit(trim)
    return names


def _first_unread(info: ChannelInfo, family: Sequence[Subscriber], gone: Sequence[Subscriber]) -> int:
    """The first version that a channel keeps for its subscribers, or else for those of all that share its `keep`."""
    readers = [subscriber for subscriber in family if subscriber.channel == info.id] or family
    # If all have expired, their positions still count: otherwise unseen events would be removed.
    present = [subscriber for subscriber in readers if subscriber not in gone] or readers
    if not info.is_temporary:
        present = [*present, *(one for one in family if one.is_catching_up and one not in gone)]
    return min(subscriber.position.version for subscriber in present)


def _last_end(history: CommitHistory, info: ChannelInfo, before: int) -> Position | None:
    """The position after a channel's last kept event before a version; None if there is none."""
    stop, step = min(before, info.last + 1), 1
    while stop > info.first:
        versions = range(max(stop - step, info.first), stop)
        if ends := [group.end_in(version) for version, group in history.groups_of(info.id, versions)]:
            return max(ends)
        stop, step = versions.start, 2 * step
    return None


def _age(folder: Folder, name: str, now: float) -> float:
    """The age of a file in seconds; less than any grace if the file is already gone."""
    try:
        return now - folder.modified(name)
    except FileNotFoundError:
        return -1

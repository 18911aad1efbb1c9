"""Cuts the log, so that its size follows what is kept. A crash between any two steps does no harm.

1. A commit `cut` asks for it. Any later vacuum takes the other steps, once that commit is older than `linger`.
2. The base is written: from then on, readers take the earlier commits from it.
3. Releases up to 1.1.0 are locked out.
4. The files that the base replaces are removed, the commits in order.
"""

from __future__ import annotations

from collections.abc import Container

from pbio_spark.channels.commits.checked import bad
from pbio_spark.channels.commits.commit import Create, Cut, Data, Drop, Evolve, Replace
from pbio_spark.channels.layout import LAST_GUARD, LOG, fold_path, name_to_version
from pbio_spark.channels.log import folds
from pbio_spark.channels.log.base import write_base
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.root import is_marked_cut, mark_cut
from pbio_spark.channels.log.state import State
from pbio_spark.channels.log.state_json import json_to_state, state_to_json
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.upkeep.usage import FileUsage, is_alive


def commit_cut(history: CommitHistory, usage: FileUsage, until: int) -> None:
    """Ask for a cut after the last commit; it also forgets the compactions that were unneeded at a version."""
    since = usage.unneeded_since()
    ended = {version for version, compaction in usage.compactions.items() if since[compaction.file.path] <= until}

    def cut(state: State) -> Cut | None:
        forgotten = tuple(version for _, _, version in state.compactions if version in ended)
        return Cut(forgotten) if forgotten or state.cut < state.version else None

    history.commit(cut)


def make_base(history: CommitHistory, folder: Folder, usage: FileUsage, until: int) -> None:
    """Write the base of the last cut that was asked for up to a version, if the log does not have it or a later one."""
    cut = max((version for version in usage.cuts if version <= until), default=0)

    def text_of(version: int) -> bytes:
        return history.text(version) or bad(f"commit {version} is missing")

    def write() -> None:
        base = history.base()
        if cut <= history.cut:
            return
        state = history.first_state()  # not a checkpoint, which nothing could correct afterwards
        for _, entry in history.commits(range(state.version + 1, cut + 1)):
            state.apply(history.filled(entry))
        needed = _find_needed(history, state, {subscriber.channel for subscriber in subscribers.read_all(folder)})
        if cut > history.cut:  # otherwise another program has cut what was being read
            checkpoint = state_to_json(state)
            json_to_state(checkpoint, state.space, cut, history.entry)  # an unreadable base would end the space
            commits = ((version, text_of(version)) for version in needed)
            write_base(folder, cut, min(usage.cuts) if base is None else base.first_cut, checkpoint, commits)
            history.list_again()

    history.across_cuts(write)


def _find_needed(history: CommitHistory, state: State, subscribed: Container[int]) -> list[int]:
    """The commits before a state that have or lack kept events, say where they are or how they were made, or that the
    state names.

    Args:
        subscribed: channels with subscribers, who must learn what they have missed if the channel was dropped.
    """
    needed = {version for _, version in state.transactions.values()}
    needed |= {version for _, _, version in state.compactions}
    needed |= {version for info in state.channels.values() for version in (info.since, info.version)}
    wanted: set[int] = set()
    lasts: dict[int, int] = {}
    versions = []
    for version, entry in history.commits(range(1, state.version)):
        versions.append(version)
        match entry.change:
            case Create() if version in state.channels or version in subscribed:
                wanted.add(version)
            case Replace(channel) | Evolve(channel) | Drop(channel) if channel in wanted:
                needed.add(version)
            case Data() as data:
                rows = history.all_groups(data).rows
                channels = wanted.intersection(rows["channel"].tolist())
                lasts |= dict.fromkeys(channels, version)
                if is_alive(channels | data.incomplete, version, state):
                    needed |= {version, *rows["derivation"].tolist()}
    return sorted(needed.union(wanted, lasts.values()).intersection(versions))


def lock_out(history: CommitHistory, folder: Folder) -> set[str]:
    """Keep releases up to 1.1.0 away from a log that has a base; returns the paths of the guards.

    A writer of theirs that has slept may create a commit in the place of one that was cut. It takes that for a success
    unless it finds a fold there: hence the guards, folds that it cannot read, up to the first commit that it refuses.
    """
    base, size = history.base(), folds.SIZES[-1]
    if base is None:
        return set()
    guards = [LAST_GUARD, *(fold_path(first, size) for first in range(1, base.first_cut + 1, size))]
    if not is_marked_cut(folder):
        for path in guards:
            folder.replace(path, folds.GUARD)
        mark_cut(folder)
    return set(guards)


def cut_files(history: CommitHistory, folder: Folder, usage: FileUsage, cut: int) -> list[str]:
    """The files that the base of a cut replaces, guards included, in the order in which they may be removed."""
    paths = [f"{LOG}/{name}" for name in folder.names(LOG) if (name_to_version(name) or cut) < cut]
    return paths + [path for path, version in usage.attachments.items() if history.next_kept(version) != version]

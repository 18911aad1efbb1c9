"""Removes events beyond their channel's retention, and the files that nothing needs.

That changes no position, and may run beside writers and readers. A reader that does not find a file looks up where its
events are now, or that they are no longer kept.

On a full disk, the steps that cannot write are skipped, the others remove what they can, and all are repeated. If the
commit `trim` still does not fit and `linger` is 0, the files that it would free are *given up*, one by one until it
fits: an empty file, which needs no block, marks each before it is removed. By that mark a reader knows that the events
have expired, and any later vacuum commits their trim.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from ecode.support.remedies import recall_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import boolean, parse_keyword
from pbio_spark.base.quantities import Duration, span_to_microseconds
from pbio_spark.channels import times
from pbio_spark.channels.commits.commit import Trim, Trims
from pbio_spark.channels.layout import (
    DATA,
    FOLDERS,
    LOG,
    gone_path,
    gone_to_data_path,
    is_checkpoint_path,
    is_named_by_commits,
)
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.expiry import expired
from pbio_spark.channels.presence.retired import orphaned_files, retire
from pbio_spark.channels.presence.subscribers import Subscriber
from pbio_spark.channels.presence.watch import release
from pbio_spark.channels.upkeep.ages import CommitAges
from pbio_spark.channels.upkeep.compaction import shed_expired
from pbio_spark.channels.upkeep.cutting import commit_cut, cut_files, lock_out, make_base
from pbio_spark.channels.upkeep.folding import folded_files, make_folds
from pbio_spark.channels.upkeep.usage import FileUsage
from pbio_spark.storage.errors import FREE_ROOM
from pbio_spark.storage.pool import at_once

log = logging.getLogger("pbio_spark.channels")

_CHECKPOINTS = 2
"""How many checkpoints are kept, since the newest might be damaged."""

_MAX_ROUNDS = 10
"""How often the steps are taken on a full disk at most: beside writers, each round may find more to remove."""

_OTHER_ROOM = "remove other files from the disk, or enlarge the disk or the quota, and try again"
_NO_LINGER = (
    "if events have expired, stop the readers and writers and give linger=0 (in the command, --grace 0), "
    "which removes their files at once"
)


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
    cut = parse_keyword("cut", cut, boolean)
    run = _Vacuum(history, folder, for_readers, cut)
    try:
        return run.finish(for_writers)
    except PbioError as error:
        if error.code == "PBIO_NO_ROOM":
            reason = f"{error.reason}, after {len(run.sizes)} files were removed ({sum(run.sizes)} bytes)"
            remedies = f"{_OTHER_ROOM}; or {_NO_LINGER}" if for_readers else _OTHER_ROOM
            hint = remedies if error.hint == FREE_ROOM else recall_hint(error)
            raise PbioError(error.code, reason, file=error.file, hint=hint) from error.__cause__
        raise


class _Vacuum:
    """One vacuum, in as many rounds as a full disk takes. Spans of time are microseconds.

    Attributes:
        sizes: those of the files that it has removed.
    """

    def __init__(self, history: CommitHistory, folder: Folder, linger: int, cut: bool) -> None:
        history.list_again()
        self._history = history
        self._folder = folder
        self._linger = linger
        self._cut = cut
        self._usage = FileUsage(history)
        self._trimmed: list[str] = []
        self._no_room: PbioError | None = None
        """Why a step of this round was skipped."""
        self.sizes: list[int] = []

    def finish(self, grace: int) -> Removed:
        """Take all steps. Raises PBIO_NO_ROOM if one does not fit although nothing more can be removed."""
        history, folder = self._history, self._folder
        # Only the first round removes files that no commit names: later ones are of writers that found room again.
        gone = self._take_round(grace, may_give_up=False)
        for _ in range(_MAX_ROUNDS - 1):
            if self._no_room is None:
                break
            progress = len(self.sizes), history.last_version()  # another vacuum may commit the trim
            gone = self._take_round(math.inf, may_give_up=self._linger == 0)
            if (len(self.sizes), history.last_version()) == progress:
                break
        if self._no_room is not None:
            raise self._no_room
        # A subscriber that returned meanwhile is kept.
        forgotten = [one for one in gone if subscribers.read(folder, one.channel, one.name) == one]
        for one in forgotten:
            log.warning(
                "the subscriber %r, last seen %s, has expired", one.name, times.to_datetime(one.seen).isoformat()
            )
            retire(folder, history, one)
        for info in list(history.catch_up().channels.values()):
            if info.derivation is not None and (info.derivation.is_temporary or info.is_watched):
                release(history, folder, info.id)
        return Removed(tuple(dict.fromkeys(self._trimmed)), len(self.sizes), sum(self.sizes), tuple(forgotten))

    def _take_round(self, grace: float, *, may_give_up: bool) -> list[Subscriber]:
        """Trim, merge, fold, cut and remove, as far as there is room; returns the subscribers that have expired."""
        history, folder, usage = self._history, self._folder, self._usage
        self._no_room = None
        everyone = subscribers.read_all(folder)
        gone = expired(folder, everyone, times.now())
        marked = list(filter(None, (gone_to_data_path(f"{DATA}/{name}") for name in folder.names(DATA))))
        given_up = set(filter(folder.is_given_up, marked))
        usage.catch_up()
        ages = CommitAges(history, folder, usage)
        with self._if_room():
            ages.compare_clocks()
            known = history.snapshot()
            trims = _find_trims(history, ages, known, everyone, gone, usage.ends_of(given_up))
            self._trim(known, trims, usage.freed_by(trims) if may_give_up else [])
        usage.catch_up()
        with self._if_room():
            shed_expired(history, folder, usage)
        with self._if_room():
            make_folds(history, folder)
        if self._cut:
            usage.catch_up()
            with self._if_room():
                commit_cut(history, usage, ages.last_aged(self._linger))
        until = ages.last_aged(self._linger)
        self._remove_unneeded(ages, grace, until)
        with self._if_room():
            make_base(history, folder, usage, until)
        with self._if_room():
            self.sizes += _remove(folder, _replaced(history, folder, usage, until))
        return gone

    @contextmanager
    def _if_room(self) -> Iterator[None]:
        """End a block in which a write finds no room, and note that another round is needed."""
        try:
            yield
        except PbioError as error:
            if error.code != "PBIO_NO_ROOM":
                raise
            self._no_room = self._no_room or error

    def _trim(self, known: State, trims: list[Trim], expiring: Sequence[str]) -> None:
        """Commit trims that were found for a state. While there is no room, the files `expiring` are given up."""
        left = trims
        names: list[str] = []

        def trim(state: State) -> Trim | Trims | None:
            """Leaves out the channels that were dropped, trimmed or given another `keep` meanwhile."""
            nonlocal left, names
            channels = state.channels
            left = [one for one in trims if one.channel in channels and channels[one.channel].first < one.before]
            left = [one for one in left if state.owner_of(one.channel).keep == known.owner_of(one.channel).keep]
            names = [channels[one.channel].name for one in left]
            return Trims(tuple(left)) if len(left) > 1 else left[0] if left else None

        for path in expiring:
            with self._if_room():
                self._history.commit(trim)
                break
            if left != trims:
                return  # the file may have kept events now
            self._folder.add(gone_path(path), b"")
            self.sizes += _remove(self._folder, [path])
        else:
            self._history.commit(trim)
        self._trimmed += names

    def _remove_unneeded(self, ages: CommitAges, grace: float, until: int) -> None:
        """Remove the files that were unneeded at a version, and those that no commit names after `grace`."""
        folder = self._folder
        # The listing at the start of the round lacks the marks that the round has added.
        paths = [f"{sub}/{name}" for sub in (DATA, LOG) for name in folder.names(sub)]
        self._usage.catch_up()
        since = self._usage.unneeded_since()
        old = [path for path in paths if path in since and since[path] <= until]
        witnesses = ages.find_witnesses(old)
        old = [path for path in old if path not in witnesses]
        old += [path for path in paths if is_checkpoint_path(path)][:-_CHECKPOINTS]
        unnamed = [path for path in paths if is_named_by_commits(path) and path not in since]
        unnamed += [f"{sub}/{name}" for sub in FOLDERS for name in folder.names(sub, temporary=True)]
        with self._if_room():
            # By the store's clock: if this machine's were ahead, a file about to be committed would be removed.
            store_time = folder.now()
            old += [path for path in unnamed if _age(folder, path, store_time) >= grace / 1e6]
        self.sizes += _remove(folder, old + orphaned_files(folder, self._history))
        for path in paths:
            # A mark stays for as long as the log keeps events of its file.
            if (marked := gone_to_data_path(path)) is not None and since.get(marked) != math.inf:
                folder.remove(path)


def _remove(folder: Folder, paths: Sequence[str]) -> list[int]:
    """Remove files in order; returns the sizes of those that existed."""
    sizes = list(map(folder.size, paths)) if folder.is_local else at_once(folder.size, paths)
    for path in paths:
        folder.remove(path)
    return [size for size in sizes if size is not None]


def _replaced(history: CommitHistory, folder: Folder, usage: FileUsage, until: int) -> list[str]:
    """The files of the log that the base and folds replace, in the order in which they may be removed."""
    folded = history.across_cuts(lambda: folded_files(history, folder, until))
    cut, guards = history.cut, lock_out(history, folder)
    return [path for path in dict.fromkeys([*cut_files(history, folder, usage, cut), *folded]) if path not in guards]


def _find_trims(
    history: CommitHistory,
    ages: CommitAges,
    known: State,
    everyone: Sequence[Subscriber],
    gone: Sequence[Subscriber],
    given_up: Mapping[int, int],
) -> list[Trim]:
    """The trims that end the events beyond their retention.

    Args:
        given_up: by channel, the version after its last events whose file is gone, so that no `keep` can hold them.
    """
    named: dict[int, list[Subscriber]] = {}
    for subscriber in everyone:
        if subscriber.channel in known.channels and not subscriber.is_anonymous:
            named.setdefault(known.owner_of(subscriber.channel).id, []).append(subscriber)
    trims = []
    for info in known.channels.values():
        owner, before = known.owner_of(info.id), info.first
        if isinstance(owner.keep, int):
            before = ages.first_kept(owner.keep, info.first)
        elif owner.keep == "subscribed" and owner.id in named:
            before = _first_unread(info, named[owner.id], gone)
        before = max(before, given_up.get(info.id, 0))
        before = min(before, known.version + 1)  # `info` says nothing of later commits
        if (end := _last_end(history, info, before)) is not None:
            trims.append(Trim(info.id, before, end))
    return trims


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

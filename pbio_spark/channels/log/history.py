"""The log and the state after its commits; appends commits."""

from __future__ import annotations

import logging
import time
import uuid
from bisect import bisect_left
from collections.abc import Callable, Mapping
from dataclasses import replace

from cachetools import LRUCache

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import GROUPS, STATES
from pbio_spark.channels.commits.checked import bad, encode
from pbio_spark.channels.commits.commit import AnyChange, Commit, Compact, Data, DataFile
from pbio_spark.channels.commits.commit_json import commit_to_json, digest_of, json_to_commit, states_to_json
from pbio_spark.channels.commits.groups import groups_to_json, set_aside
from pbio_spark.channels.layout import commit_path, new_beside_path
from pbio_spark.channels.log.folds import prior_of
from pbio_spark.channels.log.log import SAFE_TO_RETRY, FolderLog
from pbio_spark.channels.log.reader import LISTING_PAUSE, Chain, LogReader
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.log.state_json import json_to_state, state_to_json
from pbio_spark.channels.position import Position
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.errors import UNKNOWN

log = logging.getLogger("pbio_spark.channels")

LONGEST_GROUPS = 64 << 10
"""The most bytes of groups in a commit itself, since even a subscriber of one channel reads them all."""

LONGEST_STATES = 64 << 10
"""The most bytes of states of derivations in a commit itself."""

MOST_NUMBERS = 4096
"""The most sequence numbers and times of single events in a commit or its directory, which every reader reads."""

CHECKPOINT_EVERY = 100
"""Commits between checkpoints: the most that a new reader reads, unless a writer died before making one."""

AHEAD = 86_400_000_000
"""How many microseconds a clock may be ahead before commits reject its time."""

_DOUBLINGS = 4
"""How often the pause between attempts, initially as long as an attempt took, is doubled."""
_LONGEST_PAUSE = 1.0
"""The longest pause in seconds: an attempt may have taken very long because the store failed and was retried."""


def pause(lost: int, took: float) -> None:
    """Wait before another attempt at a commit: when many writers retry at once, the losers slow the winner.

    Args:
        lost: how many attempts were lost before the last one.
        took: how long the last attempt took, in seconds.
    """
    Backoff(took * 2 ** min(lost, _DOUBLINGS), _LONGEST_PAUSE, jitter=True).sleep()


class CommitHistory(LogReader):
    """The commits of one space, and the state that the known ones add up to.

    Attributes:
        state: after the last commit that was read; only `channels` holds `lock` to use it over several steps.
    """

    def __init__(self, log: FolderLog, space: str) -> None:
        super().__init__(log, space)
        self._compacted: LRUCache[int, dict[str, tuple[str, int]]] = LRUCache(16)
        self._waiting = 0, 0.0
        """The version at which another writer took a turn, and when this program saw that."""
        self._told = 0
        self._look_back_at = 0.0
        """When to check again for folded commits, where that costs a request."""
        self._at_cut = State(space)
        self.state = self.across_cuts(self._start)
        self._anchor = self.state.version, self.state.digest
        """A commit that is certainly the log's, and not that of a writer that slept. The files of commits are removed
        in order: so while this one is there, no later one has been folded or cut."""
        self._seen = max(self._seen, self.state.version)

    def with_directory(self, data: Data) -> Data:
        """A commit ready to be appended; groups, states and values of single events are moved to files if they are
        many."""
        stated = encode(STATES.marked({"states": states_to_json(data.states)}))
        if len(stated) > LONGEST_STATES:
            path = new_beside_path("states")
            self._log.attach(path, stated)
            data = replace(data, states_file=DataFile(path, len(stated)))
        own = (*data.groups.sequences.values(), *data.groups.event_times.values())
        if sum(map(len, own)) > MOST_NUMBERS:
            groups, values = set_aside(data.groups)
            numbers = DataFile(new_beside_path("numbers"), 8 * sum(map(len, values)))
            self._log.attach_numbers(numbers.path, values)
            data = replace(data, groups=groups, numbers=numbers)
        said = encode(GROUPS.marked(groups_to_json(data.groups)))
        if len(said) <= LONGEST_GROUPS:
            return data
        path = new_beside_path("groups")
        self._log.attach(path, said)
        return replace(data, directory=DataFile(path, len(said)))

    def catch_up(self, *, is_behind: bool = False) -> State:
        """The state after the last existing commit. Raises PBIO_BAD_LOG.

        Args:
            is_behind: whether a vacuum has evidently run, which may have removed the next commit as well.
        """
        with self.lock:
            if is_behind:
                self._look_back_at = 0.0
            return self.across_cuts(self._catch_up)

    def _catch_up(self) -> State:
        if self._list_at is None:
            self._list(1)
        if self._told - self.state.version > 2 * CHECKPOINT_EVERY or self.state.version < self.cut:
            self._leap()
        if not self._log.is_near:
            for _, listed in self.commits(range(self.state.version + 1, self._seen + 1)):
                self._apply(listed)
        while self.state.version >= self.cut:
            if (entry := self.entry(self.state.version + 1)) is not None:
                self._apply(entry)
            elif not self._is_passed():
                return self.state
        return self._catch_up()

    def _is_passed(self) -> bool:
        """Whether the next commit is missing because it was folded or cut; a store is asked at intervals."""
        if self._log.is_near or time.monotonic() >= self._look_back_at:
            self._look_back_at = time.monotonic() + LISTING_PAUSE[self._log.is_near]
            if not self._log.holds(*self._anchor):
                self.list_again()
            if not self._log.is_folded(self.state.version):
                self._anchor = self.state.version, self.state.digest
        return self._log.is_folded(self.state.version + 1) or self._seen > self.state.version

    def first_state(self) -> State:
        """A new state, from which on the log has every commit: that of the base, or the empty one."""
        base = self.base()
        return State(self._space) if base is None else self._restore(base.version, base.state)

    def channels_at_cut(self) -> Mapping[int, ChannelInfo]:
        """The channels as they were at the version `cut`: their events before `gone` may have left no trace."""
        if self._at_cut.version < self.cut:
            self._at_cut = self.across_cuts(self.first_state)
        return self._at_cut.channels

    def _apply(self, entry: Commit) -> None:
        try:
            self.state.apply(self.filled(entry))
        except PbioError as error:
            raise error.at(file=commit_path(self.state.version + 1)) from None
        self._seen = max(self._seen, self.state.version)

    def last_version(self) -> int:
        """The version of the last existing commit. Like the queries below, it catches up and takes `lock`."""
        with self.lock:
            return self.catch_up().version

    def channel(self, channel: int) -> ChannelInfo | None:
        """The channel of an ID; None if it has been dropped."""
        with self.lock:
            return self.catch_up().channels.get(channel)

    def channel_named(self, name: str) -> ChannelInfo | None:
        """The channel that has a name now, if there is one."""
        with self.lock:
            state = self.catch_up()
            return state.channels.get(state.names.get(name, 0))

    def children(self, channel: int) -> list[ChannelInfo]:
        """The channels that are derived from one, the older ones first."""
        with self.lock:
            return self.catch_up().children(channel)

    def last_transactions(self) -> dict[str, int]:
        """The number of the last batch that each application has published."""
        with self.lock:
            return {application: number for application, (number, _) in self.catch_up().transactions.items()}

    def snapshot(self) -> State:
        """The channels after the last commit, with its version, as a copy that later commits do not change."""
        with self.lock:
            return self.catch_up().copy_channels()

    def told(self, version: int) -> None:
        """Note that, according to another program, the log has a version that was not read here yet."""
        self._told = max(self._told, version)

    def _leap(self) -> None:
        """Continue from a newer checkpoint, if there is one, rather than read each commit."""
        if self.state.version < self.cut:
            self._chain = Chain()  # it may have the commit of a writer that slept
        self._told, newer = 0, self._start()
        if newer.version > self.state.version:
            self.state = newer

    def first_since(self, time: int, first: int) -> int:
        """The first version from `first` on that was published at a time or later."""
        return first + bisect_left(range(first, self.catch_up().version + 1), time, key=self.published_at)

    def published_at(self, version: int) -> int:
        """The time of a commit, or of the next one that has not been cut."""
        return self.across_cuts(lambda: self.entry(self.next_kept(version)) or bad(f"commit {version} is missing")).time

    def store_time(self) -> int:
        """The present time by the store's clock. Asking writes a temporary file."""
        return self._log.now()

    def stored_at(self, version: int) -> int:
        """When the file that now has a commit was written, by the store's clock."""
        return self.across_cuts(lambda: self._log.modified(version))

    def located(self, version: int, path: str) -> tuple[str, int] | None:
        """Where a commit's data file is, by the known commits: its new path, and the shift of its items in bytes."""
        with self.lock:
            for first, last, compaction in reversed(self.state.compactions):
                if first <= version <= last and path in (parts := self._parts(compaction)):
                    return parts[path]
        return None

    def _parts(self, compaction: int) -> dict[str, tuple[str, int]]:
        if compaction not in self._compacted:
            entry = self.entry(compaction)
            if entry is None and compaction < self.cut:
                return {}
            if entry is None or not isinstance(entry.change, Compact):
                bad(f"commit {compaction} is no longer the same compaction")
            file = entry.change.file.path
            self._compacted[compaction] = {path: (file, further) for path, further in entry.change.parts}
        return self._compacted[compaction]

    def commit(self, make: Callable[[State], AnyChange | None]) -> int | None:
        """Commit a change computed from the state; recompute it until no other commit is faster.

        The caller must not hold `lock`, which other threads need meanwhile.

        Returns:
            The version; None if nothing is left to commit.
        """
        lost = 0
        while True:
            begun = time.monotonic()
            with self.lock:
                change = make(self.catch_up())
                version = None if change is None else self.append(change)
            if change is None or version is not None:
                return version
            pause(lost, time.monotonic() - begun)
            lost += 1

    def append(self, change: AnyChange, holder: str = "") -> int | None:
        """Commit a change that was computed for `state`: its version, or None if another commit was faster or it is
        another writer's turn.

        A caller that gets None catches up, computes the change again, and retries. Raises PBIO_BAD_VALUE for a commit
        that readers would refuse.

        Args:
            holder: the name under which the writer took a turn, if it did.
        """
        with self.lock:
            if self._is_turn_of_another(holder):
                return None
            version = self.state.version + 1
            prior = self._check_standing()
            if prior is None:
                return None
            # Clocks jump; the log does not.
            now = max(self._now(), self.state.time)
            entry = Commit(self._space, uuid.uuid4().hex, now, change, prior)
            self.state.check(entry)
            said = commit_to_json(entry, version)
            try:
                digest = json_to_commit(said, version).digest
            except PbioError as error:
                # No program could read past this commit.
                raise PbioError("PBIO_BAD_VALUE", f"the commit would not be readable: {error.reason}") from None
            if self.check_end(version, now=True) or not (
                self._log.append(version, said) and self._is_kept(version, said)
            ):
                return None
            self.state.apply(replace(entry, digest=digest))
            self._seen = max(self._seen, version)
            self._anchor = version, digest
            self._chain.join(version, digest, entry.prior)
            if version % CHECKPOINT_EVERY == 0:
                self.checkpoint()
            return version

    def _is_turn_of_another(self, holder: str) -> bool:
        turn, version = self.state.turn, self.state.version
        if turn is None or turn.holder == holder:
            return False
        if self._waiting[0] != version:
            self._waiting = version, time.monotonic()
        return time.monotonic() - self._waiting[1] < turn.milliseconds / 1000

    def _now(self) -> int:
        """The time by this machine's clock, or by the log's clock if this one is far ahead and the log would jump."""
        now = time.time_ns() // 1000
        if now - self.state.time > AHEAD and now - (there := self._log.now()) > AHEAD:
            log.warning("this machine's clock is %.1f days ahead of that of the space", (now - there) / AHEAD)
            return there
        return now

    def _is_kept(self, version: int, said: bytes) -> bool:
        """Whether a just appended commit is really the commit of its version.

        The writer may have slept while the commit of that version was folded or cut, and its file removed.

        Raises PBIO_OUTCOME_UNKNOWN if that cannot be determined.
        """
        try:
            if self._log.holds(*self._anchor):
                return True
            self.list_again()
            return not self._log.is_folded(version) or self._is_original(version, said)
        except PbioError as error:
            reason = f"unknown whether commit {version} was made: {error.reason}"
            raise PbioError(UNKNOWN, reason, file=error.file, hint=SAFE_TO_RETRY) from error

    def _is_original(self, version: int, said: bytes) -> bool:
        """Whether an appended commit is the one that was folded or cut; if not, it is withdrawn."""
        if (text := self.text(version)) is not None:
            is_original = text == said
        elif (following := self.text(version + 1)) is not None:
            is_original = prior_of(following, version + 1) == digest_of(said)
        elif not self._log.stands(version + 1) and self._log.holds(version, digest_of(said)):
            is_original = False  # which was removed before the following one
        else:
            bad("the log was cut meanwhile")
        if not is_original:
            self._log.withdraw(version)
        return is_original

    def is_replaced(self) -> bool:
        """Whether the log has lost the last commit that was read, as when a space is restored from a copy."""
        try:
            with self.lock:
                self._check_standing()
        except PbioError as error:
            if error.code != "PBIO_BAD_LOG":
                raise
            return True
        return False

    def _check_standing(self) -> str | None:
        """The digest of the last commit; None if it is no longer the last.

        Raises PBIO_BAD_LOG if it has been replaced: the space was created again, or is an older copy, and what is
        appended would not continue it.
        """
        version = self.state.version
        last = self._log.read(version) if version else b""
        if last is None or (version and digest_of(last) != self.state.digest):
            self.list_again()
            if self._log.is_folded(version) or (last is None and self._seen > version):
                return None
            if last is not None:
                self._parsed(version, last)
            bad(f"commit {version} is gone: the space was replaced; open it again")
        return self.state.digest

    def checkpoint(self) -> None:
        """Write a checkpoint of the state, for programs that start later."""
        try:
            self._log.checkpoint(self.state.version, state_to_json(self.state))
        except PbioError as error:
            # The commit is valid; programs that start later only have more to read.
            log.warning("cannot write the checkpoint of version %d: %s", self.state.version, error)

    def _stored(self, version: int) -> Commit:
        """A commit that must exist, not compared with its neighbours. Raises PBIO_BAD_LOG."""
        return json_to_commit(self._text(version) or self._folded_text(version) or b"", version)

    def _start(self) -> State:
        """The state of the newest checkpoint that fits the log, else of the beginning."""
        for version, data in self._log.checkpoints():
            try:
                if version >= self.cut:
                    return self._restore(version, data)
            except PbioError as error:
                if version >= self.cut:  # which may be known only now
                    log.warning("ignoring the checkpoint of version %d: %s", version, error)
        return self.first_state()

    def _restore(self, version: int, checkpoint: bytes) -> State:
        state = json_to_state(checkpoint, self._space, version, self._stored)
        entry = self._stored(version)
        if entry.commit != state.commit or state.digest not in ("", entry.digest):
            bad("the checkpoint does not belong to the commit in the log")
        state.digest = entry.digest
        self._chain.join(version, entry.digest, entry.prior)
        return state


def has_events(history: CommitHistory, channel: int, position: Position, end: int) -> bool:
    """Whether commits from a position up to a version have events of a channel, or may have had before a cut."""
    groups = history.groups_of(channel, range(position.version, end))
    if any(group.end_in(version) > position for version, group in groups):
        return True
    info = history.channels_at_cut().get(channel)
    return info is not None and position < min(info.gone, Position(end))

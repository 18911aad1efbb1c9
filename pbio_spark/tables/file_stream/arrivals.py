"""`FileArrivals`: holds back the files that may be read ones on their way back, and finds those that repeat records.

Waiting is provisional. It ends when the file is matched, when it turns out to be another one, or in a doubt: when the
stream has seen the same records in it for `ABANDONED` seconds, or when its records are gone.
"""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import msgspec

from pbio_spark.tables.file_stream.advance import ABANDONED, Advance
from pbio_spark.tables.file_stream.arrival_doubts import report_repeats, report_vanished
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.held_records import HeldRecords
from pbio_spark.tables.file_stream.indexed import IndexedFiles
from pbio_spark.tables.file_stream.kinship import Kin, Kinship, choose_kin
from pbio_spark.tables.file_stream.likeness import TELLING, ReadFile, find_overlap
from pbio_spark.tables.file_stream.matching import Matched, prefer_longer
from pbio_spark.tables.file_stream.outcomes import FileOutcome, Original, Overlap, Tie, decide
from pbio_spark.tables.file_stream.progress import FileProgress, HeldRecord, Progress, Waiter
from pbio_spark.tables.file_stream.samples import samples_agree
from pbio_spark.tables.file_stream.stat import FileStat, key_of
from pbio_spark.tables.options.options import Options

NOTED = 60.0
"""For how many seconds the growth of a waiting file needs no new offset."""
_WRITTEN = re.compile(r".*/part(-\d{8})?-\d{5}-[0-9a-f]{8}[^/]*", re.ASCII | re.DOTALL)
"""The paths that this package's writers give their files."""

log = logging.getLogger("pbio_spark.source")


@dataclass(frozen=True, slots=True)
class Sources:
    """What a run keeps between its looks.

    Attributes:
        recall: gives the forgotten files.
        is_missed, moves: as for `match`.
    """

    comparer: Comparer
    indexed: IndexedFiles
    recall: Callable[[], Kinship]
    is_missed: Callable[[FileProgress], bool]
    moves: Sequence[tuple[str, str]]


class FileArrivals:
    """The decisions of one look. It corrects `matched` for files that were taken back, or had been forgotten."""

    def __init__(
        self,
        start: Progress,
        stats: Sequence[FileStat],
        matched: Matched,
        sources: Sources,
        options: Options,
        *,
        are_all_listed: bool,
    ) -> None:
        self._stats, self._matched, self._options = stats, matched, options
        self._sources, self._comparer, self._are_all_listed = sources, sources.comparer, are_all_listed
        self._before = {key_of(waiter.path): waiter for waiter in start.waiting}
        self._waiting: dict[str, Waiter] = {}
        self._repeating: dict[str, Kin] = {}
        self._lost: list[str] = []
        self._were_held, self.held = start.held, HeldRecords(start.held)
        self.resumed: list[FileProgress] = []
        """The forgotten files that have returned."""
        self._overdue: set[str] = set()
        """The keys of the files that have waited long enough, and that a limit may leave for a later batch."""
        for stat in stats if matched.taken_back else ():
            if (file := matched.taken_back.pop(stat.path, None)) is not None:
                self._review(stat, file)
        prefer_longer(matched, stats, self._comparer)
        for stat in stats if start.forgotten[1] or start.recalled[0] else ():
            if stat.path not in matched.origins and sources.recall().is_tied(stat):
                self._resume_forgotten(stat)

    @property
    def expected(self) -> set[str]:
        """The digests of the read files for whose records other files wait."""
        return {waiter.original for waiter in self._waiting.values()}

    @property
    def is_news(self) -> bool:
        """Whether the waiting files need a new offset, from which a later run knows how long they have waited."""
        if self._lost or self._waiting.keys() != self._before.keys() or self.held.now != self._were_held:
            return True
        return any(abs(waiter.since - self._before[key].since) >= NOTED for key, waiter in self._waiting.items())

    def add_to(self, after: Progress, doubted: Iterable[str]) -> Progress:
        """The next offset with the decisions of this look, and the paths of further files that may repeat records."""
        waiting, repeating = tuple(self._waiting.values()), tuple(map(key_of, sorted({*self._repeating, *doubted})))
        return replace(after, waiting=waiting, repeating=repeating, lost=tuple(self._lost), held=self.held.now)

    def is_behind(self, stat: FileStat) -> bool:
        """Whether an unread file has a reason to wait, however long it has waited."""
        kin = self._find_kin(stat, None)
        return kin is not None and kin.outcome >= FileOutcome.WAITS

    def is_still_waiting(self, stat: FileStat) -> bool:
        """Whether an unread file that has waited goes on waiting, so that it need not be walked from its start."""
        return stat.key in self._before and self._hold(stat, self._find_kin(stat, None))

    def admit(self, stat: FileStat, origin: FileProgress | None, step: Advance, *, is_whole: bool) -> bool:
        """Whether the next batch reads a part of a file.

        Args:
            is_whole: whether the part reaches the last record that the file has.
        """
        if not step.to.digest:
            return True
        if origin is None or not origin.to.digest:
            kin = self._find_kin(stat, step if is_whole else None)
            if self._hold(stat, kin):
                return False
        elif step.to.ordinal.bit_length() > step.start.ordinal.bit_length():  # It has a new sample.
            kin = choose_kin(one.find_for_rest(stat, step, origin) for one in (self._kinship, self._sources.recall()))
        else:
            kin = None
        self._overdue.discard(stat.key)
        if kin is not None and not self._is_written(stat):
            self._repeating.setdefault(stat.path, kin)
        if step.start.ordinal < TELLING:
            file = FileProgress(stat.key, step.to, step.head, stat.id, stat.stamp, stat.file.modified)
            self._kinship.add(ReadFile(file, Original.PRESENT, stat, is_in_batch=True))
        return True

    def report(self) -> None:
        """Report the doubts of this look, after the last call of `admit`."""
        by_key = {stat.key: stat for stat in self._stats} if self._before else {}
        self._lost = [one.path for key, one in self._before.items() if self._is_lost(key, one, by_key.get(key))]
        self._lost += self.held.list_lost(self._stats, self._matched, self._may_return)
        self._comparer.keep_walks({stat.path for stat in self._stats} - self._matched.origins.keys())
        report_vanished(self._lost, self._options)
        report_repeats(self._repeating, self._options)

    @cached_property
    def _kinship(self) -> Kinship:
        return Kinship(self._list_read(), self._comparer, self._sources.moves)

    def _list_read(self) -> Iterator[ReadFile]:
        for stat in self._stats:
            if (origin := self._matched.origins.get(stat.path)) is not None:
                yield ReadFile(origin, Original.PRESENT, stat)
        for file in self._matched.gone:
            yield ReadFile(file, Original.MISSED if self._sources.is_missed(file) else Original.VANISHED)

    def _find_kin(self, stat: FileStat, whole: Advance | None) -> Kin | None:
        head = self._comparer.read_head(stat) if whole is None else whole.head
        forgotten = self._sources.recall()
        likely = [kinship for kinship in (self._kinship, forgotten) if kinship.may_have_kin(stat, head)]
        if not (head and likely) or self._is_written(stat):
            return None
        if (whole := whole or self._comparer.walk_whole(stat)) is None:
            return None
        return choose_kin(
            kinship.find(stat, whole, self._kinship.list_at_place(stat) if kinship is forgotten else ())
            for kinship in likely
        )

    def _is_written(self, stat: FileStat) -> bool:
        """Whether the file is as this package has written it. Equal rows that a job writes are meant."""
        return bool(_WRITTEN.fullmatch(stat.path)) and self._sources.indexed.find(stat) is not None

    def _resume_forgotten(self, stat: FileStat) -> None:
        kin = self._find_kin(stat, None)
        if kin is None or kin.outcome is not FileOutcome.SAME or kin.read.original is not Original.FORGOTTEN:
            return
        # If the log has been read on since, under another name, this is a copy.
        if self._kinship.find(stat, kin.whole) is None:
            self._matched.origins[stat.path] = kin.read.progress
            self.resumed.append(kin.read.progress)
            self._kinship.add(ReadFile(kin.read.progress, Original.PRESENT, stat))

    def _review(self, stat: FileStat, file: FileProgress) -> None:
        """Decide about a file that has the records before the last batch, but not all of that batch."""
        assert file.start is not None
        read, whole = ReadFile(file, Original.VANISHED), self._comparer.walk_whole(stat)
        others = (other for other in self._matched.gone if other.key == file.key)
        overlap = Overlap.BEGINNING if whole is None else find_overlap(stat, whole, read, self._comparer, others)
        found, before = overlap, self._before.get(stat.key)
        is_waiting = overlap is Overlap.BEGINNING and (
            whole is None or _find_since(before, whole.to.digest) is not None
        )
        # A sender that restarts may write the same first records, as it has done if the file was seen without them.
        has_restarted = overlap is Overlap.NONE and before is not None and before.longest.ordinal < file.start.ordinal
        if not (is_waiting or has_restarted) and file.start.ordinal >= (1 if overlap is Overlap.PART else TELLING):
            overlap = Overlap.EARLIER
        if overlap is Overlap.NONE:
            log.info("%s has been truncated or overwritten; reading continues at byte 0", stat.path)
        if whole is None or (outcome := decide(read.original, Tie.PLACE, overlap)) is not FileOutcome.RESUMES:
            del self._matched.origins[stat.path]
            self._matched.gone.append(replace(file, has_more=False))
        else:
            shown = found if found is Overlap.BEGINNING else overlap
            self._repeating[stat.path] = Kin(outcome, shown, Tie.PLACE, read, whole)

    def _hold(self, stat: FileStat, kin: Kin | None) -> bool:
        """Let a file wait if it has a reason, and has not waited too long."""
        # A file that is the same has changed since it was matched, and the next look finds it.
        if kin is None or kin.outcome < FileOutcome.WAITS:
            return False
        if kin.tie is Tie.TIME and "repeats" in self._options.accept_doubts:  # Devices without a clock have one time.
            return False
        mark, original, before = kin.whole.to, kin.read.progress, self._before.get(stat.key)
        # Further records of a whole copy bring no decision nearer, so they do not prolong the wait.
        digest = original.to.digest if kin.overlap is Overlap.ALL else mark.digest
        if (since := _find_since(before, digest)) is None:
            self._overdue.add(stat.key)
            return False
        longest = mark
        if before is None:
            log.info("%s begins like a file that was read, and waits", stat.path)
        elif before.head == kin.whole.head and before.longest.ordinal > mark.ordinal:
            longest = before.longest
        elif before.original == original.to.digest and not self._has_turned_up(before, stat):
            return False  # Two different logs have agreed with the samples, so these tell nothing.
        earlier = original.start if kin.read.stat is None and original.start and original.start.offset else None
        known = longest, digest, since, original.to.digest, earlier
        self._waiting[stat.key] = Waiter(stat.path, stat.id, kin.whole.head, *known)
        return True

    def _is_lost(self, key: str, waiter: Waiter, stat: FileStat | None) -> bool:
        """Whether no file has the records of one that has waited. An upload that begins again may bring them back."""
        if key in self._overdue:
            self._waiting[key] = waiter
        now = self._waiting.get(key)
        is_shorter = stat is not None and stat.path in self._repeating and stat.file.size < waiter.longest.offset
        if is_shorter or (now is not None and now.longest == waiter.longest) or self._has_turned_up(waiter, stat):
            return False
        if stat is None and not self._are_all_listed:
            self._waiting[key] = waiter
        elif stat is None or self._comparer.read_head(stat) or (since := _find_since(waiter, "")) is None:
            return True
        else:
            self._waiting[key] = msgspec.structs.replace(waiter, digest="", since=since)
        return False

    def _may_return(self, held: HeldRecord, own: FileStat | None) -> bool:
        is_empty = own is not None and not self._comparer.read_head(own)
        return is_empty or held.digest in self.expected or not self._are_all_listed

    def _has_turned_up(self, waiter: Waiter, own: FileStat | None) -> bool:
        file = FileProgress("", waiter.longest, waiter.head, waiter.id, "", 0.0)
        if own is not None and self._comparer.is_same(own, file, file.to, whole=False):
            return True
        origins, samples = self._matched.origins, waiter.longest.to_samples()

        def may_have_it(stat: FileStat) -> bool:
            if (origin := origins.get(stat.path)) is None:
                return self._comparer.read_head(stat) == waiter.head
            return origin.head == waiter.head and samples_agree(samples, origin.to.to_samples())

        others = (stat for stat in self._stats if stat is not own and stat.file.size >= file.to.offset)
        return any(self._comparer.is_same(stat, file, file.to, whole=True) for stat in filter(may_have_it, others))


def restore_starts(progress: Progress) -> Sequence[FileProgress]:
    """The files of an offset, where those that other files wait for may still resume before their last batch."""
    starts = {waiter.original: waiter.earlier for waiter in progress.waiting if waiter.earlier is not None}
    if not starts:
        return progress.files
    return [replace(file, start=starts.get(file.to.digest)) if file.is_gone else file for file in progress.files]


def _find_since(waiter: Waiter | None, digest: str) -> float | None:
    """Since when a file has had the records with a digest; None if that is too long. Clocks may jump back."""
    now = time.time()
    since = min(waiter.since, now) if waiter is not None and waiter.digest == digest else now
    return since if now - since < ABANDONED else None

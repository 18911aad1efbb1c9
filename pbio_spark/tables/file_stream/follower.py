"""Follows a growing folder from one offset of a stream to the next.

A file is read as far as its records are complete. It is identified by what was read of it, not by its name: see
`matching` and `arrivals`, and `docs/reference/streams.md` for the consequences.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import accumulate
from typing import Any

from cachetools import FIFOCache

from ecode.support.remedies import Remedies, Remedy, recall_hint
from pbio_spark.base.doubts import Doubt, resolve_strict
from pbio_spark.base.errors import PbioError, StillOpenError
from pbio_spark.engine.reading.planner import InputSummary
from pbio_spark.engine.reading.planning.own_transforms import list_linked_names
from pbio_spark.engine.reading.walking.raw import junk_to_error
from pbio_spark.formats import Format
from pbio_spark.formats.history import are_one_history
from pbio_spark.tables.base import PARTITION_BYTES, Errand
from pbio_spark.tables.file_stream.advance import ABANDONED, Advance, formats_before
from pbio_spark.tables.file_stream.archives import ArchiveWatch, is_unfinished
from pbio_spark.tables.file_stream.arrival_doubts import (
    report_overwritten,
    report_planned,
    report_replacing,
    report_unknown,
)
from pbio_spark.tables.file_stream.arrivals import FileArrivals, Sources, restore_starts
from pbio_spark.tables.file_stream.backlog import FileBacklog
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.digest import Mark
from pbio_spark.tables.file_stream.folders import Folders
from pbio_spark.tables.file_stream.forgotten import ForgottenFiles, mark_as_gone, mark_as_returned, select_remembered
from pbio_spark.tables.file_stream.indexed import IndexedFiles
from pbio_spark.tables.file_stream.matching import Matched, match
from pbio_spark.tables.file_stream.omissions import Omissions, name_some
from pbio_spark.tables.file_stream.overwrites import list_writes, select_replacing
from pbio_spark.tables.file_stream.progress import NOWHERE, SHOWN, FileProgress, Progress, read_to
from pbio_spark.tables.file_stream.queue import FileQueue
from pbio_spark.tables.file_stream.stat import (
    FileStat,
    await_transfer,
    key_of,
    may_end_with_sums,
    open_unchanged,
    stat_files,
)
from pbio_spark.tables.file_stream.struct_doubts import StructDoubts
from pbio_spark.tables.file_stream.ties import SAME_TIME
from pbio_spark.tables.file_stream.walks import FileWalk
from pbio_spark.tables.files.chunking import chunker_of
from pbio_spark.tables.files.length_readings import add_reading
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.splits import FILE_ERRORS, is_corrupt_file
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.schema import announce, is_wanted, new_format, several_formats
from pbio_spark.wire import TruncatedError
from pbio_spark.wire.container import GO_ON

IDLE = 20.0
"""The pause after checking an unchanged folder, as a multiple of the time that the check took."""
LONGEST_IDLE = 1.0
REMEMBERED = 1000
"""The least number of vanished files that are remembered in case they return."""
_DAMAGE_HINT = Remedies(
    "have the file sent again to the same path",
    Remedy("give {ignoreCorruptFiles}=true to go on without the rest of it"),
    by="; or ",
)

log = logging.getLogger("pbio_spark.source")


@dataclass(frozen=True, slots=True)
class _Survey:
    """What one check has found, before any new record is read.

    Attributes:
        start: the offset, without the rows that its batch has missed.
        is_taken_back: whether there are such rows.
        waiting: the files with bytes after their marks, in the order of their turns.
        backlog: those of them that can be walked at once.
        arrivals: decides about the files that matching has not found.
        replacing: the paths of the files that overwrites have put in the place of read ones.
        began: the monotonic time of the check.
    """

    start: Progress
    is_taken_back: bool
    stats: Sequence[FileStat]
    matched: Matched
    waiting: Sequence[FileWalk]
    backlog: FileBacklog
    arrivals: FileArrivals
    replacing: Sequence[str]
    began: float


class FileFollower:
    """Checks the files of a stream, and caches what it found between checks."""

    def __init__(self, paths: Sequence[str], options: Options, *, compares_all: bool = False) -> None:
        """With `compares_all`, as in a strict stream, the first look compares each changed file as a whole."""
        self.folders = Folders(paths, options)
        self._options = options
        self._formats: dict[str, Mapping[bytes, Format]] = {}
        """By the digest of what was read of a file, its known formats."""
        self._indexed = IndexedFiles()
        begins_whole = compares_all or resolve_strict(options.strict)
        self._comparer = Comparer(self._formats_of, self._indexed.find, begins_whole=begins_whole)
        self._forgotten = ForgottenFiles(options.schema_location, self._comparer)
        self._reported: set[Doubt] = set()
        self._moves: Sequence[tuple[str, str]] = ()
        self._expected: set[str] = set()
        """The digests of the read files for whose records other files wait."""
        self.read_again = 0
        """How many files this run has read although they repeat records."""
        self._seen: dict[tuple[str, int], bool] = {}
        """The stamps of settled files with nothing after an offset, and whether they end inside a record."""
        self._missed: set[tuple[str, str]] = set()
        """Keys and digests of the files that were missing at the last check."""
        self._told: set[tuple[str, int]] = set()
        self._awaited: FIFOCache[str, bool] = FIFOCache(REMEMBERED)
        """The keys of the files that have been reported as open."""
        self._fixed: dict[str, int] | None = None
        """The final sizes of files, by ID or else path, once files are considered complete."""
        self.summary = InputSummary()
        """The formats of the most recently planned batch."""
        self._new: tuple[Format, ...] = ()
        """The new formats in the most recently planned batch."""
        self._stats: dict[str, FileStat] = {}
        """By path, the files of that batch, as seen then."""
        self._begun: _Survey | None = None
        """The check that `find_errands` has made for the next call of `latest`."""
        self._pause = 0.0
        self._queue, self._archives = FileQueue(), ArchiveWatch()
        self.unread = 0, 0
        """The files and bytes that the limits of the most recently planned batch left for later ones."""
        self.unwanted: tuple[Format, ...] = ()
        """The formats with records in that batch that the options do not select."""
        self.left_out: dict[str, str] = {}
        """By key, the files that this run has passed over, each with the name of its metric."""
        self._omissions, self._structs = Omissions(options), StructDoubts(options)
        self._were_found: dict[tuple[str, Mark], bool] = {}
        """Whether the files of the last batch were there when its tasks were planned."""

    def stop_growing(self) -> None:
        """Consider the files complete as they are now."""
        self._fixed = {stat.id or stat.path: stat.file.size for stat in self.folders.files_there()}

    @property
    def total_size(self) -> int | None:
        """The most bytes that this run will read; None if its files may grow."""
        return None if self._fixed is None else sum(self._fixed.values())

    def find_errands(self, start: Progress, max_files: int | None, max_bytes: int | None) -> list[Errand]:
        """Check the files for the next call of `latest`, and return the walks that other machines should make."""
        self._begun = self._survey(start, max_files, max_bytes)
        return self._begun.backlog.to_errands(self._options.max_partition_bytes or PARTITION_BYTES)

    def accept_errands(self, results: Sequence[Any]) -> None:
        assert self._begun is not None
        self._begun.backlog.accept(results)

    def latest(self, start: Progress, max_files: int | None, max_bytes: int | None) -> Progress:
        """The offset up to which a batch from `start` can read; `start` itself if there is nothing to read.

        Raises PBIO_ROWS_GONE, PBIO_SEVERAL_FORMATS, and with `mode` FAILFAST the errors of files.
        """
        survey, self._begun = self._begun or self._survey(start, max_files, max_bytes), None
        stats, matched = survey.stats, survey.matched
        taken = self._take(survey, max_files, max_bytes)
        survey.arrivals.report()
        unknown = self._select_unknown(survey, taken)
        report_unknown(unknown, self._options, self._reported)
        self._omissions.report_rests(stats)
        self._structs.check_batch(stats, taken)
        gone = {(file.key, file.to.digest) for file in matched.gone}
        # Of files in a folder that is gone nothing is known; a file that has returned is missed no longer.
        self._missed = self._missed & gone if self.folders.absent else gone
        self._pause = 0.0 if taken else min(LONGEST_IDLE, IDLE * (time.monotonic() - survey.began))
        pairs = [(origin, stat) for stat in stats if (origin := matched.origins.get(stat.path)) is not None]
        # A file whose object has other records, or none, has left it: later files are not its copies.
        objects = {stat.id for stat in stats if stat.is_unique}
        left = any(file.id in objects and file.to.digest for file in matched.gone)
        is_changed = survey.is_taken_back or survey.arrivals.is_news or not self._omissions.keys.issubset(start.late)
        lost = any(file.has_more for file in matched.gone)
        if not (taken or lost or left or survey.replacing or is_changed or any(self._is_news(*pair) for pair in pairs)):
            return start
        doubted = taken.keys() & {*unknown, *survey.replacing}
        after = survey.arrivals.add_to(self._next(survey, taken), doubted)
        self.read_again += len(after.repeating)
        return after

    def _survey(self, given: Progress, max_files: int | None, max_bytes: int | None) -> _Survey:
        time.sleep(self._pause)
        began = time.monotonic()
        start = self._take_back_missed(given)
        stats, matched = self._look(start)
        headers = self.folders.headers
        headless, refusals = (set(), {}) if headers is None else (headers.waiting, headers.refusals)
        arrivals = self._open_arrivals(start, stats, matched)
        self._structs.check_files(start, stats, matched.origins)
        replacing = select_replacing(start, stats, matched, self._comparer, self._forgotten.list_files)
        report_replacing(replacing, self._options, self._reported)
        for file in (file for file in matched.gone if file.has_more):
            refuse_loss(replace(file, start=None), options=self._options)
            self.left_out[file.key] = "missingFiles"
        if self._options.ignore_missing_files:
            self._report_returned(matched)
        is_being_archived = self._archives.look(stats)
        unread = [stat for stat in stats if stat.path not in matched.origins]
        held = {stat.key for stat in unread if is_being_archived(stat) or arrivals.is_still_waiting(stat)}
        held |= set(map(key_of, headless - refusals.keys()))
        timely = held | {key_of(waiter.path) for waiter in start.waiting}
        self._omissions.report_late(start, [stat for stat in unread if stat.key not in timely])
        self.left_out |= dict.fromkeys(self._omissions.late, "tooOldFiles")
        if refused := [path for path in refusals if key_of(path) not in self._omissions.late]:
            raise refusals[min(refused)]
        waiting: list[FileWalk] = []
        for stat in self._queue.order(stats):
            origin = matched.origins.get(stat.path)
            if origin is None and (stat.key in self._omissions.late or stat.key in held):
                continue
            if origin is not None and _is_finished(origin, stat):
                self._seen.setdefault((stat.stamp, origin.to.offset), False)
            elif stat.file.size > (0 if origin is None else origin.to.offset):
                end = stat.file.size if self._fixed is None else self._fixed.get(stat.id or stat.path, 0)
                waiting.append(self._walk_of(stat, origin, min(end, stat.file.size)))
        backlog = FileBacklog(self._select_unindexed(waiting, max_files, max_bytes))
        return _Survey(start, start is not given, stats, matched, waiting, backlog, arrivals, replacing, began)

    def _select_unknown(self, survey: _Survey, taken: Mapping[str, Advance]) -> list[str]:
        """The paths of the new files of a batch that the stream may have read and forgotten without a trace."""
        if self._options.max_file_age is not None:
            return []
        with_rows = {path for path, step in taken.items() if step.to.ordinal} - survey.matched.origins.keys()
        new = [walk.stat for walk in survey.waiting if walk.stat.path in with_rows]
        return [stat.path for stat in self._forgotten.select_beyond_horizon(survey.start, new)]

    def _open_arrivals(self, start: Progress, stats: Sequence[FileStat], matched: Matched) -> FileArrivals:
        forgotten = partial(self._forgotten.recall, start, self._moves)
        sources = Sources(self._comparer, self._indexed, forgotten, self._is_missed, self._moves)
        return FileArrivals(start, stats, matched, sources, self._options, are_all_listed=not self.folders.absent)

    def list_behind(self, progress: Progress, stats: Sequence[FileStat], matched: Matched) -> set[str]:
        """The paths of the files that a stream holds back, or would at first. It corrects the result of `match`."""
        arrivals = self._open_arrivals(progress, stats, matched)
        return {stat.path for stat in stats if stat.path not in matched.origins and arrivals.is_behind(stat)}

    def _take(self, survey: _Survey, max_files: int | None, room: int | None) -> dict[str, Advance]:
        """By path, the parts of files that the next batch reads."""
        walked = survey.backlog.walk()
        taken: dict[str, Advance] = {}
        left_over: list[tuple[FileStat, int]] = []
        for walk in survey.waiting:
            stat, origin = walk.stat, survey.matched.origins.get(walk.stat.path)
            if len(taken) == max_files or (room is not None and room <= 0):
                if (stat.stamp, walk.start.offset) not in self._seen:
                    left_over.append((stat, walk.start.offset))
            elif (step := self._advance(survey, walk, room, walked.get(stat.path))) is not None:
                if not survey.arrivals.admit(stat, origin, step, is_whole=step.is_all and walk.end == stat.file.size):
                    continue
                taken[stat.path] = step
                room = None if room is None else room - (step.to.offset - step.start.offset)
                if not step.is_all:
                    left_over.append((stat, step.to.offset))
        self._queue.keep(left_over)
        self.unread = len(left_over), sum(stat.file.size - offset for stat, offset in left_over)
        return taken

    def _select_unindexed(self, waiting: Sequence[FileWalk], max_files: int | None, room: int | None) -> list[FileWalk]:
        """The files that have to be read, of those that the limits surely let the next batch take to their ends."""
        new = [walk for walk in waiting if (walk.stat.stamp, walk.start.offset) not in self._seen]
        walks = [walk for walk in new if walk.size > 0][:max_files]
        totals = accumulate(walk.size for walk in walks)
        walks = [walk for walk, total in zip(walks, totals, strict=True) if room is None or total < room]
        self._indexed.load([walk.stat for walk in walks])
        return [walk for walk in walks if not walk.is_covered_by(self._indexed.find(walk.stat))]

    def _take_back_missed(self, start: Progress) -> Progress:
        """An offset without the rows that its batch did not find, so that their file is read if it returns."""
        missed = [file for file in start.files if file.start and self._were_found.get((file.key, file.to)) is False]
        if not missed:
            return start
        kept = (file for file in start.files if file not in missed)
        begun = (read_to(file, file.start) for file in missed if file.start and file.start.digest)
        return replace(start, files=(*kept, *(replace(file, has_more=False) for file in begun)))

    def _report_returned(self, matched: Matched) -> None:
        """With `ignoreMissingFiles`, a task may have missed a file that planning had found, and no offset tells."""
        returned = ((path, origin) for path, origin in matched.origins.items() if origin.is_gone)
        if paths := [path for path, origin in returned if origin.to.digest not in self._expected]:
            log.warning("files have returned, and their earlier records count as read: %s", name_some(paths))

    def _report_again(self, end: Progress, stats: Sequence[FileStat], matched: Matched) -> None:
        """Report what a repeated batch still leaves out, since only its tasks may know that the session is strict."""
        keys = set(end.late)
        named = [stat for stat in stats if stat.key in keys]
        for stat in named:
            origin = matched.origins.get(stat.path)
            with suppress(FileNotFoundError, PbioError):  # The next batch reports such a file.
                if (step := self._walk_of(stat, origin, stat.file.size).run(1)) is not None:
                    self._omissions.note_rest(stat, step)
        self._omissions.report_late(end, [stat for stat in named if stat.path not in matched.origins])
        self._omissions.report_rests(stats)

    def _look(self, start: Progress) -> tuple[list[FileStat], Matched]:
        """The existing files and what was read of them; twice, if a file may have moved during the listing."""
        self._moves = self.folders.list_moves(start.roots)
        self._expected = {waiter.original for waiter in start.waiting}
        stats, files = self._list(start), restore_starts(start)
        matched = self.match(files, stats)
        misses_waiter = bool(start.waiting) and not {w.path for w in start.waiting} <= {stat.path for stat in stats}
        has_archive = any(is_unfinished(stat) and stat.path not in matched.origins for stat in stats)
        if misses_waiter or any(file.has_more or (has_archive and not file.is_gone) for file in matched.gone):
            stats = self._list(start)
            matched = self.match(files, stats)
        return stats, matched

    def _list(self, progress: Progress) -> list[FileStat]:
        stats = self.folders.look(progress)
        done = {file.stamp for file in progress.files if not (file.is_fresh or file.has_more or file.start)}
        self._indexed.expect([stat for stat in stats if stat.stamp not in done])
        return stats

    def match(self, files: Sequence[FileProgress], stats: Sequence[FileStat]) -> Matched:
        """Match read files to existing files."""
        return match(files, stats, self._comparer, self._is_missed, self._moves)

    def _is_missed(self, file: FileProgress) -> bool:
        return file.is_gone or (file.key, file.to.digest) in self._missed

    def formats_of(self, mark: Mark, stat: FileStat) -> Mapping[bytes, Format]:
        """The known formats of a file before a mark."""
        if mark.digest not in self._formats:
            indexed = self._indexed.find(stat)
            if indexed is not None and (indexed.is_uniform or indexed.end.offset == mark.offset):
                return indexed.formats
            with open_unchanged(stat) as source:
                open_chunker = partial(chunker_of, source, stat.file, topics=self._options.format_name)
                self._formats[mark.digest] = formats_before(open_chunker, mark.offset)
        return self._formats[mark.digest]

    def refuse_new_formats(self) -> None:
        """Raise PBIO_NEW_FORMAT if the last batch has new formats and `onNewFormat` is `fail`. A retry reads it."""
        if self._options.on_new_format == "fail":
            for form in self._new:
                raise new_format(form)

    @property
    def batch(self) -> list[ListedFile]:
        """The files of the most recently planned batch."""
        return [stat.file for stat in self._stats.values()]

    def places(self, end: Progress, *, is_latest: bool) -> list[tuple[FileProgress, FileStat]]:
        """The current places of the rows of the batch that ends with an offset.

        A file that was overwritten before a batch read it is a doubt. If the job goes on, the file is left out, and
        later read as it is now.

        Args:
            is_latest: whether `latest` has just planned it.

        Raises PBIO_ROWS_GONE.
        """
        batch = [file for file in end.files if file.start is not None]
        if is_latest:
            seen = stat_files(self._stats[file.path].file for file in batch)
            matched = self.match([replace(file, is_fresh=False) for file in batch], seen)
            if not matched.gone and all(origin.start is not None for origin in matched.origins.values()):
                self._were_found = {(file.key, file.to): True for file in batch}
                return _together(batch, seen, matched)
        stats, matched = self._look_for_batch(end)
        self._report_again(end, stats, matched)
        located = _together(batch, stats, matched)
        if not is_latest:
            self._structs.check_repeated(stats, located)
            report_planned(end, [file for file, _ in located], self._options)
        for path in self._comparer.still_open.intersection(stat.path for _, stat in located):
            reason = "the rows of an unfinished batch cannot be found while a sender has the file open"
            raise StillOpenError("PBIO_FILE_CHANGED", reason, file=path, hint="restart the query when it is closed")
        by_path = {stat.path: stat for stat in stats}
        there = {file for file, _ in located}
        for file in batch:
            if file in there:
                self._were_found[file.key, file.to] = True
            elif not self._is_replaced(file, by_path.get(file.path), matched.origins.get(file.path)):
                refuse_loss(file, options=self._options)
                self._were_found.setdefault((file.key, file.to), False)
                self.left_out[file.key] = "missingFiles"
            else:
                report_overwritten(by_path[file.path], file, self._comparer, self._options)
                self._were_found.setdefault((file.key, file.to), False)
        return located

    def _look_for_batch(self, end: Progress) -> tuple[list[FileStat], Matched]:
        """The existing files and what was read of them, once no file of the batch is being sent again."""
        stats = self._list(end)
        matched = self.match(end.files, stats)
        lacking = {file.key: file for file in (*matched.gone, *matched.taken_back.values()) if file.start is not None}
        if sum(await_transfer(stat.file, lacking[stat.key].to.offset) for stat in stats if stat.key in lacking):
            stats = self._list(end)
            matched = self.match(end.files, stats)
        return stats, matched

    def has_damage(self, stat: FileStat, file: FileProgress) -> bool:
        """Whether the damage after the read part of a file still exists."""
        step = self._walk_of(stat, file, stat.file.size).run(None)
        return step is not None and step.damage is not None and step.to.offset == file.to.offset

    def _is_replaced(self, file: FileProgress, stat: FileStat | None, origin: FileProgress | None) -> bool:
        """Whether the records that a batch was to read from a file were replaced, while those before are unchanged.

        Args:
            stat: the file that now has the path, if any.
            origin: what has been read of that file.
        """
        is_taken_back = origin is not None and origin.start is None and origin.to == file.start
        if stat is None or not (is_taken_back or (origin is None and file.start == NOWHERE)):
            return False
        try:
            step = self._walk_of(stat, origin, stat.file.size).run(1)
        except FileNotFoundError:
            return False
        except PbioError as error:
            if error.code not in FILE_ERRORS:
                raise
            return True  # the next batch reports what is wrong with it
        return step is not None and not step.is_empty

    def _formats_of(self, mark: Mark) -> Mapping[bytes, Format]:
        return self._formats.get(mark.digest, {})

    def _advance(self, survey: _Survey, walk: FileWalk, room: int | None, walked: Advance | None) -> Advance | None:
        """How far a file can be read now; None if it cannot. `walked` is the result of its walk, if that has run."""
        stat, start, end, origin = walk.stat, walk.start, walk.end, survey.matched.origins.get(walk.stat.path)
        if end <= start.offset:
            return None
        if (stat.stamp, start.offset) in self._seen:
            self._report_cut(stat, origin, end - start.offset)
            return None
        try:
            step = walked or walk.run(room, self._indexed.find(stat))
        except FileNotFoundError:
            return None
        except StillOpenError:
            if stat.key not in self._awaited:
                log.warning("%s is read when its sender has closed it", stat.path)
            self._awaited[stat.key] = True
            return None
        except PbioError as error:
            if not (is_corrupt_file(error) and self._options.ignore_corrupt_files):
                raise
            log.warning("%s", error)
            step, self.left_out[stat.key] = None, "corruptFiles"
        cut: TruncatedError | None = None if step is None else step.cut
        if cut is not None and self._options.truncated_tail == "error":
            raise add_reading(cut, [stat.file])
        if cut is not None and time.time() - stat.file.modified > ABANDONED:
            self.left_out[stat.key] = "truncatedFiles"
        is_strict = self._options.mode == "FAILFAST" and not self._options.ignore_corrupt_files
        junk = 0 if step is None else step.junk
        if step is not None and junk and is_strict:
            raise add_reading(junk_to_error(junk).at(file=stat.path, offset=step.to.offset), [stat.file])
        if step is not None:
            self._omissions.note_rest(stat, step)
            survey.arrivals.held.note(stat, step)
        damage = None if step is None else step.damage
        if step is not None and damage is not None:
            if is_strict:
                damage.hint = _DAMAGE_HINT if damage.hint == GO_ON else recall_hint(damage)
                raise damage
            if origin is not None and origin.damaged is not None and step.to.offset == start.offset:
                step = None  # already reported
            else:
                log.warning("%s", damage)
        if (step is None or (step.is_all and not step.is_provisional)) and not stat.is_fresh and end == stat.file.size:
            to = start if step is None else step.to
            self._seen[stat.stamp, to.offset] = cut is not None or junk > 0
        return None if step is None or step.is_empty else step

    def _walk_of(self, stat: FileStat, origin: FileProgress | None, end: int) -> FileWalk:
        start, head = (NOWHERE, "") if origin is None else (origin.to, origin.head)
        return FileWalk(stat, start, end, head, self._formats_of(start), self._options.format_name)

    def _next(self, survey: _Survey, taken: Mapping[str, Advance]) -> Progress:
        """The offset after a batch."""
        start, stats, matched = survey.start, survey.stats, survey.matched
        names, formats, new = self._names(start, taken)
        files: list[FileProgress] = []
        for stat in stats:
            origin, step = matched.origins.get(stat.path), taken.get(stat.path)
            if step is not None:
                files.append(self._after(stat, step))
            elif origin is not None:
                files.append(self._unread(stat, origin))
        watermark = max([start.watermark, *(stat.file.modified for stat in stats if stat.path in taken)])
        watermark = min(watermark, time.time())  # a logger's wrong clock must not make today's files too old
        unread = {stat.key: stat for stat in stats if stat.path not in taken and stat.path not in matched.origins}
        expected = survey.arrivals.expected
        gone, forgotten = select_remembered(
            mark_as_gone(matched.gone, stats),
            watermark,
            self._options.max_file_age,
            max(REMEMBERED, len(files)),
            lambda file: file.key in unread or file.to.digest in expected,
        )
        digests = {file.to.digest for file in files[-SHOWN:]} | {step.to.digest for step in taken.values()}
        self._formats = {digest: known for digest, known in self._formats.items() if digest in digests}
        stamps = {stat.stamp for stat in stats}
        self._seen = {key: is_cut for key, is_cut in self._seen.items() if key[0] in stamps}
        self._told = {key for key in self._told if key[0] in stamps}
        self._new, self._stats = new, {stat.path: stat for stat in stats if stat.path in taken}
        self._were_found = {}
        after = Progress(names, formats, watermark, (*files, *gone), late=tuple(sorted(self._omissions.keys)))
        after = self._forgotten.add(start, after, [*forgotten, *map(mark_as_returned, survey.arrivals.resumed)])
        return replace(after, roots=self.folders.keep_roots(start.roots), writes=list_writes(unread.values()))

    def _is_news(self, origin: FileProgress, stat: FileStat) -> bool:
        """Whether the next offset must record the identity of a file of which nothing is read, in case it returns.

        A file that ends inside a record is being written, so its time proves nothing; its path must differ until that
        has been reported.
        """
        if origin.is_gone or origin.id != stat.id or origin.record_size != self._structs.keep_size(stat, origin):
            return True
        offset = origin.to.offset
        is_whole = stat.file.size == offset or self._seen.get((stat.stamp, offset)) is False
        is_touched = abs(stat.file.modified - origin.modified) >= SAME_TIME
        return is_whole and (origin.key != stat.key or is_touched)

    def _unread(self, stat: FileStat, origin: FileProgress) -> FileProgress:
        """The progress of a file after a batch that does not read from it."""
        now = replace(
            origin,
            id=stat.id,
            key=stat.key,
            path=stat.path,
            modified=stat.file.modified,
            start=None,
            folders=(),
            is_gone=False,
            gone_since=0,
            record_size=self._structs.keep_size(stat, origin),
        )
        is_all = stat.file.size == origin.to.offset or (stat.stamp, origin.to.offset) in self._seen
        if is_all and not stat.is_fresh and stat.path not in self._comparer.still_open:
            now = replace(now, stamp=stat.stamp, is_fresh=False, has_more=False)
        return now

    def _after(self, stat: FileStat, step: Advance) -> FileProgress:
        """The progress of a file after a batch that reads from it."""
        if step.to.digest:
            self._formats[step.to.digest] = step.formats
        has_more = not step.is_all
        # Data after the fixed sizes has not been looked for.
        is_within = self._fixed is None or self._fixed[stat.id or stat.path] >= stat.file.size
        is_known = step.is_all and is_within and not step.is_provisional
        return FileProgress(
            stat.key,
            step.to,
            step.head,
            stat.id,
            stat.stamp if is_known or has_more else "",
            stat.file.modified,
            stat.path,
            step.start,
            stat.file.partition,
            stat.is_fresh,
            has_more,
            stat.file.size if step.damage is not None else None,
            record_size=step.record_size,
        )

    def _names(
        self, start: Progress, taken: Mapping[str, Advance]
    ) -> tuple[tuple[str, ...], tuple[bytes, ...], tuple[Format, ...]]:
        """The names of the formats that the stream reads, if not given: those seen so far, and new ones."""
        used = dict.fromkeys(f for step in taken.values() for f in step.used if is_wanted(f, self._options))
        self.unwanted = tuple(dict.fromkeys(f for step in taken.values() for f in step.used if f not in used))
        described = dict.fromkeys(form for step in taken.values() for form in step.formats.values())
        self.summary = InputSummary(tuple(used), described, units=start.units)
        met = dict.fromkeys(start.formats)
        new = tuple(form for form in used if form.id not in met) if met else ()
        for form in new:
            announce(form, self._options)
        formats = tuple(dict.fromkeys((*met, *(form.id for form in used))))
        if self._options.format_name or self._options.format_id or self._options.reader_format:
            return (), formats, new
        names = tuple(dict.fromkeys((*start.names, *(f.name for f in used))))
        known = (*start.bodies, *described)
        if not are_one_history(names, known, list_linked_names(self._options.transforms, known)):
            raise several_formats(names)
        return names, formats, new

    def _report_cut(self, stat: FileStat, origin: FileProgress | None, size: int) -> None:
        """Warn once that a file has ended inside a record for long, or since it was renamed."""
        offset = 0 if origin is None else origin.to.offset
        key = stat.stamp, offset
        if not self._seen[key] or key in self._told or self._options.truncated_tail == "ignore":
            return
        if stat.key in self._omissions.keys:  # Its doubt has said more.
            return
        is_renamed = origin is not None and origin.key != stat.key
        if is_renamed or time.time() - stat.file.modified > ABANDONED:
            self._told.add(key)
            log.warning(
                "%s ends inside a record, of which %d bytes have been written",
                stat.path,
                size,
                extra={"code": "PBIO_TRUNCATED"},
            )


def _is_finished(origin: FileProgress, stat: FileStat) -> bool:
    """Whether an earlier batch has found that only checksums follow what was read, so that no restart looks again."""
    is_settled = origin.stamp == stat.stamp and not (origin.is_fresh or origin.has_more) and origin.damaged is None
    return is_settled and may_end_with_sums(stat, origin.to.offset)


def refuse_loss(file: FileProgress, options: Options) -> None:
    """Raise PBIO_ROWS_GONE for lost unread rows, or log them if the options tolerate that.

    Lost are the rows of the batch that reads the file, or otherwise those after the read part.
    """
    rows = f"rows from record {file.to.ordinal} on"
    if file.start is not None:
        count = file.to.ordinal - file.start.ordinal
        rows = f"{count} rows, records {file.start.ordinal} to {file.to.ordinal - 1}," if count else "rows"
    error = PbioError(
        "PBIO_ROWS_GONE",
        f"{rows} had not been read yet: the file was removed, truncated or overwritten, and no other file has them",
        file=file.path or None,
        hint=Remedies(
            "put the file back, under any name",
            Remedy("continue without these rows, with {ignoreMissingFiles}=true"),
            by="; or ",
        ),
    )
    if not options.ignore_missing_files:
        raise error
    log.warning("%s", error)


def _together(
    batch: Sequence[FileProgress], stats: Iterable[FileStat], matched: Matched
) -> list[tuple[FileProgress, FileStat]]:
    """The files of a batch that were found, in order, and where."""
    stat_by_mark = {
        (origin.path, origin.to): stat
        for stat in stats
        if (origin := matched.origins.get(stat.path)) is not None and origin.start is not None
    }
    return [(file, stat_by_mark[file.path, file.to]) for file in batch if (file.path, file.to) in stat_by_mark]

"""Reading a growing folder as a stream: offsets -> tasks, which find their files wherever these are by then."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import Any, BinaryIO

import pyarrow as pa

from ecode.native.lazy import deferring_for
from ecode.support.remedies import Remedy
from morph.units import Path, same_unit
from pbio_spark.base.doubts import Doubt, note_doubts
from pbio_spark.base.errors import PbioError, StillOpenError
from pbio_spark.engine.pushdown.pruning import Pushdown, leaves
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_to_units
from pbio_spark.formats.body.lookup3 import format_id
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import prior_ids
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.locations import among, locate
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.base import UNREAD, Errand, Follower, Offset, Task, TriggerLimits
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.follower import FileFollower, refuse_loss
from pbio_spark.tables.file_stream.matching import match
from pbio_spark.tables.file_stream.meanings import (
    check_restart,
    check_tags,
    find_meanings,
    list_column_types,
    warn_of_changed_types,
    warn_of_lost_columns,
)
from pbio_spark.tables.file_stream.migration import migrate
from pbio_spark.tables.file_stream.progress import (
    FileProgress,
    Progress,
    progress_from_json,
    progress_to_json,
    version_of,
)
from pbio_spark.tables.file_stream.stat import FileStat, await_transfer, open_unchanged, stat_file, stat_files
from pbio_spark.tables.files.indexing import index_heads, indexes_to_formats, sample_files
from pbio_spark.tables.files.length_readings import has_lengths
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.partitions import FolderSpellings, partition_schema
from pbio_spark.tables.files.planning import Split, pack
from pbio_spark.tables.files.raw import list_by_paths, list_with_layouts
from pbio_spark.tables.files.record_lengths import RecordLengths
from pbio_spark.tables.files.splits import read_splits
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.reader_types import ReaderTypes
from pbio_spark.tables.query.request import (
    options_to_catalogue,
    options_to_pushdown,
    options_to_request,
    options_to_stream_pushdown,
)
from pbio_spark.tables.query.schema import formats_with_records, is_wanted, new_format
from pbio_spark.tables.stored_schema.tracker import InputTypes, SchemaTracker, stream_hints
from pbio_spark.versioning.catalogue import Catalogue, order_versions
from pbio_spark.versioning.names.renames import is_renamed
from pbio_spark.versioning.names.stability import FileHistories, counts_from_root, find_name_error
from pbio_spark.wire.indexes.sidecar import ChecksumBlock, read_sidecar

log = logging.getLogger("pbio_spark.source")

CLOSING = 120.0
"""How many seconds a task waits for a sender to close a file whose rows are planned."""
ATTEMPTS = 5
"""How often to search for a file that is repeatedly renamed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FollowedSplit(Split):
    """A part of a file that may have another name by the time it is read.

    `file` has the name at planning, which rows show however often they are read.

    Attributes:
        progress: what identifies the file.
        stat: the file as it was when the task was planned.
    """

    progress: FileProgress
    stat: FileStat

    def find_blocks(self, source: BinaryIO) -> tuple[ChecksumBlock, ...]:
        """Planning need not have read the sidecar. It counts if the file is still the one that was listed with it."""
        file = self.stat.file
        if not file.has_sidecar or FileVersion.of_open(source).size != file.version.size:
            return ()
        index = read_sidecar(*locate(file.path), file.version, checks=True)
        blocks = () if index is None or not index.sums or index.is_replaced_by(source) else index.blocks
        return tuple(block for block in blocks if block.start < self.end and self.start < block.end)


class FileStream(Follower):
    """Plans the batches of a stream of files."""

    has_moving_start = False

    def __init__(
        self,
        paths: Sequence[str],
        options: Options,
        schema: pa.Schema,
        types: ReaderTypes | None = None,
        *,
        is_inferred: bool = False,
        tracker: SchemaTracker | None = None,
    ) -> None:
        self._tracker, self._has_started = tracker, False
        self._inferred_units = dict(schema_to_units(schema).wanted) if is_inferred and not options.reader_format else {}
        self._inferred_types = (
            tuple(list_column_types(schema).values()) if is_inferred and not options.reader_format else ()
        )
        self._options, self._types = options, types or ReaderTypes(options.reader_format, transforms=options.transforms)
        self._paths = paths
        self._follower = FileFollower(paths, options)
        self.limits = TriggerLimits(options.max_files_per_trigger, options.max_bytes_per_trigger, "files")
        options_to_pushdown(options, schema, None)  # a wrong predicate is refused before the first file
        self._schema = schema
        self._spellings = FolderSpellings(
            schema, is_inferred=is_inferred or tracker is not None, is_stored=tracker is not None
        )
        self._planners: dict[object, ReadPlanner] = {}
        """By the reader types, and by the names of the `k=v` folders, which decide the columns that records fill."""
        self._latest: Offset | None = None
        """The most recent offset that was planned."""
        self._renamed: list[Format] = []
        """The renamed records that the batch before it is the first to leave out."""
        self._migrated: tuple[object, Progress] | None = None
        self._begun: Progress | None = None
        """The start of the batch whose planning `find_errands` has begun."""
        self._doubts: set[tuple[Doubt, str | None]] = set()

    @cached_property
    def _catalogue(self) -> Catalogue:
        return options_to_catalogue(self._options)

    @cached_property
    def _lengths(self) -> RecordLengths:
        """It begins with a sample of today's files, since an earlier run may have read those of an older version."""
        lengths = RecordLengths(self._options)
        lengths.check((file, 0) for file in sample_files(self._list_files()))
        return lengths

    def initial_offset(self) -> Offset:
        return progress_to_json(Progress())

    def stop_growing(self) -> None:
        self._follower.stop_growing()

    def find_errands(self, start: Offset, limits: TriggerLimits) -> list[Errand]:
        before = self._progress(start, start)
        self._resume(before)
        errands = self._follower.find_errands(before, limits.items, limits.size)
        self._begun = before
        return errands

    def accept_errands(self, results: Sequence[Any]) -> None:
        self._follower.accept_errands(results)

    def latest_offset(self, start: Offset, limits: TriggerLimits) -> Offset:
        with self._planning():
            return self._find_latest(start, limits)

    @contextmanager
    def _planning(self) -> Iterator[None]:
        deferring = deferring_for(self._follower.total_size, is_shipped=True)
        with stream_hints(self._options), deferring, note_doubts(self._doubts):
            yield

    def _find_latest(self, start: Offset, limits: TriggerLimits) -> Offset:
        before, self._begun = self._begun or self._progress(start, start), None
        self._resume(before)
        latest = self._follower.latest(before, limits.items, limits.size)
        if latest is before:
            return start
        if self._tracker is not None:
            summary = self._follower.summary
            folders = partition_schema(self._follower.batch, self._options.partition_type_inference)
            self._tracker.admit(InputTypes(summary.formats, tuple(summary.described), folders))
        if self._latest is None:
            self._spellings.remember(file.folders for file in before.files)
        self._spellings.check(file.partition for file in self._follower.batch)
        self._spellings.check_texts(self._follower.batch)
        latest = self._add_what_lasts(before, latest)
        if self._latest is None or latest.units.wanted != before.units.wanted:
            known = self._catalogue.formats
            warn_of_lost_columns(before, latest)
            warn_of_changed_types(before, latest)
            check_restart(self._with_references(before), latest, known)
            check_tags(self._schema, latest, known)
        self._renamed = self._report_renamed(before)
        renamed = (*before.renamed, *(form.id.hex() for form in self._renamed))
        self._latest = progress_to_json(replace(latest, renamed=renamed))
        return self._latest

    def available(self, end: Offset) -> Offset:
        """An offset has digests of the bytes before it, so the rest is only counted."""
        files, size = self._follower.unread
        return {**end, UNREAD: {"files": files, "bytes": size}} if files else end

    def count_left_out(self) -> dict[str, int]:
        others = Counter(doubts=len(self._doubts), filesReadAgain=self._follower.read_again)
        return dict(Counter(self._follower.left_out.values()) + others)

    def tasks(self, start: Offset, end: Offset, pushdown: Pushdown | None = None, parallelism: int = 0) -> list[Task]:
        with self._planning():
            return self._make_tasks(start, end, pushdown)

    def _make_tasks(self, start: Offset, end: Offset, pushdown: Pushdown | None) -> list[Task]:
        if start == end:
            return []
        progress = self._progress(end, start)
        self._resume(progress)
        is_latest = end == self._latest
        if is_latest:
            self._follower.refuse_new_formats()
            if self._renamed and self._options.on_new_format == "fail":
                error = new_format(self._renamed[0])
                error.hint = Remedy(
                    "the record was renamed: add its name to {formatName}, or a restarted stream leaves it out"
                )
                raise error
        splits = [self._split(*place) for place in self._follower.places(progress, is_latest=is_latest)]
        if any(has_lengths(split.file) or (split.file.raw and split.file.raw.length_checks) for split in splits):
            self._lengths.check((replace(split.stat.file, version=split.file.version), split.start) for split in splits)
        opener = _Finder(self._paths, self._options).open
        read = partial(read_splits, options=self._options, opener=opener, is_stream=True)
        groups = pack(splits, self._options)
        try:
            plans = self._plan_tasks(groups, progress, pushdown)
        except PbioError:
            if is_latest:
                raise
            # The batch has failed before. A format that has come since may say how its records fill the columns.
            self._catalogue.add(self._look_ahead())
            plans = self._plan_tasks(groups, progress, pushdown)
        if plans and self._latest is None:
            self._compare_repeated(progress, plans[0])
        return [partial(read, plan, group) for plan, group in zip(plans, groups, strict=True)]

    def _compare_repeated(self, progress: Progress, plan: ReadPlan) -> None:
        """Refuse to give a column another meaning in a batch that an earlier run has planned."""
        look_up = partial(self._types.look_up, self._catalogue, self._formats_read(progress))
        fixed = self._types.fix(dict(progress.reader_types), self._catalogue, look_up)
        types = tuple((name, form.id.hex()) for name, form in fixed.items())
        now = replace(progress, units=plan.selection.units, reader_types=types)
        now = replace(now, references=() if fixed else now.references or self._find_references(now, were_unbound=True))
        check_restart(progress, now, self._catalogue.formats)

    def _resume(self, progress: Progress) -> None:
        """Hold the columns of this run to what they have meant. Raises what `SchemaTracker.start` raises."""
        self._check_units(progress)
        if self._tracker is not None and not self._has_started:
            self._tracker.start(find_meanings(progress, self._tracker.schema.formats), progress.bodies)
            self._catalogue.add(self._tracker.schema.formats)
            self._has_started = True

    def _report_renamed(self, before: Progress) -> list[Format]:
        """Name the renamed records of the last batch, each once."""
        names, known = self._options.format_name, self._catalogue.formats
        others = (form for form in self._follower.unwanted if prior_ids(form) and form.id.hex() not in before.renamed)
        renamed = [form for form in others if is_renamed(form, names, known)]
        if renamed and self._follower.unread[0]:  # a limit may hold back the other half of a split record
            known += tuple(self._look_ahead())
            renamed = [form for form in renamed if is_renamed(form, names, known)]
        for form in renamed:
            message = "a record was renamed to %r (%s), and is left out. To read it, set formatName=%s"
            log.warning(message, form.name, form.id.hex(), ",".join((*names, form.name)))
        return renamed

    def _check_units(self, progress: Progress) -> None:
        """Raise PBIO_CANNOT_MERGE if the files of today have given a column another unit than it had in this stream."""
        for path, unit in progress.units.wanted:
            if not same_unit(inferred := self._inferred_units.get(path, unit), unit):
                raise PbioError(
                    "PBIO_CANNOT_MERGE",
                    f"the column has been in {unit} in this stream, and schemaInference now finds it in {inferred}",
                    field=".".join(path),
                    hint=Remedy(
                        "give the columns with {schema}: they keep their units unless the schema states others"
                    ),
                )

    def _progress(self, offset: Offset, before: Offset) -> Progress:
        if version_of(offset) > 1:
            return progress_from_json(offset)
        if self._migrated is None or self._migrated[0] != (offset, before):  # it reads files, and idle streams ask
            self._migrated = (offset, before), migrate(offset, before, self._follower.folders)
        return self._migrated[1]

    def _split(self, file: FileProgress, stat: FileStat) -> FollowedSplit:
        assert file.start is not None
        formats = tuple(self._follower.formats_of(file.to, stat).values())
        is_damaged = file.damaged is not None and self._follower.has_damage(stat, file)
        stop = file.damaged if is_damaged and file.damaged is not None else file.to.offset
        return FollowedSplit(
            ListedFile(
                among(file.path, self._paths), FileVersion(stop, file.modified), file.folders, raw=stat.file.raw
            ),
            file.start.offset,
            stop,
            file.start.ordinal,
            formats,
            file.to.ordinal - file.start.ordinal,
            progress=file,
            stat=stat,
        )

    def _add_what_lasts(self, before: Progress, latest: Progress) -> Progress:
        """An offset with all that later batches need of the formats so far, also after a restart."""
        summary = self._follower.summary
        if not before.files and self._follower.unread[0]:
            # A limit holds files back from the first batch. Their formats may say how its records fill newer columns.
            summary = replace(summary, described=(*summary.described, *self._look_ahead()))
        self._catalogue.add((*before.bodies, *summary.described))
        fixed = self._fix_types(before) if summary.formats or before.reader_types else {}
        self._check_names([name for name in fixed if name not in dict(before.reader_types)])
        kept, stored = dict.fromkeys(before.bodies), () if self._tracker is None else self._tracker.schema.formats
        new = (form for form in (*summary.described, *fixed.values(), *stored) if form not in kept and _is_hashed(form))
        arrived = order_versions((), summary.formats, self._catalogue.formats)
        latest = replace(
            latest,
            formats=tuple(dict.fromkeys((*before.formats, *(form.id for form in arrived)))),
            units=before.units,
            columns=tuple(leaves(self._schema)),
            column_types=self._inferred_types,
            bodies=tuple(kept | dict.fromkeys(new)),
            reader_types=tuple((name, form.id.hex()) for name, form in fixed.items()),
        )
        latest = replace(latest, references=before.references or self._find_references(before, were_unbound=True))
        if self._latest is None or (latest.formats, latest.bodies) != (before.formats, before.bodies):
            latest = replace(latest, references=self._find_references(latest))
        if not summary.formats:
            return latest
        self._catalogue.add(fixed.values())
        units = self._planner_for((), latest).find_units(
            replace(summary, earlier=self._formats_read(latest), kept=latest.references)
        )
        return replace(latest, units=units)

    def _with_references(self, progress: Progress) -> Progress:
        """An offset that names the version of each column, also if the release that wrote it named none."""
        if progress.references or progress.reader_types or self._tracker is not None:
            return progress
        return replace(progress, references=self._find_references(progress, were_unbound=True))

    def _find_references(self, progress: Progress, *, were_unbound: bool = False) -> tuple[tuple[Path, str], ...]:
        """What the columns mean at an offset, which no later version may change; nothing while there are no steps."""
        if self._tracker is not None:
            return self._tracker.references
        has_steps = self._options.transforms or any(map(carries_transforms, self._catalogue.formats))
        read = [form for form in self._formats_read(progress) if is_wanted(form, self._options)]
        if self._types.names or not (has_steps and read):
            return ()
        catalogue = options_to_catalogue(self._options, progress.bodies)
        summary = InputSummary(read, units=progress.units, earlier=read, kept=progress.references)
        planner = ReadPlanner(self._planner_for((), progress).request, catalogue)
        return tuple(planner.find_references(summary, were_unbound=were_unbound).items())

    def _look_ahead(self) -> list[Format]:
        """The formats that a sample of today's files begins with."""
        formats = indexes_to_formats(index_heads(sample_files(self._list_files()), self._options))
        return [form for form in formats if _is_hashed(form)]

    def _fix_types(self, progress: Progress) -> dict[str, Format]:
        return self._types.fix(dict(progress.reader_types), self._catalogue, self._look_up_types)

    def _look_up_types(self) -> dict[str, Format]:
        """What the names in `readerFormat` mean among all files, of which a limit may leave some for later batches."""
        catalogue, read, _ = self._survey_files()
        return self._types.look_up(catalogue, read)

    def _check_names(self, names: Sequence[str]) -> None:
        """Raise PBIO_UNSTABLE_NUMBER for a name in `readerFormat` that may move, and that no offset has fixed yet."""
        if any(map(counts_from_root, names)):
            surveyed = self._survey_files()
            for name in names:
                if error := find_name_error(name, *surveyed):
                    raise error

    def _survey_files(self) -> tuple[Catalogue, list[Format], FileHistories]:
        """The formats that today's files describe, the wanted ones with records, and the history of each file."""
        options, indexes = self._options, index_heads(self._list_files(), self._options)
        catalogue = options_to_catalogue(options, (*indexes_to_formats(indexes), *self._catalogue.formats))
        read = (*formats_with_records(indexes), *self._follower.summary.formats)
        return catalogue, [form for form in read if is_wanted(form, options)], FileHistories(indexes)

    def _list_files(self) -> list[ListedFile]:
        options = replace(self._options, recursive_file_lookup=bool(self._options.recursive_file_lookup))
        return list_with_layouts(self._paths, options, lambda path: True)

    def _formats_read(self, progress: Progress) -> list[Format]:
        known = {form.id: form for form in self._catalogue.formats}
        return [known[key] for key in progress.formats if key in known]

    def _planner_for(self, folders: tuple[str, ...], progress: Progress) -> ReadPlanner:
        key = folders, progress.reader_types
        if key not in self._planners:
            request = options_to_request(self._options, self._schema, is_projection=True, folders=folders)
            types = self._types.with_fixed(self._fix_types(progress) if progress.reader_types else {})
            pins = () if self._tracker is None else self._tracker.schema.pins
            request = replace(request, reader_types=types, pins=pins, is_stream=True, is_open=True)
            self._planners[key] = ReadPlanner(request, self._catalogue)
        return self._planners[key]

    def _plan_tasks(
        self, groups: Sequence[Sequence[Split]], progress: Progress, pushdown: Pushdown | None
    ) -> list[ReadPlan]:
        """The batch is planned as a whole, so that no verdict depends on its tasks. Each gets its own converters."""
        described = dict.fromkeys(form for group in groups for split in group for form in split.formats)
        self._catalogue.add((*progress.bodies, *described))
        with_records = {*progress.formats} or {form.id for form in described}  # the first offsets did not name them
        formats = [form for form in described if form.id in with_records and is_wanted(form, self._options)]
        size = max((sum(split.bytes for split in group) for group in groups), default=0)
        summary = InputSummary(
            formats,
            size=size,
            units=progress.units,
            earlier=self._formats_read(progress),
            kept=progress.references,
            may_sweep=any(split.file.may_be_swept for group in groups for split in group),
        )
        folders = [tuple(name for name, _ in group[0].file.partition) for group in groups]
        planners = {names: self._planner_for(names, progress) for names in dict.fromkeys(folders)}
        for planner in planners.values():
            planner.push_down(options_to_stream_pushdown(self._options, self._schema, pushdown))
        plans = {names: planner.plan(summary) for names, planner in planners.items()}
        return [_narrow(plans[names], group, progress) for names, group in zip(folders, groups, strict=True)]


def _narrow(plan: ReadPlan, splits: Sequence[Split], progress: Progress) -> ReadPlan:
    """The plan of one task. A file is never divided, so that its records stay in order."""
    ids = {form.id for split in splits for form in split.formats}
    if progress.names and plan.selection.request is None:
        plan = replace(plan, selection=replace(plan.selection, only_name=progress.names[0]))
    return replace(
        plan,
        converters={key: converter for key, converter in plan.converters.items() if key in ids},
        prefilters={key: stages for key, stages in plan.prefilters.items() if key in ids},
    )


def _is_hashed(form: Format) -> bool:
    return form.id == format_id(form.body)


@dataclass(frozen=True, slots=True)
class _Finder:
    """Opens the files of splits in a task."""

    _paths: Sequence[str]
    _options: Options

    @contextmanager
    def open(self, split: Split) -> Iterator[BinaryIO]:
        """The file of a split, wherever it is now. Raises PBIO_ROWS_GONE, or FileNotFoundError if tolerated."""
        assert isinstance(split, FollowedSplit)
        with ExitStack() as stack:
            yield self._found_closed(split, stack)

    def _found_closed(self, split: FollowedSplit, stack: ExitStack) -> BinaryIO:
        """A sender may have opened the file again since the batch was planned."""
        for _ in Backoff(0.2, 2.0).attempts(CLOSING):
            with suppress(StillOpenError):
                return self._found(split, stack)
        return self._found(split, stack)

    def _found(self, split: FollowedSplit, stack: ExitStack) -> BinaryIO:
        for _ in range(ATTEMPTS):
            stat = self._find(split)
            if stat is None and await_transfer(split.stat.file, split.progress.to.offset):
                stat = self._find(split)
            if stat is None:
                break
            if stat.file.frames is not None:  # a truncated frame after the split is the concern of later batches
                stat = replace(stat, file=replace(stat.file, frames=replace(stat.file.frames, is_truncated=False)))
            with suppress(FileNotFoundError):  # renamed again
                return stack.enter_context(open_unchanged(stat))
        refuse_loss(split.progress, self._options)
        raise FileNotFoundError(split.file.path)

    def _find(self, split: FollowedSplit) -> FileStat | None:
        file, before = split.progress, split.stat
        stat = stat_file(before.file)
        if stat is not None and stat.stamp == before.stamp:
            return stat
        comparer = Comparer(lambda mark: {form.id: form for form in split.formats})
        if stat is not None and comparer.is_same(stat, file, file.to, whole=False):
            return stat
        files = list_by_paths(self._paths, self._options, lambda path: True)
        # If a list has chosen the header of the split, its records are only found with that.
        stats = stat_files(replace(one, raw=before.file.raw) if one.raw and one.raw.refusal else one for one in files)
        origins = match([file], stats, comparer, lambda file: False).origins
        return next((s for s in stats if s.path in origins and origins[s.path].start is not None), None)

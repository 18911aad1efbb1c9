"""Ranges of events in a log -> tasks, each with ranges of data files and their plans -> batches."""

from __future__ import annotations

import logging
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import chain, groupby

import pyarrow as pa

from ecode.support.remedies import Remedy
from morph import Rejection
from morph.units import Path
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import (
    DataFiles,
    EventRange,
    FileRange,
    Footers,
    find_lineage,
    neighbours,
    stored_format,
)
from pbio_spark.channels.datafiles.sums import offer_unchecked
from pbio_spark.channels.subscribe.catch_up import CatchUp
from pbio_spark.channels.table.columns import ChannelColumns, ColumnConflict
from pbio_spark.channels.table.log import ChannelLog, space_to_catalogue
from pbio_spark.engine.columns import BlockFilter
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.counters import COUNTERS
from pbio_spark.engine.reading.plan import ReadPlan, plan_to_block_filter
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.tables.files.planning import OPEN_COST
from pbio_spark.tables.files.splits import gather
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import options_to_stream_pushdown
from pbio_spark.tables.query.schema import announce, new_format
from pbio_spark.tables.task_sizes import count_tasks, distribute
from pbio_spark.versioning.lineage import load_versions

_log = logging.getLogger("pbio_spark.source")

NEAR = 64 << 10
"""The most bytes between two groups that are read rather than skipped."""

PARTITION_BYTES = 32 << 20
"""How many bytes of events one task reads by default: half a second's work for Spark."""

FILTERED_BYTES = 128 << 20
"""The same with a filter or pushdown, which leave Spark less: a task of fewer bytes costs more than its work."""

LOCAL_OPEN_COST = 256 << 10
"""The cost of opening a file on a local disk, in bytes that could be read instead."""


@dataclass(frozen=True, slots=True)
class ChannelTask:
    """What one task reads.

    Attributes:
        ranges: of data files, in the order of the log, each with the ID of its channel's type, which selects the plan.
        counted: more events, of which the query needs only the number.
        catch_up: runs the reader's modulator on the ranges that are of its parent, which are not yet `FileRange`s.
    """

    ranges: tuple[tuple[str, FileRange | EventRange], ...] = ()
    counted: int = 0
    catch_up: CatchUp | None = None

    @property
    def bytes(self) -> int:
        """The size of the events, by which Spark weighs joins."""
        return self.counted + sum(
            part.bytes if isinstance(part, EventRange) else int((part.runs["end"] - part.runs["start"]).sum())
            for _, part in self.ranges
        )

    def read(self, files: DataFiles, plans: Mapping[str, ReadPlan]) -> Iterator[pa.RecordBatch]:
        try:
            for type_id, part in self.ranges:
                if isinstance(part, FileRange):
                    yield from files.read(plans[type_id], part)
                else:
                    assert self.catch_up is not None
                    yield from self.catch_up.read(files, plans[type_id], part)
        except PbioError as error:
            offer_unchecked(error, Remedy("{checksums}=false"))
            raise


class ChannelTasks:
    """Cuts the events of channels into tasks, and has the planner compile what they need.

    Attributes:
        plans: by the ID of a channel's type, the plan for the events of the last call of `partitions`.
        bound: for several channels that are read in their own types, a format of the version of each column.
    """

    def __init__(
        self, log: ChannelLog, options: Options, request: ReadRequest, kept: Mapping[str, Format] | None = None
    ) -> None:
        """`kept` is what `bound` was in the last run of a stream. Raises what `ReadPlanner.plan` raises."""
        self._log, self._options, self._request = log, options, request
        self.bound = dict(kept or {})
        self._bound_types: set[str] = set()
        self._columns = ChannelColumns((), log.space.formats)
        self._conflicts: list[ColumnConflict] = []
        self._planner = ReadPlanner(request, space_to_catalogue(log.space, options))
        self._footers = Footers(log.space.folder, logging.INFO)
        self._described: set[tuple[int, str]] = set()
        self._lineages: dict[int, tuple[str, ...]] = {}
        """By channel, as far as its events have needed it."""
        self._announced: set[str] = set()
        self.plans: dict[str, ReadPlan] = {}
        if request.is_stream:  # report before the first event what the channels' types leave null
            self._plan(())

    @property
    def units(self) -> dict[Path, str]:
        """Those that the columns have in the plans."""
        return dict(pair for plan in self.plans.values() for pair in plan.selection.units.wanted)

    def push_down(self, pushdown: Pushdown | None) -> None:
        """Have later tasks read only what a batch of a stream needs."""
        needed = options_to_stream_pushdown(self._options, self._request.selection.schema, pushdown)
        self._request = replace(self._request, pushdown=needed)
        self._planner.push_down(needed)

    def partitions(
        self, ranges: Iterable[EventRange], *, known: frozenset[str] | None = None, parallelism: int = 0
    ) -> list[ChannelTask]:
        """What tasks read; in a stream, all events of a producer are in one task.

        Args:
            known: the formats that a stream has seen, to announce new ones; None if unknown.
            parallelism: how many tasks can run at once, if known.

        Raises PBIO_NEW_FORMAT, and what `ReadPlanner.plan` raises.
        """
        events, request = list(ranges), self._planner.request
        self._announce(dict.fromkeys(piece.group.format for piece in events), known)
        self._plan(events)
        if self._options.skip_blocks and not request.is_stream and events and all(map(self._is_counted, events)):
            return [ChannelTask(counted=sum(piece.events for piece in events))]
        is_selective = request.filter is not None or request.pushdown is not None
        if self._options.skip_blocks and is_selective:
            events = self._footers.kept(events, self._block_filter)
        default = FILTERED_BYTES if is_selective else PARTITION_BYTES
        if parallelism and events:
            size = sum(piece.bytes for piece in events)
            default = size // count_tasks(size, FILTERED_BYTES, parallelism, self._plan_of(events[0])) + 1
        most = self._options.max_partition_bytes or default
        cost = LOCAL_OPEN_COST if self._log.space.folder.is_local else OPEN_COST
        packed = _share(events, most) if request.is_stream else pack(events, most, cost)
        return [ChannelTask(tuple(self._file_ranges(part)), catch_up=self._compile_code(part)) for part in packed]

    def _compile_code(self, ranges: Sequence[EventRange]) -> CatchUp | None:
        """The modulator, compiled for those ranges on which no source has run it; None if there are none."""
        formats = {piece.source.format for piece in ranges if piece.source is not None}
        if not formats or self._log.eager is None or (catch_up := self._log.eager.catch_up) is None:
            return None
        for format_id in sorted(formats):
            catch_up.compile(format_id)
        return catch_up

    def _announce(self, format_ids: Iterable[str], known: frozenset[str] | None) -> None:
        """Apply `onNewFormat` to the formats that a stream has not seen."""
        for format_id in format_ids:
            if known is not None and format_id not in known and format_id not in self._announced:
                form = stored_format(format_id, self._log.space.formats)
                if self._options.on_new_format == "fail":
                    raise new_format(form)
                announce(form, self._options)
            self._announced.add(format_id)

    def _plan(self, ranges: Sequence[EventRange]) -> None:
        bound_before = set(self.bound)
        self._bind_columns()
        self._check_code(ranges)
        store, infos = self._log.space.formats, self._log.infos.values()
        sizes = {info.format: Counter[str]() for info in infos}
        for piece in ranges:
            sizes[self._type_of(piece)][piece.group.format] += piece.bytes
        with_events = set() if self._planner.request.is_stream else {piece.group.channel for piece in ranges}
        awaited = {info.format for info in infos if info.id not in with_events}
        described = self._describe(ranges)
        self._planner.catalogue.add(chain.from_iterable(described.values()))  # each plan may need the others' steps
        summaries = [
            InputSummary(
                [stored_format(format_id, store) for format_id in by_format],
                described.get(type_id, ()),
                size=by_format.total(),
                channel=stored_format(type_id, store),
                awaits_events=type_id in awaited,
                lineages=list(self._lineages.values()),
            )
            for type_id, by_format in sizes.items()
        ]
        self.plans = dict(zip(sizes, self._planner.plan_together(summaries), strict=True))
        new_conflicts = [conflict for conflict in self._conflicts if conflict.path[0] not in bound_before]
        if new_conflicts:
            self._columns.check_columns(self._request, new_conflicts)

    def _check_code(self, ranges: Sequence[EventRange]) -> None:
        """Refuse code that meets two meanings. A stream goes on until an event of another meaning comes."""
        if self._conflicts:
            active = set(map(self._type_of, ranges))
            met = (one for one in self._conflicts if not self._request.is_stream or one.channel_type.id.hex() in active)
            self._columns.check_code(self._request, met)

    def _bind_columns(self) -> None:
        """Give each column one meaning for all channels, also for those that join a running stream."""
        request, store, infos = self._request, self._log.space.formats, self._log.infos.values()
        types = {info.format for info in infos}
        is_union = self._options.channel is None or bool(self.bound)
        if not is_union or request.reader_types or request.pins or types <= self._bound_types:
            return
        self._bound_types |= types
        columns = self._columns = ChannelColumns(infos, store, set(self.bound.values()))
        self.bound = columns.bind() | self.bound
        self._conflicts = list(columns.find_conflicts(self.bound))
        bound_request = columns.bind_request(request, self.bound)
        if bound_request is not request:
            catalogue = space_to_catalogue(self._log.space, self._options, columns.known.formats)
            self._planner = ReadPlanner(bound_request, catalogue)
            self._described.clear()

    def _describe(self, ranges: Sequence[EventRange]) -> dict[str, list[Format]]:
        """By the type in which channels are read, their histories; they may have evolved since the query began."""
        space, request = self._log.space, self._planner.request
        events = {(piece.group.channel, piece.group.format) for piece in ranges}
        new = (events | {(info.id, info.format) for info in self._log.infos.values()}) - self._described
        self._described |= new
        named = (type_ for type_ in request.reader_types if isinstance(type_, Format))
        has_steps = any(map(carries_transforms, (*self._planner.catalogue.formats, *named))) or bool(request.transforms)
        now = cache(space.history.snapshot)  # one look at the log for all channels
        described: dict[str, list[Format]] = {}
        for channel, format_id in sorted(new):
            info, form = self._log.infos[channel], stored_format(format_id, space.formats)
            lineage = find_lineage(info, form, lambda id_: now().channels.get(id_))
            self._lineages[channel] = max(lineage, self._lineages.get(channel, ()), key=len)
            history = load_versions(lineage, space.formats).describe([form], has_steps=has_steps)
            described.setdefault(info.format, []).extend(history)
        return described

    def _type_of(self, piece: EventRange) -> str:
        return self._log.infos[piece.group.channel].format

    def _plan_of(self, piece: EventRange) -> ReadPlan:
        return self.plans[self._type_of(piece)]

    def _is_counted(self, piece: EventRange) -> bool:
        """Whether each event of a range is a row, which needs nothing else of it."""
        plan = self._plan_of(piece)
        converter = plan.converters[bytes.fromhex(piece.group.format)]
        if piece.source is not None or plan.needs_records or isinstance(converter, Rejection):
            return False
        return plan.selection.has(converter.format) and plan.selection.only_name in (None, converter.format.name)

    def _block_filter(self, piece: EventRange) -> BlockFilter | None:
        """What the filter certainly refuses among events of a range's format."""
        if piece.source is not None:
            return None
        return plan_to_block_filter(self._plan_of(piece), stored_format(piece.group.format, self._log.space.formats))

    def _file_ranges(self, ranges: Sequence[EventRange]) -> Iterator[tuple[str, FileRange | EventRange]]:
        names = {info.id: info.name for info in self._log.infos.values()}
        yield from ((self._type_of(piece), piece) for piece in ranges if piece.source is not None)  # they come first
        for type_id, run in groupby((piece for piece in ranges if piece.source is None), self._type_of):
            for together in neighbours(run, NEAR):
                yield type_id, FileRange.of(together, names)


def pack(pieces: Sequence[EventRange], most: int, cost: int) -> list[list[EventRange]]:
    """Pieces in order, grouped into as few partitions of about `most` bytes as there can be, alike in size.

    Args:
        cost: of opening a file, in bytes.
    """
    before = [""] + [piece.path for piece in pieces]
    sizes = [piece.bytes + cost * (piece.path != path) for piece, path in zip(pieces, before, strict=False)]
    return distribute(pieces, sizes, -(-sum(sizes) // (most + cost)))


def _share(pieces: Sequence[EventRange], most: int) -> list[list[EventRange]]:
    """Pieces by producer, grouped into partitions of about `most` bytes, in order within each.

    All events of a producer are in one partition (design.md decision 19). Producers that appear together stay together,
    since their events are adjacent. Events without a producer have no order to keep.
    """
    sizes = Counter[tuple[object, ...]]()
    for piece in pieces:
        sizes[_owner(piece)] += piece.bytes
    groups = distribute(list(sizes), list(sizes.values()), -(-sizes.total() // most))
    places = {owner: place for place, owners in enumerate(groups) for owner in owners}
    partitions: list[list[EventRange]] = [[] for _ in groups]
    for piece in pieces:
        partitions[places[_owner(piece)]].append(piece)
    return partitions


def _owner(piece: EventRange) -> tuple[object, ...]:
    """A key for events that stay together: the producer, else the file."""
    return (piece.path,) if piece.group.producer is None else (piece.group.producer, "")


def read_events(
    root: str, plans: Mapping[str, ReadPlan], task: ChannelTask, *, fail_on_loss: bool, checksums: bool
) -> Iterator[pa.RecordBatch]:
    """The events of a task, in order, as batches of the plans' schema and of a size that suits Spark.

    Raises what `read_stretch` raises; PBIO_EVENTS_GONE; PBIO_UNEXPECTED_NULL.
    """
    began, rows = time.monotonic(), 0
    COUNTERS["bytesRead"] += task.bytes - task.counted
    files = DataFiles(root, fail_on_loss=fail_on_loss, checksums=checksums)
    decoded = task.read(files, plans)
    first = next(iter(plans.values()))
    for batch in chain(gather(decoded, first.limits), first.counted(task.counted)):
        rows += batch.num_rows
        yield batch
    _log.info("read %d events, %d stretches in %d ms", rows, len(task.ranges), 1000 * (time.monotonic() - began))

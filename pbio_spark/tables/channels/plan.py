"""Pieces of a log -> partitions: stretches of files, and their plans."""

from __future__ import annotations

import logging
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, groupby

import pyarrow as pa

from morph import Rejection
from pbio_spark.channels import (
    EVENT_TYPE,
    OF_BATCHES,
    ChannelInfo,
    DataFiles,
    EventRange,
    FileRange,
    Footers,
    Position,
    channel_format,
    neighbours,
    stored_format,
)
from pbio_spark.columns import BlockFilter
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.options.options import Options
from pbio_spark.pushdown.pruning import Pushdown
from pbio_spark.reading.compile import plan_to_block_filter, with_units
from pbio_spark.reading.plan import ReadPlan
from pbio_spark.reading.resolve import Request, find_route, rejection_to_error
from pbio_spark.tables.channels.log import ChannelLog, channels_hint, read_formats
from pbio_spark.tables.files.planning import OPEN_COST, with_special_columns
from pbio_spark.tables.files.splits import gather
from pbio_spark.tables.query.plan import (
    options_to_pushdown,
    options_to_selection,
    pushed_down,
    selection_to_plan,
    with_formats,
)
from pbio_spark.tables.query.request import options_to_request
from pbio_spark.tables.query.schema import announce, infer_schema, new_format
from pbio_spark.tables.query.unfilled import Unfilled
from pbio_spark.tables.task_sizes import count_tasks, distribute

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
class TaskReading:
    """What one task reads: stretches in the order of the log, each with the number of its `ReadPlan`.

    `counted` are more events, of which a query needs only the number.
    """

    stretches: tuple[tuple[int, FileRange], ...] = ()
    counted: int = 0

    @property
    def bytes(self) -> int:
        """The size of the events, by which Spark weighs joins."""
        return self.counted + sum(int((one.runs["end"] - one.runs["start"]).sum()) for _, one in self.stretches)

    @property
    def numbers(self) -> set[int]:
        """The numbers of all plans that the task needs."""
        return {number for number, _ in self.stretches}


class ChannelPlanner:
    """Plans the reading of channels, and caches what it compiled for a stream's next batches."""

    def __init__(
        self,
        log: ChannelLog,
        options: Options,
        schema: pa.Schema,
        *,
        is_projection: bool,
        pushdown: Pushdown | None = None,
    ) -> None:
        """
        Args:
            is_projection: the user named the columns.
            pushdown: what the query needs of them.

        Raises what `options_to_selection` and `options_to_request` raise.
        """
        self._log = log
        self._options = replace(options, format_store=log.space.root)
        self._is_projection = is_projection
        selection = options_to_selection(self._options, schema, (), EVENT_TYPE)
        self._base = replace(selection_to_plan(selection, self._options), store=log.space.formats)
        self._pushdown = options_to_pushdown(options, schema, pushdown)
        self._footers = Footers(log.space.folder, logging.INFO)
        self._unfilled = Unfilled(self._options, is_projection)
        self._met: set[str] = set()
        self._own: dict[str, tuple[ReadPlan, Format]] = {}
        """By ID, the formats of channels' types, and the plans that read them."""
        self._numbers: dict[str, int] = {}
        """By a channel's format, the number of the plan for its events."""
        self._whole: list[ReadPlan] = []
        """The plans of all columns, which are checked."""
        self.plans: list[ReadPlan] = []
        """The same for what the query needs."""
        for info in log.infos.values():
            self._number(info)

    def partitions(
        self,
        pieces: Iterable[EventRange],
        *,
        is_stream: bool = False,
        known: frozenset[str] | None = None,
        parallelism: int = 0,
    ) -> list[TaskReading]:
        """What tasks read; in a stream, all events of a producer are in one task.

        Args:
            known: the formats that a stream has seen, to announce new ones; None if unknown.
            parallelism: how many tasks can run at once, if known.

        Raises PBIO_NEW_FORMAT, PBIO_REJECTED, and what else `with_formats` raises.
        """
        found = list(pieces)
        self._learn(found, known, is_stream=is_stream)
        if self._options.skip_blocks and not is_stream and found and all(map(self._is_counted, found)):
            return [TaskReading(counted=sum(piece.events for piece in found))]
        if self._options.skip_blocks and (self._options.filter is not None or self._pushdown is not None):
            found = self._footers.kept(found, self._excluding)
        local = self._log.space.folder.is_local
        by_default = PARTITION_BYTES if self._options.filter is None and self._pushdown is None else FILTERED_BYTES
        if parallelism and found:
            size = sum(piece.bytes for piece in found)
            by_default = size // count_tasks(size, FILTERED_BYTES, parallelism, self.plans[0]) + 1
        most = self._options.max_partition_bytes or by_default
        packed = _share(found, most) if is_stream else pack(found, most, LOCAL_OPEN_COST if local else OPEN_COST)
        return [TaskReading(tuple(self._stretches(part))) for part in packed]

    def _is_counted(self, piece: EventRange) -> bool:
        """Whether each event of a piece is a row, which needs nothing else of it."""
        plan = self.plans[self._number(self._log.infos[piece.group.channel])]
        converter = plan.converters[bytes.fromhex(piece.group.format)]
        if plan.needs_records or isinstance(converter, Rejection):
            return False
        return plan.selection.has(converter.format) and plan.selection.only_name in (None, converter.format.name)

    def _excluding(self, piece: EventRange) -> BlockFilter | None:
        """What the filter certainly refuses among events of a piece's format."""
        plan = self.plans[self._number(self._log.infos[piece.group.channel])]
        return plan_to_block_filter(plan, stored_format(piece.group.format, self._log.space.formats))

    def _learn(self, pieces: Sequence[EventRange], met: frozenset[str] | None, *, is_stream: bool) -> None:
        """Compile what the events need and is not compiled yet."""
        formats: dict[int, dict[str, int]] = {}
        pairs: list[tuple[ReadPlan, Format]] = []
        for piece in pieces:
            sizes = formats.setdefault(self._number(self._log.infos[piece.group.channel]), {})
            sizes[piece.group.format] = sizes.get(piece.group.format, 0) + piece.bytes
        for number, sizes in formats.items():
            store = self._log.space.formats
            known = [stored_format(format_id, store) for format_id in sizes]
            for form in known if met is not None else ():
                if form.id.hex() not in (met or frozenset()) | self._met:
                    if self._options.on_new_format == "fail":
                        raise new_format(form)
                    announce(form, self._options)
            plan = self._whole[number]
            if any(form.id not in plan.converters for form in known):
                plan = replace(plan, formats=tuple(dict.fromkeys((*plan.formats, *known))))
                size = sum(sizes.values())
                self._whole[number] = with_formats(plan, known, 0 if self._pushdown else size)
                self.plans[number] = pushed_down(self._whole[number], self._pushdown, size)
            pairs += [(self._whole[number], form) for form in known]
        # A channel without events counts with its type, whose fields events will fill. In a stream all are to come.
        found = set() if is_stream else {piece.group.channel for piece in pieces}
        awaited = self._own_pairs({info.format for info in self._log.infos.values() if info.id not in found})
        self._unfilled.is_open = is_stream or not (pairs or awaited)
        ids = {form.id for _, form in pairs}
        pairs += [(plan, form) for plan, form in awaited if form.id not in ids]
        if not found:
            self._refuse_unreached(awaited)
        self._unfilled.check(pairs, self._whole, has_all=not awaited)
        self._met |= {format_id for sizes in formats.values() for format_id in sizes}

    def check_types(self) -> None:
        """Before a stream's first events: report columns that the channels' types leave null."""
        self._unfilled.is_open = True
        own = self._own_pairs({info.format for info in self._log.infos.values()})
        self._refuse_unreached(own)
        self._unfilled.check(own, self._whole, has_all=False)

    def _refuse_unreached(self, own: Sequence[tuple[ReadPlan, Format]]) -> None:
        """Raise PBIO_REJECTED if neither a channel's type nor any other format of the space reaches a wanted type."""
        options, space = self._options, self._log.space
        rejections = [found for plan, form in own if isinstance(found := plan.converters[form.id], Rejection)]
        if options.on_reject != "fail" or options.on_unfilled in ("warn", "ignore") or len(rejections) < len(own):
            return
        for request in dict.fromkeys(request for plan, _ in own if (request := plan.selection.request) is not None):
            for form in space.formats:
                with suppress(PbioError):  # it may belong to another channel
                    if not isinstance(find_route(form, request, (), space.formats), Rejection):
                        return
        for rejection in rejections:
            raise rejection_to_error(rejection)

    def _own_pairs(self, ids: Collection[str]) -> list[tuple[ReadPlan, Format]]:
        """The formats of channels' types, with the plans that read them."""
        for info in self._log.infos.values():
            if info.format in ids and info.format not in self._own:
                plan, form = self._whole[self._number(info)], channel_format(info, self._log.space.formats)
                if plan.selection.request is not None:
                    plan = _with_request(plan, replace(plan.selection.request, on_reject="drop"))
                self._own[info.format] = with_formats(plan, [form], 0), form
        return [self._own[format_id] for format_id in sorted(ids)]

    def _number(self, info: ChannelInfo) -> int:
        """The number of the plan for a channel's events."""
        if info.format not in self._numbers:
            own = channel_format(info, self._log.space.formats)
            columns = self._base.selection.data_schema if self._is_projection else None
            request = options_to_request(self._options, columns, (own,), channel=own.record)
            # One plan may serve all channels.
            plan = with_units(_with_request(self._base, request), [own])
            self._base = replace(self._base, selection=replace(self._base.selection, units=plan.selection.units))
            if self._whole and self._whole[0].selection.request == plan.selection.request:
                self._numbers[info.format] = 0
            else:
                self._numbers[info.format] = len(self.plans)
                self._whole.append(plan)
                self.plans.append(pushed_down(plan, self._pushdown, 0))
        return self._numbers[info.format]

    def _stretches(self, pieces: Sequence[EventRange]) -> Iterator[tuple[int, FileRange]]:
        names = {info.id: info.name for info in self._log.infos.values()}
        for number, run in groupby(pieces, lambda piece: self._numbers[self._log.infos[piece.group.channel].format]):
            for together in neighbours(run, NEAR):
                yield number, FileRange.of(together, names)


def plan_batch(
    root: str,
    options: Options,
    schema: pa.Schema,
    pushdown: Pushdown,
    latest: Position | None,
    parallelism: int,
    *,
    is_projection: bool,
) -> tuple[Callable[[TaskReading], Iterator[pa.RecordBatch]], list[TaskReading], Position]:
    """What reads a task of a batch, its tasks, and the end of the log. Raises what `ChannelLog` and the planner raise.

    Args:
        latest: the end of the log when the DataFrame was first read.
    """
    channels = ChannelLog(root, options, OF_BATCHES)
    try:
        latest = channels.end if latest is None else latest
        planner = ChannelPlanner(channels, options, schema, is_projection=is_projection, pushdown=pushdown)
        said = options.ending_offsets
        end = latest if isinstance(said, str) else Position(*said)
        first = channels.first("earliest")
        if isinstance(options.starting_offsets, tuple) and not isinstance(said, str) and end < first.position:
            reason = f"endingOffsets {end} comes before startingOffsets {first.position}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="exchange the two")
        tasks = planner.partitions(channels.pieces(first, end), parallelism=parallelism)
    except BaseException:
        if channels.eager is not None and channels.eager.is_new:
            channels.eager.leave()
        raise
    if channels.eager is not None and channels.eager.is_new:
        _log.warning("%s: sources run this code for %r from now on, so it has no events yet", root, options.channel)
    plans = dict(enumerate(planner.plans))
    return partial(read_stretches, root, plans, fail_on_loss=options.fail_on_data_loss), tasks, latest


def _with_request(plan: ReadPlan, request: Request | None) -> ReadPlan:
    return replace(plan, selection=replace(plan.selection, request=request))


def channels_to_schema(root: str, options: Options) -> pa.Schema:
    """The columns of the channels' types or of `readerFormat`, and those that options request.

    Raises PBIO_NO_SCHEMA without channels, PBIO_CANNOT_MERGE, and what `read_formats` and `check_names` raise.
    """
    space, formats = read_formats(root, options)
    if not formats and not options.reader_format:
        raise PbioError(
            "PBIO_NO_SCHEMA",
            f"no channel matches {options.channel_pattern!r}",
            file=root,
            hint="give the columns with .schema(...) or readerFormat; "
            + channels_hint([info.name for info in space.channels()]),
        )
    options = replace(options, format_store=root)
    return with_special_columns(infer_schema(formats, options), options, EVENT_TYPE)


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

    All events of a producer are in one partition (DESIGN decision 19). Producers that appear together stay together,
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


def read_stretches(
    root: str, plans: Mapping[int, ReadPlan], reading: TaskReading, *, fail_on_loss: bool
) -> Iterator[pa.RecordBatch]:
    """The events of stretches, in order, as batches of the plans' schema and of a size that suits Spark.

    Raises what `read_stretch` raises; PBIO_EVENTS_GONE; PBIO_UNEXPECTED_NULL.
    """
    began, rows = time.monotonic(), 0
    files = DataFiles(root, fail_on_loss=fail_on_loss)
    found = (batch for number, stretch in reading.stretches for batch in files.read(plans[number], stretch))
    first = next(iter(plans.values()))
    for batch in chain(gather(found, first.limits), first.counted(reading.counted)):
        rows += batch.num_rows
        yield batch
    took = 1000 * (time.monotonic() - began)
    _log.info("read %d events, %d stretches in %d ms", rows, len(reading.stretches), took)

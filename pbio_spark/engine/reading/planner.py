"""`ReadPlanner`: MaxMatch runs on the driver, and its converters go to the executors.

Every read of records is planned here: files, streams, channels, subscriptions, binary columns and Kafka's values.

1. The formats of the input join the `Catalogue`, and the names in the request are looked up there (`bind`).
2. Each column is bound to a field of one version, and gets one unit.
3. Each format gets one plan: the steps from its version to those of the columns, judged by MaxMatch if the reader
   names a type (`resolve`).
4. Each route is compiled to a converter, which is machine code (`compile`).
5. Columns that nothing fills are reported, once for a query (`unfilled`); so
   are doubts about meanings (`doubts`).
6. The plan is pruned to the columns and rows that the query needs.

The result, a `ReadPlan`, pickles with its converters. Spark sends it to the executors, which compile nothing unless a
task meets a format that planning has not seen (`plan_in_task`).

>>> import pbio_spark as pbio
>>> old = pbio.Format.of(pbio.parse_record({"Load": {"load": "float64"}}))
>>> new = pbio.Format.of(pbio.parse_record({"Load": {"user": "float64", "system": "float64"}}))
>>> new = pbio.evolve(old, new, "{ old.load = new.user + new.system; }")
>>> planner = ReadPlanner(ReadRequest.of_type(old.record), Catalogue([old]))
>>> planner.resolve(new).reached == old.record
True
>>> list(planner.plan(InputSummary([old, new])).converters) == [old.id, new.id]
True
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from threading import Lock
from typing import TYPE_CHECKING

import pyarrow as pa

from ecode.types import Record
from morph import Rejection, Route
from morph.planning.format_plan import FormatPlan
from morph.units import NO_UNITS, Path, Units, has_units
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import RecordRoute, SharedPlans, schema_to_symbols
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.catalogue import Catalogue, ReaderType, order_versions
from pbio_spark.engine.reading.doubts.code import find_idle_entries, find_program_doubts
from pbio_spark.engine.reading.doubts.names import NO_FILES, FileHistories, find_name_doubts
from pbio_spark.engine.reading.doubts.report import check_meanings, report_doubts
from pbio_spark.engine.reading.names import warn_of_new_columns
from pbio_spark.engine.reading.plan import Misfit, ReadPlan, rejection_to_error
from pbio_spark.engine.reading.planning.bind import bind_request, find_reader_types
from pbio_spark.engine.reading.planning.compile import (
    choose_route,
    compile_converter,
    find_router,
    plan_to_shared,
    route_in_plan,
    with_converters,
    with_pushdown,
    with_router,
    with_units,
    with_unsigned_columns,
)
from pbio_spark.engine.reading.planning.resolve import find_references, make_planner, merge_formats
from pbio_spark.engine.reading.planning.unfilled import Unfilled
from pbio_spark.engine.reading.request import BoundRequest, ReadRequest, Selection
from pbio_spark.engine.reading.walking.sweep import LEAST_SWEPT, sweep_kernel
from pbio_spark.engine.reading.walking.walk import walk_kernel
from pbio_spark.formats import Format
from pbio_spark.formats.merge import merge

if TYPE_CHECKING:
    from pbio_spark.engine.columns import AnyConverter

_in_task = Lock()
"""Threads that read one plan share what it has learnt of its formats."""

FUSED, FUSED_COLUMN = 1 << 30, 32 << 20
"""The least bytes of records, and per column, for which fused converters are compiled if not cached. Measured: one
takes 0.015 s per field to compile, for which the query waits, and then saves 0.1 s per GB (of strings and arrays) to 1
s per GB (of numbers)."""

log = logging.getLogger("pbio_spark.source")


@dataclass(frozen=True, slots=True)
class InputSummary:
    """What is known of the records to read.

    Attributes:
        formats: those whose records are read.
        described: further formats that the input describes, which transforms and names may lead to.
        size: of all records together, in bytes, against which compiling is weighed.
        counts: how many records each format has, by its ID; None if unknown.
        units: those that the columns had before, as a stream's offset records them; by default the planner's own.
        earlier: the formats that a stream has read, as its offset records them; the first ones give columns their form.
        kept: what `find_references` gave for a stream before these records.
        channel: the type of the channel that the records come from.
        awaits_events: whether events of the channel's type are still to come, so that its fields count as filled.
        files: the histories of the single files, if the records are those of a batch of files.
    """

    formats: Sequence[Format] = ()
    described: Iterable[Format] = ()
    size: int = 0
    counts: Mapping[bytes, int] | None = None
    units: Units | None = None
    earlier: Sequence[Format] = ()
    channel: Format | None = None
    awaits_events: bool = False
    kept: tuple[tuple[Path, str], ...] = ()
    files: FileHistories = NO_FILES


@dataclass(slots=True)
class _Compiled:
    """What has been compiled for one input: the plan of all columns, its pruned form, and that of a channel's type.

    `checked` has the formats that were last searched for doubts, and those that were known then.
    """

    whole: ReadPlan
    pruned: ReadPlan | None = None
    of_channel_type: ReadPlan | None = None
    checked: object = None


class ReadPlanner:
    """Plans one request: once for a batch, again and again for a stream or a subscriber.

    It keeps what it has learned: the formats, their converters, the units of the columns, and the warnings given.
    """

    def __init__(self, request: ReadRequest, catalogue: Catalogue | None = None) -> None:
        self.request = request
        self.catalogue = catalogue or Catalogue()
        self._given = self.catalogue.formats  # by the reader, so a space may lack them
        self._units = NO_UNITS
        self._compiled: dict[Format | None, _Compiled] = {}
        """By the type of a channel; None stands for all other input."""
        self._unfilled = Unfilled(request, self.catalogue, _find_hops)
        self._told: set[str] = set()
        self._reported: set[Doubt] = set()
        self._misfits: set[str] = set()

    def resolve(self, form: Format, channel: Format | None = None) -> RecordRoute | Rejection:
        """MaxMatch's answer for one format; nothing is compiled to machine code. Raises what `find_route` raises."""
        return choose_route(self._prepare(InputSummary([form], channel=channel)).whole, form)

    def plan(self, summary: InputSummary) -> ReadPlan:
        """The plan of reading some records, compiled and checked.

        Raises PBIO_REJECTED, PBIO_UNFILLED, PBIO_BAD_PROGRAM; PBIO_INCOMPATIBLE_TYPE, PBIO_AMBIGUOUS_NAME and
        PBIO_NAME_COLLISION for impossible columns; and what `bind_request` raises.
        """
        return self.plan_together([summary])[0]

    def plan_together(self, summaries: Sequence[InputSummary]) -> list[ReadPlan]:
        """A plan for each of several channel types, whose rows make one table. Raises what `plan` raises."""
        for summary in summaries:  # the units of all types come before those of single events
            self._prepare(summary)
        compiled = [self._compile(summary) for summary in summaries]
        self._report_misfits(summaries)
        self._report_unfilled(summaries)
        for summary in summaries:
            self._report_doubts(summary)
        return [self._prune(*pair) for pair in zip(compiled, summaries, strict=True)]

    def push_down(self, pushdown: Pushdown | None) -> None:
        """Prune later plans to other columns and rows, since the batches of a stream may need different ones."""
        if pushdown != self.request.pushdown:
            self.request = replace(self.request, pushdown=pushdown)
            for compiled in self._compiled.values():
                compiled.pruned = compiled.checked = None

    def find_types(self, formats: Sequence[Format]) -> list[ReaderType]:
        """What the reader's types mean for the records of some formats. Raises what `bind_request` raises."""
        return find_reader_types(self.request, self.catalogue, formats)

    def find_table_type(
        self,
        formats: Sequence[Format],
        is_needed: Callable[[str], bool] | None = None,
        apart: Iterable[str] | None = None,
    ) -> Record:
        """The record type of the rows: that of the reader types, or else of all versions of some formats together.
        Fields that conflict are left out unless they are needed; by default all are. See `merge_formats`.

        Raises PBIO_CANNOT_MERGE, and what `bind_request` raises.
        """
        self.catalogue.add(formats)
        if self.request.reader_types:
            return merge(type_.record for type_ in self.find_types(formats))
        bound = bind_request(self.request, self.catalogue, formats, None) or BoundRequest()
        return merge_formats(bound, formats, self.catalogue, is_needed, apart)

    def find_sources(self, form: Format) -> FormatPlan:
        """How a format fills the pinned columns, also if it has new fields. Raises what `bind_request` raises."""
        self.catalogue.add([form])
        bound = bind_request(self.request, self.catalogue, [form], None) if self.request.pins else None
        planner = bound and make_planner(bound, self.catalogue)
        return planner.plan(form.id.hex()).plan if planner else FormatPlan(form.record)

    def sort_by_age(self, formats: Sequence[Format]) -> tuple[Format, ...]:
        """From old to new, by stored steps and the reader's own. Raises what `bind_request` raises."""
        bound = bind_request(self.request, self.catalogue, formats, None) or BoundRequest()
        return order_versions((), formats, (*self.catalogue.formats, *bound.described), bound.transforms)

    def find_units(self, summary: InputSummary) -> Units:
        """The units that the columns have once some records have come; nothing is compiled."""
        plan = self._prepare(summary).whole
        has_any = any(has_units(form.record) for form in summary.formats)
        return (with_units(plan, summary.formats) if has_any else plan).selection.units

    def find_references(self, summary: InputSummary, *, were_unbound: bool) -> dict[Path, str]:
        """For each column that some records have bound, the ID of a format of its version."""
        return find_references(find_router(self._prepare(summary).whole), summary.formats, were_unbound=were_unbound)

    def _prepare(self, summary: InputSummary) -> _Compiled:
        """Learn the formats of an input and bind the request. Earlier converters stay if their routes cannot change."""
        request, catalogue, channel = self.request, self.catalogue, summary.channel
        catalogue.add((*summary.described, *summary.earlier, *summary.formats))
        units = self._units if summary.units is None else summary.units
        compiled = self._compiled.get(channel)
        if channel is None:
            plan = self._start_plan(
                bind_request(request, catalogue, summary.formats, None, summary.earlier, summary.kept), units
            )
            if compiled is None or not _has_same_routes(compiled.whole, plan):
                compiled = _Compiled(plan)
        elif compiled is None:  # the store of a space has every body, so nothing that comes later changes a route
            own = Catalogue([channel, *self._given], catalogue.store)
            bound = bind_request(request, own, [channel], channel)
            catalogue.warnings |= own.warnings
            compiled = _Compiled(with_units(self._start_plan(bound, units), [channel]))
            self._units = compiled.whole.selection.units
        elif compiled.whole.formats != catalogue.formats:
            compiled.whole = replace(compiled.whole, formats=catalogue.formats)
        compiled.whole = with_router(compiled.whole)
        self._compiled[channel] = compiled
        return compiled

    def _start_plan(self, bound: BoundRequest | None, units: Units) -> ReadPlan:
        request, catalogue = self.request, self.catalogue
        selection = replace(request.selection, request=bound, units=units)
        return ReadPlan(
            selection,
            request.errors,
            request.limits,
            catalogue.formats,
            catalogue.store,
            walk=walk_kernel(),
            told=self._told,
            strict=request.strict,
            wording=request.wording,
            reported=self._reported,
        )

    def _compile(self, summary: InputSummary) -> _Compiled:
        compiled = self._compiled[summary.channel]
        if any(form.id not in compiled.whole.converters for form in summary.formats):
            size = 0 if self.request.pushdown else summary.size  # only the pruned plan will run
            compiled.whole = _add_formats(compiled.whole, summary.formats, size, self.request.on_reject == "fail")
            compiled.pruned = None
            self._units = self._units.adding(compiled.whole.selection.units.wanted)
        return compiled

    def _prune(self, compiled: _Compiled, summary: InputSummary) -> ReadPlan:
        """The plan for tasks: the columns that the query needs, and only the converters of this input's formats."""
        plan, pushdown = compiled.whole, self.request.pushdown
        if pushdown is not None:
            table = plan.selection.schema
            decoded = summary.size * len(pushdown.needed(table)) // max(len(table), 1)
            plan = compiled.pruned = compiled.pruned or with_pushdown(plan, pushdown, fused=_is_fused(decoded, table))
        if summary.size >= LEAST_SWEPT:
            plan = replace(plan, sweep=sweep_kernel())
        selection, formats = plan.selection, summary.formats
        is_plain = self.request.is_plain and summary.channel is None
        is_named = bool(selection.names or selection.ids) or (selection.request is not None and not is_plain)
        names = {form.name for form in formats}  # several only if transforms link them
        return replace(
            plan,
            selection=replace(selection, only_name=None if is_named or len(names) != 1 else min(names)),
            converters={form.id: plan.converters[form.id] for form in formats},
            prefilters={form.id: plan.prefilters[form.id] for form in formats if form.id in plan.prefilters},
        )

    def _report_misfits(self, summaries: Sequence[InputSummary]) -> None:
        """Warn once of each format that does not fit the columns. If none fits or ever will, and no column keeps the
        records, the columns are at fault: raise what a strict read does."""
        answers = [
            self._compiled[summary.channel].whole.converters[form.id]
            for summary in summaries
            for form in summary.formats
        ]
        misfits = [answer for answer in answers if isinstance(answer, Misfit)]
        is_final = not (self.request.is_open or self.request.is_stream or self.request.selection.corrupt_column)
        if is_final and misfits and len(misfits) == len(answers):
            raise rejection_to_error(misfits[0])
        for misfit in misfits:
            if misfit.incoming not in self._misfits:
                self._misfits.add(misfit.incoming)
                log.warning("all records of a format are bad records: %s", misfit.error)

    def _report_unfilled(self, summaries: Sequence[InputSummary]) -> None:
        """Apply `on_unfilled`. A channel without events counts with its type, whose fields events will fill."""
        if self.request.on_unfilled == "ignore":
            return
        plans = [self._compiled[summary.channel].whole for summary in summaries]
        read = [(plan, form) for plan, summary in zip(plans, summaries, strict=True) for form in summary.formats]
        types = [summary.channel for summary in summaries if summary.awaits_events and summary.channel is not None]
        awaited = [(self._plan_channel_type(channel), channel) for channel in types]
        if self.request.is_stream or not read:
            self._refuse_unreachable(awaited)
        formats = {form for _, form in read}
        read += [(plan, form) for plan, form in awaited if form not in formats]
        self._unfilled.is_open = self.request.is_open or not summaries
        self._unfilled.check(read, plans, summaries[0].counts if summaries else None, has_all=not awaited)

    def _report_doubts(self, summary: InputSummary) -> None:
        """Warn of the doubts about names and meanings. Raises the first if the request is strict."""
        request, compiled = self.request, self._compiled[summary.channel]
        plan = compiled.whole
        inputs = tuple(summary.formats), plan.formats
        if request.strict == "silent" or compiled.checked == inputs:
            return
        # `find_name_doubts` gives the advice about a number, since a channel may settle it.
        report_doubts(plan, (doubt for doubt in self.catalogue.warnings.values() if not doubt.is_advice))
        if not request.is_stream or summary.channel is not None:  # a stream of files checks them when it fixes them
            ends = (end for text in request.transforms for end in (text.source, text.target))
            for name in (*request.type_names, *ends):
                doubts = find_name_doubts(name, self.catalogue, summary.formats, summary.files, summary.channel)
                report_doubts(plan, doubts)
        schema = plan.selection.schema
        needed = schema if request.pushdown is None else request.pushdown.needed(schema)
        routed = with_router(plan)
        check_meanings(routed, summary.formats, needed, summary.files)
        report_doubts(plan, find_program_doubts(routed, summary.formats))
        report_doubts(plan, find_idle_entries(plan, (*summary.earlier, *summary.formats), self.catalogue))
        compiled.checked = inputs

    def _plan_channel_type(self, channel: Format) -> ReadPlan:
        compiled = self._compiled[channel]
        compiled.of_channel_type = compiled.of_channel_type or _add_formats(compiled.whole, [channel], 0, False)
        return compiled.of_channel_type

    def _refuse_unreachable(self, awaited: Sequence[tuple[ReadPlan, Format]]) -> None:
        """Raise PBIO_REJECTED if neither a channel's type nor any other format of its space reaches a wanted type."""
        answers = [plan.converters[channel.id] for plan, channel in awaited]
        rejections = [answer for answer in answers if type(answer) is Rejection]
        is_strict = self.request.on_reject == "fail" and self.request.on_unfilled != "warn"
        if not (is_strict and rejections and len(rejections) == len(answers)):
            return
        for plan, _ in awaited:
            for form in self.catalogue.store or ():
                with suppress(PbioError):  # it may belong to another channel
                    if not isinstance(route_in_plan(plan, form), Rejection):
                        return
        raise rejection_to_error(rejections[0])


def plan_in_task(
    plan: ReadPlan, form: Format, file: str, shared: SharedPlans | None
) -> tuple[ReadPlan, AnyConverter | Rejection, SharedPlans]:
    """Compile a format that planning has not seen, on an executor. Raises what `compile_converter` raises.

    Returns the plan with the units that the format adds, its converter, and what the next call can share with it.
    """
    selection = plan.selection
    if selection.query:
        warn_of_new_columns(
            selection.query, file, form, selection.reader_schema, selection.presentation, selection.aliases
        )
    with _in_task:
        shared = shared or plan_to_shared(plan)
        plan = with_units(plan, [form])
        converter = compile_converter(plan, form, shared, fused=False)
        check_meanings(with_router(replace(plan, converters={form.id: converter})), [form], selection.schema)
        return with_unsigned_columns(plan, [form]), converter, shared


def _has_same_routes(earlier: ReadPlan, plan: ReadPlan) -> bool:
    """Whether a new plan would compile the converters that an earlier one has."""
    requests = [
        each.selection.request and each.selection.request.with_reader(units=NO_UNITS) for each in (earlier, plan)
    ]
    has_same_units = earlier.selection.units.wanted == plan.selection.units.wanted
    return earlier.formats == plan.formats and requests[0] == requests[1] and has_same_units


def _add_formats(plan: ReadPlan, formats: Sequence[Format], size: int, is_strict: bool) -> ReadPlan:
    """A plan with the converters of more formats; `is_strict` raises PBIO_REJECTED for one without a route."""
    selection = plan.selection
    targets = selection.request.reader.types if selection.request else ()
    types = (*(form.record for form in formats), *(record for _, record in targets))
    symbols = {**selection.symbols, **schema_to_symbols(selection.data_schema, types, selection.aliases)}
    plan = replace(plan, selection=replace(selection, symbols=symbols))
    new = [form for form in formats if form.id not in plan.converters]
    for form in new:
        _check_collision(form, selection)
    return with_converters(plan, new, fused=_is_fused(size, selection.data_schema), is_strict=is_strict)


def _find_hops(plan: ReadPlan, form: Format) -> Route:
    route = route_in_plan(plan, form)
    return () if isinstance(route, Rejection) else route.hops


def _is_fused(size: int, columns: pa.Schema) -> bool:
    return size >= max(FUSED, FUSED_COLUMN * len(columns))


def _check_collision(form: Format, selection: Selection) -> None:
    """Raise PBIO_NAME_COLLISION if a special column has the name of a field that no alias renames."""
    special = {selection.corrupt_column, selection.metadata_column, *selection.partition_columns} - {None}
    renamed = {name for column, name in selection.aliases.items() if "." not in column and column not in special}
    taken = special - renamed
    for field in form.record.fields:
        if field.name in taken and not field.notes.hidden:
            raise PbioError(
                "PBIO_NAME_COLLISION",
                f"the column {field.name!r} is a field of the records, but the source adds a column of that name",
                format=form.name,
                hint=f'rename the field with the option fieldAliases, {{"other name": "{field.name}"}}; or rename the '
                "column with metadataColumn or columnNameOfCorruptRecord; or rename the folders of the files",
            )

"""`ReadPlanner`: MaxMatch runs on the driver, and its converters go to the executors.

Every read of records is planned here: files, streams, channels, subscriptions, binary columns and Kafka's values.
`plan_together` calls five stages in order. Each has a module of its name in `planning`.

    stage     gives            by
    bind      `BoundRead`      looking up the names in the request among the known formats
    match     `Matches`        finding each format's steps to the columns; MaxMatch judges them if a type is named
    compile   `CompiledRead`   making a converter of each route, which is machine code unless the query prunes it
    check     nothing          refusing a read that would guess a meaning or lose a value, and its doubts
    prune     `ReadPlan`       dropping the columns and rows that the query does not need, and compiling the rest

The `ReadPlan` pickles with its converters, and Spark broadcasts it as a part of `spark.reader.BatchReader`. Executors
compile nothing, unless a task meets a format that planning has not seen (`plan_in_task`).

A stream asks the same planner for each batch, so only formats without a converter are matched and compiled. Events of
a *channel* are read as that channel's type unless the reader names another, so each such type has a plan of its own.

>>> import pbio_spark as pbio
>>> old = pbio.Format.of(pbio.parse_record({"Load": {"load": "float64"}}))
>>> new = pbio.Format.of(pbio.parse_record({"Load": {"user": "float64", "system": "float64"}}))
>>> new = pbio.evolve(old, new, "{ old.load = new.user + new.system; }")
>>> planner = ReadPlanner.among(ReadRequest.of_type(old.record), [old])
>>> planner.resolve(new).reached == old.record
True
>>> list(planner.plan(InputSummary([old, new])).converters) == [old.id, new.id]
True
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from threading import Lock
from typing import TYPE_CHECKING, NamedTuple

from ecode.native.lazy import drafting
from ecode.types import Record
from morph import Rejection
from morph.planning.format_plan import FormatPlan
from morph.planning.null_room import with_brought_nulls
from morph.planning.padded import with_padded_nulls
from morph.twins import list_fixed_arrays
from morph.units import NO_UNITS, Path, Units, has_units
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.forks import fork_safe
from pbio_spark.engine.columns import RecordRoute, SharedPlans
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.doubts.report import check_meanings, check_splits
from pbio_spark.engine.reading.names import refuse_unplanned_columns
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.bind import bind_reader_types, bind_request
from pbio_spark.engine.reading.planning.check import CompiledRead, PlanChecker
from pbio_spark.engine.reading.planning.compile import (
    FUSED,
    compile_again,
    compile_converter,
    compile_matches,
    is_fused,
    share_plans,
    warn_of_route,
)
from pbio_spark.engine.reading.planning.entry_hints import find_entry_ends
from pbio_spark.engine.reading.planning.match import (
    Matches,
    find_route,
    find_router,
    match_formats,
    settle_units,
    with_router,
)
from pbio_spark.engine.reading.planning.prune import prune_plan, select_formats
from pbio_spark.engine.reading.planning.router import find_references, make_planner
from pbio_spark.engine.reading.planning.summary import InputSummary
from pbio_spark.engine.reading.planning.table_type import merge_formats
from pbio_spark.engine.reading.request import BoundRequest, ReadRequest
from pbio_spark.engine.reading.walking.sweep import LEAST_SWEPT
from pbio_spark.engine.reading.walking.sweep_loop import sweep_kernel
from pbio_spark.engine.reading.walking.walk import walk_kernel
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids
from pbio_spark.formats.merge import merge
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.catalogue import Catalogue, order_versions
from pbio_spark.versioning.names.reader_types import ReaderType

if TYPE_CHECKING:
    from pbio_spark.engine.columns import AnyConverter

__all__ = ["FUSED", "InputSummary", "ReadPlanner", "plan_in_task"]

_in_task = fork_safe(Lock())
"""Threads that read one plan share what it has learnt of its formats."""


class BoundRead(NamedTuple):
    """An input, and a plan whose request is bound. It has the converters of earlier inputs that are still right."""

    summary: InputSummary
    plan: ReadPlan


@dataclass(slots=True)
class _KeptPlans:
    """The plans that the next batch can use again.

    Attributes:
        whole: that of all columns, with the converters of all formats so far.
        pruned: its pruned form, until it gains a converter or the query needs other columns or rows.
        awaited: `whole` with a converter for the channel's type, of which no event may have come yet.
        is_draft: whether `whole` has converters without kernels, since it was only pruned.
    """

    whole: ReadPlan
    pruned: ReadPlan | None = None
    awaited: ReadPlan | None = None
    is_draft: bool = False


class ReadPlanner:
    """Plans one request: once for a batch, again and again for a stream or a subscriber.

    It keeps what it has learned: the formats, their converters, the units of the columns, and the warnings given.
    """

    def __init__(
        self, request: ReadRequest, catalogue: Catalogue | None = None, reported: set[Doubt] | None = None
    ) -> None:
        self.request = request
        self.catalogue = catalogue or Catalogue()
        self._given = self.catalogue.formats  # by the reader, so a space may lack them
        self._units = NO_UNITS
        """A column keeps the unit that it has had in any plan. Each new plan starts from these."""
        self._plans: dict[Format | None, _KeptPlans] = {}
        """By the type of a channel, or None for other input. An input has an entry once its request is bound, and
        the units of its channel's type are settled."""
        self._checker = PlanChecker(request, self.catalogue)
        self._told: set[str] = set()
        self._reported = set() if reported is None else reported
        self._subjects: set[tuple[str, tuple[str, ...]]] = set()

    @classmethod
    def among(cls, request: ReadRequest, formats: Iterable[Format], store: FormatStore | None = None) -> ReadPlanner:
        """Return a planner with a catalogue of its own, which begins with some formats and a store."""
        return cls(request, Catalogue(formats, store))

    def plan(self, summary: InputSummary) -> ReadPlan:
        """The plan of reading some records, compiled and checked.

        Raises PBIO_REJECTED, PBIO_UNFILLED, PBIO_BAD_PROGRAM; PBIO_INCOMPATIBLE_TYPE, PBIO_AMBIGUOUS_NAME and
        PBIO_NAME_COLLISION for impossible columns; and what `bind_request` raises.
        """
        return self.plan_together([summary])[0]

    def plan_together(self, summaries: Sequence[InputSummary]) -> list[ReadPlan]:
        """A plan for each of several channel types, whose rows make one table. Raises what `plan` raises."""
        bound = [self._bind(summary) for summary in summaries]
        matched = [self._match(read) for read in bound]
        compiled = [self._compile(summary, matches) for summary, matches in zip(summaries, matched, strict=True)]
        self._checker.check(compiled, self.request.pushdown)
        return [self._prune(read) for read in compiled]

    def begin_query(self, pushdown: Pushdown | None) -> None:
        """Go on to another query, for whose doubts those of the earlier ones do not stand in."""
        if pushdown != self.request.pushdown:
            self._subjects.clear()
        self.push_down(pushdown)

    def push_down(self, pushdown: Pushdown | None) -> None:
        """Prune later plans to other columns and rows, since the batches of a stream may need different ones."""
        if pushdown != self.request.pushdown:
            self.request = replace(self.request, pushdown=pushdown)
            for plans in self._plans.values():
                plans.pruned = None

    # The stages

    def _bind(self, summary: InputSummary) -> BoundRead:
        """Learn the formats of an input, and look up the names in the request."""
        request, catalogue, channel = self.request, self.catalogue, summary.channel
        catalogue.add((*summary.described, *summary.earlier, *summary.formats))
        plans = self._plans.get(channel)
        if channel is None:
            bound = bind_request(request, catalogue, summary.formats, None, summary.earlier, summary.kept)
            plan = self._start_plan(bound, self._find_earlier_units(summary))
            if plans is None or not _has_same_routes(plans.whole, plan):
                plans = self._plans[None] = _KeptPlans(with_router(plan))
            return BoundRead(summary, plans.whole)

        # A channel stores all its formats, so none that comes later changes a route, and its type is bound once.
        if plans is None:
            own = catalogue.with_formats([channel, *self._given], channel=channel)
            bound = bind_request(request, own, [channel], channel)
            return BoundRead(summary, self._start_plan(bound, NO_UNITS))
        if plans.whole.formats != catalogue.formats:
            plans.whole = with_router(replace(plans.whole, formats=catalogue.formats))
        return BoundRead(summary, plans.whole)

    def _match(self, read: BoundRead) -> Matches:
        """Find the routes of the formats that have no converter yet."""
        plan = self._match_channel_type(read)
        new = [form for form in read.summary.formats if form.id not in plan.converters]
        return match_formats(plan, new) if new else Matches(plan, {})

    def _match_channel_type(self, read: BoundRead) -> ReadPlan:
        """The type of a channel settles the units of the columns, before any event does, and for later types too."""
        summary, plan = read
        if summary.channel is not None and summary.channel not in self._plans:
            plan = replace(plan, selection=replace(plan.selection, units=self._find_earlier_units(summary)))
            plan = settle_units(plan, [summary.channel])
            self._units = plan.selection.units
            self._plans[summary.channel] = _KeptPlans(plan)
        return plan

    def _compile(self, summary: InputSummary, matches: Matches) -> CompiledRead:
        """Make the converters of all columns, which decides reroutes and misfits for every query alike."""
        request, plans = self.request, self._plans[summary.channel]
        if matches.routes:
            is_refusing = request.on_reject == "fail"
            with drafting() if request.pushdown else nullcontext():  # Only the pruned plan will run.
                plans.whole = compile_matches(matches, summary.formats, summary.size, refuses_rejected=is_refusing)
            plans.is_draft |= request.pushdown is not None
            plans.pruned = None
            self._units = self._units.adding(plans.whole.selection.units.wanted)
        if summary.channel is None or not summary.awaits_events or request.on_unfilled == "ignore":
            return CompiledRead(summary, plans.whole)
        # The check counts the fields of the events to come as filled.
        if plans.awaited is None:
            plans.awaited = compile_matches(match_formats(plans.whole, [summary.channel]), [summary.channel])
        return CompiledRead(summary, plans.whole, plans.awaited)

    def _prune(self, read: CompiledRead) -> ReadPlan:
        """Make the plan that tasks get."""
        summary, plan, _ = read
        plans = self._plans[summary.channel]
        if self.request.pushdown is not None:
            plan = plans.pruned = plans.pruned or prune_plan(plan, self.request.pushdown, summary.size)
        elif plans.is_draft:
            plan = plans.whole = compile_again(plan, fused=is_fused(summary.size, plan.selection.data_schema)).plan
            plans.is_draft = False
        if summary.may_sweep and summary.size >= LEAST_SWEPT:
            plan = replace(plan, sweep=sweep_kernel())
        return select_formats(plan, summary.formats, is_plain=self.request.is_plain and summary.channel is None)

    def _find_earlier_units(self, summary: InputSummary) -> Units:
        return self._units if summary.units is None else summary.units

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
            subjects=self._subjects,
        )

    # Questions that need no converter

    def resolve(self, form: Format, channel: Format | None = None) -> RecordRoute | Rejection:
        """MaxMatch's answer for one format. Raises what `bind_request` and `Router.find_route` raise."""
        plan = self._match_channel_type(self._bind(InputSummary([form], channel=channel)))
        route = find_route(plan, form)
        if not isinstance(route, Rejection):
            warn_of_route(plan, route)
        return route

    def find_types(self, formats: Sequence[Format]) -> list[ReaderType]:
        """What the reader's types mean for the records of some formats. Raises what `bind_request` raises."""
        return bind_reader_types(self.request, self.catalogue, formats)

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
            stored = [form.record for form in formats]
            types = self.find_types(formats)
            records = (with_brought_nulls(type_.record, type_.inner_nulls, stored) for type_ in types)
            return merge(self._with_padded_nulls(record, formats) for record in records)
        bound = bind_request(self.request, self.catalogue, formats, None)
        bound = bound or BoundRequest(ends=find_entry_ends(self.request.wording, formats))
        return merge_formats(bound, formats, self.catalogue, is_needed, apart)

    def _with_padded_nulls(self, wanted: Record, formats: Sequence[Format]) -> Record:
        bound = bind_request(self.request, self.catalogue, formats, None) if list_fixed_arrays(wanted) else None
        planner = bound and make_planner(bound, self.catalogue)
        return with_padded_nulls(wanted, planner.history) if planner else wanted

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
        """The units that the columns have once some records have come."""
        plan = self._match_channel_type(self._bind(summary))
        has_any = any(has_units(form.record) for form in summary.formats)
        return (settle_units(plan, summary.formats) if has_any else plan).selection.units

    def find_references(self, summary: InputSummary, *, were_unbound: bool) -> dict[Path, str]:
        """For each column that some records have bound, the ID of a format of its version."""
        plan = self._match_channel_type(self._bind(summary))
        return find_references(find_router(plan), summary.formats, were_unbound=were_unbound)


def find_planned_route(plan: ReadPlan, form: Format) -> RecordRoute | Rejection:
    """MaxMatch's answer for one format in a plan that is made."""
    return find_route(plan, form)


def plan_in_task(
    plan: ReadPlan, form: Format, file: str, shared: SharedPlans | None
) -> tuple[ReadPlan, AnyConverter | Rejection, SharedPlans]:
    """Compile a format that planning has not seen, on an executor. Raises what `compile_converter` raises.

    Returns the plan with the units that the format adds, its converter, and what the next call can share with it.
    """
    selection = plan.selection
    is_count = plan.pushdown is not None and not len(plan.pushdown.schema)
    has_version = selection.request is not None and bool(selection.request.reader.types)
    is_earlier = has_version and any(form.id in prior_ids(known) for known in plan.formats)
    if selection.is_inferred and not (is_count or is_earlier):
        refuse_unplanned_columns(file, form, selection.reader_schema, selection.presentation, selection.aliases)
    with _in_task:
        shared = shared or share_plans(plan)
        matches = match_formats(plan, [form])
        converter = compile_converter(matches.plan, form, matches.routes[form], shared, fused=False)
        compiled = replace(matches.plan, converters={form.id: converter})
        check_splits(compiled, [form], selection.schema)
        check_meanings(compiled, [form], selection.schema)
        return matches.plan, converter, shared


def _has_same_routes(earlier: ReadPlan, plan: ReadPlan) -> bool:
    """Whether a new plan would compile the converters that an earlier one has."""
    requests = [
        each.selection.request and each.selection.request.with_reader(units=NO_UNITS) for each in (earlier, plan)
    ]
    has_same_units = earlier.selection.units.wanted == plan.selection.units.wanted
    return earlier.formats == plan.formats and requests[0] == requests[1] and has_same_units

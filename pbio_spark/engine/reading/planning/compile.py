"""The planner's steps: units, routes and converters are added to a plan, which is then pruned for a query."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from copy import copy
from dataclasses import replace
from itertools import chain
from typing import TYPE_CHECKING

import pyarrow as pa

import ecode
from morph import Problem, Rejection, Transform
from morph.effects import Computed
from morph.planning.scoring import NO_PROBLEMS
from morph.units import Units, has_units, record_to_paths
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.engine.columns import (
    Converter,
    RecordRoute,
    SharedPlans,
    split_columns,
    stored_predicate,
)
from pbio_spark.engine.pushdown.predicates import FALSE, TRUE, Predicate, conditions, rewritten
from pbio_spark.engine.pushdown.pruning import Pushdown, assuming, leaves, pruned
from pbio_spark.engine.reading.catalogue import order_versions
from pbio_spark.engine.reading.plan import Misfit, ReadPlan, rejection_to_error
from pbio_spark.engine.reading.planning.resolve import Router
from pbio_spark.engine.reading.prefilter import Prefilter, split_into_stages
from pbio_spark.engine.reading.request import BoundRequest
from pbio_spark.engine.reading.unsigned_check import find_unsigned_columns, wants_unsigned
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec
from pbio_spark.formats.arrow.metadata import nested_fields, schema_to_units

if TYPE_CHECKING:
    from pbio_spark.engine.columns import AnyConverter

MISFITS = ("PBIO_INCOMPATIBLE_TYPE", "PBIO_AMBIGUOUS_NAME")
"""The codes of errors that say that a format does not fit the columns."""

log = logging.getLogger("pbio_spark.columns")


def with_converters(
    plan: ReadPlan, coming: Iterable[Format], *, fused: bool, is_strict: bool = False, shared: SharedPlans | None = None
) -> ReadPlan:
    """A plan with the converters of more formats.

    Args:
        is_strict: whether a format that reaches no wanted type is an error, PBIO_REJECTED.

    Raises what `compile_converter` raises.
    """
    coming = list(coming)
    plan = with_units(plan, coming)
    converters, shared = dict(plan.converters), shared or plan_to_shared(plan)
    for form in coming:
        if form.id not in converters:
            converters[form.id] = found = compile_converter(plan, form, shared, fused=fused)
            if is_strict and isinstance(found, Rejection) and not isinstance(found, Misfit):
                raise rejection_to_error(found)
    return with_unsigned_columns(replace(plan, converters=converters), coming)


def with_unsigned_columns(plan: ReadPlan, formats: Iterable[Format]) -> ReadPlan:
    """A plan that knows which of the reader's unsigned fields some formats may overfill."""
    if plan.strict == "silent" or not wants_unsigned(plan.selection):
        return plan
    unsigned = dict(plan.unsigned)
    for format_ in formats:
        route = route_in_plan(plan, format_)
        if not isinstance(route, Rejection) and route.plan is not None:
            unsigned[format_.id] = tuple(find_unsigned_columns(plan.selection, route.plan))
    return replace(plan, unsigned=unsigned)


def with_pushdown(plan: ReadPlan, pushdown: Pushdown, *, fused: bool) -> ReadPlan:
    """A plan that decodes only what a query needs. Routes and units stay those of the reader's whole type.

    In a lenient mode all fields are decoded, since any of them may make a record bad.
    """
    whole, mode = plan.selection, plan.errors.mode
    data = whole.data_schema
    lenient = leaves(data) if mode != "FAILFAST" else ()
    schema = pruned(whole.schema, {*leaves(pushdown.needed(whole.schema)), *lenient})
    selection = replace(
        whole,
        schema=schema,
        unpruned=data,
        corrupt_column=whole.corrupt_column if whole.corrupt_column in schema.names else None,
        metadata_column=whole.metadata_column if whole.metadata_column in schema.names else None,
        partition_columns=tuple(name for name in whole.partition_columns if name in schema.names),
    )
    rejected = {id_: one for id_, one in plan.converters.items() if isinstance(one, Rejection)}
    formats = [one.format for one in plan.converters.values() if not isinstance(one, Rejection)]
    pruned_plan = replace(plan, selection=selection, pushdown=pushdown, converters=rejected)
    plan = with_converters(pruned_plan, formats, fused=fused, shared=plan_to_shared(plan))
    predicate = rewritten(pushdown.predicate, lambda one: one if one.path[0] in data.names else TRUE)
    # `pa.scalar` would import pandas, for which the first batch of each stream would wait.
    nulls = {one.path: pa.NA for one in conditions(predicate)}
    if predicate == TRUE or (mode == "PERMISSIVE" and assuming(predicate, nulls) != FALSE):
        return plan  # the row of a bad record, which has only nulls, may be wanted
    return _with_predicate(plan, formats, predicate, fused=fused)


def _with_predicate(plan: ReadPlan, formats: Iterable[Format], predicate: Predicate, *, fused: bool) -> ReadPlan:
    """A plan that skips blocks and records which cannot meet a predicate on fields of records."""
    spec, shared = plan.selection.columns, SharedPlans()
    tested, stages = _tested_columns(spec, predicate), split_into_stages(predicate, spec.schema)
    prefilters, stored = {}, {}
    for form in formats:
        route = route_in_plan(plan, form)
        if isinstance(route, Rejection) or isinstance(plan.converters[form.id], Rejection):
            continue
        stored[form.id] = stored_predicate(predicate, form, route, tested)
        if route.filter is None and route.transform is None:
            splits = ((stage, split_columns(form, route, _tested_columns(spec, stage[0]))) for stage in stages)
            prefilters[form.id] = tuple(
                Prefilter(part, shared.compiled(split.plan, fused=fused and is_ahead), is_ahead)
                for (part, is_ahead), split in splits
                if not split.computed
            )
    return replace(plan, prefilters=prefilters, stored=stored)


def _tested_columns(spec: ColumnSpec, predicate: Predicate) -> ColumnSpec:
    return replace(spec, schema=pruned(spec.schema, {condition.path for condition in conditions(predicate)}))


def with_units(plan: ReadPlan, coming: Iterable[Format]) -> ReadPlan:
    """A plan in which each column has one unit, which all formats must then reach.

    It is the unit that the reader states, else the one that the column had before, else that of the oldest format that
    fills it: transforms lead from newer formats to older ones. Raises what `find_route` raises.
    """
    plan, selection, request = with_router(plan), plan.selection, plan.selection.request
    columns = pa.schema([]) if request is not None and request.transform is not None else selection.reader_schema
    targets = [record for _, record in request.reader.types] if request is not None else []
    noted, stated = [form for form in coming if has_units(form.record)], schema_to_units(columns)
    if not (noted or selection.aliases or stated.wanted or selection.units.wanted or any(map(has_units, targets))):
        return plan
    paths = [path for path, _ in nested_fields(columns)]
    if request is not None and (request.filter or request.transform):
        paths += chain.from_iterable(map(record_to_paths, targets))
    units = Units(stated.wanted, tuple(selection.aliases.items()), is_complete=True)
    for target in targets:
        units = units.adopting(target, paths)
    plan = _in_units(plan, units.adding(one for one in selection.units.wanted if one[0] in paths))
    for form in order_versions((), noted, plan.formats, request.transforms if request is not None else ()):
        route = route_in_plan(plan, form)
        if not isinstance(route, Rejection):
            units = plan.selection.units
            bound = () if route.plan is None else route.plan.units
            units = units.adding(pair for pair in bound if pair[0] in paths)
            plan = _in_units(plan, units.adopting(route.reached or form.record, paths))
    return plan


def _in_units(plan: ReadPlan, units: Units) -> ReadPlan:
    selection = plan.selection
    request = selection.request
    if request is not None and request.reader.units != units:
        request = request.with_reader(units=units)
    return with_router(replace(plan, selection=replace(selection, units=units, request=request)))


def plan_to_shared(plan: ReadPlan) -> SharedPlans:
    """What the converters of a plan can share with others of the same selection."""
    converters = (converter for converter in plan.converters.values() if not isinstance(converter, Rejection))
    return SharedPlans({id(own.compiled): own.compiled for own in converters if own.compiled}.values())


def compile_converter(
    plan: ReadPlan, form: Format, shared: SharedPlans | None = None, *, fused: bool
) -> AnyConverter | Rejection:
    """The converter of a format, or why there is none. Raises what `find_route` and `route_to_converter` raise.

    Args:
        shared: what it can share with other converters of the plan.
    """
    try:
        return _compile_best_route(plan, form, shared or SharedPlans(), fused=fused)
    except PbioError as error:
        if plan.errors.mode == "FAILFAST" or error.code not in MISFITS:
            raise
        error.at(format=f"{form.name} ({form.id.hex()})")
        return Misfit(form.id.hex(), form.name, (), 0, (), error.reason, error=copy(error))


def _compile_best_route(plan: ReadPlan, form: Format, shared: SharedPlans, *, fused: bool) -> AnyConverter | Rejection:
    unusable: dict[Transform, Problem] = {}
    while True:
        route = choose_route(plan, form, unusable)
        if isinstance(route, Rejection):
            return route
        if conflict := plan.selection.units.conflict(route.reached or form.record):
            raise PbioError(
                "PBIO_INCOMPATIBLE_TYPE",
                f"a column cannot hold two units: {conflict}",
                format=f"{form.name} ({form.id.hex()})",
                field=path_to_text(conflict.path),
                hint="name the reader schema with readerFormat and give a transform that converts the unit; or read "
                "one version with formatId; or leave the column out",
            )
        try:
            return _route_to_converter(plan, form, route, shared, fused=fused)
        except ecode.NotCompilable as error:
            sources = () if route.plan is None else route.plan.foreign.values()
            running = (source.route or () for source in sources if isinstance(source.effect, Computed))
            last = next(reversed(max(running, key=len, default=route.hops)), None)
            if last is None or last in unusable or last.is_own:
                raise PbioError(
                    "PBIO_BAD_PROGRAM",
                    f"the route {route.text} cannot be compiled: {error.message}",
                    format=form.name,
                    hint="make the program smaller, or split what it does",
                ) from error
            problem = Problem("MORPH_BAD_TRANSFORM", f"it cannot be compiled: {error.message}", str(last))
            log.warning("%s %s: %s; taking the next best route", form.name, form.id.hex(), problem)
            unusable[last] = problem


def _route_to_converter(
    plan: ReadPlan, form: Format, route: RecordRoute, shared: SharedPlans, *, fused: bool
) -> AnyConverter:
    if route.filter is None and route.transform is None:
        columns = split_columns(form, route, plan.selection.columns)
        if not columns.computed:
            return Converter(form, shared.compiled(columns.plan, fused=fused), route.text, route.target)
    # Imported here: loading the compiler of programs takes longer than the rest of reading.
    from pbio_spark.engine.columns import route_to_converter

    return route_to_converter(form, route, plan.selection.columns, shared, fused=fused).sharing(shared)


def choose_route(
    plan: ReadPlan, form: Format, unusable: Mapping[Transform, Problem] = NO_PROBLEMS
) -> RecordRoute | Rejection:
    """`route_in_plan` for a route that records will take: its warnings are logged."""
    route = route_in_plan(plan, form, unusable)
    warn_once(plan, () if isinstance(route, Rejection) else route.warnings)
    return route


def warn_once(plan: ReadPlan, warnings: Iterable[str]) -> None:
    for warning in warnings:
        if warning not in plan.told:
            plan.told.add(warning)
            log.warning("%s", warning)


def route_in_plan(
    plan: ReadPlan, form: Format, unusable: Mapping[Transform, Problem] = NO_PROBLEMS
) -> RecordRoute | Rejection:
    """The best route of a format among the formats that a plan knows. Raises what `find_route` raises."""
    return RecordRoute() if plan.selection.request is None else find_router(plan).find_route(form, unusable)


def find_router(plan: ReadPlan) -> Router:
    """That of a plan, unless its request or its formats have changed since."""
    selection, router = plan.selection, plan.router
    if router is not None and router.request is selection.request and router.formats is plan.formats:
        return router
    return Router(selection.request or BoundRequest(), plan.formats, plan.store, selection.aliases, selection.defaults)


def with_router(plan: ReadPlan) -> ReadPlan:
    return plan if plan.selection.request is None else replace(plan, router=find_router(plan))

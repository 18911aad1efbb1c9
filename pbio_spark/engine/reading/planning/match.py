"""The stage *match*: each format gets its route to the reader's columns, or MaxMatch rejects it.

The `Router` finds the route of one format. A route depends on the units that the columns must have, so these are
settled first. A column has the first of these units:

1. The one that the reader states, in its schema or its type.
2. The one that the column had before, as in the earlier batches of a stream.
3. That of the oldest format that fills it, since written steps lead from newer formats to older ones.

So of two linked versions with `temp` in degF and then in degC, a reader who states no unit gets degF.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain

import pyarrow as pa

from morph import Problem, Rejection, Transform
from morph.planning.scoring import NO_PROBLEMS
from morph.units import Units, has_units, record_to_paths
from pbio_spark.engine.columns import RecordRoute
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.entry_hints import suggest_for_rejection
from pbio_spark.engine.reading.planning.router import Router
from pbio_spark.engine.reading.request import BoundRequest
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_to_units
from pbio_spark.formats.arrow.nesting import nested_fields
from pbio_spark.versioning.catalogue import order_versions


@dataclass(frozen=True, slots=True)
class Matches:
    """The route or the rejection of each of some formats, and the plan with the units that they have settled."""

    plan: ReadPlan
    routes: Mapping[Format, RecordRoute | Rejection]


def match_formats(plan: ReadPlan, formats: Sequence[Format]) -> Matches:
    """Raises what `Router.find_route` raises."""
    plan = settle_units(plan, formats)
    return Matches(plan, {form: _match_format(plan, form) for form in formats})


def _match_format(plan: ReadPlan, form: Format) -> RecordRoute | Rejection:
    """A rejection that fails the query suggests entries, if the reader has the option `transforms`."""
    route = find_route(plan, form)
    if isinstance(route, Rejection) and plan.wording.has_options:
        router = find_router(plan)
        if router.request.on_reject == "fail" and (planner := router.planner_for([form])):
            return replace(route, hint=suggest_for_rejection(route, planner, router.request))
    return route


def find_route(
    plan: ReadPlan, form: Format, unusable: Mapping[Transform, Problem] = NO_PROBLEMS
) -> RecordRoute | Rejection:
    """Return the route of one format in the plan's units. Its router searches once, unless steps are `unusable`."""
    return RecordRoute() if plan.selection.request is None else find_router(plan).find_route(form, unusable)


def settle_units(plan: ReadPlan, formats: Iterable[Format]) -> ReadPlan:
    """Give a unit to each column that some formats fill with one. Raises what `Router.find_route` raises."""
    plan = with_router(plan)
    selection = plan.selection
    request = selection.request or BoundRequest()
    columns = selection.reader_schema if request.transform is None else pa.schema([])
    wanted_types = [record for _, record in request.reader.types]
    formats_with_units = [form for form in formats if has_units(form.record)]
    stated = schema_to_units(columns).wanted
    earlier = selection.units.wanted
    if not (formats_with_units or selection.aliases or stated or earlier or any(map(has_units, wanted_types))):
        return plan

    paths = {path for path, _ in nested_fields(columns)}
    if request.filter or request.transform:  # These programs see all fields of the reader's type.
        paths.update(chain.from_iterable(map(record_to_paths, wanted_types)))
    units = Units(stated, tuple(selection.aliases.items()), is_complete=True)
    for wanted in wanted_types:
        units = units.adopting(wanted, paths)
    units = units.adding((path, unit) for path, unit in earlier if path in paths)
    plan = _with_units(plan, units)

    for form in order_versions((), formats_with_units, plan.formats, request.transforms):
        route = find_route(plan, form)
        if isinstance(route, Rejection):
            continue
        if route.plan is not None:
            units = units.adding((path, unit) for path, unit in route.plan.units if path in paths)
        units = units.adopting(route.reached or form.record, paths)
        plan = _with_units(plan, units)
    return plan


def _with_units(plan: ReadPlan, units: Units) -> ReadPlan:
    """Other units make another request, and with it a new router."""
    request = plan.selection.request
    if request is not None and request.reader.units != units:
        request = request.with_reader(units=units)
    return with_router(replace(plan, selection=replace(plan.selection, units=units, request=request)))


def find_router(plan: ReadPlan) -> Router:
    """Return the plan's router, or a new one if the plan's request or its formats have changed."""
    selection, router = plan.selection, plan.router
    if router is not None and router.request is selection.request and router.formats is plan.formats:
        return router
    return Router(selection.request or BoundRequest(), plan.formats, plan.store, selection.aliases, selection.defaults)


def with_router(plan: ReadPlan) -> ReadPlan:
    """Return the plan with a router that is up to date, which then keeps the routes."""
    if plan.selection.request is None:
        return plan
    router = find_router(plan)
    return plan if router is plan.router else replace(plan, router=router)

"""The stage *compile*: the route of each format becomes a converter, which tasks run.

Columns that are copied or scaled are decoded directly. Only the others need the machine code of their steps.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING

import pyarrow as pa

import ecode
from ecode.support.remedies import Remedies, Remedy
from morph import Problem, Rejection, Transform
from morph.effects import Computed
from morph.units import Path
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.engine.columns import Converter, RecordRoute, SharedPlans, schema_to_symbols, split_columns
from pbio_spark.engine.reading.plan import Misfit, ReadPlan, rejection_to_error
from pbio_spark.engine.reading.planning.match import Matches, find_route
from pbio_spark.engine.reading.request import Selection
from pbio_spark.formats import Format

if TYPE_CHECKING:
    from pbio_spark.engine.columns import AnyConverter

FUSED, FUSED_COLUMN = 1 << 30, 32 << 20
"""The least bytes of records, and per column, for which fused converters are compiled if not cached. Measured: one
takes 0.015 s per field to compile, for which the query waits, and then saves 0.1 s per GB (of strings and arrays) to 1
s per GB (of numbers)."""

MISFITS = ("PBIO_INCOMPATIBLE_TYPE", "PBIO_AMBIGUOUS_NAME")
"""The codes of errors that say that a format does not fit the columns."""

log = logging.getLogger("pbio_spark.columns")


def compile_matches(
    matches: Matches, read: Sequence[Format], size: int = 0, *, refuses_rejected: bool = False
) -> ReadPlan:
    """Return the plan with the converters of formats that are new to it.

    Args:
        read: all formats of the input, which together name the values of enumerations.
        size: the bytes of records that the converters will decode.
        refuses_rejected: whether a format that reaches no wanted type is an error, PBIO_REJECTED.

    Raises PBIO_NAME_COLLISION, and what `compile_converter` raises.
    """
    selection = matches.plan.selection
    for form in matches.routes:
        _check_collision(form, selection)
    wanted_types = [record for _, record in selection.request.reader.types] if selection.request else []
    types = [form.record for form in read] + wanted_types
    symbols = {**selection.symbols, **schema_to_symbols(selection.data_schema, types, selection.aliases)}
    plan = replace(matches.plan, selection=replace(selection, symbols=symbols))
    fused = is_fused(size, selection.data_schema)
    return add_converters(
        Matches(plan, matches.routes), share_plans(plan), fused=fused, refuses_rejected=refuses_rejected
    )


def add_converters(matches: Matches, shared: SharedPlans, *, fused: bool, refuses_rejected: bool = False) -> ReadPlan:
    """Compile each route for the plan's columns as they are. Raises PBIO_REJECTED and as `compile_converter`."""
    converters = dict(matches.plan.converters)
    for form, route in matches.routes.items():
        if form.id not in converters:
            converters[form.id] = converter = compile_converter(matches.plan, form, route, shared, fused=fused)
            if refuses_rejected and isinstance(converter, Rejection) and not isinstance(converter, Misfit):
                raise rejection_to_error(converter)
    return replace(matches.plan, converters=converters)


def compile_again(plan: ReadPlan, *, fused: bool) -> Matches:
    """Return a plan with new converters for its present columns, and their routes. Rejections and misfits stay."""
    rejected = {id_: one for id_, one in plan.converters.items() if isinstance(one, Rejection)}
    formats = [one.format for one in plan.converters.values() if not isinstance(one, Rejection)]
    routes = {form: find_route(plan, form) for form in formats}  # The router has kept them.
    compiled = add_converters(Matches(replace(plan, converters=rejected), routes), share_plans(plan), fused=fused)
    return Matches(compiled, routes)


def is_fused(size: int, columns: pa.Schema) -> bool:
    """Whether so many bytes of records pay for the compilation of fused converters."""
    return size >= max(FUSED, FUSED_COLUMN * len(columns))


def share_plans(plan: ReadPlan) -> SharedPlans:
    """What the converters of a plan can share with others of the same selection."""
    converters = (converter for converter in plan.converters.values() if not isinstance(converter, Rejection))
    return SharedPlans({id(own.compiled): own.compiled for own in converters if own.compiled}.values())


def compile_converter(
    plan: ReadPlan, form: Format, route: RecordRoute | Rejection, shared: SharedPlans, *, fused: bool
) -> AnyConverter | Rejection:
    """Return the converter of a format, or why there is none.

    Args:
        shared: what it can share with other converters of the plan.

    Raises PBIO_INCOMPATIBLE_TYPE and PBIO_AMBIGUOUS_NAME unless the mode is lenient; PBIO_BAD_PROGRAM.
    """
    try:
        return _compile_or_reroute(plan, form, route, shared, fused=fused)
    except PbioError as error:
        if plan.errors.mode == "FAILFAST" or error.code not in MISFITS:
            raise
        error.at(format=f"{form.name} ({form.id.hex()})")
        return Misfit(form.id.hex(), form.name, (), 0, (), error.reason, error=copy(error))


def _compile_or_reroute(
    plan: ReadPlan, form: Format, route: RecordRoute | Rejection, shared: SharedPlans, *, fused: bool
) -> AnyConverter | Rejection:
    """Only the compiler can tell that a stored step is too large. The format is then matched again without it."""
    unusable: dict[Transform, Problem] = {}
    while not isinstance(route, Rejection):
        warn_of_route(plan, route)
        if conflict := plan.selection.units.conflict(route.reached or form.record):
            raise PbioError(
                "PBIO_INCOMPATIBLE_TYPE",
                f"a column cannot hold two units: {conflict}",
                format=f"{form.name} ({form.id.hex()})",
                field=path_to_text(conflict.path),
                hint=Remedies(
                    Remedy("name the reader schema with {readerFormat} and give a transform that converts the unit"),
                    Remedy("read one version with {formatId}"),
                    "leave the column out",
                    by="; or ",
                ),
            )
        try:
            return _route_to_converter(plan, form, route, shared, fused=fused)
        except ecode.NotCompilable as error:
            sources = () if route.plan is None else route.plan.foreign.values()
            running = (source.route or () for source in sources if isinstance(source.effect, Computed))
            last = next(reversed(max(running, key=len, default=route.hops)), None)
            too_large = PbioError(
                "PBIO_BAD_PROGRAM",
                f"the route {route.text} cannot be compiled: {error.message}",
                format=form.name,
                hint=Remedies(
                    "make the program smaller, or split what it does",
                    Remedy("select fewer columns, or name the record's own version with {readerFormat}"),
                    by="; or ",
                ),
            )
            if last is None or last in unusable or last.is_own:
                raise too_large from error
            problem = Problem("MORPH_BAD_TRANSFORM", f"it cannot be compiled: {error.message}", str(last))
            unusable[last] = problem
            other = find_route(plan, form, unusable)
            loses_values = not isinstance(other, Rejection) and _list_filled(plan, route) - _list_filled(plan, other)
            if loses_values and plan.wording.on_unfilled not in ("warn", "ignore"):
                raise too_large from error
            log.warning("%s %s: %s; taking the next best route", form.name, form.id.hex(), problem)
            route = other
    return route


def _list_filled(plan: ReadPlan, route: RecordRoute) -> set[Path]:
    """List the fields to which a route gives values, among those that the query may use."""
    if route.plan is None:
        return set()
    names = {name.lower() for name in (*plan.selection.data_schema.names, *plan.selection.aliases.values())}
    filled = route.plan.sources.keys() - route.plan.unwritten.keys()
    return {path for path in filled if route.filter or route.transform or path[0].lower() in names}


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


def warn_of_route(plan: ReadPlan, route: RecordRoute) -> None:
    """Log the warnings of a route that records will take, each once for the plan's query."""
    for code, warning in route.warnings:
        if warning not in plan.told:
            plan.told.add(warning)
            log.warning("%s", warning, extra={"code": code})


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
                hint=Remedies(
                    Remedy('rename the field with the option {fieldAliases}, {{"other name": "{}"}}', field.name),
                    Remedy("rename the column with {metadataColumn} or {columnNameOfCorruptRecord}"),
                    "rename the folders of the files",
                    by="; or ",
                ),
            )

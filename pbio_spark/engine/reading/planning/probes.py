"""Compiles the probes of a format for the columns of a query, and words the doubt that each of their marks means."""

from __future__ import annotations

import logging
from collections.abc import Collection
from functools import partial
from typing import TYPE_CHECKING

import ecode
from ecode.support.escaping import printable
from ecode.support.remedies import Remedy
from morph import MorphError
from morph.chains.marking import ValueChange
from morph.chains.probes import ColumnUse, ProbeMark, list_computed, plan_probes
from morph.planning.columns import fold
from morph.planning.format_plan import FormatPlan
from morph.units import Path, overlaps, path_to_column
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.columns import RecordRoute
from pbio_spark.engine.pushdown.pruning import leaves
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.match import find_router
from pbio_spark.formats import Format

if TYPE_CHECKING:
    from pbio_spark.engine.columns import Probe

log = logging.getLogger("pbio_spark.source")

_READ_AS_SENT = "read the records as their sender's version"


def compile_probes(plan: ReadPlan, format_: Format, route: RecordRoute) -> tuple[Probe, ...]:
    """Return the probes for the records of a format that take a route."""
    planner = find_router(plan).planner_for([format_])
    if planner is None or route.plan is None:
        return ()
    probes = []
    try:
        for planned in plan_probes(route, planner.history.graph, partial(_list_uses, plan, route, route.plan)):
            from pbio_spark.engine.columns import compile_probe  # It loads the compiler of E-code.

            doubts = {name: _mark_to_doubt(mark, route.plan) for name, mark in planned.marks.items()}
            codec = plan.selection.presentation.codec
            probes.append(compile_probe(format_, planned.steps, doubts, codec, is_tested=planned.is_tested))
    except MorphError, ecode.NotCompilable:
        reason = f"the steps of {format_.name} ({format_.id.hex()}) may change values, and are too large to check"
        log.warning("%s; %s, or select fewer columns", printable(reason), _READ_AS_SENT)
    return tuple(probes)


def _list_uses(plan: ReadPlan, route: RecordRoute, sources: FormatPlan) -> dict[Path, ColumnUse]:
    """Find the fields at the end of a route that the query shows or tests."""
    selection, request = plan.selection, plan.selection.request
    assert request is not None
    programs = f"{request.filter or ''} {request.transform or ''}"
    needed = selection.data_schema if plan.pushdown is None else plan.pushdown.needed(selection.schema)
    shown = _with_aliases(plan, () if request.transform else list(leaves(needed)))
    tested = _with_aliases(plan, () if request.transform or plan.pushdown is None else plan.pushdown.tested)
    mentioned = [tuple(column.split(".")) for column in selection.aliases if is_mentioned(programs, column)]
    tested |= _with_aliases(plan, mentioned)
    defaulted = _with_aliases(plan, [tuple(column.split(".")) for column in selection.defaults if route.seen])
    names = frozenset() if request.has_class_defaults else frozenset({ValueChange.NAME_TO_DEFAULT})
    uses = {}
    for field in list_computed(sources):
        column = fold(path_to_column(sources.reached, field))
        is_tested = overlaps(column, tested) or all(is_mentioned(programs, name) for name in (field[0], field[-1]))
        if is_tested or overlaps(column, shown):
            uses[field] = ColumnUse(is_tested, names | {ValueChange.LARGE_TO_DEFAULT} if column in defaulted else names)
    return uses


def _with_aliases(plan: ReadPlan, columns: Collection[Path]) -> set[Path]:
    """Return the paths, in lower case, of some columns and of the fields that they are other names for."""
    aliases = plan.selection.aliases
    stored = (
        tuple(aliases.get(".".join(column[: depth + 1]), name) for depth, name in enumerate(column))
        for column in columns
    )
    return {fold(path) for path in (*columns, *stored)}


def _mark_to_doubt(mark: ProbeMark, sources: FormatPlan) -> Doubt:
    column = ".".join(path_to_column(sources.reached, mark.column))
    site, step = mark.site, f"the {mark.step}"
    too_large = f"{step} meets a float that is too large for the decimal {column!r}"
    match site.change:
        case ValueChange.WRAPPED:
            reason = f"{step} changes the column {column!r}: it assigns {site.target} a value beyond that range"
            hint = f"{_READ_AS_SENT}; or let the program limit the value, or cast it to that type if it may wrap"
            return Doubt(DoubtKind.VALUE_WRAPPED, reason, hint, column)
        case ValueChange.RENUMBERED:
            assert site.copy is not None
            kind = DoubtKind.ENUMERATION_RENUMBERED if site.copy.numbers else DoubtKind.NUMBER_RESCALED
            written = site.copy.reverse() if mark.is_derived else site.copy
            hint = f"{_READ_AS_SENT}; or correct the step, also by an entry with `from` and `to`: {written.hint}"
            return Doubt(kind, f"{step} changes the column {column!r}: {site.copy.reason}", hint, column)
        case ValueChange.NAME_TO_DEFAULT:
            reason = f"the column {column!r} has the default of the reader's class for a name that the class lacks"
            hint = "add the sender's names to the class; or give the type as JSON, in which a `default` orders this"
            return Doubt(DoubtKind.NAME_TO_DEFAULT, reason, hint, column)
        case ValueChange.LARGE_TO_DEFAULT:
            hint = Remedy("read the older version; or order that default with the option {defaults}")
            return Doubt(
                DoubtKind.LARGE_FLOAT_TO_DEFAULT, f"{too_large}, and gives the default in its place", hint, column
            )
        case ValueChange.LARGE_TO_NULL:
            hint = "read the older version to see those floats"
            return Doubt(DoubtKind.FLOAT_TO_NULL, f"{too_large}, and gives null in its place", hint, column)
        case ValueChange.NAN_TO_NULL:
            reason = f"{step} meets NaN, and gives the decimal {column!r} null in its place"
            return Doubt(DoubtKind.FLOAT_TO_NULL, reason, "read the older version to see those floats", column)

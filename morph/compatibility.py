"""`compatibility`: what readers of one format lose of records of another, by the plan that a read runs.

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import Transform
>>> types = {"v1": record("r", [Field("a", INT32), Field("b", INT32)]), "v2": record("r", [Field("c", INT32)])}
>>> found = compatibility("v1", "v2", TransformGraph(types, [Transform("v2", "v1", "{ old.a = new.c; }")]))
>>> print(*found.changes)
b: unwritten; the transform gives it no value
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from ecode.types import CHAR, Basic, Field, Record, references
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, Linear, effect_at, effect_to_assignment, unwritten_paths
from morph.errors import Problem
from morph.evolution.changes import NO_RENAMES, TOO_WIDE, ChangeKind, FieldChange, field_changes, value_changes
from morph.evolution.renames import known_renames
from morph.field_map import can_fill
from morph.history import History
from morph.linear import narrowest
from morph.planning.format_plan import ColumnSource, FormatPlan
from morph.planning.planner import Decision, FormatPlanner
from morph.planning.reader import ReaderSpec
from morph.refusals import MISFIT, NOT_NULLABLE, RESULT_MISFIT, declare_types, list_refusals
from morph.resolution import Rejection, Resolution
from morph.suspects.renumbered import list_stopping_names
from morph.transforms import Key, Route, TransformGraph, list_hops
from morph.units import Path, field_at, record_to_fields, record_to_leaves, units_match


@dataclass(frozen=True, slots=True)
class Compatibility:
    """
    Attributes:
        route: the transforms that records go through.
        changes: those that remain after them.
        rejection: why old readers get no records at all; empty if they do.
        problems: of transforms that were not used.
        answer: of MaxMatch, with the default policy.
    """

    route: Route
    changes: tuple[FieldChange, ...]
    rejection: str
    problems: tuple[Problem, ...]
    answer: Resolution | Rejection


def compatibility(old: Key, new: Key, graph: TransformGraph) -> Compatibility:
    """Raises MORPH_UNKNOWN_FORMAT, MORPH_TOO_COMPLEX."""
    return next(compatibilities(old, [new], History(graph)))


def compatibilities(old: Key, news: Iterable[Key], history: History) -> Iterator[Compatibility]:
    """`compatibility` for each of many formats; no comparison is made twice."""
    reader = ReaderSpec(((old, history.graph.known(old)),), ((old, old),), chosen=(old,))
    planner = FormatPlanner(history, reader)
    return (_compatibility(old, planner.plan(new), history) for new in news)


def _compatibility(old: Key, decision: Decision, history: History) -> Compatibility:
    graph = history.graph
    plan, _, problems, answer, _ = decision
    assert answer is not None
    wanted, last = graph.known(old), plan.route[-1].target if plan.route else answer.incoming
    renames = NO_RENAMES if plan.route else known_renames(graph, old, last)
    changes = [*field_changes(wanted, plan.reached, renames), *_of_plan(plan, wanted, history)]
    rejection = answer.reason if isinstance(answer, Rejection) else ""
    if not answer.considered:
        rejection = f"the record is called {plan.record.name}, not {wanted.name}"
    return Compatibility(plan.steps, tuple(changes), rejection, problems, answer)


def _of_plan(plan: FormatPlan, wanted: Record, history: History) -> Iterator[FieldChange]:
    """The fields that transforms never write, may refuse, copy unconverted, or pass through too narrow a type."""
    empty = (
        unwritten_paths(plan.end.effects, plan.reached)
        if plan.end
        else [p for p in plan.foreign if p in plan.unwritten]
    )
    for path in empty:
        if (field := field_at(wanted, path)) is not None:
            yield FieldChange(ChangeKind.UNWRITTEN, path, field, None, "the transform gives it no value")
    for path, source in plan.foreign.items():
        if (old := field_at(wanted, path)) is not None and source.number is None:
            column = path, source, old, plan.record
            changes = list(_of_source(*column, history.graph)) or list(_of_refusals(*column, history.graph))
            yield from changes or list(_of_names(*column, history.graph)) or _of_original(*column, history)


def _of_source(
    path: Path, source: ColumnSource, old: Field, stored: Record, graph: TransformGraph
) -> Iterator[FieldChange]:
    if (assigned := effect_to_assignment(source.effect)) is not None:
        if (new := field_at(stored, assigned.source)) is not None:
            yield from _of_assignment(path, assigned, old, new)
    elif isinstance(source.effect, Computed) and not any(references(old.type)):
        for operand in _operands(source.route or (), path, graph):
            if (narrow := narrowest(operand.operations)) and (new := field_at(stored, operand.source)):
                yield _passed_through(path, narrow, old, new)
                break


def _of_refusals(
    path: Path, source: ColumnSource, old: Field, stored: Record, graph: TransformGraph
) -> Iterator[FieldChange]:
    """The first generated check on the way to a field that makes a bad record of some values."""
    new, needed = field_at(stored, min(source.effect.sources, default=())), {path}
    if new is None or not isinstance(source.effect, Computed):
        return
    is_in_array = any(
        shape(record_to_fields(source.reference or stored)[path[: n + 1]].type).dims for n in range(len(path))
    )
    is_copy = source.effect.exact and can_fill(new, old)
    for hop in reversed(source.route or ()):
        code = declare_types(graph.program(hop).source, graph.known(hop.target))
        for reason in (reason for own in sorted(needed) for reason in list_refusals(code, own)):
            # Nulls pass outside arrays, and the ranges of a copy and the names of an enumeration are known.
            is_known = reason.endswith(MISFIT) and (is_copy or _has_symbols(old, new))
            is_known |= reason.endswith(RESULT_MISFIT)  # the user's own arithmetic is not judged
            if is_in_array if reason.endswith(NOT_NULLABLE) else not is_known:
                yield FieldChange(ChangeKind.RETYPED, path, old, new, f"{TOO_WIDE}: {reason}")
                return
        needed = {read for own in needed for read in effect_at(graph.effects((hop,)), own).sources}


def _of_names(
    path: Path, source: ColumnSource, old: Field, stored: Record, graph: TransformGraph
) -> Iterator[FieldChange]:
    """The names of an enumeration for which the transforms give an old one no name."""
    programs = [graph.program(hop) for step in source.route or () for hop in list_hops(step) if old.notes.symbols]
    for origin in sorted(source.effect.sources & record_to_leaves(stored).keys()) if programs else ():
        new = record_to_leaves(stored)[origin]
        if new.notes.symbols and (names := list_stopping_names(programs, origin, source.field or path)):
            loss = f"the transform gives {', '.join(names)} no old name, so such a record stops old readers"
            yield FieldChange(ChangeKind.RETYPED, path, old, new, loss)


def _of_original(
    path: Path, source: ColumnSource, old: Field, stored: Record, history: History
) -> Iterator[FieldChange]:
    """What a change of type loses, if it takes more than an assignment, as between decimals or to characters."""
    origin = history.meanings.along(source.route).find_original(path, source.effect.sources) if source.route else None
    if origin and (new := field_at(stored, origin)) and units_match(old.notes.units, new.notes.units):
        yield from (change for change in value_changes(path, old, new) if change.loss == TOO_WIDE)
        have, want = shape(new.type), shape(old.type)
        if have.dims != want.dims and all((*have.dims, *want.dims)) and CHAR not in (have.core, want.core):
            yield FieldChange(ChangeKind.RETYPED, path, old, new, "the transform cuts or pads the array")


def _has_symbols(old: Field, new: Field) -> bool:
    return bool(new.notes.symbols) and (
        not old.notes.symbols or dict(new.notes.symbols).keys() <= dict(old.notes.symbols).keys()
    )


def _operands(route: Route, path: Path, graph: TransformGraph) -> Iterator[Copy | Linear]:
    """How the earlier transforms of a route assign the values from which later ones compute a field."""
    needed = {path}
    for last in range(len(route) - 1, 0, -1):
        step, before = graph.effects(route[last : last + 1]), graph.effects(route[:last])
        sources, needed = {source for own in needed for source in effect_at(step, own).sources}, set()
        for source in sorted(sources):
            if (assigned := effect_to_assignment(effect_at(before, source))) is None:
                needed.add(source)
            else:
                yield assigned


def _of_assignment(path: Path, assigned: Copy | Linear, old: Field, new: Field) -> Iterator[FieldChange]:
    changes = list(value_changes(path, old, new)) if isinstance(assigned, Copy) else []
    for change in changes:
        if change.loss == TOO_WIDE or (change.loss and change.kind is ChangeKind.UNIT):
            yield replace(change, loss=f"{change.loss}: the transform only copies it")
    narrow = narrowest(assigned.operations[:-1])
    is_reported = any(change.loss == TOO_WIDE for change in changes)
    # Scaling is taken to make values fit the reader's type, but not a narrower one on the way to it.
    if narrow is not None and not is_reported and narrow != assigned.operations[-1].type:
        yield _passed_through(path, narrow, old, new)


def _passed_through(path: Path, narrow: Basic, old: Field, new: Field) -> FieldChange:
    loss = f"{TOO_WIDE}: a transform passes it through {narrow}"
    return FieldChange(ChangeKind.RETYPED, path, replace(old, type=narrow), new, loss)

"""Finds the columns whose fixed arrays a step pads with zeros, or cuts although nobody has named them.

A step copies the elements that both of its types have room for. So `int16[2]` with 3600 and 3610 becomes an `int16[3]`
whose last element is 0, which looks like a measurement. Floats get NaN and nullable elements null, which do not.

A stored program spells out what it cuts, so only an entry of `transforms` can cut an array in passing.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from ecode import Mode
from ecode.support.remedies import Remedies, Remedy
from ecode.types import CHAR, Array, Basic, Field, Kind, Pointer
from morph.analysis.slots import list_prefixes
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, effect_at, effect_to_assignment, parameter_type
from morph.errors import MorphError
from morph.evolution.suggest import is_valid
from morph.transforms import WAYPOINT, Route, TransformGraph, list_hops
from morph.twins import has_null_elements
from morph.units import Path, field_at, record_to_fields
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.doubts.entries import route_to_changes
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.doubts.steps import as_written, spell_entry, with_other_entries
from pbio_spark.engine.reading.names import is_mentioned

_MOST_LISTED = 32
"""How many elements a hint spells out."""


class _Resize(NamedTuple):
    """A step that copies a fixed array to one of another length.

    Attributes:
        step: its hops, of which a link has several.
        source, target: the paths of the array before the step and after it.
        gets_zeros: whether an element that the source lacks is zero, and neither null nor NaN.
        is_copy: whether the other elements keep their numbers.
    """

    step: Route
    source: Path
    target: Path
    length: int
    capacity: int
    gets_zeros: bool
    is_copy: bool


def find_array_doubts(query: ReadQuery) -> Iterator[Doubt]:
    for form in query.formats:
        for column, source in query.planner.plan(form.id.hex()).plan.sources.items():
            if source.route and isinstance(source.effect, Computed) and source.effect.assigned and query.needs(column):
                with suppress(MorphError):  # a route that needs the program reports it
                    yield from _check_column(query, source.route, column, source.field or column)


def _check_column(query: ReadQuery, route: Route, column: Path, field: Path) -> Iterator[Doubt]:
    for depth in range(1, len(field) + 1):
        resizes = list(_trace_back(query.planner.history.graph, route, field, depth))
        if not resizes:
            continue
        # Only as many elements arrive as the shortest array on the way holds.
        shortest = min(min(resize.length, resize.capacity) for resize in resizes)
        paddings = (one for one in resizes if one.gets_zeros and one.length < min(one.capacity, resizes[0].capacity))
        cuts = (one for one in resizes if one.capacity == shortest < min(one.length, resizes[-1].length))
        unnamed = (cut for cut in cuts if cut.step[0].is_own and not _is_named(query, cut))
        if resize := next(paddings, None) or next(unnamed, None):
            yield _to_doubt(query, ".".join(column[:depth]), resize)


def _trace_back(graph: TransformGraph, route: Route, field: Path, depth: int) -> Iterator[_Resize]:
    """The steps, from the last to the first, that resize the array at some depth of the path of a field."""
    for step in reversed(list(_split_steps(route))):
        assigned = effect_to_assignment(effect_at(graph.effects(step), field))
        if assigned is None:
            return
        # The array keeps its distance from the field, also if it moves into a structure.
        source_depth = depth + len(assigned.source) - len(field)
        source, target = assigned.source[: max(source_depth, 0)], field[:depth]
        before = field_at(graph.known(step[0].source), source) if source else None
        after = field_at(parameter_type(graph.program(step[-1]), Mode.OUT), target)
        if before is None or after is None:
            return
        match shape(before.type).dims, shape(after.type).dims:
            case [int(length)], [int(capacity)] if length != capacity and shape(after.type).core != CHAR:
                yield _Resize(step, source, target, length, capacity, _gets_zeros(after), isinstance(assigned, Copy))
        field, depth = assigned.source, source_depth


def _split_steps(route: Route) -> Iterator[Route]:
    """The runs of hops that lead from one version to the next."""
    step: Route = ()
    for hop in (hop for transform in route for hop in list_hops(transform)):
        step += (hop,)
        if not hop.target.startswith(WAYPOINT):
            yield step
            step = ()


def _gets_zeros(array: Field) -> bool:
    type_ = array.type.target if isinstance(array.type, Pointer) else array.type
    element = type_.element if isinstance(type_, Array) else type_
    has_blank = isinstance(element, Basic) and element.kind in (Kind.FLOAT, Kind.STRING)
    return not (has_blank or isinstance(element, Pointer) or has_null_elements(array))


def _is_named(query: ReadQuery, cut: _Resize) -> bool:
    """Whether an entry of `transforms` mentions an array."""
    texts = (
        json.dumps([one.changes, one.upgrade, one.ecode], ensure_ascii=False) for one in query.plan.wording.transforms
    )
    return any(is_mentioned(text, path[-1]) for text in texts for path in (cut.source, cut.target))


def _to_doubt(query: ReadQuery, column: str, resize: _Resize) -> Doubt:
    source, target = ".".join(resize.source), ".".join(resize.target)
    labels = query.label(resize.step[0].source), query.label(resize.step[-1].target)
    is_padded = resize.length < resize.capacity
    reason = (
        f"the step from {labels[0]} to {labels[1]} {'pads' if is_padded else 'cuts'} the array {column!r} from "
        f"{resize.length} to {resize.capacity} elements{' with zeros' if is_padded else ', and no entry names it'}"
    )
    if not is_padded:
        hint: str = Remedies(
            with_other_entries(query, Remedy("to cut it, give {transforms}={}", _spell_fill(query, resize, source))),
            f"read it as {labels[0]}",
            by="; or ",
        )
        return Doubt(DoubtKind.ARRAY_CUT, reason, hint, column, labels)
    if query.plan.wording.has_options:
        remedy: str = Remedy("give {transforms}={}", _spell_fill(query, resize, None))
    else:
        remedy = f"let its sender give pbio.evolve {_to_argument(resize)}={ {target: None}!r}"
    hint = Remedy("to leave the array null in these records, {}", remedy)
    if elements := _spell_elements(query, resize):
        hint = Remedy('{}; or, to keep its elements and mark the others, write "{}" as its value there', hint, elements)
    nullable = "give the longer array nullable elements, as in '(*int16)[3]'"
    hint = Remedies(with_other_entries(query, hint), nullable, by="; or ")
    return Doubt(DoubtKind.ARRAY_PADDED, reason, hint, column, labels)


def _spell_elements(query: ReadQuery, resize: _Resize) -> str:
    """A list that pads with -1; empty unless the array is short, has plain signed numbers and lies in no other."""
    after = record_to_fields(query.planner.history.graph.known(resize.step[-1].target))
    core, notes = shape(after[resize.target].type).core, after[resize.target].notes
    is_plain = isinstance(core, Basic) and core.kind is Kind.INTEGER and not (notes.logical or notes.symbols)
    is_nested = any(shape(after[path].type).dims for path in list_prefixes(resize.target[:-1]))
    if not is_plain or is_nested or not resize.is_copy or resize.capacity > _MOST_LISTED:
        return ""
    kept = [f"{'.'.join(resize.source)}[{index}]" for index in range(resize.length)]
    return "{" + ", ".join(kept + ["-1"] * (resize.capacity - resize.length)) + "}"


def _to_argument(resize: _Resize) -> str:
    """The argument of `evolve` that says how a step fills the array."""
    return "upgrade" if resize.step[0].is_derived else "changes"


def _spell_fill(query: ReadQuery, resize: _Resize, fill: str | None) -> str:
    """The entry of `transforms` that does what a step does, and fills the array by an expression."""
    steps = as_written(resize.step)
    graph = query.planner.history.graph
    changes = route_to_changes(graph, steps)
    upgrade = dict(steps[0].upgrade) if len(steps) == 1 else {}
    old, new = graph.known(steps[-1].target), graph.known(steps[0].source)
    # A step may imply a copy back that has no conversion, as from numbers to characters. An entry must not state it.
    for name in [name for name, text in upgrade.items() if text == name]:
        if is_valid(old, new, changes) and not is_valid(old, new, changes, {name: name}):
            del upgrade[name]
    arguments = {"changes": changes, "upgrade": upgrade}
    arguments[_to_argument(resize)][".".join(resize.target)] = fill
    return spell_entry(query, steps, arguments if upgrade else {"changes": arguments["changes"]})

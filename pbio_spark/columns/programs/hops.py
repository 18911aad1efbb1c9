"""The transforms of a route as they run: only the statements that some fields need, and the nulls that they pass on.

E-code reads a null as zero. A field that is copied from one, or computed from one that its transform does not expect,
is null again to the programs after it and in the table (docs/decisions/nulls.md).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction

import ecode
from ecode.in_a_row import Absences
from ecode.typed import CopyRecord, FieldOf, Parameter, walk
from ecode.types import UINT8, Default, Field, Notes, Pointer, Record, Struct, Type
from morph.analysis.slots import list_fields
from morph.comparison.convertible import DECIMAL
from morph.effects import (
    Effects,
    Unwritten,
    compose_effects,
    list_changed,
    parameter_type,
    programs_to_effects,
)
from morph.shortform.numbers import notes_to_scale
from morph.shortform.recover import rewrite_for_twins
from morph.units import Path, record_to_fields, record_to_leaves
from pbio_spark.columns.programs.absences import HopInput, NullPassage
from pbio_spark.columns.programs.conform import conform
from pbio_spark.columns.programs.renumbering import renumber
from pbio_spark.columns.programs.route import RecordRoute
from pbio_spark.formats.arrow.names import Names, struct_to_counts


@dataclass(frozen=True, slots=True)
class Hop:
    """A program in a row.

    Attributes:
        name: for error messages.
        absences: the fields of its output that are null where an earlier field is.
    """

    name: str
    program: ecode.Program
    absences: Absences


def route_to_hops(record: Record, route: RecordRoute, fields: Collection[str]) -> list[Hop]:
    """The transforms of a route from a stored record type, as far as some outermost fields at its end need them."""
    return _make_hops(record, route, fields, fills_columns=True)


def _make_hops(record: Record, route: RecordRoute, fields: Collection[str], *, fills_columns: bool) -> list[Hop]:
    hops: list[Hop] = []
    before: Effects = {}
    arrival = HopInput(record)
    running = _find_running(route.programs, fields)
    for number, (name, program) in enumerate(route.transforms):
        after = compose_effects(before, program) if number else programs_to_effects([program])
        if number in running:
            names = running[number]
            passage = NullPassage(program, len(hops), names, arrival, before, after)
            if passage.loses_elements:
                passage = NullPassage(rewrite_for_twins(program, names), len(hops), names, arrival, before, after)
            guarded = passage.guard(fills_columns=fills_columns and number == len(route.transforms) - 1)
            hops.append(Hop(name, guarded, {path: causes for path, causes in passage.null_with.items() if causes}))
            arrival = passage.departure
        if number + 1 in running or number + 1 == len(route.transforms):
            unwritten = _list_unwritten(parameter_type(program, ecode.Mode.OUT), after, names)
            hops[-1] = replace(hops[-1], absences={**hops[-1].absences, **dict(unwritten)})
        before = after
    return hops


def _find_running(programs: Sequence[ecode.Program], fields: Collection[str]) -> dict[int, frozenset[str]]:
    """By its number, the outermost fields that each program must fill, unless it only passes them on.

    The first and the last one always run: they meet other types than those of their neighbours. So does one before
    a program with pointers, for which a kernel copies the whole input, if a field has several types on the way.
    """
    running, needed = dict[int, frozenset[str]](), frozenset(fields)
    for number, program in reversed(list(enumerate(programs))):
        output = parameter_type(program, ecode.Mode.OUT)
        marks = {name for struct in output.structs for name in struct.null_marks}
        needed = _with_counts(output.structs[0], needed)
        changed = (path[0] for path in list_changed(program) if path[-1] not in marks)
        is_needed = number in (0, len(programs) - 1) or not needed.isdisjoint(changed)
        if is_needed or (number + 1 in running and _copies_retyped(programs[: number + 2], running[number + 1])):
            running[number] = needed
            reads = program.slices.reads((name,) for name in needed)
            top = parameter_type(program, ecode.Mode.IN).structs[0]
            needed = frozenset([field.name for field in top.fields] if () in reads else [path[0] for path in reads])
    return running


def _copies_retyped(programs: Sequence[ecode.Program], needed: frozenset[str]) -> bool:
    if not any(
        isinstance(getattr(node, "type", None), Pointer) for node in walk(programs[-1].writing(needed).checked.body)
    ):
        return False
    *earlier, last = (record_to_fields(parameter_type(program, ecode.Mode.IN)) for program in programs[1:])
    return any(fields.get(path, field).type != field.type for fields in earlier for path, field in last.items())


def _with_counts(struct: Struct, names: frozenset[str]) -> frozenset[str]:
    return names | Struct("", tuple(filter(None, map(struct.find, names)))).controls


def _list_unwritten(record: Record, effects: Effects, names: Collection[str]) -> Iterator[tuple[Path, Default]]:
    """What gets no value in some outermost fields, and what programs read instead."""
    for path, field in list_fields(record):
        if path[0] in names and isinstance(effect := effects[path], Unwritten) and not field.notes.hidden:
            yield path, _default_to_stored(effect.default, field.notes)


def _default_to_stored(default: Default, notes: Notes) -> Default:
    """Programs see the number of a symbol, and the digits of a decimal."""
    if isinstance(default, str):
        return dict(notes.symbols).get(default, default)
    if default is not None and (notes.logical or "").startswith(DECIMAL):
        return round(Fraction(str(default)) * notes_to_scale(Notes(), notes).factor)
    return default


def hops_before(programs: Sequence[ecode.Program], record: Record, route: RecordRoute, names: Names) -> list[Hop]:
    """The transforms of a route, as far as programs of the reader need them.

    Raises PBIO_AMBIGUOUS_NAME, and what `renumber` raises.
    """
    fields = fields_read_by(programs, route.reached or record, names)
    if route.plan is not None and route.plan.foreign:
        route = conform(route, list(_parts_read_by(programs, route.plan.reached, fields, names)))
    route = renumber(route, record, fields)
    return _make_hops(record, route, fields, fills_columns=False)


def _parts_read_by(
    programs: Sequence[ecode.Program], reached: Record, fields: Collection[str], names: Names
) -> Iterator[Path]:
    """Of some outermost fields, the parts that programs name; a whole field if they name none, or copy structures."""
    nodes = [node for program in programs for node in walk(program.typed.body)]
    is_exact = not names.aliases and not any(isinstance(node, CopyRecord) for node in nodes)
    mentioned = {node.name.lower() for node in nodes if isinstance(node, FieldOf) and is_exact}
    for name in fields:
        parts = [path for path in record_to_leaves(reached) if path[0] == name]
        yield from [path for path in parts if path[-1].lower() in mentioned] or parts


def fields_read_by(programs: Iterable[ecode.Program], reached: Record, names: Names) -> set[str]:
    top, used = reached.structs[0], set[str]()
    for program in programs:
        nodes = list(walk(program.typed.body))
        mentioned = [node.name for node in nodes if isinstance(node, FieldOf) and _is_input(node.record)]
        if len(mentioned) < sum(map(_is_input, nodes)):
            return {field.name for field in top.fields}
        counts = struct_to_counts(parameter_type(program, ecode.Mode.IN).structs[0])
        mentioned += [array for name in mentioned for array, _ in counts.get(name, ())]
        used |= {field.name for name in mentioned if (field := names.find(top, name, (name,))) is not None}
    return used


def _is_input(node: object) -> bool:
    return isinstance(node, Parameter) and node.param.mode is ecode.Mode.IN


def with_presence(hops: Sequence[Hop], fields: Collection[str]) -> tuple[list[Hop], Mapping[Path, str]]:
    """Hops whose output shows the nulls of some outermost fields, which its type may have no place for.

    Returns the hops, and for each field that may be null the name of a pointer that is null with it. A last program
    that does nothing has these pointers in its input.
    """
    *earlier, last = hops
    flags = {path: f"presence of {path!r}" for path, absence in last.absences.items() if isinstance(absence, frozenset)}
    if not flags:
        return list(hops), {}
    top, *inner = parameter_type(last.program, ecode.Mode.OUT).structs
    marks = {field.notes.null_items for field in top.fields if field.name in fields}
    kept = [f for f in top.fields if f.name in {*fields, *marks, *top.controls} or f is top.null_bits]
    pointer: Type = Pointer(UINT8)
    shown = Struct(top.name, (*kept, *(Field(name, pointer, Notes(hidden=True)) for name in flags.values())))
    program = ecode.compile("{ }", [ecode.Param("input", Record((shown, *inner)))], None)
    absences: Absences = {(name,): last.absences[path] for path, name in flags.items()}
    return [*earlier, replace(last, absences=absences), Hop(last.name, program, {})], flags

"""The transforms of a route as they run: only the statements that some fields need, and the nulls that they pass on.

E-code reads a null as zero. A field that is copied from one, or computed from one that its transform does not expect,
is null again to the programs after it and in the table (docs/internals/decisions/nulls.md).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction

import ecode
from ecode.in_a_row import Absences
from ecode.typed import walk
from ecode.types import UINT8, Default, Field, Notes, Pointer, Record, Struct, Type
from morph.analysis.slots import list_fields
from morph.chains.nullable_variants import rewrite_for_nulls
from morph.chains.nulls import InputNulls, NullPropagation
from morph.chains.record_route import RecordRoute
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
from morph.units import Path, record_to_fields


@dataclass(frozen=True, slots=True)
class ChainStep:
    """A program in a chain.

    Attributes:
        name: for error messages.
        absences: the fields of its output that are null where an earlier field is.
    """

    name: str
    program: ecode.Program
    absences: Absences


def route_to_steps(
    record: Record, route: RecordRoute, fields: Collection[str], *, fills_columns: bool
) -> list[ChainStep]:
    """The transforms of a route from a stored record type, as far as some outermost fields at its end need them."""
    hops: list[ChainStep] = []
    before: Effects = {}
    arrival = InputNulls(record)
    running = _find_running(route.programs, fields)
    for number, (name, program) in enumerate(route.transforms):
        after = compose_effects(before, program) if number else programs_to_effects([program])
        if number in running:
            names = running[number]
            passage = NullPropagation(program, len(hops), names, arrival, before, after)
            if passage.loses_elements:
                passage = NullPropagation(rewrite_for_nulls(program, names), len(hops), names, arrival, before, after)
            guarded = passage.guard(fills_columns=fills_columns and number == len(route.transforms) - 1)
            hops.append(
                ChainStep(name, guarded, {path: causes for path, causes in passage.null_with.items() if causes})
            )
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


def with_presence(hops: Sequence[ChainStep], fields: Collection[str]) -> tuple[list[ChainStep], Mapping[Path, str]]:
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
    return [*earlier, replace(last, absences=absences), ChainStep(last.name, program, {})], flags

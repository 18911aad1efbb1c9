"""Cuts the programs of a chain down to what some fields need, and says which nulls they pass on.

A backward pass finds the fields that each program must fill: those that the next one reads. A program that only copies
them is skipped. A forward pass then slices each of the others, and traces the nulls through it.

E-code reads a null as zero. A field that is copied from one, or computed from one that its transform does not expect,
is null again to the programs after it and in the table (docs/internals/decisions/nulls.md).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

import ecode
from ecode.defaults import Stored, stored_default
from ecode.in_a_row import Absences
from ecode.typed import walk
from ecode.types import UINT8, Field, Notes, Pointer, Record, Struct
from morph.analysis.slots import list_fields, list_prefixes
from morph.chains.nullable_variants import rewrite_for_nulls
from morph.chains.nulls import InputNulls, NullPropagation
from morph.chains.record_route import RecordRoute
from morph.effects import (
    Effects,
    Unwritten,
    compose_effects,
    list_changed,
    parameter_type,
    programs_to_effects,
)
from morph.units import Path, field_at, record_to_fields, record_to_leaves


@dataclass(frozen=True, slots=True)
class ChainStep:
    """A program in a chain.

    Attributes:
        name: what error messages call it.
        absences: the fields of its output that are null where an earlier field is.
    """

    name: str
    program: ecode.Program
    absences: Absences


Hop = ChainStep
"""The name under which `columns` has exported it."""


def route_to_steps(
    record: Record,
    route: RecordRoute,
    fields: Collection[str],
    *,
    fills_columns: bool,
    parts: Collection[Path] = (),
) -> list[ChainStep]:
    """Return the programs that must run on a stored record type for some outermost fields at the end of a route.

    Args:
        fills_columns: whether the output becomes columns, rather than the input of a program of the reader.
        parts: the nested fields that are wanted of `fields`; by default all. The others cannot make a record bad.
    """
    steps: list[ChainStep] = []
    before: Effects = {}
    nulls = InputNulls(record)
    running = _find_running(route.programs, fields)
    idle = _find_idle(route.programs, running, parts or [(name,) for name in fields])
    for number, (name, program) in enumerate(route.transforms):
        is_last = number == len(route.transforms) - 1
        after = compose_effects(before, program) if number else programs_to_effects([program])
        if number in running:
            needed = running[number]
            propagation = NullPropagation(program, len(steps), needed, nulls, before, after, idle[number])
            if propagation.loses_elements:
                rewritten = rewrite_for_nulls(program, needed)
                propagation = NullPropagation(rewritten, len(steps), needed, nulls, before, after, idle[number])
            guarded = propagation.guard(fills_columns=fills_columns and is_last)
            steps.append(ChainStep(name, guarded, propagation.nullable))
            nulls = propagation.find_output_nulls(guarded)
        if is_last or number + 1 in running:
            # What runs next reads defaults for the fields that are empty by now, also after skipped programs.
            defaults = dict(_list_unwritten(parameter_type(program, ecode.Mode.OUT), after, needed))
            if is_last and not fills_columns and route.seen is not None:
                defaults.update(_list_seen_defaults(route.seen, defaults))
            steps[-1] = replace(steps[-1], absences={**steps[-1].absences, **defaults})
        before = after
    return steps


def _find_running(programs: Sequence[ecode.Program], fields: Collection[str]) -> dict[int, frozenset[str]]:
    """By its number, the outermost fields that each program must fill, unless it only passes them on.

    The first and the last one always run: they meet other types than those of their neighbours. So does one before
    a program with pointers, for which a kernel copies the whole input, if a field has several types on the way.
    """
    running = dict[int, frozenset[str]]()
    needed = frozenset(fields)
    for number, program in reversed(list(enumerate(programs))):
        output = parameter_type(program, ecode.Mode.OUT)
        marks = {name for struct in output.structs for name in struct.null_marks}
        needed = _with_counts(output.structs[0], needed)
        changed = (path[0] for path in list_changed(program) if path[-1] not in marks)
        is_needed = number in (0, len(programs) - 1) or not needed.isdisjoint(changed)
        if is_needed or (number + 1 in running and _copies_retyped(programs[: number + 2], running[number + 1])):
            running[number] = needed
            needed = _find_read(program, needed)
    return running


def _find_idle(
    programs: Sequence[ecode.Program], running: Collection[int], wanted: Collection[Path]
) -> dict[int, set[Path]]:
    """For each running program, the nested values of its output from which no wanted field is made."""
    idle = {}
    needed = set(wanted)
    for number in sorted(running, reverse=True):
        leaves = record_to_leaves(parameter_type(programs[number], ecode.Mode.OUT))
        around = {outer for path in needed for outer in list_prefixes(path)}
        used = {path for path in leaves if path in around or not needed.isdisjoint([(), *list_prefixes(path)])}
        idle[number] = {path for path in leaves if len(path) > 1} - used
        effects = programs_to_effects([programs[number]])
        hidden = needed - record_to_fields(parameter_type(programs[number], ecode.Mode.OUT)).keys()
        needed = {source for path in used | (hidden & effects.keys()) for source in effects[path].sources}
    return idle


def _find_read(program: ecode.Program, outputs: Collection[str]) -> frozenset[str]:
    """Return the outermost fields that a program reads for some outermost fields of its output."""
    paths = program.slices.reads((name,) for name in outputs)
    if () in paths:  # the record as a whole
        return frozenset(field.name for field in parameter_type(program, ecode.Mode.IN).fields)
    return frozenset(path[0] for path in paths)


def _copies_retyped(programs: Sequence[ecode.Program], needed: frozenset[str]) -> bool:
    """Whether the last program uses pointers, and a field of its input has had another type earlier in the chain."""
    nodes = walk(programs[-1].writing(needed).checked.body)
    if not any(isinstance(getattr(node, "type", None), Pointer) for node in nodes):
        return False
    last_input = record_to_fields(parameter_type(programs[-1], ecode.Mode.IN))
    for program in programs[1:-1]:
        earlier = record_to_fields(parameter_type(program, ecode.Mode.IN))
        if any(earlier.get(path, field).type != field.type for path, field in last_input.items()):
            return True
    return False


def _with_counts(struct: Struct, names: frozenset[str]) -> frozenset[str]:
    """Add to some fields those that hold the lengths of their arrays."""
    fields = tuple(filter(None, map(struct.find, names)))
    return names | Struct("", fields).controls


def _list_unwritten(record: Record, effects: Effects, names: Collection[str]) -> Iterator[tuple[Path, Stored]]:
    """What gets no value in some outermost fields, and what programs read instead."""
    for path, field in list_fields(record):
        if path[0] in names and isinstance(effect := effects[path], Unwritten) and not field.notes.hidden:
            yield path, None if effect.default is None else stored_default(field, effect.default)


def _list_seen_defaults(seen: Record, paths: Collection[Path]) -> list[tuple[Path, Stored]]:
    """A reader's programs see the defaults that its columns show, which may replace those of the versions."""
    fields = ((path, field_at(seen, path)) for path in paths)
    return [(path, stored_default(field)) for path, field in fields if field and field.notes.default is not None]


def with_presence(steps: Sequence[ChainStep], fields: Collection[str]) -> tuple[list[ChainStep], Mapping[Path, str]]:
    """Make a chain's output show the nulls of some outermost fields, which its type may have no place for.

    Returns the steps, and for each field that may be null the name of a pointer that is null with it. A last program
    that does nothing has these pointers in its input.
    """
    *earlier, last = steps
    flags = {path: f"presence of {path!r}" for path, absence in last.absences.items() if isinstance(absence, frozenset)}
    if not flags:
        return list(steps), {}
    top, *inner = parameter_type(last.program, ecode.Mode.OUT).structs
    marks = {field.notes.null_items for field in top.fields if field.name in fields}
    names = {*fields, *marks, *top.controls}
    kept = [field for field in top.fields if field.name in names or field is top.null_bits]
    pointers = [Field(name, Pointer(UINT8), Notes(hidden=True)) for name in flags.values()]
    flagged = Struct(top.name, (*kept, *pointers))
    program = ecode.compile("{ }", [ecode.Param("input", Record((flagged, *inner)))], None)
    absences: Absences = {(name,): last.absences[path] for path, name in flags.items()}
    return [*earlier, replace(last, absences=absences), ChainStep(last.name, program, {})], flags

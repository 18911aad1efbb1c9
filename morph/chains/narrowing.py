"""Removes from a route the nested fields that its programs only pass on, and that the wanted columns do not show.

A program is sliced by its outermost statements, so a loop over structures would be compiled with a branch for each of
their fields. Here the lines that copy such a field to itself are removed, and the field with them:

    for (i = 0; i < new.n; i++) {                     for (i = 0; i < new.n; i++) {
        old.c[i].net = new.c[i].gross - 1;      ->        old.c[i].net = new.c[i].gross - 1;
        old.c[i].note = new.c[i].note;                }
    }
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import replace

import ecode
from ecode.typed import CopyRecord, walk
from ecode.types import Basic, Pointer, Record, Struct, references
from morph.chains.record_route import NamedProgram, RecordRoute
from morph.effects import Computed, parameter_type, programs_to_effects
from morph.planning.format_plan import FormatPlan, RouteEnd
from morph.units import Path, record_to_fields, record_to_leaves, struct_at

MIN_PASSED_FIELDS = 4
"""So many fields that are only passed on cost more time to compile than it takes to leave them out."""

_PASSING = re.compile(
    r"""
    (?<=[;{}]) \n [ ]*
    (?P<guard> if [ ] \(present\( [\w.\[\]]+ \)\) [ ] )?
    [\w.\[\]]+ \. (?P<name>\w+) [ ]=[ ] \w+ (?P<place> (?: \.\w+ (?:\[\w+\])* )* \.(?P=name) ) ;
    (?(guard) \n [ ]* else [ ] unset\( [\w.\[\]]+ \.(?P=name) \) ; )
    (?=\n) (?!\s*else\b)
    """,
    re.VERBOSE,
)
"""The lines by which generated programs copy a field under its name, with its null or without."""


def narrow(route: RecordRoute, wanted: Collection[Path]) -> RecordRoute:
    """Return a smaller route with the same values in some fields of `reached`; the route itself if little is saved."""
    plan = route.plan
    if plan is None:
        return route
    programs = {named.program for named in route.steps.values()}
    idle = _find_idle(plan, programs, wanted)
    if len(idle) < MIN_PASSED_FIELDS:
        return route
    narrowed = {}
    for program in programs:
        smaller = _narrow_program(program, idle)
        if smaller is None:
            return route
        narrowed[program] = smaller
    step_programs = {step: NamedProgram(name, narrowed[program]) for step, (name, program) in route.steps.items()}
    transforms = tuple(step_programs[step] for step in plan.route)
    plan = _narrow_plan(plan, idle)
    return replace(route, transforms=transforms, steps=step_programs, plan=plan, reached=plan.reached)


def _find_idle(plan: FormatPlan, programs: Collection[ecode.Program], wanted: Collection[Path]) -> set[Path]:
    """Find the fields that no column needs, that programs only pass on, and that each type on the way can lose."""
    idle = set(_list_unneeded(plan, wanted))
    if len(idle) < MIN_PASSED_FIELDS:
        return set()
    records = [plan.record, plan.reached]
    for program in programs:
        idle -= _find_used(program, idle)
        records += [parameter_type(program, param.mode) for param in program.params]
    return {path for path in idle if all(_can_drop(record, path) for record in records)}


def _narrow_plan(plan: FormatPlan, idle: Collection[Path]) -> FormatPlan:
    sources = {path: source for path, source in plan.sources.items() if path not in idle}
    end = None if plan.end is None else RouteEnd(_without(plan.end.record, idle), plan.end.effects)
    return FormatPlan(_without(plan.record, idle), sources, plan.route, end)


def _list_unneeded(plan: FormatPlan, wanted: Collection[Path]) -> Iterator[Path]:
    """The stored fields inside the same columns as the wanted ones, from which none of these is taken directly."""
    needed = set(wanted)
    for path, source in plan.select(wanted).sources.items():
        needed.add(source.field or path)
        if not (isinstance(source.effect, Computed) and source.route):
            needed.update(source.effect.sources)
    columns = {path[:1] for path in wanted}
    for path in record_to_leaves(plan.record):
        if len(path) > 1 and path[:1] in columns and needed.isdisjoint(path[:n] for n in range(len(path) + 1)):
            yield path


def _find_used(program: ecode.Program, paths: set[Path]) -> set[Path]:
    """Those of some fields that a program may do more with than pass them on."""
    if any(isinstance(node, CopyRecord) for node in walk(program.checked.body)):
        return paths
    words = set(re.findall(r"\w+", _remove_passing(program.source, paths)))
    return {path for path in paths if path[-1] in words or not path[-1].isidentifier()}


def _remove_passing(text: str, paths: Collection[Path]) -> str:
    def keep_others(lines: re.Match[str]) -> str:
        path = tuple(re.findall(r"\.(\w+)", lines["place"]))
        return "" if path in paths else lines[0]

    return _PASSING.sub(keep_others, text)


def _can_drop(record: Record, path: Path) -> bool:
    """Whether a type lacks a field, or has it as one value that sizes no array, in a structure of no other field."""
    fields = record_to_fields(record)
    if path not in fields:
        return True
    type_ = fields[path].type
    holder = struct_at(record, path[:-1])
    is_single = isinstance(type_.target if isinstance(type_, Pointer) else type_, Basic)
    uses = sum(holder.name in references(field.type) for field in fields.values())
    return is_single and path[-1] not in holder.controls and uses == 1 and holder is not record.structs[0]


def _without(record: Record, paths: Collection[Path]) -> Record:
    dropped = {(struct_at(record, path[:-1]).name, path[-1]) for path in paths if path in record_to_fields(record)}
    structs = []
    for struct in record.structs:
        kept = tuple(field for field in struct.fields if (struct.name, field.name) not in dropped)
        structs.append(Struct(struct.name, kept))
    return Record(tuple(structs))


def _narrow_program(program: ecode.Program, paths: Collection[Path]) -> ecode.Program | None:
    """Compile a program without some fields. Return None unless the others provably keep their effects."""
    params = [replace(param, type=_without(parameter_type(program, param.mode), paths)) for param in program.params]
    returns = program.checked.returns if isinstance(program.checked.returns, Basic) else None
    try:
        narrowed = ecode.compile(_remove_passing(program.source, paths), params, returns, limits=program.limits)
    except ecode.EcodeError:
        return None
    before = programs_to_effects([program])
    after = programs_to_effects([narrowed])
    others = record_to_leaves(parameter_type(narrowed, ecode.Mode.OUT))
    return narrowed if all(before.get(path) == after.get(path) for path in others) else None

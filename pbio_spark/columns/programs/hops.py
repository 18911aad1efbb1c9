"""The transforms of a route as they run: only the statements that some fields need, and the nulls that they pass on.

E-code reads a null as zero. Where a transform only copies or scales a field, the result is null again to the programs
after it and in the table (DESIGN decision 8).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

import ecode
from ecode.in_a_row import Absences, InputField
from ecode.typed import FieldOf, Parameter, walk
from ecode.types import UINT8, Field, Notes, Pointer, Record, Ref, Struct, Type
from morph.effects import origins, parameter_type, programs_to_effects, unwritten_paths
from morph.units import Path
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
    needed, sliced = frozenset(fields), list[tuple[ecode.Program, frozenset[str]]]()
    for program in reversed(route.programs):
        sliced.insert(0, (program.writing(needed), needed))
        reads = program.slices.reads((name,) for name in needed)
        inputs = parameter_type(program, ecode.Mode.IN).fields
        needed = frozenset(field.name for field in inputs) if () in reads else frozenset(path[0] for path in reads)
    hops: list[Hop] = []
    nullable = [set(_nullable(record))]
    for number, ((name, _), (program, names)) in enumerate(zip(route.transforms, sliced, strict=True)):
        absences = _absences(route.programs[: number + 1], nullable, names)
        nullable.append({*absences, *_nullable(parameter_type(program, ecode.Mode.OUT))})
        hops.append(Hop(name, program, absences))
    return hops


def _absences(programs: tuple[ecode.Program, ...], nullable: Sequence[set[Path]], names: Collection[str]) -> Absences:
    """Of some outermost fields of the last program's output. `nullable` is what may be null in each program's input."""
    output = parameter_type(programs[-1], ecode.Mode.OUT)
    sources = {path: InputField(len(programs) - 1, source) for path, source in origins(programs[-1:]).items()}
    sources |= {path: InputField(0, source) for path, source in origins(programs).items()}
    absences: dict[Path, InputField | None] = {}
    unwritten = set(unwritten_paths(programs_to_effects(programs), output))
    for path, field in _outside_arrays(output):
        source = sources.get(path)
        if path[0] not in names or field.notes.hidden:
            continue
        if path in unwritten:
            absences[path] = None
        elif source and any(source.path[: depth + 1] in nullable[source.program] for depth in range(len(source.path))):
            absences[path] = source
    return absences


def _outside_arrays(record: Record) -> Iterator[tuple[Path, Field]]:
    """The fields of a record and of the structures in place in it."""
    waiting: list[tuple[Path, Struct]] = [((), record.structs[0])]
    for above, struct in waiting:  # grows while it is walked
        for field in struct.fields:
            yield (path := (*above, field.name)), field
            if isinstance(field.type, Ref):
                waiting.append((path, record.struct(field.type.name)))


def _nullable(record: Record) -> Iterator[Path]:
    """The fields whose nulls a copy would lose; strings keep theirs."""
    for path, field in _outside_arrays(record):
        if field.notes.null_bit is not None or isinstance(field.type, Pointer):
            yield path


def hops_before(programs: Iterable[ecode.Program], record: Record, route: RecordRoute, names: Names) -> list[Hop]:
    """The transforms of a route, as far as programs of the reader need them.

    Raises PBIO_AMBIGUOUS_NAME, and what `renumber` raises.
    """
    fields = _fields_read_by(programs, route.reached or record, names)
    route = renumber(conform(route, [(name,) for name in fields]), record, fields)
    return route_to_hops(record, route, fields) if route.transforms else []


def _fields_read_by(programs: Iterable[ecode.Program], reached: Record, names: Names) -> set[str]:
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
    flags = {path: f"presence of {path!r}" for path, source in last.absences.items() if source is not None}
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

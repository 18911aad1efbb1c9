"""Recovers what fills each field of a stored step, so that its program can be written again for other types."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from ecode import Mode, Program
from ecode.analysis.slices import written_paths
from ecode.in_a_row import EACH
from ecode.typed import If, Place, walk
from ecode.types import CHAR, STRING, Record
from morph.analysis.assignments import program_to_writes
from morph.analysis.marks import find_tested
from morph.analysis.pointees import without_pointees
from morph.analysis.slots import Slot, list_prefixes, record_to_slots, slot_to_path
from morph.comparison.convertible import shape
from morph.effects import (
    Copy,
    Unwritten,
    effect_to_assignment,
    find_exact_source,
    parameter_type,
    program_to_dependences,
    program_to_value_effects,
    programs_to_effects,
)
from morph.linear import casts_to_float32
from morph.refusals import OTHER_LENGTH, list_refusals
from morph.shortform.expressions import Formula, NotExpressibleError, parse_formula
from morph.shortform.factors import SAME
from morph.shortform.inverse import add_structures
from morph.shortform.recovery import recover_expressions
from morph.shortform.writer import Fill, ProgramDraft, Take
from morph.units import Path, record_to_leaves, struct_at

_VARIABLE = re.compile(r"(?<![\w.])v\d+\b")


def recover_fills(program: Program, fields: Collection[Path]) -> dict[Path, Fill]:
    """Find what fills each part of some fields. Raises NotExpressibleError."""
    target = parameter_type(program, Mode.OUT)
    effects = programs_to_effects([program])
    fills: dict[Path, Fill] = {}
    for path in record_to_leaves(target):
        if not any(outer in fields for outer in list_prefixes(path)) or isinstance(effects[path], Unwritten):
            continue
        assigned = effect_to_assignment(program_to_value_effects(program)[path])
        if isinstance(assigned, Copy) and path[-1] in struct_at(target, path[:-1]).controls:
            continue  # an array brings its count
        has_cast = assigned is not None and casts_to_float32(assigned.operations)
        if not has_cast and (origin := find_exact_source(effects[path])):
            fills[path] = Take(origin, SAME)
        elif origin := find_converted_bytes(program, path):
            fills[path] = Take(origin)
        else:
            fills[path] = _recover_formula(program, path, effects[path].sources)
    return fills


def find_converted_bytes(program: Program, path: Path) -> Path | None:
    """`find_converted` for a conversion to or from text or a wide decimal, which no single expression describes."""
    source = parameter_type(program, Mode.IN)
    target = parameter_type(program, Mode.OUT)
    leaves = record_to_leaves(source)
    read = programs_to_effects([program])[path].sources & leaves.keys()
    ends = [record_to_leaves(target)[path], *(leaves[origin] for origin in read)]
    sorts = {(shape(end.type), end.notes.logical) for end in ends}
    has_bytes = len(sorts) > 1 and any(own.core in (CHAR, STRING) for own, _ in sorts)
    return find_converted(program, path, source, target) if has_bytes else None


def _list_tested(program: Program, path: Path) -> Iterator[Place | None]:
    """For each condition around a write to a field, give the place that it tests for null, if that is all it does."""
    structs = program.checked.structs
    for node in walk(without_pointees(program.checked.body)):
        if isinstance(node, If) and any(path in written_paths(inner, structs) for inner in walk(node)):
            test = find_tested(node.condition, structs)
            yield test[0] if test else None


def find_converted(program: Program, path: Path, source: Record, target: Record) -> Path | None:
    """Find the field that a program copies to `path`, by the very statements that are generated for the two types."""
    origins = programs_to_effects([program])[path].sources & record_to_leaves(source).keys()
    # The check of a text's length is a further condition with a further write.
    checks = sum(reason.endswith(OTHER_LENGTH) for reason in list_refusals(program.source, path))
    conditions = sum(place is None for place in _list_tested(program, path))
    if len(origins) != 1 or conditions > checks or _count_values(program, path) > 1 + checks:
        return None
    (origin,) = origins
    fills = add_structures({path: Take(origin)}, source, target)
    names = program.params[0].name, program.params[1].name
    statements = ProgramDraft(source, target, fills, (), by_name=False, names=names).conversions.get(path)
    text = _VARIABLE.sub("v", program.source)  # their numbers depend on the other fields
    return origin if statements and all(_VARIABLE.sub("v", line.strip()) in text for line in statements) else None


def _count_values(program: Program, path: Path) -> int:
    writes = (write for write in program_to_writes(program.checked, by_bits=True) if write.path == path)
    return sum(not (write.is_resize or write.null_with or write.marks or write.refuses_null) for write in writes)


def _recover_formula(program: Program, path: Path, inputs: frozenset[Path]) -> Formula:
    source = parameter_type(program, Mode.IN)
    formula = parse_formula(recover_expressions(program).get(path, ""), source, program.params[0].name)
    dependence = program_to_dependences(program).fields[path]
    untested = dependence.read - dependence.tested - _find_looped(source, formula)
    if any(record_to_slots(source)[slot] for slot in untested):
        raise NotExpressibleError("the program reads a null as zero on purpose")
    if any(place and place.type == STRING for place in _list_tested(program, path)):
        raise NotExpressibleError("the expression alone does not test its string for null")
    counts = {name for struct in source.structs for name in struct.controls}
    unnamed = inputs - {mention.path for mention in formula.mentions}
    if any(read in record_to_leaves(source) and read[-1] not in counts for read in unnamed):
        raise NotExpressibleError("the field depends on more than its expression, such as the bound of a loop")
    return formula


def _find_looped(source: Record, formula: Formula) -> set[Slot]:
    """Find the arrays for each of whose elements a formula is computed.

    A generated program that keeps pointers does not test these for null, although it has no value for a null array.
    """
    paths = [mention.path for mention in formula.mentions if not mention.is_indexed]
    arrays = (slot[:-1] for slot in record_to_slots(source) if slot[-1] == EACH)
    return {slot for slot in arrays if any(slot_to_path(slot) in list_prefixes(path) for path in paths)}

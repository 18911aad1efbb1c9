"""Rewrites a step so that it passes on the null of each element of an array.

A step such as `old.u[i] = new.v[i] * 2` may have been written for types without nulls, and meet a sender whose `v` has
some. What fills each field is then recovered from the program, and a new one is generated between the *nullable
variants* of the two types, in which every field and element can be null.
"""

from __future__ import annotations

from functools import lru_cache

from ecode import Mode, Program
from morph.analysis.slots import FOR_NULLABLE_TWINS, record_to_slots
from morph.effects import Unwritten, find_exact_source, parameter_type, program_to_dependences, programs_to_effects
from morph.shortform.expressions import Formula, NotExpressibleError, parse_formula
from morph.shortform.factors import SAME
from morph.shortform.inverse import add_structures
from morph.shortform.recovery import recover_expressions
from morph.shortform.writer import NO_SOURCE, Fill, ProgramDraft, Take
from morph.transforms import compile_transform
from morph.twins import to_nullable_twin
from morph.units import Path, record_to_leaves


@lru_cache(maxsize=256)
def rewrite_for_nulls(program: Program, names: frozenset[str]) -> Program:
    """Rewrite a program for some outermost fields. It stays as it is if it does more than generated statements do."""
    source = parameter_type(program, Mode.IN)
    target = parameter_type(program, Mode.OUT)
    try:
        fills = _recover_fills(program, names)
    except NotExpressibleError:
        return program
    variants = to_nullable_twin(source), to_nullable_twin(target)
    draft = ProgramDraft(*variants, add_structures(fills, *variants), (), by_name=False)
    if any(gap is not NO_SOURCE for gap in draft.gaps.values()):
        return program
    return compile_transform(FOR_NULLABLE_TWINS + draft.render(), source, target)


def _recover_fills(program: Program, names: frozenset[str]) -> dict[Path, Fill]:
    """Find what fills each part of some outermost fields. Raises NotExpressibleError."""
    effects = programs_to_effects([program])
    fills: dict[Path, Fill] = {}
    for path in record_to_leaves(parameter_type(program, Mode.OUT)):
        if path[0] not in names or isinstance(effects[path], Unwritten):
            continue
        origin = find_exact_source(effects[path])
        fills[path] = Take(origin, SAME) if origin else _recover_formula(program, path, effects[path].sources)
    return fills


def _recover_formula(program: Program, path: Path, inputs: frozenset[Path]) -> Formula:
    source = parameter_type(program, Mode.IN)
    formula = parse_formula(recover_expressions(program).get(path, ""), source, program.params[0].name)
    dependence = program_to_dependences(program).fields[path]
    if any(record_to_slots(source)[slot] for slot in dependence.read - dependence.tested):
        raise NotExpressibleError("the program reads a null as zero on purpose")
    counts = {name for struct in source.structs for name in struct.controls}
    unnamed = inputs - {mention.path for mention in formula.mentions}
    if any(read in record_to_leaves(source) and read[-1] not in counts for read in unnamed):
        raise NotExpressibleError("the field depends on more than its expression, such as the bound of a loop")
    return formula

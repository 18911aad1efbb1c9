"""A stored program -> what fills each field, so that the step can be written again for the nullable twins.

>>> from ecode.types import INT32, Field, record
>>> old, new = (record("r", [Field(name, INT32)]) for name in "mn")
>>> recover_expressions(compile_transform("{\\n    old.m = new.n * new.n;\\n}", new, old))
{('m',): 'new.n * new.n'}
"""

from __future__ import annotations

from functools import lru_cache

from ecode import Mode, Program
from morph.analysis.slots import FOR_NULLABLE_TWINS, record_to_slots
from morph.effects import Unwritten, find_exact_source, parameter_type, program_to_dependences, programs_to_effects
from morph.shortform.expressions import NotExpressibleError, parse_formula
from morph.shortform.factors import SAME
from morph.shortform.inverse import add_structures
from morph.shortform.recovery import recover_expressions
from morph.shortform.writer import NO_SOURCE, Fill, ProgramDraft, Take
from morph.transforms import compile_transform
from morph.twins import to_nullable_twin
from morph.units import Path, record_to_leaves


@lru_cache(maxsize=256)
def rewrite_for_nulls(program: Program, names: frozenset[str]) -> Program:
    """The program for some outermost fields that passes on the null of each element. It is the program itself if it
    does more with them than copies and generated statements do."""
    source, target = parameter_type(program, Mode.IN), parameter_type(program, Mode.OUT)
    effects, texts, fills = programs_to_effects([program]), recover_expressions(program), dict[Path, Fill]()
    counts = {name for struct in source.structs for name in struct.controls}
    for path in (path for path in record_to_leaves(target) if path[0] in names):
        if origin := find_exact_source(effects[path]):
            fills[path] = Take(origin, SAME)
        elif not isinstance(effects[path], Unwritten):
            dependence = program_to_dependences(program).fields[path]
            expects_null = any(record_to_slots(source)[slot] for slot in dependence.read - dependence.tested)
            try:
                fills[path] = formula = parse_formula(texts.get(path, ""), source, program.params[0].name)
            except NotExpressibleError:
                return program
            unnamed = effects[path].sources - {mention.path for mention in formula.mentions}  # as the bound of a loop
            if expects_null or any(read in record_to_leaves(source) and read[-1] not in counts for read in unnamed):
                return program
    twins = to_nullable_twin(source), to_nullable_twin(target)
    draft = ProgramDraft(*twins, add_structures(fills, *twins), (), by_name=False)
    if any(gap is not NO_SOURCE for gap in draft.gaps.values()):
        return program
    return compile_transform(FOR_NULLABLE_TWINS + draft.render(), source, target)

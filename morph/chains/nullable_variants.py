"""Rewrites a step so that it passes on the null of each element of an array.

A step such as `old.u[i] = new.v[i] * 2` may have been written for types without nulls, and meet a sender whose `v` has
some. What fills each field is then recovered from the program, and a new one is generated between the *nullable
variants* of the two types, in which every field and element can be null.
"""

from __future__ import annotations

from functools import lru_cache

from ecode import Mode, Program
from morph.analysis.slots import FOR_NULLABLE_TWINS
from morph.effects import parameter_type
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.inverse import add_structures
from morph.shortform.recovered_fills import recover_fills
from morph.shortform.writer import NO_SOURCE, ProgramDraft
from morph.transforms import compile_transform
from morph.twins import to_nullable_twin


@lru_cache(maxsize=256)
def rewrite_for_nulls(program: Program, names: frozenset[str]) -> Program:
    """Rewrite a program for some outermost fields. It stays as it is if it does more than generated statements do."""
    source = parameter_type(program, Mode.IN)
    target = parameter_type(program, Mode.OUT)
    try:
        fills = recover_fills(program, names)
    except NotExpressibleError:
        return program
    variants = to_nullable_twin(source), to_nullable_twin(target)
    draft = ProgramDraft(*variants, add_structures(fills, *variants), (), by_name=False)
    if any(gap is not NO_SOURCE for gap in draft.gaps.values()):
        return program
    return compile_transform(FOR_NULLABLE_TWINS + draft.render(), source, target)

"""Rewrites a step so that it passes on the null of each element of an array.

A step such as `old.u[i] = new.v[i] * 2` may have been written for types without nulls, and meet a sender whose `v` has
some. What fills each field is then recovered from the program, and a new one is generated between the *nullable
variants* of the two types, in which every field and element can be null.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import lru_cache

import ecode
from ecode import Mode, Program
from ecode.types import INT32
from morph.analysis.slots import FOR_NULLABLE_TWINS
from morph.effects import parameter_type
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.inverse import add_structures
from morph.shortform.recovered_fills import recover_fills
from morph.shortform.writer import NO_SOURCE, Fill, ProgramDraft
from morph.transforms import compile_transform
from morph.twins import list_inner_array_pointers, to_nullable_twin, with_array_bits
from morph.units import Path


@lru_cache(maxsize=256)
def rewrite_for_nulls(program: Program, names: frozenset[str]) -> Program:
    """Rewrite a program for some outermost fields. If it does more than generated statements do, it keeps its own."""
    source = parameter_type(program, Mode.IN)
    target = parameter_type(program, Mode.OUT)
    try:
        fills = recover_fills(program, {(name,) for name in names})
    except NotExpressibleError:
        return _keep_null_arrays(program, names)
    variants = to_nullable_twin(source), to_nullable_twin(target)
    draft = ProgramDraft(*variants, add_structures(fills, *variants), (), by_name=False)
    if any(gap is not NO_SOURCE for gap in draft.gaps.values()):
        return program
    return compile_transform(FOR_NULLABLE_TWINS + draft.render(), source, target)


def _keep_null_arrays(program: Program, names: frozenset[str]) -> Program:
    """Let generated statements first fill the inner arrays behind pointers, which a program leaves empty for null."""
    source = parameter_type(program, Mode.IN)
    target = parameter_type(program, Mode.OUT)
    fills: dict[Path, Fill] = {}
    arrays = []
    for path in (path for path in list_inner_array_pointers(target) if path[0] in names):
        with suppress(NotExpressibleError):
            fills |= recover_fills(program, [path])
            arrays.append(path)
    if not fills:
        return program
    target = with_array_bits(target, arrays)
    parameters = program.params[0].name, program.params[1].name
    draft = ProgramDraft(source, target, add_structures(fills, source, target), (), by_name=False, names=parameters)
    if all(gap is NO_SOURCE for gap in draft.gaps.values()):
        params = [replace(param, type=target) if param.mode is Mode.OUT else param for param in program.params]
        with suppress(ecode.EcodeError):  # it assigns a whole structure that has such an array
            returns = INT32 if program.checked.returns else None
            return ecode.compile(draft.render_before(program), params, returns, limits=program.limits)
    return program

"""The entries of `upgrade` that readers add or correct. The stored ones decide IDs, and so stay as they are.

the step                              stored               readers run
`floor(x * 10 + 0.5)`                 `(x - 0.5) / 10.0`   `x / 10.0`
a copy of a decimal to a double       nothing              the nearest decimal, or null
a map of integers from ms to s        nothing              a copy, which converts the unit
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import takewhile
from typing import NamedTuple

from ecode import Mode, Program
from ecode.defaults import stored_default
from ecode.passes.fold_constants import fold_constants
from ecode.passes.written_fields import field_path
from ecode.semantics.arithmetic import is_floating
from ecode.typed import Assign, Call, Choice, Convert, Expression, walk
from ecode.types import FLOAT32, FLOAT64, INT64, Record
from morph.analysis.assignments import find_linear
from morph.analysis.pointees import without_pointees
from morph.comparison.convertible import DECIMAL, shape
from morph.effects import (
    Computed,
    Copy,
    Linear,
    Unwritten,
    parameter_type,
    program_to_value_effects,
    programs_to_effects,
)
from morph.linear import Operation, Operations, constant_to_fraction, factor_and_offset, to_coefficients
from morph.shortform.exact import make_exact
from morph.shortform.expressions import NotExpressibleError, path_to_text
from morph.shortform.factors import SAME, Scale
from morph.shortform.fills import Changes
from morph.shortform.inner_units import list_inner_changes
from morph.shortform.inverse import find_field, invert_effects
from morph.shortform.numbers import notes_to_scale, scale_number
from morph.shortform.recovered_fills import find_converted
from morph.shortform.upgrades import invert_line, is_exact_copy
from morph.twins import with_null_values
from morph.units import Path, record_to_leaves, with_inner_units


class _Entry(NamedTuple):
    """The expression for a new field. It replaces only `implied`, the one that `evolve` stores by itself, if any."""

    path: Path
    text: str | None
    implied: str = ""


def mend_upgrade(program: Program, stored: Program, upgrade: Changes, new: Record) -> tuple[Changes, Record]:
    """Return the entries for the inverse of a written program, and its new type with room for their nulls.

    Args:
        stored: the program before readers mended it.
    """
    entries = {name: text for name, text in upgrade.items() if name != text or not _is_hidden_enumeration(stored, name)}

    decimals = list(_list_nearest_decimals(program, stored))
    for path, text, implied in (*decimals, *_list_unit_copies(program, stored), *_list_roundings(program)):
        is_free = not any(".".join(path[: depth + 1]) in entries for depth in range(len(path)))
        if entries.get(".".join(path)) == implied if implied else is_free:
            entries[".".join(path)] = text
    single = [entry.path for entry in decimals if not shape(find_field(new, entry.path).type).dims]
    return entries, with_null_values(new, single)


def _find_types(program: Program) -> tuple[Record, Record]:
    """Return the new type and the old one, with the units of their values."""
    return with_inner_units(parameter_type(program, Mode.IN)), with_inner_units(parameter_type(program, Mode.OUT))


def _list_unit_copies(program: Program, stored: Program) -> Iterator[_Entry]:
    new, old = _find_types(program)
    for path, origin in list_inner_changes(program):
        if not find_converted(program, path, new, old):
            continue
        if is_exact_copy(find_field(old, path), find_field(new, origin)):
            yield _Entry(origin, path_to_text(path, "old"))
        elif _has_implied_copy(stored, path):
            yield _Entry(origin, None, implied=".".join(path))


def _is_hidden_enumeration(stored: Program, name: str) -> bool:
    """Whether an entry only copies an enumeration back, and is stored because a test for null hides the step's copy."""
    new, old = _find_types(stored)
    path = tuple(name.split("."))
    if (
        path not in record_to_leaves(old)
        or not find_field(old, path).notes.symbols
        or not _has_implied_copy(stored, path)
    ):
        return False
    return program_to_value_effects(stored)[path] == Copy(path) and find_field(new, path).notes.default is None


def _has_implied_copy(stored: Program, path: Path) -> bool:
    """`evolve` stores the inverse of a copy that a check hides from the analysis."""
    effect = programs_to_effects([stored])[path]
    return isinstance(effect, Computed) and effect.exact is not None


def _list_nearest_decimals(program: Program, stored: Program) -> Iterator[_Entry]:
    """A decimal that also has a copy of its own kind is filled from that."""
    new, old = _find_types(program)
    decimals = {
        path: field
        for path, field in record_to_leaves(new).items()
        if (field.notes.logical or "").startswith(DECIMAL) and shape(field.type).core == INT64
    }
    if not decimals:
        return
    effects = program_to_value_effects(program)
    takes = invert_effects(effects, old, new)
    for path, field in record_to_leaves(old).items():
        effect = effects[path]
        if shape(field.type).core not in (FLOAT32, FLOAT64) or not isinstance(effect, Copy | Linear):
            continue
        if effect.source not in decimals or (effect.source in takes and takes[effect.source].path != path):
            continue
        notes = decimals[effect.source].notes
        with suppress(NotExpressibleError):  # their units do not convert
            scale = notes_to_scale(field.notes, notes)
            is_uncut = all(is_floating(operation.type) for operation in effect.operations[1:])
            if is_uncut and all(map(math.isclose, factor_and_offset(effect.operations), scale.invert())):
                digits = f"round({scale_number(path_to_text(path, 'old'), scale)})"
                precision = re.findall(r"\d+", notes.logical or "")[0]
                default = stored_default(decimals[effect.source])
                text = (
                    f"!(fabs({digits}) < 1e{precision}) ? {default if isinstance(default, int) else 'NULL'} : {digits}"
                )
                yield _Entry(effect.source, text)
                if scale == SAME and isinstance(programs_to_effects([stored])[path], Computed):
                    yield _Entry(effect.source, text, implied=".".join(path))


def _list_roundings(program: Program) -> Iterator[_Entry]:
    if all(isinstance(effect, Copy | Unwritten) for effect in programs_to_effects([program]).values()):
        return
    new, old = _find_types(program)
    effects = program_to_value_effects(program)
    for node in walk(without_pointees(fold_constants(program.checked).body)):
        if not isinstance(node, Assign) or (path := field_path(node.place)) not in record_to_leaves(old):
            continue
        origins = effects[path].sources & record_to_leaves(new).keys()
        if len(origins) != 1 or (rounding := _find_rounding(node.value, 0)) is None:
            continue
        (origin,) = origins
        implied, text = (_invert(operations, path, origin, old, new) for operations in rounding)
        take = invert_effects(effects, old, new).get(origin)
        if text and take is not None and take.path == path:
            yield _Entry(origin, text)
        elif text and implied:
            yield _Entry(origin, text, implied)


def _find_rounding(value: Expression, half: float) -> tuple[Operations, Operations] | None:
    """Return a linear function that is rounded by a half, with that half and without.

    Args:
        half: what must be added so that the expression around `value` rounds it; 0 if that cuts no fraction.
    """
    match value:
        case Convert() if not is_floating(value.type):
            return _find_rounding(value.value, 0.5)
        case Call(arguments=(argument,)) if value.function.name in ("floor", "trunc", "ceil"):
            return _find_rounding(argument, -0.5 if value.function.name == "ceil" else 0.5)
        case Choice():  # a generated check
            return _find_rounding(value.then, half) or _find_rounding(value.otherwise, half)
        case Convert():
            return _find_rounding(value.value, half)
    _, operations = find_linear(value) or (None, ())
    addends = takewhile(lambda operation: operation.op in ("+", "-"), reversed(operations))
    if not half or not any((addend.op, addend.constant) in (("+", half), ("-", -half)) for addend in addends):
        return None
    return operations, (*operations, Operation("-", FLOAT64, half))


def _invert(operations: Operations, path: Path, origin: Path, old: Record, new: Record) -> str:
    """Spell the inverse as `evolve` does. It is empty if an integer would get a fraction."""
    field = find_field(new, origin)
    text = invert_line(Scale(*to_coefficients(operations, constant_to_fraction)), path_to_text(path, "old"), field)
    return text and make_exact(text, old, "old", field).text

"""The entries of `upgrade` that readers add or correct. The stored ones decide IDs, and so stay as they are.

the step                              stored               readers run
`floor(x * 10 + 0.5)`                 `(x - 0.5) / 10.0`   `x / 10.0`
`round(x / 100.0)` for more decimals  nothing              a copy, which adds them
a copy of a decimal to a double       nothing              the nearest decimal, or null
`(int) price` for cents               nothing              the same stored number
a map of integers from ms to s        nothing              a copy, which converts the unit
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from ecode import Mode, Program
from ecode.defaults import stored_default
from ecode.semantics.arithmetic import is_floating
from ecode.types import FLOAT32, FLOAT64, INT64, Basic, Field, Kind, Record
from morph.analysis.roundings import Line, Piece, list_lines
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
from morph.linear import factor_and_offset
from morph.shortform.exact import make_exact
from morph.shortform.expressions import NotExpressibleError, path_to_text
from morph.shortform.factors import SAME, Scale
from morph.shortform.fills import Changes
from morph.shortform.inverse import find_field, find_takes, invert_effects
from morph.shortform.numbers import count_decimals, notes_to_scale, scale_number
from morph.shortform.recovered_fills import find_converted
from morph.shortform.storage_changes import count_readers, holds_all, list_storage_changes
from morph.shortform.upgrades import invert_line, is_exact_copy
from morph.stored_steps.inner_units import list_inner_changes
from morph.stored_steps.misread_units import list_misread, mend_elements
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

    types = _find_types(stored)[::-1]
    entries = {name: text and mend_elements(text, *types) for name, text in entries.items()}
    decimals = list(_list_nearest_decimals(program, stored))
    for path, text, implied in (*decimals, *_list_unit_copies(program, stored), *_list_computed(program, entries)):
        if entries.get(".".join(path)) == implied if implied else _is_free(path, entries):
            entries[".".join(path)] = text
    single = [entry.path for entry in decimals if not shape(find_field(new, entry.path).type).dims]
    return entries, with_null_values(new, single)


def list_added(program: Program, upgrade: Changes) -> set[Path]:
    """List the new fields whose expressions have an inverse only because readers add one."""
    added = {entry.path for entry in _list_computed(program, upgrade) if _is_free(entry.path, upgrade)}
    if not added:
        return added
    new, old = _find_types(program)
    return added - find_takes(program, old, new).keys()


def _is_free(path: Path, upgrade: Changes) -> bool:
    """Return True if an upgrade has no entry for a field, nor for a structure around it."""
    return not any(".".join(path[: depth + 1]) in upgrade for depth in range(len(path)))


def _find_types(program: Program) -> tuple[Record, Record]:
    """Return the new type and the old one, with the units of their values."""
    return with_inner_units(parameter_type(program, Mode.IN)), with_inner_units(parameter_type(program, Mode.OUT))


def _list_unit_copies(program: Program, stored: Program) -> Iterator[_Entry]:
    new, old = _find_types(program)
    for path, origin in (*list_inner_changes(program), *list_misread(stored)):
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


def _list_computed(program: Program, upgrade: Changes) -> Iterator[_Entry]:
    """List the entries for the expressions that change only a field's storage, round by a half, or cast cents."""
    if all(isinstance(effect, Copy | Unwritten) for effect in programs_to_effects([program]).values()):
        return
    new, old = _find_types(program)
    lines = list_lines(program.checked)
    takes = find_takes(program, old, new)
    filled = takes.keys() | {path for path in record_to_leaves(new) if ".".join(path) in upgrade}
    for path, origin in list_storage_changes(program, lines, old, new, filled):
        yield _Entry(origin, path_to_text(path, "old"))

    readers = count_readers(program)
    for line in lines:
        if line.path not in record_to_leaves(old) or line.source not in record_to_leaves(new):
            continue
        have = find_field(old, line.path)
        want = find_field(new, line.source)
        stored = upgrade.get(".".join(line.source)) or ""
        pieces: Sequence[Piece] = ()
        if stored:
            pieces = _match_implied(stored, line, old, want) if line.has_half and line.may_be_rewritten else ()
        elif line.source in takes:
            pieces = line.pieces if line.has_half and takes[line.source].path == line.path else ()
        # A field that several expressions read is split among them, as into degrees and minutes.
        elif line.is_sole and line.is_in_place and readers[line.source] == 1 and _gains_inverse(line, have, want):
            pieces = line.pieces
        if pieces and (text := _invert(pieces, line.path, old, want)):
            yield _Entry(line.source, text, implied=stored)


def _gains_inverse(line: Line, have: Field, want: Field) -> bool:
    """Return True if a half rounds a float to an integer, or a cast passes cents between a decimal and an integer."""
    if not _is_integer(have):
        return False
    if shape(want.type).core in (FLOAT32, FLOAT64):
        return line.has_half
    is_copy = not line.has_half and [(piece.factor, piece.offset) for piece in line.pieces] == [SAME]
    has_one_decimal = bool(count_decimals(have.notes)) != bool(count_decimals(want.notes))
    return is_copy and has_one_decimal and _is_integer(want) and holds_all(want, have, Fraction(1))


def _is_integer(field: Field) -> bool:
    """Return True if a field stores an amount as an integer, as a decimal of up to 18 digits does too."""
    core = shape(field.type).core
    return isinstance(core, Basic) and core.kind in (Kind.INTEGER, Kind.UNSIGNED) and not field.notes.symbols


def _match_implied(stored: str, line: Line, old: Record, want: Field) -> Sequence[Piece]:
    """Return the function to invert if a stored entry is the one that `evolve` derives, which keeps the halves.

    The result is empty for any other entry, which is the user's own.
    """
    first = line.pieces[0]
    offset = first.offset + first.half
    if stored == _invert([Piece(first.factor, offset)], line.path, old, want):
        return line.pieces

    # `evolve` takes a constant such as `0.1f` as it is written, and the typed tree has it as a float holds it.
    with suppress(NotExpressibleError):
        if inverse := make_exact(stored, old, "old", want).line:
            written = inverse.invert()
            is_generated = stored == _invert([Piece(*written)], line.path, old, want)
            has_factor = math.isclose(written.factor, first.factor, rel_tol=1e-6)
            if is_generated and has_factor and abs(written.offset - offset) < abs(first.half) / 100:
                return [replace(one, factor=written.factor, offset=written.offset - one.half) for one in line.pieces]
    return ()


def _invert(pieces: Sequence[Piece], path: Path, old: Record, want: Field) -> str:
    """Spell the inverse as `evolve` does. It is empty if an integer would get a fraction."""
    name = path_to_text(path, "old")
    texts = [invert_line(Scale(piece.factor, piece.offset), name, want) for piece in pieces]
    if not all(texts):
        return ""
    text = texts[0]
    if len(pieces) == 2:
        first = pieces[0]
        is_below = first.low == -math.inf
        border = first.factor * (first.high if is_below else first.low) + first.offset
        comparison = "<" if is_below == (first.factor > 0) else ">"
        text = f"{name} {comparison} {float(border)!r} ? {texts[0]} : {texts[1]}"
    return make_exact(text, old, "old", want).text

"""Finds the fields of which a step changes only the storage, although its expression is no copy.

    old field        new field        the step                why a copy undoes it
    decimal(12,2)    decimal(14,4)    `round(x / 100.0)`      it is a linear function with the factor of the decimals
    {A=0, B=1}       {B=0, A=1}       `1 - x`                 it gives each old name its number back

Only a new field that holds every old value counts, so that the copy can neither fail nor round. An expression that is
not linear is run on samples of the old field: each is copied to the new field, and must come back.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator
from fractions import Fraction

from ecode import Mode, ParameterError, Program, Trap
from ecode.types import FLOAT64, Field, Record
from morph.analysis.roundings import Line
from morph.analysis.samples import build_record, count_elements, find_range, list_samples, list_values
from morph.comparison.convertible import DECIMAL, shape
from morph.effects import Linear, parameter_type, program_to_value_effects
from morph.shortform.factors import Scale
from morph.shortform.inverse import find_field
from morph.shortform.numbers import count_decimals
from morph.units import Path, record_to_leaves, units_differ

_BUDGET = 200_000
"""The work that a step may do for one sample."""
_EXACT_IN_DOUBLE = 10**15


def list_storage_changes(
    program: Program, lines: Collection[Line], old: Record, new: Record, filled: Collection[Path]
) -> Iterator[tuple[Path, Path]]:
    """Give each such old field with its new one, those of one name first.

    Args:
        old, new: the types of the program, with the units of their values.
        filled: the new fields that have an inverse already.
    """
    effects = program_to_value_effects(program)
    readers = count_readers(program)
    sole_lines = {line.path: line for line in lines if line.is_sole and line.is_in_place}
    for path in sorted(record_to_leaves(old), key=lambda path: path not in effects[path].sources):
        origin = _find_origin(effects[path].sources, new)
        if origin is None or origin in filled or _list_extents(old, path) != _list_extents(new, origin):
            continue
        if origin != path and readers[origin] > 1:
            continue  # it may be split among them, as into dollars and cents
        have = find_field(old, path)
        want = find_field(new, origin)
        factor = Fraction(10) ** (count_decimals(want.notes) - count_decimals(have.notes))
        # Between plain numbers, a limit or a marker for null would pass the samples too.
        is_recoded = factor != 1 or bool(have.notes.symbols)
        if not (is_recoded or isinstance(effects[path], Linear)) or not holds_all(want, have, factor):
            continue
        pieces = sole_lines[path].pieces if path in sole_lines else ()
        is_proven = factor != 1 and {(piece.factor, piece.offset) for piece in pieces} == {Scale(1 / factor)}
        if is_proven or _returns_samples(program, path, origin, factor):
            yield path, origin


def count_readers(program: Program) -> Counter[Path]:
    """Count for each new field the old fields whose values depend on it."""
    effects = program_to_value_effects(program)
    old = parameter_type(program, Mode.OUT)
    return Counter(source for path in record_to_leaves(old) for source in effects[path].sources)


def _find_origin(sources: Collection[Path], new: Record) -> Path | None:
    """Return the only field among some that gives values, as the counts of arrays do not."""
    counts = {name for struct in new.structs for name in struct.controls}
    origins = [source for source in sources if source in record_to_leaves(new) and source[-1] not in counts]
    return origins[0] if len(origins) == 1 else None


def _list_extents(record: Record, path: Path) -> list[int | None]:
    """List the dimensions of a field and of the arrays around it."""
    return [dim for depth in range(len(path)) for dim in shape(find_field(record, path[: depth + 1]).type).dims]


def holds_all(want: Field, have: Field, factor: Fraction) -> bool:
    """Return True if the new field has each name of the old one, or room for each stored number times a factor."""
    if have.notes.symbols or want.notes.symbols:
        return bool(have.notes.symbols) and dict(have.notes.symbols).keys() <= dict(want.notes.symbols).keys()
    are_numbers = all((field.notes.logical or DECIMAL).startswith(DECIMAL) for field in (have, want))
    bounds = find_range(have)
    if not are_numbers or bounds is None or units_differ(have.notes.units, want.notes.units):
        return False
    if shape(want.type).core == FLOAT64:
        return max(map(abs, bounds)) < _EXACT_IN_DOUBLE
    room = find_range(want)
    return room is not None and factor >= 1 and room[0] <= bounds[0] * factor and bounds[1] * factor <= room[1]


def _returns_samples(program: Program, path: Path, origin: Path, factor: Fraction) -> bool:
    """Return True if the step gives each sample of the old field for its copy in the new one."""
    new = parameter_type(program, Mode.IN)
    old = parameter_type(program, Mode.OUT)
    samples = list_samples(old, path)
    if not samples or not list_samples(new, origin):
        return False
    want = find_field(new, origin)
    if want.notes.symbols:
        copies: list[int | float] = [dict(want.notes.symbols)[name] for name, _ in find_field(old, path).notes.symbols]
    else:
        copies = [float(sample * factor) if find_range(want) is None else int(sample * factor) for sample in samples]

    # The other parts of its structure are computed too, and a zero in them might end the record.
    neighbours = {
        leaf: [value for value in list_samples(new, leaf) if isinstance(value, bytes) or value >= 1][:1]
        for leaf in program.slices.reads([path[:1]]) & record_to_leaves(new).keys()
    }
    sliced = program.writing(path[:1])
    source, target = (param.name for param in program.params)
    for start in range(len(samples)):
        places = [(start + element) % len(samples) for element in range(count_elements(new, origin))]
        record = build_record(new, {**neighbours, origin: [copies[place] for place in places]})
        try:
            found = list_values(sliced.run({source: record}, budget=_BUDGET).outputs[target], path)
        except Trap, ParameterError:
            return False
        pairs = zip(found, (samples[place] for place in places), strict=False)
        # Large integers may pass through floats.
        if not found or not all(got is not None and math.isclose(got, sample, rel_tol=1e-15) for got, sample in pairs):
            return False
    return True

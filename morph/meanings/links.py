"""Reduces a step between two versions to its *links*: which field is proven to have the values of which.

These are the links from new to old. Those from old to new are the same ones, reversed.

    old.fee = new.fare;                 fare -> fee
    old.m = new.cm / 100;               cm -> m, with the factor 1/100
    old.free = new.total - new.used;    none, since `free` has two origins
    old.n = new.n / 10 * 10;            none, since it drops a digit that both fields have room for

A step also links a field that it ignores although both versions have it, and one that its `upgrade` copies back.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from itertools import dropwhile
from typing import NamedTuple

import ecode
from ecode.semantics.arithmetic import is_floating
from ecode.types import Field, Notes, Record
from morph.comparison.convertible import shape
from morph.effects import (
    Computed,
    Effect,
    Linear,
    Unwritten,
    effect_to_assignment,
    parameter_type,
    program_to_value_effects,
)
from morph.linear import Operations, constant_to_fraction, narrowest, to_coefficients
from morph.meanings.frozen import find_origin
from morph.meanings.frozen import is_given_up as is_given_up
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import SAME, Scale, units_to_scale
from morph.shortform.numbers import count_decimals, notes_to_scale
from morph.transforms import Transform, TransformGraph, Upgrade, complete_upgrade
from morph.units import Path, record_to_leaves, units_differ

MAX_ROUNDING = 0.01
"""How far the rounded constants of units may move a value that counts as the same: by this share, and this amount."""


class FieldLink(NamedTuple):
    """The field that has the values of another after a step.

    Attributes:
        scale: the function between the two, for values as readers see them, with the constants as they are written.
        units: the unit before and after the step, if it changes.
        may_limit: whether the program may replace some values, as one that saturates or that copies only sometimes.
    """

    path: Path
    scale: Scale = SAME
    units: tuple[str, str] | None = None
    may_limit: bool = False

    def reverse(self, origin: Path) -> FieldLink:
        """Return the link back to the field at which this one starts."""
        scale = SAME if self.scale is SAME else self.scale.invert()
        return FieldLink(origin, scale, self.units and (self.units[1], self.units[0]), self.may_limit)

    def find_conversion(self) -> Scale | None:
        """Return the exact conversion of its units, if it has their own constants, rounded to the digits written.

        So 3.28 stands for 3.28084, but `0.3048 * 1.005` is a calibration. Units that Pint cannot convert are believed.
        """
        if self.units is None:
            return None
        try:
            exact = units_to_scale(*self.units)
        except NotExpressibleError:
            return self.scale
        pairs = (self.scale, exact), (self.scale.invert(), exact.invert())
        has_factor = any(is_rounding(written.factor, own.factor) for written, own in pairs)
        has_offset = any(is_rounding(written.offset, own.offset) for written, own in pairs)
        return exact if has_factor and has_offset else None


def is_rounding(written: Fraction, exact: Fraction) -> bool:
    """Whether a constant is an exact number, rounded to the constant's digits.

    >>> [is_rounding(Fraction(text), Fraction("3.28084")) for text in ("3.28", "3.281", "3.29")]
    [True, True, False]
    """
    error = abs(written - exact)
    if error <= abs(exact) / 10**14:  # as near as the constants of a program can be
        return True
    if error >= abs(exact):
        return False
    last_digit = Decimal(repr(float(written))).normalize().as_tuple().exponent
    return error <= Fraction(10) ** int(last_digit) / 2


def is_dropped(effect: Effect, source: Record, target: Field) -> bool:
    """Whether a field gets no value of a record. An array may still get its length, if it shares its count."""
    counts = {name for struct in source.structs for name in struct.controls} if shape(target.type).dims else set()
    return all(path and path[-1] in counts for path in effect.sources)


def link_step(graph: TransformGraph, step: Transform) -> Mapping[Path, FieldLink]:
    """Return the links of a written step, by its new fields. Raises what `TransformGraph.effects` raises."""
    return _link_program(graph.program(step), step.upgrade)


def link_inverse(graph: TransformGraph, step: Transform) -> Mapping[Path, FieldLink]:
    """Return the links of a derived step's own program. An `upgrade` may contradict the written step."""
    return _link_program(graph.program(step), ())


@lru_cache(maxsize=1 << 10)
def _link_program(program: ecode.Program, upgrade: Upgrade) -> Mapping[Path, FieldLink]:
    source = parameter_type(program, ecode.Mode.IN)
    new = record_to_leaves(source)
    old = record_to_leaves(parameter_type(program, ecode.Mode.OUT))
    effects = program_to_value_effects(program)
    read = {origin for path in old for origin in effects[path].sources}
    upgrade = complete_upgrade(program, upgrade)
    inverses = dict(upgrade)

    down: dict[Path, FieldLink] = {}
    for path, field in old.items():
        effect = effects[path]
        if isinstance(effect, Unwritten) and path in new and path not in read and not is_given_up(path, upgrade):
            down[path] = FieldLink(path)
            continue
        origin = find_origin(effect, source)
        if origin is None or (origin in down and origin != path):  # of several copies, the one of the same name counts
            continue
        link = _link_assignment(path, effect, new[origin], field)
        is_copied_back = inverses.get(".".join(origin)) == ".".join(path)
        if link is None and is_copied_back and not units_differ(new[origin].notes.units, field.notes.units):
            link = FieldLink(path, may_limit=True)
        if link is not None:
            down[origin] = link
    return down


def _link_assignment(path: Path, effect: Effect, new: Field, old: Field) -> FieldLink | None:
    """Link a new field to the old field `path`, if that is a copy or a linear function of it."""
    assigned = effect_to_assignment(effect)
    if assigned is None or _loses_digits(assigned.operations):
        return None
    may_limit = isinstance(effect, Computed) and not (effect.exact or effect.is_checked)
    if isinstance(effect, Computed) and not (effect.exact or effect.is_in_place):
        return None
    is_converted = units_differ(new.notes.units, old.notes.units)
    if not isinstance(assigned, Linear):
        is_renumbered = bool(old.notes.symbols) and not set(new.notes.symbols) <= set(old.notes.symbols)
        if is_converted or is_renumbered:
            return None
        if new.notes.logical == old.notes.logical:
            return FieldLink(path, may_limit=may_limit)

    # Programs see stored numbers: 1.5 is 15 with one decimal, and 150 with two.
    factor, offset = to_coefficients(assigned.operations, constant_to_fraction)
    with suppress(NotExpressibleError):  # the two fields hold different sorts of value
        storage = notes_to_scale(Notes(new.notes.logical), Notes(old.notes.logical))
        scale = Scale(factor / storage.factor, offset / 10 ** count_decimals(old.notes))
        units = (new.notes.units or "", old.notes.units or "") if is_converted else None
        return FieldLink(path, scale, units, may_limit)
    return None


def _loses_digits(operations: Operations) -> bool:
    """Whether a linear function loses more than the type of its result does, as `n / 10 * 10` and `(long) x` do."""
    if narrowest(operations[:-1]) not in (None, *(last.type for last in operations[-1:])):
        return True
    after_division = dropwhile(lambda step: step.op not in ("/", "nearest") or is_floating(step.type), operations)
    return any(step.op == "*" for step in after_division)

"""The text of a number as a field of another type, unit or scale has it.

A floating-point field gets the nearest value. So does a whole number after a conversion of units; one that cannot hold
the value ends the record, as it does where fields match by name.

>>> from fractions import Fraction
>>> scale_number("new.t", Scale(Fraction(9, 5), Fraction(32))), scale_number("new.ms", Scale(Fraction(1, 1000)))
('new.t * 1.8 + 32.0', 'new.ms / 1000.0')
"""

from __future__ import annotations

import re
from dataclasses import replace
from fractions import Fraction

from ecode.semantics.arithmetic import limits, plain
from ecode.types import CHAR, Basic, Kind, Notes
from morph.comparison.convertible import DECIMAL, shape
from morph.places import Spot, quote
from morph.refusals import TRAP
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import SAME, Scale, units_to_scale

_AMOUNTS = {Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT, Kind.BOOLEAN}
_CODES = {Kind.CHAR, Kind.ENUMERATION}
"""Readers take these for unsigned numbers, and E-code for signed ones."""
_WORDS = {1: "char", 2: "short", 4: "int", 8: "long"}
_DIGITS = re.compile(r"decimal\(\d{1,2}, ?(\d{1,2})\)")


def refuse_wide_decimals(*spots: Spot) -> None:
    """Raise NotExpressibleError if a value that needs converting is a decimal in 16 characters."""
    if any((spot.notes.logical or "").startswith(DECIMAL) and shape(spot.type).core == CHAR for spot in spots):
        reason = "E-code can copy a decimal of more than 18 digits, but cannot convert or rescale it"
        raise NotExpressibleError(reason, "keep to 18 digits in both versions, or keep the old field beside a new one")


def type_to_c(type_: Basic) -> str:
    """The name of a basic type in a declaration."""
    number = plain(type_)
    if number is None:
        return "string"
    if number.kind is Kind.FLOAT:
        return "float" if number.size == 4 else "double"
    return "unsigned " * (number.kind is Kind.UNSIGNED) + _WORDS[number.size]


def count_decimals(notes: Notes) -> int:
    """The digits of a decimal after its point; none for other values."""
    return int(digits[1]) if (digits := _DIGITS.fullmatch(notes.logical or "")) else 0


def notes_to_scale(source: Notes, target: Notes) -> Scale:
    """What units and the digits of decimals ask for. Raises NotExpressibleError if the values mean other things."""
    meanings = [None if (notes.logical or "").startswith(DECIMAL) else notes.logical for notes in (source, target)]
    if meanings[0] != meanings[1]:
        raise NotExpressibleError(f"a {source.logical or 'plain value'} is not a {target.logical or 'plain value'}")
    scale = SAME
    if source.units and target.units and source.units != target.units:
        try:
            scale = units_to_scale(source.units, target.units)
        except NotExpressibleError as error:
            reason = f"the unit {source.units[:80]!r} does not convert to {target.units[:80]!r}: {error.reason}"
            raise NotExpressibleError(reason, error.hint) from None
    before, after = (10 ** count_decimals(notes) for notes in (source, target))
    return Scale(scale.factor * after / before, scale.offset * after)


def convert_value(source: Spot, target: Spot, scale: Scale | None) -> str:
    """The expression for a basic value; without a scale, notes decide. Raises NotExpressibleError."""
    have, want = source.core, target.core
    assert isinstance(have, Basic)
    assert isinstance(want, Basic)
    if scale is None and source.notes.symbols and (target.notes.symbols or want.kind is Kind.STRING):
        return _map_symbols(source, target)
    is_converted = scale is None
    if scale is None:
        scale = notes_to_scale(source.notes, target.notes)
    if have == want and scale == SAME and (plain(have) or have.kind is Kind.STRING):
        return source.value
    refuse_wide_decimals(source, target)
    if is_converted and have.kind in _CODES and want.kind in (Kind.INTEGER, Kind.UNSIGNED) and plain(have):
        source = replace(source, text=_to_unsigned(source), type=(have := Basic(Kind.UNSIGNED, have.size)))
    if not (plain(have) and plain(want) and (have.kind is want.kind or {have.kind, want.kind} <= _AMOUNTS)):
        raise NotExpressibleError(f"E-code does not convert {have} to {want}")
    if scale != SAME and have.kind not in _AMOUNTS:
        raise NotExpressibleError(f"E-code does not scale {source.notes.logical or have}")
    if want.kind is Kind.FLOAT:
        return scale_number(source.value, scale)
    if have.kind is not Kind.FLOAT and not scale.offset and 1 in (scale.factor.numerator, scale.factor.denominator):
        return _scale_whole(source.value, have, want, scale.factor)
    value = source.value if scale == SAME else f"round({scale_number(source.value, scale)})"
    least, most = _range(want)
    whole = f" && {value} == trunc({value})" * (scale == SAME)
    return f"{value} >= {least}.0 && {value} < {most + 1}.0{whole} ? {value} : {TRAP}"


def scale_number(value: str, scale: Scale) -> str:
    """A linear function in double precision, with the constants that round least."""
    factor, offset = scale
    if scale == SAME:
        return value
    if factor == 1:
        return _add(value, offset)
    if factor.denominator == 1 or (factor.numerator != 1 and len(repr(float(factor))) <= len(repr(float(1 / factor)))):
        return _add(f"{value} * {float(factor)!r}", offset)
    return f"{f'({_add(value, offset / factor)})' if offset else value} / {float(1 / factor)!r}"


def _add(value: str, offset: Fraction) -> str:
    return f"{value} {'-' if offset < 0 else '+'} {float(abs(offset))!r}" if offset else value


def _scale_whole(value: str, have: Basic, want: Basic, factor: Fraction) -> str:
    """Whole numbers stay exact: a double has too few digits for nanoseconds."""
    if not 0 < max(factor.numerator, factor.denominator) < 1 << 62 or factor < 0:
        raise NotExpressibleError(f"the factor {float(factor):g} is beyond whole numbers")
    (least, most), (own_least, own_most) = _range(want), _range(have)
    if factor >= 1:
        least, most = -(-least // factor.numerator), most // factor.numerator
        result = value if factor == 1 else f"{value} * {factor}{'U' * (want.kind is Kind.UNSIGNED)}L"
    else:
        step = factor.denominator
        least, most = least * step - (step - 1) // 2, most * step + (step - 1) // 2
        result = f"{value} / {step}L + {value} % {step}L * 2 / {step}L"
    checks = [f"{value} >= {least}L"] * (own_least < least)
    checks += [f"{value} <= {most}{'U' * (most >= 1 << 63)}L"] * (own_most > most)
    return f"{' && '.join(checks)} ? {result} : {TRAP}" if checks else result


def _range(type_: Basic) -> tuple[int, int]:
    return (0, 1) if type_.kind is Kind.BOOLEAN else limits(plain(type_) or type_)


def _to_unsigned(source: Spot) -> str:
    assert isinstance(source.core, Basic)
    return f"(unsigned {_WORDS[source.core.size]}) {source.value}"


def _map_symbols(source: Spot, target: Spot) -> str:
    """Enumerations match by the names of their values."""
    assert isinstance(source.core, Basic)
    numbers = dict(target.notes.symbols)
    if source.core == target.core and set(source.notes.symbols) <= set(target.notes.symbols):
        return source.value
    value = _to_unsigned(source)
    results = {
        number: numbers[name] if numbers else quote(name)
        for name, number in source.notes.symbols
        if name in numbers or not numbers
    }
    choices = "".join(f"{value} == {number} ? {result} : " for number, result in results.items())
    return choices + (TRAP if numbers else f'({TRAP}, "")')

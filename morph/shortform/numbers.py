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
from ecode.types import FLOAT32, FLOAT64, UINT64, Basic, Kind, Notes
from morph.comparison.convertible import DECIMAL
from morph.places import Spot, quote
from morph.refusals import TRAP
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import SAME, Scale, units_to_scale
from morph.type_names import name_type

_AMOUNTS = {Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT, Kind.BOOLEAN}
CODES = {Kind.CHAR, Kind.ENUMERATION}
"""Readers take these for unsigned numbers, and E-code for signed ones."""
WORDS = {1: "char", 2: "short", 4: "int", 8: "long"}
_MOMENTS = ("timestamp", "timestamp_ntz")
_DAY = 86_400_000_000
_DIGITS = re.compile(r"decimal\(\d{1,2}, ?(\d{1,2})\)")


def type_to_c(type_: Basic) -> str:
    """The name of a basic type in a declaration."""
    number = plain(type_)
    if number is None:
        return "string"
    if number.kind is Kind.FLOAT:
        return "float" if number.size == 4 else "double"
    return "unsigned " * (number.kind is Kind.UNSIGNED) + WORDS[number.size]


def count_decimals(notes: Notes) -> int:
    """The digits of a decimal after its point; none for other values."""
    return int(digits[1]) if (digits := _DIGITS.fullmatch(notes.logical or "")) else 0


def is_moment_and_number(*ends: Notes) -> bool:
    """Whether one is a timestamp, and the other a number that counts from 1970 in its unit."""
    return any(end.logical in _MOMENTS for end in ends) and any(end.units and not end.logical for end in ends)


def is_date_and_moment(*ends: Notes) -> bool:
    return any(end.logical in _MOMENTS for end in ends) and any(end.logical == "date" for end in ends)


def is_text_and_number(*ends: Spot) -> bool:
    kinds = {
        end.core.kind for end in ends if isinstance(end.core, Basic) and not (end.notes.logical or end.notes.symbols)
    }
    return Kind.STRING in kinds and not kinds.isdisjoint(_AMOUNTS - {Kind.BOOLEAN})


def notes_to_scale(source: Notes, target: Notes) -> Scale:
    """What units and the digits of decimals ask for. Raises NotExpressibleError if the values mean other things."""
    if is_date_and_moment(source, target):
        return Scale(Fraction(_DAY) if source.logical == "date" else Fraction(1, _DAY))
    if is_moment_and_number(source, target):
        source, target = (Notes(units="us") if notes.logical else notes for notes in (source, target))
    meanings = [None if (notes.logical or "").startswith(DECIMAL) else notes.logical for notes in (source, target)]
    if meanings[0] != meanings[1]:
        reason = f"a {source.logical or 'plain value'} is not a {target.logical or 'plain value'}"
        raise NotExpressibleError(
            reason, "state the unit of the number, or give an expression" * any(m in _MOMENTS for m in meanings)
        )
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
    if scale is None and source.notes.symbols and plain(have) and (target.notes.symbols or want.kind is Kind.STRING):
        return _map_symbols(source, target)
    is_converted = scale is None
    if scale is None:
        scale = notes_to_scale(source.notes, target.notes)
    if is_converted and target.notes.logical == "date" and source.notes.logical in _MOMENTS:
        return f"{source.value} / {_DAY}L - ({source.value} % {_DAY}L < 0)"  # the day that it is in, not the nearest
    if have == want and scale == SAME and (plain(have) or have.kind is Kind.STRING):
        return source.value
    if is_text_and_number(source, target) and scale == SAME and (plain(have) or plain(want)):
        return _parse_number(source.value, want) if have.kind is Kind.STRING else _format_number(source.value, have)
    if is_converted and have.kind in CODES and want.kind in (Kind.INTEGER, Kind.UNSIGNED) and plain(have):
        source = replace(source, text=_to_unsigned(source), type=(have := Basic(Kind.UNSIGNED, have.size)))
    if not (plain(have) and plain(want) and (have.kind is want.kind or {have.kind, want.kind} <= _AMOUNTS)):
        reason = f"E-code does not convert {name_type(have, source.notes)} to {name_type(want, target.notes)}"
        raise NotExpressibleError(reason)
    if scale != SAME and have.kind not in _AMOUNTS:
        raise NotExpressibleError(f"E-code does not scale {name_type(have, source.notes)}")
    if want.kind is Kind.FLOAT:
        return scale_number(source.value, scale)
    if have.kind is not Kind.FLOAT and not scale.offset and 1 in (scale.factor.numerator, scale.factor.denominator):
        return _scale_whole(source.value, have, want, scale.factor)
    value = source.value if scale == SAME else f"round({scale_number(source.value, scale)})"
    least, most = _range(want)
    whole = f" && {value} == trunc({value})" * (scale == SAME)
    return f"{value} >= {least}.0 && {value} < {most + 1}.0{whole} ? {value} : {TRAP}"


def _format_number(value: str, have: Basic) -> str:
    function = {FLOAT32: "ftoa", FLOAT64: "dtoa", UINT64: "ultoa"}.get(have, "ltoa")
    return f"{function}({value})"


def _parse_number(text: str, want: Basic) -> str:
    if want.kind is Kind.FLOAT:
        return f'atof({text}) == atof({text}) || {text} == "nan" || {text} == "NaN" ? atof({text}) : {TRAP}'
    whole = f"({type_to_c(want)}) atol({text})"
    return f"atof({text}) == {whole} ? {whole} : {TRAP}"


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
    return f"(unsigned {WORDS[source.core.size]}) {source.value}"


def _map_symbols(source: Spot, target: Spot) -> str:
    """Enumerations match by the names of their values; the target's default stands for those that it lacks."""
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
    if numbers and (default := target.notes.default) is not None:
        return choices + str(numbers[default] if isinstance(default, str) else default)
    return choices + (TRAP if numbers else f'({TRAP}, "")')

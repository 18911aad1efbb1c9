"""The statements that convert a decimal of more than 18 digits: 16 characters, the lowest first.

They compute in 32 digits of base 256, in two's complement, which no change of scale overflows.
"""

from __future__ import annotations

from collections.abc import Iterator
from fractions import Fraction

from ecode.types import CHAR, INT64, Array, Basic, Kind, Type
from morph.comparison.convertible import DECIMAL
from morph.places import Spot
from morph.refusals import MISFIT, TRAP, remark
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import Scale

_STEP = 10**16
"""The greatest power of ten whose product with a digit fits a `long`."""


def is_wide_decimal(spot: Spot) -> bool:
    return (spot.notes.logical or "").startswith(DECIMAL) and spot.core == Array(CHAR, (16,))


def group_digits(spot: Spot) -> Type:
    """The type of a value; a list of wide decimals has these as its elements, not their characters."""
    match spot.core:
        case Array(Basic(Kind.CHAR), (length, 16)) if (spot.notes.logical or "").startswith(DECIMAL):
            return Array(Array(CHAR, (16,)), (length,))
    return spot.core


def convert_decimal(source: Spot, target: Spot, scale: Scale, digits: str, carry: str, counter: str) -> list[str]:
    """A wide target is written; the value for a narrow one is left in `carry`. Raises NotExpressibleError.

    Args:
        digits, carry, counter: variables. The first has 33 elements, of which the last keeps the sign.
    """
    is_whole = is_wide_decimal(source) or (isinstance(source.core, Basic) and source.core.kind is Kind.INTEGER)
    power = max(scale.factor, 1 / scale.factor)
    is_shift = not scale.offset and power in (10**n for n in range(39))
    if not (is_whole and is_shift and (is_wide_decimal(target) or target.core == INT64)):
        reason = "a decimal of more than 18 digits converts only to decimals and int64, and by powers of ten"
        raise NotExpressibleError(reason, "keep the old field beside a new one")
    digit, sign = f"{digits}[{counter}]", f"{digits}[32]"

    def count(start: int, end: int) -> str:
        return f"for ({counter} = {start}; {counter} < {end}; {counter}++)"

    def multiply(factor: object, addend: str = "0") -> list[str]:
        return [
            f"{carry} = {addend};",
            f"{count(0, 32)} {{ {carry} += {digit} * {factor}; {digit} = {carry} & 255; {carry} >>= 8; }}",
        ]

    if is_wide_decimal(source):
        lines = [
            f"{count(0, 32)} {digit} = ({counter} < 16 ? {source.value}[{counter}] : {source.value}[15] >> 7) & 255;"
        ]
    else:
        lines = [f"{count(0, 32)} {digit} = (long) {source.value} >> ({counter} < 8 ? 8 * {counter} : 63) & 255;"]
    if scale.factor >= 1:
        lines += [line for step in _split(power) for line in multiply(step)]
    else:
        lines += [f"{sign} = {digits}[31] ? -1 : 1;", *multiply(sign)]
        for step in _split(power):
            top = f"{digits}[31 - {counter}]"
            divide = f"{carry} = {carry} * 256 + {top}; {top} = {carry} / {step}; {carry} %= {step};"
            lines += [f"{carry} = 0;", f"{count(0, 32)} {{ {divide} }}"]
        lines += multiply(sign, f"{sign} * ({carry} * 2 >= {step})")
    size = 16 if is_wide_decimal(target) else 8
    is_spare = f"{digit} == ({digits}[{size - 1}] > 127) * 255"
    lines.append(f"{count(size, 32)} {digit} = {is_spare} ? 0 : {TRAP};{remark(target.path, MISFIT)}")
    if is_wide_decimal(target):
        return [*lines, f"{count(0, 16)} {target.text}[{counter}] = {digit};"]
    return [*lines, f"{carry} = 0;", f"{count(0, 8)} {carry} |= {digit} << 8 * {counter};"]


def _split(power: Fraction) -> Iterator[int]:
    while power > 1:
        yield min(int(power), _STEP)
        power /= _STEP

"""The text of a number in one unit -> the exact number in another."""

from __future__ import annotations

from decimal import Context, Decimal, localcontext
from fractions import Fraction

from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import SAME, units_to_scale


def convert(text: str, units: str, wanted: str) -> Decimal:
    """A number in some units as one in others, to 34 digits; whole where it is whole.

    Raises ValueError for what is not a number, and for units that are unknown or of different dimensions.

    >>> convert("10", "min", "sec"), convert("1.5", "KiB", "bytes"), convert("212", "F", "C")
    (Decimal('600'), Decimal('1536'), Decimal('100'))
    """
    try:
        factor, offset = SAME if units == wanted else units_to_scale(units, wanted)
    except NotExpressibleError as error:
        raise ValueError(error.reason) from None
    stripped = text.strip(" \t\r\n")
    if len(stripped) > 400 or not stripped.isascii() or "_" in stripped:
        raise ValueError("not a number")
    try:
        exact = Decimal(stripped)
    except ArithmeticError:
        raise ValueError("not a number") from None
    if not exact.is_finite() or abs(exact.adjusted()) > 400:
        raise ValueError(f"cannot be converted from {units[:40]!r} to {wanted[:40]!r}")
    made = Fraction(exact) * factor + offset
    with localcontext(Context(prec=34)):
        if made.denominator == 1 and abs(made.numerator) < 10**34:
            return Decimal(made.numerator)
        return Decimal(made.numerator) / Decimal(made.denominator)

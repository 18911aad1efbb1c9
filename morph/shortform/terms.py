"""`Term`: a piece of an expression in C, with the range of its values; and operators that give the exact result.

>>> ms = combine("ms", ".", INT32, ())
>>> compute("*", ms, number_to_term(1000)).text, compute("/", ms, number_to_term(1000)).is_changed
('(long) ms * 1000', False)
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Any

from ecode.semantics.arithmetic import OPERATORS, Number, is_floating, limits, promote, usual
from ecode.types import FLOAT32, FLOAT64, INT32, INT64, UINT64, Basic, Field
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import Scale
from morph.shortform.numbers import type_to_c

_LEVELS = ("?", "||", "&&", "|", "^", "&", "== !=", "< <= > >=", "<< >>", "+ -", "* / %", "!", ".")
RANKS = {op: rank for rank, level in enumerate(_LEVELS) for op in level.split()}

WRAPPING = ("+", "-", "*", "<<", "&", "|", "^")
"""The low bits of their results depend only on the low bits of their operands."""

ROUNDOFF = {FLOAT32: 2.0**-24, FLOAT64: 2.0**-53}


@dataclass(frozen=True, slots=True)
class Term:
    """
    Attributes:
        rank: of its outermost operator.
        type: before promotion; None if it is no number.
        low, high: infinite if it may be NaN.
        checks: the conditions that its value is exact, in the order of evaluation.
        nulls: it is null if one of these holds.
        is_changed: whether C may give another value for the text that the user wrote.
        estimate: its value in double precision, if it may have wrapped and `checks` do not say so yet.
        errors: the relative errors of its roundings, of `size` if terms may cancel.
        line: the linear function of one field that it is, but for rounding.
        field: that it reads unchanged.
    """

    text: str
    rank: int = RANKS["."]
    type: Basic | None = None
    low: Number = -math.inf
    high: Number = math.inf
    checks: tuple[str, ...] = ()
    nulls: tuple[str, ...] = ()
    is_changed: bool = False
    estimate: Term | None = None
    has_fraction: bool = False
    drops_remainder: bool = False
    errors: tuple[float, ...] = ()
    size: str = ""
    line: Scale | None = None
    field: Field | None = None

    @property
    def is_float(self) -> bool:
        return self.type is not None and is_floating(self.type)

    @property
    def is_integer(self) -> bool:
        return self.type is not None and not self.is_float

    @property
    def is_constant(self) -> bool:
        return self.low == self.high

    @property
    def magnitude(self) -> str:
        return self.size or (repr(abs(float(self.low))) if self.is_constant else f"fabs({self.text})")

    def fits(self, type_: Basic) -> bool:
        least, most = limits(type_)
        return least <= self.low and self.high <= most

    def before(self, op: str) -> str:
        """Its text as the left or the only operand."""
        return self.text if self.rank >= RANKS[op] else f"({self.text})"

    def after(self, op: str) -> str:
        return self.text if self.rank > RANKS[op] else f"({self.text})"

    def requiring(self, *checks: str) -> Term:
        return replace(self, checks=(*self.checks, *checks), is_changed=self.is_changed or bool(checks))


def number_to_term(number: int) -> Term:
    type_ = next(type_ for type_ in (INT32, INT64, UINT64) if abs(number) <= limits(type_)[1])
    return Term(str(number), RANKS["!"], type_, number, number)


def combine(text: str, op: str, type_: Basic | None, operands: Iterable[Term], **known: Any) -> Term:
    """A term with any value of a type, which needs what its operands need."""
    operands = [settle(operand) for operand in operands]
    checks = dict.fromkeys(check for operand in operands for check in operand.checks)
    nulls = dict.fromkeys(null for operand in operands for null in operand.nulls)
    term = Term(text, RANKS[op], type_, checks=(*checks,), nulls=(*nulls,))
    if type_ is not None and is_floating(type_):
        known = {"has_fraction": True, "errors": (ROUNDOFF[type_],)} | known
    elif type_ is not None:
        known = dict(zip(("low", "high"), limits(type_), strict=True)) | known
    known.setdefault("is_changed", any(operand.is_changed for operand in operands))
    return replace(term, **known)


def join(op: str, left: Term, right: Term, type_: Basic | None, **known: Any) -> Term:
    """An operator by C's rules."""
    return combine(f"{left.before(op)} {op} {right.after(op)}", op, type_, (left, right), **known)


def cast(term: Term, type_: Basic) -> Term:
    """The same value in another type."""
    if term.type == type_:
        return term
    text = f"({type_to_c(type_)}) {term.before('!')}"
    return replace(term, text=text, rank=RANKS["!"], type=type_, is_changed=True, field=None)


def settle(term: Term) -> Term:
    """With the check that it has not wrapped, which would move it by 2 ** 64."""
    if term.estimate is None or term.type is None:
        return term
    least, most = limits(term.type)
    check = f"fabs({term.estimate.before('-')} - {term.after('-')}) < 1e18"
    return replace(term, estimate=None, low=max(term.low, least), high=min(term.high, most)).requiring(check)


def confine(term: Term, least: int, most: int) -> Term:
    """With the checks that an integer is in a range."""
    term = settle(term)
    checks = [f"{term.before('<')} >= {least}L"] * (term.low < least)
    checks += [f"{term.before('<')} <= {most}{'U' * (most >= 1 << 63)}L"] * (term.high > most)
    low, high = (min(max(bound, least), most) for bound in (term.low, term.high))
    return replace(term, low=low, high=high).requiring(*checks)


def check_remainder(*terms: Term) -> None:
    """Raise NotExpressibleError for a quotient of integers, which is nearly never meant to become a float."""
    if any(term.drops_remainder for term in terms):
        hint = "write 100.0 for 100, or (double)a / b; to drop the remainder on purpose, write trunc((double)a / b)"
        raise NotExpressibleError("the expression divides integers, so that 40 / 100 would give 0.0", hint)


def unify(left: Term, right: Term) -> tuple[Term, Term, Basic]:
    """Two numbers, and a type in which C sees the values of both."""
    assert left.type is not None
    assert right.type is not None
    common, left, right = usual(left.type, right.type), settle(left), settle(right)
    if is_floating(common):
        check_remainder(left, right)
    elif not (left.fits(common) and right.fits(common)):
        left, right = (cast(confine(side, *limits(INT64)), INT64) for side in (left, right))
        return left, right, INT64
    return left, right, common


def compare(op: str, left: Term, right: Term) -> Term:
    """`x == -1` tests an unsigned number for all bits, as in C, since it would otherwise never hold."""
    is_marker = op in ("==", "!=") and (left.is_constant or right.is_constant)
    if left.type and right.type and not is_marker:
        left, right, _ = unify(left, right)
    return join(op, left, right, INT32, low=0, high=1)


def compute(op: str, left: Term, right: Term, bits: int | None = None, *, prefers_unsigned: bool = False) -> Term:
    """An arithmetic operator.

    Args:
        bits: how many low bits of an integer result matter; by default its value does.
        prefers_unsigned: whether a difference of unsigned numbers needs the upper half of their range, not a sign.
    """
    if left.type is None or right.type is None or ((left.is_float or right.is_float) and op not in "+-*/"):
        return join(op, left, right, None)  # the compiler judges it
    if left.is_float or right.is_float:
        return _compute_float(op, *unify(left, right))
    own = promote(left.type) if op in ("<<", ">>") else usual(left.type, right.type)
    if op in ("/", "%") or (op in "|^" and own == UINT64 and bits is None):
        left, right, own = unify(left, right)
    elif op in ("<<", ">>"):
        left, right = settle(left), confine(right, 0, 63)
        if right.high >= 8 * own.size:
            left = cast(left, own := INT64)
    elif op not in "+-":
        left, right = settle(left), settle(right)
    low, high = _bound(op, left, right)
    exact = Term("", low=low, high=high)
    if bits is not None and bits <= 8 * own.size and not exact.fits(own):
        return join(op, left, right, own)
    is_unsigned = low >= 0 or (own == UINT64 and prefers_unsigned)
    type_ = own if exact.fits(own) else UINT64 if is_unsigned and not exact.fits(INT64) else INT64
    wide = replace(left if own.size == type_.size else cast(left, type_), estimate=None)
    term = cast(join(op, wide, replace(right, estimate=None), own if own.size == 8 else type_), type_)
    if not exact.fits(type_) and bits is not None:
        return combine(term.before("!"), "!", type_, [term])
    if op in "&|^":  # which keeps the width for `~`
        widths = (side.type for side in (left, right) if side.type and not side.is_constant and exact.fits(side.type))
        type_ = max((width for width in widths if promote(width) == type_), key=lambda t: t.size, default=type_)
    is_quotient = op == "/" and not right.low == right.high == 0  # which refuses a record
    return replace(
        term,
        type=type_,
        low=low,
        high=high,
        estimate=None if exact.fits(type_) else _estimate(op, left, right),
        drops_remainder=is_quotient or (op in "+-*" and (left.drops_remainder or right.drops_remainder)),
        line=_follow_line(op, left, right) if op in "+-*" else None,
    )


def _estimate(op: str, left: Term, right: Term) -> Term:
    if op == "<<":
        return Term(f"ldexp({left.text}, {right.text})")
    return join(op, left.estimate or cast(left, FLOAT64), right.estimate or right, FLOAT64)


def _bound(op: str, left: Term, right: Term) -> tuple[int, int]:
    """The range of an operator's results on integers without a limit of width."""
    a, b, c, d = map(int, (left.low, left.high, right.low, right.high))
    top = 1 << max(bound.bit_length() for bound in (b, d, max(~a, 0), max(~c, 0)))
    match op:
        case "%":
            rest = max(-c, d, 1) - 1
            return max(min(a, 0), -rest), min(max(b, 0), rest)
        case "/":
            results = [int(Fraction(x, y)) for x in (a, b) for y in (c, d, -1, 1) if y and c <= y <= d] or [0]
        case "<<" | ">>":
            results = [x << y if op == "<<" else x >> y for x in (a, b) for y in (c, d)]
        case "&" if max(a, c) >= 0 and (a, c) != (b, d):
            return 0, min(high for low, high in ((a, b), (c, d)) if low >= 0)
        case "&" | "|" | "^" if (a, c) != (b, d):
            return -top * (min(a, c) < 0), top - 1
        case _:
            results = [OPERATORS[op](x, y) for x in (a, b) for y in (c, d)]
    return min(results), max(results)


def _compute_float(op: str, left: Term, right: Term, type_: Basic) -> Term:
    results = [math.inf, -math.inf]
    if math.isfinite(left.low + left.high + right.low + right.high) and not (
        op == "/" and right.low <= 0 <= right.high
    ):
        pairs = ((float(x), float(y)) for x in (left.low, left.high) for y in (right.low, right.high))
        results = [x / y if op == "/" else OPERATORS[op](x, y) for x, y in pairs]
    errors = left.errors + right.errors
    is_exact = not errors and op != "/" and max(map(abs, results)) * ROUNDOFF[type_] < 2**-8
    size = f"{left.magnitude} {op} {(right if op == '*' else replace(right, size='')).magnitude}"
    return replace(
        join(op, left, right, type_, low=min(results), high=max(results)),
        has_fraction=op == "/" or left.has_fraction or right.has_fraction,
        errors=() if is_exact else (*errors, ROUNDOFF[type_]),
        size=f"({left.magnitude} + {right.magnitude})" if op in "+-" else size * bool(left.size or right.size),
        line=_follow_line(op, left, right),
    )


def _follow_line(op: str, left: Term, right: Term) -> Scale | None:
    line, other = (left.line, right) if left.line else (right.line, left)
    if line is None or not other.is_constant or not math.isfinite(other.low) or (op == "/" and other is left):
        return None
    (factor, offset), constant = line, Fraction(repr(other.low))
    if op == "+":
        return Scale(factor, offset + constant)
    if op == "-":
        return Scale(factor, offset - constant) if other is right else Scale(-factor, constant - offset)
    by = 1 / constant if op == "/" and constant else constant
    return Scale(factor * by, offset * by) if by else None


def negate(condition: Term) -> Term:
    return combine(f"!{condition.before('!')}", "!", INT32, [condition], low=0, high=1)


def guard(condition: Term, term: Term) -> Term:
    """A term that is evaluated only under a condition."""
    term = settle(term)
    checks = tuple(f"({negate(condition).text} || {check})" for check in term.checks)
    nulls = tuple(f"{condition.before('&&')} && {null}".removesuffix(" && 1") for null in term.nulls)
    return replace(term, checks=checks, nulls=nulls)


def choose(condition: Term, then: Term, otherwise: Term) -> Term:
    type_, known = None, dict[str, Any]()
    if then.type and otherwise.type:
        then, otherwise, type_ = unify(then, otherwise)
        known = {
            "low": min(then.low, otherwise.low),
            "high": max(then.high, otherwise.high),
            "has_fraction": then.has_fraction or otherwise.has_fraction,
            "drops_remainder": then.drops_remainder or otherwise.drops_remainder,
            "errors": max(then.errors, otherwise.errors, key=sum),
        }
    text = f"{condition.after('?')} ? {then.after('?')} : {otherwise.text}"
    return combine(text, "?", type_, (condition, guard(condition, then), guard(negate(condition), otherwise)), **known)


def cut_fraction(term: Term, least: int, most: int) -> Term:
    """A floating-point number for an integer in a range: the one that it misses only by its errors, if there is one."""
    error = float(f"{1.1 * sum(term.errors):.2g}") if term.has_fraction and len(term.errors) > 1 else 0.0
    below = float(least - 1) + min(0.5, error * (1 - least)) if least > -(1 << 53) else math.nextafter(least, -math.inf)
    above = float(most + 1) - min(0.5, error * (most + 1))
    slack = max(-term.low, term.high) * sum(term.errors)
    if not (below < term.low - slack and term.high + slack < above):
        term = term.requiring(f"{term.before('<')} > {below!r}", f"{term.before('<')} < {above!r}")
    if error:
        text = f"fabs(remainder({term.text}, 1)) <= {error!r} * {term.magnitude} ? round({term.text}) : {term.text}"
        term = replace(term, text=text, rank=RANKS["?"], is_changed=True)
    whole = cast(term, UINT64 if most >= 1 << 63 else INT64)
    return replace(whole, low=least, high=most, has_fraction=False, is_changed=term.is_changed)

"""A linear function of a number as a program computes it: operations with constants, each in its own type.

>>> from ecode.types import FLOAT64, INT16, INT32
>>> steps = (Operation("as", INT32), Operation("as", FLOAT64), Operation("*", FLOAT64, 1.5), Operation("-", FLOAT64, 2))
>>> factor_and_offset(steps), may_lose(steps)
((1.5, -2.0), False)
>>> print(narrowest((Operation("as", INT32), Operation("as", INT16), Operation("as", INT32))))
int16
"""

from __future__ import annotations

import math
import sys
from collections.abc import Callable
from dataclasses import dataclass
from fractions import Fraction
from functools import lru_cache
from itertools import takewhile
from typing import Literal, TypeAlias

from ecode.semantics.arithmetic import Number, is_floating, limits, plain
from ecode.types import FLOAT32, FLOAT64, Basic, Kind

LARGEST = {FLOAT32: (2 - 2.0**-23) * 2.0**127, FLOAT64: sys.float_info.max}
"""The greatest finite number of each float."""

_DIGITS = {4: 24, 8: 53}
_BITS = {Kind.CHAR, Kind.ENUMERATION, Kind.UNSIGNED}
"""Kinds that readers see as unsigned numbers, whatever sign a program gives them."""


@dataclass(frozen=True, slots=True)
class Operation:
    """`value op constant` in a type; `as` converts to the type, and `from` subtracts the value from the constant.
    `nearest` divides whole numbers, and rounds halves away from zero. `is_cast` marks a written cast."""

    op: Literal["as", "+", "-", "from", "*", "/", "nearest"]
    type: Basic
    constant: Number = 0
    is_cast: bool = False


Operations: TypeAlias = tuple[Operation, ...]
"""The first is `as` the type of the field that is read, the last `as` the type of the field that is written."""


def factor_and_offset(operations: Operations) -> tuple[float, float]:
    """The function without rounding and overflow; infinite if a float cannot hold the coefficients."""
    factor, offset = to_coefficients(operations, Fraction)
    try:
        return float(factor), float(offset)
    except OverflowError:
        return math.inf, math.inf


def to_coefficients(operations: Operations, to_fraction: Callable[[Number], Fraction]) -> tuple[Fraction, Fraction]:
    """The exact factor and offset, with `to_fraction` for each constant."""
    factor, offset = Fraction(1), Fraction(0)
    for operation in operations:
        constant = to_fraction(operation.constant)
        match operation.op:
            case "+":
                offset += constant
            case "-":
                offset -= constant
            case "from":
                factor, offset = -factor, constant - offset
            case "*":
                factor, offset = factor * constant, offset * constant
            case "/" | "nearest":
                factor, offset = factor / constant, offset / constant
    return factor, offset


def constant_to_fraction(number: Number) -> Fraction:
    """The number that a constant stands for: 1.8 is 9/5, and 0.5555555555555556 is 5/9."""
    simple = Fraction(number).limit_denominator(10**6)
    return simple if math.isclose(simple, number, rel_tol=4e-16) else Fraction(repr(number))


def may_lose(operations: Operations) -> bool:
    """Whether a value may be narrowed, truncated or wrapped. Floating-point rounding does not count."""
    divides = any(
        step.op in ("/", "nearest") and not is_floating(step.type) and abs(step.constant) != 1 for step in operations
    )
    return divides or bool(_too_narrow(operations))


def holds(wide: Basic, narrow: Basic) -> bool:
    """Whether a type has all numbers of another."""
    return not may_lose((Operation("as", narrow), Operation("as", wide)))


def casts_to_float32(operations: Operations) -> bool:
    """Whether the program has a written `(float)`."""
    return any(operation.is_cast and operation.type == FLOAT32 for operation in operations)


def list_overflows(operations: Operations, *, are_ordered: bool = False) -> frozenset[Basic]:
    """List the floats in which a finite number may become infinite: after the last cast, or else up to it."""
    ordered, overflows = set[Basic](), set[Basic]()
    largest = LARGEST.get(operations[0].type, 2.0**64) if operations else 0
    for step in operations[1:]:
        if step.type not in LARGEST:
            ordered, overflows, largest = set(), set(), 2.0**64
            continue
        if step.op == "/":
            largest /= abs(step.constant)
        elif step.op != "as":
            largest = largest * abs(step.constant) if step.op == "*" else largest + abs(step.constant)
        if largest > LARGEST[step.type]:
            overflows.add(step.type)
        if step.is_cast:
            ordered, overflows = ordered | overflows, set()
        largest = min(largest, LARGEST[step.type])
    return frozenset(ordered if are_ordered else overflows)


@lru_cache(maxsize=1 << 10)
def is_exact(operations: Operations) -> bool:
    """Whether a value is only converted, and stays the same but for the digits that a narrower float lacks."""
    steps = list(operations[:1])
    for step in operations[1:]:
        if not (is_floating(step.type) and is_floating(steps[-1].type)):
            steps.append(step)
    return all(step.op == "as" for step in operations) and not may_lose(tuple(steps))


def is_identity(operations: Operations) -> bool:
    """Whether a value keeps its type, and nothing happens to it."""
    return all(step == operations[0] for step in operations[1:])


def join(first: Operations, second: Operations) -> Operations:
    """One function after another, without conversions to the type that a value has already."""
    if first[-1:] != second[:1]:
        return first + second
    return first if is_identity(second) else first + second[1:]


def narrowest(operations: Operations) -> Basic | None:
    """The first type that a value is converted to although it may not fit."""
    return next((step.type for step in _too_narrow(operations) if step.op == "as"), None)


def _too_narrow(operations: Operations) -> list[Operation]:
    """The operations whose type lacks some of their results."""
    narrow: list[Operation] = []
    low = high = 0
    before: Basic | None = None
    for step in operations:
        type_, least, most = step.type, *_whole_numbers(step.type)
        if before is None or (step.op == "as" and before.size == type_.size and {before.kind, type_.kind} <= _BITS):
            low, high = least, most
        elif is_floating(before):
            narrow += [step] * (not is_floating(type_) or type_.size < before.size)
            low, high = least, most
        else:
            low, high = sorted(apply_exactly(step, bound) for bound in (low, high))
            if low < least or high > most:
                narrow.append(step)
                low, high = least, most
        before = type_
    return narrow


def _whole_numbers(type_: Basic) -> tuple[int, int]:
    """The range in which a type has every whole number."""
    if is_floating(type_):
        return -(1 << _DIGITS[type_.size]), 1 << _DIGITS[type_.size]
    return (0, 1) if type_.kind is Kind.BOOLEAN else limits(plain(type_) or type_)


def apply_exactly(step: Operation, value: int) -> int:
    """An operation on whole numbers, without a limit of width."""
    constant = int(step.constant)
    if step.op == "nearest":
        return math.trunc(Fraction(value, constant) + Fraction(-1 if value < 0 else 1, 2))
    if step.op == "/":
        return math.trunc(Fraction(value, constant))
    results = {"+": value + constant, "-": value - constant, "from": constant - value, "*": value * constant}
    return results.get(step.op, value)


def may_wrap(operations: Operations, least: int, most: int) -> bool:
    """Whether an integer may wrap around for some whole number between two. If none does, the results keep the order of
    the numbers or reverse it, however they are rounded."""
    bounds = [least, most]
    for step in takewhile(lambda step: not is_floating(step.type), operations):
        low, high = _whole_numbers(step.type)
        bounds = [apply_exactly(step, bound) for bound in bounds]
        if min(bounds) < low or max(bounds) > high:
            return True
    return False

"""Finds the stored numbers for which a linear function passes the checks of `integer_range`.

A column that steps only copy or scale is decoded without their programs. The function keeps or reverses the order of
numbers, so its decoder needs only two bounds:

>>> from ecode.types import INT16, INT32
>>> tenth = (Operation("as", INT32), Operation("/", INT32, 10), Operation("as", INT16))
>>> find_stored_range(tenth)
(-327689, 327679)
"""

from __future__ import annotations

import math
import struct
from collections.abc import Callable, Iterator
from functools import partial

from ecode.semantics.arithmetic import Number, compute, convert, is_floating, is_signed, limits, plain
from ecode.types import Basic, Kind
from morph.linear import Operation, Operations, apply_exactly, holds, list_overflows

_SUMS = ("+", "-", "from", "*")
_BITS = {4: ("f", "I"), 8: ("d", "Q")}


class UnorderedError(Exception):
    """No two bounds say which numbers fit. Only the programs can check them."""


def needs_check(operations: Operations) -> bool:
    """Whether some stored number makes a bad record."""
    try:
        return find_stored_range(operations) is not None
    except UnorderedError:
        return True


def find_stored_range(operations: Operations) -> tuple[Number, Number] | None:
    """Return the least and the greatest number that fit, or None if all do. Raises UnorderedError."""
    if list_overflows(operations) and list_overflows(operations, are_ordered=True):
        raise UnorderedError  # an infinite result does not show which it was
    if all(is_floating(step.type) or step == operations[0] for step in operations[1:]):
        return None
    if any(step.type.kind not in (Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT) for step in operations):
        if any(map(_may_narrow, operations, operations[1:])):
            raise UnorderedError
        return None
    stored = operations[0].type
    whole = first, last = _list_ends(stored)
    for end, is_checked in _list_results(operations):
        room, result = limits(operations[end].type), partial(_compute, operations[: end + 1])
        if all(room[0] <= result(place) <= room[1] for place in (first, last)):
            continue
        if not is_checked:  # A cast wraps here, and starts another function.
            if needs_check((Operation("as", operations[end].type), *operations[end + 1 :])):
                raise UnorderedError
            break
        if _may_be_modular(operations, end):
            raise UnorderedError
        first, last = _narrow(result, first, last, room)
    return None if (first, last) == whole else (_to_number(stored, first), _to_number(stored, last))


def _may_narrow(before: Operation, step: Operation) -> bool:
    """For characters, enumerations and booleans, which only programs convert."""
    type_, earlier = plain(step.type), plain(before.type)
    if type_ is None or earlier is None or is_floating(type_) or step.is_cast:
        return False
    return step.op != "as" or not holds(type_, earlier)


def _list_results(operations: Operations) -> Iterator[tuple[int, bool]]:
    """Give the number of each operation whose integer result may wrap, and whether that is an error."""
    for number, (step, then) in enumerate(zip(operations, (*operations[1:], None), strict=True)):
        if number == 0 or is_floating(step.type):
            continue
        if step.op in _SUMS and then is not None and not step.is_cast:
            keeps_low_bits = then.op == "as" and not is_floating(then.type) and then.type.size <= step.type.size
            if then.op in _SUMS or (keeps_low_bits and (then.is_cast or step.type.size < 8)):
                continue
        yield number, not step.is_cast


def _may_be_modular(operations: Operations, end: int) -> bool:
    """Whether a negative number may have become an operand of unsigned arithmetic, which is not checked by itself."""
    step, following = operations[end], operations[end + 1 : end + 2]
    if step.op == "as" and not is_signed(step.type) and any(then.op != "as" for then in following):
        return True
    unsigned = (one for one in operations[: end + 1] if one.type.kind is Kind.UNSIGNED)
    return any(2 * one.constant > limits(one.type)[1] for one in unsigned)


def _compute(operations: Operations, place: int) -> Number:
    """Return the result for the stored number at a place of their order, with integers of any size."""
    value = _to_number(operations[0].type, place)
    for step in operations[1:]:
        if not is_floating(step.type):
            value = apply_exactly(step, math.trunc(value)) if math.isfinite(value) else value
        elif step.op == "as":
            value = convert(value, step.type)
        elif step.op == "from":
            value = compute("-", step.constant, value, step.type)
        else:
            value = compute(step.op, value, step.constant, step.type)
    return value


def _narrow(result: Callable[[int], Number], first: int, last: int, room: tuple[int, int]) -> tuple[int, int]:
    """Return the places between two others whose results are in a range."""
    sign = 1 if result(first) <= result(last) else -1
    low, high = sorted(sign * bound for bound in room)
    start = _find_first(lambda place: sign * result(place) >= low, first, last + 1)
    stop = _find_first(lambda place: sign * result(place) > high, start, last + 1)
    if start == stop:
        raise UnorderedError
    return start, stop - 1


def _find_first(holds: Callable[[int], bool], start: int, stop: int) -> int:
    """`bisect` cannot count 2**64 numbers."""
    while start < stop:
        middle = (start + stop) // 2
        start, stop = (start, middle) if holds(middle) else (middle + 1, stop)
    return start


def _list_ends(type_: Basic) -> tuple[int, int]:
    """Return the places of the least and the greatest number. An integer is its own place, and a float's its bits."""
    if not is_floating(type_):
        return limits(type_)
    number, bits = _BITS[type_.size]
    (infinity,) = struct.unpack(bits, struct.pack(number, math.inf))
    return -infinity, infinity


def _to_number(type_: Basic, place: int) -> Number:
    if not is_floating(type_):
        return place
    number, bits = _BITS[type_.size]
    return math.copysign(struct.unpack(number, struct.pack(bits, abs(place)))[0], place)

"""Finds the assignments that are a linear function of one field but for rounding, and the halves by which they round.

C cuts a fraction off, so its programs round by adding a half first. That half is no part of the function:

>>> from ecode.types import FLOAT64, INT32, Field, record
>>> from morph.transforms import compile_transform
>>> new, old = record("r", [Field("c", FLOAT64)]), record("r", [Field("raw", INT32)])
>>> for value in ("(int) (new.c * 10 + 0.5) * 2 + 400", "(int) ((new.c + 0.5) * 10)"):
...     (line,) = list_lines(compile_transform(f"old.raw = {value};", new, old).checked)
...     print(*((int(piece.factor), int(piece.offset), int(piece.half)) for piece in line.pieces))
(20, 400, 1)
(10, 5, 0)

The typed tree is followed from the field outwards. Each sum remembers whether one of its terms is a half, and each
conversion to an integer, written or not, and each `trunc`, `floor` and `ceil` takes the half that makes it round.
A comparison of the field splits its range into pieces, as in `x < 0 ? x - 0.5 : x + 0.5`. Pieces that differ only in
their halves become one again at the end.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import product

from ecode.analysis.slices import written_paths
from ecode.passes.fold_constants import fold_constants
from ecode.semantics.arithmetic import is_floating, plain
from ecode.typed import (
    Arithmetic,
    Assign,
    Block,
    Call,
    Choice,
    Compare,
    Constant,
    Convert,
    Evaluate,
    Expression,
    If,
    Logical,
    Loop,
    Negate,
    Place,
    Read,
    Structs,
    Typed,
    TypedProgram,
    rewritten,
    walk,
)
from ecode.types import Basic
from morph.analysis.assignments import find_input_path, is_refusal, is_trap, keeps_index
from morph.analysis.marks import find_nulled, find_tested
from morph.analysis.pointees import without_pointees
from morph.linear import constant_to_fraction
from morph.units import Path

_ZERO = Fraction(0)
_HALF = Fraction(1, 2)
_NEAREST = ("round", "rint", "nearbyint", "lround", "lrint")
_MAX_PIECES = 8


@dataclass(frozen=True, slots=True)
class Piece:
    """`factor * x + offset` for the values `x` of a field between `low` and `high`.

    Attributes:
        half: what the halves that round add to the result. It is no part of `offset`.
        loose_halves: the halves among the terms of the outermost sum. They are part of `offset` until they round.
    """

    factor: Fraction
    offset: Fraction
    half: Fraction = _ZERO
    low: Fraction | float = -math.inf
    high: Fraction | float = math.inf
    loose_halves: frozenset[Fraction] = frozenset()


@dataclass(frozen=True, slots=True)
class Line:
    """An assignment to the field `path` of the output, from the field `source` of the input.

    Attributes:
        pieces: one; or two for `(int) (x - 0.5)`, which rounds only negative numbers. Their piece is then the first.
        has_half: whether a half rounds any of its values.
        is_in_place: whether each element that it assigns keeps its index.
        is_sole: whether nothing else gives the field a value, and it runs under no condition but tests for null.
        may_be_rewritten: whether it has a check or a cast to 64 bits, as each expression that `evolve` rewrites.
    """

    path: Path
    source: Path
    pieces: tuple[Piece, ...]
    has_half: bool
    is_in_place: bool
    is_sole: bool
    may_be_rewritten: bool


class _NotLinearError(Exception):
    """An expression is no rounded linear function of one place."""


def list_lines(checked: TypedProgram) -> list[Line]:
    """List such assignments of a program whose nulls and jumps are not lowered."""
    body = without_pointees(fold_constants(checked).body)
    writes = list(_list_writes(body, checked.structs, is_certain=True))
    counts = Counter(path for path, _, _ in writes)
    lines = []
    for path, node, is_certain in writes:
        has_others = sum(counts[path[:depth]] for depth in range(len(path) + 1)) > 1
        if isinstance(node, Assign) and (line := _to_line(path, node, is_sole=is_certain and not has_others)):
            lines.append(line)
    return lines


def _list_writes(node: Typed, structs: Structs, *, is_certain: bool) -> Iterator[tuple[Path, Typed, bool]]:
    """Give each node that writes a value, with its field and whether only tests for null can keep it from running."""
    match node:
        case Block():
            for statement in node.statements:
                yield from _list_writes(statement, structs, is_certain=is_certain)
        case Loop():
            yield from _list_writes(node.body, structs, is_certain=is_certain)
        case If() if _tests_null(node.condition, structs):
            for branch in filter(None, (node.then, node.otherwise)):
                yield from _list_writes(branch, structs, is_certain=is_certain)
        case If() if (assignment := _merge_branches(node)) is not None:
            yield from _list_writes(Evaluate(node.at, assignment), structs, is_certain=is_certain)
        case _:
            for part in walk(node):
                path = next(written_paths(part, structs), None)
                if path is not None and not is_refusal(part) and find_nulled(part, structs) is None:
                    yield path, part, is_certain and isinstance(node, Evaluate) and part is node.expression


def _tests_null(condition: Expression, structs: Structs) -> bool:
    if find_tested(condition, structs) is not None:
        return True
    return isinstance(condition, Logical) and all(
        _tests_null(side, structs) for side in (condition.left, condition.right)
    )


def _merge_branches(node: If) -> Assign | None:
    """Return `x = c ? a : b` for `if (c) x = a; else x = b;`."""
    first = _to_assignment(node.then)
    second = _to_assignment(node.otherwise)
    if first is None or second is None or _without_offsets(first.place) != _without_offsets(second.place):
        return None
    return replace(first, value=Choice(node.at, first.type, node.condition, first.value, second.value))


def _to_assignment(statement: Typed | None) -> Assign | None:
    match statement:
        case Block(statements=(only,)):
            return _to_assignment(only)
        case Evaluate(expression=Assign() as assignment):
            return assignment
    return None


def _without_offsets(place: Place) -> Place:
    """Return a place that equals each other mention of it in the program."""
    return rewritten(place, lambda node: replace(node, at=0))


def _to_line(path: Path, node: Assign, *, is_sole: bool) -> Line | None:
    follower = _Follower()
    try:
        pieces = follower.follow(node.value)
    except _NotLinearError:
        return None
    place = follower.place
    if place is None or (source := find_input_path(place)) is None or not all(piece.factor for piece in pieces):
        return None
    has_half = any(piece.half for piece in pieces)
    if len({(piece.factor, piece.offset) for piece in pieces}) == 1:
        pieces = [replace(pieces[0], low=-math.inf, high=math.inf)]
    elif follower.has_condition or len(pieces) > 2:
        return None
    may_be_rewritten = any(
        isinstance(part, Choice) or (isinstance(part, Convert) and part.is_cast and part.type.size == 8)
        for part in walk(node.value)
    )
    return Line(path, source, tuple(pieces), has_half, keeps_index(node.place, place), is_sole, may_be_rewritten)


class _Follower:
    """Reduces one expression to its pieces. Its methods raise `_NotLinearError`.

    Attributes:
        place: the one that the expression reads.
        has_condition: whether the expression itself tells ranges of that place apart.
    """

    def __init__(self) -> None:
        self.place: Place | None = None
        self.has_condition = False

    def follow(self, value: Expression) -> list[Piece]:
        pieces = [piece for piece in self._follow_node(value) if piece.low < piece.high]
        if not 0 < len(pieces) <= _MAX_PIECES:
            raise _NotLinearError
        return pieces

    def _follow_node(self, value: Expression) -> list[Piece]:
        match value:
            case Constant(value=int(number) | float(number)) if math.isfinite(number):
                return [Piece(_ZERO, constant_to_fraction(number))]
            case Read(place=place) if isinstance(place.type, Basic) and plain(place.type) is not None:
                if self.place not in (None, place := _without_offsets(place)):
                    raise _NotLinearError
                self.place = place
                return [Piece(Fraction(1), _ZERO)]
            case Convert() if is_floating(value.type):
                return self.follow(value.value)
            case Convert():
                return self._cut("trunc", value.value)
            case Call(arguments=(argument,)) if value.function.name in ("trunc", "floor", "ceil", *_NEAREST):
                return self._cut(value.function.name, argument)
            case Call(arguments=(Constant(value=float(size)) as constant, sign)) if value.function.name == "copysign":
                zero = replace(constant, value=0.0)
                branches = replace(zero, value=-abs(size)), replace(zero, value=abs(size))
                return self._choose(sign, zero, *branches)
            case Negate():
                return [_scale(piece, Fraction(-1)) for piece in self.follow(value.value)]
            case Arithmetic(op="+" | "-" | "*" | "/"):
                pairs = product(self.follow(value.left), self.follow(value.right))
                return [_apply(value.op, left, right) for left, right in pairs]
            case Choice() if is_trap(value.otherwise):
                return self.follow(value.then)
            case Choice() if _only_snaps(value):
                return self.follow(value.otherwise)
            case Choice(condition=Compare(op="<" | "<=") as test):
                return self._choose(test.left, test.right, value.then, value.otherwise)
            case Choice(condition=Compare(op=">" | ">=") as test):
                return self._choose(test.right, test.left, value.then, value.otherwise)
        raise _NotLinearError

    def _cut(self, function: str, argument: Expression) -> list[Piece]:
        return [part for piece in self.follow(argument) for part in _take_half(function, piece)]

    def _choose(self, less: Expression, more: Expression, then: Expression, otherwise: Expression) -> list[Piece]:
        """Follow `less < more ? then : otherwise`."""
        self.has_condition = True
        pairs = product(self.follow(less), self.follow(more))
        difference, *others = (_apply("-", left, right) for left, right in pairs)
        if others or not difference.factor:
            raise _NotLinearError
        branches = zip((then, otherwise), _split_at_zero(difference), strict=True)
        return [_confine(piece, side) for branch, side in branches for piece in self.follow(branch)]


def _only_snaps(choice: Choice) -> bool:
    """Return True for the choice by which `evolve` makes 1999 of `19.99 * 100`, which is a little less in floats."""
    match choice.condition, choice.then:
        case Compare(op="<=", left=Call(arguments=(Call(function=tested),))), Call(function=chosen):
            return (tested.name, chosen.name) == ("remainder", "round")
    return False


def _take_half(function: str, piece: Piece) -> list[Piece]:
    """Return a piece after a function has made it whole, without the half that makes this function round."""
    whole = replace(piece, loose_halves=frozenset())
    needed = -_HALF if function == "ceil" else _HALF
    if not piece.factor and piece.offset.denominator > 1:
        raise _NotLinearError
    if function in _NEAREST or not piece.factor:
        return [whole]
    if needed in piece.loose_halves:
        return [replace(whole, offset=piece.offset - needed, half=piece.half + needed)]
    if function == "trunc" and -_HALF in piece.loose_halves:
        negative, rest = _split_at_zero(replace(whole, offset=piece.offset + _HALF, half=piece.half - _HALF))
        return [negative, _confine(whole, rest)]
    return [whole]


def _split_at_zero(piece: Piece) -> tuple[Piece, Piece]:
    """Return the part of a piece that gives negative results, and the rest. Either may be empty."""
    root = -piece.offset / piece.factor
    below = replace(piece, high=min(piece.high, root))
    above = replace(piece, low=max(piece.low, root))
    return (below, above) if piece.factor > 0 else (above, below)


def _confine(piece: Piece, other: Piece) -> Piece:
    return replace(piece, low=max(piece.low, other.low), high=min(piece.high, other.high))


def _scale(piece: Piece, factor: Fraction) -> Piece:
    return Piece(piece.factor * factor, piece.offset * factor, piece.half * factor, piece.low, piece.high)


def _apply(op: str, left: Piece, right: Piece) -> Piece:
    """Apply an operator where both pieces hold. One of them must be a constant."""
    if right.factor and (left.factor or op == "/"):
        raise _NotLinearError
    if op == "-":
        return _apply("+", left, _scale(right, Fraction(-1)))
    varying, constant = (right, left) if right.factor else (left, right)
    varying = _confine(varying, constant)
    if op == "+":
        halves = varying.loose_halves | ({constant.offset} & {_HALF, -_HALF})
        return replace(varying, offset=varying.offset + constant.offset, loose_halves=halves)
    if op == "/" and not constant.offset:
        raise _NotLinearError
    return _scale(varying, constant.offset if op == "*" else 1 / constant.offset)

"""Rewrites a step so that it marks each value that it changes without anyone's order, and otherwise runs as before.

A *site* is a place in the program where that may happen. Each gets a static variable, its *mark*, which stays zero
until it does. If `old.n` is an `int16`:

    old.n = new.n;      ->      old.n = (value = new.n, value > 32767 || value < -32768 ? mark = value : 0, value);

Only probes run such programs (see `probes`), so no column depends on this module.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from enum import Enum, auto
from functools import partial, reduce
from typing import NamedTuple

from ecode.passes.written_fields import field_path
from ecode.semantics.arithmetic import is_floating, is_signed, limits, plain
from ecode.typed import (
    Arithmetic,
    Assign,
    Block,
    Call,
    Choice,
    Compare,
    CompoundAssign,
    Constant,
    Convert,
    CopyRecord,
    Declare,
    Evaluate,
    Expression,
    If,
    Local,
    Logical,
    Loop,
    Not,
    Parameter,
    Present,
    Read,
    Sequence,
    Statement,
    Typed,
    TypedProgram,
    Variable,
    place_text,
    rewritten,
    root,
    walk,
)
from ecode.types import FLOAT64, INT32, INT64, Basic, Kind
from morph.chains.unknown_names import is_stand_in
from morph.refusals import find_refusal_at
from morph.suspects.copies import CAST, NumberCopy

_ASSIGNS_CAST = re.compile(rf"[^=;]*=\s*{CAST}")


class Change(Enum):
    """What happens to a value at a site."""

    WRAPPED = auto()
    """A plain assignment gets a value beyond its range. The mark has that value."""
    RENUMBERED = auto()
    """A copy gives an enumeration another name, or moves the point of a decimal."""
    NAME_TO_DEFAULT = auto()
    LARGE_TO_DEFAULT = auto()
    """A float is too large for its decimal, as in the next."""
    LARGE_TO_NULL = auto()
    NAN_TO_NULL = auto()


class Site(NamedTuple):
    """A place where a value may be changed.

    Attributes:
        statement: the place in the text of the statement around it.
        target: for `WRAPPED`, the field or variable that is assigned, with its type.
        copy: for `RENUMBERED`, the copy.
    """

    change: Change
    statement: int
    target: str = ""
    copy: NumberCopy | None = None


def mark_changes(
    program: TypedProgram, copies: Collection[NumberCopy], *, is_derived: bool
) -> tuple[TypedProgram, dict[str, Site]]:
    """Return a checked transform with marks, and the site of each mark by its name.

    Args:
        copies: those of its copies that change values.
        is_derived: whether it is an inverse. Those check their ranges, and only they make decimals of floats.
    """
    marker = _Marker(program, copies, is_derived)
    body = rewritten(program.body, marker.mark_statement)
    added = marker.variables[len(program.variables) :]
    declarations = [Declare(0, variable, ()) for variable in added if not variable.is_static]
    statements = body.statements if isinstance(body, Block) else (body,)
    marked = replace(program, variables=tuple(marker.variables), body=Block(body.at, (*declarations, *statements)))
    return marked, marker.sites


class _Marker:
    def __init__(self, program: TypedProgram, copies: Collection[NumberCopy], is_derived: bool) -> None:
        self.variables = list(program.variables)
        self.sites: dict[str, Site] = {}
        self._counts = Counter[int]()
        self._program = program
        self._copies = copies
        self._is_derived = is_derived

    def mark_statement(self, node: Typed) -> Typed:
        """Mark the expressions of a statement itself. Those of the statements inside it have had their turn."""
        mark = partial(self._mark_expression, node.at)
        match node:
            case Evaluate():
                return replace(node, expression=rewritten(_expand(node.expression), mark))
            case Declare():
                return replace(node, values=tuple(rewritten(value, mark) for value in node.values))
            case If(condition=Not(value=misfit)) if self._is_derived and _find_digits(misfit):
                has_default = _fills_one_place(node.then, node.otherwise)
                return replace(node, condition=Not(node.at, INT32, self._mark_misfit(node.at, misfit, has_default)))
            case If():
                return replace(node, condition=rewritten(node.condition, mark))
            case Loop():
                condition, step = (part and rewritten(part, mark) for part in (node.condition, node.step))
                return replace(node, condition=condition, step=step)
        return node

    def _mark_expression(self, statement: int, node: Typed) -> Typed:
        match node:
            case Choice() if self._is_derived and _find_digits(node.condition):
                return replace(node, condition=self._mark_misfit(statement, node.condition, has_default=True))
            case Choice(type=Basic()) if is_stand_in(self._program.source, node.otherwise.at):
                mark = self._set_mark(Site(Change.NAME_TO_DEFAULT, statement))
                return replace(node, otherwise=Sequence(node.at, node.type, (mark,), node.otherwise))
            case Assign() | CopyRecord():
                copies = [copy for copy in self._copies if copy.at == node.at]
                marks = tuple(self._mark_copy(statement, node, copy) for copy in copies)
                marked = node if self._is_derived or isinstance(node, CopyRecord) else self._mark_range(statement, node)
                return Sequence(node.at, node.type, marks, marked) if marks else marked
        return node

    def _mark_misfit(self, statement: int, misfit: Expression, has_default: bool) -> Expression:
        """Extend the test whether a float does not fit its decimal. A default for NaN changes no number."""
        at, digits = misfit.at, _find_digits(misfit)
        assert digits is not None
        of_nan = Constant(at, INT32, 1) if has_default else self._set_mark(Site(Change.NAN_TO_NULL, statement))
        of_large = self._set_mark(Site(Change.LARGE_TO_DEFAULT if has_default else Change.LARGE_TO_NULL, statement))
        marks = Choice(at, INT32, Compare(at, INT32, "!=", digits, digits), of_nan, of_large)
        return Logical(at, INT32, "&&", misfit, marks)

    def _mark_copy(self, statement: int, node: Assign | CopyRecord, copy: NumberCopy) -> Expression:
        """A copy of a whole structure, or of a pointer, is marked whatever its values are."""
        mark = self._set_mark(Site(Change.RENUMBERED, statement, copy=copy))
        if not (isinstance(node, Assign) and isinstance(node.type, Basic)) or _has_effects(node.value):
            return mark
        at, value = node.at, node.value
        numbers = (Convert(at, node.type, Constant(at, INT64, number)) for number in copy.numbers)
        tests: list[Expression] = [Compare(at, INT32, "==", value, number) for number in numbers]
        is_changed = reduce(partial(Logical, at, INT32, "||"), tests) if tests else value
        return Logical(at, INT32, "&&", is_changed, mark)

    def _mark_range(self, statement: int, node: Assign) -> Assign:
        at, type_ = node.at, node.place.type
        if not (isinstance(type_, Basic) and isinstance(node.type, Basic) and self._is_plain_assignment(node)):
            return node
        value = _find_unwrapped(node)
        assert isinstance(value.type, Basic)
        low, high = _find_limits(type_)
        least, most = _find_range(value)
        if low <= least and most <= high:
            return node
        assigned = root(node.place)
        target = assigned.variable.name if isinstance(assigned, Local) else ".".join(field_path(node.place))
        if is_floating(value.type) and value.type != FLOAT64:
            value = Convert(at, FLOAT64, value)
        assert isinstance(value.type, Basic)
        mark = self._add_mark(Site(Change.WRAPPED, statement, f"{target} ({type_})"), value.type)
        kept = self._declare("value", value.type)
        read = Read(at, value.type, kept)
        bounds: list[tuple[str, float]]
        if is_floating(value.type):  # A fraction may be cut off, and NaN fails both tests.
            bounds = [(">", float(low - 1)) if low > -(2**53) else (">=", float(low)), ("<", float(high + 1))]
        else:
            bounds = [(">=", max(low, limits(value.type)[0])), ("<=", min(high, limits(value.type)[1]))]
        tests: list[Expression] = [Compare(at, INT32, op, read, Constant(at, value.type, to)) for op, to in bounds]
        fits = reduce(partial(Logical, at, INT32, "&&"), tests)
        check = Logical(at, INT32, "||", fits, Assign(at, value.type, mark, read))
        before = Assign(at, value.type, kept, value), check
        return replace(node, value=Sequence(at, node.type, before, Convert(at, node.type, read)))

    def _is_plain_assignment(self, node: Assign) -> bool:
        """Whether an assignment is to an integer, and has neither a cast nor a generated check.

        Characters are bytes of any sign. A variable that is computed from itself, as a checksum is, may wrap.
        """
        place, source = node.place, self._program.source
        if not isinstance(place.type, Basic) or place.type.kind in (Kind.FLOAT, Kind.STRING, Kind.CHAR):
            return False
        if not isinstance(node.value, Convert | Arithmetic):
            return False
        if node.value.is_cast if isinstance(node.value, Convert) else _ASSIGNS_CAST.match(source, node.at):
            return False
        base = root(place)
        reads = (part.variable for part in walk(node.value) if isinstance(part, Local))
        return not (isinstance(base, Local) and base.variable in reads) and not find_refusal_at(source, node.at)

    def _set_mark(self, site: Site) -> Expression:
        """Return an expression that marks a site, and has the value 1."""
        one = Constant(site.statement, INT32, 1)
        return Assign(one.at, INT32, self._add_mark(site, INT32), one)

    def _add_mark(self, site: Site, type_: Basic) -> Local:
        """A mark has the same name in each slice of a program that has its statement."""
        self._counts[site.statement] += 1
        name = f"mark {site.statement}.{self._counts[site.statement]}"
        self.sites[name] = site
        return self._declare(name, type_, is_static=True)

    def _declare(self, name: str, type_: Basic, *, is_static: bool = False) -> Local:
        self.variables.append(Variable(name, len(self.variables), type_, is_static, False, 0))
        return Local(0, type_, self.variables[-1])


def _has_effects(node: Typed) -> bool:
    return any(isinstance(part, Assign | CompoundAssign) for part in walk(node))


def _fills_one_place(*branches: Statement | None) -> bool:
    """Whether all branches assign the same field. One that makes it null assigns nothing, or a hidden field."""
    nodes = [branch.expression if isinstance(branch, Evaluate) else None for branch in branches]
    places = {place_text(node.place) if isinstance(node, Assign) else None for node in nodes}
    return len(places) == 1 and None not in places


def _expand(node: Expression) -> Expression:
    """Spell `old.sum += x` as `old.sum = old.sum + x`."""
    if not isinstance(node, CompoundAssign) or node.op not in ("+", "-", "*") or node.resizes:
        return node
    if not (isinstance(node.type, Basic) and isinstance(node.common, Basic)) or _has_effects(node.place):
        return node
    if not isinstance(root(node.place), Parameter):
        return node
    at = node.at
    result = Arithmetic(at, node.common, node.op, Convert(at, node.common, Read(at, node.type, node.place)), node.value)
    return Assign(at, node.type, node.place, Convert(at, node.type, result))


def _find_digits(test: Expression) -> Expression | None:
    """Return `round(x)` if a test is `!(fabs(round(x)) < limit)`, as `shortform.read_upgrades` writes it."""
    match test:
        case Not(value=Compare(op="<", left=Call(arguments=(Call() as digits,)) as size, right=Constant())):
            return digits if (size.function.name, digits.function.name) == ("fabs", "round") else None
    return None


def _find_unwrapped(node: Assign) -> Expression:
    """Return the value of an assignment before it is converted. C lets only unsigned arithmetic wrap."""
    value = node.value.value if isinstance(node.value, Convert) and not node.value.is_cast else node.value
    is_small_field = isinstance(root(node.place), Parameter) and isinstance(node.type, Basic) and node.type.size <= 4
    return _widen(value) if is_small_field and _is_signed_sum(value) else value


def _is_signed_sum(value: Expression) -> bool:
    return isinstance(value, Arithmetic) and value.type == INT32 and value.op in ("+", "-", "*")


def _widen(value: Expression) -> Expression:
    if isinstance(value, Arithmetic) and _is_signed_sum(value):
        return replace(value, type=INT64, left=_widen(value.left), right=_widen(value.right))
    return Convert(value.at, INT64, value)


def _find_limits(type_: Basic) -> tuple[int, int]:
    """Programs give an enumeration a sign, and readers do not."""
    low, high = limits(plain(type_) or type_)
    return low, 2 * high + 1 if type_.kind is Kind.ENUMERATION else high


def _find_range(value: Expression) -> tuple[float, float]:
    """Return bounds of a value. They only spare probes that could find nothing."""
    assert isinstance(value.type, Basic)
    if is_floating(value.type):
        return float("-inf"), float("inf")
    low, high = limits(value.type)
    found: tuple[float, float] = low, high
    match value:
        case Constant(value=int(number)):
            found = number, number
        case Compare() | Logical() | Not() | Present():
            found = 0, 1
        case Convert():
            found = _find_range(value.value)
        case Choice():
            ends = *_find_range(value.then), *_find_range(value.otherwise)
            found = min(ends), max(ends)
        case Arithmetic(op="&", right=Constant(value=int(mask))) if mask >= 0:
            found = 0, mask
        case Arithmetic(op="+" | "-" | "*") if is_signed(value.type):
            corners = [(left, right) for left in _find_range(value.left) for right in _find_range(value.right)]
            results = [{"+": a + b, "-": a - b, "*": a * b}[value.op] for a, b in corners]
            found = min(results), max(results)
    return found if low <= found[0] and found[1] <= high else (low, high)

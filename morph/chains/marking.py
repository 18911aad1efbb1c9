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
from functools import cached_property, partial, reduce
from typing import NamedTuple

from ecode.passes.written_fields import field_path
from ecode.semantics.arithmetic import is_floating, limits
from ecode.typed import (
    AddressOf,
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
    Element,
    Evaluate,
    Expression,
    FieldOf,
    If,
    Local,
    Logical,
    Loop,
    Not,
    Place,
    Read,
    Return,
    Sequence,
    Statement,
    Typed,
    TypedProgram,
    Variable,
    is_of_input,
    place_text,
    rewritten,
    root,
    static_path,
    walk,
)
from ecode.typed.walking import has_assignment
from ecode.types import FLOAT64, INT32, INT64, UINT8, Basic, Kind
from morph.analysis.ranges import find_limits, find_range, find_unwrapped
from morph.chains.unknown_names import is_stand_in
from morph.refusals import find_refusal_at
from morph.suspects.copies import CAST, NumberCopy

_ASSIGNS_CAST = re.compile(rf"[^=;]*=\s*{CAST}")


class ValueChange(Enum):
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

    change: ValueChange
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
    declarations: list[Statement] = [Declare(0, variable, ()) for variable in added if not variable.is_static]
    for mark, saved in marker.saved.items():
        declarations.append(Evaluate(0, Assign(0, mark.type, saved, Read(0, mark.type, Local(0, mark.type, mark)))))
    statements = body.statements if isinstance(body, Block) else (body,)
    marked = replace(program, variables=tuple(marker.variables), body=Block(body.at, (*declarations, *statements)))
    return marked, marker.sites


class _Marker:
    def __init__(self, program: TypedProgram, copies: Collection[NumberCopy], is_derived: bool) -> None:
        self.variables = list(program.variables)
        self.sites: dict[str, Site] = {}
        self.saved: dict[Variable, Local] = {}
        """For each mark that may be taken back, the variable with its value before the record."""
        self._revocable: dict[tuple[str, ...], list[Local]] = {}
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
            case Return(value=value) if value is not None:
                return replace(node, value=rewritten(value, mark))
            case Loop():
                condition, step = (part and rewritten(part, mark) for part in (node.condition, node.step))
                return replace(node, condition=condition, step=step)
        return node

    def _mark_expression(self, statement: int, node: Typed) -> Typed:
        match node:
            case Choice() if self._is_derived and _find_digits(node.condition):
                return replace(node, condition=self._mark_misfit(statement, node.condition, has_default=True))
            case Choice(type=Basic()) if is_stand_in(self._program.source, node.otherwise.at):
                mark = self._set_mark(Site(ValueChange.NAME_TO_DEFAULT, statement))
                return replace(node, otherwise=Sequence(node.at, node.type, (mark,), node.otherwise))
            case Assign() | CopyRecord():
                resets = self._reset_marks(node)
                copies = [copy for copy in self._copies if copy.at == node.at]
                marks = (*resets, *(self._mark_copy(statement, node, copy) for copy in copies))
                marked = node if self._is_derived or isinstance(node, CopyRecord) else self._mark_range(statement, node)
                return Sequence(node.at, node.type, marks, marked) if marks else marked
            case CompoundAssign() if resets := self._reset_marks(node):
                return Sequence(node.at, node.type, resets, node)
        return node

    def _reset_marks(self, node: Assign | CompoundAssign | CopyRecord) -> tuple[Expression, ...]:
        """Take back the marks of earlier assignments to a field, which this one corrects."""
        resets = []
        for mark in self._revocable.get(static_path(node.place) or (), ()):
            assert isinstance(mark.type, Basic)
            if mark.variable not in self.saved:
                self.saved[mark.variable] = self._declare("mark before", mark.type)
            resets.append(Assign(node.at, mark.type, mark, Read(node.at, mark.type, self.saved[mark.variable])))
        return tuple(resets)

    def _allow_reset(self, node: Assign | CopyRecord) -> None:
        """Let later assignments to a field outside arrays take back the newest mark."""
        if (path := static_path(node.place)) is not None:
            mark = next(variable for variable in reversed(self.variables) if variable.is_static)
            self._revocable.setdefault(path, []).append(Local(0, mark.type, mark))

    @cached_property
    def _read_fields(self) -> set[tuple[str, ...] | None]:
        nodes = walk(self._program.body)
        return {static_path(node.place) for node in nodes if isinstance(node, Read | CompoundAssign | AddressOf)}

    def _unless_null(self, node: Assign, test: Expression) -> Expression:
        """Skip a test where the value is made of a null element, if the field's element is then null too."""
        if not self._find_null_mark(node.place):
            return test
        reads = (part.place for part in walk(node.value) if isinstance(part, Read) and is_of_input(part.place))
        for is_null in filter(None, map(self._find_null_mark, reads)):
            test = Logical(node.at, INT32, "||", is_null, test)
        return test

    def _find_null_mark(self, place: Place) -> Expression | None:
        """Return what says whether an element of a list is null, if its type has such marks."""
        if not (isinstance(place, Element) and isinstance(array := place.array, FieldOf)) or has_assignment(place):
            return None
        struct = self._program.structs[array.struct]
        field = struct.find(array.name)
        marks = struct.find(field.notes.null_items) if field and field.notes.null_items else None
        if marks is None:
            return None
        return Read(place.at, UINT8, replace(place, type=UINT8, array=replace(array, type=marks.type, name=marks.name)))

    def _mark_misfit(self, statement: int, misfit: Expression, has_default: bool) -> Expression:
        """Extend the test whether a float does not fit its decimal. A default for NaN changes no number."""
        at, found = misfit.at, _find_digits(misfit)
        assert found is not None
        # The same test without `round`, which would take most of a probe's time.
        size, digits, limit = found
        fits = Compare(at, INT32, "<", replace(size, arguments=(digits,)), Constant(at, FLOAT64, limit - 0.5))
        of_nan = Constant(at, INT32, 1) if has_default else self._set_mark(Site(ValueChange.NAN_TO_NULL, statement))
        of_large = self._set_mark(
            Site(ValueChange.LARGE_TO_DEFAULT if has_default else ValueChange.LARGE_TO_NULL, statement)
        )
        marks = Choice(at, INT32, Compare(at, INT32, "!=", digits, digits), of_nan, of_large)
        return Logical(at, INT32, "&&", Not(at, INT32, fits), marks)

    def _mark_copy(self, statement: int, node: Assign | CopyRecord, copy: NumberCopy) -> Expression:
        """A copy of a whole structure, or of a pointer, is marked whatever its values are."""
        mark = self._set_mark(Site(ValueChange.RENUMBERED, statement, copy=copy))
        self._allow_reset(node)
        if not (isinstance(node, Assign) and isinstance(node.type, Basic)) or has_assignment(node.value):
            return mark
        at, value = node.at, node.value
        numbers = (Convert(at, node.type, Constant(at, INT64, number)) for number in copy.numbers)
        tests: list[Expression] = [Compare(at, INT32, "==", value, number) for number in numbers]
        is_changed = reduce(partial(Logical, at, INT32, "||"), tests) if tests else value
        return self._unless_null(node, Logical(at, INT32, "&&", is_changed, mark))

    def _mark_range(self, statement: int, node: Assign) -> Assign:
        at, type_ = node.at, node.place.type
        if not (isinstance(type_, Basic) and isinstance(node.type, Basic) and self._is_plain_assignment(node)):
            return node
        value = find_unwrapped(node)
        assert isinstance(value.type, Basic)
        low, high = limits(node.type) if isinstance(node.place, Local) else find_limits(type_)
        least, most = find_range(value)
        if low <= least and most <= high:
            return node
        assigned = root(node.place)
        target = assigned.variable.name if isinstance(assigned, Local) else ".".join(field_path(node.place))
        if is_floating(value.type) and value.type != FLOAT64:
            value = Convert(at, FLOAT64, value)
        assert isinstance(value.type, Basic)
        mark = self._add_mark(Site(ValueChange.WRAPPED, statement, f"{target} ({type_})"), value.type)
        if static_path(node.place) not in self._read_fields:  # Otherwise the wrapped value may have had its effect.
            self._allow_reset(node)
        kept = self._declare("value", value.type)
        read = Read(at, value.type, kept)
        bounds: list[tuple[str, float]]
        if is_floating(value.type):  # A fraction may be cut off, and NaN fails both tests.
            bounds = [(">", float(low - 1)) if low > -(2**53) else (">=", float(low)), ("<", float(high + 1))]
        else:
            bounds = [(">=", max(low, limits(value.type)[0])), ("<=", min(high, limits(value.type)[1]))]
        tests: list[Expression] = [Compare(at, INT32, op, read, Constant(at, value.type, to)) for op, to in bounds]
        fits = reduce(partial(Logical, at, INT32, "&&"), tests)
        check = self._unless_null(node, Logical(at, INT32, "||", fits, Assign(at, value.type, mark, read)))
        before = Assign(at, value.type, kept, value), check
        return replace(node, value=Sequence(at, node.type, before, Convert(at, node.type, read)))

    def _is_plain_assignment(self, node: Assign) -> bool:
        """Whether an assignment is to an integer, and has neither a cast nor a generated check.

        The characters of an array are bytes. An unsigned variable that is computed from itself, as a checksum is, may
        wrap.
        """
        place, source = node.place, self._program.source
        if not isinstance(place.type, Basic) or place.type.kind in (Kind.FLOAT, Kind.STRING):
            return False
        if place.type.kind is Kind.CHAR and isinstance(place, Element):
            return False
        if not isinstance(node.value, Convert | Arithmetic):
            return False
        if node.value.is_cast if isinstance(node.value, Convert) else _ASSIGNS_CAST.match(source, node.at):
            return False
        base = root(place)
        reads = (part.variable for part in walk(node.value) if isinstance(part, Local))
        is_checksum = place.type.kind is Kind.UNSIGNED and isinstance(base, Local) and base.variable in reads
        return not is_checksum and not find_refusal_at(source, node.at)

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


def _fills_one_place(*branches: Statement | None) -> bool:
    """Whether all branches assign the same field. One that makes it null assigns nothing, or a hidden field."""
    nodes = [branch.expression if isinstance(branch, Evaluate) else None for branch in branches]
    places = {place_text(node.place) if isinstance(node, Assign) else None for node in nodes}
    return len(places) == 1 and None not in places


def _expand(node: Expression) -> Expression:
    """Spell `old.sum += x` as `old.sum = old.sum + x`."""
    if not isinstance(node, CompoundAssign) or node.op not in ("+", "-", "*") or node.resizes:
        return node
    if not (isinstance(node.type, Basic) and isinstance(node.common, Basic)) or has_assignment(node.place):
        return node
    at = node.at
    result = Arithmetic(at, node.common, node.op, Convert(at, node.common, Read(at, node.type, node.place)), node.value)
    return Assign(at, node.type, node.place, Convert(at, node.type, result))


def _find_digits(test: Expression) -> tuple[Call, Expression, float] | None:
    """Return the call of `fabs`, `x` and the limit of `!(fabs(round(x)) < limit)`, which `read_upgrades` writes."""
    match test:
        case Not(value=Compare(op="<", left=Call(arguments=(Call() as inner,)) as size, right=Constant(value=limit))):
            if (size.function.name, inner.function.name) == ("fabs", "round") and isinstance(limit, float):
                return size, inner.arguments[0], limit
    return None

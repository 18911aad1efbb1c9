"""Ends a record where a program would wrap an integer, unless it has a cast. If `old.n` is an `int16`:

    old.n = new.n;      ->      old.n = (value = new.n, value >= -32768 && value <= 32767 ? 0 : 1 / 0, value);

A *sum* is a tree of `+`, `-` and `*` in one type. Only its result is checked, by computing it again in a wider type.
A field that the program may still correct is checked when the program ends. A boolean needs no check: it gets 1 for
any value but zero.

These stay as in C: shifts and other operations on bits, indexes, the heads of loops, the arithmetic that fills an
unsigned variable, and unsigned arithmetic that is only compared or hashed.
"""

from __future__ import annotations

from bisect import bisect
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from functools import cached_property, partial, reduce
from itertools import accumulate
from typing import NamedTuple, cast

from ecode.passes.written_fields import field_path
from ecode.semantics.arithmetic import is_floating, is_signed, limits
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
    Element,
    Evaluate,
    Expression,
    FieldOf,
    Invert,
    Local,
    Logical,
    Loop,
    Negate,
    Not,
    Place,
    Read,
    Return,
    Sequence,
    Statement,
    Typed,
    TypedProgram,
    Unset,
    children,
    is_of_input,
    place_text,
    root,
    static_path,
    walk,
)
from ecode.typed.walking import has_assignment, is_of_output, with_children
from ecode.types import FLOAT64, INT32, INT64, UINT8, Basic, Kind
from morph.analysis.ranges import Range, combine, find_limits, find_range, has_only_bits_of, is_sum, is_within
from morph.chains.null_flags.nodes import after
from morph.chains.traps import Traps
from morph.refusals import ASSIGNED_MISFIT, RETURN_MISFIT, WRAPS, find_refusal
from morph.units import Path, overlaps


def check_integer_range(program: TypedProgram, unwanted: Collection[Path], *, may_drop: bool) -> TypedProgram:
    """Add the checks to a checked program. The arguments are those of `add_checks`."""
    checker = _Checker(program, unwanted, may_drop)
    body = checker.visit(program.body)
    finish = checker.traps.rebuild if checker.has_truths else checker.traps.finish
    return finish(checker.check_returns(body), *checker.check_pending())


class _Tested(NamedTuple):
    """A value that may be used once `before` has run, and that is right if all `tests` hold."""

    value: Expression
    before: list[Expression]
    tests: list[Expression]


class _Checker:
    def __init__(self, program: TypedProgram, unwanted: Collection[Path], may_drop: bool) -> None:
        self.traps = Traps(program)
        self._at = self.traps.at
        self.has_truths = False
        """Whether a value has been replaced by its truth."""
        self._program = program
        self._unwanted = unwanted
        self._may_drop = may_drop
        self._pending: dict[Path, tuple[Local, Expression]] = {}
        """For each field that is checked at the end, the variable that says that it is wrong, and its trap."""
        self._nulls: list[Expression] = []
        """What says that the element which is being computed is null, and so has no value that could wrap."""

    def visit[N: Typed](self, node: N, *, is_stored: bool = False) -> N:
        """Check a node and all below it. `is_stored` says that a number is on its way into a field, as an amount."""
        return cast(N, self._visit(node, is_stored))

    def _visit(self, node: Typed, is_stored: bool) -> Typed:
        onward = partial(self.visit, is_stored=is_stored)
        match node:
            case Read(place=Local()) | Constant():
                return node
            case Assign() | CompoundAssign() | Arithmetic() if self._has_generated_check(node):
                return self._correct(node) if isinstance(node, Assign) else node
            case Assign():
                return self._check_assignment(node)
            case CopyRecord() | Unset():
                return self._correct(with_children(node, self.visit))
            case CompoundAssign():
                return self._check_update(node)
            case Loop():
                return replace(node, body=self.visit(node.body))
            case Element():
                index = node.index
                is_widened = isinstance(index, Convert) and is_sum(index.value)
                checked = with_children(index, self._let_wrap) if is_widened else self._let_wrap(index)
                return replace(node, array=self.visit(node.array), index=checked)
            case Convert(is_cast=True) if is_sum(node.value) and _keeps_low_bits(node.type, node.value.type):
                return with_children(node, self._let_wrap)
            case Arithmetic(op="&"):
                return with_children(node, self._let_wrap)
            case Arithmetic() | Negate() if is_sum(node):
                if node.is_cast or not (is_stored or is_signed(node.type)):
                    return self._let_wrap(node)
                tested = self._test_sum(node, limits(node.type), is_stored)
                return self._require(tested, node, (), f"a result ({node.type}) {WRAPS}")
            case Arithmetic(op="/") if is_signed(node.type) and not node.is_cast:
                tested = self._test_quotient(node, is_stored)
                return self._require(tested, node, (), f"a result ({node.type}) {WRAPS}")
            case Convert(is_cast=False) if is_stored and node.type.kind is Kind.UNSIGNED:
                tested = self._test_value(node, node.type, limits(node.type), is_stored)
                return self._require(tested, node, (), f"an operand ({node.type}) {WRAPS}")
            case Return(value=Convert(is_cast=False) as result) if self._may_drop:
                return replace(node, value=self._check_verdict(result))
            case Arithmetic(op="+" | "-" | "*" | "/") | Negate() | Convert():
                return with_children(node, onward)
            case Choice():
                condition = self.visit(node.condition)
                return replace(node, condition=condition, then=onward(node.then), otherwise=onward(node.otherwise))
            case Call():
                return with_children(node, partial(self._check_argument, node, is_stored))
        return with_children(node, self.visit)

    def _let_wrap[N: Typed](self, node: N) -> N:
        """Check only the operands of a sum."""
        return with_children(node, self._let_wrap) if is_sum(node) else self.visit(node)

    def _check_verdict(self, result: Convert) -> Expression:
        """A result whose low bits are zero must not drop the record."""
        assert isinstance(result.value.type, Basic)
        if is_floating(result.value.type) or result.value.type.size <= result.type.size:
            return self.visit(result)
        before: list[Expression] = []
        kept = self.traps.keep(self.visit(result.value), before)
        cut = replace(result, value=kept)
        test = Logical(self._at, INT32, "||", self._compare(kept, "==", 0), self._compare(cut, "!=", 0))
        return self._require(
            _Tested(cut, before, [test]), result, (), f"the returned value ({result.type}) {RETURN_MISFIT}"
        )

    def _check_argument(self, call: Call, is_stored: bool, node: Typed) -> Typed:
        if not (isinstance(node, Convert) and not node.is_cast and is_signed(node.type)):
            return self.visit(node, is_stored=is_stored)
        tested = self._test_value(node, node.type, limits(node.type), is_stored)
        return self._require(tested, node, (), f"the argument of {call.function.name} ({node.type}) {WRAPS}")

    def _check_update(self, node: CompoundAssign) -> Expression:
        """Check `old.sum += x` as `old.sum = old.sum + x`."""
        type_, common = node.type, node.common
        if node.op == "|" and _is_boolean(node.place) and (truth := self._to_truth(node.value)):
            return replace(node, place=self.visit(node.place), value=truth)
        if not (isinstance(type_, Basic) and isinstance(common, Basic) and node.op in ("+", "-", "*", "/")):
            return with_children(node, self.visit)
        if is_floating(type_):
            return with_children(node, partial(self.visit, is_stored=True))
        if _is_unsigned_variable(node.place):
            return replace(node, place=self.visit(node.place), value=self._let_wrap(node.value))
        before: list[Expression] = []
        fixed = self.traps.fix_update(node, before, self.visit)
        place, value = fixed.place, fixed.value
        old = self.traps.keep(Read(node.at, type_, place), before)
        result = Arithmetic(node.at, common, node.op, _convert(old, common), value)
        checked = self._check_assignment(Assign(node.at, type_, place, _convert(result, type_), node.resizes))
        return Sequence(node.at, type_, (*before, checked), old) if node.is_old else after(before, checked)

    def _check_assignment(self, node: Assign) -> Expression:
        place, type_ = node.place, node.type
        path = field_path(place) if is_of_output(place) else None
        if path and overlaps(path, self._unwanted) and not overlaps(path, self._read) and not node.resizes:
            return node
        if _is_unsigned_variable(place) and _is_read_by(place, node.value):  # a checksum or a counter
            let_wrap = partial(with_children, change=self._let_wrap) if isinstance(node.value, Convert) else None
            return replace(node, place=self.visit(place), value=(let_wrap or self._let_wrap)(node.value))
        outer, self._nulls = self._nulls, list(self._list_nulls(node))
        is_stored = not _is_unsigned_variable(place)
        node = replace(node, place=self.visit(place))
        if _is_boolean(place) and (truth := self._to_truth(node.value)):
            checked = self._correct(replace(node, value=truth))
        elif isinstance(type_, Basic) and isinstance(place.type, Basic) and _is_integer(type_):
            room = limits(type_) if isinstance(place, Local) else find_limits(place.type)
            tested = self._test_value(node.value, type_, room, is_stored)
            name = path or tuple(place_text(place).replace("[]", "").replace("->", ".").lstrip("*").split("."))
            checked = self._assign(node, tested, name, f"({place.type}) {ASSIGNED_MISFIT}")
        else:
            checked = self._correct(replace(node, value=self.visit(node.value, is_stored=True)))
        self._nulls = outer
        return checked

    def _to_truth(self, value: Expression) -> Expression | None:
        """Return whether a value is not zero, in its type; None if a byte holds it anyway."""
        assert isinstance(value.type, Basic)
        given = _unconverted(value)
        if isinstance(value, Constant) and value.given is not None:
            truth: Expression = Constant(value.at, INT32, int(value.given != 0))
        elif has_only_bits_of(given, limits(UINT8)):
            return None
        else:
            truth = self._compare(self.visit(given), "!=", 0)
        self.has_truths = True
        return _convert(truth, value.type)

    def _assign(self, node: Assign, tested: _Tested, name: Path, reason: str) -> Expression:
        """Make an assignment end the record if its tests fail; at the end, if the program may go on to correct it."""
        if not tested.tests or not self._may_be_corrected(node.place):
            return self._correct(replace(node, value=self._require(tested, node, name, reason)))
        if name not in self._pending:
            self._pending[name] = self.traps.declare(INT32), self._add_trap(node, name, reason)
        is_wrong = Assign(self._at, INT32, self._pending[name][0], Not(self._at, INT32, self._join(tested.tests)))
        return replace(node, value=after([*tested.before, is_wrong], tested.value))

    def _correct(self, node: Assign | CopyRecord | Unset) -> Expression:
        """Forget that a field was wrong, where it gets another value."""
        if not self._pending or not is_of_output(node.place) or static_path(node.place) is None:
            return node
        path, zero = field_path(node.place), Constant(self._at, INT32, 0)
        flags = (flag for name, (flag, _) in self._pending.items() if name[: len(path)] == path)
        resets = tuple(Assign(self._at, INT32, flag, zero) for flag in flags)
        if resets and isinstance(node, Assign):
            return replace(node, value=after(resets, node.value))
        return after(resets, node)

    def check_returns[N: Typed](self, node: N) -> N:
        """Check the fields that wait for the end before each `return`."""
        if not self._pending:
            return node
        if not isinstance(node, Return):
            return with_children(node, self.check_returns)
        before: list[Expression] = []
        value = node.value and self.traps.keep(node.value, before)
        checks = self.check_pending(value if self._may_drop else None)
        return cast(N, Block(node.at, (*(Evaluate(node.at, one) for one in before), *checks, Return(node.at, value))))

    def check_pending(self, is_kept: Expression | None = None) -> Iterator[Statement]:
        for flag, trap in self._pending.values():
            is_wrong: Expression = Read(self._at, INT32, flag)
            is_wrong = is_wrong if is_kept is None else Logical(self._at, INT32, "&&", is_kept, is_wrong)
            yield Evaluate(trap.at, self.traps.require(Not(self._at, INT32, is_wrong), trap))

    def _test_value(self, value: Expression, type_: Basic, room: tuple[int, int], is_stored: bool) -> _Tested:
        """Test a value, which may be converted to an integer type, against the range of a place."""
        if isinstance(value, Constant) and value.given is not None and is_stored:
            fits = room[0] - 1 < value.given < room[1] + 1
            return _Tested(value, [], [] if fits else [Constant(self._at, INT32, 0)])
        given = value.value if isinstance(value, Convert) and not value.is_cast else value
        assert isinstance(given.type, Basic)
        if is_sum(given) and not given.is_cast and (is_stored or (is_signed(given.type) and given is not value)):
            own = limits(given.type)
            wanted = room if type_.size <= given.type.size else (max(room[0], own[0]), min(room[1], own[1]))
            tested = self._test_sum(given, wanted, is_stored, type_ if type_.size == given.type.size else None)
            return tested._replace(value=value if tested.value is given else _convert(tested.value, type_))
        checked = self.visit(given, is_stored=is_stored) if is_stored else self._let_wrap(given)
        if has_only_bits_of(given, room):
            return _Tested(value if checked is given else _convert(checked, type_), [], [])
        before: list[Expression] = []
        if _is_shifted(given):
            tests: list[Expression] = []
            parts = self._test_bits(checked, type_, before, tests)
            return (
                _Tested(_convert(parts, type_), before, tests) if tests else _Tested(_convert(checked, type_), [], [])
            )
        kept = self.traps.keep(checked, before)
        return _Tested(_convert(kept, type_), before, self._test_range(kept, find_range(given), room))

    def _test_bits(
        self, node: Expression, type_: Basic, before: list[Expression], tests: list[Expression]
    ) -> Expression:
        """Test that the `low` of `high << 8 | low` has no more bits than a type. Each part is kept in its turn."""
        given = _unconverted(node)
        assert isinstance(node.type, Basic)
        if isinstance(given, Arithmetic) and given.op in ("|", "^") and _is_shifted(given):
            left, right = (  # the other operand of `^` may be a checksum's, whose tests are left out
                self._test_bits(part, type_, before, tests if given.op == "|" or _is_shifted(part) else [])
                for part in (given.left, given.right)
            )
            return _convert(replace(given, left=left, right=right), node.type)
        kept, room = self.traps.keep(given, before), (-(2 ** (8 * type_.size - 1)), 2 ** (8 * type_.size) - 1)
        if not (_may_lose_bits(given) or has_only_bits_of(given, room)):
            tests += self._test_range(kept, find_range(given), room)
        return _convert(kept, node.type)

    def _test_sum(
        self, node: Arithmetic | Negate, room: tuple[int, int], is_stored: bool, read_as: Basic | None = None
    ) -> _Tested:
        """Test whether the true result of a sum is in a range. Its bits may be `read_as` a type of another sign."""
        visit = partial(self.visit, is_stored=is_stored)
        ranges: list[Range] = []
        reach = _find_true_range(node, ranges)
        if is_within(reach, room):
            return _Tested(_map_operands(node, visit), [], [])
        before: list[Expression] = []
        kept = _map_operands(node, lambda operand: self.traps.keep(visit(operand), before))
        if all(is_within(one, limits(INT64)) for one in ranges):
            wide = self.traps.keep(_widen(kept, INT64, self._at), before)
            return _Tested(kept, before, self._test_range(wide, reach, room))
        # A result that has wrapped is off by a multiple of 2**bits, which is far more than any rounding.
        at, type_ = self._at, read_as or node.type
        result = self.traps.keep(_convert(kept, type_), before)
        error = Arithmetic(at, FLOAT64, "-", _widen(kept, FLOAT64, at), Convert(at, FLOAT64, result))
        half = 2 ** (8 * node.type.size - 1)
        is_near = self._test_range(self.traps.keep(error, before), (-2 * half, 2 * half), (-half, half))
        return _Tested(result, before, [*is_near, *self._test_range(result, limits(type_), room)])

    def _test_quotient(self, node: Arithmetic, is_stored: bool) -> _Tested:
        """Only the least number divided by -1 overflows."""
        checked, least = with_children(node, partial(self.visit, is_stored=is_stored)), limits(node.type)[0]
        if find_range(node.left)[0] > least or not is_within((-1, -1), find_range(node.right)):
            return _Tested(checked, [], [])
        before: list[Expression] = []
        left, right = (self.traps.keep(operand, before) for operand in (checked.left, checked.right))
        test = Logical(self._at, INT32, "||", self._compare(left, "!=", least), self._compare(right, "!=", -1))
        return _Tested(replace(node, left=left, right=right), before, [test])

    def _test_range(self, value: Expression, reach: Range, room: tuple[int, int]) -> list[Expression]:
        assert isinstance(value.type, Basic)
        low, high = room
        if not is_floating(value.type):
            bounds = [(">=", low)] * (reach[0] < low) + [("<=", high)] * (reach[1] > high)
            return [self._compare(value, op, bound) for op, bound in bounds]
        # A fraction may be cut off, and NaN fails both tests.
        value = _convert(value, FLOAT64)
        above = self._compare(value, ">", float(low - 1)) if low > -(2**53) else self._compare(value, ">=", float(low))
        return [above, self._compare(value, "<", float(high + 1))]

    def _compare(self, value: Expression, op: str, bound: float) -> Compare:
        assert isinstance(value.type, Basic)
        return Compare(self._at, INT32, op, value, Constant(self._at, value.type, bound))

    def _join(self, tests: list[Expression]) -> Expression:
        """Return whether all tests hold, or need not. They have no effects, so they need no branches either."""
        are_met = reduce(partial(Arithmetic, self._at, INT32, "&"), tests)
        return reduce(partial(Logical, self._at, INT32, "||"), self._nulls, are_met)

    def _require(self, tested: _Tested, node: Typed, name: Path, reason: str) -> Expression:
        if not tested.tests:
            return after(tested.before, tested.value)
        check = self.traps.require(self._join(tested.tests), self._add_trap(node, name, reason))
        return after([*tested.before, check], tested.value)

    def _add_trap(self, node: Typed, name: Path, reason: str) -> Expression:
        return self.traps.add(name, f"{reason} in line {bisect(self._line_ends, node.at) + 1}")

    def _list_nulls(self, node: Assign) -> Iterator[Expression]:
        """Give the marks of the null elements that an element is made of, if it is then null too."""
        if self._find_null_mark(node.place):
            reads = (part.place for part in walk(node.value) if isinstance(part, Read) and is_of_input(part.place))
            yield from filter(None, map(self._find_null_mark, reads))

    def _find_null_mark(self, place: Place) -> Expression | None:
        """Return what says whether an element of a list is null, if its type has such marks."""
        if not (isinstance(place, Element) and isinstance(array := place.array, FieldOf)) or has_assignment(place):
            return None
        struct = self._program.structs[array.struct]
        field = struct.find(array.name)
        marks = struct.find(field.notes.null_items) if field and field.notes.null_items else None
        if marks is None:
            return None
        return Read(self._at, UINT8, replace(place, type=UINT8, array=replace(array, type=marks.type, name=marks.name)))

    def _may_be_corrected(self, place: Place) -> bool:
        """Whether a wrong value in a field may be replaced or dropped before it has had any effect."""
        if not is_of_output(place) or static_path(place) is None or overlaps(path := field_path(place), self._read):
            return False
        can_drop = self._may_drop and any(isinstance(node, Return) for node in walk(self._program.body))
        return can_drop or sum(self._written[path[:depth]] for depth in range(len(path) + 1)) > 1

    def _has_generated_check(self, node: Typed) -> bool:
        """A generated statement checks itself, and may let its tests wrap."""
        line = bisect(self._line_ends, node.at)
        return line in self._refusing_lines

    @cached_property
    def _line_ends(self) -> list[int]:
        return list(accumulate(len(line) + 1 for line in self._program.source.split("\n")))

    @cached_property
    def _refusing_lines(self) -> set[int]:
        return {number for number, line in enumerate(self._program.source.split("\n")) if find_refusal(line, 1)}

    @cached_property
    def _read(self) -> set[Path]:
        """The fields of the output whose values the program may use."""
        places = []
        for node in walk(self._program.body):
            if isinstance(node, Read | CompoundAssign | AddressOf) or (isinstance(node, Assign) and node.resizes):
                places.append(node.place)
            elif isinstance(node, CopyRecord):
                places.append(node.source)
            if not isinstance(node, Evaluate | Return):
                places += (part.place for part in children(node) if isinstance(part, Assign))
        return {field_path(place) for place in places if is_of_output(place)}

    @cached_property
    def _written(self) -> Counter[Path]:
        places = (node.place for node in walk(self._program.body) if isinstance(node, Assign | CopyRecord | Unset))
        return Counter(field_path(place) for place in places if is_of_output(place))


def _is_integer(type_: Basic) -> bool:
    return type_.kind in (Kind.INTEGER, Kind.UNSIGNED)


def _is_boolean(place: Place) -> bool:
    return isinstance(place.type, Basic) and place.type.kind is Kind.BOOLEAN


def _is_shifted(value: Expression) -> bool:
    """Whether a value is bits that are shifted to the left, or has such a part, as `high << 8 | low` has."""
    value = _unconverted(value)
    if isinstance(value, Arithmetic) and value.op in ("|", "^"):
        return _is_shifted(value.left) or _is_shifted(value.right)
    return isinstance(value, Arithmetic) and value.op == "<<"


def _may_lose_bits(value: Expression) -> bool:
    """Whether the high bits of a value only come from `<<` or `~`."""
    match value := _unconverted(value):
        case Arithmetic(op="&"):
            return any(_is_shifted(part) for part in (value.left, value.right))
        case Choice():
            return any(map(_is_shifted, (value.then, value.otherwise))) and all(
                _may_lose_bits(part) or isinstance(part, Constant) for part in (value.then, value.otherwise)
            )
    return isinstance(value, Invert) or _is_shifted(value)


def _is_unsigned_variable(place: Place) -> bool:
    return isinstance(place.type, Basic) and place.type.kind is Kind.UNSIGNED and isinstance(root(place), Local)


def _is_read_by(place: Place, value: Expression) -> bool:
    return any(isinstance(node, Read) and place_text(node.place) == place_text(place) for node in walk(value))


def _keeps_low_bits(cast_to: Basic, type_: Basic) -> bool:
    return _is_integer(cast_to) and cast_to.size <= type_.size


def _convert(value: Expression, type_: Basic) -> Expression:
    return value if value.type == type_ else Convert(value.at, type_, value)


def _unconverted(operand: Expression) -> Expression:
    """Return the integer that an operand is before C makes it unsigned."""
    return operand.value if isinstance(operand, Convert) and not operand.is_cast else operand


def _map_operands[N: Arithmetic | Negate](node: N, change: Callable[[Expression], Expression]) -> N:
    def map_one(part: Typed) -> Typed:
        if is_sum(part) and not part.is_cast:
            return _map_operands(part, change)
        operand = cast(Expression, part)
        given = _unconverted(operand)
        return operand if (changed := change(given)) is given else _convert(changed, node.type)

    return with_children(node, map_one)


def _find_true_range(node: Arithmetic | Negate, ranges: list[Range]) -> Range:
    """Return the bounds of a sum that does not wrap, and add those of all its parts to a list."""
    operands: list[Range] = [(0, 0)] * isinstance(node, Negate)
    for part in cast(Iterator[Expression], children(node)):
        if is_sum(part) and not part.is_cast:
            operands.append(_find_true_range(part, ranges))
        else:
            operands.append(find_range(_unconverted(part)))
    found = combine("-" if isinstance(node, Negate) else node.op, *operands)
    ranges += (*operands, found)
    return found


def _widen(node: Expression, type_: Basic, at: int) -> Expression:
    """Return a sum that computes in another type."""
    if not is_sum(node) or node.is_cast:
        return _convert(_unconverted(node), type_)
    return replace(with_children(node, lambda part: _widen(cast(Expression, part), type_, at)), at=at, type=type_)

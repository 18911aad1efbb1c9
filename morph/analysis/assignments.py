"""The writes of a transform to its output, and which of them give a whole field the values of a field of the input.

Such a write runs once for every value of the field: it is in no loops but those over the whole arrays around the field,
under no conditions but that its source is present, and after no `return`.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import TypeAlias

from ecode import Mode
from ecode.analysis.slices import written_paths
from ecode.passes.count_loops import stride, value_left_in, writes
from ecode.passes.fold_constants import fold_constants
from ecode.passes.written_fields import field_path
from ecode.semantics.arithmetic import is_floating, plain
from ecode.typed import (
    AddressOf,
    Arithmetic,
    Assign,
    Block,
    Break,
    Choice,
    Compare,
    CompoundAssign,
    Constant,
    Continue,
    Convert,
    CopyRecord,
    Element,
    Evaluate,
    Expression,
    FieldOf,
    Goto,
    If,
    Local,
    Loop,
    Negate,
    Parameter,
    Place,
    Present,
    Read,
    Return,
    Statement,
    Target,
    Typed,
    TypedProgram,
    Unset,
    Variable,
    pointed_variables,
    static_path,
    walk,
)
from ecode.typed.walking import is_of_output
from ecode.types import STRING, Array, Basic, Kind, Pointer
from morph.analysis.marks import find_nulled, find_tested
from morph.analysis.pointees import Pointing, without_pointees
from morph.linear import Operation, Operations
from morph.refusals import MISFIT, RESULT_MISFIT, find_refusal_at
from morph.units import Path

_Key: TypeAlias = tuple[str | Variable, ...]
"""A place in a parameter: names of fields, and the variables that are indexes."""
_Extent: TypeAlias = int | _Key
"""A constant, or a field of the input."""


@dataclass(frozen=True, slots=True)
class Write:
    """A part of a program that may change a field of the output.

    Attributes:
        source: the field of the input whose values it assigns, if it does nothing else but `operations`.
        is_whole: whether it does so for all values of both fields.
        is_checked: whether it would be whole but for a generated check that the field can hold each value.
        is_in_place: whether each element that it assigns keeps its index.
        element: the constant index of the element of `source` that it assigns.
        refuses_null: whether it only ends the record, and only where a field of the input is null.
        is_resize: whether it only sets the length of the field.
        marks: it only writes this hidden field, which marks the nulls of the field.
        null_with: it only makes the field null, and only where this field of the input is null.
    """

    path: Path
    source: Path | None = None
    operations: Operations = ()
    is_whole: bool = False
    is_checked: bool = False
    is_in_place: bool = False
    element: int | None = None
    refuses_null: bool = False
    is_resize: bool = False
    marks: Path | None = None
    null_with: Path | None = None


def program_to_writes(checked: TypedProgram, *, by_bits: bool = False) -> list[Write]:
    """All writes of a program whose nulls and jumps are not lowered.

    Args:
        by_bits: see `find_tested`. What counts as a copy without it decides the text of stored transforms.
    """
    statements = checked.body.statements if isinstance(checked.body, Block) else (checked.body,)
    copies = list(map(_find_copy, statements))
    if all(copies):  # as most steps of a long history or of a wide table are
        return [write for writes_of_one in copies for write in writes_of_one]
    program = fold_constants(checked)
    program = replace(program, body=without_pointees(program.body))
    has_jumps = "goto" in program.source and any(isinstance(node, Goto) for node in walk(program.body))
    return list(_Writes(program, by_bits=by_bits).of_statement(program.body, _Scope(is_certain=not has_jumps)))


def _find_copy(statement: Statement) -> tuple[Write, ...]:
    """The writes of a plain copy or of `if (present(new.b)) old.a = new.b; else unset(old.a);`; else empty."""
    if not isinstance(statement, If):
        return (copy,) if (copy := _find_plain_copy(statement)) else ()
    copy, test, otherwise = _find_plain_copy(statement.then), statement.condition, statement.otherwise
    unset = otherwise.expression if isinstance(otherwise, Evaluate) else None
    if not (copy and isinstance(test, Present) and isinstance(unset, Unset) and len(copy.path) == 1):
        return ()
    tested, nulled = _key(test.place, Mode.IN), _key(unset.place, Mode.OUT)
    return (copy, Write(copy.path, null_with=copy.source)) if (tested, nulled) == (copy.source, copy.path) else ()


def _find_plain_copy(statement: Statement) -> Write | None:
    """The write of `old.a = new.b;` between basic fields of one type, where it always runs."""
    node = statement.expression if isinstance(statement, Evaluate) else None
    if not (isinstance(node, Assign) and isinstance(node.value, Read)) or node.resizes:
        return None
    to, source, type_ = static_path(node.place), static_path(node.value.place), node.place.type
    if not (to and source and isinstance(type_, Basic) and type_ == node.value.place.type and to[0] != source[0]):
        return None
    operations = () if type_ == STRING else (Operation("as", type_),) * 2
    return Write(to[1:], source[1:], operations, is_whole=True, is_in_place=True)


@dataclass(slots=True)
class _Scope:
    """What is known where a statement runs.

    Attributes:
        is_certain: whether it runs whenever the conditions below hold.
        present, absent: the places of the input that conditions around it have tested.
        loops: the variables that count from zero around it, and their bounds.
        sizes: the counts of the output that have been set, and are never set to anything else.
    """

    is_certain: bool
    present: tuple[_Key, ...] = ()
    absent: _Key | None = None
    loops: Mapping[Variable, _Extent] = field(default_factory=dict)
    sizes: dict[_Key, _Extent] = field(default_factory=dict)

    def inner(self) -> _Scope:
        return replace(self, sizes=dict(self.sizes))


class _Writes:
    def __init__(self, program: TypedProgram, *, by_bits: bool) -> None:
        self._by_bits = by_bits
        self._structs, self._text = program.structs, program.source
        self._pointed = pointed_variables(program.body)
        self._values: dict[Path, set[object]] = {}
        """What is assigned to each field; assignments of the same field of the input to the same place count once."""
        for node in walk(program.body):
            if not isinstance(node, Unset) and (path := next(written_paths(node, program.structs), None)) is not None:
                self._values.setdefault(path, set()).add(_copied_keys(node) or id(node))

    def of_statement(
        self, statement: Statement | Pointing, scope: _Scope, before: Statement | None = None
    ) -> Iterator[Write]:
        match statement:
            case Block():
                for earlier, part in zip((None, *statement.statements), statement.statements, strict=False):
                    yield from self.of_statement(part, scope, earlier)
                return
            case If() if (test := self._presence(statement.condition)) is not None:
                key, is_present = test
                for branch, holds in ((statement.then, is_present), (statement.otherwise, not is_present)):
                    known = replace(scope, present=(*scope.present, key)) if holds else replace(scope, absent=key)
                    yield from () if branch is None else self.of_statement(branch, known.inner())
            case Loop() if (counter := self._counter(before, statement, scope)) is not None:
                yield from self.of_statement(statement.body, replace(scope, loops={**scope.loops, **counter}).inner())
            case Evaluate(expression=Assign() | CompoundAssign() | CopyRecord() | Unset() as node) if is_of_output(
                node.place
            ):
                yield from self._of_assignment(node, scope)
            case Pointing(place=place) if scope.is_certain and scope.absent is None:
                yield from (Write(field_path(place), null_with=_names(key)) for key in scope.present)
            case _:
                yield from self._doubtful(statement)
        if not isinstance(statement, Evaluate) and any(isinstance(node, Return) for node in walk(statement)):
            scope.is_certain = False

    def _doubtful(self, tree: Typed) -> Iterator[Write]:
        for node in walk(tree):
            yield from self._of_node(node)

    def _of_node(self, node: Typed) -> Iterator[Write]:
        """The writes of a node itself, wherever it stands."""
        paths = [field_path(node.place)] if isinstance(node, Pointing) else list(written_paths(node, self._structs))
        if not paths:
            return
        place, operations = _assigned(_without_check(node)) or (None, ())
        is_in_place = isinstance(node, Assign | CopyRecord) and place is not None and keeps_index(node.place, place)
        index = place.index.value if isinstance(place, Element) and isinstance(place.index, Constant) else None
        element = index if isinstance(index, int) else None
        yield Write(
            paths[0], find_input_path(place) if place else None, operations, is_in_place=is_in_place, element=element
        )
        resized = node.resizes if isinstance(node, Assign | CompoundAssign) else ()
        for path in paths[1:]:
            yield Write(path, is_resize=path[-1] in resized, marks=None if path[-1] in resized else paths[0])

    def _of_assignment(self, node: Assign | CompoundAssign | CopyRecord | Unset, scope: _Scope) -> Iterator[Write]:
        nulled = find_nulled(node, self._structs)
        key = _key(nulled or node.place, Mode.OUT)
        if key is not None and nulled and scope.absent is not None and _indexes(key) == _indexes(scope.absent):
            yield Write(_names(key), null_with=_names(scope.absent))
            return
        write, *others = self._doubtful(node)
        unchecked = _without_check(node)
        source, _ = _assigned(unchecked) or (None, ())
        is_whole = source is not None and self._is_whole(node.place, source, scope)
        if unchecked is not node:
            reason = find_refusal_at(self._text, node.at)
            is_scaled = reason.endswith(RESULT_MISFIT) and any(step.op != "as" for step in write.operations)
            yield replace(write, is_checked=is_whole and (is_scaled or reason.endswith(MISFIT)))
        else:
            yield replace(write, is_whole=is_whole, refuses_null=scope.absent is not None and is_refusal(node))
        yield from others
        if key is not None and isinstance(node, Assign) and node.resizes:
            extent = _extent(node.value, scope)
            is_final = sum(len(self._values.get(write.path[:depth], ())) for depth in range(len(write.path) + 1)) == 1
            if extent is not None and is_final:
                scope.sizes[key] = extent

    def _presence(self, condition: Expression) -> tuple[_Key, bool] | None:
        """The place of the input that a condition tests for null, and whether it is true if the place is present."""
        place, is_present = find_tested(condition, self._structs, by_bits=self._by_bits) or (None, False)
        key = None if place is None else _key(place, Mode.IN)
        return (key, is_present) if key else None

    def _is_whole(self, place: Place, source: Place, scope: _Scope) -> bool:
        to, from_ = _key(place, Mode.OUT), _key(source, Mode.IN)
        if to is None or from_ is None or not scope.is_certain or scope.absent is not None:
            return False
        indexes = _indexes(to)
        if indexes != _indexes(from_) or len(indexes) != len(scope.loops) or set(indexes) != set(scope.loops):
            return False
        bounds = [scope.loops[index] for index in indexes]
        sizes = [size if isinstance(size, int) else scope.sizes.get(size) for size in _extents(place, Mode.OUT)]
        is_guarded = all(from_[: len(key)] == key for key in scope.present)
        return is_guarded and bounds == sizes == _extents(source, Mode.IN)

    def _counter(self, before: Statement | None, loop: Loop, scope: _Scope) -> dict[Variable, _Extent] | None:
        """The variable and the bound of a loop that runs its whole body for 0, 1, ... up to the bound."""
        test = loop.condition
        if before is None or loop.step is None or not isinstance(test, Compare) or test.op != "<":
            return None
        variable, bound = _variable(test.left), _extent(test.right, scope)
        if variable is None or bound is None or variable in self._pointed or writes([loop.body], variable):
            return None
        start = value_left_in(before, variable)
        counts = isinstance(start, Constant) and start.value == 0 and stride(loop.step, variable) == 1
        leaves = any(isinstance(node, Break | Continue | Return) for node in walk(loop.body))
        return {variable: bound} if counts and not leaves else None


def _variable(value: Expression) -> Variable | None:
    """The variable that an index is, if it can count the elements of any array."""
    match _unwidened(value):
        case Read(type=Basic(Kind.INTEGER | Kind.UNSIGNED, 4 | 8), place=Local(variable=variable)):
            return variable
    return None


def _key(place: Place, mode: Mode) -> _Key | None:
    """None for a place outside the parameter of a mode, or with other indexes than variables."""
    step: _Key = ()
    match place:
        case Parameter():
            return () if place.param.mode is mode else None
        case FieldOf(record=outer):
            step = (place.name,)
        case Element(array=outer) if (variable := _variable(place.index)) is not None:
            step = (variable,)
        case Target(pointer=Read(place=outer)) if mode is Mode.IN:
            pass
        case _:
            return None
    above = _key(outer, mode)
    return None if above is None else above + step


def keeps_index(place: Place, source: Place) -> bool:
    """Return True if a place of the output and one of the input have the same variables as their indexes, or none."""
    to = _key(place, Mode.OUT)
    from_ = _key(source, Mode.IN)
    return to is not None and from_ is not None and _indexes(to) == _indexes(from_)


def _copied_keys(node: Typed) -> tuple[_Key, _Key] | None:
    """Of an assignment that only copies, the keys of its place and of its source."""
    if not isinstance(node, Assign) or not isinstance(value := _unwidened(node.value), Read):
        return None
    to, source = _key(node.place, Mode.OUT), _key(value.place, Mode.IN)
    return (to, source) if to and source else None


def _names(key: _Key) -> Path:
    return tuple(step for step in key if isinstance(step, str))


def _indexes(key: _Key) -> list[Variable]:
    return [step for step in key if isinstance(step, Variable)]


def find_input_path(place: Place) -> Path | None:
    """The path of a place in the input, whatever its indexes are."""
    match place:
        case Parameter() if place.param.mode is Mode.IN:
            return ()
        case FieldOf():
            above = find_input_path(place.record)
            return None if above is None else (*above, place.name)
        case Element(array=outer) | Target(pointer=Read(place=outer)):
            return find_input_path(outer)
    return None


def _extents(place: Place, mode: Mode) -> list[_Extent]:
    """For each index of a place that has a key, the extent of its dimension: a constant, or the key of the count."""
    match place:
        case FieldOf(record=outer) | Target(pointer=Read(place=outer)):
            return _extents(outer, mode)
        case Element(array=array):
            assert isinstance(array.type, Array)
            dim, key = array.type.dims[0], _key(array, mode) or ()
            while key and not isinstance(key[-1], str):
                key = key[:-1]
            return [*_extents(array, mode), dim if isinstance(dim, int) else (*key[:-1], dim)]
    return []


def _unwidened(value: Expression) -> Expression:
    """An integer without the conversions that change no length of an array."""
    while isinstance(value, Convert) and value.type.size >= 4 and not is_floating(value.type):
        value = value.value
    return value


def _extent(value: Expression, scope: _Scope) -> _Extent | None:
    match _unwidened(value):
        case Constant(value=int(number)):
            return number
        case Read(place=place):
            return _key(place, Mode.IN) or scope.sizes.get(_key(place, Mode.OUT) or ())
    return None


def _without_check(node: Typed) -> Typed:
    """`x = value` for `x = fits ? value : 1 / 0`, which stores nothing else."""
    if not isinstance(node, Assign):
        return node
    choice = node.value.value if isinstance(node.value, Convert) else node.value
    return replace(node, value=choice.then) if isinstance(choice, Choice) and is_trap(choice.otherwise) else node


def is_refusal(node: Typed) -> bool:
    """Whether an assignment only ends the record: `x = 1 / 0`."""
    return isinstance(node, Assign) and is_trap(node.value)


def is_trap(value: Expression) -> bool:
    """Return True for `1 / 0`, by which a program ends the record."""
    match value.value if isinstance(value, Convert) else value:
        case Arithmetic(op="/", right=Constant(value=int(0))):
            return True
    return False


def _assigned(node: Typed) -> tuple[Place, Operations] | None:
    """The place whose value an assignment stores, and what it does to a number on the way."""
    match node:
        case CopyRecord():
            return node.source, ()
        case Assign(value=AddressOf(place=place, is_decay=False)):
            return place, ()
        case Assign(value=Read(type=type_, place=place)) if type_ == STRING or isinstance(type_, Pointer):
            return place, ()
        case Assign(place=to) if isinstance(to.type, Basic) and (linear := find_linear(node.value)) is not None:
            place, (first, *rest) = linear
            last = rest.pop() if rest and rest[-1].op == "as" else first
            return place, (first, *rest, replace(last, type=to.type))
    return None


def _rounds(term: Expression, dividend: Expression, divisor: int) -> bool:
    """Whether a term is `x % k * 2 / k`, by which a generated conversion rounds `x / k` in 64 bits."""
    match term:
        case Arithmetic(op="/", left=Arithmetic(op="*", left=Arithmetic(op="%") as rest, right=Constant(value=2))):
            divisors = [side.value if isinstance(side, Constant) else None for side in (term.right, rest.right)]
            first, second = find_linear(dividend), find_linear(rest.left)
            if first and second and divisors == [divisor] * 2 and 1 < divisor < 1 << 62 and term.type.size == 8:
                key, is_one_type = _key(first[0], Mode.IN), term.type == rest.type == dividend.type
                return is_one_type and key is not None and (key, first[1]) == (_key(second[0], Mode.IN), second[1])
    return False


def find_linear(value: Expression) -> tuple[Place, Operations] | None:
    """The one place that an expression reads, if the expression is a linear function of it."""
    match value:
        case Read(place=place) if isinstance(place.type, Basic) and plain(place.type) is not None:
            return place, (Operation("as", place.type),)
        case Convert(value=inner):
            operation = Operation("as", value.type, is_cast=value.is_cast)
        case Arithmetic(op="+", left=Arithmetic(op="/", left=inner, right=Constant(value=int(by)))) if _rounds(
            value.right, inner, by
        ):
            operation = Operation("nearest", value.type, by)
        case Negate(value=inner):
            operation = Operation("*", value.type, -1.0) if is_floating(value.type) else Operation("from", value.type)
        case Arithmetic(op="+" | "-" | "*" | "/" as op, left=inner, right=Constant(value=int(by) | float(by))):
            operation = Operation(op, value.type, by)
        case Arithmetic(op="+" | "-" | "*" as op, left=Constant(value=int(by) | float(by)), right=inner):
            operation = Operation("from" if op == "-" else op, value.type, by)
        case _:
            return None
    if not math.isfinite(operation.constant) or (operation.op in "*/" and not operation.constant):
        return None
    if isinstance(value, Arithmetic | Negate) and value.is_cast:
        operation = replace(operation, is_cast=True)
    linear = find_linear(inner)
    return linear and (linear[0], (*linear[1], operation))

"""Which statements of a program each field of its output needs, and which fields of the input these read.

The unit is a statement of the outermost block, with everything in it. A program whose statements may affect each other
in ways that the text does not show (writes through pointers, static variables, `goto`, services) is one unit.

    >>> import ecode
    >>> from ecode.types import INT32, Field, record
    >>> pair = record("pair", [Field("a", INT32), Field("b", INT32)])
    >>> params = [ecode.Param("new", pair), ecode.Param("old", pair, ecode.Mode.OUT)]
    >>> slices = ecode.compile("{ int half = new.b / 2; old.a = half; old.b = 9 / new.a; }", params, None).slices
    >>> slices.reads([("a",)]), slices.can_trap([("a",)]), slices.can_trap([("b",)])
    (frozenset({('b',)}), False, True)
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import TypeAlias

from ecode.analysis.bounds import flat_statements
from ecode.environment import Mode
from ecode.passes.written_fields import field_path
from ecode.typed import (
    AddressOf,
    Arithmetic,
    Assign,
    Block,
    Call,
    Character,
    CompoundAssign,
    Constant,
    CopyRecord,
    Declare,
    Element,
    Evaluate,
    FieldOf,
    Goto,
    If,
    Local,
    Loop,
    Parameter,
    Place,
    Present,
    Read,
    Return,
    Statement,
    Structs,
    Target,
    Typed,
    TypedProgram,
    Unset,
    Variable,
    is_of_input,
    pointed_variables,
    root,
    walk,
)
from ecode.types import Basic, Kind, Pointer

_Path: TypeAlias = tuple[str, ...]
_Units: TypeAlias = int
"""A set of statements: a bit for each."""


class Slices:
    """The dependences of a checked program that has one input and one output, before its nulls and jumps are lowered.

    A path includes everything below it; array elements have the path of their array.
    """

    def __init__(self, program: TypedProgram) -> None:
        self._program = program
        is_tangled = bool(program.statics) or _is_tangled(program.body)
        self._statements = [program.body] if is_tangled else flat_statements(program.body)
        self._inputs: list[frozenset[_Path]] = []
        self._of_variables: dict[Variable, _Units] = {}
        self._of_fields: dict[_Path, dict[_Path, _Units]] = {}
        """What each written path needs, by its first name."""
        returning: _Units = 0
        for number, statement in enumerate(self._statements):
            needs = self._add(statement, 1 << number | returning)
            if any(isinstance(node, Return) for node in walk(statement)):
                returning = needs

    def reads(self, paths: Iterable[_Path]) -> frozenset[_Path]:
        """The fields of the input on which some fields of the output depend."""
        return frozenset(path for number in _members(self._needed(paths)) for path in self._inputs[number])

    def can_trap(self, paths: Iterable[_Path]) -> bool:
        """Whether the statements that some fields of the output need may end an event."""
        statements = (self._statements[number] for number in _members(self._needed(paths)))
        return any(can_trap(node) for statement in statements for node in walk(statement))

    def sliced(self, names: Iterable[str]) -> TypedProgram:
        """The program without the statements that no outermost field of these names needs, and whose result does
        not matter."""
        needed = self._needed((name,) for name in names)
        kept: list[Statement] = []
        for number, statement in enumerate(self._statements):
            if needed >> number & 1:
                kept.append(statement)
            elif isinstance(statement, Declare):
                kept.append(replace(statement, values=()))
        if isinstance(returns := self._program.returns, Basic):
            kept.append(Return(self._program.body.at, Constant(self._program.body.at, returns, 1)))
        return replace(self._program, body=Block(self._program.body.at, tuple(kept)))

    def _needed(self, paths: Iterable[_Path]) -> _Units:
        needed: _Units = 0
        for path in paths:
            groups = [self._of_fields.get(top, {}) for top in ((), path[:1])] if path else self._of_fields.values()
            for written, units in (pair for group in groups for pair in group.items()):
                if written[: len(path)] == path[: len(written)]:
                    needed |= units
        return needed

    def _add(self, statement: Statement, needs: _Units) -> _Units:
        """Note what the next statement reads and writes. Returns the statements that it needs, itself included."""
        structs, nodes = self._program.structs, list(walk(statement))
        read = [place for node in nodes if (place := _read_place(node)) is not None]
        self._inputs.append(frozenset(path for place in read for path in _paths(place, Mode.IN, structs)))
        written = [path for node in nodes for path in written_paths(node, structs)]
        # A write needs earlier ones, which size its array.
        needs |= self._needed([*written, *(path for place in read for path in _paths(place, Mode.OUT, structs))])
        for variable in _exposed(statement, set()):
            needs |= self._of_variables.get(variable, 0)
        for path in written:
            self._of_fields.setdefault(path[:1], {})[path] = needs
        replaced = _replaced(statement)
        for variable in filter(None, map(_written_variable, nodes)):
            self._of_variables[variable] = needs | (0 if variable is replaced else self._of_variables.get(variable, 0))
        return needs


def written_paths(node: Typed, structs: Structs) -> Iterator[_Path]:
    """The fields of the output that a node may change: also arrays that it resizes, and fields whose nulls it marks."""
    if isinstance(node, Assign | CompoundAssign | CopyRecord | AddressOf | Unset):
        paths = list(_paths(node.place, Mode.OUT, structs))
        yield from paths
        if paths and isinstance(node, Assign | CompoundAssign):
            yield from ((*paths[0][:-1], name) for name in node.resizes)
        if not (paths or isinstance(node, AddressOf | Unset)) and (behind := find_output_path(node.place)):
            yield behind


def find_output_path(place: Place) -> _Path | None:
    """The path of a place in the output or behind its pointers; None for any other place."""
    match root(place):
        case Parameter(param=param) if param.mode is Mode.OUT:
            return field_path(place)
        case Target(pointer=Read(place=pointer)) if above := find_output_path(pointer):
            return above + field_path(place)
    return None


def _paths(place: Place, mode: Mode, structs: Structs) -> Iterator[_Path]:
    """The path of a place in a parameter of a mode; for marks of nulls, also those of the fields that they are for."""
    base = root(place)
    if not isinstance(base, Parameter) or base.param.mode is not mode:
        return
    yield (path := field_path(place))
    while isinstance(place, Element):
        place = place.array
    if isinstance(place, FieldOf) and not isinstance(place.type, Basic):
        struct = structs[place.struct]
        are_bits = struct.null_bits is not None and struct.null_bits.name == place.name
        for field in struct.fields:
            if field.notes.null_items == place.name or (are_bits and field.notes.null_bit is not None):
                yield (*path[:-1], field.name)


def _members(units: _Units) -> Iterator[int]:
    while units:
        yield (number := units.bit_length() - 1)
        units ^= 1 << number


def _is_tangled(body: Statement) -> bool:
    pointed: set[Variable] = set()
    for statement in flat_statements(body):
        for node in walk(statement):
            if isinstance(node, Goto) or (isinstance(node, Call) and not node.function.is_pure):
                return True
            if (isinstance(node, Target) and not is_of_input(node)) or _written_variable(node) in pointed:
                return True
            if isinstance(node, AddressOf) and not is_of_input(node.place) and not isinstance(root(node.place), Local):
                return True
        # A pointer that is only passed on leads to a value that is final, unless a later statement changes it.
        pointed |= pointed_variables(statement)
    return False


def _read_place(node: Typed) -> Place | None:
    if isinstance(node, CopyRecord):
        return node.source
    return node.place if isinstance(node, Read | Present | CompoundAssign | AddressOf) else None


def _written_variable(node: Typed) -> Variable | None:
    if isinstance(node, Assign | CompoundAssign | CopyRecord) and isinstance(base := root(node.place), Local):
        return base.variable
    return node.variable if isinstance(node, Declare) else None


def _replaced(statement: Statement) -> Variable | None:
    """The variable whose whole value a statement always replaces."""
    match statement:
        case Declare(variable=variable) | Evaluate(expression=Assign(place=Local(variable=variable))):
            return variable
    return None


def _exposed(node: Typed, replaced: set[Variable]) -> Iterator[Variable]:
    """The variables whose earlier values a statement may read. Adds those that it always replaces to `replaced`."""
    match node:
        case Block():
            for statement in node.statements:
                yield from _exposed(statement, replaced)
        case If() | Loop():
            parts = (node.then, node.otherwise) if isinstance(node, If) else (node.body, node.step)
            for part in (node.condition, *parts):
                yield from () if part is None else _exposed(part, set(replaced))
        case _:
            bases = (root(place) for inner in walk(node) if (place := _read_place(inner)) is not None)
            yield from (base.variable for base in bases if isinstance(base, Local) and base.variable not in replaced)
            if isinstance(node, Declare | Evaluate) and (variable := _replaced(node)) is not None:
                replaced.add(variable)


def can_trap(node: Typed) -> bool:
    """Whether a node itself may end an event."""
    match node:
        case Arithmetic(op="/" | "%", type=type_, right=by) | CompoundAssign(op="/" | "%", common=type_, value=by):
            is_float = isinstance(type_, Basic) and type_.kind is Kind.FLOAT
            if not (is_float or (isinstance(by, Constant) and by.value)):
                return True
        case Target() if is_of_input(node):
            return False  # a null pointer of an input leads to zeros
        case Call():
            return not node.function.is_pure or not all(map(_is_number, node.arguments))
    if isinstance(node, Assign | CompoundAssign) and node.resizes:
        return True
    is_pointer = isinstance(getattr(node, "type", None), Pointer) and not isinstance(node, Read | Assign | FieldOf)
    return is_pointer or isinstance(node, Element | Target | Character | Loop | Goto)


def _is_number(node: Typed) -> bool:
    type_ = getattr(node, "type", None)
    return isinstance(type_, Basic) and type_.kind is not Kind.STRING

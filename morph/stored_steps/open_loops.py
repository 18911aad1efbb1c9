"""Finds the *open* loops: those that fill a fixed array by their counter, as far as the input says.

for (i = 0; i < new.n; i++) old.a[i] = ...;
for (i = 0; i < 4; i++) if (i < new.n) old.a[i] = ...;
while (i < 4) { if (new.v[i] < 0) break; old.a[i] = ...; i++; }
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ecode.passes.count_loops import writes
from ecode.typed import (
    Arithmetic,
    Assign,
    Break,
    Compare,
    CompoundAssign,
    Constant,
    Continue,
    Convert,
    Element,
    Expression,
    FieldOf,
    If,
    Local,
    Loop,
    Parameter,
    Place,
    Read,
    Return,
    Typed,
    Variable,
    children,
    is_of_input,
    walk,
)
from ecode.types import Array
from morph.analysis.place_slots import list_around
from morph.analysis.sources import ValueSources
from morph.places import member


class OpenLoop(NamedTuple):
    """An open loop around one write.

    Attributes:
        at: its offset.
        branch: the offset of a statement that may skip the write, and not for a bound of the counter. The element is
            then zero.
        guard: the condition that the arrays around the written one have the chosen elements; empty if there are none.
    """

    at: int
    counter: str
    branch: int | None
    guard: str


def find_open_loop(sources: ValueSources, entered: Sequence[Loop | If], element: Element) -> OpenLoop | None:
    """Find the open loop that writes an element, if it passes only that array, and does so only once.

    Args:
        entered: the statements around the write, from the outermost.
    """
    counter = to_variable(element.index)
    loop = next(reversed(list_moving_loops(sources, entered, element)), None)
    if counter is None or loop is None or sources.has_goto:
        return None
    if not list_input_bounds(sources, loop, entered) or _resizes_around(loop, element):
        return None
    loops = [outer for outer in entered if isinstance(outer, Loop)]
    choosing = {part.variable for part in walk(element.array) if isinstance(part, Local)}
    is_repeated = any(outer.at < loop.at and not _counts_any(outer, choosing) for outer in loops)
    if is_repeated or any(writes([loop], variable) for variable in choosing):
        return None
    may_skip = not (all(_is_bound(sources, loop, test) for test in list_skips(loop)) or writes([loop.body], counter))
    branch = loop.body.at if may_skip else None
    for choice in (inner for inner in entered if isinstance(inner, If) and inner.at > loop.at):
        if _is_bound(sources, loop, choice.condition):
            branch = None
        elif not writes([choice], counter):  # which would leave no gap
            branch = branch or choice.at
    bounds = [_spell_bounds(part) for part in reversed(list(walk(element.array))) if isinstance(part, Element)]
    return OpenLoop(loop.at, counter.name, branch, " && ".join(bounds)) if all(bounds) else None


def list_moving_loops(sources: ValueSources, entered: Sequence[Loop | If], element: Element) -> list[Loop]:
    """List the loops that change the index of an element. An index that elements of the input choose has none."""
    if _reads_elements(sources, element.index):
        return []
    variables = {node.variable for node in walk(element.index) if isinstance(node, Local)}
    loops = [outer for outer in entered if isinstance(outer, Loop)]
    moving = set[int]()
    for variable in variables:
        writing = [loop for loop in loops if writes([loop], variable)]
        moving.update(loop.at for loop in writing if loop is writing[-1] or not restarts(loop, variable))
    return [loop for loop in loops if loop.at in moving]


def restarts(loop: Loop, variable: Variable) -> bool:
    """Whether each round gives a variable a new start, as for the counter of an inner loop."""
    values = (node.value for node in walk(loop) if isinstance(node, Assign) and is_variable(node.place, variable))
    return any(not any(is_variable(part, variable) for part in walk(value)) for value in values)


def is_variable(node: Typed, variable: Variable) -> bool:
    return isinstance(node, Local) and node.variable is variable


def list_input_bounds(sources: ValueSources, loop: Loop, entered: Sequence[Loop | If]) -> list[Expression]:
    """List the conditions by which the input ends a loop, or the rounds in which it reaches a statement."""
    ends = [
        None if find_rounds(sources, loop) else loop.condition,
        *(test for test, jump in _list_jumps(loop.body) if not isinstance(jump, Continue)),
    ]
    tests = list_skips(loop)
    tests += (inner.condition for inner in entered if isinstance(inner, If) and inner.at > loop.at)
    return [
        *(end for end in ends if end and sources.list_places(end)),
        *(one for one in tests if _is_bound(sources, loop, one)),
    ]


def find_rounds(sources: ValueSources, loop: Loop) -> tuple[Variable, range] | None:
    """Find the counter of a loop such as `for (i = 0; i < 4; i++)`, and its values."""
    match loop.condition, loop.step:
        case (
            Compare(op="<" | "<=" as op, left=left, right=right),
            CompoundAssign(op="+", place=Local(variable=counter) as place, value=Constant(value=1)) as step,
        ) if to_variable(left) is counter and (end := to_constant(right)) is not None:
            match [one for one in sources.find_assignments(place) if one.at != step.at]:
                case [Assign(value=Constant(value=int(start)))] if not writes([loop.body], counter):
                    return counter, range(start, end + (op == "<="))
    return None


def list_skips(loop: Loop) -> list[Expression]:
    """List the conditions around each `continue` of a loop."""
    return [test for test, jump in _list_jumps(loop.body) if isinstance(jump, Continue)]


def _list_jumps(
    node: Typed, tests: tuple[Expression, ...] = (), *, is_inner: bool = False
) -> Iterator[tuple[Expression, Typed]]:
    """List the jumps out of a round, once with each condition around them."""
    is_own = isinstance(node, Break | Continue) and not is_inner
    if is_own or isinstance(node, Return):
        yield from ((test, node) for test in tests)
    for child in children(node):
        around = (*tests, node.condition) if isinstance(node, If) else tests
        yield from _list_jumps(child, around, is_inner=is_inner or isinstance(node, Loop))


def _resizes_around(loop: Loop, element: Element) -> bool:
    """Whether a loop may itself make the structure that has the array."""
    around = {part.name for part in walk(element) if isinstance(part, FieldOf)}
    return any(around.intersection(node.resizes) for node in walk(loop) if isinstance(node, Assign | CompoundAssign))


def _spell_bounds(element: Element) -> str:
    """Spell the condition that an array has an element; empty unless only fields and plain indexes lead to it."""
    array, index = element.array, _spell(element.index)
    if not (isinstance(array, FieldOf) and isinstance(array.type, Array) and index and _spell(array)):
        return ""
    extent = array.type.dims[0]
    return f"{index} >= 0 && {index} < {member(_spell(array.record), extent) if isinstance(extent, str) else extent}"


def _spell(node: Typed) -> str:
    match node:
        case Parameter():
            return node.param.name
        case FieldOf() if record := _spell(node.record):
            return member(record, node.name)
        case Element() if (array := _spell(node.array)) and (index := _spell(node.index)):
            return f"{array}[{index}]"
        case Constant(value=int(number)):
            return str(number)
        case Convert() | Read() if variable := to_variable(node):
            return variable.name
    return ""


def _counts_any(loop: Loop, variables: set[Variable]) -> bool:
    return any(loop.step and writes([loop.step], variable) for variable in variables)


def _is_bound(sources: ValueSources, loop: Loop, condition: Expression) -> bool:
    """Whether a condition orders what a loop counts and a number of the input that is the same in each round."""
    tests = (node for node in walk(condition) if isinstance(node, Compare) and node.op not in ("==", "!="))
    return any(
        varies(loop, test) and _only_counts(sources, loop, test, set()) and sources.list_places(test) for test in tests
    )


def _only_counts(sources: ValueSources, loop: Loop, value: Typed, followed: set[int]) -> bool:
    """Whether a value follows the rounds of a loop as a position does, such as `2 * i + j`, or stays the same."""
    match value:
        case _ if not varies(loop, value):
            return True
        case Local():
            inside = {node.at for node in walk(loop)} - followed
            parts: list[Typed] = [one for one in sources.find_assignments(value) if one.at in inside]
            followed.update(one.at for one in parts)
        case Assign(place=Local(variable=own), value=Arithmetic(op=op, left=left)) if op not in "+-":
            return to_variable(left) is not own and _only_counts(sources, loop, value.value, followed)
        case Assign() | CompoundAssign(op="+" | "-"):
            parts = [value.value]
        case Arithmetic(op="<<" | ">>" | "%") if not varies(loop, value.right):
            parts = [value.left]
        case Compare() | Convert() | Read() | Arithmetic(op="+" | "-" | "*" | "/"):
            parts = list(children(value))
        case _:
            return False
    return all(_only_counts(sources, loop, part, followed) for part in parts)


def varies(loop: Loop, value: Typed) -> bool:
    return any(isinstance(node, Local) and writes([loop], node.variable) for node in walk(value))


def _reads_elements(sources: ValueSources, value: Typed) -> bool:
    """Whether a value comes from an element of the input. The length of an inner list is none."""
    places = (place for place in sources.list_places(value) if is_of_input(place) and not is_count(place))
    return any(isinstance(part, Element) for place in places for part in list_around(place))


def is_count(place: Place) -> bool:
    return isinstance(place, FieldOf) and place.name.endswith("_count")


def to_variable(value: Expression) -> Variable | None:
    """Return the variable that an expression only reads."""
    match unconverted(value):
        case Read(place=Local(variable=variable)):
            return variable
    return None


def to_constant(value: Expression) -> int | None:
    match unconverted(value):
        case Constant(value=int(number)):
            return number
    return None


def unconverted(value: Expression) -> Expression:
    while isinstance(value, Convert) and not value.is_cast:
        value = value.value
    return value

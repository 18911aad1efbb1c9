"""Finds the *open* loops: those that fill a fixed array by their counter, as far as the input says.

for (i = 0; i < new.n; i++) old.a[i] = ...;
for (i = 0; i < 4; i++) if (i < new.n) old.a[i] = ...;
while (i < 4) { if (new.v[i] < 0) break; old.a[i] = ...; i++; }
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from ecode.passes.count_loops import writes
from ecode.typed import (
    Assign,
    Block,
    Break,
    Compare,
    CompoundAssign,
    Constant,
    Continue,
    Convert,
    Element,
    Evaluate,
    Expression,
    FieldOf,
    Goto,
    If,
    Local,
    Loop,
    Parameter,
    Place,
    Read,
    Return,
    Statement,
    Typed,
    Variable,
    children,
    is_of_input,
    root,
    walk,
)
from ecode.types import Array
from morph.analysis.place_slots import list_around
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


def find_open_loop(body: Statement, entered: Sequence[Loop | If], element: Element) -> OpenLoop | None:
    """Find the open loop that writes an element, if it passes only that array, and does so only once.

    Args:
        entered: the statements around the write, from the outermost.
    """
    counter = to_variable(element.index)
    loop = next(reversed(list_moving_loops(body, entered, element)), None)
    if counter is None or loop is None or any(isinstance(node, Goto) for node in walk(body)):
        return None
    if not list_input_bounds(body, loop, entered) or _resizes_around(loop, element):
        return None
    loops = [outer for outer in entered if isinstance(outer, Loop)]
    choosing = {part.variable for part in walk(element.array) if isinstance(part, Local)}
    is_repeated = any(outer.at < loop.at and not _counts_any(outer, choosing) for outer in loops)
    if is_repeated or any(writes([loop], variable) for variable in choosing):
        return None
    skips = (test for test, jump in _list_jumps(loop.body) if isinstance(jump, Continue))
    may_skip = not (all(_is_bound(body, loop, test) for test in skips) or writes([loop.body], counter))
    branch = loop.body.at if may_skip else None
    for choice in (inner for inner in entered if isinstance(inner, If) and inner.at > loop.at):
        if _is_bound(body, loop, choice.condition):
            branch = None
        elif not writes([choice], counter):  # which would leave no gap
            branch = branch or choice.at
    bounds = [_spell_bounds(part) for part in reversed(list(walk(element.array))) if isinstance(part, Element)]
    return OpenLoop(loop.at, counter.name, branch, " && ".join(bounds)) if all(bounds) else None


def list_moving_loops(body: Statement, entered: Sequence[Loop | If], element: Element) -> list[Loop]:
    """List the loops that change the index of an element. An index that elements of the input choose has none."""
    if reads_elements(body, element.index):
        return []
    variables = {node.variable for node in walk(element.index) if isinstance(node, Local)}
    loops = [outer for outer in entered if isinstance(outer, Loop)]
    moving = set[int]()
    for variable in variables:
        writing = [loop for loop in loops if writes([loop], variable)]
        moving.update(loop.at for loop in writing if loop is writing[-1] or not _restarts(loop, variable))
    return [loop for loop in loops if loop.at in moving]


def _restarts(loop: Loop, variable: Variable) -> bool:
    """Whether each round gives a variable a new start, as for the counter of an inner loop."""
    values = (node.value for node in walk(loop) if isinstance(node, Assign) and _is_variable(node.place, variable))
    return any(not any(_is_variable(part, variable) for part in walk(value)) for value in values)


def _is_variable(node: Typed, variable: Variable) -> bool:
    return isinstance(node, Local) and node.variable is variable


def list_input_bounds(body: Statement, loop: Loop, entered: Sequence[Loop | If]) -> list[Expression]:
    """List the conditions by which the input ends a loop, or the rounds in which it reaches a statement."""
    jumps = list(_list_jumps(loop.body))
    ends = [
        None if find_rounds(body, loop) else loop.condition,
        *(test for test, jump in jumps if not isinstance(jump, Continue)),
    ]
    tests = [test for test, jump in jumps if isinstance(jump, Continue)]
    tests += (inner.condition for inner in entered if isinstance(inner, If) and inner.at > loop.at)
    return [
        *(end for end in ends if end and _reads_input(body, end)),
        *(one for one in tests if _is_bound(body, loop, one)),
    ]


def find_rounds(body: Statement, loop: Loop) -> tuple[Variable, range] | None:
    """Find the counter of a loop such as `for (i = 0; i < 4; i++)`, and its values."""
    blocks = (node.statements for node in walk(body) if isinstance(node, Block))
    before = next((one for block in blocks for one, then in pairwise(block) if then is loop), None)
    match before, loop.condition, loop.step:
        case (
            Evaluate(expression=Assign(place=Local(variable=counter), value=Constant(value=int(start)))),
            Compare(op="<" | "<=" as op, left=left, right=right),
            CompoundAssign(op="+", place=Local(variable=stepped), value=Constant(value=1)),
        ) if to_variable(left) is counter is stepped and (end := to_constant(right)) is not None:
            return None if writes([loop.body], counter) else (counter, range(start, end + (op == "<=")))
    return None


def _list_jumps(
    node: Typed, test: Expression | None = None, *, is_inner: bool = False
) -> Iterator[tuple[Expression, Typed]]:
    """List the jumps out of a round, each with the innermost condition around it. `return 0` drops the record."""
    is_own = isinstance(node, Break | Continue) and not is_inner
    if test and (is_own or (isinstance(node, Return) and not (node.value and to_constant(node.value) == 0))):
        yield test, node
    for child in children(node):
        inner_test = node.condition if isinstance(node, If) else test
        yield from _list_jumps(child, inner_test, is_inner=is_inner or isinstance(node, Loop))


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


def _is_bound(body: Statement, loop: Loop, condition: Expression) -> bool:
    """Whether a condition orders what a loop counts and a number of the input that is no element."""
    for test in (node for node in walk(condition) if isinstance(node, Compare) and node.op not in ("==", "!=")):
        counts = any(isinstance(node, Local) and writes([loop], node.variable) for node in walk(test))
        if counts and _reads_input(body, test) and not reads_elements(body, test):
            return True
    return False


def _reads_input(body: Statement, value: Typed) -> bool:
    return not all(isinstance(root(place), Local) for place in list_sources(body, value))


def reads_elements(body: Statement, value: Typed) -> bool:
    """Whether a value comes from an element of the input. The length of an inner list is none."""
    places = (place for place in list_sources(body, value) if is_of_input(place) and not _is_count(place))
    return any(isinstance(part, Element) for place in places for part in list_around(place))


def _is_count(place: Place) -> bool:
    return isinstance(place, FieldOf) and place.name.endswith("_count")


def list_sources(body: Statement, value: Typed) -> list[Place]:
    """List the places that a value reads, also by way of variables."""
    assignments = [node for node in walk(body) if isinstance(node, Assign | CompoundAssign)]
    values, places, followed = [value], list[Place](), set[Variable]()
    for given in values:  # grows while it is walked
        for place in (node.place for node in walk(given) if isinstance(node, Read | CompoundAssign)):
            places.append(place)
            if isinstance(base := root(place), Local) and base.variable not in followed:
                followed.add(base.variable)
                values += (
                    one.value
                    for one in assignments
                    if isinstance(to := root(one.place), Local) and to.variable is base.variable
                )
    return places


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

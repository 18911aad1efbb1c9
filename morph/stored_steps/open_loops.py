"""Finds the *open* loops: those that fill a fixed array by their counter, as far as the input says.

for (i = 0; i < new.n; i++) old.a[i] = ...;
for (i = 0; i < 4; i++) if (i < new.n) old.a[i] = ...;
while (i < 4) { if (new.v[i] < 0) break; old.a[i] = ...; i++; }
"""

from __future__ import annotations

from collections.abc import Sequence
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
    Declare,
    Element,
    Expression,
    FieldOf,
    Goto,
    If,
    Local,
    Loop,
    Parameter,
    Read,
    Return,
    Statement,
    Typed,
    Variable,
    root,
    walk,
)
from ecode.types import Array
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
    loop = find_counting_loop(entered, counter) if counter else None
    if counter is None or loop is None or any(isinstance(node, Goto) for node in walk(body)):
        return None
    if not list_input_bounds(body, loop, entered, counter) or _resizes_around(loop, element):
        return None
    loops = [outer for outer in entered if isinstance(outer, Loop)]
    choosing = {part.variable for part in walk(element.array) if isinstance(part, Local)}
    is_repeated = any(outer.at < loop.at and not _counts_any(outer, choosing) for outer in loops)
    if is_repeated or any(writes([loop], variable) for variable in choosing):
        return None
    may_skip = any(isinstance(node, Continue) for node in walk(loop.body)) and not writes([loop.body], counter)
    branch = loop.body.at if may_skip else None
    for choice in (inner for inner in entered if isinstance(inner, If) and inner.at > loop.at):
        if _bounds_counter(body, loop, choice.condition, counter):
            branch = None
        elif not writes([choice], counter):  # which would leave no gap
            branch = branch or choice.at
    bounds = [_spell_bounds(part) for part in reversed(list(walk(element.array))) if isinstance(part, Element)]
    return OpenLoop(loop.at, counter.name, branch, " && ".join(bounds)) if all(bounds) else None


def find_counting_loop(entered: Sequence[Loop | If], counter: Variable) -> Loop | None:
    """Find the innermost loop that changes a variable, if it only counts with it."""
    loops = [outer for outer in entered if isinstance(outer, Loop) and writes([outer], counter)]
    return loops[-1] if loops and all(_is_step(node) for node in walk(loops[-1]) if _assigns(node, counter)) else None


def list_input_bounds(body: Statement, loop: Loop, entered: Sequence[Loop | If], counter: Variable) -> list[Expression]:
    """List the conditions by which the input ends a loop, or the rounds in which it reaches a statement."""
    choices = (node for node in walk(loop.body) if isinstance(node, If))
    exits = [one.condition for one in choices if any(isinstance(node, Break | Return) for node in walk(one))]
    ends = [condition for condition in (loop.condition, *exits) if condition and _reads_input(body, condition)]
    around = (inner.condition for inner in entered if isinstance(inner, If) and inner.at > loop.at)
    return ends + [condition for condition in around if _bounds_counter(body, loop, condition, counter)]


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


def _bounds_counter(body: Statement, loop: Loop, condition: Expression, counter: Variable) -> bool:
    """Whether a condition compares the counter with a number of the input that is the same in each round."""
    tests = (node for node in walk(condition) if isinstance(node, Compare) and node.op not in ("==", "!="))
    pairs = (pair for test in tests for pair in ((test.left, test.right), (test.right, test.left)))
    for bound in (other for one, other in pairs if to_variable(one) is counter):
        changes = any(isinstance(node, Local) and writes([loop], node.variable) for node in walk(bound))
        if not changes and _reads_input(body, bound):
            return True
    return False


def _assigns(node: Typed, variable: Variable) -> bool:
    return (
        isinstance(node, Assign | CompoundAssign) and isinstance(node.place, Local) and node.place.variable is variable
    )


def _is_step(node: Typed) -> bool:
    """Whether an assignment adds or subtracts a constant, as `i++` and `i = i + 2` do."""
    match node:
        case CompoundAssign(op="+" | "-", value=Constant()):
            return True
        case Assign(place=Local(variable=counter), value=Arithmetic(op="+" | "-", left=left, right=Constant())):
            return to_variable(left) is counter
    return False


def _reads_input(body: Statement, value: Typed, followed: frozenset[Variable] = frozenset()) -> bool:
    """Whether a value reads a record, or a variable that is assigned such a value."""
    places = [root(node.place) for node in walk(value) if isinstance(node, Read)]
    if not all(isinstance(place, Local) for place in places):
        return True
    variables = {place.variable for place in places if isinstance(place, Local)} - followed
    assignments = (node for node in walk(body) if isinstance(node, Assign | Declare))
    given = (node for node in assignments if any(writes([node], variable) for variable in variables))
    return any(_reads_input(body, node, followed | variables) for node in given)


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

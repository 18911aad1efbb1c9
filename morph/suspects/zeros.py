"""Finds the fixed arrays in which a step may leave zeros that readers cannot make null.

Readers mend the usual loops (`morph.stored_steps.padding`). An array of several dimensions has no place for a null, and
another use of an array may need its zeros. Such a zero looks like a value, so the step is doubted:

>>> from ecode.types import INT16, Field, record
>>> from morph.transforms import compile_transform
>>> short, long = (record("r", [Field("a", Array(INT16, (n, 1)))]) for n in (2, 3))
>>> list(find_zeros(compile_transform("{ int i; for (i = 0; i < 2; i++) old.a[i][0] = new.a[i][0]; }", short, long)))
[('a',)]
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from itertools import takewhile
from typing import NamedTuple

from ecode import Program
from ecode.analysis.slices import find_output_path
from ecode.passes.count_loops import writes
from ecode.typed import (
    AddressOf,
    Assign,
    Choice,
    Compare,
    CompoundAssign,
    Constant,
    CopyRecord,
    Element,
    Expression,
    FieldOf,
    If,
    Local,
    Logical,
    Loop,
    Not,
    Statement,
    Typed,
    Variable,
    children,
    place_text,
    walk,
)
from ecode.typed.walking import innermost_field, is_of_output
from ecode.types import CHAR, STRING, Array, Pointer
from morph.analysis.indexes import Reach, find_indexes
from morph.analysis.place_slots import list_around
from morph.analysis.sources import ValueSources
from morph.refusals import LACKS_ELEMENTS, list_refusals
from morph.stored_steps.fillings import find_fillings
from morph.stored_steps.open_loops import (
    find_rounds,
    is_count,
    is_variable,
    list_input_bounds,
    list_moving_loops,
    list_skips,
    restarts,
    to_constant,
    to_variable,
    unconverted,
    varies,
)
from morph.stored_steps.padding import pad_with_nulls
from morph.units import Path


class _Write(NamedTuple):
    """An assignment to an element, with the statements around it from the outermost."""

    element: Element
    entered: tuple[Loop | If, ...]


class _Axis(NamedTuple):
    """One fixed dimension of an array, counted from its last."""

    path: Path
    depth: int
    length: int


def find_zeros(program: Program) -> Iterator[Path]:
    body = program.checked.body
    axes: dict[_Axis, list[_Write]] = defaultdict(list)
    for axis, write in _list_writes(program, body, ()):
        axes[axis].append(write)
    if not axes:
        return
    wholes, found, sources = list(_list_wholes(body)), set[Path](), ValueSources(body)
    sizes: dict[str, int] = defaultdict(lambda: 1)  # one loop may pass all dimensions of a field
    for axis in axes:
        sizes[axis.path[0]] *= axis.length

    @cache
    def run(places: frozenset[str], value: int) -> Reach:
        return find_indexes(body, max(sizes.values()), dict.fromkeys(places, value))

    for axis, own in axes.items():
        path = axis.path
        is_settled = path in found or any(path[: len(whole)] == whole for whole in wholes)
        if not is_settled and _may_leave_out(sources, axis, own, _list_unmended(program, axis), run):
            found.add(path)
            yield path


def _list_writes(program: Program, node: Typed, entered: tuple[Loop | If, ...]) -> Iterator[tuple[_Axis, _Write]]:
    if isinstance(node, Assign | CopyRecord):
        for part in list_around(node.place):
            if isinstance(part, Element) and (axis := _find_axis(program, part)):
                yield axis, _Write(part, entered)
    for child in children(node):
        yield from _list_writes(program, child, (*entered, node) if isinstance(node, Loop | If) else entered)


def _find_axis(program: Program, element: Element) -> _Axis | None:
    """Text ends with zeros, and strings and pointers are null until they are written."""
    type_, member, path = element.array.type, innermost_field(element), find_output_path(element)
    if not (path and member and isinstance(type_, Array) and isinstance(length := type_.dims[0], int)):
        return None
    field = program.checked.structs[member.struct].find(member.name)
    if field is None or field.notes.hidden or type_.element in (CHAR, STRING) or isinstance(type_.element, Pointer):
        return None
    return _Axis(path, len(type_.dims), length)


def _list_wholes(body: Statement) -> Iterator[Path]:
    """List what a program copies whole or fills by a pointer, and the sums, which start at zero."""
    for node in walk(body):
        match node:
            case CopyRecord(place=Element()):
                pass
            case CopyRecord() | AddressOf() | CompoundAssign() if (path := find_output_path(node.place)) is not None:
                yield path


def _may_leave_out(
    sources: ValueSources,
    axis: _Axis,
    own: Sequence[_Write],
    needed: set[int],
    run: Callable[[frozenset[str], int], Reach],
) -> bool:
    """Whether the writes along an axis may miss a needed index, and the record does not say how many.

    The program is tried with a few small numbers for the fields that bound its loops.
    """
    if not needed:
        return False
    bounded: list[tuple[_Write, list[Typed]]] = []
    counts = set[str]()
    for write in own:
        loops = list_moving_loops(sources, write.entered, write.element)
        bounds = [bound for loop in loops for bound in _list_bounds(sources, loop, write)]
        bounds += _list_lengths(sources, write)
        places = [place for bound in bounds for place in sources.list_places(bound)]
        steady = {place_text(place) for place in places if not any(varies(loop, place) for loop in loops)}
        is_plain = len(own) == 1 or not any(isinstance(one, If) for one in write.entered)
        if not bounds and is_plain and _passes_all(sources, axis, write, loops):
            return False
        if bounds and (any(map(find_output_path, places)) or _stores_count(sources, write, loops, bounds, steady)):
            return False
        counts |= steady
        harmless = {id(loop.condition) for loop in loops if _runs_to_end(loop, write, axis)}
        harmless |= {id(one.condition) for one in write.entered if isinstance(one, If) and _writes_in_both(one, own)}
        bounded.append((write, [bound for bound in bounds if id(bound) not in harmless]))
    if sources.has_goto:
        return all(bounds for _, bounds in bounded)
    ending = {id(write.element) for write, bounds in bounded if bounds}
    fixed = [write for write, bounds in bounded if not bounds]
    bounded = [(write, bounds or _list_other_ways(write, ending, fixed)) for write, bounds in bounded]
    for count in (1, 0, 2, axis.length - 1) if counts else (0,):
        reach = run(frozenset(counts), count)
        sure = (write for write, bounds in bounded if reach.undecided.isdisjoint(map(id, bounds)))
        reached = {index for write in sure for index in reach.indexes.get(id(write.element), ())}
        is_tried = reached or ending
        if is_tried and None not in reached and not reached >= needed:
            return True
    return False


def _list_other_ways(write: _Write, ending: set[int], fixed: Sequence[_Write]) -> list[Typed]:
    """List the conditions outside its loops that part a write from those which the input ends."""
    choices = takewhile(lambda one: isinstance(one, If), write.entered) if ending else ()
    parting: list[Typed] = []
    for choice in (one for one in choices if isinstance(one, If) and not _writes_in_both(one, fixed)):
        branches = ({id(node) for node in walk(branch)} for branch in (choice.then, choice.otherwise) if branch)
        if any(id(write.element) in branch and ending.isdisjoint(branch) for branch in branches):
            parting.append(choice.condition)
    return parting


def _list_bounds(sources: ValueSources, loop: Loop, write: _Write) -> list[Typed]:
    """List the conditions by which the input ends the elements that a write reaches, or holds back its index."""
    filters: list[Expression] = []
    for index in (node.variable for node in walk(write.element.index) if isinstance(node, Local)):
        if steps := _list_steps(loop, index):
            choices = (one for one in write.entered if isinstance(one, If) and one.at > loop.at)
            branches = ((one.condition, branch) for one in choices for branch in (one.then, one.otherwise) if branch)
            filters += (test for test, branch in branches if steps.issubset(map(id, walk(branch))))
            filters += list_skips(loop) if steps.issubset(map(id, walk(loop.body))) else ()
    return [*list_input_bounds(sources, loop, write.entered), *filter(sources.list_places, filters)]


def _list_lengths(sources: ValueSources, write: _Write) -> list[Typed]:
    """List the tests of a length around a write outside any loop, as in `if (new.v_count > 1) old.a[1] = ...`."""
    tests = [one.condition for one in write.entered if isinstance(one, If)]
    is_unrolled = len(tests) == len(write.entered)
    return [test for test in tests if is_unrolled and any(map(is_count, sources.list_places(test)))]


def _list_steps(loop: Loop, variable: Variable) -> set[int]:
    """List the `id` of each assignment to a variable in a loop, if they all only move it on, as `j++` does."""
    assignments = (node for node in walk(loop) if isinstance(node, Assign | CompoundAssign))
    return set() if restarts(loop, variable) else {id(one) for one in assignments if is_variable(one.place, variable)}


def _writes_in_both(choice: If, own: Sequence[_Write]) -> bool:
    elements = {id(write.element) for write in own}
    return all(branch and not elements.isdisjoint(map(id, walk(branch))) for branch in (choice.then, choice.otherwise))


def _passes_all(sources: ValueSources, axis: _Axis, write: _Write, loops: Sequence[Loop]) -> bool:
    """Whether a plain loop passes each index, so that its rounds need not be followed."""
    counter, rounds = (loops and find_rounds(sources, loops[-1])) or (None, range(0))
    return counter is to_variable(write.element.index) and 0 in rounds and axis.length - 1 in rounds


def _runs_to_end(loop: Loop, write: _Write, axis: _Axis) -> bool:
    """Whether a loop counts an index up to the end of its array, as `for (i = new.n; i < 4; i++)` does."""
    counter = to_variable(write.element.index)
    match loop.condition:
        case Compare(op="<" | "<=" as op, left=left, right=right) if counter and to_variable(left) is counter:
            end = to_constant(right)
            return end is not None and end + (op == "<=") >= axis.length and not writes([loop.body], counter)
    return False


def _stores_count(
    sources: ValueSources, write: _Write, loops: Sequence[Loop], bounds: Sequence[Typed], steady: set[str]
) -> bool:
    """Whether a field of the output gets a bound or the last index, as the count beside a buffer does.

    Args:
        steady: the places that the bounds read, and that are the same in each round.
    """
    counts = set[str | int](steady)
    inside = {node.at for loop in loops for node in walk(loop)}
    for counter in (node for part in (write.element.index, *bounds) for node in walk(part) if isinstance(node, Local)):
        counts.update(one.at for one in sources.find_assignments(counter) if one.at in inside)
    assignments = (node for node in walk(sources.body) if isinstance(node, Assign | CompoundAssign))
    fields = (node for node in assignments if isinstance(node.place, FieldOf) and is_of_output(node.place))
    for node in (node for node in fields if not node.resizes and write.element not in list_around(node.place)):
        if isinstance(node, CompoundAssign):
            if node.at in inside and to_constant(node.value) == 1:
                return True
        elif _tells_count(sources, node.value, counts):
            return True
    return False


def _tells_count(sources: ValueSources, value: Expression, counts: set[str | int]) -> bool:
    """Whether a value is a number that comes from one of some places or assignments, and from no other element."""
    match unconverted(value):
        case Compare() | Logical() | Not() | Choice(then=Constant(), otherwise=Constant()):
            return False
    places = sources.list_places(value)
    others = (place for place in places if place_text(place) not in counts and not is_count(place))
    if any(isinstance(part, Element) for place in others for part in list_around(place)):
        return False
    return not counts.isdisjoint((*map(place_text, places), *(given.at for given in sources.list_values(value))))


def _list_unmended(program: Program, axis: _Axis) -> set[int]:
    """List the indexes whose elements stay zero if the program does not reach them."""
    mended, indexes = pad_with_nulls(program), set(range(axis.length))
    if any(reason.endswith(LACKS_ELEMENTS) for reason in list_refusals(mended.source, axis.path)):
        return set()
    before, after = (find_fillings(one).get(axis.path) for one in (program, mended))
    if before is None or after is None or not after.sets_marks:
        return indexes
    return set() if before.is_open or before.sets_marks or before.nulls else indexes - before.unwritten

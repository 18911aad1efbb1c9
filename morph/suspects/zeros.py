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
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from ecode import Program
from ecode.analysis.slices import find_output_path
from ecode.passes.count_loops import writes
from ecode.typed import (
    AddressOf,
    Assign,
    Compare,
    CompoundAssign,
    CopyRecord,
    Element,
    FieldOf,
    If,
    Loop,
    Read,
    Statement,
    Typed,
    children,
    place_text,
    static_path,
    walk,
)
from ecode.typed.walking import innermost_field, is_of_output
from ecode.types import CHAR, STRING, Array, Pointer
from morph.analysis.indexes import find_indexes
from morph.analysis.place_slots import list_around
from morph.refusals import LACKS_ELEMENTS, list_refusals
from morph.stored_steps.fillings import find_fillings
from morph.stored_steps.open_loops import (
    find_rounds,
    list_input_bounds,
    list_moving_loops,
    list_sources,
    reads_elements,
    to_constant,
    to_variable,
)
from morph.stored_steps.padding import pad_with_nulls
from morph.units import Path, overlaps


class _Write(NamedTuple):
    """An assignment to an element, with the statements around it from the outermost."""

    element: Element
    entered: tuple[Loop | If, ...]
    is_constant: bool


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
    wholes, found = list(_list_wholes(body)) if axes else [], set[Path]()
    indexes = cache(lambda: find_indexes(body, max(axis.length for axis in axes)))
    for axis, own in axes.items():
        path = axis.path
        is_settled = path in found or any(path[: len(whole)] == whole for whole in wholes) or _is_mended(program, path)
        if not is_settled and _may_leave_out(body, axis, own, indexes):
            found.add(path)
            yield path


def _list_writes(program: Program, node: Typed, entered: tuple[Loop | If, ...]) -> Iterator[tuple[_Axis, _Write]]:
    if isinstance(node, Assign | CopyRecord):
        for part in list_around(node.place):
            if isinstance(part, Element) and (axis := _find_axis(program, part)):
                yield (
                    axis,
                    _Write(
                        part,
                        entered,
                        isinstance(node, Assign) and not any(isinstance(one, Read) for one in walk(node.value)),
                    ),
                )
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
    body: Statement, axis: _Axis, own: Sequence[_Write], find: Callable[[], Mapping[int, set[int | None]]]
) -> bool:
    """Whether the writes along an axis may reach too few elements, and the record does not say how many."""
    loops = [list_moving_loops(body, write.entered, write.element) for write in own]
    bounds = [_list_bounds(body, axis, write, moving) for write, moving in zip(own, loops, strict=True)]
    bounded = {loop.at for moving, ends in zip(loops, bounds, strict=True) if ends for loop in moving}
    for write, moving, ends in zip(own, loops, bounds, strict=True):
        is_padding = write.is_constant and moving and bounded - {loop.at for loop in moving}
        if is_padding or (_stores_any(body, ends) if ends else _passes_all(body, axis, write, moving)):
            return False
    others = (write for write, ends in zip(own, bounds, strict=True) if not ends)
    reached = {index for write in others for index in find().get(id(write.element), {None})}
    return None not in reached and not reached >= set(range(axis.length))


def _list_bounds(body: Statement, axis: _Axis, write: _Write, loops: Sequence[Loop]) -> list[Typed]:
    """List the conditions by which the input ends the elements that a write reaches."""
    both = {id(one.condition) for one in write.entered if isinstance(one, If) and _fills_in_both(one, axis.path)}
    return [
        bound
        for loop in loops
        for bound in list_input_bounds(body, loop, write.entered)
        if id(bound) not in both and not (bound is loop.condition and _runs_to_end(loop, write, axis))
    ]


def _passes_all(body: Statement, axis: _Axis, write: _Write, loops: Sequence[Loop]) -> bool:
    """Whether a plain loop passes each index, so that its rounds need not be followed."""
    counter, rounds = (loops and find_rounds(body, loops[-1])) or (None, range(0))
    return counter is to_variable(write.element.index) and 0 in rounds and axis.length - 1 in rounds


def _fills_in_both(choice: If, path: Path) -> bool:
    def fills(branch: Statement | None) -> bool:
        places = (node.place for node in walk(branch) if isinstance(node, Assign | CopyRecord)) if branch else ()
        return any(overlaps(path, [written]) for written in map(find_output_path, places) if written)

    return fills(choice.then) and fills(choice.otherwise)


def _runs_to_end(loop: Loop, write: _Write, axis: _Axis) -> bool:
    """Whether a loop counts an index up to the end of its array, as `for (i = new.n; i < 4; i++)` does."""
    counter = to_variable(write.element.index)
    match loop.condition:
        case Compare(op="<" | "<=" as op, left=left, right=right) if counter and to_variable(left) is counter:
            end = to_constant(right)
            return end is not None and end + (op == "<=") >= axis.length and not writes([loop.body], counter)
    return False


def _stores_any(body: Statement, bounds: Sequence[Typed]) -> bool:
    """Whether a field of the output tells a bound, as the count beside a buffer does."""
    places = [place for bound in bounds for place in list_sources(body, bound)]
    if any(map(find_output_path, places)):
        return True
    fields = (node for node in walk(body) if isinstance(node, Assign) and isinstance(node.place, FieldOf))
    values = (
        node.value for node in fields if static_path(node.place) and is_of_output(node.place) and not node.resizes
    )
    stored = (place for value in values if not reads_elements(body, value) for place in list_sources(body, value))
    return not set(map(place_text, places)).isdisjoint(map(place_text, stored))


def _is_mended(program: Program, path: Path) -> bool:
    mended = pad_with_nulls(program)
    filling = find_fillings(mended).get(path)
    is_refused = any(reason.endswith(LACKS_ELEMENTS) for reason in list_refusals(mended.source, path))
    return is_refused or (filling is not None and filling.sets_marks)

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
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ecode import Program
from ecode.analysis.slices import find_output_path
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
    walk,
)
from ecode.typed.walking import innermost_field
from ecode.types import CHAR, STRING, Array, Pointer
from morph.analysis.indexes import find_indexes
from morph.analysis.place_slots import list_around
from morph.handwritten import GENERATED_VARIABLE
from morph.refusals import LACKS_ELEMENTS, list_refusals
from morph.stored_steps.fillings import find_fillings
from morph.stored_steps.open_loops import find_counting_loop, list_input_bounds, to_constant, to_variable, unconverted
from morph.stored_steps.padding import pad_with_nulls
from morph.units import Path, overlaps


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
    axes = {axis: own for axis, own in axes.items() if not all(map(_is_generated, own))}
    if not axes:
        return
    indexes = find_indexes(body, max(axis.length for axis in axes))
    wholes = list(_list_wholes(body))
    partial = (axis.path for axis, own in axes.items() if _may_leave_out(body, axis, own, indexes))
    for path in dict.fromkeys(partial):
        if not (any(path[: len(whole)] == whole for whole in wholes) or _is_mended(program, path)):
            yield path


def _list_writes(program: Program, node: Typed, entered: tuple[Loop | If, ...]) -> Iterator[tuple[_Axis, _Write]]:
    if isinstance(node, Assign | CopyRecord):
        for part in list_around(node.place):
            if isinstance(part, Element) and (axis := _find_axis(program, part)):
                yield axis, _Write(part, entered)
    for child in children(node):
        yield from _list_writes(program, child, (*entered, node) if isinstance(node, Loop | If) else entered)


def _is_generated(write: _Write) -> bool:
    """A generated loop fills its array, or is mended. Following its rounds would only cost time."""
    counter = to_variable(write.element.index)
    return counter is not None and GENERATED_VARIABLE.fullmatch(counter.name) is not None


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


def _may_leave_out(body: Statement, axis: _Axis, own: Sequence[_Write], indexes: Mapping[int, set[int | None]]) -> bool:
    """Whether the writes along an axis may reach too few elements, and the record does not say how many."""
    reached: set[int | None] = set()
    for write in own:
        if bounds := _list_bounds(body, axis, write):
            if _stores_any(body, bounds):
                return False
        else:
            reached |= indexes.get(id(write.element), {None})
    return None not in reached and not reached >= set(range(axis.length))


def _list_bounds(body: Statement, axis: _Axis, write: _Write) -> list[Typed]:
    """List the conditions by which the input ends the elements that a write reaches."""
    counter = to_variable(write.element.index)
    loop = find_counting_loop(write.entered, counter) if counter else None
    if counter is None or loop is None:
        return []
    both = [one.condition for one in write.entered if isinstance(one, If) and _fills_in_both(one, axis.path)]
    bounds = list_input_bounds(body, loop, write.entered, counter)
    return [one for one in bounds if not (any(one is other for other in both) or _runs_to_end(loop, one, axis.length))]


def _fills_in_both(choice: If, path: Path) -> bool:
    def fills(branch: Statement | None) -> bool:
        places = (node.place for node in walk(branch) if isinstance(node, Assign | CopyRecord)) if branch else ()
        return any(overlaps(path, [written]) for written in map(find_output_path, places) if written)

    return fills(choice.then) and fills(choice.otherwise)


def _runs_to_end(loop: Loop, condition: Typed, length: int) -> bool:
    """Whether a loop fills the rest of an array, as `for (i = new.n; i < 4; i++)` does."""
    match condition:
        case Compare(op="<" | "<=" as op, left=left, right=right) if condition is loop.condition and to_variable(left):
            end = to_constant(right)
            return end is not None and end + (op == "<=") >= length
    return False


def _stores_any(body: Statement, bounds: Sequence[Typed]) -> bool:
    """Whether a field of the output has a bound, as the count beside a buffer does."""
    places = [node.place for bound in bounds for node in walk(bound) if isinstance(node, Read)]
    if any(find_output_path(place) for place in places):
        return True
    fields = (node for node in walk(body) if isinstance(node, Assign) and isinstance(node.place, FieldOf))
    values = (unconverted(node.value) for node in fields if find_output_path(node.place) and not node.resizes)
    stored = {place_text(value.place) for value in values if isinstance(value, Read)}
    return any(isinstance(place, FieldOf) and place_text(place) in stored for place in places)


def _is_mended(program: Program, path: Path) -> bool:
    mended = pad_with_nulls(program)
    filling = find_fillings(mended).get(path)
    is_refused = any(reason.endswith(LACKS_ELEMENTS) for reason in list_refusals(mended.source, path))
    return is_refused or (filling is not None and filling.sets_marks)

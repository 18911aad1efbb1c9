"""The values on which a claim about a field is tried, and the records that hold them.

A trial sees a record as the stored numbers of some fields. The elements of arrays are in one flat list:

>>> from ecode.types import FLOAT64, INT32, record
>>> type_ = record("trace", [Field("n", INT32), Field("volts", Array(FLOAT64, ("n",)))])
>>> build_record(type_, {("volts",): [1.5, 2.5]})
{'n': 3, 'volts': [1.5, 2.5, 1.5]}
>>> list_values(_, ("volts",))
[1.5, 2.5, 1.5]
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping
from itertools import cycle
from typing import Any, TypeAlias

from ecode.semantics.arithmetic import limits, plain, round_single
from ecode.types import CHAR, FLOAT32, STRING, Array, Basic, Field, Kind, Pointer, Record, Ref, Type, item_type
from morph.comparison.convertible import DECIMAL, shape
from morph.units import Path, record_to_fields, record_to_leaves, struct_at

Values: TypeAlias = Mapping[Path, list[Any]]
"""Numbers or texts, by field."""

_WHOLE = (2, 7, 42, 99, 400, 1234, 76_543, 1_234_567, 987_654_321, 123_456_789_012)
_REAL = (1.234e-9, 0.001234, 0.25, 0.7, 1.0, 2.6, 7.0, 42.1, 99.99, 400.0, 1234.567, 1_234_567.891, 1.234567e12)
_TEXTS = (b"7", b"1234", b"a", b"some longer text")
_COUNTS = (1, 2, 3)
_USUAL_COUNT = 3
_MAX_ELEMENTS = 64
_MAX_CONSTANTS = 16


def find_range(field: Field) -> tuple[int, int] | None:
    """Return the least and the greatest stored number of a field of whole numbers; None for any other field."""
    core = shape(field.type).core
    number = plain(core) if isinstance(core, Basic) else None
    if number is None or number.kind is Kind.FLOAT:
        return None
    if isinstance(core, Basic) and core.kind is Kind.BOOLEAN:
        return 0, 1
    least, most = limits(number)
    if (logical := field.notes.logical or "").startswith(DECIMAL):
        digits = int(logical.removeprefix(DECIMAL).partition(",")[0])
        return max(least, 1 - 10**digits), min(most, 10**digits - 1)
    return least, most


def is_text(field: Field) -> bool:
    return shape(field.type).core == STRING


def is_amount(field: Field) -> bool:
    """Whether the values of a field can be near each other, as texts and the names of an enumeration cannot."""
    return isinstance(shape(field.type).core, Basic) and not is_text(field) and not field.notes.symbols


def list_samples(record: Record, path: Path, constants: Collection[float] = ()) -> list[Any]:
    """List values of both signs, small and large, with a program's constants and the neighbours of each.

    The list is empty for a field whose elements are not its values, such as a text in an array of characters.
    """
    field = record_to_leaves(record)[path]
    core = shape(field.type).core
    if not isinstance(core, Basic):
        return []
    if shape(field.type).dims and (core == CHAR or (core.size == 1 and field.notes.logical)):
        return []
    if path[-1] in struct_at(record, path[:-1]).controls:
        return list(_COUNTS)
    if core == STRING:
        return list(_TEXTS)
    if field.notes.symbols:
        return [number for _, number in field.notes.symbols]
    marks = sorted(set(map(abs, constants)))[-_MAX_CONSTANTS:]
    if (bounds := find_range(field)) is not None:
        least, most = bounds
        sizes = (0, *_WHOLE, most // 3, *map(int, marks))
        numbers = {sign * size + step for size in sizes for sign in (1, -1) for step in (-1, 0, 1)}
        return sorted(number for number in numbers if least <= number <= most)
    if plain(core) is None:
        return []
    near = (mark * ratio for mark in marks if mark < 1e30 for ratio in (0.9993, 1, 1.0007))
    reals = {sign * size for size in (0.0, *_REAL, *near) for sign in (1.0, -1.0)}
    return sorted(set(map(round_single, reals)) if core == FLOAT32 else reals)


def count_elements(record: Record, path: Path) -> int:
    """Return how many values a field has in a built record, as far as they are worth telling apart."""
    fields = (record_to_fields(record)[path[: depth + 1]] for depth in range(len(path)))
    return min(math.prod(dim or _USUAL_COUNT for field in fields for dim in shape(field.type).dims), _MAX_ELEMENTS)


def build_record(record: Record, values: Values) -> dict[str, Any]:
    """Build the input of a program. The elements of an array take their field's values in turn."""
    sources = {path: cycle(own) for path, own in values.items() if own}
    entered = {path[:depth] for path in sources for depth in range(len(path) + 1)}

    def build_struct(name: str, path: Path) -> dict[str, Any]:
        struct = record.struct(name)
        counts: dict[str, int] = {}
        for count in struct.controls:
            given = next(sources[(*path, count)]) if (*path, count) in sources else _USUAL_COUNT
            counts[count] = given if given in _COUNTS else _USUAL_COUNT
        built: dict[str, Any] = dict(sorted(counts.items()))
        for field in struct.fields:
            if (*path, field.name) in entered and field.name not in counts:
                built[field.name] = build(field.type, (*path, field.name), counts)
        return built

    def build(type_: Type, path: Path, counts: Mapping[str, int]) -> Any:
        match type_:
            case Array(dims=(extent, *_)):
                length = extent if isinstance(extent, int) else counts[extent]
                return [build(item_type(type_), path, counts) for _ in range(length)]
            case Pointer():
                return build(type_.target, path, counts)
            case Ref():
                return build_struct(type_.name, path)
        return next(sources[path])

    return build_struct(record.name, ())


def list_values(record: Mapping[str, Any], path: Path) -> list[Any]:
    """List the values of a field in the output of a program. A null is None."""

    def walk(value: Any, rest: Path) -> Iterator[Any]:
        if isinstance(value, list):
            for element in value:
                yield from walk(element, rest)
        elif rest and value is not None:
            yield from walk(value.get(rest[0]), rest[1:])
        else:
            yield value

    return list(walk(record, path))

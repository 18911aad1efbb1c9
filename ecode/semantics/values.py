"""Plain Python values: what programs take and return.

Numbers are int and float; strings are bytes (str is taken as UTF-8) or None; records are dicts, arrays nested lists; a
pointer is the value that it points to, or None.
"""

from __future__ import annotations

from math import prod
from typing import TYPE_CHECKING, Any

from ecode.types import Array, Basic, Kind, Ref, item_type

if TYPE_CHECKING:
    from ecode.typed import Structs, ValueType


def zero(type_: ValueType, structs: Structs) -> object:
    """The initial value of a type: 0, absent strings and pointers, empty dynamic arrays."""
    match type_:
        case Basic(Kind.STRING):
            return None
        case Basic(Kind.FLOAT):
            return 0.0
        case Basic():
            return 0
        case Array() if type_.is_dynamic:
            return []
        case Array():
            return [zero(item_type(type_), structs) for _ in range(int(type_.dims[0]))]
        case Ref():
            return {field.name: zero(field.type, structs) for field in structs[type_.name].fields}
    return None


def nest(flat: list[Any], extents: list[int]) -> list[Any]:
    """Nested lists from elements in order, the last index fastest.

    >>> nest([1, 2, 3, 4, 5, 6], [2, 3])
    [[1, 2, 3], [4, 5, 6]]
    """
    for level in reversed(range(1, len(extents))):
        extent = extents[level]
        flat = [flat[i * extent : (i + 1) * extent] for i in range(prod(extents[:level]))]
    return flat

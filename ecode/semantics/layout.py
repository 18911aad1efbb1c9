"""Sizes and offsets of values in memory: C's layout, for `sizeof`, and that of generated code's own memory."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from ecode.types import Array, Basic, Kind, Pointer, Ref, Struct, static_count

if TYPE_CHECKING:
    from ecode.typed import Structs, ValueType

# Larger than any type that a program may use; sums of absurd extents stay finite.
TOO_LARGE = 1 << 62


class Measures(NamedTuple):
    """What is known of a structure in place.

    Attributes:
        offsets: of each field, then the size of the whole.
        parts: how many values it consists of, itself and inner structures included.
        levels: how deeply structures are nested in it.
    """

    offsets: tuple[int, ...]
    alignment: int
    parts: int
    levels: int


class StructTable(dict[str, Struct]):
    """Structures by name, each measured once: a few that share each other describe billions of values."""

    def __init__(self, structs: Structs | None = None) -> None:
        super().__init__(structs or {})
        self.measures: dict[tuple[Layout, str], Measures] = {}


@dataclass(frozen=True, slots=True)
class Layout:
    """The widths of everything that is not a number, in bytes.

    >>> from ecode.types import INT32, FLOAT64, Field, Struct
    >>> C_LAYOUT.size(Ref("p"), {"p": Struct("p", (Field("a", INT32), Field("b", FLOAT64)))})
    16
    """

    string: int
    pointer: int
    dynamic: int

    def size(self, type_: ValueType, structs: Structs) -> int:
        """Bytes of a value in place, without what it points to."""
        match type_:
            case Basic(Kind.STRING):
                return self.string
            case Basic():
                return type_.size
            case Pointer():
                return self.pointer
            case Array() if type_.is_dynamic:
                return self.dynamic
            case Array():
                return min(static_count(type_) * self.size(type_.element, structs), TOO_LARGE)
            case Ref():
                return self.offsets(type_.name, structs)[-1]
            case _:
                return 8

    def alignment(self, type_: ValueType, structs: Structs) -> int:
        match type_:
            case Basic() if type_.kind is not Kind.STRING:
                return max(1, min(type_.size, 16))
            case Array() if not type_.is_dynamic:
                return self.alignment(type_.element, structs)
            case Ref():
                return self.measures(type_.name, structs).alignment
            case _:
                return 8

    def offsets(self, struct: str, structs: Structs) -> tuple[int, ...]:
        """The offset of each field, then the size of the whole."""
        return self.measures(struct, structs).offsets

    def measures(self, struct: str, structs: Structs) -> Measures:
        table = structs if isinstance(structs, StructTable) else StructTable(structs)
        if (known := table.measures.get((self, struct))) is not None:
            return known
        at, offsets, widest, parts, levels = 0, [], 1, 1, 0
        for field in table[struct].fields:
            inner = in_place(field.type)
            levels = max(levels, 0 if inner is None else self.measures(inner, table).levels)
            alignment = self.alignment(field.type, table)
            offsets.append(align(at, alignment))
            at = min(offsets[-1] + self.size(field.type, table), TOO_LARGE)
            widest, parts = max(widest, alignment), parts + self.parts(field.type, table)
        table.measures[self, struct] = Measures((*offsets, align(at, widest)), widest, parts, levels + 1)
        return table.measures[self, struct]

    def parts(self, type_: ValueType, structs: Structs) -> int:
        """How many values a value in place consists of. Unlike its size, this counts empty structures too."""
        if isinstance(type_, Array) and not type_.is_dynamic:
            count = math.prod(max(int(dim), 1) for dim in type_.dims)
            return min(count * self.parts(type_.element, structs), TOO_LARGE)
        return self.measures(type_.name, structs).parts if isinstance(type_, Ref) else 1

    def offset(self, struct: str, name: str, structs: Structs) -> int:
        names = [f.name for f in structs[struct].fields]
        return self.offsets(struct, structs)[names.index(name)]


def in_place(type_: ValueType) -> str | None:
    """The structure that a value of the type contains in place."""
    while isinstance(type_, Array) and not type_.is_dynamic:
        type_ = type_.element
    return type_.name if isinstance(type_, Ref) else None


def align(at: int, alignment: int) -> int:
    return (at + alignment - 1) // alignment * alignment


C_LAYOUT = Layout(string=8, pointer=8, dynamic=8)
# A string is an address and a length, a pointer an address and its bounds, a dynamic array an address and a capacity.
MEMORY_LAYOUT = Layout(string=16, pointer=24, dynamic=16)

"""A plan says where the bytes of each requested column are stored, as a tree with a node for each nested column.

Plans are plain values, so formats with equal plans can share kernels. Every node that a kernel fills has a `number`,
which is unique in its plan and identifies its buffers. A node's `type` is the Arrow type of its column.

An offset counts from the start of an instance of the node's level (see `levels`). The *extents* of an array are the
lengths of its dimensions. Each is a constant, or a count field of the structure that declares the array. The address
from which the offset of a count field counts is the array's *home*. That is the instance itself, unless the array is
inside another array or behind a pointer: then its count is stored in an outer level.
"""

from __future__ import annotations

import sys
from dataclasses import dataclass, field
from decimal import Decimal
from typing import TypeAlias

import pyarrow as pa

from ecode.types import Basic, Kind
from morph.linear import Operations
from pbio_spark.base.encodings import LATIN_1, UTF_8
from pbio_spark.engine.columns.numbers import Conversion
from pbio_spark.formats.format import Format


@dataclass(frozen=True, slots=True)
class Load:
    """Describes how to load a stored number.

    Attributes:
        type: its name in `ecode.native.memory`, such as `int32`.
        order: the suffix of the load function that converts its byte order, such as `_swapped`.
    """

    offset: int
    type: str
    order: str = ""

    @property
    def size(self) -> int:
        return int(self.type.lstrip("uintfloa")) // 8


@dataclass(frozen=True, slots=True)
class Scalar:
    """A column is filled from one number.

    Attributes:
        symbols: the names of an enumeration's values, if the column shows names.
        operations: the arithmetic that transforms apply to the number before its conversion.
        bounds: the least and the greatest stored number that this arithmetic can carry, unless it carries all.
        spares_nulls: whether the zero of a marked null is beyond these. The kernel then only notes which numbers fit.
    """

    number: int
    type: pa.DataType
    load: Load
    conversion: Conversion
    symbols: tuple[tuple[str, int], ...] = ()
    operations: Operations = ()
    bounds: tuple[float, float] | None = None
    spares_nulls: bool = False

    @property
    def store(self) -> str:
        """The form that a kernel stores; see `Conversion`."""
        return "int64" if self.conversion.store == "symbol" else self.conversion.store

    @property
    def is_as_stored(self) -> bool:
        """Whether the stored numbers are the column's memory, and all of them fit."""
        is_checked = self.conversion.is_checked or self.spares_nulls
        return not is_checked and self.conversion.store not in ("bool", "binary", "symbol")


@dataclass(frozen=True, slots=True)
class Text:
    """A column is filled from a C string, whose offset is in `slot`. `codec` decodes its bytes."""

    number: int
    type: pa.DataType
    slot: Load
    codec: str = UTF_8


@dataclass(frozen=True, slots=True)
class Chars:
    """A string or binary column is filled from an array of characters.

    Attributes:
        place: the offset of an inline array, or the slot of a dynamic one.
        ends_at_nul: whether the value ends at its first NUL.
        stride_factors: the extents whose product is the distance between two characters in a row of a column-major
            array. It is empty if the characters are contiguous.
    """

    number: int
    type: pa.DataType
    place: int | Load
    extents: tuple[int | Load, ...]
    ends_at_nul: bool
    codec: str = UTF_8
    stride_factors: tuple[int | Load, ...] = ()


@dataclass(frozen=True, slots=True)
class Items:
    """A column of lists is filled from an array, with one depth of nesting for each extent.

    Attributes:
        place: the offset of an inline array, or the slot of a dynamic one.
        stride: the bytes of an element, or the count field that holds them.
        item: the node of the elements. Numbers are copied at once; other elements form a level.
        homes: whether that level needs the home of this array, because its counts are stored there too.
        parts: how many structures and arrays are inline in an element. They count towards the limit of expansion.
        marks: the parallel array of bytes that says which elements are null.
    """

    number: int
    type: pa.DataType
    place: int | Load
    extents: tuple[int | Load, ...]
    stride: int | Load
    column_major: bool
    item: Node
    homes: bool = False
    parts: int = 0
    marks: Items | None = None


@dataclass(frozen=True, slots=True)
class Deref:
    """A column is filled from the target of a pointer, which has `size` bytes.

    The targets form a level. `homes` and `parts` mean what they mean in `Items`.
    """

    number: int
    type: pa.DataType
    slot: Load
    size: int
    target: Node
    homes: bool = False
    parts: int = 0


@dataclass(frozen=True, slots=True)
class Structure:
    """A struct column is filled from an inline structure."""

    type: pa.StructType
    nodes: tuple[Node, ...]


@dataclass(frozen=True, slots=True)
class Masked:
    """A value is null if a bit of the byte `flags` is set, whatever its bytes are."""

    flags: Scalar
    bit: int
    node: Node


@dataclass(frozen=True, slots=True)
class Absent:
    """A column that the format lacks is null, or has its default."""

    type: pa.DataType
    value: bool | int | float | str | Decimal | None = field(default=None, compare=False)
    exactly: str = field(init=False, repr=False)
    """The value, as it is compared: -0.0 is not 0.0, and NaN is NaN."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "exactly", repr(self.value))


Filled: TypeAlias = Scalar | Text | Chars | Items | Deref
"""These nodes have buffers that a kernel fills. The others matter only when arrays are assembled."""
Node: TypeAlias = Filled | Structure | Masked | Absent


@dataclass(frozen=True, slots=True)
class Plan:
    """A plan serves one schema, and all formats that store its fields at the same offsets.

    Attributes:
        size: the bytes of the base record.
        nodes: one for each column, in the schema's order.
        parts: how many structures and arrays are inline in the base record.
    """

    size: int
    schema: pa.Schema
    nodes: tuple[Node, ...]
    parts: int = 0


def order_of(format_: Format) -> str:
    """Return the suffix of the load functions that read this format's integers on this machine."""
    return "" if format_.byte_order == sys.byteorder else "_swapped"


def slot_at(format_: Format, offset: int) -> Load:
    """Describe the slot at an offset."""
    return Load(offset, f"uint{8 * format_.pointer_size}", order_of(format_))


def number_at(format_: Format, basic: Basic, offset: int) -> Load:
    """Describe the number at an offset (spec/ffs.md 5.6)."""
    order = order_of(format_) if basic.size > 1 else ""
    if basic.kind is not Kind.FLOAT:
        return Load(offset, f"{'' if basic.kind is Kind.INTEGER else 'u'}int{8 * basic.size}", order)
    match format_.float_format:
        case 1 | 2 as code:  # IEEE 754, big-endian or little-endian
            order = "" if code == (2 if sys.byteorder == "little" else 1) else "_swapped"
        case 3 if basic.size == 8:  # IEEE 754, mixed-endian
            order = "_mixed"
    return Load(offset, f"float{8 * basic.size}", order)


def is_contiguous(node: Items) -> bool:
    """Say whether the elements are plain numbers, copied without a level of their own."""
    return isinstance(node.item, Scalar) and not node.item.spares_nulls


def is_latin(node: Filled) -> bool:
    """Say whether a kernel converts the characters of a node from ISO-8859-1 to UTF-8. It copies those of others."""
    return isinstance(node, Text | Chars) and node.codec == LATIN_1


def codec_of_buffer(node: Text | Chars) -> str:
    """Return the codec of the bytes that a kernel has written for a node."""
    return UTF_8 if is_latin(node) else node.codec


def has_validity(node: Filled) -> bool:
    """Say whether a node has a slot, so that it can be null even if its instance is not."""
    return isinstance(node, Text) or (isinstance(node, Chars | Items) and not isinstance(node.place, int))


_STORED_SIZE = {"bool": 1, "decimal": 16, "binary": 8, "float32": 4, "float64": 8}
_STORED_SIZE |= {f"{sign}int{bits}": bits // 8 for sign in ("", "u") for bits in (8, 16, 32, 64)}


def stored_size(node: Scalar) -> int:
    """Return the bytes that one number takes in a kernel's output."""
    return node.load.size if node.store == "bytes" else _STORED_SIZE[node.store]

"""Builds the `Plan` that decodes the requested columns from a format.

`formats.arrow.mapping` decides which field fills which column, and by which rule. Here each rule becomes a node, with
the offset of its field. A number that cannot become its column is an error with the path of the column. The
wanted type also decides how far a recursive structure is unrolled.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import count
from math import prod

import pyarrow as pa

from ecode.types import NO_NOTES, Array, Basic, Field, Pointer, Ref, Struct, Type
from morph.chains.stored_range import find_stored_range
from pbio_spark.base.encodings import UTF_8
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.plan import (
    Absent,
    Chars,
    Deref,
    Items,
    Load,
    Masked,
    Node,
    Plan,
    Scalar,
    Structure,
    Text,
    number_at,
    order_of,
    slot_at,
)
from pbio_spark.engine.columns.defaults import default_of
from pbio_spark.engine.columns.numbers import INT128, Conversion, field_to_conversion
from pbio_spark.formats.arrow.mapping import ColumnSpec, FieldRule, Mapped, map_columns, refuse_type
from pbio_spark.formats.arrow.schema import BINARY, VOID, Presentation
from pbio_spark.formats.body.slots import slot_size
from pbio_spark.formats.format import Format

_BYTE = Conversion("uint8", pa.uint8())

MAX_PARTS = 1 << 24
"""The counting of a value's structures and arrays stops here."""


def format_to_plan(format: Format, spec: ColumnSpec, mapped: Sequence[Mapped] | None = None) -> Plan:  # noqa: A002 - the project's word for the thing
    """Build the plan that turns records of a format into batches of the columns wanted.

    Args:
        mapped: the fields of the columns, if their names do not find them.

    Raises:
        PbioError: PBIO_INCOMPATIBLE_TYPE or PBIO_AMBIGUOUS_NAME, with the path of the column.
    """
    planner = _Planner(format, spec.presentation)
    try:
        mapped = map_columns(format.record, spec) if mapped is None else mapped
        nodes = planner.columns(format.record.structs[0], tuple(mapped), 0)
        return Plan(format.base_length, spec.schema, nodes, planner.parts(Ref(format.name)))
    except PbioError as error:
        raise error.at(format=f"{format.name} ({format.id.hex()})") from None


@dataclass(frozen=True, slots=True)
class _Location:
    """Says where a value is stored, and where the counts of its arrays are.

    Attributes:
        offset: the offset of the value in an instance of its level.
        struct: the structure that declares the value's field.
        home: the offset of that structure in an instance of its level, which may be an outer one.
    """

    offset: int
    struct: Struct
    home: int

    def in_next_level(self) -> _Location:
        """Locate an element or a target of this value, which is an instance by itself."""
        return _Location(0, self.struct, self.home)


class _Planner:
    """Walks the mapping depth first, and numbers the nodes that it builds."""

    def __init__(self, format_: Format, presentation: Presentation) -> None:
        self.format = format_
        self.presentation = presentation
        self.order = order_of(format_)
        self.structs = {struct.name: struct for struct in format_.record.structs}
        self._parts: dict[str, int] = {}
        self.offsets = format_.offsets()
        self.lengths = {s.name: s.record_length for s in format_.structs}
        self.numbers = count()

    def columns(self, struct: Struct, mapped: tuple[Mapped, ...], offset: int) -> tuple[Node, ...]:
        """Build the nodes for the fields of a structure that starts at an offset in its instance."""
        flags: dict[int, Scalar] = {}
        return tuple(self._column(struct, column, offset, flags) for column in mapped)

    def _column(self, struct: Struct, mapped: Mapped, offset: int, flags: dict[int, Scalar]) -> Node:
        """Build the node of a column.

        Args:
            flags: the bytes of null bits that other fields of the structure use, by offset.
        """
        match mapped.rule:
            case FieldRule.ABSENT:
                return Absent(mapped.arrow, default_of(mapped))
            case FieldRule.COUNT:
                return self._count(struct, mapped, offset)
        assert mapped.field is not None
        return self._field(struct, mapped.field, mapped, offset, flags)

    def _field(self, struct: Struct, field: Field, mapped: Mapped, offset: int, flags: dict[int, Scalar]) -> Node:
        """Build the node of a column with a field, and with its null bit."""
        offsets = self.offsets[struct.name]
        node = self.value(mapped, _Location(offset + offsets[field.name], struct, offset))
        marks = struct.find(field.notes.null_items or "")
        if marks is not None and isinstance(node, Items) and isinstance(marks.type, Array):
            marks_location = _Location(offset + offsets[marks.name], struct, offset)
            node = replace(node, marks=self._marks(marks.type, marks_location))
        if field.notes.null_bit is None:
            return node
        mask = struct.null_bits
        assert mask is not None
        byte, bit = divmod(field.notes.null_bit, 8)
        at = offset + offsets[mask.name] + byte
        if at not in flags:
            flags[at] = Scalar(next(self.numbers), pa.uint8(), Load(at, "uint8"), _BYTE)
        return Masked(flags[at], bit, node)

    def _marks(self, array: Array, location: _Location) -> Items:
        """Build the node of the bytes that say which elements of another array are null."""
        place = self._offset_or_slot(array, location)
        item = Scalar(next(self.numbers), pa.uint8(), Load(0, "uint8"), _BYTE)
        extents = self._extents(array, location)
        return Items(next(self.numbers), pa.list_(pa.uint8()), place, extents, 1, self.format.column_major, item)

    def _count(self, struct: Struct, mapped: Mapped, offset: int) -> Node:
        """Build the node of a length that has another name in the format, or is part of the array's type."""
        dim = mapped.dimension
        if isinstance(dim, int):
            return Absent(mapped.arrow, default_of(mapped))
        count_field = struct.find(dim)
        assert count_field is not None
        location = _Location(offset + self.offsets[struct.name][dim], struct, offset)
        return self._number(replace(mapped, rule=FieldRule.NUMBER, type=count_field.type, notes=NO_NOTES), location)

    def value(self, mapped: Mapped, location: _Location) -> Node:
        """Build the node of a field, of an element or of a pointer's target."""
        match mapped.rule, mapped.type:
            case FieldRule.STRING, _ if mapped.notes.logical == VOID:
                return Absent(mapped.arrow, None)
            case FieldRule.STRING, _:
                slot = slot_at(self.format, location.offset)
                return Text(next(self.numbers), mapped.arrow, slot, self._codec(mapped.arrow))
            case ((FieldRule.NUMBER | FieldRule.SYMBOL), _):
                return self._number(mapped, location)
            case FieldRule.ITEM, Ref(name):
                (item,) = self.columns(self.structs[name], mapped.parts, location.offset)
                return item
            case FieldRule.STRUCT, Ref(name):
                return Structure(mapped.arrow, self.columns(self.structs[name], mapped.parts, location.offset))
            case FieldRule.POINTER, Pointer(target):
                number = next(self.numbers)
                below = self.value(mapped.parts[0], location.in_next_level())
                homes = _uses_home(target, below)
                slot = slot_at(self.format, location.offset)
                size = self._size(target)
                return Deref(number, mapped.arrow, slot, size, below, homes, self.parts(target))
            case ((FieldRule.CHARS | FieldRule.DECIMAL), Array() as array):
                place = self._offset_or_slot(array, location)
                return self._chars(mapped, place, self._extents(array, location))
            case ((FieldRule.LIST | FieldRule.ROWS | FieldRule.MAP), Array() as array):
                return self._array(mapped, array, location)
        raise AssertionError(mapped.rule)

    def parts(self, type_: Type) -> int:
        """Count the inline structures and arrays of a type. Each costs memory, however small it is."""
        match type_:
            case Ref(name):
                if name not in self._parts:
                    self._parts[name] = 1 + sum(self.parts(field.type) for field in self.structs[name].fields)
                return min(self._parts[name], MAX_PARTS)
            case Array(element, dims) if not type_.is_dynamic:
                return min(1 + prod(dim for dim in dims if isinstance(dim, int)) * self.parts(element), MAX_PARTS)
        return 0

    def _number(self, mapped: Mapped, location: _Location) -> Scalar:
        assert isinstance(mapped.type, Basic)
        conversion = self._conversion(mapped.type, mapped)
        symbols = mapped.notes.symbols if conversion.store == "symbol" else ()
        load = number_at(self.format, mapped.operations[0].type if mapped.operations else mapped.type, location.offset)
        bounds = find_stored_range(mapped.operations) if mapped.operations else None
        refuses_zero = bounds is not None and not bounds[0] <= 0 <= bounds[1]
        spares_nulls = refuses_zero and any(struct.null_marks for struct in self.structs.values())
        return Scalar(
            next(self.numbers), mapped.arrow, load, conversion, symbols, mapped.operations, bounds, spares_nulls
        )

    def _conversion(self, basic: Basic, mapped: Mapped) -> Conversion:
        conversion = field_to_conversion(basic, mapped.notes, mapped.arrow, self.presentation.unsigned_long_as)
        if isinstance(conversion, str):
            refuse_type(mapped.where, conversion)
        return conversion

    def _array(self, mapped: Mapped, array: Array, location: _Location) -> Node:
        place = self._offset_or_slot(array, location)
        extents = self._extents(array, location)
        number = next(self.numbers)
        part = mapped.parts[0]
        stride: int | Load = max(self._size(array.element), 1)
        if mapped.rule is FieldRule.ROWS:
            # The last dimension of an array of characters is the length of each string.
            *outer, stride = extents
            extents = tuple(outer)
            item = self._chars(part, 0, (stride,), extents if self.format.column_major else ())
        elif mapped.rule is FieldRule.MAP:
            assert isinstance(array.element, Ref)
            wanted = pa.struct((mapped.arrow.key_field, mapped.arrow.item_field))
            item = Structure(wanted, self.columns(self.structs[array.element.name], mapped.parts, 0))
        else:
            item = self.value(part, location.in_next_level())
        homes = _uses_home(array.element, item)
        parts = self.parts(array.element)
        return Items(number, mapped.arrow, place, extents, stride, self.format.column_major, item, homes, parts)

    def _chars(
        self,
        mapped: Mapped,
        place: int | Load,
        extents: tuple[int | Load, ...],
        stride_factors: tuple[int | Load, ...] = (),
    ) -> Node:
        """Build the node of a one-dimensional array of characters, which is text or a 128-bit decimal."""
        arrow_type = mapped.arrow
        if mapped.rule is FieldRule.DECIMAL:
            if stride_factors:
                refuse_type(mapped.where, "characters that are not contiguous cannot be a decimal")
            assert isinstance(place, int)
            return Scalar(next(self.numbers), arrow_type, Load(place, "int128"), self._conversion(INT128, mapped))
        ends_at_nul = mapped.notes.logical != BINARY and pa.types.is_string(arrow_type)
        return Chars(
            next(self.numbers), arrow_type, place, extents, ends_at_nul, self._codec(arrow_type), stride_factors
        )

    def _offset_or_slot(self, array: Array, location: _Location) -> int | Load:
        return slot_at(self.format, location.offset) if array.is_dynamic else location.offset

    def _extents(self, array: Array, location: _Location) -> tuple[int | Load, ...]:
        return tuple(dim if isinstance(dim, int) else self._count_field(dim, location) for dim in array.dims)

    def _count_field(self, name: str, location: _Location) -> Load:
        count_field = next(f for f in location.struct.fields if f.name == name)
        assert isinstance(count_field.type, Basic)
        # Counts are unsigned whatever their type (spec/ffs.md 7.4).
        order = self.order if count_field.type.size > 1 else ""
        return Load(location.home + self.offsets[location.struct.name][name], f"uint{8 * count_field.type.size}", order)

    def _size(self, type_: Type) -> int:
        return slot_size(type_, self.lengths, self.format.pointer_size)

    def _codec(self, arrow_type: pa.DataType) -> str:
        """Choose the codec of a column. A binary one gets UTF-8, whose bytes are only copied."""
        return self.presentation.codec if pa.types.is_string(arrow_type) else UTF_8


def _uses_home(type_: Type, node: Node) -> bool:
    """Say whether the node of an element or target of this type reads counts from the enclosing structure.

    A structure never does, since it holds the counts of its arrays itself.
    """
    if isinstance(type_, Ref):
        return False
    match node:
        case Chars():
            return any(isinstance(extent, Load) for extent in (*node.extents, *node.stride_factors))
        case Items():
            return node.homes or any(isinstance(extent, Load) for extent in (*node.extents, node.stride))
        case Deref():
            return node.homes
    return False

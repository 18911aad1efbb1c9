"""Single rows -> records, without Arrow, whose columns cost more than all else if rows are few.

Writes what the kernel of `encode` writes for the same plan, and leaves it whatever that might refuse or convert.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, date, datetime, timedelta
from itertools import accumulate
from typing import Any, TypeAlias

import numpy as np
import pyarrow as pa

from pbio_spark.columns.decode.plan import Load
from pbio_spark.columns.encode.encoder import Encoded
from pbio_spark.columns.encode.plan import (
    Chars,
    Count,
    Deref,
    EncodePlan,
    Flag,
    Items,
    Node,
    NullMarks,
    Number,
    Structure,
    Text,
)
from pbio_spark.columns.encode.planner import format_to_encode_plan
from pbio_spark.columns.files.walk import ITEM_HEAD
from pbio_spark.formats import Format
from pbio_spark.wire.header import header_to_bytes, length_word
from pbio_spark.wire.images import align

FEW_ROWS = 100
"""The most rows that cost less without Arrow."""

_pack_head = struct.Struct(">Q").pack_into
_DATA_ITEM = 3 << 56
"""The kind of a data item, before the six bytes of its length (ffs-wire-format 2.2)."""
_CODES = {"float32": "f", "float64": "d", "int8": "b", "int16": "h", "int32": "i", "int64": "q"}
_CODES |= {f"u{name}": code.upper() for name, code in _CODES.items() if name.startswith("int")}
"""The codes of the module `struct`, by the names of memory types."""
_EXACT = 1 << 24
"""Every float holds the integers up to this one."""
_MICROSECOND = timedelta(microseconds=1)

Write: TypeAlias = "Callable[[Any, bytearray, int], object]"
"""Writes a value into an item, given where the image of its node begins there."""


class _ForKernelError(Exception):
    """A node or a value that is left to the kernel."""


class RowEncoder:
    """Rows -> data items of a file."""

    def __init__(self, plan: EncodePlan) -> None:
        self._plan, form = plan, plan.format
        self._order = "<" if form.byte_order == "little" else ">"
        self._origin = ITEM_HEAD + form.header_size
        size = align(len(plan.blank)) if form.is_variant else len(plan.blank)
        self._blank = bytes(ITEM_HEAD) + header_to_bytes(form, 0) + bytes(size)
        at, word = length_word(form)
        self._longest = 1 << 8 * min(form.pointer_size, word or 8)
        self._length = struct.Struct(self._order + ("I" if word == 4 else "Q")).pack_into if word else None
        self._length_at = ITEM_HEAD + at
        self._write = self._structure(plan.nodes, plan.schema, plan.blank, 0)

    def __reduce__(self) -> tuple[Callable[..., Any], tuple[Any, ...]]:
        return format_to_row_encoder, (self._plan.format, self._plan.schema)

    def item(self, row: Any) -> bytearray | None:
        """The item of a row; None unless it is a `dict` of all columns, with values of the types that tables show."""
        out = bytearray(self._blank)
        try:
            self._write(row, out, self._origin)
        except (_ForKernelError, KeyError, TypeError, ValueError, OverflowError, struct.error):
            return None
        size = len(out) - self._origin
        if size >= self._longest:
            return None
        _pack_head(out, 0, _DATA_ITEM + len(out) - ITEM_HEAD)
        if self._length is not None:
            self._length(out, self._length_at, size)
        return out

    def encode(self, rows: Sequence[Any]) -> Encoded | None:
        """The items of some rows; None if `item` has none for one of them."""
        items = [item for row in rows if (item := self.item(row)) is not None]
        if len(items) < len(rows):
            return None
        return Encoded(pa.py_buffer(b"".join(items)), np.array([0, *accumulate(map(len, items))], np.int64))

    def _structure(self, nodes: Sequence[Node], fields: Sequence[pa.Field], blank: bytes, offset: int) -> Write:
        """One call packs the plain numbers of a structure; its other nodes follow in their order."""
        _require(not any(blank))
        numbers = sorted((n for n in nodes if isinstance(n, Number) and self._plain(n)), key=lambda n: n.place.offset)
        flagged = {node.column for node in nodes if isinstance(node, Flag)}

        def name_of(column: int | None) -> str:
            _require(column is not None)
            return str(fields[self._plan.columns[column or 0].child or 0].name)

        names, types = [name_of(n.column) for n in numbers], [self._plain(n) for n in numbers]
        nullable, count = [n.column in flagged for n in numbers], len(fields)
        codes, at = "", 0
        for number in numbers:
            codes += f"{number.place.offset - at}x{_CODES[number.place.type]}"
            at = number.place.offset + number.place.size
        pack = struct.Struct(self._order + codes).pack_into
        bits = {name_of(node.column): node for node in nodes if isinstance(node, Flag)}
        others = [
            (name_of(_column(node)), self._node(node), _column(node) in flagged or isinstance(node, Text | Deref))
            for node in nodes
            if not isinstance(node, Flag | NullMarks) and node not in numbers
        ]
        _require(len({*names, *(name for name, _, _ in others)}) == count > 0)

        def write(row: Any, out: bytearray, at: int) -> None:
            if type(row) is not dict or len(row) != count:
                raise _ForKernelError
            at += offset
            values, has_null = list(map(row.__getitem__, names)), False
            if list(map(type, values)) != types:
                values, has_null = list(map(_coerced, values, types, nullable)), True
            pack(out, at, *values)
            for name, other, may_be_null in others:
                if (value := row[name]) is not None:
                    other(value, out, at)
                else:
                    _require(may_be_null)
                    has_null = True
            if has_null:
                for name, flag in bits.items():
                    if row[name] is None:
                        out[at + flag.offset] |= flag.bit

        return write

    def _node(self, node: Node, blank: bytes = b"") -> Write:
        match node:
            case Number():
                return self._number(node)
            case Count(place):
                pack = self._struct(place).pack_into
                _require(
                    all(isinstance(one, Items) or (isinstance(one, Chars) and not one.is_text) for one in node.nodes)
                )
                return lambda value, out, at: pack(out, at + place.offset, _at_most(len(value), node.high))
            case Text(_, slot):
                return self._text(slot)
            case Structure(int(column), offset, nodes):
                return self._structure(nodes, self._plan.columns[column].type, blank, offset)
            case Deref(_, slot, image, Number() | Structure() as target):
                room, inner = self._room(slot), self._node(target, image)
                return lambda value, out, at: inner(value, out, room(image, out, at))
            case Chars(column, int(offset), int(extent), True, None, False):
                return lambda value, out, at: _put(out, at + offset, _characters(value, extent))
            case Chars(column, _, _, False, _, False) if pa.types.is_binary(self._plan.columns[column].type):
                run = self._run(node.place, node.extent)
                return lambda value, out, at: run(_of(value, bytes), len(value), out, at)
            case Items(extents=(_,), stride=None, item=Number() | Text() | Structure()):
                return self._items(node)
        raise _ForKernelError

    def _plain(self, node: Number) -> type | None:
        """The type of Python whose values are packed as the column would be; None if there is none."""
        column = self._plan.columns[node.column]
        if node.place.type not in _CODES or column.symbols:
            return None
        if pa.types.is_boolean(column.type):
            return bool if node.load == "bool" else None
        if pa.types.is_floating(column.type):
            return float if node.load == node.place.type else None
        if not pa.types.is_integer(column.type) or "int" not in node.place.type:
            return None
        held, field = np.iinfo(node.load), np.iinfo(node.place.type)
        return int if held.min <= field.min and field.max <= held.max else None

    def _number(self, node: Number) -> Write:
        column, plain = self._plan.columns[node.column], self._plain(node)
        pack, offset = self._struct(node.place).pack_into, node.place.offset
        if plain is not None:
            return lambda value, out, at: pack(out, at + offset, _coerced(value, plain, False))
        if column.symbols:
            numbers: Mapping[str, int] = dict(column.symbols)
            return lambda value, out, at: pack(out, at + offset, numbers[_of(value, str)])
        if pa.types.is_date32(column.type):
            return lambda value, out, at: pack(out, at + offset, (_of(value, date) - date(1970, 1, 1)).days)
        _require(pa.types.is_timestamp(column.type) and column.type.unit == "us")
        epoch = datetime(1970, 1, 1, tzinfo=UTC if column.type.tz else None)
        return lambda value, out, at: pack(out, at + offset, (_of(value, datetime) - epoch) // _MICROSECOND)

    def _text(self, slot: Load) -> Write:
        point, offset, origin = self._struct(slot).pack_into, slot.offset, self._origin

        def write(value: Any, out: bytearray, at: int) -> None:
            if type(value) is not str or "\0" in value:
                raise _ForKernelError
            point(out, at + offset, len(out) - origin)
            out += value.encode()
            out.append(0)

        return write

    def _items(self, node: Items) -> Write:
        _require(pa.types.is_list(self._plan.columns[node.columns[0]].type))
        run, item, size = self._run(node.place, node.extents[0]), self._node(node.item, node.blank), len(node.blank)
        plain = self._plain(node.item) if isinstance(node.item, Number) else None
        code = _CODES[node.item.place.type] if isinstance(node.item, Number) else "B"
        dtype = np.dtype(self._order + code)

        def write(value: Any, out: bytearray, at: int) -> None:
            if type(value) is np.ndarray and plain in (int, float) and value.dtype == dtype and value.ndim == 1:
                run(value.tobytes(), len(value), out, at)
            elif set(map(type, _of(value, list))) == {plain}:
                run(struct.pack(f"{self._order}{len(value)}{code}", *value), len(value), out, at)
            else:
                first = run(bytes(size * len(value)), len(value), out, at)
                for i, one in enumerate(value):
                    item(one, out, first + i * size)

        return write

    def _run(self, place: int | Load, extent: int | Load) -> Callable[[bytes, int, bytearray, int], int]:
        """What writes the bytes of an array of so many elements, and returns where they are."""
        room = None if isinstance(place, int) else self._room(place)
        read = None if isinstance(extent, int) else self._struct(extent).unpack_from

        def write(data: bytes, count: int, out: bytearray, at: int) -> int:
            _require(count == (extent if read is None else read(out, at + extent.offset)[0]))  # type: ignore[union-attr]
            if room is not None:
                return room(data, out, at) if data else 0
            assert isinstance(place, int)
            _put(out, at + place, data)
            return at + place

        return write

    def _room(self, slot: Load) -> Callable[[bytes, bytearray, int], int]:
        """What appends the target of a slot, and returns where it is."""
        point, origin = self._struct(slot).pack_into, self._origin

        def append(data: bytes, out: bytearray, at: int) -> int:
            out += bytes((origin - len(out)) % 8)
            point(out, at + slot.offset, (start := len(out)) - origin)
            out += data
            return start

        return append

    def _struct(self, place: Load) -> struct.Struct:
        _require(place.type in _CODES)
        return struct.Struct(self._order + _CODES[place.type])


def format_to_row_encoder(format: Format, schema: pa.Schema) -> RowEncoder | None:  # noqa: A002
    """The encoder of rows that have all columns of a schema; None if only the kernel can write some of them, or if they
    do not fill all of the format.

    Raises what `format_to_encode_plan` raises.
    """
    try:
        return RowEncoder(format_to_encode_plan(format, schema))
    except _ForKernelError:
        return None


def _require(condition: bool) -> None:
    if not condition:
        raise _ForKernelError


def _of(value: Any, type_: type) -> Any:
    _require(type(value) is type_)
    return value


def _at_most(count: int, most: int) -> int:
    _require(count <= most)
    return count


def _coerced(value: Any, type_: type | None, may_be_null: bool) -> Any:
    """A plain number; 0 for a null."""
    if value is None and may_be_null:
        return 0
    _require(type(value) is type_ or (type_ is float and type(value) is int and abs(value) <= _EXACT))
    return value


def _characters(value: Any, most: int) -> bytes:
    text: bytes = _of(value, str).encode()
    _require(len(text) <= most and 0 not in text)
    return text


def _put(out: bytearray, at: int, data: bytes) -> None:
    out[at : at + len(data)] = data


def _column(node: Node) -> int | None:
    """The column of the field that a node writes, or counts."""
    match node:
        case Count(nodes=nodes):
            return _column(nodes[0])
        case Items(columns=columns):
            return columns[0]
    return getattr(node, "column", None)

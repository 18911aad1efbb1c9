"""Turns the output of an E-code program into a record batch of the requested schema.

A kernel writes a tree of `ecode.columns.Column`, with the values of one field for all rows in each. That output has a
record type, so `formats.arrow.mapping` says which field fills which column, as it does for stored records. This module
walks the mapping from the top, hands down which values are null, and wraps each `written` column as an Arrow array.
A field that the program never writes is absent, so its column is null or has its default.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from ecode.columns import Column
from ecode.columns.column import ITEMS, TARGET
from ecode.types import INT64, Array, Basic, Default, Field, Kind, Record, Ref, Struct
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.arrays import build_symbols, build_text, find_repeated_keys, intersect, without_null_keys
from pbio_spark.engine.columns.decode.explain import beyond_to_text, explain_key, unnamed_to_text
from pbio_spark.engine.columns.defaults import default_of
from pbio_spark.engine.columns.numbers import INT128, Conversion, field_to_conversion
from pbio_spark.engine.values.lists import bitmap, nest, shape_lengths
from pbio_spark.engine.values.rows import columns_to_batch
from pbio_spark.formats.arrow.mapping import ColumnSpec, FieldRule, Mapped, map_columns, refuse_type
from pbio_spark.formats.arrow.names import Path
from pbio_spark.formats.arrow.schema import BINARY, VOID

Mask: TypeAlias = npt.NDArray[np.bool_] | None
Rows: TypeAlias = Callable[[], npt.NDArray[np.int64]]
"""Computes the row of each value. It is a function because few batches need the result."""

_MAX_EMPTY_LISTS = 1 << 22
"""Arrays without elements may become so many lists in a batch. No limit on elements bounds them."""

_NO_ROWS = np.empty(0, np.int64)

_CONVERTED = frozenset({"symbol", "binary", "bool", "decimal"})
"""Values of `Conversion.store` that are not numpy types."""

_UNSIGNED = {1: np.uint8, 2: np.uint16, 4: np.uint32, 8: np.uint64}


@dataclass(frozen=True, slots=True)
class _Context:
    """Holds what the walk hands down to the values of one field.

    Attributes:
        parent: the column of the enclosing structures, which also has the counts of their arrays.
        struct: the type of these structures.
        present: which values are not null; None if all.
        path: the names of the fields that lead here.
        root: the column of the whole output.
        bad: collects the rows whose values do not fit. Threads share a `ProgramOutput`, so that cannot hold them.
        errors: collects the reasons of those for which decoding the stored record again shows none.
    """

    parent: Column
    struct: Struct
    present: Mask
    rows: Rows
    path: Path
    root: Column
    bad: list[npt.NDArray[np.int64]]
    errors: dict[int, PbioError]


class ProgramOutput:
    """Turns a program's output columns into batches.

    Args:
        record: the type of the output.
        spec: the columns wanted.
        unwritten: the paths of fields that count as never written.
        presence: by the path of a field, an outermost pointer that is null where the field is.
        unique: the paths of the maps in which a repeated key makes a bad record.

    Attributes:
        unfilled: the paths of columns that the program never fills, known once there was a batch.

    Raises what `map_columns` raises.
    """

    def __init__(
        self,
        record: Record,
        spec: ColumnSpec,
        unwritten: Collection[Path] = (),
        presence: Mapping[Path, str] | None = None,
        unique: Collection[Path] = (),
    ) -> None:
        self.unique = frozenset(unique)
        self.unwritten = frozenset(unwritten)
        self.presence = dict(presence or {})
        self.record = record
        self.schema = spec.schema
        self.presentation = spec.presentation
        self.unfilled: set[str] = set()
        flattened = record.flattened()
        try:
            self.mapped = map_columns(flattened, spec)
        except PbioError as error:
            raise error.at(format=record.name) from None
        self.structs = {struct.name: struct for struct in flattened.structs}
        self._null_bits = {struct.name: struct.null_bits for struct in flattened.structs}

    def to_batch(self, column: Column) -> tuple[pa.RecordBatch, npt.NDArray[np.int64], dict[int, PbioError]]:
        """Return the batch of an output, the rows whose values do not fit their columns, and the errors of some.

        Raises OverflowError if it is more than one batch should hold.
        """
        rows = column.length
        context = _Context(
            parent=column,
            struct=self.structs[self.record.name],
            present=None,
            rows=lambda: np.arange(rows, dtype=np.int64),
            path=(),
            root=column,
            bad=[],
            errors={},
        )
        try:
            arrays = [self._column(part, context) for part in self.mapped]
        except PbioError as error:
            raise error.at(format=self.record.name) from None
        bad = np.unique(np.concatenate(context.bad)) if context.bad else _NO_ROWS
        return columns_to_batch(arrays, self.schema, rows), bad, context.errors

    def _column(self, mapped: Mapped, context: _Context) -> pa.Array:
        """Build the array for a field of the enclosing structure, with its nulls or its default."""
        written = None if mapped.field is None else context.parent.children.get(mapped.field.name)
        path = context.path if mapped.field is None else (*context.path, mapped.field.name)
        if mapped.field is None or written is None or path in self.unwritten:
            value = default_of(replace(mapped, rule=FieldRule.ABSENT))
            if value is None:
                self.unfilled.add(".".join(mapped.path))
            return _constant(value, mapped.arrow, context.parent.length)
        if mapped.rule is FieldRule.COUNT:
            return self._count(mapped, written, context)
        present = intersect(context.present, self._present_by_bit(mapped.field, context))
        if path in self.presence:
            flags = context.root.children[self.presence[path]].present
            if flags is not None:
                if context.parent is not context.root:
                    flags = flags[context.rows()]  # There is one flag for each row, and not for each nested value.
                present = intersect(present, flags.view(np.bool_))
        return self._value(mapped, written, replace(context, present=present, path=path))

    def _count(self, mapped: Mapped, written: Column, context: _Context) -> pa.Array:
        """Build a column that shows the lengths of an array."""
        if isinstance(mapped.dimension, int):
            return _constant(default_of(mapped), mapped.arrow, context.parent.length)
        assert isinstance(mapped.type, Array)
        extents = _extents(mapped.type, written, context.parent)
        return self._number(replace(mapped, type=INT64), extents[mapped.axis], context)

    def _present_by_bit(self, field: Field, context: _Context) -> Mask:
        """Say where a field's null bit is clear, or return None if it has no such bit."""
        bits = self._null_bits[context.struct.name]
        written = None if bits is None else context.parent.children.get(bits.name)
        if field.notes.null_bit is None or written is None or written.length == 0:
            return None
        byte, bit = divmod(field.notes.null_bit, 8)
        mask = np.asarray(written.children[ITEMS].data, np.uint8).reshape(written.length, -1)
        unmasked: npt.NDArray[np.bool_] = (mask[:, byte] >> bit & 1) == 0
        return unmasked

    def _value(self, mapped: Mapped, written: Column, context: _Context) -> pa.Array:
        """Build the array of a field, of its elements or of its targets."""
        match mapped.rule, mapped.type:
            case FieldRule.STRING, _ if mapped.notes.logical == VOID:
                return pa.nulls(written.length, mapped.arrow)
            case FieldRule.STRING, _:
                present = intersect(
                    context.present, None if written.present is None else written.present.view(np.bool_)
                )
                buffers = [bitmap(present), pa.py_buffer(written.offsets), pa.py_buffer(written.data)]
                return self._as_text(pa.Array.from_buffers(pa.binary(), written.length, buffers), mapped.arrow, context)
            case ((FieldRule.NUMBER | FieldRule.SYMBOL), _):
                return self._number(mapped, written.data, context)
            case ((FieldRule.ITEM | FieldRule.STRUCT), Ref(name)):
                inner = replace(context, parent=written, struct=self.structs[name])
                children = [self._column(part, inner) for part in mapped.parts]
                if mapped.rule is FieldRule.ITEM:
                    return children[0]
                return pa.Array.from_buffers(mapped.arrow, written.length, [bitmap(context.present)], children=children)
            case FieldRule.POINTER, _:
                present = intersect(
                    context.present, None if written.present is None else written.present.view(np.bool_)
                )
                return self._value(mapped.parts[0], written.children[TARGET], replace(context, present=present))
            case _, Array() as array:
                return self._array(mapped, array, written, context)
        raise AssertionError(mapped.rule)

    def _as_text(self, array: pa.Array, arrow_type: pa.DataType, context: _Context) -> pa.Array:
        """Convert binary values to the column's type. A value that is not in the encoding makes its row bad."""
        array, bad = build_text(array.buffers(), len(array), arrow_type, self.presentation.codec)
        if not bad:
            return array
        context.bad.append(context.rows()[bad])
        indices = np.arange(len(array))
        return array.take(pa.array(indices, mask=np.isin(indices, bad)))

    def _number(self, mapped: Mapped, data: Any, context: _Context) -> pa.Array:
        assert isinstance(mapped.type, Basic)
        basic = mapped.type
        arrow_type = mapped.arrow
        conversion, stored = self.conversion(basic, mapped)
        if basic.kind is not Kind.INTEGER and basic.kind is not Kind.FLOAT:
            data = data.view(_UNSIGNED[basic.size])  # in E-code characters and enumerations have a sign
        validity = bitmap(context.present)
        count = len(data)
        if stored is not None:
            return pa.Array.from_buffers(
                arrow_type, count, [validity, pa.py_buffer(np.ascontiguousarray(data, stored))]
            )
        if conversion.store == "symbol":
            array, unknown = build_symbols(data, mapped.notes.symbols, arrow_type, context.present)
            if len(unknown):
                context.bad.append(rows := context.rows()[unknown])
                for row, number in zip(rows.tolist(), data[unknown].tolist(), strict=True):
                    reason, hint = unnamed_to_text(number, ".".join(context.path))
                    context.errors[row] = PbioError("PBIO_VALUE_BEYOND_TYPE", reason, field=mapped.where, hint=hint)
            return array
        if pa.types.is_boolean(arrow_type):
            packed = np.packbits(data != 0, bitorder="little")
            return pa.Array.from_buffers(arrow_type, count, [validity, pa.py_buffer(packed)])
        if conversion.store == "binary":
            offsets = np.arange(0, 8 * count + 1, 8, dtype=np.int32)
            buffers = [validity, pa.py_buffer(offsets), pa.py_buffer(data.astype(">u8"))]
            return pa.Array.from_buffers(arrow_type, count, buffers)
        return self._converted(mapped, conversion, data != 0 if conversion.store == "bool" else data, context)

    def conversion(self, basic: Basic, mapped: Mapped) -> tuple[Conversion, np.dtype[Any] | None]:
        """Return the conversion of a number, and its numpy type in the column if a cast is all it needs."""
        conversion = field_to_conversion(basic, mapped.notes, mapped.arrow, self.presentation.unsigned_long_as)
        if isinstance(conversion, str):
            refuse_type(mapped.where, conversion)
        is_stored = not (conversion.is_checked or conversion.store in _CONVERTED or pa.types.is_boolean(mapped.arrow))
        return conversion, np.dtype(conversion.store) if is_stored else None

    def _converted(self, mapped: Mapped, conversion: Conversion, numbers: Any, context: _Context) -> pa.Array:
        array, bad = conversion.to_array(numbers, bitmap(context.present))
        if bad is not None:
            context.bad.append(rows := context.rows()[bad if context.present is None else bad & context.present])
            reason, hint = beyond_to_text(mapped.arrow)
            for row in rows.tolist():
                context.errors[row] = PbioError("PBIO_VALUE_BEYOND_TYPE", reason, field=mapped.where, hint=hint)
        return array

    def _array(self, mapped: Mapped, array: Array, written: Column, context: _Context) -> pa.Array:
        """Build nested lists, strings or decimals from an array's flat elements and its extents."""
        if written.offsets is not None and len(array.dims) == 1 and mapped.rule in (FieldRule.LIST, FieldRule.MAP):
            return self._list(mapped, array, written, context)
        extents = _extents(array, written, context.parent)
        items = written.children[ITEMS]
        if _empty_lists(extents) > _MAX_EMPTY_LISTS:
            raise OverflowError("arrays without elements make more lists than a batch should hold")
        if mapped.rule in (FieldRule.CHARS, FieldRule.DECIMAL):
            return self._chars(mapped, items, extents[0], context)
        outer = extents[:-1] if mapped.rule is FieldRule.ROWS else extents
        sizes = outer[0] if len(outer) == 1 else np.prod(outer, axis=0)
        marks = self._present_by_marks(mapped, int(sizes.sum()), context)

        def element_rows() -> npt.NDArray[np.int64]:
            return np.repeat(context.rows(), sizes)

        if mapped.rule is FieldRule.ROWS:
            lengths = np.repeat(extents[-1], sizes)
            part = self._chars(
                mapped.parts[0], items, lengths, replace(context, parent=items, present=marks, rows=element_rows)
            )
        else:
            part = self._items(mapped, array, items, replace(context, parent=items, present=marks, rows=element_rows))
        return nest(part, shape_lengths(outer), mapped.arrow, context.present)

    def _list(self, mapped: Mapped, array: Array, written: Column, context: _Context) -> pa.Array:
        """Build lists of one dimension, reusing the offsets that the program wrote."""
        offsets = np.asarray(written.offsets, np.int32)
        items = written.children[ITEMS]

        def element_rows() -> npt.NDArray[np.int64]:
            return np.repeat(context.rows(), np.diff(offsets))

        marks = self._present_by_marks(mapped, items.length, context)
        part = self._items(mapped, array, items, replace(context, parent=items, present=marks, rows=element_rows))
        if mapped.rule is FieldRule.MAP and context.path in self.unique:
            context.bad.append(rows := context.rows()[find_repeated_keys(part.field(0), offsets)])
            context.errors.update(
                (row, explain_key(mapped.where, is_null=False)) for row in {*rows.tolist()} - context.errors.keys()
            )
        buffers = [bitmap(context.present), pa.py_buffer(offsets)]
        return pa.Array.from_buffers(mapped.arrow, written.length, buffers, children=[part])

    def _items(self, mapped: Mapped, array: Array, items: Column, context: _Context) -> pa.Array:
        """Build the elements of all lists, or the entries of all maps."""
        if mapped.rule is not FieldRule.MAP:
            return self._value(mapped.parts[0], items, context)
        assert isinstance(array.element, Ref)
        inner = replace(context, struct=self.structs[array.element.name], present=None)
        children = [self._column(part, inner) for part in mapped.parts]
        wanted = pa.struct((mapped.arrow.key_field, mapped.arrow.item_field))
        entries, keyless = without_null_keys(pa.Array.from_buffers(wanted, items.length, [None], children=children))
        if len(keyless):
            context.bad.append(rows := context.rows()[keyless])
            context.errors.update((row, explain_key(mapped.where, is_null=True)) for row in rows.tolist())
        return entries

    def _present_by_marks(self, mapped: Mapped, count: int, context: _Context) -> Mask:
        """Say which elements the parallel array of null marks leaves present, or return None if all."""
        name = None if mapped.field is None else mapped.field.notes.null_items
        written = None if name is None else context.parent.children.get(name)
        marks = None if written is None else np.asarray(written.children[ITEMS].data, np.uint8)
        return None if marks is None or len(marks) != count else marks == 0

    def _chars(self, mapped: Mapped, items: Column, lengths: npt.NDArray[np.int64], context: _Context) -> pa.Array:
        """Cut characters into strings or decimals of the given lengths."""
        assert items.data is not None
        arrow_type = mapped.arrow
        if mapped.rule is FieldRule.DECIMAL:
            halves = np.frombuffer(items.data, np.int64, 2 * len(lengths)).reshape(-1, 2)
            return self._converted(mapped, self.conversion(INT128, mapped)[0], halves, context)
        offsets = np.zeros(len(lengths) + 1, np.int32)
        np.cumsum(lengths, out=offsets[1:])
        buffers = [bitmap(context.present), pa.py_buffer(offsets), pa.py_buffer(items.data)]
        strings = pa.Array.from_buffers(pa.binary(), len(lengths), buffers)
        if mapped.notes.logical != BINARY and pa.types.is_string(arrow_type):
            strings = pa.array([v if v is None else v.partition(b"\0")[0] for v in strings.to_pylist()], pa.binary())
        return self._as_text(strings, arrow_type, context)


def _constant(value: Default | Decimal, type_: pa.DataType, count: int) -> pa.Array:
    return pa.nulls(count, type_) if value is None else pa.repeat(pa.scalar(value, type_), count)


def _extents(array: Array, written: Column, owner: Column) -> list[npt.NDArray[np.int64]]:
    """Return the lengths of all arrays for each dimension. `owner` is the column of the enclosing structures."""
    if written.offsets is not None and len(array.dims) == 1:
        return [np.diff(written.offsets).astype(np.int64)]
    extents = []
    for dim in array.dims:
        size = owner.children.get(dim) if isinstance(dim, str) else None
        data = None if size is None else size.data
        known = dim if isinstance(dim, int) else 0
        extents.append(np.full(written.length, known, np.int64) if data is None else data.astype(np.int64))
    return extents


def _empty_lists(extents: list[npt.NDArray[np.int64]]) -> float:
    """Count the lists in arrays without elements. It uses floats, since extents may be any unsigned 64-bit numbers."""
    if len(extents) == 1:
        return 0.0
    lists = np.zeros(len(extents[0]))
    product = np.ones(len(extents[0]))
    for extent in extents:
        product = product * np.where(extent < 0, 2.0**63, extent)
        lists = np.where(product > 0, product, lists)
    return float(lists[product == 0].sum())

"""Single records -> rows, without Arrow: the inverse of `row_encoder`.

It gives what the kernel and `batch_to_rows` give, and leaves them whatever they might refuse.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from decimal import Decimal
from functools import lru_cache
from typing import Any

import pyarrow as pa

from ecode.types import CHAR, STRING, Array, Basic
from pbio_spark.columns.decode.plan import number_at, slot_at
from pbio_spark.columns.row_encoder import CODES
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import How, SchemaColumn, record_to_columns
from pbio_spark.values.record_to_row import Shown
from pbio_spark.wire import DATA_ITEM, ITEM_HEAD
from pbio_spark.wire.decode import decode
from pbio_spark.wire.header import length_word
from pbio_spark.wire.images import align, images_of

_SMALL = 2048
"""The most bytes of a record that `decode` reads faster than a kernel is called."""


class RowDecoder:
    """Data items of one format -> rows. Flat ones take one call of `struct`; other small ones go through `decode`.

    Attributes:
        few: the most records that cost less in this way than as columns.
        is_flat: whether `struct` reads them.
    """

    def __init__(self, form: Format) -> None:
        """Raises what `record_to_columns` raises."""
        self._format, self._shown, top = form, Shown(form, uint64=Decimal), images_of(form).top
        columns = record_to_columns(form.record)
        self._origin = ITEM_HEAD + form.header_size
        self._base = align(top.length) if form.is_variant else top.length
        self._is_whole = format_to_item_check(form)
        self._marks = sorted({self._origin + byte for byte, _ in top.null_bits.values()})
        places: dict[str, tuple[int, str]] = {}
        self._runs: list[tuple[str, str | None]] = []
        """The columns that lie behind a slot: strings, and bytes with the name of their count."""
        is_flat = all(self._place(column, places) for column in columns) and bool(columns)
        self.few, self.is_flat = 32 if is_flat else 8, is_flat
        order = "<" if form.byte_order == "little" else ">"
        self._names, codes, end = sorted(places, key=places.__getitem__), "", 0
        for offset, code in map(places.__getitem__, self._names):
            codes, end = f"{codes}{offset - end}x{code}", offset + struct.calcsize(order + code)
        self._unpack = struct.Struct(f"{order}{self._origin}x{codes}").unpack_from if is_flat else None
        self._has_text = any(count is None for _, count in self._runs)
        shown = [column.name for column in columns]
        self._order = None if shown == self._names else shown

    def _place(self, column: SchemaColumn, places: dict[str, tuple[int, str]]) -> bool:
        """Note the offsets and codes of a column's numbers; False if it is not flat."""
        form, top, type_ = self._format, images_of(self._format).top, column.type
        offset = top.field(column.field.name).offset
        if column.name != column.field.name:
            return False
        match column.how, type_:
            case How.NUMBER, Basic() if (
                _is_plain(column.arrow) and (load := number_at(form, type_, offset)).type in CODES
            ):
                places[column.name] = offset, CODES[load.type]
                return True
            case How.TEXT, Basic() if type_ == STRING:
                self._runs.append((column.name, None))
            case How.BYTES, Array(element, (str(count),)) if element == CHAR:
                control = top.field(count)
                assert isinstance(control.type, Basic)
                places.setdefault(count, (control.offset, CODES[number_at(form, control.type, 0).type]))
                self._runs.append((column.name, count))
            case _:
                return False
        places[column.name] = offset, CODES[slot_at(form, offset).type]
        return True

    def row(self, item: bytes | bytearray | memoryview) -> dict[str, Any] | None:
        """The row of a data item; None if the kernel must read it, or say what is wrong."""
        data: Any = bytes(item) if self._has_text else item  # only bytes can be searched
        try:
            if not self._is_whole(data):
                return None
            if self._unpack is not None and (row := self._flat(data, self._unpack(data))) is not None:
                return row
            if len(data) > _SMALL:
                return None
            return self._shown.shown(decode(self._format, data[ITEM_HEAD:], empty=True))
        except (PbioError, ValueError, OverflowError, struct.error):
            return None

    def _flat(self, data: Any, numbers: tuple[Any, ...]) -> dict[str, Any] | None:
        origin, base = self._origin, self._base
        if self._marks and self._has_nulls(data):
            return None
        row = dict(zip(self._names, numbers))  # noqa: B905 - a keyword takes a tenth of the time of a row
        for name, count in self._runs:
            at = origin + row[name]
            end = data.index(0, at) if count is None else at + row[count]
            if not origin + base <= at <= end <= len(data) or at == len(data):
                return None
            row[name] = data[at:end].decode() if count is None else bytes(data[at:end])
        return row if self._order is None else {name: row[name] for name in self._order}

    def _has_nulls(self, data: bytes) -> bool:
        return any(data[at] for at in self._marks)


def format_to_row_decoder(form: Format) -> RowDecoder | None:
    """None for a format that tables cannot show."""
    try:
        return RowDecoder(form)
    except PbioError:
        return None


def format_to_item_check(form: Format) -> Callable[[bytes | bytearray | memoryview], bool]:
    """A quick test of whether some bytes are one data item, whose header passes `check_header`."""
    (at, word), id_, origin = length_word(form), form.id, ITEM_HEAD + form.header_size
    read, order = struct.Struct(f"{ITEM_HEAD + len(id_)}s{at - len(id_)}x{word}s").unpack_from, form.byte_order
    least, most = (align(form.base_length), 2**31 - 1) if word else (form.base_length, form.base_length)

    @lru_cache(256)
    def header_of(size: int) -> tuple[bytes, bytes]:
        head = (DATA_ITEM + form.header_size + size).to_bytes(ITEM_HEAD)
        return head + id_, size.to_bytes(word, order) if word else b""

    def is_whole(item: bytes | bytearray | memoryview) -> bool:
        size = len(item) - origin
        return least <= size <= most and read(item) == header_of(size)

    return is_whole


def _is_plain(type_: pa.DataType) -> bool:
    return bool(pa.types.is_integer(type_) or pa.types.is_floating(type_))

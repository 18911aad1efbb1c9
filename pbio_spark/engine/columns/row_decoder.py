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
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.plan import number_at, slot_at
from pbio_spark.engine.columns.row_encoder import CODES
from pbio_spark.engine.values.record_to_row import Shown
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import How, SchemaColumn, record_to_columns
from pbio_spark.wire import DATA_ITEM, ITEM_HEAD
from pbio_spark.wire.decode import decode
from pbio_spark.wire.header import length_word
from pbio_spark.wire.images import align, images_of

_BAD = (PbioError, ValueError, OverflowError, struct.error)
_SMALL = 2048
"""The most bytes of a record that `decode` reads faster than a kernel is called."""


class RowDecoder:
    """Data items of one format -> rows. Flat ones take one call of `struct`; other small ones go through `decode`.

    Attributes:
        few: the most records that cost less in this way than as columns.
        is_flat: whether `struct` reads them.
        source: the generated function of a flat format; empty for others.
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
        self.source = ""
        self._read = self._generate(places, [column.name for column in columns]) if is_flat else self._decode

    def row(self, item: bytes | bytearray | memoryview) -> dict[str, Any] | None:
        """The row of a data item; None if the kernel must read it, or say what is wrong."""
        return self._read(item)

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

    def _generate(
        self, places: dict[str, tuple[int, str]], columns: list[str]
    ) -> Callable[[Any], dict[str, Any] | None]:
        """Write the function for a flat format. The names of fields are its constants, never its text."""
        order = "<" if self._format.byte_order == "little" else ">"
        variables = {name: f"v{index}" for index, name in enumerate(sorted(places, key=places.__getitem__))}
        codes, end = f"{order}{self._origin}x", 0
        for offset, code in sorted(places.values()):
            codes += f"{offset - end}x{code}"
            end = offset + struct.calcsize(order + code)

        lines = ["if not is_whole(data): return None", f"{', '.join(variables.values())}, = unpack(data)"]
        if any(count is None for _, count in self._runs):
            lines.insert(0, "data = bytes(data)")  # a view cannot be searched
        lines += [f"if data[{mark}]: return decode(data)" for mark in self._marks]
        for name, count in self._runs:
            lines += [
                f"at = {self._origin} + {variables[name]}",
                "end = data.index(0, at)" if count is None else f"end = at + {variables[count]}",
                f"if not {self._origin + self._base} <= at <= end <= len(data) > at: return decode(data)",
                f"{variables[name]} = " + ("data[at:end].decode()" if count is None else "bytes(data[at:end])"),
            ]
        lines.append("return {" + ", ".join(f"name_{variables[name]}: {variables[name]}" for name in columns) + "}")

        scope: dict[str, Any] = {f"name_{variable}": name for name, variable in variables.items()}
        scope.update(is_whole=self._is_whole, unpack=struct.Struct(codes).unpack_from, decode=self._decode, BAD=_BAD)
        body = "".join(f"        {line}\n" for line in lines)
        self.source = f"def row(data):\n    try:\n{body}    except BAD: return None"
        exec(compile(self.source, "<row decoder>", "exec"), scope)  # noqa: S102 - see the docstring
        row: Callable[[Any], dict[str, Any] | None] = scope["row"]
        return row

    def _decode(self, item: Any) -> dict[str, Any] | None:
        try:
            if len(item) > _SMALL or not self._is_whole(item):
                return None
            return self._shown.shown(decode(self._format, bytes(item[ITEM_HEAD:]), empty=True))
        except _BAD:
            return None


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

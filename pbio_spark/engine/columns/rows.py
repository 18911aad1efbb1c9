"""`RowWriter`: rows -> records of a format, for everything that writes rows outside a channel."""

from __future__ import annotations

from collections.abc import Callable
from functools import cached_property
from itertools import pairwise, takewhile
from typing import Any

from morph.units import Path
from pbio_spark.engine.columns.encode.encoder import Encoded
from pbio_spark.engine.columns.encode.null_value import NullValue
from pbio_spark.engine.columns.encode.unreadable import check_readable
from pbio_spark.engine.columns.encoders import Encoders
from pbio_spark.engine.columns.row_encoder import FEW_ROWS, RowEncoder, format_to_row_encoder
from pbio_spark.engine.values.rows import Rows, check_rows, columns_to_batch, rows_to_batch, with_row
from pbio_spark.engine.values.units import record_to_mapper
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import check_written_units
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.wire import ITEM_HEAD

__all__ = ["RowWriter", "Rows", "check_rows", "columns_to_batch", "rows_to_batch", "with_row"]
"""With the names that `pbio_spark.columns` has offered since 0.9.0."""


class RowWriter:
    """Encodes dicts and tables in one format, and caches what it compiled."""

    def __init__(self, form: Format, null_value: NullValue | None = None) -> None:
        self.format, self._null_value, self._encoders = form, null_value, Encoders()
        self._units: dict[Path, str] = {}
        self.to_mapping = record_to_mapper(form.record)

    def items(self, rows: Rows) -> Encoded:
        """Rows as the data items of a file. Raises what `rows_to_batch`, `Encoders.find` and `Encoder.encode` raise."""
        is_few = isinstance(rows, list) and len(rows) <= FEW_ROWS
        encoded = self._of_few.encode(list(map(self._complete, rows))) if is_few and self._of_few else None
        if encoded is not None:
            return encoded
        batch = rows_to_batch(rows, self.format)
        if not isinstance(rows, list):
            check_written_units(batch.schema, self.format.record, self._units)
        encoder = self._encoders.find(self.format, batch.schema, self._null_value)
        encoded = encoder.encode(batch)
        check_readable(encoder.plan, batch)
        return encoded

    def item(self, row: Any) -> bytes | bytearray:
        """One row as a data item. Raises what `items` raises."""
        return self.quick_item(self._complete(row)) or bytes(self.items([row]).buffer)

    def _complete(self, row: Any) -> Any:
        """A row with None for the fields that it leaves out."""
        row = row if type(row) is dict else self.to_mapping(row)
        return self._blank | row if type(row) is dict and len(row) < len(self._blank) else row

    @cached_property
    def _blank(self) -> dict[str, None]:
        return {field.name: None for field in self.format.record.fields if not field.notes.hidden}

    @cached_property
    def quick_item(self) -> Callable[[Any], bytearray | None]:
        """`item` for most dicts, and None for other rows; it never raises."""
        return (lambda _: None) if self._of_few is None else self._of_few.item

    def quick_items(self, rows: list[Any]) -> list[bytearray] | None:
        """`quick_item` of each row; None if it has none for some row, or if columns are faster for so many."""
        encoder = self._of_few
        if encoder is None or not (encoder.is_flat or len(rows) <= FEW_ROWS):
            return None
        items: list[Any] = list(takewhile(bool, map(encoder.item, rows)))
        return items if len(items) == len(rows) else None

    def records(self, rows: Rows) -> list[bytes]:
        """Rows as records with their headers. Raises what `items` raises."""
        encoded = self.items(rows)
        data = memoryview(encoded.buffer)
        return [bytes(data[start + ITEM_HEAD : end]) for start, end in pairwise(encoded.offsets.tolist())]

    @cached_property
    def _of_few(self) -> RowEncoder | None:
        if self._null_value is not None:
            return None
        return format_to_row_encoder(self.format, record_to_arrow(self.format.record))

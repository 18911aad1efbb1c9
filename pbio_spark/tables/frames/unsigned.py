"""Warns that a `uint64` reaches pandas or Polars as a decimal, on which calls such as `to_datetime` fail.

The warning is no doubt, since the values are right. A column's type cannot tell a `uint64` from a real `decimal(20,0)`.
So if there is such a column, the schema is inferred once more as the option would make it, and the two are compared.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

import pyarrow as pa

from ecode.support.escaping import valid_text
from morph.units import Path
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import respell_keywords
from pbio_spark.formats.arrow.nesting import find_element, nested_fields
from pbio_spark.tables.api import open_table
from pbio_spark.tables.base import Table
from pbio_spark.tables.options.options import Options

log = logging.getLogger("pbio_spark.source")

_DECIMAL = pa.decimal128(20, 0)
_NAMES_SHOWN = 5


def is_unsigned_option_given(given: Mapping[str, object]) -> bool:
    """Return True if the options of a call have a value for `unsignedLongAs`, in any spelling of that name."""
    return respell_keywords(given, ["unsignedLongAs"]).get("unsignedLongAs") is not None


@dataclass(slots=True)
class UnsignedNotice:
    """The warning of one scan, whose user has given neither `unsignedLongAs` nor the types of the columns."""

    table: Table
    locations: Sequence[str]
    options: Options
    _is_logged: bool = field(default=False, init=False)
    _unsigned: list[Path] | None = field(default=None, init=False)

    def warn_once(self, columns: pa.Schema) -> None:
        """Log the warning if some of the columns that a library gets hold a `uint64`, unless it is logged already."""
        decimals = [] if self._is_logged else _list_paths(columns, _DECIMAL)
        if decimals and self._unsigned is None:
            self._unsigned = _list_paths(self._infer_unsigned(), pa.uint64())
        if names := [repr(".".join(path)) for path in decimals if path in (self._unsigned or ())]:
            self._is_logged = True
            log.warning(
                'the uint64 values of %s%s arrive as decimals, as in Spark; give unsignedLongAs="unsigned" for '
                'integers, or unsignedLongAs="decimal" to keep the decimals without this warning',
                valid_text(", ".join(names[:_NAMES_SHOWN])),
                " and more" if len(names) > _NAMES_SHOWN else "",
            )

    def _infer_unsigned(self) -> pa.Schema:
        """Return the columns that the table has with `unsignedLongAs=unsigned`. Files are not listed or read again."""
        from pbio_spark.tables.files.planning import FileScan, scan_to_schema

        try:
            if isinstance(files := self.table.snapshot, FileScan):
                return scan_to_schema(replace(files, options=replace(files.options, unsigned_long_as="unsigned")))
            return open_table(self.locations, replace(self.options, unsigned_long_as="unsigned")).schema()
        except PbioError:  # A channel may have changed since, and advice must not fail a read.
            return pa.schema([])


def _list_paths(columns: pa.Schema, type_: pa.DataType) -> list[Path]:
    """List the columns and their parts that hold values of a type, alone or in lists."""
    return [path for path, column in nested_fields(columns) if find_element(column.type) == type_]

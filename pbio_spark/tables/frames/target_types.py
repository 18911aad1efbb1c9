"""The types that the target of a write has for the columns of a frame, before their version is chosen."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import options_to_catalogue
from pbio_spark.tables.write.target import files_there, read_target
from pbio_spark.tables.write.write_format import find_exact_format, find_label
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.rows.target import WriteMode


class TargetTypes:
    """Reads the target at the first question, since most frames have none.

    It raises no error of its own. The write meets the same ones later, and can explain them.
    """

    def __init__(self, path: str, options: Options, *, is_append: bool) -> None:
        self._path = path
        self._options = options
        self._is_append = is_append

    def __call__(self, name: str) -> list[pa.DataType]:
        """Return the types of a column in the versions that the rows may be written as, or may continue."""
        return [field.type for field in self._fields if field.name == name]

    @cached_property
    def _fields(self) -> list[pa.Field]:
        with suppress(PbioError):
            return [field for version in self._list_versions() for field in record_to_arrow(version.record)]
        return []

    def _list_versions(self) -> Sequence[Format]:
        options = self._options
        label = find_label(options)
        if options.write_format is not None and label is None:
            return [find_exact_format(options, self._path)]
        if not (label or options.transforms or self._is_append):
            return []
        target = read_target(WriteMode.REPLACE_ALL, self._path, files_there(self._path), options, pa.schema([]))
        catalogue = options_to_catalogue(options, target.described)
        if label is not None:
            with suppress(PbioError):
                return [find_format(label, catalogue, target.stored)]
        return catalogue.list_all() if label or options.transforms else target.stored

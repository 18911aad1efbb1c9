"""The Parquet files that `pbio convert` reads, each with the real types of its columns."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.dataset as ds

from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.cli.spark_parquet import find_spark_footer
from pbio_spark.engine.values.leaves import has_decimals, list_leaves
from pbio_spark.engine.values.losses import warn_of_folders, warn_of_partition
from pbio_spark.formats.arrow.nesting import nested_fields
from pbio_spark.tables.files.partitions import loses_spelling

_IN_MICROSECONDS: Final = ds.ParquetFileFormat(coerce_int96_timestamp_unit="us")
"""By default pyarrow reads INT96 as nanoseconds, which overflow outside the years 1678 to 2261."""
_OF_NEGATIVE_TIME: Final = 2**64 % 1000
"""The nanoseconds that seem to be cut off a time before 1970, if its writer gave it a negative time of day."""


def list_partition_columns(dataset: ds.FileSystemDataset) -> pa.Schema:
    """Return the columns of the `k=v` folders. Warns of a folder whose text its number does not keep."""
    first = next(dataset.get_fragments(), None)
    stored = [] if first is None else first.physical_schema.names
    columns = pa.schema(column for column in dataset.schema if column.name not in stored)
    numbers = {column.name for column in columns if pa.types.is_integer(column.type)}
    for folder in sorted({folder for path in dataset.files for folder in path.split("/")[:-1]}):
        name, _, text = folder.partition("=")
        if name in numbers and text.lstrip("-").isdecimal() and loses_spelling(name, text):
            warn_of_partition(folder, name, int(text))
            numbers.remove(name)
    return columns


def check_folders(paths: Iterable[str], columns: pa.Schema) -> None:
    """Warn of the `k=v` folders that tell files apart, and are no column."""
    folders = {folder for path in paths for folder in path.split("/")[:-1] if "=" in folder}
    for name, count in sorted(Counter(folder.partition("=")[0] for folder in folders).items()):
        if count > 1 and name not in columns.names:
            warn_of_folders(name)


def _has_same_times(fine: ds.ParquetFileFragment, coarse: ds.ParquetFileFragment) -> bool:
    """Whether the INT96 times of a file are the same in nanoseconds and in microseconds, apart from an overflow.

    They differ if a time of day is negative, which pyarrow reads correctly only in nanoseconds.
    Raises PBIO_BAD_VALUE for a time with a part of a microsecond.
    """
    are_same = True
    for fine_column, column in zip(fine.physical_schema, coarse.physical_schema, strict=True):
        if fine_column.type == column.type:
            continue
        for nanos, micros in zip(_read_times(fine, fine_column), _read_times(coarse, column), strict=True):
            if nanos.type == micros.type:
                continue
            # The product overflows just as the nanoseconds did, so the difference is exact in any year.
            difference = pc.subtract(nanos.view(pa.int64()), pc.multiply(micros.view(pa.int64()), 1000))
            cut_off = set(pc.unique(difference).to_pylist()) - {0, None}
            if cut_off - {_OF_NEGATIVE_TIME}:
                field = path_to_text((column.name,))
                hint = "PBIO has microseconds: round the times"
                raise PbioError("PBIO_BAD_VALUE", "a time has nanoseconds", file=fine.path, field=field, hint=hint)
            are_same &= not cut_off
    return are_same


def _read_times(file: ds.ParquetFileFragment, column: pa.Field) -> Iterator[pa.Array]:
    for batch in file.to_batches(pa.schema([column])):
        yield from (leaf for leaf in list_leaves(batch.column(0)) if pa.types.is_timestamp(leaf.type))


class ParquetInput:
    """One file of a dataset.

    Attributes:
        schema: its columns, without those of its `k=v` folders.
    """

    def __init__(self, file: ds.ParquetFileFragment) -> None:
        self.path: str = file.path
        self._footer = find_spark_footer(file.metadata.metadata)
        if any(column.physical_type == "INT96" for column in file.metadata.schema):
            coarse = _IN_MICROSECONDS.make_fragment(file.path, file.filesystem, file.partition_expression)
            if self._footer is not None or _has_same_times(file, coarse):  # Spark has no nanoseconds
                file = coarse
        self._file = file
        stored = file.physical_schema
        self.schema: pa.Schema = stored if self._footer is None else self._footer.restore(stored, self.path)

    def read(self, columns: pa.Schema) -> Iterator[pa.RecordBatch]:
        """Give the rows in the types that all files share. Raises PBIO_BAD_VALUE, and what pyarrow raises."""
        self._refuse_rounding(columns)
        try:
            for batch in self._file.to_batches(columns):
                if self._footer is not None:
                    self._footer.check_calendar(batch, self.path)
                yield batch
        except pa.ArrowException:
            self._refuse_column(columns)
            raise

    def _refuse_rounding(self, columns: pa.Schema) -> None:
        """pyarrow checks every cast but that of a decimal to a float."""
        shared = dict(nested_fields(columns))
        for path, field in nested_fields(self.schema):
            if has_decimals(field.type) and path in shared and not has_decimals(shared[path].type):
                reason = f"the column is {field.type} in this file, and would be rounded to {shared[path].type}"
                hint = "convert the files one by one, or give the column one type in all of them"
                raise PbioError("PBIO_BAD_VALUE", reason, file=self.path, field=path_to_text(path), hint=hint)

    def _refuse_column(self, columns: pa.Schema) -> None:
        """Raise the error of the first column that cannot be read, since pyarrow does not name it."""
        for column in columns:
            try:
                for _ in self._file.to_batches(columns, columns=[column.name]):
                    pass
            except pa.ArrowException as error:
                reason = f"cannot read Parquet as {column.type}: {error}"
                hint = "name sound Parquet files whose columns agree"
                field = path_to_text((column.name,))
                raise PbioError("PBIO_BAD_VALUE", reason, file=self.path, field=field, hint=hint) from None

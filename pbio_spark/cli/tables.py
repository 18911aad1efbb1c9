"""The files that `pbio convert` writes columns to: Parquet, CSV, JSON lines, Arrow."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from enum import StrEnum
from functools import partial
from pathlib import PurePath
from typing import TYPE_CHECKING, Any, BinaryIO, Protocol

from ecode.support.remedies import Remedy
from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PbioError
from pbio_spark.storage.codecs import without_codec_suffix

if TYPE_CHECKING:
    import pyarrow as pa

    from ecode.types import Record


class FileKind(StrEnum):
    """The kinds of files that records can be converted to."""

    PARQUET = "parquet"
    CSV = "csv"
    JSONL = "jsonl"
    ARROW = "arrow"
    PBIO = "pbio"


SUFFIXES = {
    ".parquet": FileKind.PARQUET,
    ".csv": FileKind.CSV,
    ".jsonl": FileKind.JSONL,
    ".ndjson": FileKind.JSONL,
    ".json": FileKind.JSONL,
    ".arrow": FileKind.ARROW,
    ".feather": FileKind.ARROW,
    ".ffs": FileKind.PBIO,
    ".pbio": FileKind.PBIO,
}


ROW_GROUP = 8 << 20
"""About how many bytes of columns make a row group."""

_FORMULA = r"^(\s*[=+@-]|[\t\r])"
_SIGNED = r"^ *[+-]((\d+\.?\d*|\.\d+)([eE][+-]?\d+)?)?$"
"""Text that begins like a formula, but has nothing to run: a number, or a sign alone."""
_DECIDE = Remedy(
    "{guardFormulas} puts ' before such text, which changes values such as +49 30; {noGuardFormulas} writes it as it "
    "is, for a file that only programs read"
)


class TableWriter(Protocol):
    """Takes batches of one schema."""

    def write_batch(self, batch: pa.RecordBatch) -> None: ...


def target_of(path: str, said: FileKind | None) -> FileKind:
    """The kind of file at a path: Parquet, with a note, if neither `--to` nor its suffix says it."""
    suffix = PurePath(path).suffix.lower()
    is_records = SUFFIXES.get(PurePath(without_codec_suffix(path)).suffix.lower()) is FileKind.PBIO
    found = said or (FileKind.PBIO if is_records else SUFFIXES.get(suffix))
    if found is None:
        hint = did_you_mean(suffix, SUFFIXES) or "--to chooses another kind"
        print(f"the output has no known suffix, so it is Parquet; {hint}", file=sys.stderr)
    return found or FileKind.PARQUET


@contextmanager
def table_writer(
    path: str, target: FileKind, schema: pa.Schema, *, guards: bool | None = None, types: Sequence[Record] = ()
) -> Iterator[TableWriter]:
    """A writer of columns to a new file; with `guards`, formulas in CSV become text, and if it is False they stay.

    `types` are those of the records, which tell CSV the sizes of arrays.

    Raises PBIO_UNSUPPORTED_TYPE for columns that such a file cannot hold, and PBIO_FORMULA if `guards` is None.
    """
    import pyarrow as pa

    if not schema.names and target in (FileKind.PARQUET, FileKind.CSV):
        reason = f"the records have no fields, and a file of type {target} holds no rows without columns"
        hint = "write Arrow or JSON lines"
        raise PbioError("PBIO_UNSUPPORTED_TYPE", reason, file=path.removesuffix(".partial"), hint=hint)
    if target is FileKind.PARQUET:
        import pyarrow.parquet as pq

        with pq.ParquetWriter(path, schema) as parquet, _gathered(parquet) as writer:
            yield writer
    elif target is FileKind.ARROW:
        with pa.OSFile(path, "wb") as file, pa.ipc.new_file(file, schema) as arrow, _gathered(arrow) as writer:
            yield writer
    elif target is FileKind.CSV:
        with open(path, "wb") as file:
            try:
                csv = _Csv(file, schema, guards, types)
            except PbioError as error:
                raise error.at(file=path.removesuffix(".partial")) from None
            yield csv
    else:
        with open(path, "w", encoding="utf-8") as lines:
            yield _Lines(lines)


@contextmanager
def _gathered(writer: TableWriter) -> Iterator[TableWriter]:
    groups = _RowGroups(writer)
    yield groups
    groups.flush()


class _RowGroups:
    """Joins batches, each of which would become a row group."""

    def __init__(self, writer: TableWriter) -> None:
        self._writer, self._size = writer, 0
        self._joined: list[pa.RecordBatch] = []
        self._new: list[pa.RecordBatch] = []

    def write_batch(self, batch: pa.RecordBatch) -> None:
        import pyarrow as pa

        self._new.append(batch)
        self._size += batch.nbytes
        if len(self._new) >= 64:  # small batches take far more memory than their values
            self._joined, self._new = [*self._joined, pa.concat_batches(self._new)], []
        if self._size >= ROW_GROUP:
            self.flush()

    def flush(self) -> None:
        import pyarrow as pa

        if batches := [*self._joined, *self._new]:
            self._writer.write_batch(pa.concat_batches(batches))
        self._joined, self._new, self._size = [], [], 0


class _Csv:
    """Writes CSV, with bytes in hexadecimal, and guards or refuses text that a spreadsheet would run."""

    def __init__(self, file: BinaryIO, schema: pa.Schema, guards: bool | None, types: Sequence[Record]) -> None:
        import pyarrow as pa
        from pyarrow import csv

        from pbio_spark.cli.flatten import flatten

        self._file, self._guards, self._rows = file, guards, 0
        self._target = file.name.removesuffix(".partial")
        self._flatten = partial(flatten, types=types)
        schema = self._flatten(pa.RecordBatch.from_pylist([], schema)).schema
        names = self._guard(pa.array(schema.names), None).to_pylist()
        csv.write_csv(schema.empty_table().rename_columns(names), file)

    def write_batch(self, batch: pa.RecordBatch) -> None:
        import pyarrow as pa
        from pyarrow import csv

        batch = self._flatten(batch)
        names = batch.schema.names
        cells = pa.RecordBatch.from_arrays(list(map(self._cells, batch.columns, names)), names)
        csv.write_csv(cells, self._file, csv.WriteOptions(include_header=False))
        self._rows += batch.num_rows

    def _cells(self, column: pa.Array, name: str) -> pa.Array:
        import pyarrow as pa

        from pbio_spark.engine.values.python_rows import check_years
        from pbio_spark.engine.values.rules import value_to_json

        check_years(column, name)
        if pa.types.is_binary(column.type):
            return pa.array(value_to_json(column.to_pylist()), pa.string())
        return self._guard(column, name) if pa.types.is_string(column.type) else column

    def _guard(self, texts: pa.Array, name: str | None) -> pa.Array:
        """The cells of the column of a name, or of the header. Raises PBIO_FORMULA."""
        import pyarrow.compute as pc

        if self._guards is False:
            return texts
        is_formula = pc.match_substring_regex(texts, _FORMULA)
        if not is_formula.true_count:
            return texts
        if self._guards:
            return pc.if_else(is_formula, pc.binary_join_element_wise("'", texts, ""), texts)
        index = pc.index(pc.and_not(is_formula, pc.match_substring_regex(texts, _SIGNED)), True).as_py()
        if index < 0:
            return texts
        reason = f"a spreadsheet would run the text {texts[index].as_py()[:40]!r} as a formula"
        error = PbioError("PBIO_FORMULA", reason, file=self._target, field=name, hint=_DECIDE)
        raise error.at(record="the header" if name is None else self._rows + index)


class _Lines:
    def __init__(self, file: Any) -> None:
        self._file = file

    def write_batch(self, batch: pa.RecordBatch) -> None:
        self._file.writelines(f"{line}\n" for line in batch_to_lines(batch))


def batch_to_lines(batch: pa.RecordBatch) -> Iterator[str]:
    """Rows as lines of JSON."""
    from pbio_spark.engine.values.json_lines import row_to_line
    from pbio_spark.engine.values.python_rows import batch_to_rows, time_to_text

    for number, row in enumerate(batch_to_rows(batch, time_to_text, maps_as_dicts=True)):
        if isinstance(row, PbioError):
            raise row.at(record=f"row {number} of its batch")  # a key twice in a map
        yield row_to_line(row)

"""Files of JSON lines -> batches and records, a few megabytes at a time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.base.row_errors import at_row
from pbio_spark.cli.console import opened, printable, progress_bar
from pbio_spark.engine.columns import Encoded, NullValue, RowWriter
from pbio_spark.engine.values.json_lines import JsonLine, read_json_lines
from pbio_spark.engine.values.rows import rows_to_batch
from pbio_spark.formats import Format
from pbio_spark.storage.codecs import without_codec_suffix

LINES = frozenset({".jsonl", ".ndjson", ".json"})
BATCH_BYTES = 1 << 20
"""About how many bytes of lines and of their records are converted at once; as Python values they take far more."""


def is_lines(path: str) -> bool:
    """Whether the name of a file says that it has JSON lines."""
    return Path(without_codec_suffix(path)).suffix.lower() in LINES


def lines_of(paths: Sequence[str]) -> Iterator[JsonLine]:
    """The lines of files, with a progress bar on a terminal. Raises PBIO_BAD_VALUE."""
    with progress_bar() as bar:
        task = bar.add_task("")
        for path in paths:
            with opened(path) as file:
                start = file.tell()
                bar.reset(task, total=file.seek(0, 2), description=printable(Path(path).name))
                file.seek(start)
                for line in read_json_lines(file, path):
                    if line.number % 1024 == 0:
                        bar.update(task, completed=file.tell())
                    yield line


def lines_to_records(
    lines: Iterable[JsonLine], form: Format, null_value: NullValue | None = None
) -> Iterator[tuple[pa.RecordBatch, Encoded]]:
    """Lines as columns, and as the data items of a file. Raises what `RowWriter.items` raises, with the line."""
    writer = RowWriter(form, null_value)
    for some in in_batches(lines, form):
        with at_lines(some):
            batch = rows_to_batch([line.row for line in some], form, is_json=True)
            items = writer.items(batch)
        yield batch, items


def in_batches(lines: Iterable[JsonLine], form: Format) -> Iterator[list[JsonLine]]:
    """Lines in lists of about `BATCH_BYTES`."""
    some, size, fixed = [], 0, form.base_length + form.header_size
    for line in lines:
        some.append(line)
        size += line.length + fixed
        if size >= BATCH_BYTES:
            yield some
            some, size = [], 0
    if some:
        yield some


@contextmanager
def at_lines(lines: Sequence[JsonLine]) -> Iterator[None]:
    """Puts the file and the line into an error about one of some rows."""
    try:
        yield
    except PbioError as error:
        if error._row is not None:
            line = lines[error._row.number]
            at_row(error, line.number, f"line {line.number}")
            error.file = line.file
        raise

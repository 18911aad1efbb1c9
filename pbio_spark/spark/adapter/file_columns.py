"""The columns that name the file of each row: `_metadata`, and the one behind `input_file_name()`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

import pyarrow as pa

from ecode.support.escaping import valid_text

if TYPE_CHECKING:
    from pbio_spark.tables.files.planning import Split


def read_with_file_columns(
    read: Callable[[Sequence[Split]], Iterator[pa.RecordBatch]], schema: pa.Schema, splits: Sequence[Split]
) -> Iterator[pa.RecordBatch]:
    """The batches of a task, with all columns of a schema. Those that `read` leaves out describe the file."""
    for split in splits:
        facts = _describe(split)
        for batch in read((split,)):
            columns = [
                batch.column(field.name)
                if field.name in batch.schema.names
                else pa.repeat(pa.scalar({part.name: facts[part.name] for part in field.type}, field.type), len(batch))
                for field in schema
            ]
            yield pa.record_batch(columns, schema=schema)


def _describe(split: Split) -> dict[str, Any]:
    """As Spark spells them: paths are Java's URIs, which keep letters beyond ASCII."""
    file = split.file
    path = "".join(char if char > "\xa0" else quote(char, safe="/:@&=+$,;!*'()") for char in valid_text(file.path))
    is_local = path.startswith("/")
    start, end = (split.start, split.end) if file.frames is None else (0, file.version.size)
    return {
        "file_path": f"file:{path}" if is_local else path,
        "file_uri": f"file://{path}" if is_local else path,
        "file_name": path.rpartition("/")[2],
        "file_size": file.version.size,
        "file_block_start": start,
        "file_block_length": end - start,
        "file_modification_time": int(file.modified * 1000) * 1000,
    }

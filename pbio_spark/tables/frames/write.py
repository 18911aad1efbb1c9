"""`write`: a frame of pandas, Polars or Arrow -> a folder or a file, as Spark would write it."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Literal, Unpack

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import StrictValue, one_of, parse_option
from pbio_spark.base.remedies import PYTHON, hints_for, without_options
from pbio_spark.engine.values.frames import as_batches, find_gaps
from pbio_spark.engine.values.rows import rows_to_batch
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import list_tags, mark_as_untouched
from pbio_spark.formats.arrow.written import plain_schema
from pbio_spark.formats.spellings import RecordType
from pbio_spark.storage.codecs import without_codec_suffix
from pbio_spark.storage.listing import PathEntry, find_entry
from pbio_spark.storage.locations import locate
from pbio_spark.tables.api import Path
from pbio_spark.tables.files.partitions import folder_names
from pbio_spark.tables.files.planning import FileScan
from pbio_spark.tables.files.read_listing import ReadListing
from pbio_spark.tables.frames.lazy import LazyTable
from pbio_spark.tables.frames.target_types import TargetTypes
from pbio_spark.tables.options.from_python import collect_options, options_of, options_to_strings
from pbio_spark.tables.options.options import Options, Scope, option_name
from pbio_spark.tables.options.parse import OF_CHANNELS, locations_of
from pbio_spark.tables.write.job import RowOrigin, TaskOutput, WriteJob
from pbio_spark.tables.write.overwrite import SUFFIXES
from pbio_spark.tables.write.record_writer import write_file

if TYPE_CHECKING:
    from pbio_spark.tables.options.keywords import WriteOptions

MODES = ("errorifexists", "error", "append", "overwrite", "ignore")
_BATCH = 4 << 20
"""The bytes of columns that are encoded at once."""
_WITHOUT_CHANNELS = without_options("channel", "channelColumn", *map(option_name, OF_CHANNELS), elsewhere="in Spark")


def write(
    frame: Any,
    path: Path,
    *,
    mode: str = "errorifexists",
    partitionColumns: str | Sequence[str] | None = None,  # noqa: N803
    formatName: str | Sequence[str] | Format | None = None,  # noqa: N803
    writeFormat: RecordType | Path | None = None,  # noqa: N803
    transforms: Sequence[Mapping[str, Any]] | Path | None = None,
    compression: Literal["none", "uncompressed", "zstd", "lz4", "gzip", "bzip2", "xz"] | None = None,
    strict: StrictValue | None = None,
    storage_options: Mapping[str, Any] | None = None,
    **options: Unpack[WriteOptions],
) -> None:
    """Write a table to a folder or a file, whole or not at all. Nulls stay nulls.

    Args:
        frame: a pandas or Polars frame, a structured array, what `scan` returns, or anything else with
            `__arrow_c_stream__`, which is read batch by batch.
        path: a folder; or a file if it ends in .ffs or .pbio, with .zst, .lz4, .gz or .bz2 after that to compress it.
        mode: if the path exists: `errorifexists` (or `error`), `ignore`, `overwrite`, or for a folder `append`.
        partitionColumns: the columns that become `k=v` folders instead of fields.
        formatName: the name of the records; by default that of the folder's records, or else `record`.
        writeFormat: the version that the rows are: `"latest"`, `"name@2"`, or a type, such as a result of `evolve`.
        transforms: for a new version, its steps to older ones: `[{"to": "name@1", "changes": {"old": "new / 100"}}]`.
        compression: the codec of the files; by default none, or that of the path's suffix.
        strict: with False, a doubt is a warning, and not an error.
        storage_options: arguments for the file system of a URL, as in pandas.
        options: the other options of writing, such as `nulls` and `machine`; see docs/reference/options.md.

    Raises:
        PbioError: PBIO_PATH_EXISTS, PBIO_CANNOT_APPEND, PBIO_BAD_VALUE, PBIO_BAD_OPTION, PBIO_UNSUPPORTED_TYPE,
            PBIO_CONCURRENT_WRITE, PBIO_FILE_CHANGED, and what the file system refuses.

    >>> import tempfile, pyarrow as pa, pbio_spark as pbio
    >>> path = tempfile.mkdtemp() + "/loads"
    >>> pbio.write(pa.table({"host": ["ada", "bob"], "load": [0.5, 2.0]}), path, partitionColumns="host")
    >>> list(pbio.read(path))
    [{'load': 0.5, 'host': 'ada'}, {'load': 2.0, 'host': 'bob'}]
    """
    with hints_for(PYTHON):
        write_frame(frame, path, mode, collect_options(locals(), "frame", "path", "mode"))


def write_frame(frame: Any, path: Path, mode: str, given: dict[str, Any]) -> int:
    """`write`. Returns the number of rows."""
    if not isinstance(path, str | os.PathLike):
        hint = "the frame comes first, and then the path"
        raise PbioError("PBIO_BAD_PATH", f"a path cannot be of type {type(path).__name__}", hint=hint)
    mode = parse_option("mode", mode, one_of(*MODES))
    with hints_for(_WITHOUT_CHANNELS):
        options = options_of(given, Scope.WRITE, ("mode",), os.fsdecode(path))
    if options.writes_channels:
        raise PbioError("PBIO_BAD_OPTION", "pbio.write writes files", hint="publish a frame with channel.submit(frame)")
    (path,) = locations_of([os.fsdecode(path)], options_to_strings(given))
    entry = find_entry(*locate(path))
    if entry is not None and mode == "ignore":
        return 0
    if entry is not None and mode.startswith("error"):
        hint = 'add rows with mode="append", or replace them with mode="overwrite"'
        raise PbioError("PBIO_PATH_EXISTS", "the path already exists", file=path, hint=hint)
    reader, reads = _frame_to_batches(frame, path, TargetTypes(path, options, is_append=mode == "append"))
    schema, batches = plain_schema(reader.schema), _cut(reader)
    if isinstance(frame, LazyTable):
        schema = mark_as_untouched(schema)
    if isinstance(frame, LazyTable) and isinstance(source := frame._query.table.snapshot, FileScan):
        is_new = entry is None or mode == "overwrite"
        if is_new and not (options.partition_columns or names_file(path, entry)):
            kept = (name for name in folder_names(source.files) if name in schema.names)
            options = replace(options, partition_columns=tuple(kept))
        options = _with_source(options, source, schema, is_new=is_new)
    if names_file(path, entry):
        if entry is not None and mode == "append":
            hint = "append to a folder, or with open_writer(append=True), which keeps the rows before a failure"
            raise PbioError("PBIO_CANNOT_APPEND", "a file cannot grow whole or not at all", file=path, hint=hint)
        return write_file(path, options, options_to_strings(given), schema, batches, reads=reads)
    job = WriteJob(path, options, schema, mode == "overwrite", origin=RowOrigin(reads=reads, gaps=find_gaps(frame)))
    try:
        files = job.write(batches, 0, 0)
        job.commit([TaskOutput(files)])
    except BaseException:
        job.abort()
        raise
    return sum(file.records for file in files)


def names_file(path: str, entry: PathEntry | None) -> bool:
    return without_codec_suffix(path).lower().endswith(SUFFIXES) and (entry is None or entry.kind != "folder")


def _frame_to_batches(frame: Any, path: str, types: TargetTypes) -> tuple[pa.RecordBatchReader, list[ReadListing]]:
    """Errors of a scan keep their class, which Arrow's C interface would drop."""
    if isinstance(frame, LazyTable):
        return frame._read_with_listing()
    batches = as_batches(frame, lambda: None, path, types)
    if batches is None:
        hint = "give a frame of pandas, Polars or Arrow; collect a lazy frame first, and write rows with open_writer"
        raise PbioError("PBIO_BAD_VALUE", f"a {type(frame).__name__} is not a table", hint=hint)
    return batches, []


def _cut(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
    for batch in batches:
        rows = max(batch.num_rows * _BATCH // max(batch.nbytes, 1), 1)
        for start in range(0, batch.num_rows, rows):
            yield rows_to_batch(batch.slice(start, rows), None)


def _with_source(options: Options, source: FileScan, schema: pa.Schema, *, is_new: bool) -> Options:
    """Records keep their name, and the version that their tags name, in a place that has neither."""
    tags = {key for _, key in list_tags(schema)}
    names = {form.name for form in source.described if form.id.hex() in tags} or {form.name for form in source.formats}
    if len(names) == 1 and is_new and not (options.format_name or options.write_format):
        options = replace(options, format_name=tuple(names))
    return replace(options, format_bodies=(*options.format_bodies, *source.options.format_bodies, *source.described))

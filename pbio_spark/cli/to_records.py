"""`pbio convert` from Parquet or records to records."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

from pbio_spark.cli.console import progress_bar
from pbio_spark.errors import PbioError
from pbio_spark.storage.errors import translated
from pbio_spark.storage.globs import is_glob
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import for_reading, is_local, locate

if TYPE_CHECKING:
    from pbio_spark.tables.api import TableQuery


def rewrite_records(query: TableQuery, output: str) -> int:
    """Returns the number of rows."""
    from pbio_spark.tables.frames.lazy import LazyTable

    return _write(LazyTable(query), output)


def expand_glob(path: str) -> list[str]:
    """The files that a glob matches, as for records; any other path as it is. Raises PBIO_PATH_NOT_FOUND."""
    if not is_glob(path) or find_entry(*locate(for_reading(path))) is not None:
        return [path]
    from pbio_spark.options.options import Options
    from pbio_spark.tables.files.listing import list_files

    return [file.path for file in list_files([path], Options(recursive_file_lookup=True))]


def parquet_to_records(paths: Sequence[str], output: str, name: str | None) -> int:
    """The columns are those of all files and of their `k=v` folders. Returns the number of rows."""
    import pyarrow as pa
    import pyarrow.dataset as ds

    def open_all(schema: pa.Schema | None) -> Iterator[ds.Dataset]:
        for fs, path in map(locate, map(for_reading, paths)):
            with translated(path, fs):
                is_folder = (entry := find_entry(fs, path)) is not None and entry.kind == "folder"
                yield ds.dataset(path, schema, "parquet", None if is_local(fs) else fs, "hive" if is_folder else None)

    try:
        datasets = list(open_all(None))
        stored = [file.physical_schema for dataset in datasets for file in dataset.get_fragments()]
        schema = pa.unify_schemas([*stored, *(dataset.schema for dataset in datasets)], promote_options="permissive")
        schema = pa.schema(field.with_nullable(True) for field in schema)  # some files may lack a column
        partitioning = [name for name in schema.names if not any(name in own.names for own in stored)]
        with progress_bar() as bar:
            files = bar.track([file for dataset in open_all(schema) for file in dataset.get_fragments()])
            batches = (batch for file in files for batch in file.to_batches(schema))
            return _write(pa.RecordBatchReader.from_batches(schema, batches), output, partitioning, formatName=name)
    except pa.ArrowException as error:
        hint = "name sound Parquet files whose columns agree"
        raise PbioError("PBIO_BAD_VALUE", f"cannot read Parquet: {error}", file=", ".join(paths), hint=hint) from None


def _write(frame: Any, output: str, partitioning: Sequence[str] = (), **options: Any) -> int:
    """A file is replaced, as by any conversion. A folder must be new, since it may hold other records."""
    from pbio_spark.tables.frames.write import names_file, write_frame

    entry = find_entry(*locate(output))
    if names_file(output, entry):
        return write_frame(frame, output, "overwrite", options)
    if entry is not None:
        raise PbioError("PBIO_PATH_EXISTS", "the path already exists", file=output, hint="name a new folder")
    return write_frame(frame, output, "error", {**options, "partitionColumns": partitioning or None})

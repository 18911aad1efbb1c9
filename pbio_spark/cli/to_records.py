"""`pbio convert` from Parquet or records to records."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from typing import TYPE_CHECKING, Any

from morph.units import units_differ
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.cli.console import progress_bar, track
from pbio_spark.storage.errors import translated
from pbio_spark.storage.globs import is_glob
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import for_reading, is_local, locate

if TYPE_CHECKING:
    import pyarrow as pa

    from pbio_spark.tables.api import TableQuery


def rewrite_records(query: TableQuery, output: str) -> int:
    """Returns the number of rows."""
    from pbio_spark.tables.frames.lazy import LazyTable

    return _write(LazyTable(query), output)


def expand_glob(path: str) -> list[str]:
    """The files that a glob matches, as for records; any other path as it is. Raises PBIO_PATH_NOT_FOUND."""
    if not is_glob(path) or find_entry(*locate(for_reading(path))) is not None:
        return [path]
    from pbio_spark.tables.files.listing import list_files
    from pbio_spark.tables.options.options import Options

    return [file.path for file in list_files([path], Options(recursive_file_lookup=True))]


def parquet_to_records(paths: Sequence[str], output: str, name: str | None) -> int:
    """The columns are those of all files and of their `k=v` folders. Returns the number of rows."""
    import pyarrow as pa
    import pyarrow.dataset as ds

    from pbio_spark.cli.parquet_files import ParquetInput, check_folders, list_partition_columns

    def open_all() -> Iterator[ds.Dataset]:
        for fs, path in map(locate, map(for_reading, paths)):
            with translated(path, fs):
                is_folder = (entry := find_entry(fs, path)) is not None and entry.kind == "folder"
                yield ds.dataset(path, None, "parquet", None if is_local(fs) else fs, "hive" if is_folder else None)

    try:
        datasets = list(open_all())
        files = [ParquetInput(file) for dataset in datasets for file in dataset.get_fragments()]
        by_path = {file.path: file.schema for file in files}
        stored = list(by_path.values())
        schema = pa.unify_schemas([*stored, *map(list_partition_columns, datasets)], promote_options="permissive")
        schema = pa.schema(field.with_nullable(True) for field in schema)  # some files may lack a column
        schema = _unify_meanings(schema, by_path)
        check_folders(by_path, schema)
        partitioning = [name for name in schema.names if not any(name in own.names for own in stored)]
        with progress_bar() as bar:
            batches = (batch for file in track(bar, files) for batch in file.read(schema))
            return _write(pa.RecordBatchReader.from_batches(schema, batches), output, partitioning, formatName=name)
    except pa.ArrowException as error:
        hint = "name sound Parquet files whose columns agree"
        raise PbioError("PBIO_BAD_VALUE", f"cannot read Parquet: {error}", file=", ".join(paths), hint=hint) from None


def _unify_meanings(columns: pa.Schema, files: Mapping[str, pa.Schema]) -> pa.Schema:
    """The columns of some files, each with the first unit or version tag that a file gives it.

    Raises PBIO_CANNOT_MERGE if another file gives it another meaning.
    """
    import pyarrow as pa

    from pbio_spark.formats.arrow.metadata import schema_key, schema_to_units
    from pbio_spark.versioning.rows.tags import ColumnTags

    first_files: dict[bytes, str] = {}
    for path, schema in files.items():
        first_files.setdefault(schema_key(schema), path)
    paths = list(first_files.values())
    tags = {path: ColumnTags(files[path]) for path in paths}
    units = {path: dict(schema_to_units(files[path]).wanted) for path in paths}
    for first, second in combinations(paths, 2):
        for field, unit in units[second].items():
            if units_differ(units[first].get(field), unit):
                difference = f"is in {units[first][field]} in {first}, and in {unit} in this file"
                raise _cannot_merge(field, difference, second)
        conflict = tags[second].find_difference(tags[first])
        if conflict is not None and conflict.is_certain:
            difference = f"means {conflict.stored_as} in {first}, and {conflict.read_as} in this file"
            raise _cannot_merge(conflict.path, difference, second, conflict.tag.id.hex())

    def describe(column: pa.Field) -> pa.Field:
        stating = (path for path in paths if (column.name,) in tags[path].formats or (column.name,) in units[path])
        source = next(stating, None)
        return column if source is None else column.with_metadata(files[source].field(column.name).metadata)

    return pa.schema(map(describe, columns))


def _cannot_merge(field: Sequence[str], difference: str, file: str, version: str | None = None) -> PbioError:
    """Return the error for a file whose column differs from that of an earlier one. `version` is the ID in its tag."""
    hint = "export all files as one version, with --reader-format; or convert the files of each meaning by themselves"
    if version is not None:
        append = f'pbio.write(pyarrow.parquet.read_table(file), folder, mode="append", writeFormat="{version}")'
        hint += f"; or append each with its version, this one with {append}"
    return PbioError("PBIO_CANNOT_MERGE", f"the column {difference}", file=file, field=path_to_text(field), hint=hint)


def _write(frame: Any, output: str, partitioning: Sequence[str] = (), **options: Any) -> int:
    """A file is replaced, as by any conversion. A folder must be new, since it may hold other records."""
    from pbio_spark.tables.frames.write import names_file, write_frame

    entry = find_entry(*locate(output))
    if names_file(output, entry):
        return write_frame(frame, output, "overwrite", options)
    if entry is not None:
        raise PbioError("PBIO_PATH_EXISTS", "the path already exists", file=output, hint="name a new folder")
    return write_frame(frame, output, "error", {**options, "partitionColumns": partitioning or None})

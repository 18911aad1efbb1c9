"""Tables without Spark: files and channels as rows and Arrow, with the options of the Spark data source.

    read          rows, one by one
    read_batches  Arrow batches of one schema
    read_arrow    one Arrow table
    read_formats  the formats that files describe

These work like the data source: every version and machine becomes one schema, MaxMatch and E-code included. Options
have the same names and values as in Spark (docs/reference/options.md). A value may also be an object instead of text: a
number, a record type, a list, a dict.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Literal, TypeAlias, Unpack

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import check_keywords, check_storage_options
from pbio_spark.base.option_values import StrictValue
from pbio_spark.base.plugins import load_plugin
from pbio_spark.base.remedies import PYTHON_READS, hints_for
from pbio_spark.engine.pushdown.pruning import Pushdown, chosen
from pbio_spark.formats import Format
from pbio_spark.formats.history import with_histories
from pbio_spark.formats.spellings import RecordType
from pbio_spark.storage.locations import resolve_one_slash
from pbio_spark.storage.settings import with_storage_options
from pbio_spark.tables.base import FIRST_ROWS, IN_THREADS, Scan, Table
from pbio_spark.tables.column_notes import UntaggedTable
from pbio_spark.tables.files.indexing import paths_to_formats
from pbio_spark.tables.options.from_python import collect_options, options_of, options_to_strings
from pbio_spark.tables.options.options import Options, Scope
from pbio_spark.tables.options.parse import locations_of
from pbio_spark.tables.python_rows import batches_to_rows

if TYPE_CHECKING:
    from pbio_spark.tables.options.keywords import ReadOptions

Path: TypeAlias = "str | os.PathLike[str]"


def read(
    paths: Path | Sequence[Path],
    *,
    schema: pa.Schema | None = None,
    columns: Iterable[str] | None = None,
    predicate: str | None = None,
    formatName: str | Sequence[str] | Format | None = None,  # noqa: N803
    readerFormat: RecordType | Sequence[RecordType] | None = None,  # noqa: N803
    transforms: Sequence[Mapping[str, Any]] | Path | None = None,
    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] | None = None,
    strict: StrictValue | None = None,
    channel: str | None = None,
    cHeader: Path | Mapping[str, Any] | Sequence[Any] | None = None,  # noqa: N803
    storage_options: Mapping[str, Any] | None = None,
    **options: Unpack[ReadOptions],
) -> Iterator[dict[str, Any]]:
    """The records of files, one by one, as dicts of Python values.

    Args:
        paths: files, folders or globs, or several of them; or a channel space.
        schema: the wanted columns with their types, as with `.schema(...)` in Spark.
        columns: the names of the wanted columns, which keep their types; `a.b` is a part of a structure.
        predicate: the rows to read, as a condition in SQL: `"day = 3 AND load > 1"`.
        formatName: the names of the records to read, if there are several kinds.
        readerFormat: the version to read all records as: `"latest"`, `"oldest"`, `"name@2"`, or a type. By default
            the table has the fields of all versions.
        transforms: steps between versions that the data does not carry: `[{"changes": {"old": "new / 100"}}]`.
        mode: a bad record is an error (`FAILFAST`, the default), nulls (`PERMISSIVE`) or left out (`DROPMALFORMED`).
        strict: with False, a doubt is a warning, and not an error.
        channel: the channel to read, if the path is a channel space.
        cHeader: the text or the path of a C header, if the files hold raw structs; or a list of them, oldest first.
        storage_options: arguments for the file system of a URL, as in pandas.
        options: the other options of reading, such as `filter` and `onReject`; see docs/reference/options.md.

    Raises what `read_batches` raises; PBIO_BAD_VALUE for a date or a time outside the years 1 to 9999, which Python
    cannot represent. Under DROPMALFORMED such a record is left out, under PERMISSIVE its column is null; `read_arrow`
    keeps it.

    >>> import tempfile, pyarrow as pa, pbio_spark as pbio
    >>> path = tempfile.mkdtemp() + "/loads"
    >>> pbio.write(pa.table({"host": ["ada", "bob"], "load": [0.5, 2.0]}), path)
    >>> list(pbio.read(path, predicate="load > 1"))
    [{'host': 'bob', 'load': 2.0}]
    """
    given = collect_options(locals(), "paths")
    yield from batches_to_rows(lambda **more: read_batches(paths, **{**given, **more}), given)


def read_arrow(
    paths: Path | Sequence[Path],
    *,
    schema: pa.Schema | None = None,
    columns: Iterable[str] | None = None,
    predicate: str | None = None,
    formatName: str | Sequence[str] | Format | None = None,  # noqa: N803
    readerFormat: RecordType | Sequence[RecordType] | None = None,  # noqa: N803
    transforms: Sequence[Mapping[str, Any]] | Path | None = None,
    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] | None = None,
    strict: StrictValue | None = None,
    channel: str | None = None,
    cHeader: Path | Mapping[str, Any] | Sequence[Any] | None = None,  # noqa: N803
    storage_options: Mapping[str, Any] | None = None,
    **options: Unpack[ReadOptions],
) -> pa.Table:
    """The records of files as one Arrow table.

    Args:
        paths: files, folders or globs, or several of them; or a channel space.
        schema: the wanted columns with their types, as with `.schema(...)` in Spark.
        columns: the names of the wanted columns, which keep their types; `a.b` is a part of a structure.
        predicate: the rows to read, as a condition in SQL: `"day = 3 AND load > 1"`.
        formatName: the names of the records to read, if there are several kinds.
        readerFormat: the version to read all records as: `"latest"`, `"oldest"`, `"name@2"`, or a type. By default
            the table has the fields of all versions.
        transforms: steps between versions that the data does not carry: `[{"changes": {"old": "new / 100"}}]`.
        mode: a bad record is an error (`FAILFAST`, the default), nulls (`PERMISSIVE`) or left out (`DROPMALFORMED`).
        strict: with False, a doubt is a warning, and not an error.
        channel: the channel to read, if the path is a channel space.
        cHeader: the text or the path of a C header, if the files hold raw structs; or a list of them, oldest first.
        storage_options: arguments for the file system of a URL, as in pandas.
        options: the other options of reading, such as `filter` and `onReject`; see docs/reference/options.md.

    Raises what `read_batches` raises.

    >>> import tempfile, pyarrow as pa, pbio_spark as pbio
    >>> path = tempfile.mkdtemp() + "/loads"
    >>> pbio.write(pa.table({"host": ["ada", "bob"], "load": [0.5, 2.0]}), path)
    >>> pbio.read_arrow(path, columns=["host"]).to_pydict()
    {'host': ['ada', 'bob']}
    """
    return read_batches(paths, **collect_options(locals(), "paths")).read_all()


def read_batches(
    paths: Path | Sequence[Path],
    *,
    schema: pa.Schema | None = None,
    columns: Iterable[str] | None = None,
    predicate: str | None = None,
    formatName: str | Sequence[str] | Format | None = None,  # noqa: N803
    readerFormat: RecordType | Sequence[RecordType] | None = None,  # noqa: N803
    transforms: Sequence[Mapping[str, Any]] | Path | None = None,
    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] | None = None,
    strict: StrictValue | None = None,
    channel: str | None = None,
    cHeader: Path | Mapping[str, Any] | Sequence[Any] | None = None,  # noqa: N803
    storage_options: Mapping[str, Any] | None = None,
    **options: Unpack[ReadOptions],
) -> pa.RecordBatchReader:
    """The records of files as Arrow batches of one schema. Each core reads up to 32 MB ahead.

    Args:
        paths: files, folders or globs, or several of them; or a channel space.
        schema: the wanted columns with their types, as with `.schema(...)` in Spark.
        columns: the names of the wanted columns, which keep their types; `a.b` is a part of a structure.
        predicate: the rows to read, as a condition in SQL: `"day = 3 AND load > 1"`.
        formatName: the names of the records to read, if there are several kinds.
        readerFormat: the version to read all records as: `"latest"`, `"oldest"`, `"name@2"`, or a type. By default
            the table has the fields of all versions.
        transforms: steps between versions that the data does not carry: `[{"changes": {"old": "new / 100"}}]`.
        mode: a bad record is an error (`FAILFAST`, the default), nulls (`PERMISSIVE`) or left out (`DROPMALFORMED`).
        strict: with False, a doubt is a warning, and not an error.
        channel: the channel to read, if the path is a channel space.
        cHeader: the text or the path of a C header, if the files hold raw structs; or a list of them, oldest first.
        storage_options: arguments for the file system of a URL, as in pandas.
        options: the other options of reading, such as `filter` and `onReject`; see docs/reference/options.md.

    Raises:
        PbioError: PBIO_UNKNOWN_OPTION, PBIO_BAD_OPTION, PBIO_UNKNOWN_COLUMN, PBIO_PATH_NOT_FOUND, PBIO_SEVERAL_FORMATS,
            PBIO_UNFILLED and the other planning errors at once; errors of records when their batch is read.

    >>> import tempfile, pyarrow as pa, pbio_spark as pbio
    >>> path = tempfile.mkdtemp() + "/loads"
    >>> pbio.write(pa.table({"host": ["ada", "bob"], "load": [0.5, 2.0]}), path)
    >>> sum(batch.num_rows for batch in pbio.read_batches(path))
    2
    """
    locations, parsed = parse_read(paths, collect_options(locals(), "paths", "schema", "columns"))
    return query_table(open_table(locations, parsed), schema, columns).scan().to_reader()


def open_table(paths: Sequence[str], options: Options) -> Table:
    """The channels that options name, or else the files at the paths. Nothing is read yet."""
    from pbio_spark.tables.files.table import FileTable  # which writes do not need

    make_table = load_plugin("ChannelTable") if options.reads_channels else FileTable
    table: Table = make_table(paths, options)
    if options.column_notes == "all":
        return table
    return UntaggedTable(table, has_units_in_comments=options.column_notes == "comment")


def parse_read(paths: Path | Sequence[Path], options: Mapping[str, Any]) -> tuple[Sequence[str], Options]:
    """Python values as the arguments of `open_table`. Raises PBIO_BAD_PATH, PBIO_UNKNOWN_OPTION, PBIO_BAD_OPTION."""
    listed = listed_paths(paths)
    parsed = options_of(options, Scope.READ, ("schema", "columns"), listed[0])
    return locations_of(listed, options_to_strings(options)), parsed


@dataclass(frozen=True, slots=True)
class TableQuery:
    """A table with all its columns, and those that are wanted."""

    table: Table
    schema: pa.Schema
    columns: pa.Schema
    is_projection: bool

    def scan(self, pushdown: Pushdown | None = None, parallelism: int = IN_THREADS) -> Scan:
        """Plan a read in this process. `parallelism` is one of `IN_PROCESS`."""
        wanted = pushdown or Pushdown(self.columns)
        with hints_for(PYTHON_READS):
            scan = self.table.scan(self.schema, wanted, is_projection=self.is_projection, parallelism=parallelism)
        return replace(scan, is_limited=parallelism == FIRST_ROWS)


def query_table(table: Table, schema: pa.Schema | None = None, columns: Iterable[str] | None = None) -> TableQuery:
    """A table as `schema`, or as the inferred columns that `columns` or its options choose.

    Raises PBIO_BAD_OPTION, PBIO_UNKNOWN_COLUMN, and what the table raises.
    """
    if columns is not None and table.chosen_columns:
        raise PbioError("PBIO_BAD_OPTION", "the option columns is given twice", hint="leave one of them out")
    names = (table.chosen_columns or None) if columns is None else _names(columns)
    if schema is not None and names is not None:
        raise PbioError("PBIO_BAD_OPTION", "schema and columns exclude each other", hint="give one of them")
    if schema is not None and not isinstance(schema, pa.Schema):
        reason = f"schema is a {type(schema).__name__}, not a pyarrow.Schema"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="name the columns alone with columns=[...]")
    table.chosen_columns = names or ()
    with hints_for(PYTHON_READS):
        whole = table.schema() if schema is None else schema
    return TableQuery(table, whole, whole if names is None else chosen(whole, names), schema is not None)


@check_keywords
def read_formats(
    paths: Path | Sequence[Path], *, storage_options: Mapping[str, Any] | None = None, **fsspec_options: Any
) -> list[Format]:
    """The formats that files describe, in the order of their appearance, each with its `history` among them.

    Args:
        paths: files, folders or globs, or several of them.
        storage_options: arguments for the file system of a URL, as in pandas.
        fsspec_options: such arguments as keywords, by their names in fsspec or as `storage.*`.

    Raises PBIO_PATH_NOT_FOUND, PBIO_NOT_FFS, PBIO_BAD_OPTION.

    >>> import tempfile, pyarrow as pa, pbio_spark as pbio
    >>> path = tempfile.mkdtemp() + "/loads"
    >>> pbio.write(pa.table({"host": ["ada", "bob"], "load": [0.5, 2.0]}), path)
    >>> [field.name for field in pbio.read_formats(path)[0].record.fields]
    ['host', 'load']
    """
    listed = listed_paths(paths)
    check_storage_options(fsspec_options, is_local=not any("://" in resolve_one_slash(path) for path in listed))
    locations = [with_storage_options(path, storage_options, fsspec_options) for path in listed]
    return list(with_histories(paths_to_formats(locations)))


def _kind(value: object) -> str:
    return type(value).__name__


def listed_paths(paths: Path | Sequence[Path]) -> tuple[str, ...]:
    """One path or several, as text. Raises PBIO_BAD_PATH, PBIO_NO_PATH."""
    given: list[Any] = [paths]
    if isinstance(paths, Iterable) and not isinstance(paths, str | bytes | os.PathLike) and not hasattr(paths, "read"):
        given = list(paths)
    for path in given:
        if not isinstance(path, str | os.PathLike):
            hint = "give the path of the file: file.name" if hasattr(path, "read") else "give a str or a Path"
            raise PbioError("PBIO_BAD_PATH", f"a path cannot be of type {type(path).__name__}", hint=hint)
    if not given:
        raise PbioError("PBIO_NO_PATH", "no path was given", hint="name a file or a folder")
    return tuple(os.fspath(path) for path in given)


def _names(columns: Iterable[str]) -> list[str]:
    if isinstance(columns, str):
        listed = columns if columns.startswith("[") else [name.strip() for name in columns.split(",")]
        raise PbioError("PBIO_BAD_OPTION", "columns is a string", hint=f"give a list: {listed}")
    if not isinstance(columns, Iterable):
        raise PbioError("PBIO_BAD_OPTION", f"columns cannot be a {_kind(columns)}", hint="give a list of names")
    return list(map(str, columns))

"""`pbio convert`: records into a file of another kind, and JSON lines, Parquet and records into records."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, cast

import typer

from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import hints_for, without_options
from pbio_spark.cli.console import Files, TypeText, expand, printable, printable_path, progress_bar, said_type, track
from pbio_spark.cli.formats import Depth, Name
from pbio_spark.cli.matching import formats_beside, one_format
from pbio_spark.cli.outputs import local_output
from pbio_spark.cli.query import (
    SkipBad,
    TableFlags,
    flags_of,
    open_input,
    query_files,
    with_name,
    with_query,
)
from pbio_spark.cli.tables import FileKind, table_writer, target_of
from pbio_spark.cli.to_records import expand_glob, parquet_to_records, rewrite_records
from pbio_spark.storage.codecs import without_codec_suffix
from pbio_spark.wire.writer import open_items

if TYPE_CHECKING:
    from ecode.types import Record
    from pbio_spark.formats import Format
    from pbio_spark.formats.body.opt_info import Nulls
    from pbio_spark.tables.api import TableQuery
    from pbio_spark.tables.files.planning import FileScan


class NullsWay(StrEnum):
    """How a type derived from JSON marks nulls."""

    POINTER = "pointer"
    MASK = "mask"


_MAY_BE_NULL = (
    "--nulls mask keeps all nulls, --nulls pointer so that readers in C see them too; --null-value says what they "
    "become instead"
)
_POINTERS = (
    "a type has nulls if it is a pointer, such as '*date', '*double' or '*(string[])' in --type; --null-value says "
    "what nulls become instead"
)
_OF_ALL = without_options(
    "formatName", "columns", "predicate", "readerFormat", elsewhere="with --name in place of --all"
)

NullsOption = Annotated[
    NullsWay | None,
    typer.Option(
        "--nulls", help="How to store nulls of the JSON, so that reading gives nulls; in --type, '*int' has them."
    ),
]
LikeFile = Annotated[
    str | None, typer.Option("--like", metavar="FILE", help="A file of that type: FILE, FILE#NAME or FILE#ID.")
]
ToKind = Annotated[
    FileKind | None, typer.Option("--to", help="The kind of file; by default that of the suffix, or else Parquet.")
]
NullValueText = Annotated[
    str | None,
    typer.Option("--null-value", metavar="VALUE", help='The value of nulls: a number, or {"column": value}.'),
]
OutputPath = Annotated[
    str,
    typer.Option("--output", "-o", metavar="PATH", help="The file to write; with --to pbio, FOLDER/ is a new folder."),
]
GuardFormulas = Annotated[
    bool | None,
    typer.Option(
        "--guard-formulas/--no-guard-formulas",
        help="In CSV, put ' before text that a spreadsheet would run, or write it as it is; by default it is an error.",
    ),
]
UnsignedLongAs = Annotated[
    str | None,
    typer.Option(
        "--unsigned-long-as",
        metavar="KIND",
        help="What a uint64 of the records becomes: decimal, which is the default, long, unsigned or binary.",
    ),
]
AllNames = Annotated[
    bool,
    typer.Option("--all", help="Write a Parquet table for each record name as PATH/NAME, with a column file_path."),
]


@with_query()
def convert(
    files: Files,
    output: OutputPath,
    to: ToKind = None,
    name: Name = None,
    depth: Depth = -1,
    type_: TypeText = None,
    like: LikeFile = None,
    nulls: NullsOption = None,
    null_value: NullValueText = None,
    guard_formulas: GuardFormulas = None,
    skip_bad: SkipBad = False,
    all_names: AllNames = False,
    unsigned_long_as: UnsignedLongAs = None,
    *,
    query: TableFlags,
) -> None:
    """Write the records of all files, of any version and machine, into one file; whole or not at all.

    The suffix of PATH selects the kind: .parquet, .csv, .jsonl (or .json, .ndjson), .arrow; or for records .ffs or
    .pbio, with .zst, .lz4, .gz or .bz2 after that to compress them. Records can also be made of Parquet files, and of
    JSON lines, whose type comes from --type, from --like, or from the lines.

    Records that are read as one version keep its history. A folder keeps the partition columns of its input, with
    their types. The flags that select rows and columns are only for an input of records.
    CSV gets a column for each member of a structure, and for each element of an array of a fixed size: at.x, gyro[0].

    With --type, the type itself says what may be null: pointers, such as "*date", "*double" and "*(string[])", and
    strings. --nulls is for a type that comes from the lines.

    \b
    Examples:
      pbio convert readings.ffs -o readings.parquet
      pbio convert readings.ffs -o readings.jsonl
      pbio convert readings.ffs --reader-format latest --to pbio -o latest/
      pbio convert readings.ffs --all -o tables/
      pbio convert readings.jsonl -o again.ffs
      pbio convert small.jsonl -o small.ffs --type '{"small": {"n": "int", "at": "timestamp"}}'
    """
    kind = target_of(output, to or (FileKind.PARQUET if all_names else None))
    if guard_formulas is not None and kind is not FileKind.CSV:
        raise typer.BadParameter(f"--{'' if guard_formulas else 'no-'}guard-formulas is for CSV")
    matches = [match for path in files for match in expand_glob(path)]
    source = _find_source(paths := matches if query else list(expand(matches)), kind, output)
    _check_flags(source, query, unsigned_long_as, type_, like, nulls, null_value)
    options: dict[str, Any] = {"recursiveFieldMaxDepth": depth, "unsignedLongAs": unsigned_long_as}
    if all_names:
        rows, what = _convert_all(files, output, kind, with_name(query, name), skip_bad, options)
    elif source is FileKind.JSONL:
        form = _record_type(paths, target := _local_file(output), type_, like, nulls)
        rows = _to_records(paths, target, form, null_value, is_inferred=type_ is None and like is None)
        what = form.name
    elif source is FileKind.PARQUET:
        rows, what = parquet_to_records(matches, output, name), name or "record"
    else:
        options |= {"formatName": name and [name], "maxBatchBytes": 2 << 20}
        rows, what = _convert_records(files, output, kind, query, skip_bad, guard_formulas, options)
    print(f"{printable_path(output)}: {rows} rows of {printable(what)}")


def _convert_records(
    files: list[str],
    output: str,
    kind: FileKind,
    query: TableFlags,
    skip_bad: bool,
    guard_formulas: bool | None,
    options: dict[str, Any],
) -> tuple[int, str]:
    """Returns the number of rows, and in words what they are."""
    if kind is FileKind.PBIO:
        with query_files(files, query, skip_bad, **options) as table:
            return rewrite_records(table, output), "the query" if query else _name_records(table)
    with _whole(_local_file(output)) as partial, query_files(files, query, skip_bad, **options) as table:
        return _write(table, partial, kind, guard_formulas), "the query" if query else _name_records(table)


def _name_records(query: TableQuery) -> str:
    """The names of the records in the files, without planning a second read, which would repeat its warnings."""
    formats = cast("FileScan", query.table.snapshot).formats
    return ", ".join(dict.fromkeys(form.name for form in formats))


def _list_types(query: TableQuery) -> list[Record]:
    """The record types from which the columns come: the reader's, or else those in the files."""
    from pbio_spark.engine.reading.planner import ReadPlanner
    from pbio_spark.engine.reading.request import ReadRequest
    from pbio_spark.tables.query.request import options_to_catalogue

    files = cast("FileScan", query.table.snapshot)
    options = files.options
    if not options.reader_format:
        return [format_.record for format_ in files.formats]
    request = ReadRequest(reader_types=options.reader_format, transforms=options.transforms)
    planner = ReadPlanner(request, options_to_catalogue(options, files.described))
    return [wanted.record for wanted in planner.find_types(files.formats)]


def _check_flags(source: FileKind, query: TableFlags, unsigned_long_as: str | None, *of_json: object) -> None:
    if source is not FileKind.PBIO and unsigned_long_as is not None:
        raise typer.BadParameter("--unsigned-long-as: only for reading records")
    if source is not FileKind.PBIO and query:
        raise typer.BadParameter(f"{flags_of(query)}: only for reading records")
    if source is not FileKind.JSONL and any(said is not None for said in of_json):
        raise typer.BadParameter("--type, --like, --nulls and --null-value need JSON lines")


def _convert_all(
    files: list[str], output: str, kind: FileKind, query: TableFlags, skip_bad: bool, options: dict[str, Any]
) -> tuple[int, str]:
    """Returns the number of rows, and that of tables in words."""
    from pbio_spark.cli.to_tables import write_tables

    if kind is not FileKind.PARQUET or query.keys() & {"format_name", "columns", "predicate", "reader_format"}:
        raise typer.BadParameter("--all writes Parquet, without --name, --columns, --predicate and --reader-format")
    with open_input(files, query, skip_bad, options, reads_all=True) as given, hints_for(_OF_ALL):
        tables = write_tables(*given, Path(local_output(output)), skip_bad=skip_bad)
    return tables.total(), f"{len(tables)} table{'s' * (len(tables) != 1)}"


@contextmanager
def _whole(target: str) -> Iterator[str]:
    """The path of a file that becomes the target when it is complete."""
    partial = f"{target}.partial"
    try:
        yield partial
        os.replace(partial, target)
    finally:
        with suppress(FileNotFoundError):
            os.unlink(partial)


def _local_file(output: str) -> str:
    """The path of a file on the local disk. Raises PBIO_BAD_PATH for a folder and for other file systems."""
    if os.path.isdir(target := local_output(output)) or output.endswith("/"):
        hint = "name a file in it, such as " + os.path.join(output, "records.parquet")
        raise PbioError("PBIO_BAD_PATH", "the output is a folder, but must be a file", file=output, hint=hint)
    return target


def _is_parquet(path: str) -> bool:
    return path.lower().endswith(".parquet")


def _find_source(paths: Sequence[str], kind: FileKind, output: str) -> FileKind:
    """The kind of the input, by its names. Raises PBIO_BAD_OPTION unless it is one, and one side is records.

    Raises PBIO_DELETED_ROWS for Parquet files that a Delta or Iceberg table has changed.
    """
    from pbio_spark.cli.from_json import is_lines

    def kind_of(path: str) -> FileKind:
        if is_lines(path) or (path == "-" and kind is FileKind.PBIO):
            return FileKind.JSONL
        return FileKind.PARQUET if _is_parquet(path) else FileKind.PBIO

    if parquet_files := list(filter(_is_parquet, paths)):
        from pbio_spark.cli.lakehouse import check_table_files

        check_table_files(parquet_files)  # first, since a table's folder may have files of other kinds
    source, *others = set(map(kind_of, paths)) or [FileKind.PBIO]
    if others or FileKind.PBIO not in (source, kind):
        raise PbioError(
            "PBIO_BAD_OPTION",
            "Parquet and JSON lines convert to records, and records convert to any kind of file",
            file=output,
            hint="name files of one kind, such as the folder `data` of an Iceberg table, and for .jsonl or .parquet an "
            "output in .ffs; of any other file, pyarrow makes a table, which pbio.write takes",
        )
    return source


def _write(table: TableQuery, partial: str, kind: FileKind, guards: bool | None) -> int:
    """Write a table. Returns the number of its rows."""
    scan = table.scan()
    types = _list_types(table) if kind is FileKind.CSV else ()
    rows = 0
    with progress_bar() as bar, table_writer(partial, kind, scan.schema, guards=guards, types=types) as writer:
        task = bar.add_task("", total=len(scan.tasks))
        for batch in scan.to_reader(lambda tasks: track(bar, tasks, task=task)):
            writer.write_batch(batch)
            rows += batch.num_rows
            bar.update(task, description=f"{rows:,} rows")
    return rows


def _to_records(paths: Sequence[str], target: str, form: Format, null_value: str | None, *, is_inferred: bool) -> int:
    """Write JSON lines as records. Returns their number."""
    from pbio_spark.cli.from_json import lines_of, lines_to_records
    from pbio_spark.engine.columns import null_replacement

    try:
        value = None if null_value is None else null_replacement(null_value)
    except ValueError:
        raise typer.BadParameter(f"--null-value is {null_replacement.__doc__}") from None
    rows = 0
    try:
        with open_items(target, is_hidden=True, checksums=True) as file:
            file.describe(form)
            for batch, items in lines_to_records(lines_of(paths), form, value):
                file.check_room()
                file.add(form, memoryview(items.buffer))
                rows += batch.num_rows
        return rows
    except PbioError as error:
        if error.code == "PBIO_CANNOT_BE_NULL":
            error.hint = _MAY_BE_NULL if is_inferred else _POINTERS
        raise


def _record_type(
    paths: Sequence[str], target: str, type_: str | None, like: str | None, nulls: NullsWay | None
) -> Format:
    """The format for JSON lines."""
    from pbio_spark.cli.from_json import lines_of
    from pbio_spark.engine.values.inference import infer_columns
    from pbio_spark.formats.arrow.written import columns_to_record
    from pbio_spark.formats.layout import record_to_format
    from pbio_spark.versioning.known import KnownVersions

    if type_ is not None and like is not None:
        raise typer.BadParameter("use only one of --type and --like")
    if nulls is not None and (type_ is not None or like is not None):
        raise typer.BadParameter(
            "--nulls cannot be used with --type or --like, which say what may be null: in --type a pointer, such as "
            "'*date', '*double' or '*(string[])'"
        )
    if type_ is None and like is None:
        schema = infer_columns(lines_of(paths))
        stem = os.path.splitext(os.path.basename(without_codec_suffix(target)))[0]
        way: Nulls = "none" if nulls is None else "mask" if nulls is NullsWay.MASK else "pointer"
        try:
            return record_to_format(columns_to_record(schema, stem, way))
        except PbioError as error:
            raise error.at(file=", ".join(paths)) from None
    if like is not None:
        return KnownVersions(formats_beside(like)).with_ancestors(one_format(like))
    return record_to_format(said_type(type_ or ""))

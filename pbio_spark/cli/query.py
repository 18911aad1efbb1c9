"""The flags with which a command reads its files as one table: options of the data source, under their names."""

from __future__ import annotations

import inspect
import json
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import wraps
from shutil import copyfileobj
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

import typer

from pbio_spark.base.errors import PbioError
from pbio_spark.cli.console import expand, opened, said_text

if TYPE_CHECKING:
    from pbio_spark.tables.api import TableQuery
    from pbio_spark.tables.base import Scan

TableFlags: TypeAlias = dict[str, str]
"""The flags that were given, by the names of their options; empty if files are not read as a table."""

SkipBad = Annotated[
    bool, typer.Option("--skip-bad", help="Continue after bad records and corruption; report them on standard error.")
]
TableName = Annotated[
    str | None, typer.Option("--name", metavar="NAME", help="Only the table of formats of this name.")
]

_FLAGS = {
    "columns": ("A,B", "Only these columns of the table that Spark would read."),
    "predicate": ("SQL", "Only the rows of that table that meet it: 'day = 3 AND load > 1'."),
    "c_header": ("HEADER", "The files hold raw records of a struct in this C header; or JSON of several, or @FILE."),
    "c_struct": ("NAME", "The struct in the header; with --c-tag, JSON of tags and structs, or @FILE."),
    "c_frame": ("NAME", "The struct with which every record begins."),
    "c_sync": ("EXPR", "The condition that each frame meets."),
    "c_length": ("EXPR", "The bytes of a record, by its frame."),
    "c_tag": ("EXPR", "The kind of a record, by its frame."),
    "c_checksum": ("NAME|JSON", "The checksum of each record, or @FILE."),
    "c_trailer": ("BYTES", "The bytes at the end of a record that no array takes."),
    "c_short_records": ("fail|null|zero", "What becomes of the members that a short record lacks."),
    "c_file_header": ("NAME", "The struct at the start of each file."),
    "record_count": ("EXPR", "The number of raw records in each file."),
    "machine": ("NAME", "The machine that wrote the raw records."),
    "skip_bytes": ("BYTES", "The bytes before the first raw record of each file."),
    "c_include_path": ("A,B", "The folders that #include searches."),
    "c_defines": ("A,B=1", "Macros for the header, as the compiler's -D takes them."),
    "c_union_members": ("A,B", "The members of unions to read."),
    "c_skip_fields": ("A,B", "The members of the struct to leave out."),
    "c_enums_as": ("name|number", "What enums become."),
    "truncated_tail": ("error|ignore", "What happens to a torn last record of a file of the table."),
    "checksums": ("true|false", "Whether the files of the table are compared with their checksums."),
    "accept_doubts": ("lengths", "The doubts about the files that do not stop the command."),
    "encoding": ("NAME", "The encoding of the strings in the table: a codec of Python, or binary."),
    "reader_format": ("TYPE", "The record type that all versions in the table become."),
    "transforms": ("JSON", "The transforms between versions, or @FILE."),
}
_MAY_BE_FILES = ("c_header", "c_struct", "c_checksum", "reader_format", "transforms")


_OF_TYPES = ("c_struct", "machine", "c_include_path", "c_defines", "c_union_members", "c_skip_fields", "c_enums_as")
OF_TABLES = tuple(name for name in _FLAGS if name not in _OF_TYPES)
"""The flags that a command lacks if it takes headers as types, and reads no records."""


def with_query(*without: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Gives a command the flags, apart from some, in place of its parameter `query`."""
    flags = {
        name: Annotated[str | None, typer.Option(_flag(name), metavar=metavar, help=doc)]
        for name, (metavar, doc) in _FLAGS.items()
        if name not in without
    }

    def decorate(command: Callable[..., None]) -> Callable[..., None]:
        @wraps(command)
        def run(**given: Any) -> None:
            query = {name: value for name in flags if (value := given.pop(name)) is not None}
            command(**given, query=query)

        own = [one for one in inspect.signature(command, eval_str=True).parameters.values() if one.name != "query"]
        keyword = inspect.Parameter.KEYWORD_ONLY
        own += [inspect.Parameter(name, keyword, default=None, annotation=flag) for name, flag in flags.items()]
        run.__signature__ = inspect.Signature(own)  # type: ignore[attr-defined]
        run.__annotations__ = {one.name: one.annotation for one in own}
        return run

    return decorate


def with_name(query: TableFlags, name: str | None) -> TableFlags:
    """The flags with that of `TableName`."""
    return query if name is None else {**query, "format_name": json.dumps([name])}


def flags_of(query: TableFlags) -> str:
    """The flags in words, for errors."""
    return " and ".join(map(_flag, query))


def flags_to_options(query: TableFlags) -> dict[str, str]:
    """The options that flags stand for, with the text of each @FILE. Raises OSError, PBIO_BAD_OPTION."""
    from pbio_spark.tables.options.options import option_name

    return {option_name(name): said_text(text) if name in _MAY_BE_FILES else text for name, text in query.items()}


def _flag(name: str) -> str:
    return "--" + name.removeprefix("format_").replace("_", "-")


@contextmanager
def scan_files(files: list[str], query: TableFlags, skip_bad: bool = False, **options: Any) -> Iterator[Scan]:
    """Plan a read of `query_files`."""
    with query_files(files, query, skip_bad, **options) as table:
        yield table.scan()


@contextmanager
def query_files(files: list[str], query: TableFlags, skip_bad: bool = False, **options: Any) -> Iterator[TableQuery]:
    """Files as one table, with the columns of `k=v` folders. Raises what `query_table` raises.

    Without flags, a command reads all that it is given.
    """
    from pbio_spark.tables.api import open_table, parse_read, query_table
    from pbio_spark.tables.options.values import names

    with open_input(files, query, skip_bad, options, reads_all=not query) as (paths, given):
        try:
            chosen = names(given.pop("columns")) if "columns" in given else None
        except ValueError:
            raise typer.BadParameter(f"--columns is {names.__doc__}") from None
        yield query_table(open_table(*parse_read(paths, given)), columns=chosen)


@contextmanager
def open_input(
    files: list[str], query: TableFlags, skip_bad: bool, options: dict[str, Any], *, reads_all: bool
) -> Iterator[tuple[list[str], dict[str, Any]]]:
    """The paths and the options of a read; with `reads_all`, of every file below a folder to its end."""
    if query and "-" in files:
        raise typer.BadParameter(f"with {flags_of(query)}, name files, not standard input")
    options = options | flags_to_options(query) | ({"mode": "DROPMALFORMED", "resync": True} if skip_bad else {})
    with TemporaryDirectory() if "-" in files else nullcontext("") as folder:
        paths = [_save_input(folder) if path == "-" else path for path in files]
        if reads_all:
            options |= {"scanLimit": 1 << 60, "recursiveFileLookup": not _lists_every_file(paths)}
        try:
            yield paths, options
        except PbioError as error:
            if error.code == "PBIO_SEVERAL_FORMATS" and not options.get("formatName") and "format_name" not in query:
                error.hint = "choose one with --name"
            if folder and error.file is not None:
                error.file = error.file.removeprefix(f"{folder}/")
            raise


def _save_input(folder: str) -> str:
    """Copy standard input to a file, since a table has paths."""
    path = os.path.join(folder, "standard input")
    with opened("-") as source, open(path, "wb") as file:
        copyfileobj(source, file)
    return path


def _lists_every_file(paths: list[str]) -> bool:
    """Whether a table of some paths has every file below them: all their folders are `k=v` folders of one layout."""
    from pbio_spark.tables.files.listing import list_files
    from pbio_spark.tables.options.options import Options

    below = set(expand(paths))
    try:
        return len(list_files(paths, Options(recursive_file_lookup=False))) >= len(below)
    except PbioError:
        return False

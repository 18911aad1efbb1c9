"""The flags with which a command reads its files as one table: options of the data source, under their names."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import wraps
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

import typer

from pbio_spark.cli.console import said_text

if TYPE_CHECKING:
    import pyarrow as pa

TableFlags: TypeAlias = dict[str, str]
"""The flags that were given, by the names of their options; empty if files are not read as a table."""

_FLAGS = {
    "columns": ("A,B", "Only these columns of the table that Spark would read."),
    "predicate": ("SQL", "Only the rows of that table that meet it: 'day = 3 AND load > 1'."),
    "c_header": ("HEADER", "The files hold raw records of a struct in this C header; or JSON of patterns, or @FILE."),
    "c_struct": ("NAME", "The struct in the header."),
    "machine": ("NAME", "The machine that wrote the raw records."),
    "skip_bytes": ("BYTES", "The bytes before the first raw record of each file."),
    "c_include_path": ("A,B", "The folders that #include reads."),
    "c_defines": ("A,B=1", "Macros for the header, as the compiler's -D takes them."),
    "c_union_members": ("A,B", "The members of unions to read."),
    "c_skip_fields": ("A,B", "The members of the struct to leave out."),
    "c_enums_as": ("name|number", "What enums become."),
    "truncated_tail": ("error|ignore", "What happens to a torn last record of a file of the table."),
    "reader_format": ("TYPE", "The record type that all versions in the table become."),
    "transforms": ("JSON", "The transforms between versions, or @FILE."),
}
_MAY_BE_FILES = ("c_header", "reader_format", "transforms")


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


def flags_of(query: TableFlags) -> str:
    """The flags in words, for errors."""
    return " and ".join(map(_flag, query))


def _flag(name: str) -> str:
    return "--" + name.replace("_", "-")


def queried(files: list[str], query: TableFlags, **options: Any) -> pa.RecordBatchReader:
    """The table of files, with the columns of `k=v` folders. Raises what `read_batches` raises."""
    from pbio_spark.options.options import option_name
    from pbio_spark.options.values import names
    from pbio_spark.tables.api import read_batches

    if "-" in files:
        raise typer.BadParameter(f"with {flags_of(query)}, name files, not standard input")
    options |= {option_name(name): said_text(said) if name in _MAY_BE_FILES else said for name, said in query.items()}
    try:
        chosen = names(options.pop("columns")) if "columns" in options else None
    except ValueError:
        raise typer.BadParameter(f"--columns is {names.__doc__}") from None
    return read_batches(files, columns=chosen, **options)

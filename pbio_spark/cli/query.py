"""The flags `--columns` and `--predicate`, with which a command reads its files as one table."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, TypeAlias

import typer

if TYPE_CHECKING:
    import pyarrow as pa

ColumnsFlag: TypeAlias = Annotated[
    str | None,
    typer.Option("--columns", metavar="A,B", help="Only these columns of the table that Spark would read."),
]
PredicateFlag: TypeAlias = Annotated[
    str | None,
    typer.Option(
        "--predicate", metavar="SQL", help="Only the rows of that table that meet it: 'day = 3 AND load > 1'."
    ),
]


def queried(files: list[str], columns: str | None, predicate: str | None, **options: object) -> pa.RecordBatchReader:
    """The table of files, with the columns of `k=v` folders. Raises what `read_batches` raises."""
    from pbio_spark.options.values import names
    from pbio_spark.tables import read_batches

    if "-" in files:
        raise typer.BadParameter("--columns and --predicate need files, not standard input")
    try:
        chosen = None if columns is None else names(columns)
    except ValueError:
        raise typer.BadParameter(f"--columns is {names.__doc__}") from None
    return read_batches(files, columns=chosen, predicate=predicate, **options)

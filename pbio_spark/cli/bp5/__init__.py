"""`pbio bp5`: look into ADIOS2's BP5 folders, without ADIOS2."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from itertools import chain, islice
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

import typer

from ecode.support.remedies import recall_hint
from pbio_spark.cli.console import assignments, printable, printable_path, progress_bar, report, table, track

if TYPE_CHECKING:
    import pyarrow as pa

    from pbio_spark.connectors.bp5.table.options import Bp5Options

app = typer.Typer(help="Look into BP5 folders, as ADIOS2 writes them.", no_args_is_help=True, rich_markup_mode=None)

Folders: TypeAlias = Annotated[list[str], typer.Argument(metavar="FOLDER...", help="BP5 folders, or folders of them.")]
Variables: TypeAlias = Annotated[
    str | None, typer.Option("--variables", "-v", metavar="NAMES", help="Only these, with commas between.")
]
Species: TypeAlias = Annotated[
    str | None, typer.Option("--species", metavar="NAME", help="A row for each particle of an openPMD series.")
]
Mesh: TypeAlias = Annotated[
    str | None, typer.Option("--mesh", metavar="NAMES", help="A row for each cell of an openPMD series.")
]
Settings: TypeAlias = Annotated[
    list[str] | None,
    typer.Option("--option", "-o", metavar="NAME=VALUE", help="An option of the data source; may be repeated."),
]


def _options(settings: list[str] | None, **given: str | None) -> Bp5Options:
    from pbio_spark.connectors.bp5.table.options import parse_bp5_options
    from pbio_spark.tables.options.options import Scope

    options = {name: value for name, value in given.items() if value is not None}
    options |= assignments(settings or [], "mode=PERMISSIVE")
    return parse_bp5_options({"recursiveFileLookup": "true", **options}, Scope.READ)


def _batches(folders: list[str], options: Bp5Options) -> Iterator[pa.RecordBatch]:
    from pbio_spark.connectors.bp5.table.table import Bp5Table
    from pbio_spark.tables.api import query_table

    scan = query_table(Bp5Table(folders, options, folds_case=False)).scan()
    with progress_bar() as bar:
        yield from scan.to_reader(lambda tasks: track(bar, tasks, "reading"))


@app.command()
def ls(
    folders: Folders, attributes: Annotated[bool, typer.Option("--attributes", "-a")] = False, option: Settings = None
) -> None:
    """List the variables of BP5 folders, and with -a the attributes.

    \b
    Example:
      pbio bp5 ls -a run.bp
    """
    from pbio_spark.engine.values.python_rows import sound_rows

    for name in ("variables", "attributes") if attributes else ("variables",):
        batches = list(_batches(folders, _options(option, rows=name)))
        headers = tuple(batches[0].schema.names) if batches else ()
        rows = [
            tuple(printable(_shown(value)) for value in row.values()) for batch in batches for row in sound_rows(batch)
        ]
        if headers:
            print(table(headers, rows, right="dimensions steps first_step last_step blocks step"))


def _shown(value: Any) -> str:
    return "" if value is None else ", ".join(map(str, value)) if isinstance(value, list) else str(value)


@app.command()
def schema(folders: Folders, species: Species = None, mesh: Mesh = None, option: Settings = None) -> None:
    """Print the columns that `spark.read.format("bp5")` gives, as .schema(...) takes them.

    \b
    Example:
      pbio bp5 schema run.bp
    """
    from pbio_spark.connectors.bp5.table.table import Bp5Table
    from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_ddl

    print(printable(arrow_to_ddl(Bp5Table(folders, _options(option, species=species, mesh=mesh)).schema())))


@app.command()
def cat(
    folders: Folders,
    rows: Annotated[str, typer.Option("--rows", help="steps, elements or blocks.")] = "steps",
    variables: Variables = None,
    number: Annotated[int | None, typer.Option("-n", min=0, help="Stop after N rows.")] = None,
    species: Species = None,
    mesh: Mesh = None,
    option: Settings = None,
) -> None:
    """Print rows as JSON lines.

    \b
    Examples:
      pbio bp5 cat -n 3 run.bp
      pbio bp5 cat --rows elements -v x,y run.bp
      pbio bp5 cat -o "where={ return input.time > 2.5; }" -o mode=PERMISSIVE run.bp
    """
    from pbio_spark.engine.values.json_lines import row_to_line
    from pbio_spark.engine.values.python_rows import sound_rows

    options = _options(option, rows=rows, variables=variables, species=species, mesh=mesh)
    for row in islice(chain.from_iterable(map(sound_rows, _batches(folders, options))), number):
        print(row_to_line(_plain(row)))


def _plain(value: Any) -> Any:
    """Unsigned longs, the only decimals of BP5, as numbers."""
    if isinstance(value, dict):
        return {key: _plain(one) for key, one in value.items()}
    if isinstance(value, list):
        return [_plain(one) for one in value]
    return int(value) if isinstance(value, Decimal) else value


@app.command()
def verify(folders: Folders) -> None:
    """Read everything, step by step, and report all that is wrong.

    Exit code 1: something is wrong; each line names the step, the writer and the variable, as far as they are known.

    \b
    Example:
      pbio bp5 verify run.bp
    """
    from pbio_spark.connectors.bp5.errors import VERIFY
    from pbio_spark.connectors.bp5.table.check import problems
    from pbio_spark.connectors.bp5.table.scan import scan_datasets

    scan = scan_datasets(folders, _options(None, mode="PERMISSIVE", ignoreCorruptFiles="true"))
    failed = bool(scan.skipped)  # the scan has said why
    with progress_bar() as bar:
        for one in scan.datasets:
            wrong = 0
            for problem in problems(one, lambda steps: track(bar, steps, "checking")):
                problem.hint = None if problem.hint == VERIFY else recall_hint(problem)
                report(problem)
                wrong += 1
            failed |= wrong > 0
            if not wrong:
                print(f"{printable_path(one.file.path)}: valid (steps: {len(one.dataset.steps)})")
    if failed:
        raise typer.Exit(1)

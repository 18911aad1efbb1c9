"""`pbio report`: `pbio.describe` as one HTML page."""

from __future__ import annotations

from contextlib import closing
from typing import Annotated, Any

import typer

from pbio_spark.base.errors import PathNotFoundError
from pbio_spark.cli.console import printable, progress_bar
from pbio_spark.cli.formats import Name
from pbio_spark.cli.query import TableFlags, flags_to_options, with_query
from pbio_spark.storage.files import open_to_write
from pbio_spark.storage.locations import locate


@with_query("columns", "predicate")
def report(
    paths: Annotated[
        list[str], typer.Argument(metavar="PATH...", help="Files, folders, a channel space or a format store.")
    ],
    output: Annotated[
        str, typer.Option("--output", "-o", metavar="FILE", help="The page, *.html, or - for stdout.")
    ] = "report.html",
    format_store: Annotated[
        str | None, typer.Option(metavar="ADDRESS", help="Has the formats that the files do not describe.")
    ] = None,
    name: Name = None,
    channel: Annotated[
        list[str] | None, typer.Option("--channel", metavar="NAME", help="Only this channel; may be repeated.")
    ] = None,
    channel_pattern: Annotated[
        str | None, typer.Option(metavar="REGEX", help="Only the channels whose whole names match.")
    ] = None,
    *,
    query: TableFlags,
) -> None:
    """Write one self-contained HTML page: the versions with their machines, records and bytes; what changed at each
    step; who can read whom; and how the bytes of a record lie.

    With --transforms, the page shows what a read with them gives, and which findings remain.

    A corrupt file is counted as far as it is valid, and is named on the page and on standard error.

    \b
    Example:
      pbio report old.ffs readings.ffs -o report.html
    """
    from pbio_spark.base.markup import counted
    from pbio_spark.explore.description import survey_of
    from pbio_spark.explore.html import page

    if output != "-" and not output.lower().endswith((".html", ".htm")):
        raise typer.BadParameter(f"--output {output!r} does not end in .html")
    options: dict[str, Any] = {"formatStore": format_store or None, "formatName": name and [name]}
    options |= {"channels": channel or None, "channelPattern": channel_pattern}
    with progress_bar() as bar:
        task = bar.add_task("formats", total=None)
        survey = survey_of(
            paths,
            options | flags_to_options(query),
            lambda what, done, total: bar.update(task, description=what, completed=done, total=total),
        )
        text = page(survey)
    for problem in survey.problems:
        typer.echo(printable(problem), err=True)
    if output == "-":
        print(text, end="")
        return
    try:
        with closing(open_to_write(*locate(output))) as file:
            file.write(text.encode())
    except FileNotFoundError:
        reason = "the folder of the page does not exist"
        raise PathNotFoundError("PBIO_PATH_NOT_FOUND", reason, file=output, hint="make it first") from None
    versions, records = sum(map(len, survey.families)), survey.inventory.records.total()
    print(f"{printable(output)}: {counted(versions, 'version')}, {counted(records, 'record')}")

"""`pbio stream status`: which files of a folder a stream has read."""

from __future__ import annotations

from dataclasses import asdict
from json import dumps
from typing import Annotated

import typer

from pbio_spark.cli.console import table
from pbio_spark.cli.query import TableFlags, flags_to_options, with_query

app = typer.Typer(help="Look at Spark's streams of files.", no_args_is_help=True, rich_markup_mode=None)


@app.command()
@with_query("columns", "predicate", "truncated_tail", "accept_doubts", "encoding", "reader_format", "transforms")
def status(
    checkpoint: Annotated[str, typer.Argument(metavar="CHECKPOINT", help="The query's checkpointLocation.")],
    folder: Annotated[str, typer.Argument(metavar="FOLDER", help="The path that the stream loads.")],
    json: Annotated[bool, typer.Option("--json", help="One JSON object for each file and line.")] = False,
    path_glob_filter: Annotated[
        str | None, typer.Option("--path-glob-filter", metavar="GLOB", help="Only files whose names match.")
    ] = None,
    recursive_file_lookup: Annotated[
        bool, typer.Option("--recursive-file-lookup", help="Also the files in all folders below FOLDER.")
    ] = False,
    *,
    query: TableFlags,
) -> None:
    """List each file with the number of its records that committed batches have read, and its state. This changes
    nothing, and the query may be running.

    A file is `read` if nothing is left up to its present end. It has `more` if it has unread records, or bytes that
    may become records, such as a torn tail; a note then says which. It is `behind` if the stream holds it back, as
    the beginning or a copy of a file that was read. Records that the query leaves out on purpose count as read.
    So do those of a file that a batch has missed under ignoreMissingFiles=true, even if the file has come back.

    Give the stream's options for C logs and for listing files as flags.

    \b
    Examples:
      pbio stream status checkpoint logs
      pbio stream status checkpoint logs --json --path-glob-filter '*.ffs'
    """
    from pbio_spark.tables.api import parse_read
    from pbio_spark.tables.file_stream.status import list_statuses

    listing = {"pathGlobFilter": path_glob_filter, "recursiveFileLookup": recursive_file_lookup}
    (path,), options = parse_read(folder, listing | flags_to_options(query))
    statuses = list_statuses(checkpoint, path, options)
    if json:
        for file in statuses:
            print(dumps(asdict(file)))
    else:
        rows = [(file.path, str(file.records), file.state, file.note) for file in statuses]
        print(table(("file", "records", "state", "note"), rows, right="records"))

"""`pbio cat`: items as text or JSON lines. `pbio count`: how many records."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice
from typing import Annotated, TypeAlias

import typer

from pbio_spark.base.errors import PbioError
from pbio_spark.base.url_secrets import hide_url_secrets
from pbio_spark.cli.console import (
    Files,
    each_file,
    expand,
    items,
    name_damage,
    name_record,
    printable,
    printable_lines,
    printable_path,
    report,
)
from pbio_spark.cli.query import (
    SkipBad,
    TableFlags,
    TableName,
    flags_of,
    query_files,
    scan_files,
    with_name,
    with_query,
)
from pbio_spark.cli.tables import batch_to_lines
from pbio_spark.tables.base import FIRST_ROWS, IN_THREADS
from pbio_spark.wire import Item, ItemKind, Scanner, items_to_json, read_block, record_to_json
from pbio_spark.wire.block_check import check_items
from pbio_spark.wire.jsonl import to_text
from pbio_spark.wire.resync import items_resumed

Bad: TypeAlias = Callable[[Item, PbioError], None]
"""Takes a record that cannot be decoded, and the error."""

DATA_LINE = '{"kind":"data",'


@with_query()
def cat(
    files: Files,
    json: Annotated[bool, typer.Option("--json", help="One JSON object per line.")] = False,
    everything: Annotated[bool, typer.Option("--all", help="Comments, formats and index blocks too.")] = False,
    number: Annotated[
        int | None, typer.Option("-n", min=0, metavar="N", help="Show only the first N lines of each file.")
    ] = None,
    skip_bad: SkipBad = False,
    name: TableName = None,
    *,
    query: TableFlags,
) -> None:
    """Print the records of files, in file order; times, dates, enumerations and chars as the stored numbers.

    With --columns or a later flag, print the rows of one table as JSON lines instead; -n then counts all of them.

    \b
    Examples:
      pbio cat -n 3 readings.ffs
      pbio cat --json readings.ffs
      pbio cat --skip-bad readings.ffs
    """
    if query := with_name(query, name):
        _print_rows(files, query, number, everything, skip_bad)
        return
    paths = list(expand(files))
    lines_of = _json_lines if json else _text_lines
    skipped = damages = 0

    def show(scanner: Scanner) -> None:
        if len(paths) > 1:
            name = scanner.window.name
            shown = hide_url_secrets(name)
            print(to_text({"kind": "file", "path": shown}) if json else f"==> {printable(shown)} <==")

        def bad(item: Item, error: PbioError) -> None:
            nonlocal skipped
            named = name_record(scanner, item, error)
            if not skip_bad:
                raise named
            report(named)
            skipped += 1

        def damage(error: PbioError) -> None:
            nonlocal damages
            report(name_damage(scanner, error))
            damages += 1

        found = items_resumed(scanner, damage) if skip_bad else scanner.items()
        found = check_items(scanner, found, damage if skip_bad else None)
        for line in islice(lines_of(scanner, found, everything, bad), number):
            print(line)

    each_file(paths, show, skip_bad=skip_bad)
    if skipped:
        print(f"pbio: bad records skipped: {skipped}", file=sys.stderr)
    if damages:
        print(f"pbio: corrupt places skipped: {damages}", file=sys.stderr)


def _print_rows(files: list[str], query: TableFlags, number: int | None, everything: bool, skip_bad: bool) -> None:
    if everything:
        raise typer.BadParameter(f"--all cannot be used with {flags_of(query)}")
    with query_files(files, query, skip_bad=skip_bad) as table:
        scan = table.scan(None, IN_THREADS if number is None else FIRST_ROWS)
        for line in islice(chain.from_iterable(map(batch_to_lines, scan.to_reader())), number):
            print(line)


def _json_lines(scanner: Scanner, found: Iterable[Item], everything: bool, bad: Bad) -> Iterator[str]:
    return (line for line in items_to_json(scanner, bad, found, empty=True) if everything or line.startswith(DATA_LINE))


def _text_lines(scanner: Scanner, found: Iterable[Item], everything: bool, bad: Bad) -> Iterator[str]:
    for item in found:
        match item.kind:
            case ItemKind.DATA:
                try:
                    format_ = scanner.format_of(item)
                    name, at = scanner.window.name, item.payload
                    value = record_to_json(format_, scanner.read(item), empty=True, file=name, offset=at)
                except PbioError as error:
                    bad(item, error)
                    continue
                yield f"{printable(format_.name)} {printable(value)}"
            case ItemKind.COMMENT if everything:
                yield f"# {printable(scanner.comment(item).decode(errors='backslashreplace'))}"
            case ItemKind.FORMAT if everything:
                yield printable_lines(str(scanner.formats[item.format_id]))
            case ItemKind.INDEX if everything:
                yield _block_line(scanner, item)


def _block_line(scanner: Scanner, item: Item) -> str:
    try:
        ordinals = read_block(scanner, item).ordinals
    except PbioError as error:
        return f"index block: corrupt: {printable(error.reason)}"
    return f"index block: {len(ordinals)} records from number {ordinals.start}"


@with_query("columns")
def count(files: Files, skip_bad: SkipBad = False, name: TableName = None, *, query: TableFlags) -> None:
    """Count records without decoding them, in each file and in all.

    \b
    Example:
      pbio count readings.ffs
    """
    if (query := with_name(query, name)) or skip_bad:
        with scan_files(files, query, columns="", skip_bad=skip_bad) as scan:
            print(sum(batch.num_rows for batch in scan.to_reader()))
        return
    paths = list(expand(files))
    total = 0

    def show(scanner: Scanner) -> None:
        nonlocal total
        for _ in items(scanner):
            pass
        total += scanner.ordinal
        print(f"{scanner.ordinal}  {printable_path(scanner.window.name)}" if len(paths) > 1 else scanner.ordinal)

    try:
        each_file(paths, show)
    finally:
        if len(paths) > 1:
            print(f"{total}  total")

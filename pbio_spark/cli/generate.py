"""`pbio generate c`: a header with which a C program writes records."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Annotated

import typer

from pbio_spark.base.errors import PbioError
from pbio_spark.cli.console import printable
from pbio_spark.cli.matching import TRANSFORM_HELP, declared_format, named_header, one_format, parse_transform
from pbio_spark.cli.query import OF_TABLES, TableFlags, with_query
from pbio_spark.formats import Format
from pbio_spark.formats.chosen import split_choice

app = typer.Typer(help="Generate code for other languages.", no_args_is_help=True, rich_markup_mode=None)


@app.command("c")
@with_query(*OF_TABLES, "machine")
def c_sender(
    type_: Annotated[str, typer.Argument(metavar="TYPE", help="The record type.")],
    output: Annotated[
        str | None, typer.Option("--output", "-o", metavar="PATH", help="The header; by default standard output.")
    ] = None,
    machine: Annotated[str, typer.Option("--machine", help="The machine that the program is compiled for.")] = "native",
    name: Annotated[
        str | None, typer.Option("--name", help="The name of the struct to declare; by default that of the type.")
    ] = None,
    older: Annotated[
        list[str] | None, typer.Option("--older", metavar="TYPE", help="An older type; one for each --transform.")
    ] = None,
    transform: Annotated[
        list[str] | None,
        typer.Option("--transform", metavar="CHANGES", help=TRANSFORM_HELP),
    ] = None,
    *,
    chain: Annotated[
        bool, typer.Option("--chain", help="Each --transform starts at the previous --older, and not at TYPE.")
    ] = False,
    query: TableFlags,
) -> None:
    """Write one C99 header with the struct of a record type, and functions that write its records to a file, a gateway
    or a callback. It needs no library and allocates nothing.

    TYPE is JSON, a file of JSON, a C header (FILE.h or FILE.h#STRUCT), or a file of records (FILE, FILE#NAME or
    FILE#ID), whose format keeps its transforms. The sender of a C header writes the header's own struct, and is
    included after it; with --name, it declares a struct of its own. With --chain, name the older types from the
    newest to the oldest.

    \b
    Examples:
      pbio generate c '{"Load": {"host": "string", "values": "float64[]"}}' -o load.h
      pbio generate c readings.ffs --machine cortex-m
      pbio generate c '{"T": {"id": "int"}}' --older '{"T": {"n": "int"}}' --transform '{"changes": {"n": "id"}}'
    """
    from pbio_spark.cli.outputs import local_output
    from pbio_spark.connectors.c_sender import format_to_header

    if len(older or ()) != len(transform or ()):
        raise typer.BadParameter("give one --transform for each --older")
    form = _format(type_, machine, query)
    older_formats = [_format(old, machine, query) for old in older or ()]
    if chain:
        form = _link_chain([form, *older_formats], transform or ())
    else:
        for old, code in zip(older_formats, transform or (), strict=True):
            form = _link(form, old, code)
    header = None if name else named_header(type_, machine, query)
    text = format_to_header(form, machine, name=name, header=header)
    if output is None:
        print(text, end="")
        return
    sources = (split_choice(said.removeprefix("@"), os.path.exists)[0] for said in (type_, *(older or ())))
    target = local_output(output)
    if os.path.exists(target) and any(os.path.exists(path) and os.path.samefile(path, target) for path in sources):
        raise PbioError("PBIO_BAD_PATH", "the output would replace an input", file=output, hint="name another file")
    with open(target, "w", encoding="utf-8") as file:
        file.write(text)
    print(f"{printable(output)}: a sender of {printable(form.name)} for the machine {machine}")


def _link_chain(formats: Sequence[Format], codes: Sequence[str]) -> Format:
    """Return the first of some formats, newest first, with a history in which each has a transform to the next.

    A transform names its target by an ID that covers the target's own transform, so the oldest step is made first.
    """
    linked = formats[-1]
    for new, code in zip(reversed(formats[:-1]), reversed(codes), strict=True):
        linked = _link(new, linked, code)
    return linked


def _link(new: Format, old: Format, code: str) -> Format:
    """Return the format `new` with a transform to `old`. `code` is a value of --transform."""
    from pbio_spark.formats.evolve import evolve

    given = parse_transform(code)
    return evolve(old, new, given.ecode, changes=given.changes, upgrade=given.upgrade)


def _format(spelling: str, machine: str, query: TableFlags) -> Format:
    """The format of a TYPE, with its history as far as its file describes it."""
    return declared_format(spelling, machine, query) or one_format(spelling)

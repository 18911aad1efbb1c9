"""The `pbio` command: look into PBIO/FFS files from a shell.

console    what all commands share: files and standard input, errors, wrong usage, progress
formats    `pbio formats`, `pbio schema`: the formats in a file
cat        `pbio cat`, `pbio count`: the records
verify     `pbio verify`: checks every byte
index      `pbio index`: file indexes beside files, for splitting
convert    `pbio convert`: records as Parquet, CSV, JSON lines or Arrow, and JSON lines as records
tables     the files of columns that `convert` writes
outputs    where a command writes a file by itself
flatten    structures and arrays as the columns of CSV
to_tables  the folders of `convert --all`
from_json  JSON lines as records
matching   `pbio diff`, `pbio match`, `pbio lineage`: which format reaches which
report     `pbio report`: versions, changes, readers and layouts as one HTML page
generate   `pbio generate c`: a header with which a C program writes records
hexdump    `pbio hexdump`: one place, byte by byte
bp5        `pbio bp5`: ADIOS2's BP5 folders
space      `pbio space`: channel spaces and the events in them; `derive`: derived channels
stream     `pbio stream status`: which files a stream has read
query      the flags that read files as one table: --columns, --predicate, --c-header
storage    the flag --storage of all commands
hints      the options in hints, as the flags of each command
jar        the JVM adapter as a file
doctor     `pbio doctor`: checks this machine and a store
gateway    `pbio gateway`: events to and from other programs, over the network
"""

from __future__ import annotations

import sys
from typing import Annotated

import typer

from ecode.support.pipe import ends_with_its_reader, is_reader_gone
from morph import MorphError
from pbio_spark import __version__
from pbio_spark.base.errors import PbioError
from pbio_spark.cli import (
    bp5,
    cat,
    check,
    console,
    convert,
    doctor,
    formats,
    gateway,
    generate,
    hexdump,
    index,
    jar,
    matching,
    report,
    space,
    stream,
    verify,
)
from pbio_spark.cli.hints import spell_hints_as_flags
from pbio_spark.cli.storage import add_storage_flag

app = typer.Typer(
    name="pbio",
    help="Look into PBIO/FFS files. FILE may be a folder, or - for standard input.",
    no_args_is_help=True,
    add_completion=False,
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
    context_settings={"help_option_names": ["-h", "--help"]},
)
for verb in (
    formats.formats,
    formats.schema,
    cat.cat,
    cat.count,
    matching.diff,
    matching.match,
    matching.lineage,
    check.check,
    report.report,
    verify.verify,
    index.index,
    convert.convert,
    hexdump.hexdump,
    jar.jar,
    doctor.doctor,
):
    app.command()(verb)
app.add_typer(space.app, name="space")
app.add_typer(stream.app, name="stream")
app.add_typer(gateway.app, name="gateway")
app.add_typer(bp5.app, name="bp5")
app.add_typer(generate.app, name="generate")
add_storage_flag(app)
spell_hints_as_flags(app)


def _version(wanted: bool) -> None:
    if wanted:
        print(f"pbio-spark {__version__}")
        raise typer.Exit


Version = Annotated[bool, typer.Option("--version", is_eager=True, callback=_version, help="Show the version.")]


@app.callback()
def _all(version: Version = False) -> None:
    """Look into PBIO/FFS files. FILE may be a folder, or - for standard input."""


def main() -> None:
    """Run the command line in `sys.argv`.

    Exit code 0: done; 1: an error, reported on standard error; 2: wrong usage; 141: the reader of the output is gone.
    """
    for output in (sys.stdout, sys.stderr):
        if hasattr(output, "reconfigure"):
            output.reconfigure(encoding="utf-8", errors="backslashreplace")
    with ends_with_its_reader():
        try:
            with console.usage_in_one_line():
                code = app(prog_name="pbio", standalone_mode=False)
        except (PbioError, MorphError, OSError, SystemExit) as error:
            # click turns any broken pipe into an exit, a connection's too.
            cause = error.__context__ if isinstance(error, SystemExit) else error
            is_broken = isinstance(cause, BrokenPipeError)
            if (isinstance(error, SystemExit) and not is_broken) or (is_broken and is_reader_gone()):
                raise
            assert isinstance(cause, Exception)
            console.report(cause)
            sys.exit(1)
    sys.exit(code if isinstance(code, int) else 0)

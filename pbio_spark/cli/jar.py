"""`pbio jar`: the JVM adapter as a file."""

from __future__ import annotations

from contextlib import closing
from typing import Annotated

import typer

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import require
from pbio_spark.cli.console import printable
from pbio_spark.storage.files import open_to_write
from pbio_spark.storage.locations import locate

DEFAULT_FILE = "pbio-adapter.jar"


def jar(
    output: Annotated[str, typer.Option("--output", "-o", metavar="PATH", help="The file to write.")] = DEFAULT_FILE,
    install: Annotated[
        bool, typer.Option("--install", help="Put it among Spark's own jars, where every new session finds it.")
    ] = False,
    uninstall: Annotated[bool, typer.Option("--uninstall", help="Remove it from Spark's own jars.")] = False,
) -> None:
    """Write or install the JVM adapter for the installed Spark.

    Through it, Spark pushes columns, filters, limits and counts down to the data sources. Install it again after an
    upgrade of Spark or of this package. A file serves spark.jars. It needs Java, but no JDK.

    \b
    Example:
      pbio jar -o pbio-adapter.jar
    """
    if (output != DEFAULT_FILE) + install + uninstall > 1:
        reason = "--output, --install and --uninstall exclude each other"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="give one of them")
    require("pyspark", "spark")
    from pbio_spark.spark.adapter.jar import adapter_jar, install_jar, uninstall_jar

    if install or uninstall:
        print(printable(f"installed {install_jar()}" if install else f"removed {uninstall_jar()}"))
        return
    content = adapter_jar().read_bytes()
    with closing(open_to_write(*locate(output))) as file:
        file.write(content)
    print(printable(output))

"""`pbio jar`: the JVM adapter as a file."""

from __future__ import annotations

from contextlib import closing
from typing import Annotated

import typer

from pbio_spark.cli.console import printable
from pbio_spark.extras import require
from pbio_spark.storage.files import open_to_write
from pbio_spark.storage.locations import locate


def jar(
    output: Annotated[
        str, typer.Option("--output", "-o", metavar="PATH", help="The file to write.")
    ] = "pbio-adapter.jar",
) -> None:
    """Write the JVM adapter for the installed Spark, for spark.jars and for Spark Connect servers.

    Through it, Spark pushes columns, filters, limits and counts down to the data sources. It needs Java, but no JDK.

    \b
    Example:
      pbio jar -o pbio-adapter.jar
    """
    require("pyspark", "spark")
    from pbio_spark.source.adapter.jar import adapter_jar

    content = adapter_jar().read_bytes()
    with closing(open_to_write(*locate(output))) as file:
        file.write(content)
    print(printable(output))

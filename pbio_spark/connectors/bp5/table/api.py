"""BP5 folders without Spark: their rows as Arrow, with the options of the data source "bp5"."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import TYPE_CHECKING, TypeAlias, Unpack

import pyarrow as pa

from pbio_spark.connectors.bp5.table.options import Bp5Options, parse_bp5_options
from pbio_spark.connectors.bp5.table.table import Bp5Table
from pbio_spark.tables.api import listed_paths, query_table
from pbio_spark.tables.options.from_python import options_to_strings
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import locations_of

if TYPE_CHECKING:
    from pbio_spark.tables.options.keywords import Bp5ReadOptions

Folder: TypeAlias = "str | os.PathLike[str]"


def read_bp5(
    paths: Folder | Sequence[Folder], *, schema: pa.Schema | None = None, **options: Unpack[Bp5ReadOptions]
) -> pa.Table:
    """The rows of BP5 folders as one Arrow table. Takes and raises what `read_bp5_batches` does."""
    return read_bp5_batches(paths, schema=schema, **options).read_all()


def read_bp5_batches(
    paths: Folder | Sequence[Folder], *, schema: pa.Schema | None = None, **options: Unpack[Bp5ReadOptions]
) -> pa.RecordBatchReader:
    """The rows of BP5 folders as Arrow batches of one schema. Only one batch at a time is in memory.

    Args:
        paths: BP5 folders, folders of them, globs or openPMD patterns with `%T`; or several of these.
        schema: the wanted columns with their types, as with `.schema(...)` in Spark.
        options: of the data source "bp5", such as `rows`, `variables`, `species`, `mesh` and `predicate`;
            and `storage_options`, the arguments for the file system of a URL.

    Raises:
        PbioError: PBIO_UNKNOWN_OPTION, PBIO_BAD_OPTION, PBIO_PATH_NOT_FOUND, PBIO_NOT_BP5, PBIO_UNFILLED and the other
            planning errors at once; errors of steps when their batch is read.
    """
    given = options_to_strings(options, Bp5Options)
    table = Bp5Table(locations_of(listed_paths(paths), given), parse_bp5_options(given, Scope.READ))
    return query_table(table, schema).scan().to_reader()

"""BP5 folders without Spark: their rows as Arrow, with the options of the data source "bp5"."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Sequence
from typing import Any, TypeAlias

import pyarrow as pa

from pbio_spark.bp5.rows.plan import DatasetPart
from pbio_spark.bp5.table.options import parse_bp5_options
from pbio_spark.bp5.table.plan import plan_parts, prepare_scan, read_parts, scan_to_read_plan, scan_to_schema
from pbio_spark.bp5.table.scan import DatasetScan, scan_datasets
from pbio_spark.errors import PbioError
from pbio_spark.options.from_python import options_to_strings
from pbio_spark.options.options import Scope
from pbio_spark.options.parse import locations_of
from pbio_spark.pushdown.pruning import Pushdown, chosen

Folder: TypeAlias = "str | os.PathLike[str]"
Tasks: TypeAlias = Sequence[tuple[DatasetPart, ...]]


def read_bp5(paths: Folder | Sequence[Folder], *, schema: pa.Schema | None = None, **options: Any) -> pa.Table:
    """The rows of BP5 folders as one Arrow table. Takes and raises what `read_bp5_batches` does."""
    return read_bp5_batches(paths, schema=schema, **options).read_all()


def read_bp5_batches(
    paths: Folder | Sequence[Folder], *, schema: pa.Schema | None = None, **options: Any
) -> pa.RecordBatchReader:
    """The rows of BP5 folders as Arrow batches of one schema. Only one batch at a time is in memory.

    Args:
        paths: BP5 folders, folders of them, globs or openPMD patterns with `%T`; or several of these.
        schema: the wanted columns with their types, as with `.schema(...)` in Spark.
        options: of the data source "bp5", such as `rows`, `variables`, `species`, `mesh` and `predicate`.

    Raises:
        PbioError: PBIO_UNKNOWN_OPTION, PBIO_BAD_OPTION, PBIO_PATH_NOT_FOUND, PBIO_NOT_BP5, PBIO_UNFILLED and the other
            planning errors at once; errors of steps when their batch is read.
    """
    listed: list[Any] = list(paths) if isinstance(paths, list | tuple) else [paths]
    if not listed or not all(isinstance(path, str | os.PathLike) for path in listed):
        raise PbioError("PBIO_BAD_PATH", f"{paths!r} is not a path", hint="give a str or a Path, or a list of them")
    if schema is not None and not isinstance(schema, pa.Schema):
        reason = f"schema is a {type(schema).__name__}, not a pyarrow.Schema"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="name the columns alone with columns=[...]")
    given = options_to_strings(options)
    located = locations_of([os.fsdecode(path) for path in listed], given)
    return scan_to_batches(scan_datasets(located, parse_bp5_options(given, Scope.READ)), schema)


def scan_to_batches(
    scan: DatasetScan,
    schema: pa.Schema | None = None,
    *,
    checked: bool = True,
    each: Callable[[Tasks], Iterable[tuple[DatasetPart, ...]]] = iter,
) -> pa.RecordBatchReader:
    """The rows of a scan.

    Args:
        checked: as for `scan_to_schema`.
        each: passes the tasks through, for a progress bar.
    """
    columns = () if scan.options.rows == "elements" else scan.options.columns
    if schema is None:
        scan = scan.surveyed()
        schema = scan_to_schema(scan, checked=checked)
    elif columns:
        raise PbioError("PBIO_BAD_OPTION", "schema and columns exclude each other", hint="give one of them")
    result = chosen(schema, columns) if columns else schema
    scan = prepare_scan(scan, schema)
    wanted = scan_to_read_plan(scan, schema, pushdown=Pushdown(result))
    tasks = plan_parts(scan, wanted)
    batches = (batch for parts in each(tasks) for batch in read_parts(wanted, parts, scan.options))
    return pa.RecordBatchReader.from_batches(result, batches)

"""Files -> a table for each record name. One pass finds the formats, as for any read, and one decodes all tables."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from itertools import chain
from typing import Any, TypeAlias

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.pooled import decode_tables, walk_part
from pbio_spark.engine.reading.walking.ulog import EVERY_TOPIC
from pbio_spark.tables.files.indexing import index_files
from pbio_spark.tables.files.partitions import infer_partition_columns
from pbio_spark.tables.files.planning import FileScan, files_to_read, plan_partitions, scan_to_schema
from pbio_spark.tables.files.prefetch import Prefetcher
from pbio_spark.tables.files.scan_planner import ScanPlanner
from pbio_spark.tables.files.splits import read_split
from pbio_spark.tables.options.options import Options, declared_formats
from pbio_spark.tables.query.schema import formats_with_records
from pbio_spark.wire.indexes.sidecar import FileIndex

FILE_COLUMN = "file_path"
"""It gets underscores before it until no field has its name."""

_OF_ONE_TABLE = (
    *("PBIO_CANNOT_MERGE", "PBIO_INCOMPATIBLE_TYPE", "PBIO_REJECTED", "PBIO_NAME_COLLISION", "PBIO_AMBIGUOUS_NAME"),
    *("PBIO_RECURSIVE_FORMAT", "PBIO_SCHEMA_TOO_LARGE", "PBIO_UNSUPPORTED_TYPE", "PBIO_TWO_MEANINGS"),
)
"""The codes which say that the formats of one name make no table. Other errors concern the whole job."""

_Track: TypeAlias = Callable[[Sequence[Any], str], Iterable[Any]]
_OnRefusal: TypeAlias = Callable[[str, PbioError], None]

log = logging.getLogger("pbio_spark.source")


def read_by_name(
    paths: Sequence[str], options: Options, track: _Track, on_refusal: _OnRefusal
) -> Iterator[tuple[str, pa.RecordBatch]]:
    """Batches with the names of their records, and with each row's file.

    Args:
        track: passes on work, for a progress bar.
        on_refusal: gets each name whose formats make no table, and why. Unless it raises, their records are left out.

    Raises what `FileTable` and `read_split` raise.
    """
    files = tuple(files_to_read(paths, options))
    indexes = index_files(files, replace(options, format_name=EVERY_TOPIC), all_formats=True)
    formats = dict.fromkeys((*declared_formats(options), *formats_with_records(indexes)))
    if not formats:
        raise PbioError("PBIO_NO_SCHEMA", "no file has a format", file=", ".join(paths), hint="check the path")
    plans = _plan_tables(FileScan(options, files, tuple(indexes), tuple(formats)), track, on_refusal)
    left_out = {form.name for form in formats} - plans.keys()
    first = next(iter(plans.values()))
    of_all = replace(first, selection=replace(first.selection, names=EVERY_TOPIC))
    splits = [split for partition in plan_partitions(files, indexes, options) for split in partition]
    columns = {name: _name_file_column(plan.schema) for name, plan in plans.items()}
    with closing(Prefetcher(splits)) as prefetcher:
        walks = (read_split(of_all, split, options, prefetcher.open, walk_part) for split in track(splits, "reading"))
        for name, batch, origins in decode_tables(plans, chain.from_iterable(walks), left_out):
            yield name, batch.append_column(columns[name], origins)


def _plan_tables(scan: FileScan, track: _Track, on_refusal: _OnRefusal) -> dict[str, ReadPlan]:
    """An entry of `transforms` is a mistake only if it fits none of the tables."""
    options, described = scan.options, scan.described
    may_cross = any(form.transforms for form in described) or any(not text.format_name for text in options.transforms)
    folders = infer_partition_columns(scan.files, options.partition_type_inference)

    def plan(name: str) -> ReadPlan:
        known = tuple(form for form in described if may_cross or form.name == name)  # the others would only cost time
        index = FileIndex(0, 0, known, (0,) * len(known), (), True)
        formats = tuple(form for form in scan.formats if form.name == name)
        own = FileScan(replace(options, format_name=(name,), on_unfilled="ignore"), scan.files[:1], (index,), formats)
        try:  # with one file, the plan compiles no kernels that only a large table repays
            schema = scan_to_schema(own, folders)
            return ScanPlanner().plan(own, schema, is_projection=False, pushdown=Pushdown(schema))
        except PbioError as error:
            raise error.at(format=name) from None

    names = sorted({form.name for form in scan.formats})
    plans: dict[str, ReadPlan] = {}
    for name in track(names, "planning"):
        try:
            plans[name] = plan(name)
        except PbioError as error:
            has_others = bool(plans) or name != names[-1]
            if error.code not in _OF_ONE_TABLE or not has_others:
                raise
            on_refusal(name, error)
    requests = (own.selection.request for own in plans.values())
    if unused := set.intersection(*(set(request.unused_changes if request else ()) for request in requests)):
        reason = f"the change of {min(unused)!r} in the option transforms fits no record type"
        if len(plans) == len(names):
            raise PbioError("PBIO_UNFILLED", reason, hint="check the names of its fields")
        log.warning("%s, unless it is of a table that is left out", reason, extra={"code": "PBIO_UNFILLED"})
    return plans


def _name_file_column(schema: pa.Schema) -> str:
    name = FILE_COLUMN
    while name in map(str.lower, schema.names):
        name = f"_{name}"
    return name

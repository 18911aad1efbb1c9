"""`ReadListing`: what a read has found at its paths, for a write that overwrites the same files."""

from __future__ import annotations

import json
from collections.abc import Sequence
from itertools import compress
from typing import Self

import msgspec

from morph import Rejection
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.storage.locations import full_path, locate, real_paths
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.files.partitions import folder_names, may_have_rows
from pbio_spark.tables.files.planning import FileScan
from pbio_spark.tables.options.options import Options, tolerates_tail


class ReadListing(msgspec.Struct, frozen=True):
    """It is also the `ListingOptions` of the read. The JVM adapter passes it on as JSON, without credentials.

    Attributes:
        began: in seconds since 1970.
        files: the `content_stamp` of each `real_path`.
        formats: by the hexadecimal ID of each format whose records are read, the fields that the rows lack.
        names: of the records that are read whole, also in a format that planning has not seen.
        mixed: the files that may have other records than those which are read whole.
        filtered: the files in the folders that a predicate excludes.
        blank: the files in which planning has found no format.
        folders: the names of the `k=v` folders that have become columns.
        tolerances: the options by which the read passes over bad records or damage.
        may_drop_sound: whether these may also cost a record that is sound as it is stored, since it is converted.
        is_of_table: whether the columns are those that a catalog keeps.
    """

    paths: tuple[str, ...]
    began: float
    files: dict[str, str]
    formats: dict[str, list[str]]
    names: frozenset[str]
    mixed: frozenset[str]
    filtered: frozenset[str]
    blank: frozenset[str]
    folders: tuple[str, ...]
    tolerances: tuple[str, ...]
    may_drop_sound: bool
    encoding: str
    is_of_table: bool
    ignore_missing_files: bool
    path_glob_filter: str | None
    recursive_file_lookup: bool
    modified_before: float | None
    modified_after: float | None
    base_path: None = None
    strict: None = None

    def to_json(self) -> str:
        return json.dumps(msgspec.to_builtins(self))  # unlike msgspec, it takes names that are not UTF-8

    @classmethod
    def from_json(cls, text: str) -> Self:
        return msgspec.convert(json.loads(text), cls)


def scan_to_listing(
    paths: Sequence[str], began: float, scan: FileScan, plan: ReadPlan, is_of_table: bool
) -> ReadListing:
    from pbio_spark.tables.query.left_fields import find_left_fields  # which writes do not need

    options, real = scan.options, list(map(str, real_paths(file.path for file in scan.files)))
    is_of_table = is_of_table and not (options.columns or options.transform)
    has_chosen_columns = not is_of_table and (options.merge_schema or plan.wording.is_projection)
    read = [form for form in scan.formats if not isinstance(plan.converters.get(form.id), Rejection)]
    formats = {form.id.hex(): find_left_fields(plan, form, has_chosen_columns=has_chosen_columns) for form in read}
    whole = {form.id for form in read if not formats[form.id.hex()]}
    takes_any_format = has_chosen_columns and not (options.reader_format or options.format_id)
    are_mixed = (
        not (index.is_whole and whole.issuperset(form.id for form in compress(index.formats, index.counts)))
        for index in scan.file_indexes
    )
    are_read = may_have_rows(scan.files, plan.pushdown.predicate, plan.selection.schema) if plan.pushdown else ()
    return ReadListing(
        paths=tuple(str(full_path(*locate(path))) for path in paths),
        began=began,
        files={path: content_stamp(file.version) for path, file in zip(real, scan.files, strict=True)},
        formats=formats,
        names=frozenset((*options.format_name, *(form.name for form in read)) if takes_any_format else ()),
        mixed=frozenset(compress(real, are_mixed)),
        filtered=frozenset(compress(real, (not is_read for is_read in are_read))),
        blank=frozenset(compress(real, (not index.formats for index in scan.file_indexes))),
        folders=tuple(folder_names(scan.files)),
        tolerances=_list_tolerances(options),
        may_drop_sound=options.mode != "FAILFAST" and _converts(scan, plan),
        encoding=options.encoding,
        is_of_table=is_of_table,
        ignore_missing_files=bool(options.ignore_missing_files),
        path_glob_filter=options.path_glob_filter,
        recursive_file_lookup=bool(options.recursive_file_lookup),
        modified_before=options.modified_before,
        modified_after=options.modified_after,
    )


def _list_tolerances(options: Options) -> tuple[str, ...]:
    given = {
        "mode": options.mode != "FAILFAST",
        "ignoreCorruptFiles": options.ignore_corrupt_files,
        "truncatedTail": tolerates_tail(options),
    }
    return tuple(compress(given, given.values()))


def _converts(scan: FileScan, plan: ReadPlan) -> bool:
    """Whether a cast, a step or a program may fail for a record."""
    options, plain = scan.options, Options()
    has_programs = any(form.transforms for form in scan.described) or options.transforms or options.filter
    has_casts = plan.wording.is_projection or options.reader_format or options.transform
    shows_otherwise = (options.unsigned_long_as, options.encoding) != (plain.unsigned_long_as, plain.encoding)
    return bool(has_programs or has_casts or shows_otherwise)


def content_stamp(version: FileVersion) -> str:
    """A `stamp` that stays when a file only gets another mode or link."""
    return f"{version.size} {version.modified_ns}" if version.modified_ns else version.stamp

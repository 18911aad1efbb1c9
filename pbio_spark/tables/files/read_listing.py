"""`ReadListing`: what a read has found at its paths, for a write that overwrites the same files."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Self

import msgspec

from morph import Rejection
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.storage.locations import full_path, locate, real_paths
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.files.planning import FileScan


class ReadListing(msgspec.Struct, frozen=True):
    """It is also the `ListingOptions` of the read. The JVM adapter passes it on as JSON, without credentials.

    Attributes:
        began: in seconds since 1970.
        files: the `content_stamp` of each `real_path`.
        names: of the records that are read.
        mixed: the files that may also have records of other names.
    """

    paths: tuple[str, ...]
    began: float
    files: dict[str, str]
    names: frozenset[str]
    mixed: frozenset[str]
    ignore_missing_files: bool
    path_glob_filter: str | None
    recursive_file_lookup: bool
    modified_before: float | None
    modified_after: float | None
    base_path: None = None

    def to_json(self) -> str:
        return json.dumps(msgspec.to_builtins(self))  # unlike msgspec, it takes names that are not UTF-8

    @classmethod
    def from_json(cls, text: str) -> Self:
        return msgspec.convert(json.loads(text), cls)


def scan_to_listing(paths: Sequence[str], began: float, scan: FileScan, plan: ReadPlan) -> ReadListing:
    options, real = scan.options, list(map(str, real_paths(file.path for file in scan.files)))
    names = frozenset(form.name for form in scan.formats if not isinstance(plan.converters.get(form.id), Rejection))
    mixed = frozenset(
        path
        for path, index in zip(real, scan.file_indexes, strict=True)
        if not (index.is_whole and names.issuperset(form.name for form in index.formats))
    )
    return ReadListing(
        tuple(str(full_path(*locate(path))) for path in paths),
        began,
        {path: content_stamp(file.version) for path, file in zip(real, scan.files, strict=True)},
        names,
        mixed,
        bool(options.ignore_missing_files),
        options.path_glob_filter,
        options.recursive_file_lookup,
        options.modified_before,
        options.modified_after,
    )


def content_stamp(version: FileVersion) -> str:
    """A `stamp` that stays when a file only gets another mode or link."""
    return f"{version.size} {version.modified_ns}" if version.modified_ns else version.stamp

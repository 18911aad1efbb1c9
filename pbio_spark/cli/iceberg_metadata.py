"""Whether the Parquet files below an Iceberg table are its rows, as far as the JSON of its metadata tells.

The manifests, which name the files, are Avro, and no dependency reads that. But the summary of the current snapshot
counts its data files, their bytes and its files of deletes. If the folder has just as many, none is outdated.
Files also keep the names that their columns had, so no column may have been renamed or dropped.
"""

from __future__ import annotations

import json
import posixpath
import re
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import TYPE_CHECKING, Any

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.compressed import decompressed
from pbio_spark.storage.files import opened_in
from pbio_spark.storage.listing import folder_entries

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

METADATA_FOLDER = "metadata"
METADATA_SUFFIXES = (".metadata.json", ".metadata.json.gz")
_VERSION = re.compile(r"v?([0-9]+)[-.]")


def has_only_current_rows(fs: AbstractFileSystem, root: str, names: Iterable[str]) -> bool:
    """False also if that cannot be told. `names` are those in the table's folder of metadata."""
    try:
        metadata = _read_latest(fs, root, names)
        (current,) = (one for one in metadata["snapshots"] if one["snapshot-id"] == metadata["current-snapshot-id"])
        totals = [int(current["summary"][f"total-{key}"]) for key in ("data-files", "files-size", "delete-files")]
        sizes = list(_list_sizes(fs, root))
        names_by_schema = {one["schema-id"]: set(_list_fields(one)) for one in metadata["schemas"]}
        has_same_names = set().union(*names_by_schema.values()) == names_by_schema[metadata["current-schema-id"]]
    except OSError, PbioError, ValueError, LookupError, TypeError, RecursionError:
        return False
    return has_same_names and totals == [len(sizes), sum(sizes), 0]


def _list_fields(type_: Any) -> Iterator[tuple[int, str]]:
    """The IDs and names of the fields in a type, at any depth."""
    if isinstance(type_, dict):
        yield from ((field["id"], field["name"]) for field in type_.get("fields", ()))
        parts = (*(field["type"] for field in type_.get("fields", ())), *map(type_.get, ("element", "key", "value")))
        yield from chain.from_iterable(map(_list_fields, parts))


def _read_latest(fs: AbstractFileSystem, root: str, names: Iterable[str]) -> Any:
    """Raises ValueError unless one file has the highest version. Of two, only the catalog knows which one counts."""
    found = ((name, _VERSION.match(name)) for name in names if name.endswith(METADATA_SUFFIXES))
    versions = {name: int(match[1]) for name, match in found if match}
    highest = max(versions.values())
    (latest,) = (name for name, version in versions.items() if version == highest)
    with opened_in(fs, path := posixpath.join(root, METADATA_FOLDER, latest)) as stored:
        return json.loads(decompressed(stored, path).read())


def _list_sizes(fs: AbstractFileSystem, folder: str) -> Iterator[int]:
    for name, entry in folder_entries(fs, folder).items():
        if entry.kind == "folder":
            yield from _list_sizes(fs, entry.path)
        elif name.lower().endswith(".parquet"):
            yield entry.version.size

"""Spark's checkpoint of a query -> the offsets up to which its sources have delivered their rows.

Spark writes `offsets/N` when it plans batch N, and `commits/N` when the sink has the rows. Both begin with a line that
states their version. In `offsets/N`, a line of settings follows, and then one for each source:

    v1
    {"batchWatermarkMs": 0, ...}
    {"version": 4, "files": {...}}
    -

A dash is a source without an offset so far. In version 2, these lines begin with the source's name and a colon.
"""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, Any

from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import list_names, opened_in
from pbio_spark.storage.listing import find_entry
from pbio_spark.storage.locations import full_path, locate

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

_FOLDER_HINT = "name the folder that the query has as its checkpointLocation"
_RESTORE_HINT = "if the query is running, try again; otherwise restore the checkpoint from a copy"


def read_committed_offsets(checkpoint: str) -> list[Any] | None:
    """The offset of each source after the last committed batch; None if no batch has been committed.

    An offset that is no JSON, as other sources may have it, is None.

    Raises PBIO_PATH_NOT_FOUND, PBIO_BAD_OFFSET, PBIO_NO_PERMISSION, PBIO_FILE_SYSTEM.
    """
    fs, root = locate(checkpoint)
    root = root.rstrip("/")
    if find_entry(fs, root) is None:
        reason = "the checkpoint does not exist"
        raise PathNotFoundError("PBIO_PATH_NOT_FOUND", reason, file=full_path(fs, root), hint=_FOLDER_HINT)
    with translated(root, fs):
        if {"metadata", "offsets"}.isdisjoint(list_names(fs, root)):
            reason = "this is no checkpoint of a streaming query"
            raise PbioError("PBIO_BAD_OFFSET", reason, file=full_path(fs, root), hint=_FOLDER_HINT)
        batches = [int(name) for name in list_names(fs, f"{root}/commits") if re.fullmatch("[0-9]+", name)]
    if not batches:
        return None
    _read_lines(fs, f"{root}/commits/{max(batches)}")  # Spark does not accept a torn one either.
    version, _, *sources = _read_lines(fs, f"{root}/offsets/{max(batches)}")
    return [_parse_offset(line if version == "v1" else line.partition(":")[2]) for line in sources]


def _read_lines(fs: AbstractFileSystem, path: str) -> list[str]:
    """The lines of a file of Spark's logs, of which there are at least two."""
    try:
        with opened_in(fs, path) as source:
            lines = source.read().decode(errors="replace").rstrip("\n").split("\n")
    except FileNotFoundError:
        reason = "the checkpoint lacks this file of its last committed batch"
        raise PbioError("PBIO_BAD_OFFSET", reason, file=full_path(fs, path), hint=_RESTORE_HINT) from None
    if len(lines) < 2 or lines[0] not in ("v1", "v2"):
        reason = "this file of the checkpoint is corrupt, or of an unknown version of Spark"
        raise PbioError("PBIO_BAD_OFFSET", reason, file=full_path(fs, path), hint=_RESTORE_HINT)
    return lines


def _parse_offset(line: str) -> Any:
    try:
        return json.loads(line)
    except ValueError:
        return None

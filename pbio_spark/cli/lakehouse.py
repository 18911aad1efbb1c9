"""Notices when `pbio convert` is given Parquet files of a Delta or Iceberg table.

Such a table keeps the files of deleted and replaced rows, and only its log says which rows count. Delta's log is read,
and a file with deleted rows is refused. Of an Iceberg table all files are refused, unless it has no such rows.
"""

from __future__ import annotations

import logging
import os
import posixpath
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from pbio_spark.base.errors import PbioError
from pbio_spark.cli.delta_log import LOG_FOLDER, DeltaLog, FileState
from pbio_spark.cli.iceberg_metadata import METADATA_FOLDER, METADATA_SUFFIXES, has_only_current_rows
from pbio_spark.storage.listing import folder_entries, map_requests
from pbio_spark.storage.locations import for_reading, full_path, is_local, locate, protocols

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

log = logging.getLogger("pbio_spark.source.write")


def check_table_files(files: Iterable[str]) -> None:
    """Check the tables to which some Parquet files belong, and warn once of each of Delta. Raises PBIO_DELETED_ROWS."""
    for fs, below in _group_by_folders(files):
        logs = map_requests(fs, partial(_list_names, fs, LOG_FOLDER), below)
        metadata = map_requests(fs, partial(_list_names, fs, METADATA_FOLDER), below)
        claimed: set[str] = set()
        # In reverse order, a table comes before one that has it in its folder.
        for folder, log_names, metadata_names in sorted(zip(below, logs, metadata, strict=True), reverse=True):
            is_iceberg = any(name.endswith(METADATA_SUFFIXES) for name in metadata_names)
            if not (log_names or is_iceberg):
                continue
            paths = [path for path in below[folder] if path not in claimed]
            claimed.update(paths)
            if paths and log_names:
                _check_delta(fs, folder, log_names, paths)
            elif paths and not has_only_current_rows(fs, folder, metadata_names):
                reason = "the Parquet files of this Iceberg table may hold deleted or replaced rows, or former columns"
                hint = (
                    "for the table's rows, load it with pyiceberg and use pbio.write(table.scan().to_arrow(), OUTPUT); "
                    "or read it with Spark, and write it with format('pbio')"
                )
                raise PbioError("PBIO_DELETED_ROWS", reason, file=full_path(fs, folder), hint=hint)


def _group_by_folders(files: Iterable[str]) -> Iterator[tuple[AbstractFileSystem, dict[str, list[str]]]]:
    """Give each file system with all folders above the files, and for each folder the files below it."""
    stores: dict[str, tuple[AbstractFileSystem, dict[str, list[str]]]] = {}
    for file in files:
        fs, path = locate(for_reading(file))
        if "http" in protocols(fs):  # a web server may answer to any name
            continue
        _, below = stores.setdefault(full_path(fs, path).removesuffix(path), (fs, defaultdict(list)))
        path = os.path.realpath(path) if is_local(fs) else path
        for folder in map(str, PurePosixPath(path).parents):
            if folder != ".":
                below[folder].append(path)
    yield from stores.values()


def _list_names(fs: AbstractFileSystem, subfolder: str, folder: str) -> list[str]:
    try:
        return list(folder_entries(fs, posixpath.join(folder, subfolder)))
    except OSError, PbioError:  # most folders have none, and a user may lack permission for those above
        return []


def _check_delta(fs: AbstractFileSystem, root: str, log_names: Sequence[str], paths: Sequence[str]) -> None:
    table = full_path(fs, root)
    hint = (
        f"for the table's rows, use pbio.write(deltalake.DeltaTable({table!r}).scan(), OUTPUT); or read it "
        "with Spark's format('delta'), and write it with format('pbio')"
    )
    delta_log = DeltaLog(fs, root, log_names)
    not_data = tuple(posixpath.join(root, name, "") for name in (LOG_FOLDER, "_change_data"))
    states = delta_log.find_states([path for path in paths if not path.startswith(not_data)])
    for path, state in states.items():
        if state in (FileState.REMOVED, FileState.HAS_DELETIONS):
            fact = "no longer has this file" if state is FileState.REMOVED else "has deleted rows of this file"
            raise PbioError("PBIO_DELETED_ROWS", f"the Delta table {fact}", file=full_path(fs, path), hint=hint)
    unknown = [path for path, state in states.items() if state is FileState.UNKNOWN]
    if delta_log.unreadable:
        risk = f"{LOG_FOLDER}/{delta_log.unreadable[0]} cannot be read, so deleted rows may be converted"
    elif unknown:
        risk = f"files that its log does not name are converted too, such as {posixpath.relpath(unknown[0], root)}"
    else:
        risk = "its files are converted as plain Parquet, without the table's schema"
    log.warning("%s is a Delta table: %s; %s", table, risk, hint, extra={"code": "PBIO_DELETED_ROWS"})

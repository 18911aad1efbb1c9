"""What an overwrite replaces: the data files that a reader of the folder sees, and their sidecars; nothing else.

A data file is one whose name and first bytes are those of one. Other files stay, and are named in the log. If they are
the majority, or if old records would stay among the new ones, the overwrite was hardly meant, and is refused.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Collection, Iterable, Sequence
from functools import partial
from itertools import compress
from typing import TYPE_CHECKING

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.predicates import Predicate, conditions
from pbio_spark.storage.codecs import without_codec_suffix
from pbio_spark.storage.compressed import decompressed
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import opened_in
from pbio_spark.storage.globs import is_hidden
from pbio_spark.storage.listing import SPACE, FolderTree, folder_entries, map_requests
from pbio_spark.storage.locations import full_path, is_local, real_path
from pbio_spark.tables.files.listing import list_files, refuse_folder_of_spaces, unescape_name
from pbio_spark.tables.files.partitions import may_have_rows
from pbio_spark.tables.files.unfinished import (
    BLOCK,
    REMOTE_BLOCK,
    STAGING,
    digest_file,
    find_hidden,
    list_ends,
    list_marks,
    list_stagings,
    list_until_steady,
)
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.write.folders import FolderColumns
from pbio_spark.wire import MAGIC
from pbio_spark.wire.indexes.sidecar import sidecar_path

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

SUFFIXES = (".ffs", ".pbio")
NAMED = 5
"""The most remaining files that a message names."""

log = logging.getLogger("pbio_spark.source")


def replaced_files(
    fs: AbstractFileSystem, root: str, folders: Collection[str] | None = None, *, with_digests: bool = False
) -> dict[str, str]:
    """The files that an overwrite of a folder removes, each with an empty text or its digest.

    Args:
        folders: below the root, as `a=1/b=2`: only what lies in these is replaced, and the rest is not looked at.
        with_digests: whether data files get their `digest_file`.

    Raises PBIO_CHANNEL_SPACE if a channel space is below the folder, PBIO_NOT_EMPTY, and PBIO_NO_PERMISSION for what
    cannot be looked at, since its records would stay.
    """
    with translated(root, fs):
        sizes = list_until_steady(partial(_list_committed, fs, root, folders))
    for path in sizes:
        folder, _, name = path.rpartition("/")
        if name == SPACE:
            raise PbioError(
                "PBIO_CHANNEL_SPACE",
                "the overwrite would remove a channel space in the folder",
                file=full_path(fs, folder),
                hint=Remedies(
                    "choose another folder",
                    Remedy("publish to a channel of the space with the option {channel}"),
                    by=", or ",
                ),
            )
    shown = [path for path in sizes if not any(map(is_hidden, path[len(root) :].strip("/").split("/")))]
    read = [path for path in shown if all("=" in name for name in path[len(root) :].strip("/").split("/")[:-1])]
    linked = [path for path in read if is_local(fs) and "=" in path.rpartition("/")[2] and os.path.isdir(path)]
    if linked:
        raise _refusal(fs, root, "an overwrite does not follow links, and records would stay in", linked)
    identified = map_requests(fs, lambda path: _identify_data(fs, path, sizes[path], with_digests), read)
    digests = dict(zip(read, identified, strict=True))
    data = [
        path for path in read if digests[path] is not None and without_codec_suffix(path).lower().endswith(SUFFIXES)
    ]
    others = sorted(set(shown) - set(data))
    misnamed = [path for path in others if digests.get(path) is not None]
    if misnamed:
        raise _refusal(
            fs, root, "an overwrite removes files named *.ffs or *.pbio, and records would stay in", misnamed
        )
    if len(others) > len(data):
        raise _refusal(fs, root, f"{len(others)} of {len(shown)} files are not data files, such as", others)
    if others:
        log.warning(
            "an overwrite of %s leaves files that are not data files: %s", full_path(fs, root), _some(root, others)
        )
    return {path: digests.get(path) or "" for file in data for path in (file, sidecar_path(file)) if path in sizes}


def _list_committed(fs: AbstractFileSystem, root: str, folders: Collection[str] | None) -> tuple[dict[str, int], bool]:
    """The files that no unfinished write stages or hides, with their sizes if remote, for `list_until_steady`."""
    fs.invalidate_cache()
    below = (
        dict.fromkeys(_files_below(root, folders), 0)
        if is_local(fs)
        else dict(sorted((entry.path, entry.version.size) for entry in FolderTree(fs).files_below(root)))
    )
    staged = {path: path[: match.end()] for path in below if (match := STAGING.search(path, len(root)))}
    stagings = {*staged.values(), *list_stagings(root, list_marks(fs, root))}
    inside = dict.fromkeys(path for path in below if not _is_beside(path[len(root) :].strip("/"), folders))
    hidden = {*find_hidden(fs, stagings, inside.__contains__), *staged}
    return {path: below[path] for path in inside if path not in hidden}, bool(stagings)


def refuse_row_condition(predicate: Predicate, folders: FolderColumns) -> None:
    """Raise PBIO_UNSUPPORTED_OPERATION unless the condition of an overwrite tests only partition columns."""
    names = {column.name for column in folders.columns}
    for condition in conditions(predicate):
        if condition.path[0] not in names:
            reason = f"an overwrite replaces whole partitions, and {condition.path[0]!r} is no partition column"
            raise PbioError("PBIO_UNSUPPORTED_OPERATION", reason, hint="overwrite all rows, or select by partitions")


def matching_folders(path: str, predicate: Predicate, folders: FolderColumns) -> set[str]:
    """The folders below a path, as `a=1/b=2`, whose values meet a predicate. Raises what `list_files` raises."""
    files = list_files((path,), Options(recursive_file_lookup=False), may_be_gone=lambda _: True)
    matching = compress(files, may_have_rows(files, predicate, pa.schema(folders.columns)))
    return {"/".join(file.path.split("/")[-1 - len(folders.names) : -1]) for file in matching}


def refuse_read_files(root: str, replaced: Iterable[str], read: Iterable[str]) -> None:
    """Raise PBIO_OVERWRITES_ITSELF if an overwrite would remove what its own query reads.

    Args:
        replaced: paths from `full_path`.
        read: paths from `real_path`.
    """
    known = set(read)
    both = next((path for path in replaced if known and real_path(path) in known), None)
    if both is not None:
        raise PbioError(
            "PBIO_OVERWRITES_ITSELF",
            f"the query reads what it overwrites, such as {both}",
            file=root,
            hint="write to another folder; or, only with the JVM adapter, cache() the rows first. Nothing was removed",
        )


def refuse_other_columns(
    fs: AbstractFileSystem, root: str, names: Sequence[str], without: Collection[str] = ()
) -> None:
    """Raise PBIO_BAD_PARTITIONS if a folder, without some files, is partitioned by other columns than the new ones."""
    there = folder_columns(fs, root, without)
    if there is None or there == tuple(names):
        return
    refuse_folder_of_spaces([full_path(fs, root)])
    raise PbioError(
        "PBIO_BAD_PARTITIONS",
        f"the folder is partitioned by {', '.join(there) or 'nothing'}, and the new files by "
        f"{', '.join(names) or 'nothing'}: it would no longer be readable",
        file=full_path(fs, root),
        hint=Remedy("set {partitionColumns} to {}", ",".join(there))
        if there
        else Remedy("leave {partitionColumns} out"),
    )


def folder_columns(fs: AbstractFileSystem, folder: str, hidden: Collection[str] = ()) -> tuple[str, ...] | None:
    """The columns of the `k=v` folders that lead to the first file below a folder; None without a file."""
    try:
        entries = sorted(folder_entries(fs, folder).items())
    except FileNotFoundError:
        return None
    hidden = {*hidden, *find_hidden(fs, list_stagings(folder, dict(entries)))}
    shown = [(entry.name, entry) for name, entry in entries if not is_hidden(name) and entry.path not in hidden]
    if any(entry.kind == "file" for _, entry in shown):
        return ()
    for name, entry in shown:
        if entry.kind == "folder" and "=" in name:
            below = folder_columns(fs, entry.path, hidden)
            if below is not None:
                return (unescape_name(name.partition("=")[0]), *below)
    return None


def _is_beside(path: str, folders: Collection[str] | None) -> bool:
    """Whether a file is outside some folders."""
    return folders is not None and path.rpartition("/")[0] not in folders


def _files_below(root: str, folders: Collection[str] | None) -> list[str]:
    """The files below a folder of this machine, and the links to folders. Raises OSError for an unreadable folder."""

    def refuse(error: OSError) -> None:
        if not isinstance(error, FileNotFoundError):
            raise error

    found: list[str] = []
    for top in [root] if folders is None else [f"{root.rstrip('/')}/{folder}" for folder in folders]:
        for folder, names, files in os.walk(top, onerror=refuse):
            found += (f"{folder.rstrip('/')}/{name}" for name in files)
            found += (path for name in names if os.path.islink(path := f"{folder.rstrip('/')}/{name}"))
    return sorted(found)


def _identify_data(fs: AbstractFileSystem, path: str, size: int, with_digest: bool) -> str | None:
    """The digest of a data file, or an empty text if none is wanted; None for another file."""
    block = BLOCK if is_local(fs) or size <= BLOCK else REMOTE_BLOCK
    try:
        with opened_in(fs, path, list_ends(size, block) if with_digest and size else [range(len(MAGIC))]) as stored:
            source = decompressed(stored, full_path(fs, path))
            if source.read(len(MAGIC)) != MAGIC:
                return None
            return digest_file(stored, block) if with_digest else ""
    except FileNotFoundError:  # a broken link
        return None
    except PbioError as error:
        if error.code not in ("PBIO_NOT_FFS", "PBIO_PATH_NOT_FOUND", "PBIO_BAD_COMPRESSION"):
            raise
        return None  # a pipe, or a link to a folder or to itself


def _refusal(fs: AbstractFileSystem, root: str, reason: str, files: Sequence[str]) -> PbioError:
    hint = "choose another folder, or remove these files yourself"
    return PbioError("PBIO_NOT_EMPTY", f"{reason} {_some(root, files)}", file=full_path(fs, root), hint=hint)


def _some(root: str, files: Sequence[str]) -> str:
    names = [path[len(root) :].strip("/") for path in files]
    more = f" and {len(names) - NAMED} more" if len(names) > NAMED else ""
    return ", ".join(names[:NAMED]) + more

"""A stream's checkpoint and its folder -> how far each existing file has been delivered.

People delete files by this, so `read` needs proof: the file has all that the last committed offset knows of it, and
nothing after that could be or become a record. Any other file has `more`, or is `behind`, and a note says why if a run
of the stream may not be enough.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Literal

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.locations import for_reading, full_path, locate
from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.archives import is_unfinished
from pbio_spark.tables.file_stream.checkpoint import read_committed_offsets
from pbio_spark.tables.file_stream.folders import Folders
from pbio_spark.tables.file_stream.follower import FileFollower
from pbio_spark.tables.file_stream.migration import migrate
from pbio_spark.tables.file_stream.progress import NOWHERE, FileProgress, Progress, progress_from_json, version_of
from pbio_spark.tables.file_stream.stat import FileStat, key_of, open_unchanged
from pbio_spark.tables.file_stream.walks import FileWalk
from pbio_spark.tables.options.options import Options
from pbio_spark.wire.holes import skip_padding

_SECTOR = 512
"""So many zeros at the end of a file may be space that its logger will fill."""
_SAME_SECOND = 1.0
"""Many tools that copy a file keep its time only to the second."""
_DIFFERS = "it differs from what was read at this path, unless the stream has other options"


@dataclass(frozen=True, slots=True)
class FileStatus:
    """How far one file has been delivered.

    Attributes:
        records: how many committed batches have read of it, including those that the query leaves out on purpose.
        note: what else must be known before the file is removed; mostly empty.
    """

    path: str
    records: int
    state: Literal["read", "more", "behind"]
    note: str = ""


def list_statuses(checkpoint: str, folder: str, options: Options) -> list[FileStatus]:
    """The status of each file that a stream with these options finds in a folder, ordered by path.

    If several sources of the query read the folder, the one that has read the least of a file decides.

    Raises PBIO_BAD_OFFSET, and what `read_committed_offsets`, `Folders.look` and `migrate` raise.
    """
    offsets = read_committed_offsets(checkpoint)
    stats = Folders([folder], options).look(Progress())
    by_source = [
        _list_for_source(FileFollower([folder], options, compares_all=True), offset, stats)
        for offset in _select_sources(offsets, checkpoint, folder, stats)
    ]
    least = (
        min(statuses, key=lambda status: (status.state == "read", status.records))
        for statuses in zip(*by_source, strict=True)
    )
    return sorted(least, key=lambda status: status.path)


def _select_sources(
    offsets: Sequence[Any] | None, checkpoint: str, folder: str, stats: Sequence[FileStat]
) -> Sequence[Mapping[str, Any] | None]:
    """The offsets of the sources that read a folder; None stands for one that has delivered nothing."""
    if offsets is None:
        return [None]
    of_files = [offset for offset in offsets if isinstance(offset, dict) and isinstance(offset.get("files"), dict)]
    if not of_files:
        reason = "the checkpoint has no valid offset of a stream of PBIO files or C logs"
        hint = "name the checkpoint of the query that reads this folder"
        raise PbioError("PBIO_BAD_OFFSET", reason, file=checkpoint, hint=hint)
    if len(of_files) == 1:  # Its folder may have moved, and its files are known by their records.
        return of_files
    of_folder = [offset for offset in of_files if _has_read_in(offset, folder, stats)]
    if not of_folder:
        reason = f"the query has {len(of_files)} streams of files, and none has read a file in {folder}"
        hint = "name the folder as the query does; if it has moved, let the query run first"
        raise PbioError("PBIO_BAD_OFFSET", reason, file=checkpoint, hint=hint)
    return of_folder


def _has_read_in(offset: Mapping[str, Any], folder: str, stats: Sequence[FileStat]) -> bool:
    """Whether a source has read a file at the path of an existing one, or directly in the folder."""
    if version_of(offset) == 1:
        keys = {key_of(path) for path in offset["files"]}
    else:
        keys = {file.key for file in progress_from_json(offset).files}
    root = full_path(*locate(for_reading(folder))).rstrip("/")
    in_folder = (key_of(f"{root}/{path.rpartition('/')[2]}") for path in offset["files"])
    return not keys.isdisjoint((*in_folder, *(stat.key for stat in stats)))


def _list_for_source(
    follower: FileFollower, offset: Mapping[str, Any] | None, stats: Sequence[FileStat]
) -> list[FileStatus]:
    is_first_version = offset is not None and version_of(offset) == 1
    if offset is None:
        progress = Progress()
    else:
        progress = migrate(offset, offset, follower.folders) if is_first_version else progress_from_json(offset)
    if (headers := follower.folders.headers) is not None:
        stats = headers.apply(stats, progress)  # A log keeps the header with which this source has read it.
    matched = follower.match(progress.files, stats)
    behind = follower.list_behind(progress, stats, matched)
    lost = {file.key: file for file in matched.gone}
    statuses = []
    for stat in stats:
        origin = matched.origins.get(stat.path)
        if stat.path in behind:
            known = lost.get(stat.key)
            status = FileStatus(stat.path, 0 if known is None else known.to.ordinal, "behind")
        elif headers is not None and stat.path in headers.waiting:
            status = FileStatus(stat.path, 0, "more", "no header of the list can be chosen for it so far")
        else:
            status = _find_status(stat, origin)
        if status.state == "more" and origin is None and stat.key in lost:
            status = replace(status, note=status.note or _DIFFERS)
        if is_first_version and origin is not None:
            status = _doubt_changed(status, stat, origin)
        statuses.append(status)
    return statuses


def _doubt_changed(status: FileStatus, stat: FileStat, origin: FileProgress) -> FileStatus:
    """Release 0.1.0 kept a digest of only the last record, so only a file's time vouches for the others."""
    if status.state != "read" or abs(stat.file.modified - origin.modified) < _SAME_SECOND:
        return status
    note = "its time has changed, and a checkpoint of release 0.1.0 knows only its last record"
    return replace(status, state="more", note=note)


def _find_status(stat: FileStat, origin: FileProgress | None) -> FileStatus:
    """The status of a file that is not behind. `origin` is what was read of it."""
    start, head = (NOWHERE, "") if origin is None else (origin.to, origin.head)
    more = FileStatus(stat.path, start.ordinal, "more")
    try:
        step = FileWalk(stat, start, stat.file.size, head, {}, ()).run(1)
        if step is None:
            return replace(more, note=_DIFFERS)
        if step.to.ordinal > start.ordinal:
            return more
        if note := _describe_rest(stat, step):
            return replace(more, note=note)
        is_padded = stat.file.size >= _SECTOR and _has_only_zeros(stat, stat.file.size - _SECTOR)
    except FileNotFoundError:
        return replace(more, note="it has just been moved or replaced")
    except PbioError as error:
        return replace(more, note=f"{error.code}: {error.reason}")
    return replace(more, state="read", note="it ends in zeros, which may be preallocated space" if is_padded else "")


def _describe_rest(stat: FileStat, step: Advance) -> str:
    """Why a file is not read to its end, although a walk has found no further record; empty if it is."""
    offset = step.to.offset
    rest = stat.file.size - offset
    if is_unfinished(stat):
        return "it ends inside a compressed frame"
    if step.damage is not None:
        return f"it is damaged after byte {offset}"
    # Only an FFS file says of its last bytes that they are no records. In a C log that would depend on the options.
    has_rest = step.cut is not None or step.junk or (rest and stat.file.raw is not None)
    if has_rest and rest and _has_only_zeros(stat, offset):
        return f"its last {rest} bytes are zeros, which may be preallocated space"
    if has_rest:
        return f"its last {rest} bytes are no whole record" if rest else "it lacks records that its header announces"
    return "" if step.to.ordinal else "it has no record yet"


def _has_only_zeros(stat: FileStat, start: int) -> bool:
    with open_unchanged(stat) as source:
        return skip_padding(source, start, is_thorough=True) is None

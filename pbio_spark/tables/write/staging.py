"""Files that tasks have written to a hidden folder, and their move to the place where readers see them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from pbio_spark.storage.buckets import bucket_of
from pbio_spark.storage.files import make_folder, move_file
from pbio_spark.storage.listing import find_file, map_requests
from pbio_spark.storage.version import FileVersion
from pbio_spark.wire.indexes.sidecar import FileIndex, sidecar_path, write_sidecar
from pbio_spark.wire.indexes.summary import Summarized

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

OUTLINED = 256 << 10
"""A file of at least this many bytes gets a sidecar, even with one block: it serves where the summary does not."""


@dataclass(frozen=True, slots=True)
class StagedFile:
    """A complete file in a staging folder.

    Attributes:
        path: below the staging folder, which is also its place in the target.
        index: but for the time, which a move may change; None if it gets none.
        size: its stored bytes, for the metrics of its task.
    """

    path: str
    records: int
    index: FileIndex | None = None
    size: int = field(default=0, compare=False)

    @property
    def sidecar(self) -> FileIndex | None:
        """Its index, if that is stored beside it, and not only in the folder's summary."""
        index = self.index
        return index if index is not None and (index.points or index.sums or index.size >= OUTLINED) else None

    @property
    def paths(self) -> tuple[str, ...]:
        """With that of its sidecar."""
        return (self.path, sidecar_path(self.path)) if self.sidecar else (self.path,)


def place_files(
    fs: AbstractFileSystem, staging: str, root: str, files: Sequence[StagedFile], moved: Sequence[StagedFile] = ()
) -> list[Summarized]:
    """Move files from a staging folder to a folder, and index them there. Returns their entries for the summary.

    In a bucket they are copied, many at once; the originals go when the staging folder is removed.

    Args:
        moved: files that are only indexed, if they are still there. They may have been changed since, so they get no
            digest.
    """
    bucket = bucket_of(fs)

    def place(file: StagedFile) -> Summarized | None:
        source, target = f"{staging}/{file.path}", f"{root}/{file.path}"
        if bucket is None:
            make_folder(fs, target.rpartition("/")[0])
            move_file(fs, source, target)
            return _index_placed(fs, root, file)
        size = bucket.head(source)["size"] if file.index is None else file.index.stored_size
        return _index_placed(fs, root, file, bucket.copy(source, target, size))

    def index(file: StagedFile) -> Summarized | None:
        return _index_placed(fs, root, replace(file, index=file.index and replace(file.index, digest=None)))

    placed = map_requests(fs, place, files) + map_requests(fs, index, moved)
    return [file for file in placed if file is not None]


def _index_placed(
    fs: AbstractFileSystem, root: str, file: StagedFile, version: FileVersion | None = None
) -> Summarized | None:
    """Write the sidecar of a file, if it gets one and is still there. Returns its entry for the summary."""
    target = f"{root}/{file.path}"
    if file.index is None:
        return None
    if version is None or (file.sidecar and not version.modified):
        if (placed := find_file(fs, target)) is None:
            return None
        version = placed.version
    index = file.index.placed(version)
    return Summarized(file.path, version.stamp, write_sidecar(fs, target, index) if file.sidecar else "", index)

"""Files that tasks have written to a hidden folder, and their move to the place where readers see them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pbio_spark.storage.files import make_folder, move_file
from pbio_spark.storage.listing import find_entry
from pbio_spark.wire.hints.sidecar import FileIndex, write_sidecar

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


@dataclass(frozen=True, slots=True)
class StagedFile:
    """A complete file in a staging folder.

    Attributes:
        path: below the staging folder, which is also its place in the target.
        is_masked: whether nulls made the task leave the job's format.
        index: for its sidecar, but for the time, which a move may change; None if it gets none.
    """

    path: str
    records: int
    is_masked: bool = False
    index: FileIndex | None = None


def place_files(fs: AbstractFileSystem, staging: str, root: str, files: Iterable[StagedFile]) -> None:
    """Move files from a staging folder to a folder."""
    for file in files:
        target = f"{root}/{file.path}"
        make_folder(fs, target.rpartition("/")[0])
        move_file(fs, f"{staging}/{file.path}", target)
        index_placed(fs, root, file)


def index_placed(fs: AbstractFileSystem, root: str, file: StagedFile) -> None:
    """Write the sidecar of a file that has been moved, if it gets one and is still there."""
    target = f"{root}/{file.path}"
    if file.index is not None and (placed := find_entry(fs, target)) is not None:
        write_sidecar(fs, target, replace(file.index, modified=placed.version.modified))

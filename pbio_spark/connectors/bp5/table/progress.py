"""The offsets of a stream of BP5 folders: for each folder, how many steps are read and the index up to there."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any, TypeAlias

import msgspec

from pbio_spark.base.checkpoint_hints import OF_ANOTHER_QUERY
from pbio_spark.base.stored_formats import BP5_OFFSET, reading_offset


class FolderProgress(msgspec.Struct, frozen=True):
    """How far a folder has been read.

    Attributes:
        steps: the number of steps read.
        index: the bytes of md.idx for these steps, its header included.
        digest: of the bytes after the header, which itself changes while a writer is active.
    """

    steps: int
    index: int = 64
    digest: str = ""


Progress: TypeAlias = Mapping[str, FolderProgress]


class _Stored(msgspec.Struct):
    folders: dict[str, FolderProgress]


def digest_of(index: bytes) -> str:
    return hashlib.blake2b(index[64:], digest_size=8).hexdigest()


def progress_to_json(progress: Progress) -> dict[str, Any]:
    return BP5_OFFSET.marked(
        {
            "folders": msgspec.to_builtins(
                {str(path): folder_progress for path, folder_progress in sorted(progress.items())}
            )
        }
    )


def json_to_progress(offset: Mapping[str, Any]) -> dict[str, FolderProgress]:
    """The progress in an offset. Raises PBIO_BAD_OFFSET for an offset of another source."""
    with reading_offset(offset, BP5_OFFSET, "is not an offset of BP5 folders", OF_ANOTHER_QUERY):
        return msgspec.convert(offset, _Stored).folders

"""The errors for a local path that Spark's driver and executors do not share."""

from __future__ import annotations

import os
from collections.abc import Iterable

from ecode.support.remedies import Remedies, recall_hint
from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.storage.errors import translated

_SHARE = "mount the folder under the same path on the driver and all executors, or use a bucket"

_OF_MISSING_FILES = ("PBIO_PATH_NOT_FOUND", "PBIO_ROWS_GONE", "PBIO_BAD_LOG", "PBIO_BAD_BP5", "PBIO_NO_PERMISSION")
"""What a task raises for a file that it cannot find or create."""


def check_shared(paths: Iterable[str]) -> None:
    """Before a commit, raise PBIO_PATH_NOT_FOUND unless the driver sees the local files that tasks have written."""
    for path in paths:
        try:
            with translated(path):
                os.stat(path)
        except FileNotFoundError:
            reason = "the driver does not see a file that a task wrote, so nothing was committed"
            raise PathNotFoundError("PBIO_PATH_NOT_FOUND", reason, file=path, hint=_SHARE) from None


def suggest_sharing(error: PbioError) -> None:
    """Add to the hint of a task's error, if it is about a local path that the task does not see.

    A task cannot tell such a path from one that was removed, so the other remedies stay.
    """
    path = (error.file or "").removeprefix("file://").removeprefix("file:")
    remedy = f"if the driver sees this path, {_SHARE}"
    hint = recall_hint(error)
    parts = hint.parts if isinstance(hint, Remedies) else (hint,)
    is_suggested = _SHARE in parts or remedy in parts
    if not path or "://" in path or is_suggested:
        return
    if error.code == "PBIO_NO_SPACE" or (error.code in _OF_MISSING_FILES and not os.path.lexists(path)):
        error.hint = Remedies(remedy, hint, by="; or else ")

"""Ages by the clock of a file system, which is the only one that the machines of its users share."""

from __future__ import annotations

import uuid
from typing import TYPE_CHECKING

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.buckets import requests_of
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import remove_files
from pbio_spark.storage.version import FileVersion

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


def is_recent(fs: AbstractFileSystem, path: str, seconds: float, scratch: str) -> bool:
    """Whether the file system shows that a file is younger than some seconds; False if it cannot tell.

    Ask it before acting on an age that machines' clocks have given. It writes a temporary file to the folder `scratch`.
    """
    requests = requests_of(fs)
    probe = f"{scratch}/.{uuid.uuid4().hex}.tmp"
    try:
        with translated(path, fs):
            written = FileVersion.of_info(requests.head(path)).modified
            requests.write(probe, b"")
            now = FileVersion.of_info(requests.head(probe)).modified
            remove_files(fs, [probe])
    except PbioError, FileNotFoundError:
        return False
    return bool(written) and now - written < seconds

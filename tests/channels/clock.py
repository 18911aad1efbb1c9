"""A clock for tests, which runs and jumps on command."""

from __future__ import annotations

import os
import time
from datetime import timedelta

import pytest

from pbio_spark.channels.log.files import Folder
from pbio_spark.storage.buckets import Bucket
from pbio_spark.storage.locations import is_local

NOW = 1_700_000_000_000_000
DAY = 86_400_000_000


def stamp_files(monkeypatch: pytest.MonkeyPatch, now=lambda: time.time_ns()) -> None:
    """Give the disk another clock, in nanoseconds, for the files that spaces write from now on."""
    write_in_space = Folder._written
    write_probe = Bucket.write

    def stamp_in_space(folder, name, write):
        result = write_in_space(folder, name, write)
        if folder.is_local and result is not False:
            os.utime(folder.path(name), ns=(now(), now()))
        return result

    def stamp_probe(bucket, path, data):
        version = write_probe(bucket, path, data)
        if is_local(bucket.fs):
            os.utime(path, ns=(now(), now()))
        return version

    monkeypatch.setattr(Folder, "_written", stamp_in_space)
    monkeypatch.setattr(Bucket, "write", stamp_probe)


class Clock:
    """The machine's clock, as all that asks `time.time_ns` sees it, and that of its disk.

    Attributes:
        now: in microseconds since 1970 UTC.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.now = NOW
        monkeypatch.setattr("time.time_ns", lambda: self.now * 1000)
        stamp_files(monkeypatch)

    def go(self, **span: float) -> None:
        self.now += timedelta(**span) // timedelta(microseconds=1)

"""A landing folder and the guide's nightly job over it, on a clock that tests move."""

import os
import struct
import time

import pytest

import pbio_spark as pbio
from pbio_spark.tables.file_stream import follower
from tests.spark.channels.query import Query

HEADER = "struct tick { long long n; double half; };"
DAY = 86400


class Landing:
    """
    Attributes:
        offset: the job's checkpoint.
    """

    def __init__(self, root, kind, monkeypatch):
        self.root, self.folder, self.kind, self.offset, self.ahead = root, root / "in", kind, None, 0
        self.folder.mkdir()
        self.options = {"pbio.schemaLocation": root / "schema", "recursiveFileLookup": True}
        if kind == "c":
            self.options |= {"cHeader": HEADER, "machine": "x86_64"}
        now = time.time
        monkeypatch.setattr(time, "time", lambda: now() + self.ahead)
        monkeypatch.setattr(follower, "LONGEST_IDLE", 0)

    def to_bytes(self, numbers):
        if self.kind == "c":
            return b"".join(struct.pack("<qd", number, number + 0.1) for number in numbers)
        made = self.root / "made"
        with pbio.open_writer(made, {"tick": {"n": "int64", "half": "float64"}}, checksums=False) as writer:
            writer.write([{"n": number, "half": number + 0.1} for number in numbers])
        return made.read_bytes()

    def put(self, name, numbers, *, age=0, is_in_place=True):
        """Write a file, with a time that no other has."""
        path, self.ahead = self.folder / name, self.ahead + 3
        path.parent.mkdir(exist_ok=True)
        if not is_in_place:
            path.unlink(missing_ok=True)
        path.write_bytes(self.to_bytes(numbers))
        os.utime(path, (time.time() - age,) * 2)
        return path

    def start(self, **options):
        return Query(self.folder, self.offset, **self.options | options)

    def drain(self, query):
        numbers = [number for batch in query.numbers() for number in batch]
        self.offset = query.offset
        return numbers

    def run(self, **options):
        """The numbers that one run delivers."""
        return self.drain(self.start(**options))

    def stops(self, code, **options):
        """The error of a run, which its retry has too."""
        for _ in range(2):
            with pytest.raises(pbio.PbioError, match=code) as raised:
                self.run(**options)
        return raised.value

"""The logs that devices write, as bytes and back, without the package's readers.

A record has a number, and a second field that follows from it, so that bytes which are no record do not pass for one.
"""

import gzip
import struct
import tempfile
import zlib
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

import pbio_spark as pbio

BOOT = 7
"""The number of the record with which a device may begin each log."""

TICK = {"tick": {"n": "int64", "proof": "int64"}}

_FIELDS = struct.Struct("<qq")
_PLAIN = "struct tick { long long n; long long proof; };"
_FRAMED = """
struct head { unsigned short sync; unsigned short size; unsigned spare; };
struct tick { struct head head; long long n; long long proof; };
"""


def proof_of(number):
    return 0x5151_5151_5151_5151 ^ number * 40_503


@dataclass(frozen=True)
class Encoding:
    """A file is its `start`, and for each record a `frame` and the two fields."""

    start: bytes = b""
    frame: bytes = b""
    options: dict = field(default_factory=dict)

    def encode(self, numbers, is_packed=False):
        data = self.start + b"".join(self.frame + _FIELDS.pack(number, proof_of(number)) for number in numbers)
        return gzip.compress(data, mtime=0) if is_packed else data

    def decode(self, data):
        """The numbers of the whole records in a file, which may be compressed or cut."""
        if data.startswith(b"\x1f\x8b"):
            data = zlib.decompressobj(wbits=31).decompress(data)
        size = len(self.frame) + _FIELDS.size
        ends = range(len(self.start) + size, len(data) + 1, size)
        return [_FIELDS.unpack_from(data, end - _FIELDS.size)[0] for end in ends]


def write_ffs(numbers):
    with tempfile.TemporaryDirectory() as folder:
        with pbio.open_writer(Path(folder, "a.ffs"), TICK, checksums=False) as writer:
            writer.write([{"n": number, "proof": proof_of(number)} for number in numbers])
        return Path(folder, "a.ffs").read_bytes()


@cache
def encoding_of(kind):
    if kind == "structs":
        return Encoding(options={"cHeader": _PLAIN})
    if kind == "frames":
        options = {
            "cHeader": _FRAMED,
            "cStruct": "tick",
            "cFrame": "head",
            "cSync": "sync == 0x62B5",
            "cLength": "size",
        }
        return Encoding(frame=struct.pack("<HHI", 0x62B5, 24, 0x01010101), options=options)
    one, two = write_ffs([1]), write_ffs([1, 2])
    item = two[len(one) :]
    encoding = Encoding(one[: -len(item)], item[: -_FIELDS.size])
    assert encoding.encode([1, 2, 3]) == write_ffs([1, 2, 3])
    return encoding


@dataclass(eq=False)
class Log:
    """A file on a device.

    Attributes:
        name: without the suffix of gzip.
        is_archived: whether it has been moved out of the stream's folder, and is mirrored no longer.
    """

    name: str
    numbers: list
    modified: float
    is_packed: bool
    is_archived: bool = False

    @property
    def file_name(self):
        return self.name + ".gz" * self.is_packed

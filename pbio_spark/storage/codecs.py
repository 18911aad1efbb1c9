"""The codecs of compressed files: their names and suffixes, and one frame compressed or decompressed.

A compressed file is a sequence of frames (gzip says members, bzip2 streams), each of which is decompressed on its own.
Arrow's codecs do the work, but do not tell where a frame ends. So frames of zstd and LZ4 are handed to them block by
block, and the others are decompressed by Python's own modules, which do tell.
"""

from __future__ import annotations

import bz2
import io
import lzma
import os
import re
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, BinaryIO

PIECE = 1 << 16
"""The most bytes that are decompressed at once."""
WINDOW = 128 << 20
"""The largest window that is decompressed. Arrow sets it for zstd."""


class WindowError(Exception):
    """A frame needs a larger window than `WINDOW`."""


class CorruptFrameError(Exception):
    """The bytes of a frame are not valid. A frame that ends early raises EOFError, after all of its data."""


@dataclass(frozen=True, slots=True)
class Codec:
    """
    Attributes:
        name: as the option `compression` has it.
        suffixes: of its files; the first is for new ones.
        magic: how a frame starts.
        pieces: the data of the frame at the position of a file, which is left at the end of the frame.
    """

    name: str
    suffixes: tuple[str, ...]
    magic: bytes
    level: int
    pieces: Callable[[BinaryIO], Iterator[bytes]]

    def compress(self, data: bytes | bytearray) -> bytes:
        """One frame, with a checksum of its data."""
        if self.name == "bzip2":  # of which Arrow has only streams
            return bz2.compress(data, self.level)
        if self.name == "xz":
            return lzma.compress(data, preset=self.level)
        import pyarrow as pa

        frame = bytes(pa.Codec(self.name, self.level).compress(data, asbytes=True))
        return frame if self.name == "gzip" else _with_checksum(frame, data, self.name)


def states_checksum(head: bytes) -> bool:
    """Whether the frame that begins with some bytes has a checksum of its data."""
    codec = codec_of_frame(head)
    if codec is None or len(head) < 8:
        return False
    return bool({"zstd": head[4] & 4, "lz4": head[4] & 4, "xz": head[7]}.get(codec.name, True))


def _with_checksum(frame: bytes, data: bytes | bytearray, codec: str) -> bytes:
    """A frame of zstd or LZ4 with the optional checksum, which Arrow verifies but does not write."""
    import xxhash

    if frame[4] & 4:
        return frame
    flags = bytes([frame[4] | 4])
    if codec == "zstd":
        head, end, checksum = flags, 5, xxhash.xxh64_intdigest(data) & 0xFFFFFFFF
    else:  # whose head ends with a checksum of its own
        end, checksum = 7 + (frame[4] & 8), xxhash.xxh32_intdigest(data)
        head = flags + frame[5 : end - 1]
        head += bytes([xxhash.xxh32_intdigest(head) >> 8 & 0xFF])
    return b"".join((frame[:4], head, frame[end:], checksum.to_bytes(4, "little")))


def _why(error: Exception) -> Exception:
    """Both zstd and xz tell a window that is too large only in words."""
    return WindowError() if re.search("too much memory|Memory usage limit", str(error)) else CorruptFrameError(error)


def _xz_pieces(stored: BinaryIO) -> Iterator[bytes]:
    return _inflated(stored, lzma.LZMADecompressor(lzma.FORMAT_XZ, WINDOW + (1 << 20)))


def _inflated(stored: BinaryIO, decompressor: Any) -> Iterator[bytes]:
    """The pieces of a frame by a decompressor of zlib, which returns unused input, or of bz2 or lzma, which keep it."""
    piece = b""
    while not decompressor.eof:
        data = getattr(decompressor, "unconsumed_tail", b"")
        if not (data or piece or (data := stored.read(PIECE))):
            raise EOFError
        try:
            piece = decompressor.decompress(data, PIECE)
        except (zlib.error, lzma.LZMAError, OSError) as error:
            raise _why(error) from None
        yield piece
    stored.seek(-len(decompressor.unused_data), os.SEEK_CUR)


def _zstd_blocks(take: Callable[[int], bytes]) -> Iterator[bytes]:
    """The bytes of a frame of zstd (RFC 8878, 3.1.1); `take` returns the next bytes, fewer at the end of the file."""
    yield (head := take(5))
    yield take((not head[4] & 32) + (0, 1, 2, 4)[head[4] & 3] + _zstd_size_width(head))
    word = 0
    while not word & 1:
        yield (block := take(3))
        word = int.from_bytes(block, "little")
        yield take(1 if word >> 1 & 3 == 1 else word >> 3)
    yield take(head[4] & 4)


def _zstd_size_width(head: bytes) -> int:
    """The number of bytes, the last of a frame's header, that state the size of its data."""
    return (head[4] >> 5 & 1, 2, 4, 8)[head[4] >> 6]


def _lz4_blocks(take: Callable[[int], bytes]) -> Iterator[bytes]:
    """The same for LZ4's frame format."""
    yield (head := take(5))
    yield take(2 + (head[4] & 8) + 4 * (head[4] & 1))
    while True:
        yield (block := take(4))
        if not (word := int.from_bytes(block, "little")):
            break
        if (size := word & 0x7FFFFFFF) > 4 << 20:
            raise CorruptFrameError(f"a block claims {size} bytes")
        yield take(size + (head[4] >> 2 & 4))
    yield take(head[4] & 4)


_Blocks = Callable[[Callable[[int], bytes]], Iterator[bytes]]


class _Frame(io.RawIOBase):
    """The stored bytes of one frame, as a file that ends with it."""

    def __init__(self, stored: BinaryIO, blocks: _Blocks) -> None:
        self._stored, self._blocks, self._rest = stored, blocks(self._take), memoryview(b"")
        self._is_short = self.is_truncated = False
        self.failure: Exception | None = None
        """What reading the file has raised, which is not the codec's error."""

    def _take(self, size: int) -> bytes:
        data = self._stored.read(size)
        self._is_short = len(data) < size
        return data

    def readable(self) -> bool:
        return True

    def read(self, size: int = -1) -> Any:
        try:
            while not self._rest and not self._is_short and (block := next(self._blocks, None)) is not None:
                self._rest = memoryview(block)
        except Exception as error:
            self.failure = error
            raise
        data, self._rest = self._rest[:size], self._rest[size:]
        self.is_truncated = self._is_short and not data
        return data


def _by_arrow(stored: BinaryIO, name: str, blocks: _Blocks) -> Iterator[bytes]:
    """Arrow drops the data of the read that meets a truncated end, so that read is repeated byte by byte."""
    import pyarrow as pa

    start, done = stored.tell(), 0
    for size in (PIECE, 1):
        stored.seek(start)
        frame = _Frame(stored, blocks)
        try:
            with pa.CompressedInputStream(pa.PythonFile(frame, "r"), name) as stream:
                for _ in range(done):
                    stream.read(PIECE)
                while piece := stream.read(size):
                    done += 1
                    yield piece
        except OSError as error:
            if frame.failure is not None:
                raise frame.failure from None
            if not frame.is_truncated:
                raise _why(error) from None
        if not frame.is_truncated:
            return
    raise EOFError


CODECS = {
    codec.name: codec
    for codec in (
        Codec("zstd", (".zst", ".zstd"), b"\x28\xb5\x2f\xfd", 1, lambda file: _by_arrow(file, "zstd", _zstd_blocks)),
        Codec("lz4", (".lz4",), b"\x04\x22\x4d\x18", 1, lambda file: _by_arrow(file, "lz4", _lz4_blocks)),
        Codec("gzip", (".gz", ".gzip"), b"\x1f\x8b\x08", 6, lambda file: _inflated(file, zlib.decompressobj(31))),
        Codec("bzip2", (".bz2",), b"BZh", 9, lambda file: _inflated(file, bz2.BZ2Decompressor())),
        Codec("xz", (".xz",), b"\xfd7zXZ\0", 1, _xz_pieces),
    )
}
SKIPPABLE = re.compile(rb"[\x50-\x5f]\x2a\x4d\x18")
"""The start of a frame without data, which zstd and LZ4 share; its length follows."""


def zstd_at_once(stored: bytes, size: int) -> memoryview | None:
    """The data of whole frames of zstd, in half the time of their pieces; None unless they are valid and of a size."""
    import pyarrow as pa

    try:
        return memoryview(pa.Codec("zstd").decompress(stored, size)).cast("B")
    except OSError:
        return None


def zstd_by_head(stored: BinaryIO, most: int) -> memoryview | None:
    """The same for the frame at the position of a file, if its head states a size of up to so many bytes."""
    blocks = _zstd_blocks(stored.read)
    if len(head := next(blocks)) < 5 or not head.startswith(CODECS["zstd"].magic):
        return None
    header, width = head + next(blocks), _zstd_size_width(head)
    size = int.from_bytes(header[len(header) - width :], "little") + 256 * (width == 2)
    if not 0 < size <= most:
        return None
    frame, length = [header], 0
    for block in blocks:
        length += len(block)
        if length > 2 * size + PIECE or not (block or frame[-1]):  # or the file has ended
            return None
        frame.append(block)
    return zstd_at_once(b"".join(frame), size)


def codec_of_name(path: str) -> Codec | None:
    """
    >>> codec_of_name("logs/a.ffs.gz").name, codec_of_name("logs/a.ffs")
    ('gzip', None)
    """
    name = path.lower()
    return next((codec for codec in CODECS.values() if name.endswith(codec.suffixes)), None)


def without_codec_suffix(path: str) -> str:
    """
    >>> without_codec_suffix("a.ffs.zst"), without_codec_suffix("a.ffs")
    ('a.ffs', 'a.ffs')
    """
    return path if codec_of_name(path) is None else path.rpartition(".")[0]


def codec_of_frame(head: bytes) -> Codec | None:
    """The codec of a frame that starts with these bytes, or ends within them."""
    return next((codec for codec in CODECS.values() if head and codec.magic.startswith(head[: len(codec.magic)])), None)

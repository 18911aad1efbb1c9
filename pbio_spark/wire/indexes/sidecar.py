"""Outlines of files: the formats in a file and the places where it can be split, so that no reader walks it again.

A sidecar is the file index of a file on disk, a small JSON file beside it that `pbio index` and the writer of this
package
make: `.reading.ffs.outline` belongs to `reading.ffs`. It is a hint: it counts only while it is intact (it has a digest
of itself), the file has the size and the time of modification that it names, and the bytes at the start, at the end and
at the places to split are those of the indexed file. It may say what values the records hold between these places.
That of a compressed file also locates its frames. For streams it has a digest of the file's records.
"""

from __future__ import annotations

import json
import logging
import zlib
from base64 import b64encode
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from functools import partial
from hashlib import sha256
from itertools import pairwise
from typing import TYPE_CHECKING, Annotated, Any, BinaryIO, NamedTuple

import msgspec

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import SIDECAR, LaterVersionError
from pbio_spark.formats import Format
from pbio_spark.storage.compressed import FRAME, Decompressed, FrameIndex
from pbio_spark.storage.errors import PASSING, if_permitted, translated
from pbio_spark.storage.files import opened_in, remove_files, write_hint
from pbio_spark.storage.listing import PathEntry, find_file
from pbio_spark.storage.locations import full_path, is_local
from pbio_spark.storage.pickling import pickled_as_call
from pbio_spark.storage.version import FileVersion
from pbio_spark.wire.indexes.ranges import Ranges, ranges_from_json, ranges_to_json

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

STEP = FRAME
"""The least distance between the points of a file index, in bytes; in a compressed file, each starts a frame."""
PLAIN_VERSION = 2
"""The version of the sidecars of uncompressed files, which earlier releases read too."""
LIMIT = 16 << 20
"""The largest sidecar that is read, in bytes."""
PIECE = 1 << 20
"""The bytes that are read at once to make a checksum."""
SAMPLE, END_SAMPLE = 64, 4096
"""The bytes that are compared at each point, and at the start and the end of the file."""

log = logging.getLogger("pbio_spark.source")


@pickled_as_call
@dataclass(frozen=True, slots=True)
class SplitPoint:
    """An item boundary: its offset in the file, and the ordinal of the next record; None if that is not known."""

    offset: int
    ordinal: int | None


@dataclass(frozen=True, slots=True)
class ChecksumBlock:
    """The bytes between two offsets of a file, and their CRC-32."""

    start: int
    end: int
    sum: int

    def sum_in(self, source: BinaryIO) -> int:
        """The CRC-32 of these bytes of a file; bytes beyond its end do not count."""
        source.seek(self.start)
        left, found = self.end - self.start, 0
        while left > 0 and (data := source.read(min(left, PIECE))):
            found, left = zlib.crc32(data, found), left - len(data)
        return found

    def check(self, source: BinaryIO, file: str) -> None:
        """Raise PBIO_CHECKSUM if the file has other bytes there."""
        if self.sum_in(source) != self.sum:
            raise PbioError(
                "PBIO_CHECKSUM",
                f"the bytes from offset {self.start} to {self.end} do not match their checksum",
                file=file,
                offset=self.start,
                hint="restore the file; if it is right, rewrite its sidecar index with `pbio index --checksums`",
            )


class StoredDigest(msgspec.Struct, frozen=True, array_like=True):
    """What a stream would find by reading all records of a file; see `tables.file_stream.digest`.

    Attributes:
        stamp: the `FileVersion.stamp` of the only state of the file for which it counts.
        end, records: the offset after the last record, and the number of records.
        blocks: of each block but the first, its offset, the ordinal of its first record, and the chain before it.
        samples: short digests of a few records; releases up to 1.7.0 store none.
    """

    stamp: str
    head: Annotated[str, msgspec.Meta(pattern="^([0-9a-f]{8})?$")]
    end: int
    records: int
    digest: Annotated[str, msgspec.Meta(pattern="^x[0-9a-f]{24}$")]
    blocks: tuple[tuple[int, int, Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{32}$")]], ...]
    samples: Annotated[str, msgspec.Meta(pattern="^([0-9a-f]{4})*$")] = ""


class OtherSize(NamedTuple):
    """The number of a C log's format, the size of a record by its header, and the size at which its bytes repeat."""

    number: int
    own: int
    found: int


@pickled_as_call
@dataclass(frozen=True, slots=True)
class FileIndex:
    """What is known about a file.

    Attributes:
        size, modified: of the indexed file; plain bytes, and seconds since 1970.
        formats: in the order of the file.
        counts: the number of records of each format.
        points: places to split, ascending and at least `STEP` apart; neither the start nor the end.
        is_whole: whether the file index covers the whole file, or only its head.
        samples: checksums of the file's bytes at its start, at each point, and at its end; see `with_samples`.
        sums: CRC-32 of all bytes before the first point, between points, and after the last; made by `pbio index`,
            and by writers up to release 1.8.0.
        ranges: of each format, what its records hold in each of these blocks; () without.
        frames: of a compressed file. If they were not looked for, `size` is that of the file as it is stored.
        digest: of its records, if a writer or `pbio index` has made the file index.
        other_size: set if the bytes of a C log repeat at a size that its struct cannot explain. It is never stored.
    """

    size: int
    modified: float
    formats: tuple[Format, ...]
    counts: tuple[int, ...]
    points: tuple[SplitPoint, ...]
    is_whole: bool
    samples: tuple[int, ...] = ()
    sums: tuple[int, ...] = ()
    ranges: tuple[Ranges, ...] = ()
    frames: FrameIndex | None = None
    digest: StoredDigest | None = field(default=None, compare=False)
    other_size: OtherSize | None = None

    @property
    def stored_size(self) -> int:
        return self.size if self.frames is None else self.frames.stored

    def is_of(self, version: FileVersion) -> bool:
        return (self.stored_size, self.modified) == (version.size, version.modified)

    def placed(self, version: FileVersion) -> FileIndex:
        """The file index of a file that was written, once that has its final name and with it a version."""
        digest = self.digest and msgspec.structs.replace(self.digest, stamp=version.stamp)
        return replace(self, modified=version.modified, digest=digest)

    @property
    def blocks(self) -> tuple[ChecksumBlock, ...]:
        """The blocks that have checksums."""
        places = self._places if self.sums else ()
        return tuple(map(ChecksumBlock, places, places[1:], self.sums))

    def with_sums(self, source: BinaryIO) -> FileIndex:
        """The file index with a checksum of each block of its file."""
        blocks = replace(self, sums=(0,) * (len(self.points) + 1)).blocks
        return replace(self, sums=tuple(block.sum_in(source) for block in blocks))

    @property
    def _places(self) -> tuple[int, ...]:
        return (0, *(point.offset for point in self.points), self.size)

    @property
    def sample_at(self) -> dict[int, int]:
        """The samples by their places; empty without samples."""
        return dict(zip(self._places, self.samples, strict=True)) if self.samples else {}

    def with_samples(self, source: BinaryIO) -> FileIndex:
        """The file index with samples of its file."""
        return replace(self, samples=tuple(sample_of(source, place, self.size) for place in self._places))

    def fits(self, source: BinaryIO, points: Iterable[SplitPoint]) -> bool:
        """Whether a file has, at its start, its end and these points, the bytes of the indexed file."""
        if not self.samples:  # version 1 has only the size and the time to compare
            return self.is_whole
        if len(self.samples) != len(self.points) + 2:
            return False
        known = dict(zip(self.points, self.samples[1:], strict=False))
        wanted = {0: self.samples[0], self.size: self.samples[-1]} | {point.offset: known[point] for point in points}
        return all(sample_of(source, place, self.size) == sample for place, sample in sorted(wanted.items()))

    def is_replaced_by(self, source: BinaryIO) -> bool:
        """Whether a file of the indexed size is another one, and not a damaged one: it differs at both ends."""
        if self.stored_size < 2 * END_SAMPLE or not self.samples:
            return False
        return all(sample_of(source, place, self.size) != self.sample_at[place] for place in (0, self.size))


def sampled(place: int, size: int) -> range:
    """Which bytes of a file of a size are its sample at a place; at its start and at its end these are more.

    >>> sampled(0, 9000), sampled(5000, 9000), sampled(8990, 9000), sampled(9000, 9000)
    (range(0, 4096), range(5000, 5064), range(8990, 9000), range(4904, 9000))
    """
    start, length = (place, SAMPLE) if 0 < place < size else (max(0, place - END_SAMPLE), END_SAMPLE)
    return range(start, min(start + length, size))


def stored_sample(place: int, size: int, frames: FrameIndex | None) -> range:
    """The same among the stored bytes of a file that may be compressed."""
    if frames is None:
        return sampled(place, size)
    return sampled(frames.stored if place == size else frames.stored_span(range(place, place)).start, frames.stored)


def sample_of(source: BinaryIO, place: int, size: int) -> int:
    """The CRC-32 of a file's sample at a place. What follows the first `size` bytes does not count.

    The sample of a compressed file is of its stored bytes, at the frame that has the place.
    """
    if isinstance(source, Decompressed):
        stored = source.frames.stored
        there = sampled(stored if place == size else source.frame_at(place)[1], stored)
        return zlib.crc32(source.stored_bytes(there.start, len(there)))
    there = sampled(place, size)
    source.seek(there.start)
    return zlib.crc32(source.read(len(there)))


class Sampler:
    """A file to write that takes the samples of what passes, so that it need not be read again."""

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        self._head, self._tail = bytearray(), bytearray()
        self._at_points: list[bytearray] = []

    @property
    def samples(self) -> tuple[int, ...]:
        return tuple(map(zlib.crc32, (self._head, *self._at_points, self._tail)))

    def mark(self) -> None:
        """Note that the next byte is at a point."""
        self._at_points.append(bytearray())

    def write(self, data: Any) -> int:
        view = memoryview(data).cast("B")
        self._head += view[: END_SAMPLE - len(self._head)]
        for sample in self._at_points[-SAMPLE:]:
            sample.extend(view[: SAMPLE - len(sample)])
        self._tail = (self._tail + view[-END_SAMPLE:])[-END_SAMPLE:]
        return self._file.write(view)

    def flush(self) -> None:
        self._file.flush()

    def close(self) -> None:
        self._file.close()


def file_index_to_json(file_index: FileIndex) -> str:
    """
    >>> file_index = FileIndex(4, 0.5, (), (), (), True)
    >>> file_index_from_json(file_index_to_json(file_index)) == file_index
    True
    """
    formats = [
        {"name": format.name, "id": format.id.hex(), "records": count, "body": b64encode(format.body).decode()}
        for format, count in zip(file_index.formats, file_index.counts, strict=True)  # noqa: A001
    ]
    said = {
        SIDECAR.key: PLAIN_VERSION if file_index.frames is None else SIDECAR.version,
        "size": file_index.size,
        "modified": file_index.modified,
        "whole": file_index.is_whole,
        "formats": formats,
        "points": [[point.offset, point.ordinal] for point in file_index.points],
        "samples": list(file_index.samples),
        "sums": list(file_index.sums),
    }
    if file_index.ranges:
        said["ranges"] = [ranges_to_json(one) for one in file_index.ranges]
    if file_index.frames is not None:
        said["frames"] = {"stored": file_index.frames.stored, "starts": list(map(list, file_index.frames.starts))}
    if file_index.digest is not None:
        said["stream"] = msgspec.to_builtins(file_index.digest)
    return json.dumps({**said, "digest": _digest(said)})


def _digest(said: dict[str, Any]) -> str:
    return sha256(json.dumps(said, sort_keys=True).encode()).hexdigest()[:32]


class _StoredFormat(msgspec.Struct):
    id: str
    body: bytes
    records: int


class _StoredIndex(msgspec.Struct):
    """The JSON of a `FileIndex`. Ranges that do not fit are left out, and do not make it corrupt."""

    size: int
    modified: float
    formats: list[_StoredFormat]
    points: list[tuple[int, int]]
    whole: bool
    samples: tuple[int, ...] = ()
    sums: tuple[int, ...] = ()
    ranges: Any = None
    frames: dict[str, Any] | None = None
    stream: StoredDigest | None = None


def file_index_from_json(text: str | bytes) -> FileIndex | None:
    """The file index, or None if the text is corrupt. Raises LaterVersionError."""
    try:
        said = json.loads(text)
        has_digest = SIDECAR.version_of(said) > 1 or "digest" in said
        if has_digest and said.pop("digest") != _digest(said):
            return None
        stored = msgspec.convert(said, _StoredIndex)
        file_index = FileIndex(
            size=stored.size,
            modified=stored.modified,
            formats=tuple(Format.from_body(entry.body, bytes.fromhex(entry.id)) for entry in stored.formats),
            counts=tuple(entry.records for entry in stored.formats),
            points=tuple(SplitPoint(*point) for point in stored.points),
            is_whole=stored.whole,
            samples=stored.samples,
            sums=stored.sums,
            ranges=_ranges(stored.ranges, len(stored.formats), len(stored.points) + 1),
            frames=None if stored.frames is None else checked_frames(stored.size, **stored.frames),
            digest=stored.stream,
        )
        for format in file_index.formats:  # noqa: A001
            format.verify_id()
    except LaterVersionError:
        raise
    except ValueError, LookupError, TypeError, AttributeError, ArithmeticError, RecursionError, PbioError:
        return None
    blocks = len(file_index.points) + 1
    has_samples = len(file_index.samples) == blocks + 1
    if len(file_index.sums) not in (0, blocks) or (not has_samples and (file_index.samples or file_index.ranges)):
        return None
    places = [(0, 0), *((point.offset, point.ordinal or 0) for point in file_index.points)]
    ascending = all(a[0] < b[0] and a[1] <= b[1] for a, b in pairwise(places))
    return file_index if ascending and places[-1][0] <= file_index.size else None


def checked_frames(size: int, stored: Any, starts: Iterable[Any]) -> FrameIndex:
    """Raises ValueError unless they ascend within the file."""
    frames = FrameIndex(size, int(stored), tuple((int(plain), int(at)) for plain, at in starts))
    places = (*frames.starts, (size + 1, frames.stored))
    if places[0] != (0, 0) or any(a[0] >= b[0] or a[1] >= b[1] for a, b in pairwise(places)):
        raise ValueError(starts)
    return frames


def _ranges(said: Any, formats: int, blocks: int) -> tuple[Ranges, ...]:
    """The ranges of each format; () if they are of another number of formats or blocks."""
    if not isinstance(said, list) or len(said) != formats:
        return ()
    found = [ranges_from_json(one, blocks) for one in said]
    return tuple(one for one in found if one is not None) if None not in found else ()


def sidecar_path(path: str) -> str:
    """The path of the sidecar of a file.

    >>> sidecar_path("data/reading.ffs")
    'data/.reading.ffs.outline'
    """
    folder, slash, name = path.rpartition("/")
    return f"{folder}{slash}.{name}.outline"


def load_sidecar(fs: AbstractFileSystem, path: str) -> FileIndex | None:
    """The sidecar beside a file, of whichever state of it; None if it is missing or corrupt.

    Raises LaterVersionError, and the failures of the file system, after which checksums would not be compared.
    """
    try:
        with opened_in(fs, sidecar_path(path), [range(PIECE)]) as file:
            text = file.read(LIMIT)
    except FileNotFoundError:
        return None
    except PbioError as error:
        if error.code in PASSING:
            raise
        return None  # it is no file, or is being replaced
    try:
        return file_index_from_json(text)
    except LaterVersionError as error:
        raise error.at(file=full_path(fs, sidecar_path(path))) from None


def read_sidecar(fs: AbstractFileSystem, path: str, version: FileVersion, *, checks: bool = False) -> FileIndex | None:
    """The sidecar of a file as it is now. Raises what `load_sidecar` raises.

    Args:
        checks: the caller compares checksums. They are of the content, so they also hold for a copy of another time.
    """
    if (file_index := load_sidecar(fs, path)) is None:
        return None
    modified = version.modified
    if checks and file_index.sums:
        file_index = replace(file_index, modified=modified)
        if not file_index.is_of(version):
            message = "%s has %d bytes, so its checksums, which are of %d, are not compared; run `pbio index`"
            log.info(message, full_path(fs, path), version.size, file_index.stored_size)
    # A store may list milliseconds, but states the time of a single object in whole seconds.
    if not is_local(fs) and min(modified, file_index.modified) == max(modified, file_index.modified) // 1:
        file_index = replace(file_index, modified=modified)
    return file_index if file_index.is_of(version) else None


def find_sidecar(
    fs: AbstractFileSystem, path: str, find: Callable[[str], PathEntry | None] | None = None
) -> str | None:
    """The stamp of the sidecar of a file that was named; None if it has none, or if that may not be known.

    The right to read one object does not cover the names beside it.
    """
    try:
        entry = (find or partial(find_file, fs))(sidecar_path(path))
    except PbioError as error:
        if error.code == "PBIO_NO_PERMISSION":
            log.warning(
                "%s: not permitted to look for its sidecar index, which may have checksums", full_path(fs, path)
            )
        elif error.code in PASSING:
            raise
        return None
    return None if entry is None else entry.version.stamp


def drop_sidecar(fs: AbstractFileSystem, path: str) -> None:
    """Remove the sidecar of a file that was replaced, as far as that is permitted."""
    with if_permitted(), translated(path, fs):
        if find_file(fs, sidecar_path(path)) is not None:
            remove_files(fs, [sidecar_path(path)])


def write_sidecar(fs: AbstractFileSystem, path: str, file_index: FileIndex) -> str:
    """Write the sidecar of a file, whole or not at all. Returns its stamp."""
    version = write_hint(fs, sidecar_path(path), file_index_to_json(file_index).encode())
    return (find_sidecar(fs, path) or "") if version is None else version.stamp

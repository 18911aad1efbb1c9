"""The summary of a folder: the file indexes of its files, so that a query is planned without opening them.

It is the hidden folder `_pbio_summary`, of segments that never change. A writer adds one, and removes those that it has
merged into it, so writers need not know of each other: at worst a file is in two segments, or in none. An entry is a
hint. It counts only for a file and a sidecar that have the stamps which it names.

A segment is MessagePack: `{"version": 1, "sum": CRC-32 of the body, "body": bytes}`; the body is a `_Body`.
"""

from __future__ import annotations

import logging
import os
import uuid
import zlib
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import TYPE_CHECKING, Annotated, NamedTuple

import msgspec

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import SUMMARY, LaterVersionError
from pbio_spark.formats import Format
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import make_folder, opened_in, remove_files, write_hint
from pbio_spark.storage.listing import FolderTree, PathEntry, map_requests
from pbio_spark.storage.locations import full_path
from pbio_spark.wire.indexes.ranges import Path, Ranges
from pbio_spark.wire.indexes.sidecar import FileIndex, SplitPoint, StoredDigest, checked_frames

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

FOLDER, SUFFIX = "_pbio_summary", ".segment"
ENTRY = 64 << 10
"""The most bytes of statistics of one file. A file with more is worth the request for its sidecar."""
GROWTH = 8
"""A segment is merged into a new one unless it is so many times as large. That keeps both few and seldom rewritten."""
FULL = 16 << 20
"""The bytes of a segment that appends leave alone."""

_Kinds = Annotated[str, msgspec.Meta(pattern="^[iuf]*$")]

log = logging.getLogger("pbio_spark.source")


class Summarized(NamedTuple):
    """A file in a summary.

    Attributes:
        path: below the folder.
        stamp, sidecar: the `FileVersion.stamp` of the file, and that of its sidecar, or nothing if it has none.
    """

    path: str
    stamp: str
    sidecar: str
    file_index: FileIndex


class _Layout(msgspec.Struct, array_like=True, frozen=True):
    """What many files share: the numbers of their formats, and of each its `paths`, `kinds` and `text_paths`."""

    formats: tuple[int, ...]
    fields: tuple[tuple[tuple[Path, ...], _Kinds, tuple[Path, ...]], ...]


class _Entry(msgspec.Struct, array_like=True, gc=False):
    path: bytes
    stamp: str
    sidecar: str
    layout: int
    size: int
    modified: float
    counts: tuple[int, ...]
    points: tuple[tuple[int, int], ...]
    samples: tuple[int, ...]
    sums: tuple[int, ...]
    ranges: tuple[tuple[bytes, bytes, bytes, bytes, bytes, bytes], ...]
    """Of each format: counts, least, most, nans, first and last."""
    frames: tuple[int, tuple[tuple[int, int], ...]] | None
    digest: StoredDigest | None = None
    """Releases up to 1.3.0 ignore it."""


class _Body(msgspec.Struct):
    formats: list[tuple[bytes, bytes]]
    """IDs and bodies."""
    layouts: list[_Layout]
    files: list[_Entry]


def segment_to_bytes(files: Iterable[Summarized]) -> bytes:
    formats: dict[Format, int] = {}
    layouts: dict[_Layout, int] = {}
    entries = []
    for path, stamp, sidecar, index in files:
        numbers = tuple(formats.setdefault(form, len(formats)) for form in index.formats)
        layout = _Layout(numbers, tuple((own.paths, own.kinds, own.text_paths) for own in index.ranges))
        entry = _Entry(
            os.fsencode(path),
            stamp,
            sidecar,
            layouts.setdefault(layout, len(layouts)),
            index.size,
            index.modified,
            index.counts,
            tuple((point.offset, point.ordinal or 0) for point in index.points),
            index.samples,
            index.sums,
            tuple((own.counts, own.least, own.most, own.nans, own.first, own.last) for own in index.ranges),
            None if index.frames is None else (index.frames.stored, index.frames.starts),
            index.digest,
        )
        entries.append(entry)
    body = msgspec.msgpack.encode(_Body([(form.id, form.body) for form in formats], list(layouts), entries))
    return msgspec.msgpack.encode(SUMMARY.marked({"sum": zlib.crc32(body), "body": body}))


def bytes_to_segment(data: bytes) -> list[Summarized]:
    """The files of a segment; none if it is corrupt. Raises LaterVersionError."""
    try:
        stored = msgspec.msgpack.decode(data, type=dict)
        SUMMARY.version_of(stored)
        if zlib.crc32(stored["body"]) != stored["sum"]:
            return []
        body = msgspec.msgpack.decode(stored["body"], type=_Body)
        formats = [Format.from_body(text, format_id) for format_id, text in body.formats]
        for form in formats:
            form.verify_id()
        layouts = [(tuple(formats[number] for number in layout.formats), layout) for layout in body.layouts]
        return [_entry_to_file(entry, *layouts[entry.layout]) for entry in body.files]
    except LaterVersionError:
        raise
    except msgspec.MsgspecError, ValueError, LookupError, TypeError, RecursionError, PbioError:
        return []


def _entry_to_file(entry: _Entry, formats: tuple[Format, ...], layout: _Layout) -> Summarized:
    """Raises ValueError for an entry whose parts do not agree."""
    ranges = tuple(
        Ranges(counts, paths, kinds, least, most, nans, texts, first, last)
        for (paths, kinds, texts), (counts, least, most, nans, first, last) in zip(
            layout.fields, entry.ranges, strict=True
        )
    )
    blocks, points = len(entry.points) + 1, tuple(SplitPoint(*point) for point in entry.points)
    is_sound = len(entry.counts) == len(formats) == len(ranges or formats) and len(entry.samples) == blocks + 1
    if points:
        is_sound &= all(a < b for a, b in pairwise((0, *(point.offset for point in points), entry.size)))
    if not (is_sound and len(entry.sums) in (0, blocks) and all(own.has_blocks(blocks) for own in ranges)):
        raise ValueError(entry.path)
    frames = entry.frames and checked_frames(entry.size, *entry.frames)
    details = entry.samples, entry.sums, ranges, frames, entry.digest
    index = FileIndex(entry.size, entry.modified, formats, entry.counts, points, True, *details)
    return Summarized(os.fsdecode(entry.path), entry.stamp, entry.sidecar, index)


def list_segments(fs: AbstractFileSystem, root: str) -> list[PathEntry]:
    """The segments of a folder's summary, the smallest first. Raises what `folder_entries` raises."""
    fs.invalidate_cache()
    with suppress(FileNotFoundError):
        entries = FolderTree(fs).entries(f"{root}/{FOLDER}").values()
        segments = (entry for entry in entries if entry.kind == "file" and entry.name.endswith(SUFFIX))
        return sorted(segments, key=lambda entry: (entry.version.size, entry.path))
    return []


def read_segment(fs: AbstractFileSystem, segment: PathEntry) -> list[Summarized] | None:
    """The files of a segment; None if it is of a later release. Raises what `opened` raises."""
    with opened_in(fs, segment.path, [range(segment.version.size or 1)]) as source, suppress(LaterVersionError):
        return bytes_to_segment(source.read())
    return None


def add_to_summary(
    fs: AbstractFileSystem, root: str, files: Sequence[Summarized], is_kept: Callable[[str], bool] | None = None
) -> None:
    """Add files to the summary of a folder. A failure is only logged, since the files can be read without.

    Args:
        is_kept: says by their paths which of the earlier entries stay. With it, the whole summary is written anew.
    """
    files = [file for file in files if file.stamp and _is_small(file.file_index)]
    if not files and is_kept is None:
        return
    try:
        with translated(root, fs):
            _add(fs, root, files, is_kept)
    except (PbioError, FileNotFoundError) as error:
        log.warning("%s: cannot write the folder's summary, so queries open each file: %s", full_path(fs, root), error)


def _add(fs: AbstractFileSystem, root: str, files: Sequence[Summarized], is_kept: Callable[[str], bool] | None) -> None:
    data, chosen = segment_to_bytes(files), list[PathEntry]()
    size = len(data)
    for segment in list_segments(fs, root):
        if is_kept is None and segment.version.size >= min(GROWTH * size, FULL):
            break
        chosen.append(segment)
        size += segment.version.size

    def read(segment: PathEntry) -> list[Summarized] | None:
        with suppress(FileNotFoundError):  # another writer has merged it
            return read_segment(fs, segment)
        return None

    contents = map_requests(fs, read, chosen)
    earlier = [file for content in contents for file in content or () if is_kept is None or is_kept(file.path)]
    if earlier:
        earlier.sort(key=lambda file: file.file_index.modified)
        data = segment_to_bytes({file.path: file for file in (*earlier, *files)}.values())
    if earlier or files:
        make_folder(fs, f"{root}/{FOLDER}")
        write_hint(fs, f"{root}/{FOLDER}/{uuid.uuid4().hex}{SUFFIX}", data)
    remove_files(fs, [segment.path for segment, content in zip(chosen, contents, strict=True) if content is not None])


def _is_small(index: FileIndex) -> bool:
    return 32 * len(index.points) + sum(2 * len(own.least) + 2 * len(own.first) for own in index.ranges) <= ENTRY

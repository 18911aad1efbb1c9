"""Offsets of a stream over a folder: which files have been read, and how far, as readable JSON.

    {"version": 4, "names": ["reading"], "formats": ["0200..."], "watermark": 1764280000.25, "files": {
        "/data/a.ffs": {"from": [0, 0, ""], "to": [4096, 17, "x9f8..."], "head": "d081884c", "id": "98406e.18ec306b...",
                        "stamp": "c58f02ba9b249e71", "modified": 1764280000.25}}, "remembered": "eJxjYG..."}

`to` is the end of a record, the number of records up to there, and their digest, which identifies the file. If a batch
reads from a file, `from` says where it starts. `docs/reference/streams.md` explains the consequences.

`files` has the files that the batch reads, those that wait for something, and the last `SHOWN` others; the rest,
including vanished files, is packed into about 75 bytes each. A file that was read is remembered while it exists;
`forgotten` says what becomes of one that has vanished. `waiting` has the files that are held back.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from typing import Annotated, Any, NamedTuple

import msgspec

from morph.units import NO_UNITS, Units
from pbio_spark.base.checkpoint_hints import OF_ANOTHER_QUERY
from pbio_spark.base.stored_formats import FILE_OFFSET, reading_offset
from pbio_spark.formats import Format
from pbio_spark.tables.file_stream.digest import XXH3, Mark
from pbio_spark.tables.file_stream.packed_offsets import (
    NO_ID,
    Row,
    pack,
    pack_bodies,
    pack_details,
    unpack,
    unpack_bodies,
    unpack_details,
)
from pbio_spark.tables.file_stream.stat import key_of, short_id
from pbio_spark.versioning.columns.restart import json_to_paths, paths_to_json

SHOWN = 100
WEEK = 7 * 86400
"""By default, a vanished file is not forgotten before it is this much older than the watermark."""
NEVER = -1.0
"""The horizon of a stream that has a trace of all its files."""
_IS_GONE, _IS_XXH3 = 1, 2
"""The flags of a packed file."""

NOWHERE = Mark(0, 0, "")
"""Before the first record of a file."""


@dataclass(frozen=True, slots=True)
class FileProgress:
    """How far one file has been read.

    Attributes:
        key: a digest of the path, all that is kept of most paths.
        to: where reading resumes.
        head, id, stamp: of the file, as in `Digest` and `FileStat`; the stamp is the file's when everything up to `to`
            had been read, and is empty if it was never known.
        modified: when the file was last modified, if known.
        path: as listed at the last read; empty if packed.
        start: where the batch that ends with this offset starts to read the file; None if it does not read it.
        folders: the values of the `k=v` folders that the batch gives the file's rows.
        is_fresh: whether the stamp was taken so soon after a change that the next change may not alter it.
        has_more: whether the file is known to hold complete records after `to`.
        damaged: the size of a file that is damaged after `to`; None if it is sound.
        is_gone: whether the file had disappeared before this offset.
        record_size: of each record, if the file has structs of one size; otherwise, or if it is unknown, 0.
        gone_since: when the stream first missed it, in whole seconds since 1970; 0 if that is unknown.
    """

    key: str
    to: Mark
    head: str
    id: str
    stamp: str
    modified: float
    path: str = ""
    start: Mark | None = None
    folders: tuple[tuple[str, str | None], ...] = ()
    is_fresh: bool = False
    has_more: bool = False
    damaged: int | None = None
    is_gone: bool = False
    record_size: int = 0
    gone_since: int = 0


class HeldRecord(NamedTuple):
    """A file whose last record is held back, with the digest of the records before that."""

    path: str
    id: str
    digest: str


class Waiter(msgspec.Struct, frozen=True, array_like=True):
    """A file that is not read yet, since it may be a read one that is being sent again.

    Attributes:
        path, id, head: of the file.
        longest: after the most records that it has had.
        digest: of the original's records that it has had `since` a time, in seconds since 1970.
        original: the digest of the file that was read.
        earlier: where the last batch that read the original began, if the file may resume there.
    """

    path: str
    id: str
    head: str
    longest: Mark
    digest: str
    since: float
    original: str
    earlier: Mark | None = None


@dataclass(frozen=True, slots=True)
class Progress:
    """A stream's offset.

    Attributes:
        names: of the formats that the stream reads; empty until the first record.
        formats: IDs of all formats that the stream has met.
        watermark: the latest modification of all files read from, in seconds since 1970.
        files: files that have been read from; existing ones have distinct paths.
        units: of the columns, which later batches keep.
        bodies: the formats that the stream's files have described. Transforms may lead to them when the files are gone.
        reader_types: for each name in `readerFormat`, the ID of the format that it meant at the first start.
        references: for each column, the ID of a format of the version that it has meant.
        columns: the paths of those without parts; offsets of release 1.2.0 and earlier lack them.
        late, renamed: the keys of the files that are too old or whose rest is left out, and the IDs of the formats that
            `formatName` misses, as far as a warning has named them.
        column_types: those of `columns`, if they were inferred; offsets of release 1.6.0 and earlier lack them.
        waiting: the files that are held back.
        held: the files whose last record is held back, since it may be half written.
        roots: the last few paths that the stream has been given, today's first.
        forgotten: the name and the length of the list of forgotten files beside the stored schema.
        recalled: the latest forgotten files that are in no such list, as `pack_files` gives them.
        horizon: no file of which the stream has no trace was modified after this time.
        writes: the digits of the batch writes whose unread files have been seen, so that none is a doubt twice.
        repeating, lost: the keys of the files of which the batch repeats records, and the paths of the waiting files
            that have gone before it. A run that repeats the batch reports them again.
    """

    names: tuple[str, ...] = ()
    formats: tuple[bytes, ...] = ()
    watermark: float = 0.0
    files: tuple[FileProgress, ...] = ()
    units: Units = NO_UNITS
    bodies: tuple[Format, ...] = ()
    reader_types: tuple[tuple[str, str], ...] = ()
    references: tuple[tuple[tuple[str, ...], str], ...] = ()
    columns: tuple[tuple[str, ...], ...] = ()
    late: tuple[str, ...] = ()
    renamed: tuple[str, ...] = ()
    column_types: tuple[str, ...] = ()
    waiting: tuple[Waiter, ...] = ()
    roots: tuple[str, ...] = ()
    forgotten: tuple[str, int] = ("", 0)
    repeating: tuple[str, ...] = ()
    lost: tuple[str, ...] = ()
    held: tuple[HeldRecord, ...] = ()
    recalled: tuple[str, str] = ("", "")
    horizon: float = NEVER
    writes: tuple[str, ...] = ()


class _File(msgspec.Struct, rename={"start": "from"}):
    to: Mark
    head: str
    id: str
    stamp: str
    modified: float
    start: Mark | None = None
    folders: tuple[tuple[str, str | None], ...] = ()
    fresh: bool = False
    more: bool = False
    damaged: int | None = None
    size: int = 0


class _Stored(msgspec.Struct):
    names: tuple[str, ...]
    formats: list[str]
    watermark: float
    files: dict[str, _File]
    version: int = 1
    remembered: str = ""
    units: tuple[list[str], ...] = ()
    bodies: str = ""
    reader_types: dict[str, str] = msgspec.field(default_factory=dict, name="readerFormats")
    references: tuple[list[str], ...] = msgspec.field(default=(), name="columnVersions")
    columns: tuple[tuple[str, ...], ...] = ()
    late: tuple[str, ...] = ()
    renamed: tuple[str, ...] = ()
    column_types: tuple[str, ...] = msgspec.field(default=(), name="columnTypes")
    details: str = ""
    waiting: tuple[Waiter, ...] = ()
    roots: tuple[str, ...] = ()
    forgotten: tuple[Annotated[str, msgspec.Meta(pattern="^[0-9a-f]*$")], Annotated[int, msgspec.Meta(ge=0)]] = ("", 0)
    repeating: tuple[str, ...] = ()
    lost: tuple[str, ...] = ()
    held: tuple[HeldRecord, ...] = ()
    recalled: tuple[str, str] = ("", "")
    horizon: float | None = None
    writes: tuple[str, ...] = ()


def progress_to_json(progress: Progress) -> dict[str, Any]:
    """
    >>> from pbio_spark.tables.file_stream.digest import Base
    >>> mark = Mark(9, 2, "c0ffee", Base(4, 1, "aa"))
    >>> file = FileProgress(key_of("/a"), mark, "bead", short_id("1.2"), "f00d", 2.5, "/a", NOWHERE, has_more=True)
    >>> start = Progress(("reading",), (b"id",), 2.5, (file,))
    >>> progress_from_json(progress_to_json(start)) == start
    True
    """
    plain = [file for file in progress.files if not file.is_gone and file.path]
    latest = sorted((file.modified for file in plain), reverse=True)[:SHOWN]
    shown = [file for file in plain if file.modified >= (latest or [0.0])[-1] or _waits(file)]
    if len(shown) > SHOWN:  # many with the same time
        rest = SHOWN - sum(map(_waits, shown))
        shown = [file for file in shown if _waits(file) or (rest := rest - 1) >= 0]
    paths = {file.path for file in shown}
    offset: dict[str, Any] = {
        "names": list(progress.names),
        "formats": [form.hex() for form in progress.formats],
        "watermark": progress.watermark,
        "horizon": progress.horizon,
        "files": {str(file.path): _file_to_json(file) for file in shown},
    }
    packed = [file for file in progress.files if file.is_gone or file.path not in paths]
    if packed:
        offset["remembered"], offset["details"] = pack_files(packed)
    if progress.units.wanted:
        offset["units"] = paths_to_json(progress.units.wanted)
    if progress.bodies:
        offset["bodies"] = pack_bodies(progress.bodies)
    if progress.reader_types:
        offset["readerFormats"] = dict(progress.reader_types)
    if progress.references:
        offset["columnVersions"] = paths_to_json(progress.references)
    if progress.column_types:
        offset["columnTypes"] = list(progress.column_types)
    if progress.forgotten[1]:
        offset["forgotten"] = list(progress.forgotten)
    if progress.recalled[0]:
        offset["recalled"] = list(progress.recalled)
    lists = {"columns": list(map(list, progress.columns)), "late": [*progress.late], "renamed": [*progress.renamed]}
    lists |= {"waiting": list(map(_waiter_to_json, progress.waiting)), "roots": [*progress.roots]}
    lists |= {"repeating": [*progress.repeating], "lost": list(map(str, progress.lost)), "writes": [*progress.writes]}
    lists["held"] = [list(map(str, held)) for held in progress.held]
    return FILE_OFFSET.marked(offset | {key: values for key, values in lists.items() if values})


def _waits(file: FileProgress) -> bool:
    """Whether more must be kept of a file than can be packed."""
    return file.start is not None or file.has_more or file.damaged is not None or file.is_fresh or not file.stamp


def _file_to_json(file: FileProgress) -> dict[str, Any]:
    entry: dict[str, Any] = {"to": _mark_to_json(file.to), "head": file.head, "id": file.id, "stamp": file.stamp}
    entry["modified"] = file.modified
    if file.start is not None:
        entry["from"] = _mark_to_json(file.start)
    if file.folders:
        entry["folders"] = [list(pair) for pair in file.folders]
    if file.is_fresh:
        entry["fresh"] = True
    if file.has_more:
        entry["more"] = True
    if file.damaged is not None:
        entry["damaged"] = file.damaged
    if file.record_size:
        entry["size"] = file.record_size
    return entry


def _mark_to_json(mark: Mark) -> list[Any]:
    rest = [[mark.base.offset, mark.base.ordinal, mark.base.chain], mark.samples]
    return [mark.offset, mark.ordinal, mark.digest, *rest[: 2 if mark.samples else bool(mark.base.offset)]]


def _waiter_to_json(waiter: Waiter) -> list[Any]:
    file = str(waiter.path), waiter.id, waiter.head, _mark_to_json(waiter.longest)
    return [*file, waiter.digest, waiter.since, waiter.original, waiter.earlier and _mark_to_json(waiter.earlier)]


def pack_files(files: Sequence[FileProgress]) -> tuple[str, str]:
    """The rows and the details of files that wait for nothing."""
    details = [(file.to.samples, file.record_size, file.gone_since) for file in files]
    return pack(list(map(_to_row, files))), pack_details(details)


def unpack_files(remembered: str, details: str, *, has_ids: bool = True) -> list[FileProgress]:
    """Raises ValueError for texts that `pack_files` did not make."""
    files, rows = [], unpack(remembered, has_ids=has_ids)
    for row, (samples, size, since) in zip(rows, unpack_details(details, len(rows)), strict=True):
        key, id_, stamp, head, digest, modified, offset, ordinal, flags = row
        mark = Mark(offset, ordinal, XXH3 + digest if flags & _IS_XXH3 else digest, samples=samples)
        known = key, mark, head, "" if id_ == NO_ID else id_, stamp, modified / 1e6
        files.append(FileProgress(*known, is_gone=bool(flags & _IS_GONE), record_size=size, gone_since=since))
    return files


def _to_row(file: FileProgress) -> Row:
    mark, modified = file.to, int(file.modified * 1e6)
    names = file.key, file.id or NO_ID, file.stamp or NO_ID, file.head, mark.digest.removeprefix(XXH3)
    flags = _IS_GONE * file.is_gone | _IS_XXH3 * mark.digest.startswith(XXH3)
    return *names, modified, mark.offset, mark.ordinal, flags


def progress_from_json(stored_json: Mapping[str, Any]) -> Progress:
    """The progress in an offset of version 2 or later; `migration` reads version 1. Raises PBIO_BAD_OFFSET."""
    with parsing(stored_json):
        stored = msgspec.convert(stored_json, _Stored)
        files = [_file_from_json(path, file) for path, file in stored.files.items()]
        files += unpack_files(stored.remembered, stored.details, has_ids=stored.version > 2)
        if not math.isfinite(stored.watermark):
            raise ValueError(f"the watermark is {stored.watermark}")
        formats, bodies = tuple(map(bytes.fromhex, stored.formats)), unpack_bodies(stored.bodies)
        return Progress(
            stored.names,
            formats,
            stored.watermark,
            tuple(files),
            Units(json_to_paths(stored.units)),
            bodies,
            tuple(stored.reader_types.items()),
            json_to_paths(stored.references),
            stored.columns,
            stored.late,
            stored.renamed,
            stored.column_types,
            stored.waiting,
            stored.roots,
            stored.forgotten,
            stored.repeating,
            stored.lost,
            stored.held,
            stored.recalled,
            stored.watermark - WEEK if stored.horizon is None else stored.horizon,
            stored.writes,
        )


def version_of(offset: Mapping[str, Any]) -> int:
    """The version of an offset. Raises PBIO_BAD_OFFSET."""
    with parsing(offset):
        return FILE_OFFSET.version_of(msgspec.convert(offset, dict[str, Any]))


def parsing(offset: Mapping[str, Any]) -> AbstractContextManager[None]:
    """Raises PBIO_BAD_OFFSET if the block finds that an offset has the wrong form."""
    hint = f"{OF_ANOTHER_QUERY}, which reads all existing files from their start"
    return reading_offset(offset, FILE_OFFSET, "does not belong to this source", hint)


def _file_from_json(path: str, stored: _File) -> FileProgress:
    known = key_of(path), stored.to, stored.head, short_id(stored.id), stored.stamp, stored.modified
    state = stored.fresh, stored.more, stored.damaged
    return FileProgress(*known, path, stored.start, stored.folders, *state, record_size=stored.size)


def read_to(file: FileProgress, mark: Mark) -> FileProgress:
    """The progress as if the file had been read only up to an earlier mark."""
    return replace(file, to=mark, start=None, stamp="", has_more=True, damaged=None)

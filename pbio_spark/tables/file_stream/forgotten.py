"""The vanished files that a stream no longer expects back. If one returns all the same, it is a doubt.

With a stored schema they form a list in its folder, in the files `_forgotten/NAME-0.json`, `NAME-1.json` and so on. An
offset has the name and the length of its list, and ignores what follows. So a batch that fails, an older checkpoint and
another query change nothing. Otherwise the offset itself has the last `IN_OFFSET` of them. Of earlier ones only their
latest time is known, the horizon.
"""

from __future__ import annotations

import json
import logging
import math
import time
import uuid
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

import msgspec

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import FORGOTTEN, LaterVersionError
from pbio_spark.storage.atomic import replace_file
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import make_folder, opened_in
from pbio_spark.storage.locations import locate
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.kinship import Kinship
from pbio_spark.tables.file_stream.likeness import ReadFile
from pbio_spark.tables.file_stream.outcomes import Original
from pbio_spark.tables.file_stream.progress import (
    NEVER,
    WEEK,
    FileProgress,
    Progress,
    pack_files,
    parsing,
    unpack_files,
)
from pbio_spark.tables.file_stream.stat import FileStat

RETURN_TIME = 3 * 86400
"""A move or a restore takes a while. So for these seconds, a stream without `maxFileAge` forgets no vanished file."""
PAGE = 2048
"""How many entries a file has, unless it is the last one."""
RECALLED = 50_000
"""How many entries a stream reads at least, the latest ones."""
IN_OFFSET = 4000

log = logging.getLogger("pbio_spark.source")


class _Page(msgspec.Struct):
    remembered: str
    details: str


def mark_as_gone(files: Iterable[FileProgress], stats: Iterable[FileStat]) -> list[FileProgress]:
    """The vanished files as the next offset has them. One whose object has other records no longer has that object."""
    objects, now = {stat.id for stat in stats if stat.is_unique}, int(time.time())
    return [
        replace(
            file,
            is_gone=True,
            has_more=False,
            start=None,
            id="" if file.id in objects else file.id,
            gone_since=file.gone_since if file.is_gone else now,
        )
        for file in files
        if file.to.digest
    ]


def mark_as_returned(file: FileProgress) -> FileProgress:
    """The entry which says that an earlier one has been resumed, so that no other file resumes there."""
    return replace(file, is_gone=False)


def select_remembered(
    gone: Sequence[FileProgress],
    watermark: float,
    max_age: float | None,
    most: int,
    is_expected: Callable[[FileProgress], bool],
) -> tuple[list[FileProgress], list[FileProgress]]:
    """The vanished files that an offset keeps, and the others. One that may be on its way back is always kept."""
    kept, dropped = list[FileProgress](), list[FileProgress]()
    lately = time.time() - RETURN_TIME if max_age is None else math.inf
    oldest = watermark - (WEEK if max_age is None else max_age)
    for number, file in enumerate(sorted(gone, key=lambda file: file.modified)):
        is_recent = (file.modified >= oldest or file.gone_since > lately) and number >= len(gone) - most
        (kept if is_recent or is_expected(file) else dropped).append(file)
    return kept, dropped


class ForgottenFiles:
    """Those of one stream, which are read when they are first needed."""

    def __init__(self, location: str | None, comparer: Comparer) -> None:
        self._location, self._comparer = location, comparer
        self._loaded: tuple[tuple[str, int], tuple[str, str]] | None = None
        """What the offset says of the files that are loaded."""
        self._in_list: list[FileProgress] = []
        self._in_offset: list[FileProgress] = []
        self._skipped = 0
        """How many entries of the list precede these files."""
        self._horizon = NEVER
        """That of the entries of the list that are not loaded."""
        self._learned = 0
        """How many files have come since the last loading, which frees the memory of the oldest ones."""
        self._moves: list[tuple[str, str]] = []
        self._kinship = Kinship((), comparer, self._moves)

    def recall(self, start: Progress, moves: Sequence[tuple[str, str]]) -> Kinship:
        """The files that an offset names. `moves` is as for `Ties`."""
        self._load(start)
        self._moves[:] = moves
        return self._kinship

    def list_files(self, start: Progress) -> list[FileProgress]:
        self._load(start)
        return [*self._in_list, *self._in_offset]

    def select_beyond_horizon(self, start: Progress, unread: Sequence[FileStat]) -> list[FileStat]:
        """The files that may have been read and forgotten without a trace. Those of the last week are just late."""
        if old := [stat for stat in unread if stat.file.modified < start.watermark - WEEK]:
            self._load(start)
        return [stat for stat in old if stat.file.modified < max(start.horizon, self._horizon) + 1]

    def add(self, start: Progress, after: Progress, files: Sequence[FileProgress]) -> Progress:
        """The offset after a batch, with the forgotten files of its start and some further ones."""
        after = replace(after, forgotten=start.forgotten, recalled=start.recalled, horizon=start.horizon)
        if not files:
            return after
        self._load(start)
        self._loaded = None
        after = replace(after, horizon=max(after.horizon, self._horizon))
        if (listed := self._add_to_list(start.forgotten, files)) is not None:
            after = replace(after, forgotten=listed)
        else:
            known = [*self._in_offset, *(replace(file, id="", stamp="") for file in files)]
            dropped, self._in_offset = known[:-IN_OFFSET], known[-IN_OFFSET:]
            horizon = max([after.horizon, *(file.modified for file in dropped)])
            after = replace(after, recalled=pack_files(self._in_offset), horizon=horizon)
        self._learn(files)
        self._learned += len(files)
        if self._learned < RECALLED:
            self._loaded = after.forgotten, after.recalled
        return after

    def _add_to_list(self, listed: tuple[str, int], files: Sequence[FileProgress]) -> tuple[str, int] | None:
        """Store further files. Returns the name and the length of the list; None if there can be none."""
        if self._location is None:
            return None
        is_whole = listed[1] > 0 and listed[1] == self._skipped + len(self._in_list)
        name, skipped, stored = (
            (listed[0], self._skipped, len(self._in_list)) if is_whole else (uuid.uuid4().hex[:12], 0, 0)
        )
        begin = stored - stored % PAGE
        try:
            _write_pages(self._location, name, skipped + begin, [*self._in_list[begin:], *files])
        except PbioError as error:  # A stream may only be allowed to read its stored schema.
            log.info("the offsets keep the files that the stream forgets: %s", error)
            return None
        self._in_list += files
        self._skipped, self._horizon = skipped, NEVER
        return name, skipped + len(self._in_list)

    def _learn(self, files: Iterable[FileProgress]) -> None:
        for file in files:
            if file.is_gone:
                self._kinship.add(ReadFile(file, Original.FORGOTTEN))
            else:
                self._kinship.resumed.add(file.to.digest)

    def _load(self, start: Progress) -> None:
        if self._loaded == (start.forgotten, start.recalled):
            return
        name, count = start.forgotten
        self._loaded, self._in_list, self._learned = None, [], 0
        self._skipped = max(count - RECALLED, 0) // PAGE * PAGE
        if self._location is not None:
            for first in range(self._skipped, count, PAGE):
                self._in_list += _read_page(self._location, name, first)[: count - first]
        if self._skipped + len(self._in_list) < count:
            self._horizon = start.watermark
        else:  # Files are forgotten in the order of their times.
            self._horizon = max(file.modified for file in self._in_list[:PAGE]) if self._skipped else NEVER
        with parsing({"recalled": start.recalled}):
            self._in_offset = unpack_files(*start.recalled)
        self._kinship = Kinship((), self._comparer, self._moves)
        self._learn((*self._in_list, *self._in_offset))
        self._loaded = start.forgotten, start.recalled


def _page_path(folder: str, name: str, first: int) -> str:
    return f"{folder}/_forgotten/{name}-{first // PAGE}.json"


def _write_pages(location: str, name: str, first: int, files: Sequence[FileProgress]) -> None:
    """Store the entries of a list from the start of a page on."""
    fs, folder = locate(location, use_listings_cache=False)
    with translated(folder, fs):
        make_folder(fs, f"{folder}/_forgotten")
        for start in range(0, len(files), PAGE):
            page = FORGOTTEN.marked(msgspec.to_builtins(_Page(*pack_files(files[start : start + PAGE]))))
            replace_file(fs, _page_path(folder, name, first + start), json.dumps(page).encode())


def _read_page(location: str, name: str, first: int) -> list[FileProgress]:
    """A page that is missing or corrupt has no files; the horizon then stands for them."""
    fs, folder = locate(location, use_listings_cache=False)
    path = _page_path(folder, name, first)
    with translated(path, fs):
        try:
            with opened_in(fs, path) as source:
                data = source.read()
        except FileNotFoundError:
            return []
    try:
        stored = msgspec.json.decode(data, type=dict[str, object])
        FORGOTTEN.version_of(stored)
        page = msgspec.convert(stored, _Page)
        return unpack_files(page.remembered, page.details)
    except LaterVersionError as error:
        raise error.at(file=path) from None
    except ValueError, msgspec.DecodeError, PbioError:
        return []

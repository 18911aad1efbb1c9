"""The vanished files that offsets no longer remember, in the folder of a stream's stored schema.

They form a list, in the files `_forgotten/NAME-0.json`, `NAME-1.json` and so on. An offset has the name and the length
of its list, and ignores what follows. So a batch that fails, an older checkpoint and another query change nothing.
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
from pbio_spark.tables.file_stream.progress import FileProgress, pack_files, unpack_files
from pbio_spark.tables.file_stream.stat import FileStat
from pbio_spark.tables.options.options import Unstated

RETURN_TIME = 3 * 86400
"""A move or a restore takes a while. So for these seconds, the default of `maxFileAge` forgets no vanished file."""
PAGE = 2048
"""How many entries a file has, unless it is the last one."""
RECALLED = 50_000
"""How many entries a stream reads at least, the latest ones."""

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
    max_age: float,
    most: int,
    is_expected: Callable[[FileProgress], bool],
) -> tuple[list[FileProgress], list[FileProgress]]:
    """The vanished files that an offset keeps, and the others. One that may be on its way back is always kept."""
    kept, dropped = list[FileProgress](), list[FileProgress]()
    lately = time.time() - RETURN_TIME if isinstance(max_age, Unstated) else math.inf
    for number, file in enumerate(sorted(gone, key=lambda file: file.modified)):
        is_recent = (file.modified >= watermark - max_age or file.gone_since > lately) and number >= len(gone) - most
        (kept if is_recent or is_expected(file) else dropped).append(file)
    return kept, dropped


class ForgottenFiles:
    """The list of one stream, which is read when it is first needed. Without a stored schema it stays empty."""

    def __init__(self, location: str | None, comparer: Comparer) -> None:
        self._location, self._comparer = location, comparer
        self._listed = "", 0
        self._files: list[FileProgress] = []
        self._skipped = 0
        """How many entries of the list precede these files."""
        self._moves: list[tuple[str, str]] = []
        self._kinship = Kinship((), comparer, self._moves)

    def recall(self, listed: tuple[str, int], moves: Sequence[tuple[str, str]]) -> Kinship:
        """The files in the list that an offset names. `moves` is as for `Ties`."""
        self._load(listed)
        self._moves[:] = moves
        return self._kinship

    def add(self, listed: tuple[str, int], files: Sequence[FileProgress]) -> tuple[str, int]:
        """Store further files, and return the name and the length of the list for the next offset."""
        if self._location is None or not files:
            return listed
        self._load(listed)
        is_whole = listed[1] > 0 and listed[1] == self._skipped + len(self._files)
        name, skipped, stored = (
            (listed[0], self._skipped, len(self._files)) if is_whole else (uuid.uuid4().hex[:12], 0, 0)
        )
        begin = stored - stored % PAGE
        try:
            _write_pages(self._location, name, skipped + begin, [*self._files[begin:], *files])
        except PbioError as error:  # Earlier releases ran with a stored schema that they could only read.
            log.warning("the stream cannot note the files that it forgets, so they would come twice: %s", error)
            return listed
        self._extend(files)
        self._skipped, listed = skipped, (name, skipped + len(self._files))
        self._listed = listed if len(self._files) < 2 * RECALLED else ("", -1)
        return listed

    def _extend(self, files: Sequence[FileProgress]) -> None:
        self._files += files
        for file in files:
            if file.is_gone:
                self._kinship.add(ReadFile(file, Original.FORGOTTEN))
            else:
                self._kinship.resumed.add(file.to.digest)

    def _load(self, listed: tuple[str, int]) -> None:
        if self._location is None or listed == self._listed:
            return
        name, count = listed
        self._listed, self._files, self._kinship = ("", -1), [], Kinship((), self._comparer, self._moves)
        self._skipped = max(count - RECALLED, 0) // PAGE * PAGE
        for first in range(self._skipped, count, PAGE):
            self._extend(_read_page(self._location, name, first)[: count - first])
        if lacking := count - self._skipped - len(self._files):
            message = "%s lacks %d files that the stream has read and forgotten: if they return, their rows come twice"
            log.warning(message, self._location, lacking)
        self._listed = listed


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
    """A page that is missing or corrupt has no files, since a stream can do without them."""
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

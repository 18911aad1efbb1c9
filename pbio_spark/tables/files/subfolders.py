"""The doubt about a subfolder that a read does not enter, although it would take files there."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from posixpath import splitext
from string import digits
from typing import TYPE_CHECKING

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, HeldDoubt, hold_doubts
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.ulog import ULOG_MAGIC
from pbio_spark.storage.codecs import without_codec_suffix
from pbio_spark.storage.compressed import decompressed
from pbio_spark.storage.files import opened_in
from pbio_spark.storage.globs import is_hidden
from pbio_spark.storage.listing import SPACE, FolderTree, PathEntry
from pbio_spark.storage.locations import full_path
from pbio_spark.wire import MAGIC

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

_OF_RECORDS = (".ffs", ".pbio", ".ulg")
_SAMPLED = 16
"""The most files of one other suffix that a listing opens, to see whether they have records; and the most suffixes."""


def walk_subfolder(
    tree: FolderTree, folder: PathEntry, mark: str | None, seen: set[str] | None = None
) -> Iterator[PathEntry]:
    """The files at and below a folder; or with a `mark`, the folders that have it, each with that file's version.

    A folder is listed only when the files before it have been taken. One that cannot be listed has none.
    """
    seen = set() if seen is None else seen
    if folder.version.identity and folder.version.identity in seen:
        return
    seen.add(folder.version.identity)
    entries: dict[str, PathEntry] = {}
    with suppress(FileNotFoundError, PbioError):
        entries = tree.entries(folder.path)
    if mark in entries:
        yield PathEntry(folder.path, "folder", entries[mark].version)
    elif SPACE not in entries:
        shown = [entry for name, entry in sorted(entries.items()) if not is_hidden(name)]
        yield from (entry for entry in shown if entry.kind == "file" and entry.version.size and mark is None)
        for entry in (entry for entry in shown if entry.kind == "folder"):
            yield from walk_subfolder(tree, entry, mark, seen)


def make_record_test(fs: AbstractFileSystem) -> Callable[[PathEntry], bool]:
    """Tells whether a file has records, by its suffix. The first file of an unknown suffix in a folder is opened."""
    known: dict[str, dict[str, bool]] = {}

    def has_records(file: PathEntry) -> bool:
        suffix = splitext(without_codec_suffix(file.name))[1].lower()
        if suffix in _OF_RECORDS:
            return True
        suffix, folder = suffix.rstrip(digits), file.path.rpartition("/")[0]
        if suffix not in known and len(known) == _SAMPLED:
            return False
        by_folder = known.setdefault(suffix, {})
        if folder not in by_folder and len(by_folder) < _SAMPLED:
            by_folder[folder] = _has_magic(fs, file.path)
        return by_folder.get(folder, False)

    return has_records


def _has_magic(fs: AbstractFileSystem, path: str) -> bool:
    size = max(len(MAGIC), len(ULOG_MAGIC))
    with suppress(OSError, PbioError), opened_in(fs, path, [range(size)]) as stored:
        return decompressed(stored, full_path(fs, path)).read(size).startswith((MAGIC, ULOG_MAGIC))
    return False


def doubt_subfolder(name: str) -> Doubt:
    hint = Remedies(
        Remedy("give {recursiveFileLookup}=true to read all folders, whose `k=v` names then make no columns"),
        Remedy("give {recursiveFileLookup}=false to leave them out"),
        "choose the files with a glob",
        by="; or ",
    )
    reason = f"the subfolder {name!r} has files that the read would take, but only folders called `k=v` are entered"
    return Doubt(DoubtKind.UNREAD_SUBFOLDER, reason, hint, outcome="They are left out")


@contextmanager
def warning_once(warned: set[HeldDoubt]) -> Iterator[None]:
    """For a listing of a stream, which meets the same subfolder in each trigger."""
    with hold_doubts() as held:
        yield
    for doubt in (doubt for doubt in held if doubt not in warned):
        warned.add(doubt)
        doubt.warn()

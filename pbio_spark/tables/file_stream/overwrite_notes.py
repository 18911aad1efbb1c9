"""What an overwrite has replaced, so that a stream can tell its files from new rows.

    _pbio_replaced/JOB.json    beside the files of the overwrite, whose names have the same eight digits

A note names files by their first records, as a stream knows them. It takes over what the notes of the replaced files
have named, so a stream needs only the note of a file that it sees. A note goes with the last file of its job.
"""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from io import BytesIO
from typing import TYPE_CHECKING

import msgspec

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import REPLACED, LaterVersionError
from pbio_spark.storage.atomic import replace_file
from pbio_spark.storage.compressed import decompressed
from pbio_spark.storage.files import list_names, make_folder, opened_in
from pbio_spark.storage.listing import find_file, map_requests
from pbio_spark.storage.locations import full_path, is_local
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.file_stream.digest import HEAD_DIGITS, read_samples
from pbio_spark.tables.file_stream.samples import EARLY, Samples, samples_to_text, text_to_samples
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.splits import FILE_ERRORS

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

FOLDER = "_pbio_replaced"
NAMED = 50_000
"""The most files that a note names."""
BEGINNING = 8 << 10
"""The bytes of a replaced file that are read, unless they have no whole record."""
_JOB = re.compile(r"part-\d{5}-([0-9a-f]{8})[^/]*", re.ASCII)


class OverwriteNote(msgspec.Struct, frozen=True):
    """
    Attributes:
        come: the job's own files.
        replaced: the head and the early samples of each file, as one text; the latest files come first.
        is_cut: whether further files were replaced.
    """

    come: tuple[str, ...]
    replaced: tuple[str, ...]
    is_cut: bool = False

    def list_replaced(self) -> Iterator[tuple[str, Samples]]:
        return ((text[:HEAD_DIGITS], text_to_samples(text[HEAD_DIGITS:], EARLY)) for text in self.replaced)


def note_overwrite(fs: AbstractFileSystem, staging: str, come: Sequence[str], digests: Mapping[str, str]) -> list[str]:
    """Store the note of a write before its commit, if it replaces records.

    Args:
        come, digests: as in `WriteReceipt`.

    Returns:
        The paths of the notes that are needed no longer after the commit.
    """
    root = staging.rpartition("/")[0]
    sizes = {f"{root}/{path}": int(digest.split()[0]) for path, digest in digests.items()}
    list_notes = cache(partial(list_names, fs))
    map_requests(fs, list_notes, {f"{path.rpartition('/')[0]}/{FOLDER}" for path in sizes if written_by(path)})
    paths = sorted({note for path in sizes if (note := find_note(path, list_notes))})
    earlier = dict(zip(paths, map_requests(fs, partial(read_note, fs), paths), strict=True))
    own = map_requests(fs, lambda path: _identify(fs, path, sizes[path]), sizes)
    inherited = (text for note in earlier.values() for text in note.replaced)
    replaced = tuple(dict.fromkeys(filter(None, (*own, *inherited))))
    is_cut = len(replaced) > NAMED or any(note.is_cut for note in earlier.values())
    if replaced or is_cut:
        files = tuple(path for path in come if written_by(path))
        stored = REPLACED.marked(msgspec.to_builtins(OverwriteNote(files, replaced[:NAMED], is_cut)))
        _make_shared_folder(fs, root)
        replace_file(fs, note_path(staging), json.dumps(stored).encode(), is_shared=True)

    def has_files(path: str) -> bool:
        files = (f"{path.rpartition(f'/{FOLDER}/')[0]}/{file}" for file in earlier[path].come)
        return not earlier[path].come or any(file not in sizes and find_file(fs, file) for file in files)

    return [path for path in paths if not has_files(path)]


def _make_shared_folder(fs: AbstractFileSystem, root: str) -> None:
    """Whoever may overwrite a table may write its notes, whatever the umask of the first writer."""
    make_folder(fs, f"{root}/{FOLDER}")
    if is_local(fs):
        with suppress(OSError):  # It belongs to another user, or the file system has no modes.
            shutil.copymode(root, f"{root}/{FOLDER}")


def note_path(staging: str) -> str:
    """The path of the note of the write that has a staging folder."""
    root, _, name = staging.rpartition("/")
    return f"{root}/{FOLDER}/{name.rpartition('-')[2][:8]}.json"


def written_by(path: str) -> str | None:
    """The digits of the batch write that has given a file its name, if any."""
    job = _JOB.fullmatch(path.rpartition("/")[2])
    return None if job is None else job[1]


def find_note(path: str, list_notes: Callable[[str], Sequence[str]]) -> str | None:
    """The path of the note of the job that has written a file. That job may have written to any `k=v` folder above.

    Args:
        list_notes: gives the names in a folder.
    """
    if (job := written_by(path)) is None:
        return None
    folder = path.rpartition("/")[0]
    while f"{job}.json" not in list_notes(f"{folder}/{FOLDER}"):
        folder, _, name = folder.rpartition("/")
        if "=" not in name:
            return None
    return f"{folder}/{FOLDER}/{job}.json"


def read_note(fs: AbstractFileSystem, path: str) -> OverwriteNote:
    """A note that is corrupt, or has just gone, may have named any file."""
    try:
        with opened_in(fs, path) as source:
            text = source.read()
    except FileNotFoundError:
        text = b""
    try:
        REPLACED.version_of(stored := msgspec.json.decode(text, type=dict[str, object]))
        return msgspec.convert(stored, OverwriteNote)
    except LaterVersionError as error:
        raise error.at(file=full_path(fs, path)) from None
    except msgspec.DecodeError, PbioError:
        return OverwriteNote((), (), is_cut=True)


def _identify(fs: AbstractFileSystem, path: str, size: int) -> str:
    """The head and the early samples of a file; empty if it has no record that a stream could have read."""
    name = full_path(fs, path)
    try:
        with suppress(FileNotFoundError), opened_in(fs, path, [range(min(size, BEGINNING))]) as stored:
            source, data = decompressed(stored, name), b""
            while more := source.read(max(BEGINNING, 8 * len(data))):
                data += more
                head, samples = read_samples(BytesIO(data), ListedFile(name, FileVersion(len(data), 0.0)), EARLY)
                if head:
                    return head + samples_to_text(samples, EARLY)
    except PbioError as error:
        if error.code not in FILE_ERRORS:
            raise
    return ""

"""Finds the files that an overwrite has put in the place of files that a stream has read."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import cache, partial
from posixpath import dirname
from typing import TYPE_CHECKING

from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import list_names
from pbio_spark.storage.locations import locate
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.likeness import TELLING, agrees
from pbio_spark.tables.file_stream.matching import Matched
from pbio_spark.tables.file_stream.overwrite_notes import OverwriteNote, find_note, read_note, written_by
from pbio_spark.tables.file_stream.progress import FileProgress, Progress
from pbio_spark.tables.file_stream.samples import samples_agree
from pbio_spark.tables.file_stream.stat import FileStat

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


def select_replacing(
    start: Progress,
    stats: Sequence[FileStat],
    matched: Matched,
    comparer: Comparer,
    list_forgotten: Callable[[Progress], Sequence[FileProgress]],
) -> list[str]:
    """The paths of such files, of the writes that no earlier offset has seen.

    A new file with all records of a replaced one continues that. So it repeats nothing, unless another one is gone.
    """
    origins, seen = matched.origins, {None, *start.writes}
    known = {stat.path for stat in stats if stat.path in origins and origins[stat.path].key == stat.key}
    written = [stat for stat in stats if stat.path not in known and written_by(stat.path) not in seen]
    if not written:
        return []
    # A mirror of the folder may get the new files before it loses the old ones.
    folders = {dirname(stat.path) for stat in written}
    beside = (origins[path] for path in known if dirname(path) in folders)
    read = [file for file in (*matched.gone, *list_forgotten(start), *beside) if file.to.digest]
    vanished = [file for file in matched.gone if not file.is_gone]
    list_notes = cache(list_names)

    @cache
    def names_read_file(fs: AbstractFileSystem, path: str) -> bool:
        return _names_any(read_note(fs, path), read)

    def is_replacing(stat: FileStat) -> bool:
        fs, path = locate(stat.path)
        with translated(path, fs):
            if note := find_note(path, partial(list_notes, fs)):
                return names_read_file(fs, note)
            return _is_copy(stat, origins.get(stat.path), vanished, comparer)

    return [stat.path for stat in written if is_replacing(stat)] if read else []


def list_writes(unread: Iterable[FileStat]) -> tuple[str, ...]:
    """For an offset, the writes of the files that it does not name."""
    return tuple(sorted(set(filter(None, (written_by(stat.path) for stat in unread)))))


def _is_copy(stat: FileStat, origin: FileProgress | None, vanished: Sequence[FileProgress], comparer: Comparer) -> bool:
    """Whether a written file begins like a read one that has just vanished, as after a swap of two folders.

    If it continues that one, it repeats records only if another one has vanished too.
    """
    if not vanished or (whole := comparer.walk_whole(stat)) is None:
        return False
    if origin is not None:
        return whole.to.ordinal > origin.to.ordinal and not origin.has_more
    return any(min(whole.to.ordinal, file.to.ordinal) >= TELLING and agrees(whole, file) for file in vanished)


def _names_any(note: OverwriteNote, read: Iterable[FileProgress]) -> bool:
    by_head: dict[str, list[FileProgress]] = {}
    for file in read:
        by_head.setdefault(file.head, []).append(file)
    return note.is_cut or any(
        samples_agree(samples, file.to.to_samples())
        for head, samples in note.list_replaced()
        for file in by_head.get(head, ())
    )

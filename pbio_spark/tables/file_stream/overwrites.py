"""`OverwriteWatch`: finds the files that an overwrite has put in the place of files that a stream has read."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING

from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import list_names
from pbio_spark.storage.locations import locate
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.matching import Matched
from pbio_spark.tables.file_stream.overwrite_notes import OverwriteNote, find_note, read_note, written_by
from pbio_spark.tables.file_stream.progress import FileProgress, Progress
from pbio_spark.tables.file_stream.samples import samples_agree
from pbio_spark.tables.file_stream.stat import FileStat

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


class OverwriteWatch:
    """That of one run of a stream."""

    def __init__(self, comparer: Comparer) -> None:
        self._comparer = comparer

    def select_replacing(
        self,
        start: Progress,
        stats: Sequence[FileStat],
        matched: Matched,
        list_forgotten: Callable[[], Sequence[FileProgress]],
    ) -> list[str]:
        """The paths of such files, of the writes that no earlier offset has seen.

        A new file with all records of a replaced one continues that. So it repeats nothing, unless another one is gone.
        """
        origins, seen = matched.origins, {None, *start.writes}
        new = (stat for stat in stats if stat.path not in origins or origins[stat.path].key != stat.key)
        written = [stat for stat in new if written_by(stat.path) not in seen]
        gone: dict[str, list[FileProgress]] = {}
        for file in (*matched.gone, *list_forgotten()) if written else ():
            if file.to.digest:
                gone.setdefault(file.head, []).append(file)
        if not gone:
            return []

        @cache
        def names_read_file(fs: AbstractFileSystem, path: str) -> bool:
            return _names_any(read_note(fs, path), gone)

        paths, list_notes = [], cache(list_names)
        has_vanished = any(not file.is_gone for file in matched.gone)
        for stat in written:
            fs, path = locate(stat.path)
            with translated(path, fs):
                if (note := find_note(path, partial(list_notes, fs))) is None:
                    is_replacing = has_vanished and self._has_joined(stat, origins.get(stat.path))
                else:
                    is_replacing = names_read_file(fs, note)
            paths += [stat.path] * is_replacing
        return paths

    def _has_joined(self, stat: FileStat, origin: FileProgress | None) -> bool:
        """Whether a written file has further records after those of a read one, as in a copy of several."""
        whole = None if origin is None else self._comparer.walk_whole(stat)
        return origin is not None and whole is not None and whole.to.ordinal > origin.to.ordinal


def list_writes(unread: Iterable[FileStat]) -> tuple[str, ...]:
    """For an offset, the writes of the files that it does not name."""
    return tuple(sorted(set(filter(None, (written_by(stat.path) for stat in unread)))))


def _names_any(note: OverwriteNote, by_head: Mapping[str, Sequence[FileProgress]]) -> bool:
    return note.is_cut or any(
        samples_agree(samples, file.to.to_samples())
        for head, samples in note.list_replaced()
        for file in by_head.get(head, ())
    )

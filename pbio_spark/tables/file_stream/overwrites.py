"""`OverwriteWatch`: finds the files that an overwrite has put in the place of files that a stream has read."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING

from cachetools import LRUCache

from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import list_names
from pbio_spark.storage.locations import locate
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.matching import Matched
from pbio_spark.tables.file_stream.overwrite_notes import OverwriteNote, find_note, read_note, written_by
from pbio_spark.tables.file_stream.progress import FileProgress
from pbio_spark.tables.file_stream.samples import samples_agree
from pbio_spark.tables.file_stream.stat import FileStat

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

LOOKED_UP = 1 << 14
"""For how many files a run remembers that they have no note."""


class OverwriteWatch:
    """That of one run of a stream."""

    def __init__(self, comparer: Comparer) -> None:
        self._comparer = comparer
        self._without_note: LRUCache[str, bool] = LRUCache(LOOKED_UP)

    def select_replacing(
        self, stats: Sequence[FileStat], matched: Matched, list_forgotten: Callable[[], Sequence[FileProgress]]
    ) -> list[str]:
        """The paths of such files, as far as they have records that the stream would deliver.

        A new file with all records of a replaced one continues that. So it repeats nothing, unless another one is gone.
        """
        origins = matched.origins
        new = [stat for stat in stats if stat.path not in origins or origins[stat.path].key != stat.key]
        written = [stat for stat in new if written_by(stat.path) and stat.path not in self._without_note]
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
        for stat in written:
            fs, path = locate(stat.path)
            with translated(path, fs):
                if (note := find_note(path, partial(list_notes, fs))) is None:
                    self._without_note[stat.path] = True
                elif names_read_file(fs, note) and self._has_more(stat, origins.get(stat.path)):
                    paths.append(stat.path)
        return paths

    def _has_more(self, stat: FileStat, origin: FileProgress | None) -> bool:
        if origin is None:
            return bool(self._comparer.read_head(stat))
        whole = self._comparer.walk_whole(stat)
        return whole is not None and whole.to.ordinal > origin.to.ordinal


def _names_any(note: OverwriteNote, by_head: Mapping[str, Sequence[FileProgress]]) -> bool:
    return note.is_cut or any(
        samples_agree(samples, file.to.to_samples())
        for head, samples in note.list_replaced()
        for file in by_head.get(head, ())
    )

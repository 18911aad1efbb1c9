"""`FileQueue`: the order in which files get their turn, where a limit of the trigger keeps some waiting."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pbio_spark.tables.file_stream.stat import FileStat


class FileQueue:
    """The oldest file comes first. A waiting file keeps its place while it grows, until what it then had is read."""

    def __init__(self) -> None:
        self._waiting: dict[str, tuple[float, int]] = {}
        """By the ID or else the path of a file, its time and its size when it began to wait."""

    def order(self, stats: Sequence[FileStat]) -> Sequence[FileStat]:
        """Files that are sorted by their times, in the order of their turns."""
        if not self._waiting:
            return stats
        return sorted(stats, key=lambda stat: self._waiting.get(_key(stat), (stat.file.modified,))[0])

    def keep(self, left_over: Iterable[tuple[FileStat, int]]) -> None:
        """Note the files that wait for a later batch, each with the offset up to which it is read."""
        earlier, self._waiting = self._waiting, {}
        for stat, offset in left_over:
            since, size = earlier.get(_key(stat), (0.0, 0))
            self._waiting[_key(stat)] = (since, size) if offset < size else (stat.file.modified, stat.file.size)


def _key(stat: FileStat) -> str:
    return stat.id or stat.path

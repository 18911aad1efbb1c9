"""`Ties`: finds the read files that an existing one may be by its place or its name, without reading it."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from pbio_spark.storage.codecs import without_codec_suffix
from pbio_spark.tables.file_stream.outcomes import Tie
from pbio_spark.tables.file_stream.progress import FileProgress
from pbio_spark.tables.file_stream.stat import FileStat, key_of

SAME_TIME = 2e-6
"""The tolerance of times in seconds, since packed times are in microseconds."""
TEMPORARY = (".filepart", ".part", ".partial", ".tmp", ".crdownload")
GENERATIONS = 8
"""How often a numbered log may have been rotated between two looks."""

_NUMBERED = re.compile(r"(.+\.[^.]+)\.(\d{1,4})", re.ASCII | re.DOTALL)
_SUFFIX = re.compile(r"[.~]|(?<=[a-z])-(?=\d{8})", re.ASCII)


def list_earlier_names(name: str) -> list[str]:
    """The names that a file may have had before it was rotated, compressed or sent again.

    >>> list_earlier_names("a.log.2.gz")[:6]
    ['a', 'a.log', 'a.log.2', 'a.log.1', 'a.log.1.gz', 'a.log.0']
    >>> [list_earlier_names(name)[:2] for name in ("a.log~", "a.log-20270104", "a-2.log")]
    [['a', 'a.log'], ['a', 'a.log'], ['a-2', 'a-2.log.filepart']]
    """
    names = [name[: suffix.start()] for suffix in _SUFFIX.finditer(name, 1)]
    plain = without_codec_suffix(name)
    if numbered := _NUMBERED.fullmatch(plain):
        for number in range(int(numbered[2]) - 1, -1, -1)[:GENERATIONS]:
            names += dict.fromkeys(f"{numbered[1]}.{number}{codec}" for codec in ("", name[len(plain) :]))
    return [*names, *(name + suffix for suffix in TEMPORARY)]


def has_same_time(file: FileProgress, stat: FileStat) -> bool:
    return file.to.offset == stat.file.size and abs(file.modified - stat.file.modified) < SAME_TIME


class Ties:
    """Read files, each under a number."""

    def __init__(self, moves: Sequence[tuple[str, str]] = ()) -> None:
        """`moves` has pairs of a folder of the stream and one that it read instead earlier."""
        self._moves = moves
        self._by_name: dict[str, list[int]] = {}

    def add(self, number: int, file: FileProgress) -> None:
        for name in filter(None, (file.key, file.id)):
            self._by_name.setdefault(name, []).append(number)

    def find(self, stat: FileStat) -> dict[int, Tie]:
        """By its number, how a read file is tied to an existing one through its place or its name."""
        if not self._by_name:
            return {}
        ties = {n: Tie.NAME for path in self._list_paths(stat.path) for n in self._by_name.get(key_of(path), ())}
        places = (stat.key, stat.id) if stat.is_unique else (stat.key,)
        return ties | {number: Tie.PLACE for place in places for number in self._by_name.get(place, ())}

    def _list_paths(self, path: str) -> Iterator[str]:
        folder, slash, name = path.rpartition("/")
        yield from (f"{folder}{slash}{earlier}" for earlier in list_earlier_names(name))
        yield from (old + path.removeprefix(new) for new, old in self._moves if path.startswith(f"{new}/"))

"""`Ties`: finds the read files that an existing one may be by its place or its name, without reading it."""

from __future__ import annotations

import re
from collections.abc import Sequence

from pbio_spark.storage.codecs import without_codec_suffix
from pbio_spark.tables.file_stream.outcomes import Tie
from pbio_spark.tables.file_stream.progress import FileProgress
from pbio_spark.tables.file_stream.stat import FileStat, key_of, may_end_with_sums

SAME_TIME = 2e-6
"""The tolerance of times in seconds, since packed times are in microseconds."""
TEMPORARY = (".filepart", ".part", ".partial", ".tmp", ".crdownload")
BACKUP = "~"
"""What `rsync --backup` and `cp --backup` append to the name of the file that they replace."""
GENERATIONS = 8
"""How often a numbered log may have been rotated between two looks."""

_NUMBERED = re.compile(r"(.+)\.(\d{1,4})", re.ASCII | re.DOTALL)
_DATE = re.compile(r"[-._]20\d\d-?\d\d-?\d\d(?=\.)", re.ASCII)
_SUFFIX = re.compile(r"[.~]|(?<=[a-z])-(?=\d{8})", re.ASCII)


def list_earlier_names(name: str) -> list[str]:
    """The names that a file may have had before it was rotated or compressed.

    >>> list_earlier_names("a.log.1.gz")
    ['a', 'a.log', 'a.log.1', 'a.log.0', 'a.gz', 'a.log.gz', 'a.log.0.gz']
    >>> [list_earlier_names(name) for name in ("a.log~", "a.log-20270104", "a-2.log", "a_2027-01-04.log")]
    [['a', 'a.log'], ['a', 'a.log'], ['a-2'], ['a_2027-01-04', 'a.log']]
    """
    names = [name[: suffix.start()] for suffix in _SUFFIX.finditer(name, 1)]
    plain = without_codec_suffix(name) if len(names) > 1 else name
    if numbered := _NUMBERED.fullmatch(plain):
        names += (f"{numbered[1]}.{number}" for number in range(int(numbered[2]) - 1, -1, -1)[:GENERATIONS])
    if (undated := _DATE.sub("", plain, 1)) != plain:
        names.append(undated)
    if codec := name[len(plain) :]:
        names += [earlier + codec for earlier in names if earlier != plain]
    return names


def has_same_time(file: FileProgress, stat: FileStat) -> bool:
    is_whole = file.to.offset == stat.file.size or may_end_with_sums(stat, file.to.offset)
    return is_whole and abs(file.modified - stat.file.modified) < SAME_TIME


class Ties:
    """Read files, each under a number."""

    def __init__(self, moves: Sequence[tuple[str, str]] = ()) -> None:
        """`moves` has pairs of a folder of the stream and one that it read instead earlier."""
        self._moves = moves
        self._by_place: dict[str, list[int]] = {}
        """By a key or an ID."""
        self._by_path: dict[str, int] = {}
        self._has_all_paths = True
        """Whether no key has to be computed for the earlier names of a file."""

    def add(self, number: int, file: FileProgress, stat: FileStat | None = None) -> None:
        """Add a file, with the existing one that it is."""
        for place in filter(None, (file.key, file.id)):
            self._by_place.setdefault(place, []).append(number)
        if stat is not None:
            self._by_path.setdefault(stat.path, number)
        self._has_all_paths &= stat is not None and stat.key == file.key

    def find(self, stat: FileStat) -> dict[int, Tie]:
        """By its number, how a read file is tied to an existing one through its place or its name."""
        if not self._by_place:
            return {}
        path = stat.path
        folder, slash, name = path.rpartition("/")
        final = name.rpartition(".")[0] if name.endswith(TEMPORARY) else name
        rotated = [folder + slash + earlier for earlier in list_earlier_names(final)]
        uploads = [path.removesuffix(suffix) if name.endswith(suffix) else path + suffix for suffix in TEMPORARY]
        moved = [old + path.removeprefix(new) for new, old in self._moves if path.startswith(f"{new}/")]
        places = [stat.key, *map(key_of, moved), *([stat.id] if stat.is_unique else [])]
        placed = [number for place in places for number in self._by_place.get(place, ())]
        placed += (self._by_path[path + suffix] for suffix in (BACKUP, ".1") if path + suffix in self._by_path)
        ties = dict.fromkeys(self._look_up(rotated), Tie.NAME) | dict.fromkeys(self._look_up(uploads), Tie.UPLOAD)
        return ties | dict.fromkeys(placed, Tie.PLACE)

    def _look_up(self, paths: Sequence[str]) -> list[int]:
        numbers = [self._by_path[path] for path in paths if path in self._by_path]
        if not self._has_all_paths:
            numbers += (number for path in paths for number in self._by_place.get(key_of(path), ()))
        return numbers

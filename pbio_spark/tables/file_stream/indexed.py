"""What sidecar indexes and summaries tell a stream, so that it plans a batch without reading the files.

A wrong digest would make a file a new one after its next move. So a stored digest counts only for the very state of the
file that it was made of: the same size and times of modification and change, or the same ETag. Any other file is read.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import pairwise

from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.storage.locations import locate
from pbio_spark.storage.pool import at_once
from pbio_spark.tables.file_stream.digest import START, Base, Mark
from pbio_spark.tables.file_stream.samples import Samples, list_all, list_kept, samples_to_text, text_to_samples
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged
from pbio_spark.tables.files.summaries import summarized_indexes
from pbio_spark.wire.indexes.sidecar import FileIndex, load_sidecar


@dataclass(frozen=True, slots=True)
class IndexedFile:
    """A sound file, as a walk over all its records would find it.

    Attributes:
        head: of its digest.
        end: the mark after its last record.
        bases: of all its blocks.
        formats: all that it describes, by ID.
        used: the formats of its records.
        samples: those at all powers of two, and those of its mark.
    """

    head: str
    end: Mark
    bases: tuple[Base, ...]
    formats: dict[bytes, Format]
    used: tuple[Format, ...]
    samples: Samples

    @property
    def is_uniform(self) -> bool:
        """Whether all records have one format, so that the formats of any part are known."""
        return len(self.used) == 1


class IndexedFiles:
    """Looks for the stored digests of files, once for each state of a file and its sidecar."""

    def __init__(self) -> None:
        self._known: dict[tuple[str, str], IndexedFile | None] = {}
        self._not_summarized: set[tuple[str, str]] = set()
        self._expected: Sequence[FileStat] = ()

    def expect(self, stats: Sequence[FileStat]) -> None:
        """Note the files that may be asked for, so that a summary is read once for all of them. Forget the others."""
        self._expected, keys = stats, set(map(_key, stats))
        self._known = {key: indexed for key, indexed in self._known.items() if key in keys}
        self._not_summarized &= keys

    def find(self, stat: FileStat) -> IndexedFile | None:
        """What is stored of a file; None if it has to be read."""
        self.load([stat])
        return self._known.get(_key(stat))

    def load(self, stats: Sequence[FileStat]) -> None:
        """Look up many files at once."""
        if any(_key(stat) not in self._not_summarized for stat in self._select_unknown(stats)):
            unknown = {stat.path: stat for stat in self._select_unknown((*self._expected, *stats))}
            self._load_summaries([stat for stat in unknown.values() if _key(stat) not in self._not_summarized])
        left = self._select_unknown(stats)
        each = at_once if any("://" in stat.path for stat in left) else map
        self._known.update(zip(map(_key, left), each(_from_sidecar, left), strict=True))

    def _select_unknown(self, stats: Sequence[FileStat]) -> list[FileStat]:
        hinted = (stat for stat in stats if stat.file.raw is None and (stat.file.has_sidecar or stat.file.summaries))
        return [stat for stat in hinted if _key(stat) not in self._known]

    def _load_summaries(self, stats: Sequence[FileStat]) -> None:
        by_path = summarized_indexes([stat.file for stat in stats], is_stream=True)
        for stat in stats:
            if (indexed := _to_indexed(stat, by_path.get(stat.path))) is None:
                self._not_summarized.add(_key(stat))
            else:
                self._known[_key(stat)] = indexed


def _key(stat: FileStat) -> tuple[str, str]:
    return stat.stamp, stat.file.sidecar


def _from_sidecar(stat: FileStat) -> IndexedFile | None:
    """A stream does not depend on a sidecar, so one that cannot be read is no error."""
    with suppress(PbioError):
        return _to_indexed(stat, load_sidecar(*locate(stat.path)) if stat.file.has_sidecar else None)
    return None


def _to_indexed(stat: FileStat, index: FileIndex | None) -> IndexedFile | None:
    """None unless a file index has a digest of the file as it is, and its parts agree."""
    if index is None or (stored := index.digest) is None or not (index.is_whole and stored.head):
        return None
    if not stored.stamp or (stored.stamp, index.size) != (stat.file.version.stamp, stat.file.size):
        return None
    bases = (START, *(Base(*block) for block in stored.blocks))
    is_ascending = all(a.offset < b.offset and a.ordinal < b.ordinal for a, b in pairwise(bases))
    is_within = bases[-1].offset <= stored.end <= index.size and bases[-1].ordinal <= stored.records
    if not (is_ascending and is_within and stored.records == sum(index.counts) and _has_samples(stat, index)):
        return None
    samples = text_to_samples(stored.samples, list_all(stored.records))
    kept = samples_to_text(samples, list_kept(stored.records))
    end = Mark(stored.end, stored.records, stored.digest, bases[-2:][0], kept)
    used = tuple(form for form, count in zip(index.formats, index.counts, strict=True) if count)
    return IndexedFile(stored.head, end, bases, {form.id: form for form in index.formats}, used, samples)


def _has_samples(stat: FileStat, index: FileIndex) -> bool:
    """The times of a fresh file on a disk may not show its last change, so its two ends are compared too."""
    if not stat.is_fresh or "://" in stat.path:
        return True
    with suppress(FileNotFoundError, PbioError), open_unchanged(stat) as source:
        return index.fits(source, ())
    return False

"""`SampleIndex`: finds the read files whose records an existing one may have, without comparing it with each."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TypeAlias

from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.progress import FileProgress
from pbio_spark.tables.file_stream.samples import is_power, last_power

Ends: TypeAlias = dict[tuple[int, bool], dict[str, list[int]]]
"""The numbers of files, by the offset of their mark and whether its digest is of SHA-256, and then by the digest."""
_UNSAMPLED = 0, ""


@dataclass(slots=True)
class _Family:
    """The files with one first record.

    Attributes:
        by_last: by their sample at the last power of two.
        by_sample: by each of their samples at powers of two.
    """

    unsorted: list[tuple[int, FileProgress]] = field(default_factory=list)
    by_last: dict[tuple[int, str], Ends] = field(default_factory=dict)
    by_sample: dict[tuple[int, str], list[int]] = field(default_factory=dict)
    by_digest: dict[str, int] = field(default_factory=dict)


class SampleIndex:
    """Read files, each under a number."""

    def __init__(self) -> None:
        self._families: dict[str, _Family] = {}

    def __contains__(self, head: str) -> bool:
        return head in self._families

    def add(self, number: int, file: FileProgress) -> None:
        if file.to.digest:
            self._families.setdefault(file.head, _Family()).unsorted.append((number, file))

    def find_equal(self, whole: Advance) -> int | None:
        """A file that has exactly the records that a walk from the start has found."""
        return self._sort(whole.head).by_digest.get(whole.to.digest)

    def has_variants(self, head: str) -> bool:
        """Whether different files begin with a record, as with the boot record of a device."""
        return len(self._sort(head).by_digest) > 1

    def list_contained(self, whole: Advance, least: int = 0) -> Iterator[Ends]:
        """The files of which a walk from the start may have found all records.

        Args:
            least: if given, only files that have samples and so many records, a power of two.
        """
        by_last = self._sort(whole.head).by_last
        keys = [*whole.samples.items(), _UNSAMPLED] if whole.samples or least else by_last
        return (by_last[key] for key in keys if key[0] >= least and key in by_last)

    def list_nearest(self, whole: Advance, least: int) -> list[int]:
        """The files that share the latest sample with a walk from the start, from a place on."""
        by_sample = self._sort(whole.head).by_sample
        keys = sorted((key for key in whole.samples.items() if key[0] >= least), reverse=True)
        return next((by_sample[key] for key in keys if key in by_sample), [])

    def list_alike(self, file: FileProgress) -> list[int]:
        """The files that have the sample of a read one at its last power of two."""
        last = last_power(file.to.ordinal)
        return self._sort(file.head).by_sample.get((last, file.to.to_samples().get(last, "")), [])

    def _sort(self, head: str) -> _Family:
        """Most first records are never asked for again, so their files stay unsorted."""
        family = self._families.get(head) or _Family()
        for number, file in family.unsorted:
            mark, samples = file.to, file.to.to_samples()
            last = last_power(mark.ordinal)
            ends = family.by_last.setdefault((last, samples[last]) if last in samples else _UNSAMPLED, {})
            ends.setdefault((mark.offset, mark.is_sha256), {}).setdefault(mark.digest, []).append(number)
            for key in (key for key in samples.items() if is_power(key[0])):
                family.by_sample.setdefault(key, []).append(number)
            family.by_digest.setdefault(mark.digest, number)
        family.unsorted.clear()
        return family

"""`HeldRecords`: the files whose last record a stream holds back, since it may be half written.

Offsets name them until that record is read, so that a later run can tell if it is lost.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from pbio_spark.tables.file_stream.advance import Advance
from pbio_spark.tables.file_stream.matching import Matched
from pbio_spark.tables.file_stream.progress import HeldRecord
from pbio_spark.tables.file_stream.stat import FileStat, key_of


class HeldRecords:
    """Those of one look."""

    def __init__(self, before: Sequence[HeldRecord]) -> None:
        self._before = before
        self._now: dict[str, HeldRecord] = {}
        self._advanced: set[str] = set()

    @property
    def now(self) -> tuple[HeldRecord, ...]:
        return tuple(sorted(self._now.values()))

    def note(self, stat: FileStat, step: Advance) -> None:
        """Note how far a walk has come in a file."""
        if step.holds_record:
            self._now[stat.path] = HeldRecord(stat.path, stat.id, step.to.digest)
        elif not step.is_empty:
            self._advanced.add(stat.path)

    def list_lost(
        self, stats: Sequence[FileStat], matched: Matched, may_return: Callable[[HeldRecord, FileStat | None], bool]
    ) -> list[str]:
        """The paths of the files that have gone with such a record. The others stay, unless a walk has passed it.

        Args:
            may_return: whether a file that is not found may be on its way back, given the file at its path.
        """
        if not self._before:
            return []
        by_place = {place: stat for stat in stats for place in (stat.key, stat.id) if place}
        by_digest = {matched.origins[stat.path].to.digest: stat for stat in stats if stat.path in matched.origins}
        lost = []
        for held in self._before:
            own = by_place.get(key_of(held.path))
            stat = by_digest.get(held.digest) if held.digest else by_place.get(held.id, own)
            if stat is not None and stat.path not in self._advanced:
                self._now.setdefault(stat.path, HeldRecord(stat.path, stat.id, held.digest))
            elif stat is None and may_return(held, own):
                self._now.setdefault(held.path, held)
            elif stat is None and (held.digest or not self._has_successor()):
                lost.append(held.path)
        return lost

    def _has_successor(self) -> bool:
        """A file of which nothing was read has no digest, so a copy of it is known only by being held back too."""
        return any(not held.digest and held not in self._before for held in self._now.values())

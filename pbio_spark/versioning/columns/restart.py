"""What the columns of a stream mean, and the doubts of a restart that changes it, over files and channels alike.

Each kind of stream stores the meanings in its offsets in its own way, and reads them into `StreamMeanings`. A restart
compares that record with the one of the new run, and with the version tags that Spark has inferred.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

import msgspec

from ecode.support.remedies import Remedies, Remedy
from morph.meanings.table import Certainty
from morph.planning.columns import fold
from morph.units import NO_UNITS, Path, Units, record_to_leaves, units_differ
from pbio_spark.base.checkpoint_hints import RENEW_TOGETHER
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.versioning.known import KnownVersions


class Redefinition(NamedTuple):
    """A column that means one thing in the format `old`, and another in `new`. `labels` are their versions."""

    path: Path
    old: Format
    new: Format
    labels: tuple[str, str]
    is_established: bool

    def doubt_tag(self, kind: DoubtKind, hint: str) -> Doubt:
        """Spark infers columns without the checkpoint, so their tags may name `new` while the rows keep `old`."""
        column = ".".join(self.path)
        reason = (
            f"the column {column!r} keeps the meaning of {self.labels[0]} in this stream, but its metadata names "
            f"another version, {self.labels[1]}, which a write may believe"
        )
        return Doubt(kind, reason, hint, column, self.labels)


@dataclass(frozen=True, slots=True)
class StreamMeanings:
    """What the columns of a stream mean at one offset.

    Attributes:
        versions: for each column, a format of its version.
    """

    versions: Mapping[Path, Format]
    units: Units = NO_UNITS

    @staticmethod
    def of(
        formats: Iterable[Format] = (), bound: Mapping[str, Format] | None = None, units: Units = NO_UNITS
    ) -> StreamMeanings:
        """Each column means the field of the format that it is `bound` to, or else of the first format that has it."""
        versions: dict[Path, Format] = {}
        for format_ in formats:
            for path in record_to_leaves(format_.record):
                versions.setdefault(path, format_)
        bound = bound or {}
        for format_ in dict.fromkeys(bound.values()):
            versions |= {path: format_ for path in record_to_leaves(format_.record) if bound.get(path[0]) == format_}
        return StreamMeanings(versions, units)

    def compare(self, later: StreamMeanings, known: Sequence[Format]) -> Iterator[Redefinition]:
        """Give the columns that mean something else in the later record. `known` has the steps between the two."""
        among = cache(lambda *formats: KnownVersions((*known, *formats)))
        for path, old in self.versions.items():
            new = later.versions.get(path, old)
            if new != old and among(old, new).list_redefined(new, old, [path]):
                labels = among(old, new).history.labels
                is_established = bool(among(old, new).list_redefined(new, old, [path], Certainty.ESTABLISHED))
                yield Redefinition(path, old, new, (labels[old.id.hex()], labels[new.id.hex()]), is_established)


def paths_to_json(values: Iterable[tuple[Path, str]]) -> list[list[str]]:
    """How an offset holds a value for each column, such as its unit.

    >>> paths_to_json([(("gps", "alt"), "m")])
    [['gps', 'alt', 'm']]
    """
    return [[*path, value] for path, value in values]


def json_to_paths(stored: object) -> tuple[tuple[Path, str], ...]:
    """The inverse of `paths_to_json`. Raises ValueError."""
    return tuple((tuple(path), value) for *path, value in msgspec.convert(stored, list[list[str]]))


def find_changes(
    before: StreamMeanings, after: StreamMeanings, columns: Iterable[Path], known: Sequence[Format]
) -> Iterator[Doubt]:
    """The columns to which a run gives another unit or scale than the run before it."""
    old_units, new_units = dict(before.units.wanted), dict(after.units.wanted)
    converted = [path for path, unit in new_units.items() if units_differ(old_units.get(path), unit)]
    read = with_parents(columns)
    kept = {path: form for path, form in before.versions.items() if fold(path) in read}
    redefined = {change.path: change for change in StreamMeanings(kept).compare(after, known)}
    for path in dict.fromkeys((*converted, *redefined)):
        column = ".".join(path)
        if path in converted:
            labels: tuple[str, ...] = ()
            reason = (
                f"the column {column!r} has been in {old_units[path]!r} in this stream; its schema or readerFormat now "
                f"changes it to {new_units[path]!r}"
            )
        else:
            labels = redefined[path].labels
            reason = (
                f"the column {column!r} has meant the field of {labels[0]} in this stream; that of {labels[1]} has "
                "another scale or meaning"
            )
        old = before.versions.get(path)
        keep = "state it in the schema" if old is None else Remedy("give {readerFormat}={}", old.id.hex())
        hint = Remedies(
            Remedy("to keep the meaning, {}", keep),
            Remedies(f"to change it, {RENEW_TOGETHER}", Remedy("run one batch with {strict}=false"), by="; or "),
        )
        is_established = path in converted or redefined[path].is_established
        kind = DoubtKind.MEANING_CHANGED if is_established else DoubtKind.SUSPECTED_MEANING_CHANGED
        yield Doubt(kind, reason, hint, column, labels)


def with_parents(columns: Iterable[Path]) -> set[Path]:
    """Some columns and the structures around them, in one case."""
    return {fold(path[: depth + 1]) for path in columns for depth in range(len(path))}

"""Finds the columns of a stream that would mean something else after a restart.

A restarted stream chooses its columns anew, and may by then know a later version of its records. If that version has
turned `load` from a fraction into a percentage, the sink would get both in one column. So streams over files and over
channels store in their offsets which version and unit each column has. They read that into a `StreamMeanings`, and ask
here at a restart.

The rule: a column is refused if its unit changes, or if the *steps* between its old and its new version, the stored
programs that convert one to the other, change its meaning. Here both columns move to version 2, and only
`load` is refused, since the step divides it by 100 for readers of version 1:

>>> from pbio_spark.formats.evolve import evolve
>>> v1 = Format.of({"node": {"id": "int32", "load": "float64"}})
>>> v2 = evolve(v1, v1, changes={"load": "load / 100.0"})
>>> columns = [("id",), ("load",)]
>>> check_unchanged(StreamMeanings.of([v1]), StreamMeanings.of([v2]), [("id",)], [v2])
>>> check_unchanged(StreamMeanings.of([v1]), StreamMeanings.of([v2]), columns, [v2])  # doctest: +ELLIPSIS
Traceback (most recent call last):
pbio_spark.base.errors.PbioError: [PBIO_MEANING_CHANGED] the column 'load' has meant the field of node@1 ...

A column is given by its *path*, the tuple of names that leads to it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

import msgspec

from ecode.support.remedies import Remedies, Remedy
from morph.planning.columns import fold
from morph.units import NO_UNITS, Path, Units, record_to_leaves, units_differ
from pbio_spark.base.checkpoint_hints import RENEW_TOGETHER
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.versioning.known import KnownVersions


class Redefinition(NamedTuple):
    """A column that means one thing in the format `old`, and another in `new`.

    Attributes:
        labels: The versions of `old` and of `new`, as `name@N`.
    """

    path: Path
    old: Format
    new: Format
    labels: tuple[str, str]


@dataclass(frozen=True, slots=True)
class StreamMeanings:
    """What the columns of a stream mean at one offset.

    Attributes:
        versions: For each column, a format of the version whose field it shows.
        units: The units of the columns that have one.
    """

    versions: Mapping[Path, Format]
    units: Units = NO_UNITS

    @staticmethod
    def of(
        formats: Iterable[Format] = (), bound: Mapping[str, Format] | None = None, units: Units = NO_UNITS
    ) -> StreamMeanings:
        """Return the meanings in which each column shows the field of the first of `formats` that has it.

        Args:
            bound: The formats to which some outermost columns are bound, by their names. These outrank `formats`.
        """
        versions: dict[Path, Format] = {}
        for format_ in formats:
            for path in record_to_leaves(format_.record):
                versions.setdefault(path, format_)
        bound = bound or {}
        for format_ in dict.fromkeys(bound.values()):
            for path in record_to_leaves(format_.record):
                if bound.get(path[0]) == format_:
                    versions[path] = format_
        return StreamMeanings(versions, units)

    def compare(self, later: StreamMeanings, known: Sequence[Format]) -> Iterator[Redefinition]:
        """Yield the columns that mean something else in `later`. One that `later` lacks has not changed.

        Only the versions are compared, and not the attribute `units`.

        Args:
            known: The formats that carry the steps between the old and the new versions.
        """

        @cache  # Many columns have the same two formats.
        def know_also(old: Format, new: Format) -> KnownVersions:
            return KnownVersions((*known, old, new))

        for path, old in self.versions.items():
            new = later.versions.get(path, old)
            if new == old:
                continue
            versions = know_also(old, new)
            if versions.list_redefined(new, old, [path]):
                labels = versions.history.labels
                yield Redefinition(path, old, new, (labels[old.id.hex()], labels[new.id.hex()]))


def paths_to_json(values: Iterable[tuple[Path, str]]) -> list[list[str]]:
    """Return the JSON in which an offset holds a value for each column, such as its unit.

    >>> paths_to_json([(("gps", "alt"), "m")])
    [['gps', 'alt', 'm']]
    """
    return [[*path, value] for path, value in values]


def json_to_paths(stored: object) -> tuple[tuple[Path, str], ...]:
    """Return the columns and values that `paths_to_json` has stored. Raises ValueError for any other JSON."""
    return tuple((tuple(path), value) for *path, value in msgspec.convert(stored, list[list[str]]))


def check_unchanged(
    before: StreamMeanings, after: StreamMeanings, columns: Iterable[Path], known: Sequence[Format]
) -> None:
    """Raise PBIO_MEANING_CHANGED if a run gives a column another unit or meaning than the run before it.

    Args:
        before: The meanings that the earlier run has stored.
        after: The meanings of the new run.
        columns: The columns that the new run reads. The versions of other columns are not compared.
        known: The formats that carry the steps between the old and the new versions.
    """
    old_units = dict(before.units.wanted)
    new_units = dict(after.units.wanted)
    converted = [path for path, unit in new_units.items() if units_differ(old_units.get(path), unit)]
    read_paths = with_parents(columns)
    still_read = StreamMeanings({path: form for path, form in before.versions.items() if fold(path) in read_paths})
    redefined = {change.path: change for change in still_read.compare(after, known)}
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
        raise refusal("PBIO_MEANING_CHANGED", reason, _suggest_remedies(before.versions.get(path)), column, labels)


def _suggest_remedies(old: Format | None) -> str:
    """Return the hint on how to keep or change a column's meaning. `old` is None if the offset has only its unit."""
    keep = "state it in the schema" if old is None else Remedy("give {readerFormat}={}", old.id.hex())
    return Remedies(
        Remedy("to keep the meaning, {}", keep),
        f"to change it, {RENEW_TOGETHER}",
    )


def with_parents(columns: Iterable[Path]) -> set[Path]:
    """Return the paths of some columns and of the structures around them, in lower case.

    >>> sorted(with_parents([("GPS", "alt")]))
    [('gps',), ('gps', 'alt')]
    """
    return {fold(path[: depth + 1]) for path in columns for depth in range(len(path))}

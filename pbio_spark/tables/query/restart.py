"""The doubts of a restart that gives a column of a stream another meaning, over files and channels alike."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache

import msgspec

from morph.planning.columns import fold
from morph.units import Path, Units, units_differ
from pbio_spark.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.versioning.history import KnownVersions


@dataclass(frozen=True, slots=True)
class StreamMeanings:
    """What an offset says of the columns of a stream.

    Attributes:
        versions: for each column, a format of its version.
    """

    versions: Mapping[Path, Format]
    units: Units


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
    redefined = label_redefined(kept, after.versions, known)
    for path in dict.fromkeys((*converted, *redefined)):
        column = ".".join(path)
        if path in converted:
            labels: tuple[str, ...] = ()
            reason = (
                f"the column {column!r} has been in {old_units[path]!r} in this stream; its schema or readerFormat now "
                f"changes it to {new_units[path]!r}"
            )
        else:
            labels = redefined[path]
            reason = (
                f"the column {column!r} has meant the field of {labels[0]} in this stream; that of {labels[1]} has "
                "another scale or meaning"
            )
        old = before.versions.get(path)
        keep = "state it in the schema" if old is None else f"give readerFormat={old.id.hex()}"
        hint = f"to keep the meaning, {keep}; to change it, use a new checkpoint, or run one batch with strict=false"
        yield Doubt("PBIO_MEANING_CHANGED", reason, hint, column, labels)


def label_redefined(
    old: Mapping[Path, Format], new: Mapping[Path, Format], known: Sequence[Format]
) -> dict[Path, tuple[str, ...]]:
    """The columns whose new format gives them another meaning, each with the labels of the old and the new one."""
    among = cache(lambda *formats: KnownVersions((*known, *formats)))
    labels = {}
    for path, form in old.items():
        if (later := new.get(path, form)) != form:
            versions = among(form, later)
            ends = (versions.history.version_of(end.id.hex()) for end in (later, form))
            if versions.find_redefined(next(ends), next(ends), [path]) is not None:
                labels[path] = tuple(versions.history.labels[end.id.hex()] for end in (form, later))
    return labels


def with_parents(columns: Iterable[Path]) -> set[Path]:
    """Some columns and the structures around them, in one case."""
    return {fold(path[: depth + 1]) for path in columns for depth in range(len(path))}

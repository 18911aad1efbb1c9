"""What the columns of a stream have meant at an offset, and the doubts of a restart that changes it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import pyarrow as pa

from morph.planning.binding import fold
from morph.units import Path, record_to_leaves, units_differ
from pbio_spark.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import list_carried, list_tags
from pbio_spark.reading.names import warn_of_dropped
from pbio_spark.tables.file_stream.progress import Progress
from pbio_spark.versioning.history import KnownVersions


def find_meanings(progress: Progress, known: Sequence[Format]) -> dict[Path, Format]:
    """For each column, a format of its version: the one it is bound to, the reader's, or the first that was read."""
    by_key = {form.id.hex(): form for form in (*known, *progress.bodies)}
    if progress.references:
        return {path: by_key[key] for path, key in progress.references if key in by_key}
    meanings: dict[Path, Format] = {}
    for key in [key for _, key in progress.reader_types] or [format_id.hex() for format_id in progress.formats]:
        for path in record_to_leaves(by_key[key].record) if key in by_key else ():
            meanings.setdefault(path, by_key[key])
    return meanings


def warn_of_lost_columns(before: Progress, after: Progress) -> None:
    """Warn of the columns that the first batch of a run drops."""
    had = before.columns or [path for path, _ in (*before.references, *before.units.wanted)]
    columns = _list_columns(after)
    warn_of_dropped([path for path in dict.fromkeys(had) if fold(path) not in columns])


def find_changes(before: Progress, after: Progress, known: Sequence[Format]) -> Iterator[Doubt]:
    """The columns to which the first batch of a run gives another unit or scale."""
    columns = _list_columns(after)
    old_units, new_units = dict(before.units.wanted), dict(after.units.wanted)
    converted = [path for path, unit in new_units.items() if units_differ(old_units.get(path), unit)]
    old, new = find_meanings(before, known), find_meanings(after, known)
    for path in dict.fromkeys((*converted, *old)):
        column = ".".join(path)
        if path in converted:
            labels: tuple[str, ...] = ()
            reason = (
                f"the column {column!r} has been in {old_units[path]!r} in this stream; its schema or readerFormat now "
                f"changes it to {new_units[path]!r}"
            )
        elif fold(path) in columns and _is_redefined(path, old[path], new.get(path, old[path]), known):
            labels = _label([old[path], new[path]], known)
            reason = (
                f"the column {column!r} has meant the field of {labels[0]} in this stream; that of {labels[1]} has "
                "another scale or meaning"
            )
        else:
            continue
        keep = f"give readerFormat={old[path].id.hex()}" if path in old else "state it in the schema"
        hint = f"to keep the meaning, {keep}; to change it, use a new checkpoint, or run one batch with strict=false"
        yield Doubt("PBIO_MEANING_CHANGED", reason, hint, column, labels)


def find_wrong_tags(schema: pa.Schema, progress: Progress, known: Sequence[Format]) -> Iterator[Doubt]:
    """Spark infers columns without the checkpoint, so their tags may name a version whose meaning the rows lack."""
    carried = {form.id.hex(): form for form in (*known, *list_carried(schema))}
    tagged = {path: carried[key] for path, key in list_tags(schema) if key in carried}
    formats = list(carried.values())
    for path, form in find_meanings(progress, known).items():
        if _is_redefined(path, form, tagged.get(path[:1], form), formats):
            column, labels = ".".join(path), _label([form, tagged[path[:1]]], formats)
            reason = (
                f"the column {column!r} keeps the meaning of {labels[0]} in this stream, but its metadata names "
                f"another version, {labels[1]}, which a write may believe"
            )
            hint = f"give readerFormat={form.id.hex()}, or use schemaLocation"
            yield Doubt("PBIO_MEANING_CHANGED", reason, hint, column, labels)


def _list_columns(progress: Progress) -> set[Path]:
    return {fold(path[: depth + 1]) for path in progress.columns for depth in range(len(path))}


def _label(formats: Sequence[Format], known: Sequence[Format]) -> tuple[str, ...]:
    labels = KnownVersions((*known, *formats)).history.labels
    return tuple(labels[form.id.hex()] for form in formats)


def _is_redefined(path: Path, old: Format, new: Format, known: Sequence[Format]) -> bool:
    if old == new:
        return False
    versions = KnownVersions((*known, old, new))
    ends = (versions.history.version_of(form.id.hex()) for form in (new, old))
    return versions.find_redefined(next(ends), next(ends), [path]) is not None

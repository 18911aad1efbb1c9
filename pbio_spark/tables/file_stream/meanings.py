"""What the columns of a stream have meant at an offset, and the warnings of a restart that changes it."""

from __future__ import annotations

import logging
from collections.abc import Sequence

import pyarrow as pa

from morph.planning.binding import fold
from morph.units import Path, record_to_leaves
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.claims import list_carried, list_claims
from pbio_spark.reading.names import warn_of_dropped
from pbio_spark.tables.file_stream.progress import Progress
from pbio_spark.versioning.history import KnownVersions

log = logging.getLogger("pbio_spark.source")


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


def warn_of_changes(before: Progress, after: Progress, known: Sequence[Format]) -> None:
    """Warn of the columns that the first batch of a run drops, or gives another unit or scale."""
    columns = {fold(path[: depth + 1]) for path in after.columns for depth in range(len(path))}
    had = before.columns or [path for path, _ in (*before.references, *before.units.wanted)]
    warn_of_dropped([path for path in dict.fromkeys(had) if fold(path) not in columns])
    old_units, new_units = dict(before.units.wanted), dict(after.units.wanted)
    converted = [path for path, unit in new_units.items() if old_units.get(path, unit) != unit]
    for path in converted:
        message = "the column %r has been in %r in this stream; its schema or readerFormat now changes it to %r"
        log.warning(message, ".".join(path), old_units[path], new_units[path])
    old, new = find_meanings(before, known), find_meanings(after, known)
    for path, form in old.items():
        if fold(path) in columns and path not in converted and _is_redefined(path, form, new.get(path, form), known):
            message = "the column %r has meant the field of %s in this stream; that of %s has another scale or meaning"
            log.warning(message, ".".join(path), form.id.hex(), new[path].id.hex())


def warn_of_claims(schema: pa.Schema, progress: Progress, known: Sequence[Format]) -> None:
    """Spark infers columns without the checkpoint, so they may claim a version whose meaning the rows do not have."""
    carried = {form.id.hex(): form for form in (*known, *list_carried(schema))}
    claimed = {path: carried[key] for path, key in list_claims(schema) if key in carried}
    for path, form in find_meanings(progress, known).items():
        if _is_redefined(path, form, claimed.get(path[:1], form), list(carried.values())):
            log.warning(
                "the column %r keeps the meaning of %s in this stream, but its metadata names another version, which "
                "a write may believe; give that ID as readerFormat, or use schemaLocation",
                ".".join(path),
                form.id.hex(),
            )


def _is_redefined(path: Path, old: Format, new: Format, known: Sequence[Format]) -> bool:
    if old == new:
        return False
    versions = KnownVersions((*known, old, new))
    ends = (versions.history.version_of(form.id.hex()) for form in (new, old))
    return versions.find_redefined(next(ends), next(ends), [path]) is not None

"""What the columns of a stream have meant at an offset, and the errors of a restart that would change it."""

from __future__ import annotations

import logging
from collections.abc import Sequence

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.planning.columns import fold
from morph.units import Path
from pbio_spark.base.refusal import refusal
from pbio_spark.base.remedies import spell_hint
from pbio_spark.engine.reading.names import warn_of_dropped
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.nesting import find_element, list_parts, nested_fields
from pbio_spark.formats.arrow.tags import list_carried, list_tags
from pbio_spark.tables.file_stream.progress import Progress
from pbio_spark.versioning.columns.restart import StreamMeanings, check_unchanged, with_parents

log = logging.getLogger("pbio_spark.source")


def find_meanings(progress: Progress, known: Sequence[Format]) -> StreamMeanings:
    """A column means the version that it is bound to, the reader's, or the first that was read."""
    by_key = {form.id.hex(): form for form in (*known, *progress.bodies)}
    if progress.references:
        return StreamMeanings({path: by_key[key] for path, key in progress.references if key in by_key}, progress.units)
    keys = [key for _, key in progress.reader_types] or [format_id.hex() for format_id in progress.formats]
    return StreamMeanings.of((by_key[key] for key in keys if key in by_key), units=progress.units)


def warn_of_lost_columns(before: Progress, after: Progress) -> None:
    """Warn of the columns that the first batch of a run drops."""
    had = before.columns or [path for path, _ in (*before.references, *before.units.wanted)]
    columns = with_parents(after.columns)
    warn_of_dropped([path for path in dict.fromkeys(had) if fold(path) not in columns])


def list_column_types(schema: pa.Schema) -> dict[Path, str]:
    """The type of each column that has no parts, or of its elements."""
    return {path: str(find_element(field.type)) for path, field in nested_fields(schema) if not list_parts(field.type)}


def warn_of_changed_types(before: Progress, after: Progress) -> None:
    """Warn of the inferred columns to which the first batch of a run gives another type."""
    types = dict(zip(after.columns, after.column_types, strict=False))
    if not types:
        return
    earlier = dict(zip(before.columns, before.column_types, strict=False))
    for path, old in earlier.items():
        if types.get(path, old) != old:
            log.warning(
                "the column %r has changed its type from %s to %s. Check that the sink takes it; %s keeps a type",
                ".".join(path),
                old,
                types[path],
                spell_hint(Remedies(Remedy("{schema}"), Remedy("{pbio.schemaLocation}"), by=" or ")),
            )


def check_restart(before: Progress, after: Progress, known: Sequence[Format]) -> None:
    """Raise PBIO_MEANING_CHANGED if the first batch of a run gives a column another unit or scale."""
    check_unchanged(find_meanings(before, known), find_meanings(after, known), after.columns, known)


def check_tags(schema: pa.Schema, progress: Progress, known: Sequence[Format]) -> None:
    """Raise PBIO_MEANING_CHANGED if an inferred tag names a version with another meaning than the stream keeps."""
    carried = {form.id.hex(): form for form in (*known, *list_carried(schema))}
    tagged = {path: carried[key] for path, key in list_tags(schema) if key in carried}
    kept = find_meanings(progress, known)
    inferred = StreamMeanings({path: tagged[path[:1]] for path in kept.versions if path[:1] in tagged})
    for change in kept.compare(inferred, list(carried.values())):
        hint = Remedies(
            Remedy("give {readerFormat}={}", change.old.id.hex()),
            Remedy("if no file describes that version any more, give a folder as {pbio.schemaLocation} in its place"),
            by="; or, ",
        )
        column = ".".join(change.path)
        kept_label, tagged_label = change.labels
        reason = (
            f"the column {column!r} keeps the meaning of {kept_label} in this stream, but its metadata names "
            f"another version, {tagged_label}, which a write may believe"
        )
        raise refusal("PBIO_MEANING_CHANGED", reason, hint, column, change.labels)

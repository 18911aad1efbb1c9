"""What the columns of a stream have meant at an offset, and the doubts of a restart that changes it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import pyarrow as pa

from morph.planning.columns import fold
from pbio_spark.base.doubts import Doubt
from pbio_spark.engine.reading.names import warn_of_dropped
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import list_carried, list_tags
from pbio_spark.tables.file_stream.progress import Progress
from pbio_spark.tables.query.restart import StreamMeanings, find_changes, with_parents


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


def find_restart_doubts(before: Progress, after: Progress, known: Sequence[Format]) -> Iterator[Doubt]:
    """The columns to which the first batch of a run gives another unit or scale."""
    return find_changes(find_meanings(before, known), find_meanings(after, known), after.columns, known)


def find_wrong_tags(schema: pa.Schema, progress: Progress, known: Sequence[Format]) -> Iterator[Doubt]:
    """The columns whose inferred tags name a version with another meaning than the stream keeps."""
    carried = {form.id.hex(): form for form in (*known, *list_carried(schema))}
    tagged = {path: carried[key] for path, key in list_tags(schema) if key in carried}
    kept = find_meanings(progress, known)
    inferred = StreamMeanings({path: tagged[path[:1]] for path in kept.versions if path[:1] in tagged})
    for change in kept.compare(inferred, list(carried.values())):
        hint = f"give readerFormat={change.old.id.hex()}, or use pbio.schemaLocation"
        yield change.doubt_tag("PBIO_MEANING_CHANGED", hint)

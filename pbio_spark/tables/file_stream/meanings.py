"""What the columns of a stream have meant at an offset, and the doubts of a restart that changes it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import pyarrow as pa

from morph.planning.columns import fold
from morph.units import Path, record_to_leaves
from pbio_spark.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import list_carried, list_tags
from pbio_spark.reading.names import warn_of_dropped
from pbio_spark.tables.file_stream.progress import Progress
from pbio_spark.tables.query.restart import StreamMeanings, find_changes, label_redefined, with_parents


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
    columns = with_parents(after.columns)
    warn_of_dropped([path for path in dict.fromkeys(had) if fold(path) not in columns])


def find_restart_doubts(before: Progress, after: Progress, known: Sequence[Format]) -> Iterator[Doubt]:
    """The columns to which the first batch of a run gives another unit or scale."""
    old, new = (StreamMeanings(find_meanings(progress, known), progress.units) for progress in (before, after))
    return find_changes(old, new, after.columns, known)


def find_wrong_tags(schema: pa.Schema, progress: Progress, known: Sequence[Format]) -> Iterator[Doubt]:
    """Spark infers columns without the checkpoint, so their tags may name a version whose meaning the rows lack."""
    carried = {form.id.hex(): form for form in (*known, *list_carried(schema))}
    tagged = {path: carried[key] for path, key in list_tags(schema) if key in carried}
    kept = find_meanings(progress, known)
    named = {path: tagged[path[:1]] for path in kept if path[:1] in tagged}
    for path, labels in label_redefined(kept, named, list(carried.values())).items():
        column = ".".join(path)
        reason = (
            f"the column {column!r} keeps the meaning of {labels[0]} in this stream, but its metadata names "
            f"another version, {labels[1]}, which a write may believe"
        )
        hint = f"give readerFormat={kept[path].id.hex()}, or use pbio.schemaLocation"
        yield Doubt("PBIO_MEANING_CHANGED", reason, hint, column, labels)

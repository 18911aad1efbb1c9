"""Finds a subscriber's types that no event can reach, and fields that no event can fill."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NoReturn

from ecode.support.remedies import recall_hint
from ecode.types import Record
from morph import Rejection
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.rejections import reject_events
from pbio_spark.engine.reading.planning.column_paths import (
    NAMES_SHOWN,
    first_mistake,
    is_below,
    names_at,
    schema_to_paths,
    suggestion,
)
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.store import FormatStore


def refuse_unfilled(
    name: str,
    type_: Record,
    own: Format,
    formats: FormatStore,
    unfilled_by: Callable[[Format], frozenset[str] | Rejection],
    *,
    is_strict: bool,
) -> PbioError | None:
    """Raise PBIO_UNFILLED if a type has fields that events of no format can fill; returns the error if none reaches it.

    Args:
        own: the format of the channel's type.
        formats: of the space; an event may have more fields than its channel's type.
        unfilled_by: the fields that events of a format leave null; or why they do not reach the type.
        is_strict: whether every such field is refused, or only one that looks like a mistake.
    """
    columns = list(schema_to_paths(record_to_arrow(type_)))
    reaching: list[Record] = []
    lacking: list[str] | None = None
    rejection: Rejection | None = None
    for form in _known(own, formats):
        try:
            unfilled = unfilled_by(form)
        except PbioError:
            if form is own:
                raise
            continue  # it may belong to another channel
        if isinstance(unfilled, Rejection):
            rejection = rejection or unfilled
        else:
            reaching.append(form.record)
            lacking = [path for path in lacking or columns if is_below(path, unfilled)]
            if not lacking:
                return None
    if lacking:
        outer = [path for path in lacking if path.rpartition(".")[0] not in lacking]
        mistake = first_mistake(outer, columns, reaching)
        if is_strict or mistake:
            _raise(name, sorted(outer, key=lambda path: path != mistake), reaching)
    if rejection is None or lacking is not None:
        return None
    error = reject_events(rejection)
    remedy = recall_hint(error) if rejection.hint else "ask for a type that events reach"
    error.hint = f"{remedy}; on_unfilled='warn' waits for an event that reaches the type"
    return error


def _known(own: Format, formats: FormatStore) -> Iterator[Format]:
    yield own
    yield from (form for form in formats if form.id != own.id)


def _raise(name: str, paths: list[str], records: list[Record]) -> NoReturn:
    parent, _, field = paths[0].rpartition(".")
    fields = ("fields " if len(paths) > 1 else "field ") + ", ".join(map(repr, paths[:NAMES_SHOWN]))
    hint = suggestion(field, names_at(records, parent))
    raise PbioError(
        "PBIO_UNFILLED",
        f"no event can fill the {fields}{' and more' if len(paths) > NAMES_SHOWN else ''}: no format in the space has "
        "such a field, and no transform makes one",
        format=name,
        field=f"$.{paths[0]}",
        hint=f"{hint}; on_unfilled='warn' or 'ignore' accepts it" if hint else "on_unfilled='warn' accepts it",
    )

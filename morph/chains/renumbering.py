"""Enumerations and decimals as the reader's programs see them: with the numbers of one type, whatever the version."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from ecode.types import Field, Notes, Record
from morph.chains.record_route import ColumnGapError, RecordRoute
from morph.comparison.convertible import DECIMAL
from morph.grafts import Donor, graft
from morph.shortform.factors import SAME
from morph.shortform.numbers import notes_to_scale
from morph.shortform.writer import Fill, ProgramDraft, Take
from morph.transforms import compile_transform
from morph.units import Path, field_at, record_to_paths


def renumber(route: RecordRoute, record: Record, fields: Collection[str]) -> RecordRoute:
    """A route from a stored record type, with one more transform if some outermost fields have numbers of their own.

    Raises ColumnGapError if E-code cannot convert them.
    """
    source, seen = route.reached or record, route.seen
    if seen is None or not any(field.notes.symbols or field.notes.logical for s in seen.structs for field in s.fields):
        return route
    read = (path for path in record_to_paths(source) if path[0] in fields)
    paths = [path for path in read if _is_numbered_otherwise(field_at(source, path), field_at(seen, path))]
    if not paths:
        return route
    target = graft(source, {path: Donor(seen, path) for path in paths})
    fills: dict[Path, Fill] = {(f.name,): Take((f.name,), SAME) for f in source.fields if not f.notes.hidden}
    draft = ProgramDraft(source, target, fills | {path: Take(path) for path in paths})
    for path, gap in draft.gaps.items():
        if path[0] in fields:
            reason = f"a program reads a field whose numbers differ between versions: {gap.reason}"
            hint = "test the column with the option predicate, or in Spark"
            raise ColumnGapError(record.name, path, reason, hint)
    hop = "conversion to the reader's numbers", compile_transform(draft.render(), source, target)
    return replace(route, transforms=(*route.transforms, hop), reached=target)


def _is_numbered_otherwise(own: Field | None, seen: Field | None) -> bool:
    if own is None or seen is None:
        return False
    numbers = dict(seen.notes.symbols)
    if own.notes.symbols and all(name in numbers for name, _ in own.notes.symbols):
        return any(numbers[name] != number for name, number in own.notes.symbols)
    are_decimals = (seen.notes.logical or "").startswith(DECIMAL) and (own.notes.logical or DECIMAL).startswith(DECIMAL)
    return are_decimals and notes_to_scale(Notes(own.notes.logical), Notes(seen.notes.logical)) != SAME

"""Gives enumerations and decimals the numbers that the reader's programs expect, whatever the version of a record.

A program sees the number of a symbol, and the digits of a decimal. If a filter was compiled for `ON = 1` and a
decimal(10,2), then a record with `ON = 3` and a decimal(12,3) needs one more step, which makes 1 of 3 and 150 of 1500.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from ecode.support.remedies import Remedy
from ecode.types import Field, Notes, Record
from morph.chains.record_route import ColumnGapError, NamedProgram, RecordRoute
from morph.comparison.convertible import DECIMAL
from morph.grafts import Donor, graft
from morph.shortform.factors import SAME
from morph.shortform.numbers import notes_to_scale
from morph.shortform.writer import Fill, ProgramDraft, Take
from morph.transforms import compile_transform
from morph.units import Path, field_at, record_to_paths


def renumber(route: RecordRoute, record: Record, fields: Collection[str]) -> RecordRoute:
    """Add a step to the route of a stored record type, if the reader numbers some outermost fields otherwise.

    Raises ColumnGapError if E-code cannot convert them.
    """
    source = route.reached or record
    seen = route.seen
    if seen is None or not _has_coded_numbers(seen):
        return route
    read = (path for path in record_to_paths(source) if path[0] in fields)
    paths = [path for path in read if _is_numbered_otherwise(field_at(source, path), field_at(seen, path))]
    if not paths:
        return route
    target = graft(source, {path: Donor(seen, path) for path in paths})
    visible = [(field.name,) for field in source.fields if not field.notes.hidden]
    fills: dict[Path, Fill] = {path: Take(path, SAME) for path in visible}
    draft = ProgramDraft(source, target, fills | {path: Take(path) for path in paths})
    for path, gap in draft.gaps.items():
        if path[0] in fields:
            reason = f"a program reads a field whose numbers differ between versions: {gap.reason}"
            hint = Remedy("test the column with the option {predicate}, or in Spark")
            raise ColumnGapError(record.name, path, reason, hint)
    step = NamedProgram("conversion to the reader's numbers", compile_transform(draft.render(), source, target))
    return replace(route, transforms=(*route.transforms, step), reached=target)


def _has_coded_numbers(record: Record) -> bool:
    return any(field.notes.symbols or field.notes.logical for struct in record.structs for field in struct.fields)


def _is_numbered_otherwise(stored: Field | None, seen: Field | None) -> bool:
    if stored is None or seen is None:
        return False
    numbers = dict(seen.notes.symbols)
    if stored.notes.symbols and all(name in numbers for name, _ in stored.notes.symbols):
        return any(numbers[name] != number for name, number in stored.notes.symbols)
    are_decimals = (seen.notes.logical or "").startswith(DECIMAL) and (stored.notes.logical or DECIMAL).startswith(
        DECIMAL
    )
    return are_decimals and notes_to_scale(Notes(stored.notes.logical), Notes(seen.notes.logical)) != SAME

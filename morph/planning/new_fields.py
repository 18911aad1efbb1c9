"""Finds the fields of a format for which a stored schema needs new columns.

A column *determines* a field if it copies or scales it without losing a digit. The column `m = cm / 100.0` determines
`cm`. With `m = cm / 100` in integers, or `area = cm * width`, the field `cm` is new.
"""

from __future__ import annotations

from collections.abc import Iterator

from ecode.types import FLOAT32, Kind
from morph.effects import Computed, Linear, effect_to_assignment, find_exact_source
from morph.planning.capacity import has_more_digits
from morph.planning.format_plan import FormatPlan
from morph.units import Path, record_to_fields, record_to_leaves


def find_new_fields(plan: FormatPlan) -> list[Path]:
    """The fields of a format whose values cannot be told from any one column, in the order of the record."""
    determined = set(list_determined(plan))
    positions = {path: number for number, path in enumerate(record_to_fields(plan.record))}
    new = (
        path
        for path, field in record_to_leaves(plan.record).items()
        if path not in determined and field.notes.logical != "void"
    )
    return sorted(new, key=lambda path: [positions[path[: depth + 1]] for depth in range(len(path))])


def list_determined(plan: FormatPlan) -> Iterator[Path]:
    """The fields that a column copies or scales without losing a digit."""
    fields = record_to_leaves(plan.record)
    for column, source in plan.sources.items():
        effect = source.effect
        assigned = effect_to_assignment(source.effect)
        is_certain = not isinstance(effect, Computed) or effect.is_checked
        if (copied := find_exact_source(effect) or ()) in fields:
            bound = record_to_fields(source.reference or plan.record)[source.field or column]
            if not has_more_digits(fields[copied], bound):
                yield copied
        elif is_certain and isinstance(assigned, Linear) and _keeps_digits(assigned):
            yield assigned.source


def _keeps_digits(scaling: Linear) -> bool:
    """Whether different numbers stay different, apart from the last bits of a float and the limits of a range."""
    first, *operations = scaling.operations
    whole = [operation for operation in operations if operation.type.kind is not Kind.FLOAT]
    is_narrowed = (
        any(operation.type == FLOAT32 for operation in operations) and first.type != FLOAT32 and first.type.size > 2
    )
    is_divided = any(operation.op in ("/", "nearest") and abs(operation.constant) != 1 for operation in whole)
    if first.type.kind is Kind.FLOAT:
        is_rounded = bool(whole)
    else:
        is_rounded = operations[-1].type.kind is not Kind.FLOAT and abs(scaling.factor) < 1
    return scaling.factor != 0 and not (is_narrowed or is_divided or is_rounded)

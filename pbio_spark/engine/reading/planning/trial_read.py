"""The plans by which a channel tries events, before they are published or before it gets another type."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Literal

from ecode.types import FLOAT32, FLOAT64
from morph import Rejection
from morph.comparison.convertible import shape
from morph.effects import Copy, Effect, Linear
from morph.linear import may_overflow_float32
from morph.planning.format_plan import FormatPlan
from morph.units import Path, path_to_column, record_to_leaves
from pbio_spark.base.doubts import Strict
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.compile import with_checked_columns
from pbio_spark.engine.reading.planning.match import find_route
from pbio_spark.formats import Format


def with_value_checks(plan: ReadPlan, formats: Sequence[Format], strict: Strict | Literal["silent"] | None) -> ReadPlan:
    """Return a plan that checks the values of some formats as the plan of a subscriber does."""
    return with_checked_columns(replace(plan, strict=strict), formats)


def may_find_misfits(plan: ReadPlan, format_: Format) -> bool:
    """Return True if a plan checks values of a format, or its steps may make a float too large for 32 bits."""
    if any(plan.checked.values()) or any(plan.probes.values()):
        return True
    route = find_route(plan, format_)
    return not isinstance(route, Rejection) and route.plan is not None and any(_list_narrowed_floats(route.plan))


def _may_overflow(effect: Effect) -> bool:
    if not isinstance(effect, Copy | Linear):
        return True
    operations = effect.operations
    if not operations or not may_overflow_float32(operations):
        return False
    # A float32 that is made smaller in 64 bits, as from degF to degC, fits again.
    shrinks = isinstance(effect, Linear) and abs(effect.factor) <= 1 and operations[0].type == FLOAT32
    return not (shrinks and all(operation.op == "as" or operation.type == FLOAT64 for operation in operations))


def _list_narrowed_floats(plan: FormatPlan) -> Iterator[Path]:
    """Give the columns of 32 bits that steps compute or narrow from floats."""
    stored = record_to_leaves(plan.record)
    for path, field in record_to_leaves(plan.reached).items():
        if shape(field.type).core != FLOAT32:
            continue
        effect = plan.effect_at(path)
        origins = (shape(stored[origin].type).core for origin in effect.sources if origin in stored)
        if _may_overflow(effect) and any(origin in (FLOAT32, FLOAT64) for origin in origins):
            yield path_to_column(plan.reached, path)

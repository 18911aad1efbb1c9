"""`TrialRead` reads events as their channel's type, before they are published or before the channel gets that type.

Most values that the type cannot hold are errors. Three kinds are only *misfits*, of which the caller makes a doubt,
since channels have always kept such events intact for the subscribers of their own version:

* a value that fits its column but not its field, as -5 for a `uint32`, or a name that an enumeration has dropped;
* a float that a step makes too large for 32 bits;
* a value that a step wraps, or replaces by a default, without an order.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property

import pyarrow as pa

from ecode.types import FLOAT32, FLOAT64
from morph import Rejection
from morph.comparison.convertible import shape
from morph.effects import Copy, Effect, Linear
from morph.linear import may_overflow_float32
from morph.planning.format_plan import FormatPlan
from morph.units import Path, path_to_column, record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, hold_doubts
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.pruning import Pushdown, leaves, pruned
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planning.compile import with_checked_columns
from pbio_spark.engine.reading.planning.match import find_route
from pbio_spark.engine.reading.planning.prune import prune_plan
from pbio_spark.engine.reading.value_check import check_batch
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.nesting import find_element, nested_fields

Read = Callable[[ReadPlan], Iterable[pa.RecordBatch]]


class TrialRead:
    """The trial of the events of some formats. It pickles with what it has compiled.

    Attributes:
        plan: reads events of some formats as the type.
        strict_plan: the same, but its checks of values raise.
    """

    def __init__(self, plan: ReadPlan, formats: Sequence[Format]) -> None:
        self.plan = plan
        self.strict_plan = with_checked_columns(replace(plan, strict=True), formats)
        self._checked = sorted({column for columns in self.strict_plan.checked.values() for column in columns})
        self._narrowed: set[Path] = set()
        for format_ in formats:
            route = find_route(plan, format_)
            if not isinstance(route, Rejection) and route.plan is not None:
                self._narrowed.update(_list_narrowed_floats(route.plan))

    @property
    def may_find_misfits(self) -> bool:
        return bool(self._checked or self._narrowed or any(self.strict_plan.probes.values()))

    def find_misfit(self, read: Read) -> PbioError | None:
        """Read some events, and return the first misfit. Raises what `read` raises for any other value."""
        try:
            with hold_doubts() as changes:
                misfits = [self._check(batch) for batch in read(self._with_probes())]
        except PbioError as error:
            if error.code != "PBIO_VALUE_BEYOND_TYPE" or not self._narrowed:
                raise
            for _ in read(self._without_narrowed):  # This raises unless those floats are the only cause.
                pass
            return error
        for doubt, place, _ in changes:
            if doubt.code == "PBIO_VALUE_BEYOND_TYPE":  # `evolve` has doubted a step that renumbers.
                misfits.append(doubt.to_error(place))
        return next(filter(None, misfits), None)

    def _with_probes(self) -> ReadPlan:
        """Return a plan whose probes warn of each change anew."""
        probes = self.strict_plan.probes
        return replace(self.plan, probes=probes, strict=False, reported=set()) if any(probes.values()) else self.plan

    def _check(self, batch: pa.RecordBatch) -> PbioError | None:
        try:
            check_batch(self.strict_plan, self._checked, batch, "the events")
        except PbioError as error:
            return error
        return None

    @cached_property
    def _without_narrowed(self) -> ReadPlan:
        schema = self.plan.selection.schema
        others = {path for path in leaves(schema) if path not in self._narrowed}
        for path, column in reversed(list(nested_fields(schema))):
            inside = {leaf for leaf in others if leaf[: len(path)] == path}
            if pa.types.is_map(find_element(column.type)) and len({leaf[len(path)] for leaf in inside}) < 2:
                others -= inside  # A map needs both its keys and its values.
        return prune_plan(self.plan, Pushdown(pruned(schema, others)), 0)


def misfit_to_doubt(misfit: PbioError, kind: DoubtKind, reason: str, hint: str) -> Doubt:
    """The doubt names the field but not the value, so that it is reported once."""
    column = (misfit.field or "").removeprefix("$.").replace("[]", "")
    cause = f"the field {column!r} cannot hold its value" if column else misfit.reason
    return Doubt(kind, f"{reason}: {cause}", hint, column)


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

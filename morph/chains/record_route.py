"""`RecordRoute`: the programs that turn records of one format into rows. The read planner finds it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, TypeVar

import ecode
from ecode.types import Default, Record
from morph.planning.format_plan import FormatPlan
from morph.transforms import Route, Transform
from morph.units import Path

Spec = TypeVar("Spec", bound=Any)


@dataclass(frozen=True, slots=True)
class RecordRoute:
    """How records of one format become rows.

    Attributes:
        text: for the metadata column: `direct`, or `via` and the IDs of the formats on it.
        target: the name of the wanted type that is reached; None without targets.
        transforms: programs in a chain that fill all columns, if there are such; each with a name for error messages.
        plan: where each column comes from; `steps` are its transforms, and `step_programs` their named programs.
        filter, transform: the caller's programs, which run after them, in this order.
        seen: the record type that `filter` and `transform` see.
        defaults: of the fields that may be missing at the end, by path.
        counts: fields of the wanted type that say how long an array is (see `record_to_counts`).
        reached: the record type whose fields fill the columns; None without a plan.
        warnings: about transforms that could have been on the route, and cannot be used.
    """

    text: str = "direct"
    target: str | None = None
    transforms: tuple[tuple[str, ecode.Program], ...] = ()
    filter: ecode.Program | None = None
    transform: ecode.Program | None = None
    seen: Record | None = None
    defaults: Mapping[str, Default] = field(default_factory=dict)
    steps: Route = ()
    counts: Mapping[str, tuple[tuple[str, int], ...]] = field(default_factory=dict)
    reached: Record | None = None
    warnings: tuple[str, ...] = ()
    plan: FormatPlan | None = None
    step_programs: Mapping[Transform, tuple[str, ecode.Program]] = field(default_factory=dict)

    @property
    def is_direct(self) -> bool:
        return self.transform is None and (self.plan is None or self.plan.is_direct)

    @property
    def programs(self) -> tuple[ecode.Program, ...]:
        """Those of `transforms`."""
        return tuple(program for _, program in self.transforms)

    def fill(self, spec: Spec) -> Spec:
        """Add the target type's defaults and array counts to a dataclass that describes columns."""
        return replace(spec, defaults={**self.defaults, **spec.defaults}, counts=self.counts)


@dataclass
class ColumnGapError(Exception):
    """No program can give a column of the records of a name."""

    record: str
    path: Path
    reason: str
    hint: str

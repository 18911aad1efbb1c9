"""`RecordRoute` holds the programs that turn the records of one format into rows:

    stored record -> transforms -> filter -> transform -> columns
                     (the steps)   (the reader's own programs)

The read planner makes it from a `FormatPlan`. If columns take different routes, `transforms` is empty at first, and
`assemble_chain` fills it for the columns that are wanted together.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, TypeVar

import ecode
from ecode.types import Default, Record
from morph.planning.format_plan import FormatPlan
from morph.transforms import Route, Transform
from morph.units import Path

Spec = TypeVar("Spec", bound=Any)


class NamedProgram(NamedTuple):
    """A program, and the name by which error messages call it."""

    name: str
    program: ecode.Program


@dataclass(frozen=True, slots=True)
class RecordRoute:
    """How records of one format become rows.

    Attributes:
        text: what the metadata column shows: `direct`, or `via` and the IDs of the formats on the route.
        target: the name of the reader's type that MaxMatch chose; None if the reader names no type.
        plan: where each column comes from; None if no version has a step and the reader names no type.
        hops: all steps that the plan needs.
        steps: the program of each of these steps.
        transforms: the chain that fills the columns, if there is one yet.
        reached: the record type whose fields fill the columns by name; None without a plan.
        filter, transform: the reader's programs, which run after the chain.
        seen: the record type for which the reader's programs were compiled.
        reads_zero: whether they read a null as zero, as code does that a channel stored before release 2.0.
        has_fixed_output: whether what `transform` makes is stored as its type is, rather than shown as columns.
        defaults: by path, the values of fields that may be missing at the end.
        counts: the fields of the reader's type that say how long an array is (see `record_to_counts`).
        warnings: why steps that could have been on the route cannot be used, each as its code and its text.
    """

    text: str = "direct"
    target: str | None = None
    transforms: tuple[NamedProgram, ...] = ()
    filter: ecode.Program | None = None
    transform: ecode.Program | None = None
    seen: Record | None = None
    reads_zero: bool = False
    has_fixed_output: bool = False
    defaults: Mapping[str, Default] = field(default_factory=dict)
    hops: Route = ()
    counts: Mapping[str, tuple[tuple[str, int], ...]] = field(default_factory=dict)
    reached: Record | None = None
    warnings: tuple[tuple[str | None, str], ...] = ()
    plan: FormatPlan | None = None
    steps: Mapping[Transform, NamedProgram] = field(default_factory=dict)

    @property
    def is_direct(self) -> bool:
        """Whether the stored fields fill the columns by name."""
        return self.transform is None and (self.plan is None or self.plan.is_direct)

    @property
    def programs(self) -> tuple[ecode.Program, ...]:
        """The programs of the chain, without their names."""
        return tuple(program for _, program in self.transforms)

    def fill(self, spec: Spec) -> Spec:
        """Add the target type's defaults and array counts to a dataclass that describes columns."""
        return replace(spec, defaults={**self.defaults, **spec.defaults}, counts=self.counts)


@dataclass
class ColumnGapError(Exception):
    """No program can fill the column `path` from the records that are called `record`."""

    record: str
    path: Path
    reason: str
    hint: str

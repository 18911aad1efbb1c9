"""Compiles the kernels of a plan, once for all formats whose plans are equal."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, replace
from typing import Any, NamedTuple, TypeVar

from ecode.native import compile_kernel
from ecode.native.compile import is_compiled
from ecode.native.lazy import AnyKernel, is_deferring, is_drafting, try_deferring
from pbio_spark.engine.columns.decode.generate import KernelText, level_to_texts
from pbio_spark.engine.columns.decode.levels import Level, levels_of
from pbio_spark.engine.columns.decode.plan import Plan

T = TypeVar("T")


class LevelKernel(NamedTuple):
    """Pairs the description of a kernel with its machine code."""

    text: KernelText
    kernel: AnyKernel


@dataclass(frozen=True, slots=True)
class CompiledLevel:
    """Holds a level with its kernels."""

    level: Level
    kernels: tuple[LevelKernel, ...]


@dataclass(frozen=True, slots=True)
class CompiledPlan:
    """Holds a plan with its kernels, and serves every format that has this plan.

    The driver compiles it. It pickles with its machine code, so that an executor only runs it. A plan that is
    made while `drafting` has no levels, and cannot run.
    """

    plan: Plan
    levels: tuple[CompiledLevel, ...]


class SharedPlans:
    """Interns the compiled plans and the parts of programs of one read, so that equal ones are one object.

    A read may have thousands of formats. What they share is compiled once, pickled once, and needs only one decoder.
    """

    def __init__(self, known: Iterable[CompiledPlan] = ()) -> None:
        """Start with plans that are compiled already, with either kind of kernels."""
        self._known = {(compiled.plan, False): compiled for compiled in known if compiled.levels}
        self._parts: dict[Hashable, list[Any]] = {}

    def compiled(self, plan: Plan, *, fused: bool) -> CompiledPlan:
        """Compile a plan unless it is known. Its kernels are fused on request, or if those are in the cache."""
        if is_drafting():
            return CompiledPlan(plan, ())
        found = self._known.get((plan, fused))
        if found is None:
            found = compile_plan(plan, fused=fused or (not is_deferring() and _has_fused(plan)))
            self._known[plan, fused] = found
        return found

    def same(self, key: Hashable, part: T) -> T:
        """Return the first part that was given with this key and equals `part`."""
        known: list[T] = self._parts.setdefault(key, [])
        for earlier in known:
            if earlier == part:
                return earlier
        known.append(part)
        return part


def compile_plan(plan: Plan, *, fused: bool) -> CompiledPlan:
    """Compile a plan. Fused kernels suit many records, and ready-made ones suit few (see `generate`)."""
    levels = []
    for level in levels_of(plan):
        kernels = []
        for text in level_to_texts(level, fused):
            kernel = try_deferring(text.source) or compile_kernel(text.source)
            # With the cached kernel's string object, the source is pickled once for all plans.
            kernels.append(LevelKernel(replace(text, source=kernel.source), kernel))
        levels.append(CompiledLevel(level, tuple(kernels)))
    return CompiledPlan(plan, tuple(levels))


def _has_fused(plan: Plan) -> bool:
    """Say whether all fused kernels of a plan are in the cache."""
    return all(is_compiled(text.source) for level in levels_of(plan) for text in level_to_texts(level, True))

"""Finds the steps that a read must not run.

A step is compiled only when a route first takes it, so its flaw shows in the middle of planning. The planner catches
the error, and starts again with routes that avoid the step.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import dataclass

from ecode import Program
from morph.errors import MorphError, Problem
from morph.transforms import Transform, TransformGraph, nominal_cost


@dataclass(slots=True)
class FlawedStepError(Exception):
    """A route has met a step that must not run.

    Attributes:
        is_refused: whether no route may take it, because it does not compile or the reader's limit forbids it. Any
            other flawed step is a last resort: its copies and linear functions are known without running it.
    """

    transform: Transform
    problem: Problem
    is_refused: bool


def compile_step(graph: TransformGraph, step: Transform, *, max_cost: float, known: Collection[Transform]) -> Program:
    """Return the program of a step.

    Raises FlawedStepError if it does not compile, costs too much, or keeps state and is not `known` as flawed.
    """
    try:
        program = graph.program(step)
    except MorphError as error:
        raise FlawedStepError(step, Problem(error.code, error.reason, str(step)), is_refused=True) from error
    if max_cost < math.inf and (cost := nominal_cost(program)) > max_cost:
        reason = f"the transform may take {cost:g} operations, more than {max_cost:g}"
        raise FlawedStepError(step, Problem("MORPH_TOO_COSTLY", reason, str(step)), is_refused=True)
    # State depends on the order of records, and the tasks of a read run in any order.
    if program.checked.statics and step not in known:
        reason = f"it keeps state ({', '.join(program.statics)})"
        raise FlawedStepError(step, Problem("MORPH_BAD_TRANSFORM", reason, str(step)), is_refused=False)
    return program

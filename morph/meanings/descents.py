"""`Descent`: some written steps as a function on stored numbers, from one version down to a field of an older one.

>>> from ecode.types import INT64, record
>>> from morph.transforms import compile_transform
>>> type_ = record("clock", [Field("t", INT64)])
>>> programs = [compile_transform(f"old.t = new.t {operation} 1000;", type_, type_) for operation in "/*"]
>>> descent = Descent(programs, ("t",))
>>> levels = descent.run({("t",): [3499]})
>>> [values["t",] for values in levels]
[[3499], [3], [3000]]

The version in the middle counts seconds, so its last digit is worth 1000 in the result:

>>> list(descent.list_spreads(levels, start=1))
[1000]
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

from ecode import Mode, ParameterError, Program, Trap
from ecode.typed import Constant, walk
from ecode.types import FLOAT32, Field
from morph.analysis.samples import Values, build_record, find_range, is_amount, list_values
from morph.comparison.convertible import shape
from morph.effects import effect_at, list_changed, parameter_type, programs_to_effects
from morph.meanings.links import MAX_ROUNDING, is_rounding
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import units_to_scale
from morph.units import Path, record_to_leaves, units_differ

_BUDGET = 200_000
"""The work that one step may do for one record."""


class SlicedStep(NamedTuple):
    """A program without the statements that a descent does not need, and the fields that it still reads and writes."""

    program: Program
    inputs: Mapping[Path, Field]
    outputs: Mapping[Path, Field]

    def run(self, values: Values) -> Values:
        """Raises Trap, ParameterError."""
        source, target = self.program.params
        record = build_record(
            parameter_type(self.program, Mode.IN), {path: values.get(path, []) for path in self.inputs}
        )
        output = self.program.run({source.name: record}, budget=_BUDGET).outputs[target.name]
        return {path: list_values(output, path) for path in self.outputs}

    def list_constants(self) -> set[float]:
        values = (node.value for node in walk(self.program.checked.body) if isinstance(node, Constant))
        return {value for value in values if isinstance(value, int | float) and math.isfinite(value) and value}

    def measure_rounding(self) -> float:
        """Return the relative error of the constant with which it converts a unit, such as 0.0003 for 3.28."""
        units = [(new.notes.units, old.notes.units) for new in self.inputs.values() for old in self.outputs.values()]
        factors: list[Fraction] = []
        for new, old in units:
            with suppress(NotExpressibleError):
                factors += [units_to_scale(new, old).factor] if new and old and units_differ(new, old) else []
        errors = [0.0]
        for constant in (abs(Fraction(repr(constant))) for constant in self.list_constants()):
            for factor in (*factors, *(1 / factor for factor in factors)):
                written = constant * Fraction(10) ** round(
                    math.log10(factor) - math.log10(constant)
                )  # decimals move its point
                errors += [float(abs(written / factor - 1))] if is_rounding(written, factor) else []
        return max(error for error in errors if error < MAX_ROUNDING)


class Descent:
    """
    Attributes:
        steps: from new to old, without those that only pass the needed fields on.
    """

    def __init__(self, programs: Sequence[Program], result: Path) -> None:
        self._result = result
        self.steps: list[SlicedStep] = []
        needed = {result}
        for program in reversed(programs):
            if needed.isdisjoint(list_changed(program)):
                continue
            effects = programs_to_effects([program])
            read = {source for path in needed for source in effect_at(effects, path).sources}
            new = record_to_leaves(parameter_type(program, Mode.IN))
            old = record_to_leaves(parameter_type(program, Mode.OUT))
            inputs = {path: new[path] for path in sorted(read & new.keys())}
            outputs = {path: old[path] for path in sorted(needed & old.keys())}
            self.steps.insert(0, SlicedStep(program.writing(path[0] for path in needed), inputs, outputs))
            needed = set(inputs)

    def run(self, values: Values, start: int = 0) -> list[Values] | None:
        """Return the values before each step from `start` on, and after the last; None if a step ends the record."""
        levels = [values]
        try:
            for step in self.steps[start:]:
                levels.append(step.run(levels[-1]))
        except Trap, ParameterError:
            return None
        return levels

    def list_spreads(self, levels: Sequence[Values], start: int) -> Iterator[float]:
        """For each number that a step from `start` on reads, give how far its last digit moves the result."""
        for place in range(start, len(self.steps)):
            for path, field in self.steps[place].inputs.items():
                numbers = levels[place].get(path, [None])
                if not is_amount(field) or None in numbers:
                    continue
                moves = []
                for sign in (1, -1):
                    moved = [number + sign * find_last_digit(field, number) for number in numbers]
                    if results := self.run({**levels[place], path: moved}, place):
                        moves.append(sign * self._find_largest_move(levels[-1], results[-1]))
                # A result that jumps, as at a threshold or with a parity, is no matter of lost digits.
                is_steady = all(move > 0 for move in moves) or all(move < 0 for move in moves)
                yield min(filter(math.isfinite, map(abs, moves)), default=0) if is_steady else 0

    def _find_largest_move(self, before: Values, after: Values) -> float:
        pairs = zip(before.get(self._result, ()), after.get(self._result, ()), strict=False)
        return max((new - old for old, new in pairs if None not in (old, new)), key=abs, default=0)


def find_last_digit(field: Field, number: float) -> float:
    """Return the least difference that a field shows near a number. Floats lose a few bits in each operation."""
    if find_range(field) is not None:
        return 1
    return (1e-6 if shape(field.type).core == FLOAT32 else 1e-13) * abs(number) + 1e-15

"""Tries the claim that a route changes no value of a field, by running its steps on samples in the interpreter.

`round(price / 100.0)` only drops two decimals, and `round(price * 1.19 / 100)` adds a tax. The analysis sees a linear
function in neither, but their values tell them apart:

>>> from ecode.types import INT64, Notes, record
>>> from morph.transforms import Transform
>>> digits = {"v1": "decimal(10,2)", "v2": "decimal(12,4)"}
>>> types = {key: record("sale", [Field("price", INT64, Notes(logical=digits[key]))]) for key in digits}
>>> for value in ("new.price / 100.0", "new.price * 1.19 / 100", "fabs(new.price) / 100"):
...     step = Transform("v2", "v1", f"#include <math.h>\\n{{ old.price = round({value}); }}")
...     print(try_route(TransformGraph(types, [step]), (step,), ("price",), ("price",)).name)
HOLDS
FAILS
PARTIAL

Only written steps run. Both ends of the route get the same value, and each takes it down to the route's oldest version.
The two results are compared there, within the coarsest storage on the way.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from enum import IntEnum, auto
from fractions import Fraction
from functools import cached_property, lru_cache
from itertools import groupby, takewhile
from typing import TYPE_CHECKING, Any, NamedTuple

from ecode import Mode
from ecode.types import Field, Record
from morph.analysis.samples import Values, count_elements, find_range, is_amount, is_text, list_samples
from morph.effects import effect_at, parameter_type, programs_to_effects
from morph.meanings.links import MAX_ROUNDING, is_dropped
from morph.shortform.expressions import NotExpressibleError
from morph.shortform.factors import Scale
from morph.shortform.numbers import count_decimals, notes_to_scale
from morph.transforms import Route, TransformGraph
from morph.units import Path, record_to_leaves

if TYPE_CHECKING:
    from ecode import Program

_ROUNDS = 4
"""How often each sample is tried if the steps read further fields, each time with other values in these."""


class TrialResult(IntEnum):
    """What samples say of a claim, from the best case to the worst."""

    HOLDS = auto()
    REPLACES = auto()
    """It holds for all values that the older field has room for, and the steps put others in the place of the rest."""
    UNTRIED = auto()
    """No sample has passed the steps, or nothing says what they should give."""
    PARTIAL = auto()
    """It holds for a range, such as positive numbers, and fails outside it."""
    FAILS = auto()
    """It holds at most at fixed points such as zero, or through rounding."""


class _End(NamedTuple):
    """A field at one end of a route, and the programs from there to the route's oldest version."""

    record: Record
    path: Path
    programs: tuple[Program, ...]

    @property
    def field(self) -> Field:
        return record_to_leaves(self.record)[self.path]

    @property
    def oldest(self) -> Record:
        return parameter_type(self.programs[-1], Mode.OUT) if self.programs else self.record

    def list_reached(self) -> set[Path]:
        """List the fields of the oldest version whose values depend on this one."""
        effects = programs_to_effects(self.programs)
        return {path for path in record_to_leaves(self.oldest) if self.path in effect_at(effects, path).sources}


class _Observation(NamedTuple):
    """What the steps should have made of a sample, and what they have."""

    sample: Any
    expected: Any
    found: Any
    tolerance: float

    @property
    def holds(self) -> bool:
        if self.found == self.expected:
            return True
        return self.tolerance > 0 and abs(self.found - self.expected) < self.tolerance


def try_route(graph: TransformGraph, route: Route, origin: Path, path: Path) -> TrialResult | None:
    """Try the claim that the field `path` at the end of a route has the values of `origin` at its start.

    Returns None if the steps show nothing, since they drop the field or do not lead down from both ends.
    Raises what `TransformGraph.effects` raises.
    """
    ends = _find_ends(graph, route, origin, path)
    return None if ends is None else _try_ends(*ends)


def holds_where_defined(graph: TransformGraph, route: Route, origin: Path, path: Path) -> bool:
    """Return True if the claim of `try_route` fails only where the steps give NaN, as a root or logarithm does."""
    ends = _find_ends(graph, route, origin, path)
    trials = [] if ends is None else _list_trials(*ends)
    defined = [seen for trial in trials for seen in trial.observe_amounts() if not math.isnan(seen.found)]
    return bool(defined) and all(seen.holds for seen in defined)


def _find_ends(graph: TransformGraph, route: Route, origin: Path, path: Path) -> tuple[_End, _End] | None:
    """Only the second end may be the oldest version itself."""
    down = tuple(takewhile(lambda step: not step.is_derived, route))
    up = route[len(down) :]
    if not all(step.is_derived for step in up):
        return None
    start = _End(graph.known(route[0].source), origin, tuple(map(graph.program, down)))
    end = _End(graph.known(route[-1].target), path, tuple(graph.program(step.invert()) for step in reversed(up)))
    return (start, end) if down else (end, start)


@lru_cache(maxsize=1 << 12)
def _try_ends(first: _End, second: _End) -> TrialResult | None:
    return max((trial.judge() for trial in _list_trials(first, second)), default=None)


def _list_trials(first: _End, second: _End) -> list[_Trial]:
    if second.programs:
        compared = first.list_reached() & second.list_reached()
    else:
        effect = effect_at(programs_to_effects(first.programs), second.path)
        compared = set() if is_dropped(effect, first.record, second.field) else {second.path}
    return [_Trial(first, second, path) for path in compared]


class _Trial:
    """Compares one field of the oldest version for the samples of two ends."""

    def __init__(self, first: _End, second: _End, compared: Path) -> None:
        from morph.meanings.descents import Descent

        self._first = first
        self._second = second
        self._compared = compared
        self._result = record_to_leaves(second.oldest)[compared]
        self._ours = Descent(first.programs, compared)
        self._theirs = Descent(second.programs, compared)
        steps = (*self._ours.steps, *self._theirs.steps)
        self._constants = {constant for step in steps for constant in step.list_constants()}
        self._rounding = sum(step.measure_rounding() for step in steps)
        self._has_replaced = False

    def judge(self) -> TrialResult:
        if not self._observations:
            return TrialResult.UNTRIED
        if all(seen.holds for seen in self._observations):
            return TrialResult.REPLACES if self._has_replaced else TrialResult.HOLDS
        amounts = self.observe_amounts()
        positive = [seen for seen in amounts if seen.sample > 0]
        negative = [seen for seen in amounts if seen.sample < 0]
        return TrialResult.PARTIAL if _has_range(positive) or _has_range(negative) else TrialResult.FAILS

    def observe_amounts(self) -> list[_Observation]:
        """List the observations from the smallest sample to the largest; none unless both fields are amounts."""
        if not (is_amount(self._first.field) and is_amount(self._result)):
            return []
        # Beyond the digits of a float, adding one is lost in the tolerance.
        exact = (seen for seen in self._observations if abs(seen.sample) < 1e14)
        return sorted(exact, key=lambda seen: abs(seen.sample))

    @cached_property
    def _observations(self) -> list[_Observation]:
        first = self._first.field
        second = self._second.field
        if not list_samples(self._second.record, self._second.path) or is_text(first) != is_text(second):
            return []
        try:
            scale = notes_to_scale(first.notes, second.notes)
        except NotExpressibleError:
            return []
        return [seen for values in self._list_inputs() for seen in self._observe(values, scale)]

    def _list_inputs(self) -> Iterator[Values]:
        """Give each sample, with the next ones for further elements, and with values for the further fields."""
        own = list_samples(self._first.record, self._first.path, self._constants)
        elements = count_elements(self._first.record, self._first.path)
        further: dict[Path, list[Any]] = {}
        for end, descent in ((self._second, self._theirs), (self._first, self._ours)):
            read = descent.steps[0].inputs.keys() - {end.path} if descent.steps else set()
            further |= {path: list_samples(end.record, path, self._constants) for path in sorted(read)}
        for turn in range(_ROUNDS if further else 1):
            for index in range(len(own)):
                values = {}
                for place, (path, choices) in enumerate(further.items(), start=1):
                    position = (index + place) * (turn + 1) + turn * len(own)
                    values[path] = [choices[position % len(choices)]] if choices else []
                yield {**values, self._first.path: [own[(index + place) % len(own)] for place in range(elements)]}

    def _observe(self, values: Values, scale: Scale) -> Iterator[_Observation]:
        """Take one record down from both ends. Values that overflow, or that a version cannot hold, say nothing."""
        samples = values[self._first.path]
        equals = [self._convert(sample, scale) for sample in samples]
        stored = [round(value) if isinstance(value, Fraction) else value for value in equals]
        ours = self._ours.run(values)
        theirs = self._theirs.run({**values, self._second.path: stored})
        if ours is None or theirs is None or (None in equals and self._theirs.steps):
            return
        expected = theirs[-1][self._compared] if self._theirs.steps else equals
        spreads: set[float] | None = None
        for sample, wanted, found in zip(samples, expected, ours[-1][self._compared], strict=False):
            if wanted is None or found is None:
                self._has_replaced |= found is not None
                continue
            seen = _Observation(sample, wanted, found, self._find_tolerance(wanted, set()))
            if not seen.holds and seen.tolerance:
                if spreads is None:
                    spreads = set(self._ours.list_spreads(ours, start=1))
                    spreads.update(self._theirs.list_spreads(theirs, start=1 if stored == equals else 0))
                seen = seen._replace(tolerance=self._find_tolerance(wanted, spreads))
            if seen.holds or not self._is_beyond_storage(sample, ours[1:]):
                yield seen

    def _convert(self, sample: Any, scale: Scale) -> Any:
        """Return the second end's number for one of the first, without rounding; None if it has no room for it."""
        first = self._first.field
        second = self._second.field
        if first.notes.symbols and second.notes.symbols:
            name = next(name for name, number in first.notes.symbols if number == sample)
            return dict(second.notes.symbols).get(name)
        if is_text(first):
            return sample
        value = Fraction(sample) * scale.factor + scale.offset
        if (bounds := find_range(second)) is None:
            return float(value)
        return value if bounds[0] <= value <= bounds[1] else None

    def _find_tolerance(self, expected: Any, spreads: set[float]) -> float:
        """Return how far the storages on the way, and the rounded constants of units, may move a number.

        Equal spreads count once, since a number that has been rounded is not moved by the same rounding again.
        """
        from morph.meanings.descents import find_last_digit

        if not is_amount(self._result):
            return 0
        size = abs(float(expected))
        last_digit = max(find_last_digit(self._result, size), 1e-15 * size)  # large integers pass through floats
        tolerance = sum({last_digit, *spreads})
        if self._rounding:
            tolerance += self._rounding * size + MAX_ROUNDING * 10 ** count_decimals(self._result.notes)
        return tolerance

    def _is_beyond_storage(self, sample: Any, levels: Sequence[Values]) -> bool:
        """Whether a version on the way lacks a sample's name, or has a number at the limit of its type."""
        names = {name for name, number in self._first.field.notes.symbols if number == sample}
        is_negative = is_amount(self._first.field) and sample < 0
        for step, values in zip(self._ours.steps, levels, strict=True):
            for path, field in step.outputs.items():
                if names and field.notes.symbols and names.isdisjoint(dict(field.notes.symbols)):
                    return True
                least, most = find_range(field) or (-math.inf, math.inf)
                is_boolean = most == 1
                if not is_boolean and (most in values[path] or (least in values[path] and (least or is_negative))):
                    return True
        return False


def _has_range(observations: Sequence[_Observation]) -> bool:
    """Whether samples of one sign, from small to large, show a range in which more than rounding makes a claim hold."""
    errors = {seen.sample: abs(seen.found - seen.expected) for seen in observations if not seen.holds}
    # The errors of `floor(x)` hide in the tolerance of large numbers, which therefore show nothing.
    telling = [seen for seen in observations if not errors or not seen.tolerance > max(errors.values())]
    runs = [list(run) for fails, run in groupby(telling, key=lambda seen: seen.sample in errors) if not fails]
    has_run = any(len({seen.found for seen in run}) > 2 and abs(run[-1].found) >= 9 * run[-1].tolerance for run in runs)
    return has_run and not (errors and _lie_on_line(observations))


def _lie_on_line(observations: Sequence[_Observation]) -> bool:
    """A gain of 1.001 changes no small integer. It shows in the straight line on which all results lie."""
    first, *_, last = observations
    if last.expected == first.expected:
        return False
    slope = (last.found - first.found) / (last.expected - first.expected)
    errors = ((seen.found - first.found - slope * (seen.expected - first.expected), seen) for seen in observations)
    return all(abs(error) <= 2 * seen.tolerance for error, seen in errors)

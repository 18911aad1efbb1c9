"""Runs the probes of a plan beside its decoders, and reports the values that steps have changed without an order.

Only the records that a query delivers can raise such a doubt, unless the changed value decides whether it does.
A probe rests once it has nothing new to say.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from pbio_spark.base.doubts import Doubt, report_doubt, resolve_strict
from pbio_spark.engine.columns import AnyDecoder, Decoded, Int64s, Stepper, chain_steppers, rows_of, take_rows
from pbio_spark.engine.pushdown.predicates import TRUE, rewritten
from pbio_spark.engine.pushdown.pruning import predicate_to_mask

if TYPE_CHECKING:
    from pbio_spark.engine.columns import Item, Probe, ProbeRunner
    from pbio_spark.engine.reading.plan import ReadPlan


class ProbingDecoder:
    """Gives what another decoder gives. It reports the doubt of a changed value."""

    def __init__(self, plan: ReadPlan, probes: Sequence[Probe], inner: AnyDecoder, place: str | None) -> None:
        self._plan = plan
        self._runners = [probe.runner() for probe in probes]
        self._inner = inner
        self._place = place

    def decode(self, starts: Int64s, ends: Int64s) -> Decoded:
        decoded = self._inner.decode(starts, ends)
        for runner in self._list_active():
            probe = runner.probe
            are_seen = decoded.status == 0
            if decoded.rows is not None and not probe.is_tested:
                are_seen &= decoded.rows >= 0
            seen = slice(len(are_seen)) if are_seen.all() else np.flatnonzero(are_seen)
            marks = _select_news(self._plan, probe, runner.run(starts[seen], ends[seen]))
            if marks and not probe.is_tested:
                seen = self._apply_predicate(decoded, np.flatnonzero(are_seen))
                marks = _select_news(self._plan, probe, runner.run(starts[seen], ends[seen]))
            for name, value in marks.items():
                _report(self._plan, probe.doubts[name], value, self._place)
        return decoded

    def find_stepper(self) -> Stepper | None:
        """A sweep leaves a batch with a new mark to `decode`."""
        first: list[Stepper] = []
        last: list[Stepper] = []
        for runner in self._list_active():
            stepper = runner.find_stepper(partial(_has_no_news, self._plan, runner.probe))
            (first if runner.probe.is_tested else last).append(stepper)
        return chain_steppers([*first, self._inner.find_stepper(), *last], lambda batches, _: batches[len(first)])

    def _list_active(self) -> list[ProbeRunner]:
        return [runner for runner in self._runners if _select_news(self._plan, runner.probe, runner.probe.doubts)]

    def _apply_predicate(self, decoded: Decoded, records: Int64s) -> Int64s:
        """Return those of some records with rows that meet the query's conditions on their fields."""
        predicate = TRUE if self._plan.pushdown is None else self._plan.pushdown.predicate
        predicate = rewritten(predicate, lambda one: one if one.path[0] in decoded.batch.schema.names else TRUE)
        if predicate == TRUE:
            return records
        mask = predicate_to_mask(predicate, take_rows(decoded.batch, rows_of(decoded)[records]))
        kept: Int64s = records[mask.fill_null(False).to_numpy(zero_copy_only=False)]
        return kept


def with_probes(plan: ReadPlan, format_id: bytes, decoder: AnyDecoder, place: str | None = None) -> AnyDecoder:
    """Add the probes of a format, if it has any, to its decoder."""
    probes = plan.probes.get(format_id)
    return ProbingDecoder(plan, probes, decoder, place) if probes else decoder


def with_item_probes(plan: ReadPlan, format_id: bytes, convert: Callable[[Item], Any]) -> Callable[[Item], Any]:
    """Add them to `SingleConverter.convert`, which then leaves an item with a new mark to the decoder of batches."""
    runners = [probe.runner() for probe in plan.probes.get(format_id, ())]
    if not runners:
        return convert

    def probe_and_convert(item: Item) -> Any:
        for runner in runners:
            marks = runner.run_item(item)
            if marks is None or (marks and _select_news(plan, runner.probe, marks)):
                return None
        return convert(item)

    return probe_and_convert


def _has_no_news(plan: ReadPlan, probe: Probe, marks: Mapping[str, Any]) -> bool:
    return not _select_news(plan, probe, marks)


def _select_news(plan: ReadPlan, probe: Probe, marks: Mapping[str, Any]) -> dict[str, Any]:
    """Return the marks whose doubts are errors, or have had no warning."""
    return {name: value for name, value in marks.items() if _is_due(plan, probe.doubts[name])}


def _is_due(plan: ReadPlan, doubt: Doubt) -> bool:
    return plan.strict != "silent" and (doubt not in plan.reported or resolve_strict(plan.strict))


def _report(plan: ReadPlan, doubt: Doubt, value: Any, place: str | None) -> None:
    """A mark is 1, or a value that was wrapped. The query remembers the doubt without it, so another is no news."""
    if _is_due(plan, doubt):
        assert plan.strict != "silent"
        shown = doubt if value == 1 else replace(doubt, reason=f"{doubt.reason}, such as {value}")
        report_doubt(shown, plan.strict, place=place)
        plan.reported.add(doubt)

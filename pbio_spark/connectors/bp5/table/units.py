"""The doubt about a column whose unit differs between the runs, steps or iterations that a query reads."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from ecode.support.escaping import valid_text
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.rows.openpmd.columns import Iteration
from pbio_spark.connectors.bp5.rows.survey import DATA, SEPARATOR, UNIT_NAMES, UNIT_SI, Survey, add_attributes, since
from pbio_spark.connectors.bp5.table.options import Bp5Options


class SeenUnits:
    """The units of the values that a query reads. A stream keeps them from batch to batch."""

    def __init__(self, options: Bp5Options) -> None:
        self._converts = options.apply_unit_si
        self._strict = options.strict
        self._places: dict[tuple[str, str], dict[str, str]] = {}
        """By variable and kind of attribute, each value and where it first occurs."""
        self._as_stored: set[str] = set()
        """The variables of which some values are not converted to SI units."""
        self._attributes: dict[str, tuple[Survey, int]] = {}
        """By dataset, the attributes that were read, and of how many steps."""
        self._reported: set[Doubt] = set()

    def add_steps(
        self, dataset: Dataset, steps: Sequence[Step], variables: Iterable[str], surveyed: Survey | None = None
    ) -> None:
        """Note the units of variables in a range of steps. Without a survey, the attributes are read."""
        variables = [name for name in variables if name in dataset.formats.variables]
        if not variables:
            return
        last = steps[-1].number
        surveyed = surveyed or self._read_attributes(dataset, last + 1)
        for variable in variables:
            owner, first = variable.removesuffix(DATA), max(steps[0].number, surveyed.first.get(variable, 0))
            histories = [("units", surveyed.history(owner + SEPARATOR + name)) for name in UNIT_NAMES]
            if not (self._converts and owner in surveyed.units):
                self._as_stored.add(variable)
                histories.append((UNIT_SI, surveyed.units.get(owner, [])))
            if self._converts:
                self._add_conversion(variable, surveyed.units.get(owner, []), dataset.path)
            for attribute, history in histories:
                for step, unit in since(history, first):
                    if step <= last:
                        self._add(variable, attribute, unit, f"step {max(step, first)} of {dataset.path}")

    def add_iterations(self, path: str, iterations: Iterable[Iteration]) -> None:
        """Note the units of the columns of iterations that have rows."""
        for iteration in () if self._converts else iterations:
            for name, unit in iteration.units.items() if all(iteration.shape) else ():
                self._as_stored.add(name)
                self._add(name, UNIT_SI, unit, f"step {iteration.steps[0].number} of {path}")

    def report(self, variables: Iterable[str]) -> None:
        """Report once each of these variables that has several units, as the doubt PBIO_TWO_MEANINGS."""
        conversion = "" if self._converts else "applyUnitSI=true converts all to SI units; or "
        for variable in filter(self._as_stored.__contains__, variables):
            for attribute, remedy in ((UNIT_SI, conversion), ("units", "")):
                places = list(self._places.get((variable, attribute), {}).items())
                if len(places) > 1:
                    name, units = valid_text(variable), ", but ".join(f"{unit} in {at}" for unit, at in places[:2])
                    reason = f"the unit of {name!r} differs: {attribute} is {units}"
                    hint = f"{remedy}read the runs of each unit by themselves"
                    outcome = "The column mixes these units"
                    doubt = Doubt(DoubtKind.MIXED_UNITS, reason, hint, name, outcome=outcome)
                    report_doubt(doubt, self._strict, reported=self._reported)
                    break

    def _add_conversion(self, variable: str, factors: Sequence[tuple[int, object]], path: str) -> None:
        """Note whether `applyUnitSI` changes the values of a run, or leaves them for want of a factor."""
        if not factors or any(factor != 1 for _, factor in factors):
            self._places.setdefault((variable, UNIT_SI), {}).setdefault("applied" if factors else "missing", path)

    def _add(self, variable: str, attribute: str, unit: object, place: str) -> None:
        if isinstance(unit, list) and len(unit) == 1:
            unit = unit[0]
        # Six digits, so that the same factor is equal as a float and as a double.
        text = f"{unit:.6g}" if isinstance(unit, int | float) else repr(unit)
        self._places.setdefault((variable, attribute), {}).setdefault(text, place)

    def _read_attributes(self, dataset: Dataset, end: int) -> Survey:
        """The attributes of a dataset's steps before `end`. Those of each step are read only once."""
        known, done = self._attributes.get(dataset.path, (Survey(dataset), 0))
        surveyed = replace(known, dataset=dataset)  # a growing dataset has new formats
        with DatasetFolder(dataset.path) as folder:
            add_attributes(surveyed, folder, dataset.steps[done:end])
        self._attributes[dataset.path] = surveyed, max(done, end)
        return surveyed

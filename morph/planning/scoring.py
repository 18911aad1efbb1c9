"""`Scorer`: turns the candidates that MaxMatch has ranked into an answer, for reads and for `morph.resolve`.

If the best candidate is within the thresholds, the answer is a `Resolution`. Otherwise it is a `Rejection`, whose hint
asks for a transform, or names the threshold that would make this candidate match.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from types import MappingProxyType
from typing import NamedTuple

from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import did_you_mean
from ecode.types import Record
from morph.errors import Problem
from morph.explain import FIELDS_SHOWN, describe
from morph.field_map import StructMap, map_fields
from morph.matcher import Matcher
from morph.policy import Policy
from morph.resolution import Candidate, Rejection, Resolution, Verdict
from morph.transforms import Key, Route, Transform, TransformGraph
from morph.units import Path, Units, record_to_fields, record_to_paths

NO_PROBLEMS: Mapping[Transform, Problem] = MappingProxyType({})

MAX_CANDIDATES = 8
"""The number of candidates that an answer keeps."""


class _Explanation(NamedTuple):
    """Why a format is rejected, and what would help."""

    reason: str
    hint: str


class Scorer:
    """Has the `matcher` of one reader, and words its answers. `labels` gives the version of each format."""

    def __init__(
        self,
        wanted: Mapping[Key, Record],
        graph: TransformGraph,
        policy: Policy,
        units: Units,
        labels: Callable[[], Mapping[Key, str]],
    ) -> None:
        self.graph = graph
        self.policy = policy
        self.matcher = Matcher(wanted, policy, units)
        self._labels = labels if graph.shows_versions else dict[Key, str]

    def counts_unwritten(self, route: Route, *, is_joined: bool = False) -> bool:
        """Whether the fields that a route leaves empty count as missing.

        A reader's own transform leaves them so on purpose, but was not written for a type that only joins it.
        """
        is_own = not is_joined and any(step.is_own for step in route)
        return any(step.is_derived for step in route) or (self.policy.unwritten_is_missing and not is_own)

    def answer(
        self,
        incoming: Key,
        considered: tuple[Candidate, ...],
        passed_over: int,
        problems: tuple[Problem, ...],
        route: Route,
        unwritten: tuple[Path, ...],
        donors: Iterable[Key] = (),
    ) -> Resolution | Rejection:
        """Accept the first of the ranked candidates, or reject the incoming format.

        Args:
            passed_over: the number of further candidates.
            route, unwritten: the steps of the first candidate, and the fields that they leave empty.
            donors: the formats to which its columns are bound.
        """
        name = self.graph.known(incoming).name
        common = incoming, name, considered, passed_over, problems
        names = self._name_wanted(unwritten, considered[0]) if considered else ()
        if not is_accepted(considered):
            reason, hint = self._explain_mismatch(considered[0], donors) if considered else self._explain_name(name)
            if not record_to_fields(self.graph.known(incoming)).keys().isdisjoint(unwritten):
                reason += "; fields of the same name may have another meaning there"
            if names:
                reason += f"; no transform writes {', '.join(names[:FIELDS_SHOWN])}"
            if names and considered[0].verdict is Verdict.MISMATCH_RATIO:
                entry = "upgrade" if route and route[-1].is_derived else "changes"
                hint = Remedies(f"fill them with `{entry}`", _suggest_threshold(considered[0]), by="; or ")
            return Rejection(*common, reason, hint)
        best = considered[0]
        return Resolution(
            *common, route, best.wanted, best.comparison, self._map_fields(best.reached, best.wanted), names
        )

    def with_versions(self, answer: Resolution | Rejection) -> Resolution | Rejection:
        """Add to an answer the version of each format that it mentions."""
        keys = [answer.incoming]
        for candidate in answer.considered:
            keys += [candidate.reached, candidate.wanted]
        if isinstance(answer, Resolution):
            for step in answer.route:
                keys += [step.target, step.source]
        for problem in answer.problems:
            keys += problem.at.split()
        labels = self._labels()
        versions = {key: labels[key] for key in keys if key in labels}
        return replace(answer, versions=tuple(versions.items()))

    def _explain_mismatch(self, best: Candidate, donors: Iterable[Key]) -> _Explanation:
        units = self.matcher.units[best.wanted]
        if best.verdict is Verdict.UNITS:  # name the format that the conflicting field comes from
            conflicting = (key for key in (best.reached, *donors) if units.conflict(self.graph.known(key)))
            best = replace(best, reached=next(conflicting, best.reached))
        labels = self._labels()
        wanted = labels.get(best.wanted, best.wanted)
        reached = labels.get(best.reached, best.reached)
        conflict = units.conflict(self.graph.known(best.reached))
        transform = f"add a transform from {reached} to {wanted}"
        if conflict:
            hint = Remedies(f"{transform}, which converts the unit", "leave the field out", by="; or ")
            return _Explanation(str(conflict), hint)
        reason = f"the nearest reader schema is {wanted} with {describe(best.comparison)}: {best.verdict}"
        threshold = Remedy("raise {diffThreshold}") if best.verdict is Verdict.DIFF else _suggest_threshold(best)
        return _Explanation(reason, Remedies(transform, threshold, by="; or "))

    def _explain_name(self, name: str) -> _Explanation:
        names = sorted({record.name for record in self.matcher.wanted.values()})
        reason = f"no reader schema has the name {name!r}; wanted: {', '.join(names) or 'nothing'}"
        if did_you_mean(name, names):
            return _Explanation(reason, f"the format is called {name!r}; is a reader schema misspelled?")
        return _Explanation(reason, f"call the reader schema {name!r}, or add a transform to it")

    def _map_fields(self, reached: Key, wanted: Key) -> tuple[StructMap, ...]:
        return map_fields(self.graph.known(reached), self.matcher.wanted[wanted], self.policy.convertible)

    def _name_wanted(self, paths: tuple[Path, ...], candidate: Candidate) -> tuple[str, ...]:
        """The paths that are fields of a candidate's wanted type, as text."""
        wanted = record_to_paths(self.matcher.wanted[candidate.wanted]) if paths else ()
        return tuple(".".join(path) for path in wanted if path in paths)


def _suggest_threshold(candidate: Candidate) -> str:
    ratio = math.ceil(candidate.comparison.mismatch_ratio * 100) / 100
    return Remedy("accept the empty fields with {mismatchThreshold}={}", f"{ratio:g}")


def is_accepted(considered: tuple[Candidate, ...]) -> bool:
    """Whether the best candidate is within the thresholds."""
    return bool(considered) and considered[0].verdict is Verdict.ACCEPTED

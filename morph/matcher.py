"""`Matcher`: MaxMatch, which finds the best pair of a type that records can have and a type that a reader wants.

It compares each pair (`morph.comparison`), and refuses those with another unit or beyond a threshold of the policy.
By default, the best pair leaves the least share of the wanted fields empty (Mr), then hides the fewest fields from the
reader (diff), and then needs the fewest transforms.

>>> from ecode.types import INT32, Field, record
>>> a, b, c = (Field(name, INT32) for name in "abc")
>>> best = maxmatch({"new": record("r", [a, b])}, {"x": record("r", [a, c]), "y": record("r", [a])})
>>> best.wanted, best.comparison.diff, best.comparison.mismatch_ratio
('y', 1, 0.0)

There is no other MaxMatch. Its three entries differ only in the types that they offer for the records:

    a read (`morph.planning.type_choice`)  what the steps of the history fill of each wanted type
    `resolve` (`morph.resolver`)           the types that written transforms lead to
    `maxmatch`                             the types that its caller gives
"""

from __future__ import annotations

from collections.abc import Mapping
from heapq import nsmallest
from typing import NamedTuple

from ecode.types import Record
from morph.comparison.differences import Comparison, compare_profiles, profile_weight
from morph.comparison.profile import StructProfile, record_to_profile
from morph.policy import PAPER, Criterion, Policy
from morph.resolution import Candidate, Verdict
from morph.transforms import Key
from morph.units import NO_UNITS, Units


def maxmatch(reached: Mapping[Key, Record], wanted: Mapping[Key, Record], policy: Policy = PAPER) -> Candidate | None:
    """MaxMatch(F1, F2): the accepted pair with the least Mr; ties go to the least diff, then to the first keys.

    None if no pair is within the thresholds. The order of the mappings does not matter. Raises MORPH_TOO_COMPLEX.
    """
    matcher = Matcher(wanted, policy)
    pairs = [pair for key, record in reached.items() for pair in matcher.best(key, record, 1)[0]]
    best = min(pairs, key=matcher.rank, default=None)
    return best if best is not None and best.verdict is Verdict.ACCEPTED else None


class CandidateRank(NamedTuple):
    """The least rank wins, and earlier attributes weigh more.

    The criteria are the measures that the policy prefers, and after them the keys of the two types.

    Attributes:
        is_derived: whether the route takes the inverse of a written step. It loses to one that fills as much without.
    """

    is_refused: bool
    first_criterion: float | Key
    is_derived: bool
    other_criteria: list[float | Key]


class Matcher:
    """Compares many types with those of one reader, who wants `units` beside the ones that its types state."""

    def __init__(self, wanted: Mapping[Key, Record], policy: Policy, units: Units = NO_UNITS) -> None:
        self.policy = policy
        self.wanted = dict(wanted)
        self.units = {key: units.stated_by(record) for key, record in wanted.items()}
        self._profiles = {key: record_to_profile(record, policy.field_weights) for key, record in wanted.items()}
        self._weights = {key: profile_weight(profile) for key, profile in self._profiles.items()}
        self._by_name: dict[str, list[Key]] = {}
        for key, record in wanted.items():
            self._by_name.setdefault(self._name_of(record), []).append(key)

    def compare(self, key: Key, record: Record, wanted: Key) -> Candidate | None:
        """Compare the type of the format `key` with one wanted type. The result is None if their names do not match."""
        profile = record_to_profile(record, self.policy.field_weights)
        has_same_name = self._name_of(record) == self._name_of(self.wanted[wanted])
        return self._judge(key, record, profile, wanted) if has_same_name else None

    def best(self, key: Key, record: Record, limit: int) -> tuple[list[Candidate], int]:
        """Compare a type with all wanted types of its name. Return the best pairs, and the number of all pairs."""
        profile = record_to_profile(record, self.policy.field_weights)
        pairs = [self._judge(key, record, profile, wanted) for wanted in self._by_name.get(self._name_of(record), ())]
        return nsmallest(limit, pairs, key=self.rank), len(pairs)

    def rank(self, candidate: Candidate, *, is_derived: bool = False) -> CandidateRank:
        """Return the sort key of a candidate, which puts the best first."""
        measures = {
            Criterion.MISMATCH_RATIO: candidate.comparison.mismatch_ratio,
            Criterion.DIFF: candidate.comparison.diff,
            Criterion.HOPS: candidate.hops,
        }
        criteria: list[float | Key] = [measures[criterion] for criterion in self.policy.prefer]
        criteria += [candidate.reached, candidate.wanted]
        return CandidateRank(candidate.verdict is not Verdict.ACCEPTED, criteria[0], is_derived, criteria[1:])

    def _name_of(self, record: Record) -> str:
        return record.name if self.policy.same_name else ""

    def _judge(self, key: Key, record: Record, profile: StructProfile, wanted: Key) -> Candidate:
        comparison = compare_profiles(profile, self._profiles[wanted], self._weights[wanted], self.policy.convertible)
        verdict = Verdict.UNITS if self.units[wanted].conflict(record) else self._apply_thresholds(comparison)
        return Candidate(key, 0, wanted, comparison, verdict)

    def _apply_thresholds(self, comparison: Comparison) -> Verdict:
        if comparison.diff > self.policy.diff_threshold:
            return Verdict.DIFF
        if comparison.mismatch_ratio > self.policy.mismatch_threshold:
            return Verdict.MISMATCH_RATIO
        return Verdict.ACCEPTED

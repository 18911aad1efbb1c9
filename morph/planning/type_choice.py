"""`TypeChooser`: MaxMatch as a read runs it. It chooses among a reader's types, for the records of one format.

`type_match` finds what the format's steps fill of each type, and has `morph.matcher` compare the two. This module puts
the matches in the matcher's order, and the first is the choice. If that is beyond a threshold, the format is rejected.

Here records in centimetres have a step to metres. The reader takes either `{m}` or `{cm, slope}`:

>>> from ecode.types import FLOAT64, Field, record
>>> from morph.history import History
>>> from morph.planning.planner import FormatPlanner
>>> from morph.planning.reader import ReaderSpec
>>> from morph.transforms import Transform, TransformGraph
>>> def way(*names):
...     return record("way", [Field(name, FLOAT64) for name in names])
>>> step = Transform("v2", "v1", "old.m = new.cm / 100;")
>>> history = History(TransformGraph({"v1": way("m"), "v2": way("cm")}, [step]))
>>> reader = ReaderSpec(types=(("metric", way("m")), ("sloped", way("cm", "slope"))))
>>> print(FormatPlanner(history, reader).plan("v2").answer.explain())
way v2 reaches metric through v1: a perfect match
     wanted  from  transforms  diff  Mr
  *  metric  v1    1           0     0.00  perfect
     sloped  v2    0           0     0.50
     metric  v2    0           1     1.00  Mr over the threshold

Mr is the share of a type's fields that stay empty, and diff the number of fields that the reader would not see. The
first two rows are the matches. The last row only explains why the step is needed.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from morph.matcher import CandidateRank
from morph.planning.binding import Binder
from morph.planning.reader import ReaderSpec
from morph.planning.routes import RouteFinder
from morph.planning.scoring import MAX_CANDIDATES, Scorer
from morph.planning.type_match import TypeMatch, TypeMatcher
from morph.resolution import Candidate, Verdict
from morph.transforms import Key


@dataclass
class TypeChooser:
    """Matches the format `key`, at which the routes of `route_finder` start, with the types of a reader."""

    key: Key
    reader: ReaderSpec
    binder: Binder
    scorer: Scorer
    route_finder: RouteFinder

    def list_matches(self) -> list[TypeMatch]:
        """Match each type whose name a version has, and put the best first. Raises what `RouteFinder.to` raises."""
        matches = []
        for wanted, _ in self.reader.types:
            binding = self.binder.bind(wanted, self.route_finder.routes, self.key)
            match = TypeMatcher(self.key, wanted, binding, self.reader, self.scorer, self.route_finder).find_match()
            if match is not None:
                matches.append(match)
        return sorted(matches, key=self._rank)

    def _rank(self, match: TypeMatch) -> CandidateRank:
        return self.scorer.matcher.rank(self._written_route_competes_by_type(match), is_derived=match.is_derived)

    def _written_route_competes_by_type(self, match: TypeMatch) -> Candidate:
        """A written step to `{m, slope}` that forgets `slope` still ranks as if it filled both, as in the paper.

        The forgotten field counts only for the thresholds. So a route that passes them is not given up for another
        type, which would bypass what the step converts.
        """
        candidate = match.candidate
        if not match.plan.route or match.is_derived:
            return candidate
        by_type = self.scorer.matcher.compare(candidate.reached, match.plan.reached, candidate.wanted)
        return candidate if by_type is None else replace(candidate, comparison=by_type.comparison)

    def list_candidates(self, matches: Sequence[TypeMatch]) -> tuple[Candidate, ...]:
        """List the rows of the explanation: the matches, and then how the stored fields alone would fill each type."""
        candidates = {(match.candidate.reached, match.candidate.wanted): match.candidate for match in matches}
        is_rejected = bool(matches) and matches[0].candidate.verdict is not Verdict.ACCEPTED
        without_steps, _ = self.scorer.matcher.best(self.key, self.route_finder.direct.record, MAX_CANDIDATES)
        for candidate in without_steps:
            would_contradict = is_rejected and candidate.verdict is Verdict.ACCEPTED
            if not would_contradict:
                candidates.setdefault((self.key, candidate.wanted), candidate)
        return tuple(candidates.values())

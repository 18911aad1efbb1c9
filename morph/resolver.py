"""`resolve`: Algorithm 2 of *Morphable Messaging*: which wanted type a record of a format can reach, and by which
transforms.

>>> from ecode.types import INT32, Field, record
>>> old = record("load", [Field("average", INT32)])
>>> new = record("load", [Field("total", INT32), Field("cpus", INT32)])
>>> back = Transform("v2", "v1", "{ old.average = new.total / new.cpus; }")
>>> print(resolve("v2", {"mine": old}, TransformGraph({"v1": old, "v2": new}, [back])).explain())
load v2 reaches mine through v1: a perfect match
     wanted  from  transforms  diff  Mr
  *  mine    v1    1           0     0.00  perfect
     mine    v2    0           2     1.00  Mr over the threshold
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from heapq import nsmallest
from itertools import islice
from types import MappingProxyType

from ecode.suggest import did_you_mean
from ecode.types import Record
from morph.comparison.ffs_rule import ffs_match
from morph.effects import Copy, Unwritten, effect_at, unwritten_paths
from morph.errors import MorphError, Problem
from morph.evolution.changes import NO_RENAMES
from morph.evolution.lineages import labels_of, lineage
from morph.evolution.renames import known_renames
from morph.explain import FIELDS_SHOWN, describe
from morph.field_map import StructMap, fills_by_name, map_fields
from morph.matcher import Matcher
from morph.namesakes import Kinship, find_kinship
from morph.policy import PAPER, Criterion, Policy, Rule
from morph.resolution import Candidate, Rejection, Resolution, Verdict
from morph.shortform.suggest import changes_to_json, suggest_changes
from morph.transforms import Key, Route, Transform, TransformGraph, nominal_cost
from morph.units import NO_UNITS, Path, Units, field_at, has_units, record_to_paths
from morph.written import without_fields

NO_PROBLEMS: Mapping[Transform, Problem] = MappingProxyType({})

SHOWN = 8
"""The number of candidates that an answer keeps."""

CHANGES_SHOWN = 20


def resolve(
    incoming: Key, wanted: Mapping[Key, Record], graph: TransformGraph, policy: Policy = PAPER
) -> Resolution | Rejection:
    """Which wanted type records of a format reach. For many formats, keep a `Resolver`."""
    return Resolver(wanted, graph, policy).resolve(incoming)


class Resolver:
    """A reader: the types that it wants, the transforms that it knows, its policy. It makes each comparison once.

    It takes into account formats and transforms that are added to the graph later. `units` are wanted beside those
    that the types state.
    """

    def __init__(
        self, wanted: Mapping[Key, Record], graph: TransformGraph, policy: Policy = PAPER, units: Units = NO_UNITS
    ) -> None:
        self.graph = graph
        self.policy = policy
        self._matcher = Matcher(wanted, policy, units)
        self._scores: dict[tuple[Key, tuple[Path, ...]], tuple[list[Candidate], int]] = {}
        self._versions: tuple[int, Mapping[Key, str]] = -1, {}

    def resolve(self, incoming: Key, unusable: Mapping[Transform, Problem] = NO_PROBLEMS) -> Resolution | Rejection:
        """Which wanted type records of a format reach.

        A transform is a problem if its program is wrong or costs too much, or if the caller knows that it is unusable;
        the next best route then wins.

        Raises MORPH_TOO_COMPLEX.
        """
        record = self.graph.record(incoming)
        if record is None:
            reason = "the description of the format is missing"
            return Rejection(
                incoming,
                "",
                (),
                0,
                (),
                reason,
                "supply its body: from a format store, or from the first file of the stream",
            )
        if self.policy.rule is Rule.FFS:
            answer = self._by_ffs(incoming, record)
        else:
            answer = self._with_inverses(self._by_paper(incoming, record, unusable), unusable)
            if isinstance(answer, Resolution) and (route := self._find_overruling(answer, unusable)):
                answer = self._overrule(answer, route)
        if not self.graph.shows_versions:
            return answer
        keys = [incoming, *(key for pair in answer.considered for key in (pair.reached, pair.wanted))]
        keys += [hop.target for hop in answer.route] if isinstance(answer, Resolution) else []
        keys += [key for problem in answer.problems for key in problem.at.split()]
        versions = self._find_versions()
        return replace(answer, versions=tuple({key: versions[key] for key in keys if key in versions}.items()))

    def _find_versions(self) -> Mapping[Key, str]:
        """The version of each described format, if messages show versions."""
        if self.graph.shows_versions and self._versions[0] != self.graph.revision:
            self._versions = self.graph.revision, labels_of(type_ for type_ in lineage(self.graph).types if type_.name)
        return self._versions[1]

    def _by_paper(self, incoming: Key, record: Record, unusable: Mapping[Transform, Problem]) -> Resolution | Rejection:
        """Routes compete by their types, and the best one is then held to the thresholds by what it really writes.

        A route that passes is not given up for one with more fields, which would bypass what its transforms convert.
        """
        routes: dict[Key, Route] = {incoming: ()}
        unwritten: dict[Route, tuple[Path, ...]] = {(): ()}
        considered, passed_over = self._candidates(routes, unwritten)
        problems: tuple[Problem, ...] = ()
        is_perfect = _is_accepted(considered) and considered[0].comparison.is_perfect
        if not is_perfect or (has_units(record) and self.graph.transforms_from(incoming)):
            wrong, sparse = dict(unusable), list[Problem]()
            while True:
                routes = self.graph.routes(incoming, self.policy.max_hops, wrong)
                exact = self._exact(routes) if is_perfect and not sparse else {}
                considered, passed_over = self._candidates(exact or routes, unwritten)
                if exact and not _is_accepted(considered):
                    considered, passed_over = self._candidates(routes, unwritten)
                if not _is_accepted(considered) or not (best := routes[considered[0].reached]):
                    break
                if found := self._unusable(best):  # only the programs of a route that would win are compiled
                    wrong |= found
                    continue
                unwritten[best], key = self._unwritten(best), considered[0].reached
                own, _ = self._candidates({key: best}, unwritten)
                if _is_accepted(own):
                    considered = (*own, *(one for one in considered if one.reached != key))[: len(considered)]
                    break
                sparse.append(
                    Problem("MORPH_BAD_TRANSFORM", "it leaves too many wanted fields unwritten", str(best[-1]))
                )
            problems = (*self.graph.problems_from(routes), *wrong.values(), *sparse, *self._beyond(routes, wrong))
        if not _is_accepted(considered):
            reason, hint = self._why(record.name, considered)
            if considered and (names := self._wanted(unwritten.get(routes[considered[0].reached], ()), considered[0])):
                reason += f"; no transform writes {', '.join(names[:FIELDS_SHOWN])}"
            return Rejection(incoming, record.name, considered, passed_over, problems, reason, hint)
        winner = considered[0]
        route, fields = routes[winner.reached], self._fields(winner.reached, winner.wanted)
        return Resolution(
            incoming,
            record.name,
            considered,
            passed_over,
            problems,
            route,
            winner.wanted,
            winner.comparison,
            fields,
            self._wanted(unwritten[route], winner),
        )

    def _with_inverses(
        self, written: Resolution | Rejection, unusable: Mapping[Transform, Problem]
    ) -> Resolution | Rejection:
        """The answer of the written transforms, unless a route with derived ones gives the reader more."""
        is_perfect = isinstance(written, Resolution) and written.comparison.is_perfect
        if not self.graph.has_transforms or (
            isinstance(written, Resolution) and is_perfect and self._is_final(written)
        ):
            return written
        wrong, problems = dict(unusable), list[Problem]()
        while routes := self.graph.derived_routes(written.incoming, self.policy.max_hops, wrong):
            by_type, _ = self._candidates(self._exact(routes) if is_perfect else routes, {})
            for candidate in (candidate for candidate in by_type if candidate.verdict is Verdict.ACCEPTED):
                if isinstance(written, Resolution) and not _may_improve(candidate, written):
                    continue
                if failures := self._unusable(routes[candidate.reached]):
                    wrong |= failures
                    problems += failures.values()
                    break
                if not (route := self.graph.settle(routes[candidate.reached])):
                    continue
                answer = self._by_route(written, candidate, route)
                if answer.considered[0].verdict is not Verdict.ACCEPTED or not self._filled(answer):
                    continue
                if isinstance(written, Rejection) or self._improves(answer, written, candidate.comparison.is_perfect):
                    return answer
            else:
                break
        return replace(written, problems=tuple(dict.fromkeys((*written.problems, *problems))))

    def _find_overruling(self, answer: Resolution, unusable: Mapping[Transform, Problem]) -> Route:
        """The route to the wanted type itself, if the answer takes a field by name that means something else there.

        A policy that disregards the diff asks for some fields of any version, not for one version.
        """
        if not self.graph.has_transforms or Criterion.DIFF not in self.policy.prefer:
            return ()
        wanted = self.graph.find_type(self._matcher.wanted[answer.wanted])
        if wanted is None or wanted == self.graph.type_of(answer.reached):
            return ()
        rest = self._find_route(answer.reached, wanted, unusable)
        if not rest or not any(
            find_kinship(self.graph, rest, path) is Kinship.REDEFINED for path in self._filled(answer)
        ):
            return ()
        return self._find_route(answer.incoming, wanted, unusable)

    def _find_route(self, source: Key, type_: Key, unusable: Mapping[Transform, Problem]) -> Route:
        """The route to a record type as it may run; empty if there is none."""
        for find_routes in (self.graph.routes, self.graph.derived_routes):
            for key, route in find_routes(source, self.policy.max_hops, unusable).items():
                if self.graph.type_of(key) == type_:
                    return () if self._unusable(route) else self.graph.settle(route)
        return ()

    def _overrule(self, by_name: Resolution, route: Route) -> Resolution | Rejection:
        """A route in place of a match by name. The record has passed the thresholds, so fields that the route leaves
        empty reject it only if they are all, or if the reader accepts none."""
        answer = self._by_route(by_name, replace(by_name.considered[0], reached=route[-1].target), route)
        own, is_derived = answer.considered[0], any(hop.is_derived for hop in route)
        others = [other for other in answer.considered if other.reached != own.reached]
        may_omit = not is_derived and not self._counts_unwritten(route)
        if own.verdict is Verdict.MISMATCH_RATIO and (
            may_omit or (self.policy.mismatch_threshold > 0 and self._filled(answer))
        ):
            own = replace(own, verdict=Verdict.ACCEPTED)
        if own.verdict is Verdict.ACCEPTED:
            return replace(answer, considered=(own, *others))
        reason = "fields of the same name have another meaning in the wanted version, and no transform writes "
        reason += ", ".join(answer.unwritten[:FIELDS_SHOWN])
        hint = f"fill them with `{'upgrade' if is_derived else 'changes'}`"
        return Rejection(answer.incoming, answer.name, (own,), len(others), answer.problems, reason, hint)

    def _counts_unwritten(self, route: Route) -> bool:
        return self.policy.unwritten_is_missing and not any(hop.is_own for hop in route)

    def _is_final(self, answer: Resolution) -> bool:
        return bool(answer.route or self._exact({answer.incoming: ()}))

    def _by_route(self, written: Resolution | Rejection, candidate: Candidate, route: Route) -> Resolution:
        """A route with derived transforms, judged by the fields that it writes."""
        unwritten = self._unwritten(route)
        scores, _ = self._scores_of(candidate.reached, unwritten)
        own = replace(next((score for score in scores if score.wanted == candidate.wanted), scores[0]), hops=len(route))
        considered = (own, *written.considered)
        return Resolution(
            written.incoming,
            written.name,
            considered[:SHOWN],
            written.passed_over + len(considered[SHOWN:]),
            written.problems,
            route,
            own.wanted,
            own.comparison,
            self._fields(own.reached, own.wanted),
            self._wanted(unwritten, own),
        )

    def _improves(self, derived: Resolution, written: Resolution, is_exact: bool) -> bool:
        """Inverses that lead straight to the wanted type say what its fields mean, and so they win if they do anything
        but copy namesakes. Other routes must fill more fields, and lose none."""
        if derived.wanted != written.wanted:
            return derived.comparison.mismatch_ratio < written.comparison.mismatch_ratio
        filled, before = self._filled(derived), self._filled(written)
        if not is_exact or not all(hop.is_derived for hop in derived.route):
            return filled > before
        effects = self.graph.effects(derived.route)
        return filled != before or bool(written.route) or any(effect_at(effects, path) != Copy(path) for path in filled)

    def _filled(self, answer: Resolution) -> set[Path]:
        """The wanted fields that get values, without those that only consist of others."""
        reached, wanted = self.graph.known(answer.reached), self._matcher.wanted[answer.wanted]
        paths, effects = set(record_to_paths(wanted)), self.graph.effects(answer.route)
        return {
            path
            for path in paths - {path[:-1] for path in paths}
            if fills_by_name(reached, wanted, path, self.policy.convertible)
            and not isinstance(effect_at(effects, path), Unwritten)
            and not ((field := field_at(wanted, path)) and field.notes.hidden)
        }

    def _exact(self, routes: Mapping[Key, Route]) -> dict[Key, Route]:
        """The routes to the wanted types themselves. A field with a unit fits one without, yet may need converting."""
        wanted = set(map(self.graph.find_version, self._matcher.wanted.values()))
        return {key: route for key, route in routes.items() if self.graph.version_of(key) in wanted}

    def _candidates(
        self, routes: Mapping[Key, Route], unwritten: Mapping[Route, tuple[Path, ...]]
    ) -> tuple[tuple[Candidate, ...], int]:
        """The best candidates among all reachable ones, the best first, and the number of others."""
        total = 0
        heads: list[tuple[Candidate, list[Candidate]]] = []
        for key, route in routes.items():
            scores, count = self._scores_of(key, unwritten.get(route, ()) if self._counts_unwritten(route) else ())
            total += count
            if scores:
                heads.append((replace(scores[0], hops=len(route)), scores[1:]))
        # The order of a format's candidates does not depend on the distance, so the best ones belong to the best
        # formats.
        best = []
        for head, others in nsmallest(SHOWN, heads, key=lambda pair: self._matcher.rank(pair[0])):
            best += [head, *(replace(other, hops=head.hops) for other in others)]
        best = nsmallest(SHOWN, best, key=self._matcher.rank)
        return tuple(best), total - len(best)

    def _scores_of(self, key: Key, unwritten: tuple[Path, ...]) -> tuple[list[Candidate], int]:
        """The best candidates of a format, of which some fields are not written, and their total number."""
        if (key, unwritten) not in self._scores:
            record = without_fields(self.graph.known(key), unwritten) if unwritten else self.graph.known(key)
            self._scores[key, unwritten] = self._matcher.best(key, record, SHOWN)
        return self._scores[key, unwritten]

    def _unusable(self, route: Route) -> dict[Transform, Problem]:
        """The transforms of a route whose programs are wrong or cost too much."""
        found = {}
        for transform in route:
            try:
                program = self.graph.program(transform)
            except MorphError as error:
                found[transform] = Problem(error.code, error.reason, str(transform))
                continue
            cost = nominal_cost(program)
            if cost > self.policy.max_cost:
                reason = f"the transform may take {cost:g} operations, more than {self.policy.max_cost:g}"
                found[transform] = Problem("MORPH_TOO_COSTLY", reason, str(transform))
        return found

    def _beyond(self, routes: Mapping[Key, Route], wrong: Mapping[Transform, Problem]) -> tuple[Problem, ...]:
        """The formats that are more hops away than the policy allows."""
        last = (key for key, route in routes.items() if len(route) == self.policy.max_hops)
        beyond = {
            transform.target
            for key in last
            for transform in self.graph.transforms_from(key)
            if transform not in wrong and self.graph.record(transform.target) is not None
        }
        met = {self.graph.version_of(key) for key in routes}
        beyond = {key for key in beyond if self.graph.version_of(key) not in met}
        reason = f"the format is more than {self.policy.max_hops} transforms away"
        return tuple(Problem("MORPH_MAX_HOPS", reason, key) for key in sorted(beyond))

    def _why(self, name: str, considered: tuple[Candidate, ...]) -> tuple[str, str]:
        """Why nothing matches, and what would help."""
        if considered:
            best, versions = considered[0], self._find_versions()
            wanted, reached = (versions.get(key, key) for key in (best.wanted, best.reached))
            transform = f"add a transform from {reached} to {wanted}{self._show_changes(best)}"
            if conflict := self._matcher.units[best.wanted].conflict(self.graph.known(best.reached)):
                return str(conflict), f"{transform}, which converts the unit; or leave the field out"
            reason = f"the nearest reader schema is {wanted} with {describe(best.comparison)}: {best.verdict}"
            if best.verdict is Verdict.DIFF:
                return reason, f"{transform}; or raise diffThreshold"
            ratio = math.ceil(best.comparison.mismatch_ratio * 100) / 100
            return reason, f"{transform}; or accept the empty fields with mismatchThreshold={ratio:g}"
        names = sorted({record.name for record in self._matcher.wanted.values()})
        near = f"the format is called {name!r}; is a reader schema misspelled?" if did_you_mean(name, names) else ""
        return (
            f"no reader schema has the name {name!r}; wanted: {', '.join(names) or 'nothing'}",
            near or f"call the reader schema {name!r}, or add a transform to it",
        )

    def _show_changes(self, candidate: Candidate) -> str:
        """The short form that would make a candidate match, as far as names and types suggest it."""
        graph, wanted = self.graph, self._matcher.wanted[candidate.wanted]
        try:
            key = graph.find_type(wanted)
            renames = NO_RENAMES if key is None else known_renames(graph, key, candidate.reached)
            changes = suggest_changes(wanted, graph.known(candidate.reached), renames)
        except MorphError:
            return ""
        if len(changes) <= CHANGES_SHOWN:
            return f', such as "changes": {changes_to_json(changes)}'
        return f', whose "changes" begin with {changes_to_json(dict(islice(changes.items(), CHANGES_SHOWN)))}'

    def _fields(self, reached: Key, wanted: Key) -> tuple[StructMap, ...]:
        return map_fields(self.graph.known(reached), self._matcher.wanted[wanted], self.policy.convertible)

    def _unwritten(self, route: Route) -> tuple[Path, ...]:
        return unwritten_paths(self.graph.effects(route), self.graph.known(route[-1].target))

    def _wanted(self, paths: tuple[Path, ...], candidate: Candidate) -> tuple[str, ...]:
        """The paths that are fields of a candidate's wanted type, as text."""
        wanted = record_to_paths(self._matcher.wanted[candidate.wanted]) if paths else ()
        return tuple(".".join(path) for path in wanted if path in paths)

    def _by_ffs(self, incoming: Key, record: Record) -> Resolution | Rejection:
        """What the FFS library would do; it does not say why."""
        transforms = self.graph.transforms_of(incoming)
        routes: dict[Key, Route] = {incoming: ()}
        for transform in transforms:
            if self.graph.record(transform.target) is None:
                break
            routes.setdefault(transform.target, (transform,))
        reached = [(key, self.graph.known(key)) for key in routes]
        match = ffs_match(reached, sorted(self._matcher.wanted.items(), key=lambda item: item[0]), bool(transforms))
        problems = self.graph.problems_from({incoming: ()})
        if match is None:
            reason = "the rule of FFS finds no match; the FFS library would skip the record silently"
            return Rejection(incoming, record.name, (), 0, problems, reason)
        route = routes[match.reached]
        return Resolution(
            incoming,
            record.name,
            (Candidate(match.reached, len(route), match.wanted, match.comparison, Verdict.ACCEPTED),),
            0,
            problems,
            route,
            match.wanted,
            match.comparison,
            self._fields(match.reached, match.wanted),
            (),
        )


def _may_improve(candidate: Candidate, written: Resolution) -> bool:
    """Whether a record type could give more than an answer, if all its fields were written."""
    return candidate.comparison.is_perfect or candidate.comparison.mismatch_ratio < written.comparison.mismatch_ratio


def _is_accepted(considered: tuple[Candidate, ...]) -> bool:
    """Whether the best candidate is within the thresholds."""
    return bool(considered) and considered[0].verdict is Verdict.ACCEPTED

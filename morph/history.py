"""`History`: the versions of some formats, their numbers, and the steps between them.

>>> from ecode.types import INT32, Field, record
>>> m, n = (record("load", [Field(name, INT32)]) for name in "mn")
>>> steps = [Transform("b", "a", "old.m = new.n;"), Transform("c", "b", "old.n = new.m;")]
>>> history = History(TransformGraph({"c": m, "b": n, "a": m, "a32": m}, steps))
>>> [(history.label(version), version.keys) for version in history.versions]
[('load@1', ['a', 'a32']), ('load@2', ['b']), ('load@3', ['c'])]
>>> print(*history.find_routes("a32")[history.version_of("c")], sep=", ")
a -> b (derived), b -> c (derived)
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from functools import cached_property
from graphlib import TopologicalSorter
from heapq import heappop, heappush
from itertools import permutations

from ecode.types import Record
from morph.effects import Unwritten
from morph.errors import MorphError
from morph.graphs import list_components
from morph.grouping.finder import VersionFinder
from morph.grouping.results import join_results
from morph.meanings.table import MeaningTable
from morph.transforms import ComposedTransform, Key, Route, Transform, TransformGraph, find_priors, list_hops
from morph.versions import Version


class History:
    """The versions in a graph, as it is now. Types that no transform links are versions without relatives.

    Args:
        joins_results: whether two results of one step are one version if only one states a unit. Releases up to 1.3.0
            kept them apart.

    Attributes:
        versions: each after its ancestors.
        meanings: what each field of each version means.
    """

    def __init__(self, graph: TransformGraph, *, joins_results: bool = True) -> None:
        self.graph = graph
        apart = VersionFinder.of(graph)
        self._finder = join_results(apart) if joins_results else apart
        self._has_joined = self._finder is not apart
        by_key = self._finder.by_key
        self.versions = tuple(dict.fromkeys(by_key.values()))
        self.meanings = MeaningTable(graph, by_key)
        self._steps: dict[Version, dict[tuple[bool, Version], list[Transform]]] = {v: {} for v in self.versions}
        """From each version: the transforms, by whether they are derived and where they lead."""
        for written in graph.transforms:
            new, old = by_key.get(written.source), by_key.get(written.target)
            if new is not None and old is not None and new is not old:
                self._steps[new].setdefault((False, old), []).append(written)
                self._steps[old].setdefault((True, new), []).append(written.invert())
        self._ages: dict[Version, tuple[int, ...]] = {}
        self._by_shape: dict[Record, list[Version]] = {}
        self._equals = {version: self._by_shape.setdefault(version.shape, []) for version in self.versions}
        for version, equals in self._equals.items():
            equals.append(version)

    def version_of(self, key: Key) -> Version:
        return self._finder.by_key[key]

    def find_version(self, record: Record) -> Version | None:
        """The earliest version that has a bare type."""
        return self._finder.find(record)

    def equals_of(self, version: Version) -> list[Version]:
        """The versions that have the type of one, itself included: several after a rollback."""
        return self._equals[version]

    def is_rollback(self, version: Version) -> bool:
        """Whether a rollback has led to a version. A direct step from its own type, as for nulls, is none."""
        equals = self._equals[version]
        earlier = [equal for equal in equals if equal not in version.parents]
        return any(parent not in equals and not parent.ancestors.isdisjoint(earlier) for parent in version.parents)

    @property
    def has_rollbacks(self) -> bool:
        """Whether any two versions have one type."""
        return len(self._by_shape) < len(self.versions)

    @cached_property
    def linked(self) -> dict[Version, None]:
        """The versions that declared steps link, with their extensions, in order."""
        declared = (
            hop for hop in self.graph.transforms if hop.is_own or self.graph.bases.get(hop.source) != hop.target
        )
        pairs = ({self._finder.by_key.get(key) for key in (hop.source, hop.target)} - {None} for hop in declared)
        stems = {version.stem for pair in pairs if len(pair) == 2 for version in filter(None, pair)}
        return {version: None for version in self.versions if version.stem in stems}

    @cached_property
    def chained(self) -> dict[Version, None]:
        """The versions that stored steps link, with their extensions, in order."""
        return {version: None for version in self.versions if version.stem.parents or version.stem in self.superseded}

    @cached_property
    def superseded(self) -> set[Version]:
        """The versions from which, or from whose extensions, a stored step goes on."""
        return {parent.stem for version in self.versions if version.base is None for parent in version.parents}

    def find_family(self, versions: Iterable[Version], directions: Collection[bool] = (False, True)) -> list[Version]:
        """Some versions, and those that written steps (False) or derived ones (True) lead to in turn."""
        family = list(met := dict.fromkeys(versions))
        for version in family:  # grows while it is walked
            for is_derived, other in self._steps[version]:
                if is_derived in directions and other not in met:
                    met[other] = None
                    family.append(other)
        return family

    def age_of(self, version: Version) -> tuple[int, ...]:
        """Sorts versions from old to new. A reader's own steps order only what stored steps leave unordered."""
        if version not in self._ages:
            stored = len(version.ancestors) if self._finder.unordered.isdisjoint(version.keys) else 0
            priors = max(len(find_priors(self.graph, [key])) for key in version.keys)
            self._ages[version] = len(self.find_family([version], [False])), stored, priors
        return self._ages[version]

    def find_ends(self, versions: Iterable[Version], *, is_latest: bool) -> list[Version]:
        """The latest or the oldest among the relatives of some versions; several if no steps order them.

        A bare parent is the earliest version of its type, so a type that has a child makes no branch by returning.
        An extension makes none beside a step.
        """
        family = self.find_family(versions)
        if is_latest:
            parents = {parent for version in family for parent in version.parents}
            ends = [version for version in family if version not in parents and version.stem not in self.superseded]
            ends.sort(key=self.age_of)
            overtaken = {
                end for end, other in permutations(ends, 2) if not other.ancestors.isdisjoint(self._equals[end])
            }
            ends = [end for end in ends if end not in overtaken] or ends
        else:
            ends = [version for version in family if not version.parents]
        beyond = {end: set(self.find_family([end], [is_latest])) for end in ends}  # only by a reader's own steps
        ends = [end for end in ends if all(end in beyond[other] for other in beyond[end] & beyond.keys())]
        unordered = [version for version in family if not self._finder.unordered.isdisjoint(version.keys)]
        ends += unordered if any(end in unordered for end in ends) else []
        return list({end.shape: end for end in ends}.values())

    # Steps

    def find_routes(
        self,
        source: Key,
        without: Collection[Transform] = (),
        named: Collection[Key] = (),
        *,
        merges_equals: bool = False,
    ) -> dict[Version, Route]:
        """The route from a format to each relative: down, or else up, or else with turns; in the fewest steps.

        Args:
            named: formats whose programs come first where those of one version carry several.
            merges_equals: whether versions of one type count as one, if no step between them seems to redefine a
                field. `morph.planning.rollbacks` checks that for each field that takes such a route.
        """
        merged = self._equivalents if merges_equals else {}
        starts = merged.get(start := self.version_of(source), [start])
        routes: dict[Version, Route] = dict.fromkeys(starts, ())
        for directions in ((False,), (True,), (False, True)):
            reached = [*starts] if len(directions) == 1 else sorted(routes, key=lambda version: len(routes[version]))
            for version in reached:  # grows while it is walked
                route = routes[version]
                for (is_derived, other), hops in self._steps[version].items():
                    if is_derived not in directions or other in routes:
                        continue
                    if (
                        usable := [hop for hop in hops if not any(part in without for part in list_hops(hop))]
                        if without
                        else hops
                    ):
                        reached += (ends := merged.get(other, [other]))
                        hop = self._choose(usable, route[-1].target if route else source, named)
                        routes |= dict.fromkeys(ends, route + list_hops(hop))
        return routes

    @cached_property
    def _equivalents(self) -> dict[Version, list[Version]]:
        groups: dict[Version, list[Version]] = {}
        for version in (version for version in self.versions if len(self._equals[version]) > 1):
            routes, group = self.find_routes(version.key), list[Version]()
            earlier = (equal for equal in reversed(self._equals[version]) if equal in groups and equal in routes)
            with suppress(MorphError):  # a route that needs the program reports it
                group = next((groups[equal] for equal in earlier if self.meanings.seems_same(routes[equal])), group)
            groups.setdefault(version, group).append(version)
        return groups

    def _choose(self, hops: list[Transform], key: Key, named: Collection[Key]) -> Transform:
        """A record goes down by the program of its own format, and comes up by that of the reader's.

        On the way up, an `upgrade` that was added later serves all formats of the older version.
        """

        def rank(hop: Transform) -> tuple[object, ...]:
            carrier = hop.target if hop.is_derived else hop.source
            is_of_twin = self.graph.type_of(hop.source) != self.graph.type_of(key)
            is_outdated = hop.is_derived and any(self._amends(other, hop) for other in hops)
            chosen = not hop.is_own, carrier != key, carrier not in named
            return *chosen, is_outdated, is_of_twin, hop.source != key, carrier

        return hops[0] if len(hops) == 1 else min(hops, key=rank)

    def _amends(self, hop: Transform, other: Transform) -> bool:
        """Whether a derived step is another one with a later `upgrade`.

        Between two formats, nothing tells which is later. So there it must only fill what the other leaves empty.
        """
        if not hop.is_derived or hop.is_own != other.is_own or hop.upgrade == other.upgrade:
            return False
        if hop.target == other.target:
            priors = [step.target for step in self.graph.transforms_of(hop.target)]
            return bool({*hop.upgrade} - {*other.upgrade}) and priors.index(hop.source) > priors.index(other.source)
        if hop.ecode != other.ecode or not {*other.upgrade} < {*hop.upgrade}:
            return False
        try:
            effects = self.graph.effects((other,))
        except MorphError:  # a route that needs the program reports it
            return False
        added = (tuple(name.split(".")) for name, _ in {*hop.upgrade} - {*other.upgrade})
        return all(effects.get(path) == Unwritten() for path in added)

    def has_link(self, version: Version) -> bool:
        """Whether entries without `from` and `to` lead from a version to another."""
        return any(isinstance(hop, ComposedTransform) for hops in self._steps[version].values() for hop in hops)

    def find_circles(self, key: Key) -> list[Route]:
        """The written routes from a format back to its version, where bare parents hide the beginning of a history."""
        hops = self.graph.transforms_of(key) if key in self._finder.unordered else ()
        steps = (hop for hop in hops if hop.target in self._finder.unordered)
        return [(hop, *self.find_routes(hop.target)[self.version_of(key)]) for hop in steps]

    def find_rivals(self, hop: Transform) -> list[Transform]:
        """The transforms of other formats for the same step, apart from those that it amends."""
        hops = self._steps[self.version_of(hop.source)][hop.is_derived, self.version_of(hop.target)]
        others = (other for other in hops if other is not hop and other.is_own == hop.is_own)
        return [other for other in others if not self._amends(hop, other)]

    # Numbers

    def label(self, version: Version) -> str:
        return f"{version.name}@{self.numbers[version]}"

    @cached_property
    def labels(self) -> Mapping[Key, str]:
        return {key: self.label(version) for key, version in self._finder.by_key.items()}

    @cached_property
    def fixed_numbers(self) -> Mapping[Version, int]:
        """The numbers that count along the longest chain from a known root, and that no other chain has too."""
        counts: dict[Version, Counter[str]] = {}
        claims: dict[tuple[str, int], list[Version]] = {}
        cut = {root for root in self.versions if not root.parents and any(map(self._is_cut, root.keys))}
        for version in self.versions:
            counts[version] = Counter()
            for parent in version.parents:
                counts[version] |= counts[parent]
            if version.base is not None:
                continue
            counts[version][version.name] += 1
            if version not in cut and cut.isdisjoint(version.ancestors):
                claims.setdefault((version.name, counts[version][version.name]), []).append(version)
        names = Counter(version.name for version in self.versions if version.base is None)
        numbers = {}
        for (name, number), rivals in claims.items():
            chained = [version for version in rivals if version in self.chained or names[name] == 1]
            if len(chained) == 1 and self._aliases.get((name, number), chained[0].key) in chained[0].keys:
                numbers[chained[0]] = number
        return numbers

    @cached_property
    def _aliases(self) -> Mapping[tuple[str, int], Key]:
        """Where results of one step are joined: the format that each number means while they are apart.

        Programs may use these numbers, so no other version gets one of them.
        """
        if not self._has_joined:
            return {}
        apart = History(self.graph, joins_results=False)
        numbered = {(version.name, number): version.key for version, number in apart.numbers.items()}
        fixed = {(version.name, number): version.key for version, number in apart.fixed_numbers.items()}
        return {**numbered, **apart.positions, **fixed}

    def has_roots(self, versions: Iterable[Version]) -> bool:
        """Whether the beginning of the history of each of some versions is known."""
        roots = (version for version in self.find_family(versions) if not version.parents)
        return not any(self._is_cut(key) for root in roots for key in root.keys)

    def _is_cut(self, key: Key) -> bool:
        return key in self._finder.unordered or any(not hop.is_own for hop in self.graph.transforms_of(key))

    @cached_property
    def numbers(self) -> Mapping[Version, int]:
        """A number for each version: the fixed one, or else the position of its type, or else a free one."""
        numbers = dict(self.fixed_numbers)
        if len(numbers) < len(self.versions):
            taken = {(version.name, number) for version, number in numbers.items()}
            for (name, number), key in self.positions.items():
                if (name, number) not in taken:
                    numbers.setdefault(self.version_of(key), number)
            last = dict(sorted({*taken, *self.positions}))
            for version in self.versions:
                if version not in numbers:
                    numbers[version] = last[version.name] = last[version.name] + 1
        return numbers

    @cached_property
    def positions(self) -> Mapping[tuple[str, int], Key]:
        """A format of each record type, by its name and its position among the types at hand: older ones first, and
        else in the order of adding. Releases up to 1.1.0 had no other numbers. Those of joined results come last."""
        graph, counts, positions = self.graph, Counter[str](), {}
        types = dict.fromkeys(map(graph.type_of, graph.keys))
        older = {key: [graph.type_of(hop.target) for hop in graph.transforms_from(key)] for key in types}
        extensions = {key for version in self.chained if version.base for key in version.keys}
        for key in sorted(sort_by_descent(older), key=lambda key: key in extensions):
            if (record := graph.record(key)) is not None:
                counts[record.name] += 1
                positions[record.name, counts[record.name]] = key
        return positions | {label: key for label, key in sorted(self._aliases.items()) if label not in positions}


def sort_by_descent(older: Mapping[Key, Collection[Key]]) -> list[Key]:
    """Each key after its older ones; in a circle, and where nothing orders them, as they are given."""
    order = {key: number for number, key in enumerate(older)}
    circles = [sorted(component, key=order.__getitem__) for component in list_components(older)]
    circles.sort(key=lambda circle: order[circle[0]])
    numbers = {key: number for number, circle in enumerate(circles) for key in circle}
    sorter: TopologicalSorter[int] = TopologicalSorter()
    for key, number in numbers.items():
        sorter.add(number, *(numbers[parent] for parent in older[key] if numbers[parent] != number))
    sorter.prepare()
    ready: list[int] = []
    ordered = []
    while sorter.is_active():
        for number in sorter.get_ready():
            heappush(ready, number)
        earliest = heappop(ready)
        ordered += circles[earliest]
        sorter.done(earliest)
    return ordered

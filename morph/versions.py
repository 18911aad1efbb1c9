"""Which formats are one version: a record type together with the versions that it evolved from.

Two results of one step are also one version if only one of them states a unit. Say that a step renames `way`, in km, to
`distance`. One writer gives `distance` the unit, and another leaves it out. Both results are `trip@2`, in km.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import lru_cache
from itertools import combinations

from ecode.types import Record, Struct
from morph.errors import MorphError
from morph.meanings.frozen import have_same_effects, seems_same
from morph.transforms import (
    Key,
    Transform,
    TransformGraph,
    find_priors,
    record_to_meaning,
    record_to_version,
)
from morph.units import units_differ

IMPLIED = "\n/* implied by the order of the types */"
"""The end of a program that stands for an undeclared step: the bare type of its source came after its target."""


@dataclass(eq=False, slots=True)
class Version:
    """A place in a history.

    Attributes:
        shape: what the record types of its formats share; a later version may return to it.
        ancestors: the versions that stored transforms lead to, directly (`parents`) or in turn.
        keys: its formats, in the order of adding.
        base: of an extension: the version to which a write has added fields without a step. It takes no number.
    """

    shape: Record = field(repr=False)
    ancestors: frozenset[Version] = field(repr=False)
    parents: list[Version] = field(default_factory=list, repr=False)
    keys: list[Key] = field(default_factory=list)
    base: Version | None = field(default=None, repr=False)

    @property
    def stem(self) -> Version:
        """The version itself, or the one from which its extensions start."""
        version = self
        while version.base is not None:
            version = version.base
        return version

    @property
    def key(self) -> Key:
        return self.keys[0]

    @property
    def name(self) -> str:
        return self.shape.name


@lru_cache(maxsize=1 << 12)
def record_to_shape(record: Record) -> Record:
    """A record type without what makes no new version: order, defaults, comments, and the storage of nulls."""

    def strip(struct: Struct) -> Struct:
        fields = (replace(f, notes=replace(f.notes, comment=None)) if f.notes.comment else f for f in struct.fields)
        return Struct(struct.name, tuple(fields))

    return Record(tuple(map(strip, record_to_version(record).structs)))


def _record_to_spelling(record: Record) -> Record:
    """A record type as its author gave it. Masks do not count, since writers add them by themselves."""

    def strip(struct: Struct) -> Struct:
        if not (marks := struct.null_marks):
            return struct
        kept = (f for f in struct.fields if f.name not in marks)
        return Struct(
            struct.name, tuple(replace(f, notes=replace(f.notes, null_bit=None, null_items=None)) for f in kept)
        )

    return Record(tuple(map(strip, record_to_meaning(record).structs)))


@lru_cache(maxsize=1 << 12)
def _shape_to_units(shape: Record) -> tuple[Record, tuple[str | None, ...]]:
    """A shape without its units, and the unit of each field in turn."""

    def strip(struct: Struct) -> Struct:
        return Struct(struct.name, tuple(replace(f, notes=replace(f.notes, units=None)) for f in struct.fields))

    units = tuple(f.notes.units for struct in shape.structs for f in struct.fields)
    return Record(tuple(map(strip, shape.structs))), units


def _count_units(shape: Record) -> int:
    return sum(map(bool, _shape_to_units(shape)[1]))


def _contradict(one: Version, other: Version) -> bool:
    """Whether two versions with the same fields state different units for one of them."""
    return any(map(units_differ, _shape_to_units(one.shape)[1], _shape_to_units(other.shape)[1]))


class VersionFinder:
    """Places the described formats of a graph, from the roots on. A bare format has no described parent.

    Args:
        completed: for formats that leave out a unit, the shape of the version that they join.

    Attributes:
        by_key: the version of each format; ancestors come first.
        unordered: the formats in circles that do not show where they begin. There, each type is one version.
    """

    def __init__(self, graph: TransformGraph, completed: Mapping[Key, Record] | None = None) -> None:
        self._graph, records = graph, graph.records
        self._completed = completed or {}
        self._spellings = {key: _record_to_spelling(record) for key, record in records.items()}
        self._shapes = {key: record_to_shape(record) for key, record in records.items()}
        self._parents = {
            key: [hop.target for hop in graph.transforms_of(key) if not hop.is_own and hop.target in records]
            for key in records
        }
        self._linked_twins = {
            self._spellings[hop.source]
            for hop in graph.transforms
            if hop.is_own and hop.source in records and self._shapes[hop.source] == self._shapes.get(hop.target)
        }
        self._evolved: dict[Record, list[Key]] = {}
        for key in filter(self._parents.__getitem__, records):
            self._evolved.setdefault(self._shapes[key], []).append(key)
        self._shadowed = set(filter(self._is_shadowed, graph.bases))
        for key in self._shadowed:
            self._evolved[self._shapes[key]].remove(key)
        self._by_identity: dict[tuple[Record, frozenset[Version], Version | None], Version] = {}
        self._by_spelling: dict[Record, Version] = {}
        self._by_shape: dict[Record, Version] = {}
        self.by_key: dict[Key, Version] = {}
        self.unordered: set[Key] = set()
        waiting = {key: self._parents[key] or self._find_evolved(key) for key in records}
        while waiting:
            for key in list(self._find_ready(waiting)) or [self._find_root(waiting)]:
                self._place(key)
                del waiting[key]
        for key in sorted(records, key=self._completed.__contains__):  # a version's first format states its units
            self.by_key[key].keys.append(key)

    def join_results(self) -> VersionFinder:
        """A finder in which the results of one step are one version; this one if there are none to join."""
        siblings: dict[tuple[Record, frozenset[Version]], list[Version]] = {}
        for version in dict.fromkeys(self.by_key.values()):
            if version.parents and version.base is None and self.unordered.isdisjoint(version.keys):
                fields, _ = _shape_to_units(version.shape)
                siblings.setdefault((fields, version.ancestors), []).append(version)
        completed: dict[Key, Record] = {}
        for versions in siblings.values():
            for version in versions:
                fullest = self._find_fullest(version, versions)
                if fullest is not version:
                    completed |= dict.fromkeys(version.keys, fullest.shape)
        if completed.items() <= self._completed.items():
            return self
        # The children of joined versions have become siblings, and may join in turn.
        return VersionFinder(self._graph, {**self._completed, **completed}).join_results()

    def _find_fullest(self, version: Version, siblings: list[Version]) -> Version:
        """The result of a version's step that states the most units; the version itself if it fits two meanings."""
        alike = [other for other in siblings if other is version or self._are_one_result(version, other)]
        if any(_contradict(one, other) for one, other in combinations(alike, 2)):
            return version
        return max(alike, key=lambda other: (_count_units(other.shape), min(other.keys)))

    def _are_one_result(self, one: Version, other: Version) -> bool:
        """Whether two siblings agree in their units, and their programs do the same."""
        if _contradict(one, other):
            return False
        steps, other_steps = self._find_steps(one), self._find_steps(other)
        try:
            return steps.keys() == other_steps.keys() and all(
                have_same_effects(self._graph, step, other_steps[parent]) for parent, step in steps.items()
            )
        except MorphError:  # a route that needs the program reports it
            return False

    def _find_steps(self, version: Version) -> dict[Version, Transform]:
        """A stored transform to each parent of a version."""
        stored = (hop for key in sorted(version.keys) for hop in self._graph.transforms_of(key) if not hop.is_own)
        return {self.by_key[hop.target]: hop for hop in stored if self.by_key.get(hop.target) in version.parents}

    def find(self, record: Record) -> Version | None:
        """The earliest version that has a bare type. Its spelling decides between twins that transforms link."""
        return self._by_spelling.get(_record_to_spelling(record)) or self._by_shape.get(record_to_shape(record))

    def _is_shadowed(self, extension: Key) -> bool:
        """Whether a step leads to the type of an extension from other types. A bare type then means its result."""
        shape = self._shapes[extension]
        return any(
            all(self._shapes.get(prior) != shape for prior in find_priors(self._graph, [key])[1:])
            for key in self._evolved[shape]
            if key not in self._graph.bases
        )

    def _find_evolved(self, bare: Key) -> list[Key]:
        """The formats with parents whose version a bare one may be."""
        alike = self._evolved.get(self._shapes[bare], [])
        return [key for key in alike if self._spellings[key] == self._spellings[bare]] or alike

    def _find_ready(self, waiting: dict[Key, list[Key]]) -> Iterator[Key]:
        for key, awaited in waiting.items():
            are_placed = map(self.by_key.__contains__, awaited)
            if not awaited or (all(are_placed) if self._parents[key] else any(are_placed)):
                yield key

    def _find_root(self, waiting: dict[Key, list[Key]]) -> Key:
        """Where a history begins that returns to its first type: at a bare format that the return descends from."""
        import networkx as nx

        waits: nx.DiGraph[Key] = nx.DiGraph()
        waits.add_edges_from((key, other) for key in waiting for other in waiting[key] if other in waiting)
        circle = set[Key]().union(*nx.attracting_components(waits))
        bare = [key for key in waiting if key in circle and not self._parents[key]]
        implied = {hop.source for hop in self._graph.transforms if hop.ecode.endswith(IMPLIED)}
        starts = [key for key in bare if implied.isdisjoint(waiting[key])]
        waits.remove_edges_from(list(waits.out_edges(starts)))
        roots = (key for key in starts if not nx.ancestors(waits, key).isdisjoint(waiting[key]))
        if (root := next(roots, None)) is None:
            self.unordered |= circle
            root = next(key for key in (*bare, *waiting) if key in circle)
        return root

    def _only_adds_masks(self, key: Key) -> bool:
        """A bare type cannot mean a version that returns to it, so a writer's twin says which by an idle step."""
        steps = self._graph.transforms_of(key)
        parent = self.by_key.get(steps[0].target) if len(steps) == len(self._parents[key]) == 1 else None
        if parent is None or parent.shape != self._shapes[key] or parent is self.find(self._graph.known(key)):
            return False
        with suppress(MorphError):
            return any(struct.null_marks for struct in self._graph.known(key).structs) and seems_same(
                self._graph, steps
            )
        return False

    def _place(self, key: Key) -> None:
        shape, spelling = self._shapes[key], self._spellings[key]
        parents = dict.fromkeys(self.by_key[parent] for parent in self._parents[key] if parent in self.by_key)
        ancestors = frozenset(parents).union(*(parent.ancestors for parent in parents))
        if self._only_adds_masks(key):
            self.by_key[key] = next(iter(parents))
            return
        if key in self.unordered and (equal := self.find(self._graph.known(key))) is not None:
            self.by_key[key] = equal
            return
        if spelling in self._linked_twins and not parents:
            version = self._by_spelling.get(spelling) or Version(shape, ancestors)
        else:
            earliest = None if parents else self.find(self._graph.known(key))
            base = self.by_key.get(self._graph.bases.get(key, key))
            new = Version(self._completed.get(key, shape), ancestors, base=base)
            version = earliest or self._by_identity.setdefault((new.shape, ancestors, base), new)
            if key not in self._shadowed:
                self._by_shape.setdefault(shape, version)
        version.parents += [parent for parent in parents if parent not in version.parents]
        if key not in self._shadowed:
            self._by_spelling.setdefault(spelling, version)
        self.by_key[key] = version

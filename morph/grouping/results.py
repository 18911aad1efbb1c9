"""`join_results`: two results of one step are one version if only one of them states a unit.

Say that a step renames `way` to `distance`. One writer gives `distance` the unit km, and another leaves it out. Their
formats have different shapes, so they are two versions at first. Joined, they are one version, in km:

>>> from ecode.types import FLOAT64, Field, Notes, record
>>> from morph.transforms import TransformGraph
>>> def trip(name, unit=None):
...     return record("trip", [Field(name, FLOAT64, Notes(units=unit))])
>>> def list_versions(results):
...     steps = [Transform(key, "old", "old.way = new.distance;") for key in results]
...     finder = join_results(VersionFinder.of(TransformGraph({"old": trip("way"), **results}, steps)))
...     return [version.keys for version in dict.fromkeys(finder.by_key.values())]
>>> list_versions({"plain": trip("distance"), "km": trip("distance", "km")})
[['old'], ['km', 'plain']]

If a third writer states metres, the result without a unit could be either, and all three stay apart:

>>> list_versions({"plain": trip("distance"), "km": trip("distance", "km"), "m": trip("distance", "m")})
[['old'], ['plain'], ['km'], ['m']]
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from functools import lru_cache
from itertools import combinations

from ecode.types import Record, Struct
from morph.errors import MorphError
from morph.grouping.finder import VersionFinder
from morph.meanings.frozen import have_same_effects
from morph.transforms import Key, Transform
from morph.units import units_differ
from morph.versions import Version


def join_results(finder: VersionFinder) -> VersionFinder:
    """Return a finder in which the results of one step are one version; the given one if there are none to join."""
    while True:  # the children of joined versions become siblings, and may join in the next round
        completed = _complete_shapes(finder)
        if completed.items() <= finder.completed.items():
            return finder
        finder = VersionFinder(finder.facts, finder.order, {**finder.completed, **completed})


def _complete_shapes(finder: VersionFinder) -> dict[Key, Record]:
    """For each format that joins a sibling, find the shape of that sibling."""
    completed: dict[Key, Record] = {}
    for siblings in _group_siblings(finder):
        for version in siblings:
            results = [other for other in siblings if other is version or _are_one_result(finder, version, other)]
            if any(_units_conflict(first, second) for first, second in combinations(results, 2)):
                continue
            fullest = max(results, key=lambda result: (_count_units(result), min(result.keys)))
            if fullest is not version:
                completed |= dict.fromkeys(version.keys, fullest.shape)
    return completed


def _group_siblings(finder: VersionFinder) -> Iterable[list[Version]]:
    """Siblings are the results of declared steps that have the same ancestors, and differ only in units."""
    groups: dict[tuple[Record, frozenset[Version]], list[Version]] = {}
    for version in dict.fromkeys(finder.by_key.values()):
        is_declared = version.parents and version.base is None
        if is_declared and finder.unordered.isdisjoint(version.keys):
            groups.setdefault((_without_units(version.shape), version.ancestors), []).append(version)
    return (siblings for siblings in groups.values() if len(siblings) > 1)


def _are_one_result(finder: VersionFinder, first: Version, second: Version) -> bool:
    """Siblings are one result if no units conflict, and their steps do the same: `way = distance * 2` does not."""
    if _units_conflict(first, second):
        return False
    first_steps = _find_steps(finder, first)
    second_steps = _find_steps(finder, second)
    if first_steps.keys() != second_steps.keys():
        return False
    graph = finder.facts.graph
    try:
        return all(have_same_effects(graph, step, second_steps[parent]) for parent, step in first_steps.items())
    except MorphError:  # a route that needs the program reports it
        return False


def _find_steps(finder: VersionFinder, version: Version) -> dict[Version, Transform]:
    """Find a stored step to each parent of a version. Of several, that of the greatest key counts."""
    steps = {}
    for key in sorted(version.keys):
        for step in finder.facts.graph.transforms_of(key):
            parent = finder.by_key.get(step.target)
            if parent is not None and parent in version.parents and not step.is_own:
                steps[parent] = step
    return steps


def _units_conflict(first: Version, second: Version) -> bool:
    """Whether two siblings state different units for a field, such as km and m."""
    return any(map(units_differ, _list_units(first), _list_units(second)))


def _count_units(version: Version) -> int:
    return sum(1 for unit in _list_units(version) if unit)


def _list_units(version: Version) -> list[str | None]:
    return [field.notes.units for struct in version.shape.structs for field in struct.fields]


@lru_cache(maxsize=1 << 12)
def _without_units(shape: Record) -> Record:
    def strip(struct: Struct) -> Struct:
        fields = (
            replace(f, notes=replace(f.notes, units=None)) if f.notes.units is not None else f for f in struct.fields
        )
        return Struct(struct.name, tuple(fields))

    return Record(tuple(map(strip, shape.structs)))

"""`MissingSteps`: where steps would have to be declared, so that formats without a common history get one.

A *family* is a set of versions that steps connect. The families are joined to a tree, one at a time, each by one step
to the nearest version that the tree has so far. Formats whose order of arrival is known join in that order. Of the
others, the one that differs least from the tree is next. A missing step never bypasses a declared one.

Here version 2 declares that `b` has replaced `a`, and version 3 renames `x` without a step:

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import Transform, TransformGraph
>>> fields = {"v1": "ax", "v2": "bx", "v3": "by"}
>>> types = {key: record("r", [Field(name, INT32) for name in names]) for key, names in fields.items()}
>>> history = History(TransformGraph(types, [Transform("v2", "v1", "{ old.a = new.b * 100; old.x = new.x; }")]))
>>> MissingSteps(history, ["v1", "v3", "v2"]).between("v3", "v1")
[MissingStep(source='v3', target='v2')]

No read takes these steps. They are the ends of the entries that `suggest` writes.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from itertools import product
from typing import NamedTuple

from ecode.types import Record
from morph.comparison.convertible import shape
from morph.history import History
from morph.transforms import Key
from morph.units import Path, record_to_leaves
from morph.versions import Version


class MissingStep(NamedTuple):
    """The formats that an entry would have as `from` and `to`."""

    source: Key
    target: Key


class Nearness(NamedTuple):
    """What two record types share. The greatest is the nearest, and earlier attributes weigh more."""

    has_same_name: bool
    shared_names: int
    equal_fields: int


def measure_nearness(record: Record, other: Record) -> Nearness:
    shared_names = record_to_leaves(record).keys() & record_to_leaves(other).keys()
    equal_fields = _describe_fields(record) & _describe_fields(other)
    return Nearness(record.name == other.name, len(shared_names), len(equal_fields))


@lru_cache(maxsize=1 << 12)
def _describe_fields(record: Record) -> frozenset[tuple[Path, str]]:
    leaves = record_to_leaves(record).items()
    return frozenset((path, f"{shape(f.type).core} {f.notes.logical} {f.notes.units}") for path, f in leaves)


class MissingSteps:
    """The tree of the families of some formats.

    Args:
        keys: the formats, in the order of their files.
        arrived: further formats or some of the same, which are known to have come first, and in this order.
        root: a format of the family that the tree starts with, unless any have `arrived`.
    """

    def __init__(
        self, history: History, keys: Sequence[Key], arrived: Sequence[Key] = (), root: Key | None = None
    ) -> None:
        self.history = history
        self._arrived = dict.fromkeys(map(history.version_of, arrived))
        versions = history.find_family(map(history.version_of, (*arrived, *keys)))
        oldest_first = (older for version in versions for older in reversed(history.find_family([version], [False])))
        self._positions = {version: number for number, version in enumerate(dict.fromkeys(oldest_first))}
        self._family_positions: dict[Version, int] = {}
        self._paths: dict[Version, tuple[MissingStep, ...]] = {}
        """For each version of the tree, the steps that lead from it to the first family."""
        self._distances = dict.fromkeys(self._positions, float("inf"))
        """For each other version, the least number of fields in which it differs from one of the tree."""
        for version in self._arrived or [history.version_of(root or keys[0])]:
            if version not in self._paths:
                self._join(version)
        while self._distances:
            self._join(min(self._distances, key=self._distances.__getitem__))

    def between(self, source: Key, *targets: Key) -> list[MissingStep]:
        """The steps that the records of a format lack on their ways to some others, in the order of these ways."""
        down = self._paths[self.history.version_of(source)]
        steps: list[MissingStep] = []
        for target in dict.fromkeys(targets):
            up = self._paths[self.history.version_of(target)]
            common = set(down) & set(up)
            steps += (step for step in down if step not in common)
            steps += (MissingStep(step.target, step.source) for step in reversed(up) if step not in common)
        return list(dict.fromkeys(steps))

    def _join(self, member: Version) -> None:
        family = self.history.find_family([member])
        path: tuple[MissingStep, ...] = ()
        if self._paths:
            new, old = max(product(family, self._paths), key=lambda pair: self._rank(*pair))
            path = (MissingStep(new.key, old.key), *self._paths[old])
        self._family_positions |= dict.fromkeys(family, min(self._positions[version] for version in family))
        for version in family:
            self._paths[version] = path
            del self._distances[version]
        for version, other in product(family, self._distances):
            differing = _describe_fields(version.shape) ^ _describe_fields(other.shape)
            self._distances[other] = min(self._distances[other], len(differing))

    def _rank(self, new: Version, old: Version) -> tuple[Nearness, bool, int, int]:
        """Of equally near pairs, the first version of the new family follows the latest one that came before it."""
        # The order of files is weak evidence, so it does not decide among the versions of one family.
        position = self._positions[old] if new in self._arrived else self._family_positions[old]
        came_before = position < self._positions[new]
        return measure_nearness(new.shape, old.shape), came_before, -self._positions[new], self._positions[old]

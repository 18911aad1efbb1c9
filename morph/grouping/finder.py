"""`VersionFinder`: gives each format its version, from the oldest format on (`order`).

The first of five rules that applies to a format decides. The usual one is the last: formats are one version if they
have the same shape and the same ancestors. `facts` explains the words *parent*, *shape* and *spelling*.

Here `b` renames the field of `a`, and `c` renames it back. `d` was written without a history:

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import Transform
>>> x, y = (record("r", [Field(name, INT32)]) for name in "xy")
>>> steps = [Transform("b", "a", "old.x = new.y;"), Transform("c", "b", "old.y = new.x;")]
>>> finder = VersionFinder.of(TransformGraph({"a": x, "b": y, "c": x, "d": x}, steps))
>>> [finder.by_key[key].keys for key in "abc"]
[['a', 'd'], ['b'], ['c']]

`c` has the shape of `a` but other ancestors, so it is a third version. `d` is the earliest version of its shape.
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from ecode.types import Record
from morph.errors import MorphError
from morph.grouping.facts import FormatFacts, record_to_spelling
from morph.grouping.order import FormatOrder, order_formats
from morph.meanings.frozen import seems_same
from morph.shapes import record_to_shape
from morph.transforms import Key, TransformGraph
from morph.versions import Version

_Identity = tuple[Record, frozenset[Version], Version | None]
"""The shape, the ancestors and the base of a version."""


class VersionFinder:
    """Has the versions of the described formats of a graph.

    Attributes:
        completed: for some formats that leave out a unit, the shape that counts in place of their own (`results`).
        by_key: the version of each format; ancestors come first.
        unordered: the formats in circles that do not show where they begin.
    """

    def __init__(
        self, facts: FormatFacts, order: FormatOrder, completed: Mapping[Key, Record] = MappingProxyType({})
    ) -> None:
        self.facts = facts
        self.order = order
        self.completed = completed
        self.unordered = order.unordered
        self.by_key: dict[Key, Version] = {}
        self._by_identity: dict[_Identity, Version] = {}
        self._earliest_by_spelling: dict[Record, Version] = {}
        self._earliest_by_shape: dict[Record, Version] = {}
        for key in order.keys:
            self.by_key[key] = self._choose_version(key)
        # The first format of a version stands for it, so it must be one that states all its units.
        for key in sorted(facts.shapes, key=lambda key: key in completed):
            self.by_key[key].keys.append(key)

    @classmethod
    def of(cls, graph: TransformGraph) -> VersionFinder:
        facts = FormatFacts(graph)
        return cls(facts, order_formats(facts))

    def find(self, record: Record) -> Version | None:
        """Find the earliest version with the spelling of a record type, or else with its shape."""
        by_spelling = self._earliest_by_spelling.get(record_to_spelling(record))
        return by_spelling or self._earliest_by_shape.get(record_to_shape(record))

    def _choose_version(self, key: Key) -> Version:
        # Under these two rules, a format only points to a version, and has no say in those of later formats.
        if version := self._masks_make_no_version(key) or self._circle_has_each_shape_once(key):
            return version
        own_version = self._readers_step_parts_spellings(key)
        version = own_version or self._parentless_is_earliest(key) or self._shape_and_ancestors_decide(key)
        version.parents += [parent for parent in self._list_parents(key) if parent not in version.parents]
        if key not in self.facts.shadowed:
            self._earliest_by_spelling.setdefault(self.facts.spellings[key], version)
            if own_version is None:
                self._earliest_by_shape.setdefault(self.facts.shapes[key], version)
        return version

    def _masks_make_no_version(self, key: Key) -> Version | None:
        """A format that only adds masks for nulls, by a step that changes nothing, is the version of its parent.

        Say that version 3 returns to the shape of version 1, and its writer meets a null. A format with masks but
        without parents would be version 1. So the writer gives it such a step to version 3.
        """
        graph = self.facts.graph
        steps = graph.transforms_of(key)
        if len(steps) != 1 or not self.facts.parents[key]:
            return None
        parent = self.by_key.get(steps[0].target)
        if parent is None or parent.shape != self.facts.shapes[key]:
            return None
        record = graph.known(key)
        has_masks = any(struct.null_marks for struct in record.structs)
        if not has_masks or parent is self.find(record):  # the earliest version needs no such step
            return None
        try:
            return parent if seems_same(graph, steps) else None
        except MorphError:  # a route that needs the program reports it
            return None

    def _circle_has_each_shape_once(self, key: Key) -> Version | None:
        """If one writer went from `x` to `y` and another from `y` to `x`, there are two versions, and not four."""
        return self.find(self.facts.graph.known(key)) if key in self.unordered else None

    def _readers_step_parts_spellings(self, key: Key) -> Version | None:
        """`load` as a number and as a pointer are one version, unless a reader has a step from one to the other.

        The source of that step is then a version of its own, which only formats of its spelling are.
        """
        spelling = self.facts.spellings[key]
        if spelling not in self.facts.linked_spellings or self._list_parents(key):
            return None
        return self._earliest_by_spelling.get(spelling) or Version(self.facts.shapes[key], ancestors=frozenset())

    def _parentless_is_earliest(self, key: Key) -> Version | None:
        """If versions 1 and 3 have one shape, a format of that shape without parents is version 1."""
        return None if self._list_parents(key) else self.find(self.facts.graph.known(key))

    def _shape_and_ancestors_decide(self, key: Key) -> Version:
        """The formats that a 32-bit and a 64-bit sender evolve from version 1 to the same shape are one version.

        An extension of version 1 is another version than a declared step to the same shape.
        """
        shape = self.completed.get(key, self.facts.shapes[key])
        parents = self._list_parents(key)
        ancestors = frozenset(parents).union(*(parent.ancestors for parent in parents))
        bases = self.facts.graph.bases
        base = self.by_key.get(bases[key]) if key in bases else None
        return self._by_identity.setdefault((shape, ancestors, base), Version(shape, ancestors, base=base))

    def _list_parents(self, key: Key) -> list[Version]:
        """List the versions of a format's parents. Where a circle begins, some parents have none yet."""
        placed = (parent for parent in self.facts.parents[key] if parent in self.by_key)
        return list(dict.fromkeys(self.by_key[parent] for parent in placed))

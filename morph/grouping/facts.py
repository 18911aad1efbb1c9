"""`FormatFacts`: what is known of the formats of a graph before any of them has a version.

The *parents* of a format are the formats to which its stored steps lead. A reader's own steps make no parents.
Two formats can look alike in two degrees. They have one *shape* if they differ at most in how they store nulls, and one
*spelling* if they also agree in which fields are pointers.

>>> from ecode.types import FLOAT64, Field, Pointer, record
>>> from morph.transforms import Transform
>>> plain = record("node", [Field("load", FLOAT64)])
>>> pointer = record("node", [Field("load", Pointer(FLOAT64))])
>>> step = Transform("b", "a", "old.load = new.load / 100;")
>>> facts = FormatFacts(TransformGraph({"a": plain, "b": plain, "c": pointer}, [step]))
>>> facts.parents
{'a': [], 'b': ['a'], 'c': []}
>>> facts.shapes["c"] == facts.shapes["a"], facts.spellings["c"] == facts.spellings["a"]
(True, False)
>>> facts.list_lookalikes("c")
['b']
"""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache

from ecode.types import Record, Struct
from morph.shapes import record_to_shape
from morph.transforms import Key, TransformGraph, find_priors, record_to_meaning


class FormatFacts:
    """Each mapping has the formats whose description is known, in the order of adding.

    Attributes:
        linked_spellings: the spellings from which a reader's own step leads to a format of the same shape.
        shadowed: the extensions whose shape a declared step also gives; see `_is_shadowed`.
    """

    def __init__(self, graph: TransformGraph) -> None:
        self.graph = graph
        records = graph.records
        self.shapes = {key: record_to_shape(record) for key, record in records.items()}
        self.spellings = {key: record_to_spelling(record) for key, record in records.items()}
        self.parents = {key: self._list_parents(key) for key in records}
        self.linked_spellings = self._find_linked_spellings()
        self._evolved: dict[Record, list[Key]] = {}
        """The formats that have parents, by their shape."""
        for key, parents in self.parents.items():
            if parents:
                self._evolved.setdefault(self.shapes[key], []).append(key)
        self.shadowed = set(filter(self._is_shadowed, graph.bases))

    def list_lookalikes(self, key: Key) -> list[Key]:
        """List the formats with parents whose version a format without parents may be.

        These are the formats of its spelling or, if there are none, those of its shape.
        """
        same_shape = [other for other in self._evolved.get(self.shapes[key], ()) if other not in self.shadowed]
        same_spelling = [other for other in same_shape if self.spellings[other] == self.spellings[key]]
        return same_spelling or same_shape

    def _list_parents(self, key: Key) -> list[Key]:
        stored = (step for step in self.graph.transforms_of(key) if not step.is_own)
        return [step.target for step in stored if step.target in self.shapes]

    def _find_linked_spellings(self) -> set[Record]:
        own = (step for step in self.graph.transforms if step.is_own and step.source in self.shapes)
        return {self.spellings[step.source] for step in own if self.shapes[step.source] == self.shapes.get(step.target)}

    def _is_shadowed(self, extension: Key) -> bool:
        """Whether a declared step leads to the shape of an extension, from formats that all have other shapes.

        Say that a write has added `host` to version 1, and that version 2 declares the same field. A format with
        `host` and without parents is then version 2, and not the extension.
        """
        shape = self.shapes[extension]
        for key in self._evolved[shape]:
            if key not in self.graph.bases:
                _, *ancestors = find_priors(self.graph, [key])
                if all(self.shapes.get(ancestor) != shape for ancestor in ancestors):
                    return True
        return False


@lru_cache(maxsize=1 << 12)
def record_to_spelling(record: Record) -> Record:
    """Reduce a record type to what its author gave. Masks of nulls do not count, since writers add them themselves."""
    return Record(tuple(map(_without_masks, record_to_meaning(record).structs)))


def _without_masks(struct: Struct) -> Struct:
    masks = struct.null_marks
    if not masks:
        return struct
    kept = (field for field in struct.fields if field.name not in masks)
    fields = (replace(field, notes=replace(field.notes, null_bit=None, null_items=None)) for field in kept)
    return Struct(struct.name, tuple(fields))

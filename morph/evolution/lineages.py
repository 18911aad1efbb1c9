"""`lineage`: which record type can become which, as a tree for the terminal or a graph for Graphviz.

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import Transform, TransformGraph
>>> old, new = (record("load", [Field(name, INT32)]) for name in "mn")
>>> graph = TransformGraph({"a": old, "a32": old, "b": new}, [Transform("b", "a", "{ old.m = new.n; }")])
>>> graph.add_transform(Transform("a", "lost", "{ }"))
>>> print(lineage(graph))
load@2 (b)
  load@1 (a, a32)
    ? (lost)
"""

from __future__ import annotations

import html
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace

from ecode.support.escaping import printable
from ecode.types import Record
from morph.deprecation import warn
from morph.history import History, sort_by_descent
from morph.transforms import Key, TransformGraph


@dataclass(frozen=True, slots=True)
class Relative:
    """A version and its place among its relatives.

    Attributes:
        key: of its first format, which represents all of them.
        name: its name; empty for a format without a description.
        version: its number among the versions of that name, from 1; see `History.numbers`.
        older: the types that it has transforms to, in the order of adding.
        others: its other formats: for other machines, with other notes, or with room for nulls.
        record: the type itself, if it is described.
    """

    key: Key
    name: str
    version: int
    older: tuple[Key, ...]
    others: tuple[Key, ...] = ()
    record: Record | None = field(default=None, compare=False, repr=False)

    @property
    def label(self) -> str:
        """The label in options and pictures: `name@version`."""
        return f"{self.name}@{self.version}" if self.name else "?"

    def __str__(self) -> str:
        return f"{self.label} ({', '.join((self.key, *self.others))})"


@dataclass(frozen=True, slots=True)
class Lineage:
    """All record types, oldest first, and the graph of their transforms if it is known."""

    types: tuple[Relative, ...]
    graph: TransformGraph | None = field(default=None, compare=False, repr=False)

    def __init__(
        self,
        types: tuple[Relative, ...] = (),
        *,
        formats: tuple[Relative, ...] | None = None,
        graph: TransformGraph | None = None,
    ) -> None:
        if formats is not None:
            warn("Lineage(formats=...)", "Lineage(types=...)")
        object.__setattr__(self, "types", types if formats is None else formats)
        object.__setattr__(self, "graph", graph)

    @property
    def formats(self) -> tuple[Relative, ...]:
        """One entry for each format, oldest first."""
        warn("Lineage.formats", "Lineage.types")
        return tuple(replace(one, key=key, others=()) for one in self.types for key in (one.key, *one.others))

    def __str__(self) -> str:
        """A tree: each record type, and below it the types that it can become. A repeated type ends in dots."""
        return "\n".join(map(printable, self._lines()))

    def _lines(self) -> Iterator[str]:
        by_key = {relative.key: relative for relative in self.types}
        younger = {key for relative in self.types for key in relative.older if key != relative.key}
        shown: set[Key] = set()
        # In a cycle that nothing leads to, the last added type is the root.
        roots = [r.key for r in reversed(self.types) if r.key not in younger]
        for root in [*roots, *(r.key for r in reversed(self.types))]:
            stack = [(root, 0)] if root not in shown else []
            while stack:
                key, depth = stack.pop()
                again = key in shown and bool(by_key[key].older)
                yield f"{'  ' * depth}{by_key[key]}{' ...' if again else ''}"
                if not again:
                    stack += [(older, depth + 1) for older in reversed(by_key[key].older)]
                shown.add(key)

    def to_dot(self) -> str:
        """A graph in the language of Graphviz, new types on top.

        >>> print(Lineage((Relative("a", "load", 1, ()), Relative("b", "load", 2, ("a",)))).to_dot())
        digraph lineage {
          node [shape=box];
          "a" [label="load@1\\na"];
          "b" [label="load@2\\nb"];
          "b" -> "a";
        }
        """
        lines = ["digraph lineage {", "  node [shape=box];"]
        for r in self.types:
            label = _quoted(r.label, r.key, *r.others)
            lines.append(f"  {_quoted(r.key)} [label={label}{'' if r.name else ', style=dashed'}];")
        lines += [f"  {_quoted(r.key)} -> {_quoted(older)};" for r in self.types for older in r.older]
        return "\n".join([*lines, "}"])

    def _repr_html_(self) -> str:
        return f"<pre>{html.escape(str(self))}</pre>"


def _quoted(*lines: str) -> str:
    return '"' + "\\n".join(printable(line).replace("\\", "\\\\").replace('"', '\\"') for line in lines) + '"'


def labels_of(types: Iterable[Relative]) -> dict[Key, str]:
    """For each format of some record types, the label of its type."""
    return {key: one.label for one in types for key in (one.key, *one.others)}


def lineage(graph: TransformGraph) -> Lineage:
    """The versions in a graph, and the formats without a description."""
    return history_to_lineage(History(graph))


def history_to_lineage(history: History) -> Lineage:
    graph = history.graph
    missing = [key for key in graph.keys if graph.record(key) is None]
    places = [(version.keys, version.name, history.numbers[version]) for version in history.versions]
    places += [([key], "", number) for number, key in enumerate(missing, 1)]
    firsts = {key: keys[0] for keys, _, _ in places for key in keys}
    relatives = {}
    for keys, name, number in places:
        older = dict.fromkeys(firsts[transform.target] for key in keys for transform in graph.transforms_of(key))
        relatives[keys[0]] = Relative(keys[0], name, number, tuple(older), tuple(keys[1:]), graph.record(keys[0]))
    ordered = sort_by_descent({key: relatives[key].older for key in graph.keys if key in relatives})
    return Lineage(tuple(relatives[key] for key in ordered), graph=graph)

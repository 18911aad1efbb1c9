"""`order_formats`: the order in which formats get their versions, so that each comes after those that it depends on.

A format with parents waits for all of them. A format without parents may be a copy of one that has some, a *lookalike*,
so it waits for the first of its lookalikes. The formats are taken in rounds, and within a round in the order of adding.

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import Transform, TransformGraph
>>> def order(fields, steps):
...     types = {key: record("r", [Field(name, INT32)]) for key, name in fields.items()}
...     graph = TransformGraph(types, [Transform(*step, "") for step in steps])
...     keys, unordered = order_formats(FormatFacts(graph))
...     return keys, sorted(unordered)

Here `a` has the field `x`, and `b` evolved from it. `c` has the field of `b`, but no parents:

>>> order({"c": "y", "b": "y", "a": "x"}, ["ba"])
(['a', 'b', 'c'], [])

Formats can wait for each other in a circle. If `c` evolved from `b` and returns to `x`, then `a` waits for its
lookalike `c`. But `c` descends from `a`, so the history begins there:

>>> order({"c": "x", "b": "y", "a": "x"}, ["ba", "cb"])
(['a', 'b', 'c'], [])

Some circles do not show where they begin. Below, one writer went from `x` to `y`, and another from `y` to `x`:

>>> order({"a": "x", "b": "y", "c": "y", "d": "x"}, ["ba", "dc"])
(['a', 'b', 'c', 'd'], ['a', 'b', 'c', 'd'])
"""

from __future__ import annotations

from typing import NamedTuple

from morph.graphs import list_components, list_reachable
from morph.grouping.facts import FormatFacts
from morph.transforms import Key
from morph.versions import IMPLIED


class FormatOrder(NamedTuple):
    """`keys` has all formats in order. `unordered` has those in circles that do not show where they begin."""

    keys: list[Key]
    unordered: set[Key]


def order_formats(facts: FormatFacts) -> FormatOrder:
    order = FormatOrder([], set())
    queue = _WaitingFormats(facts)
    ready = [key for key, awaited in queue.awaited.items() if not awaited]
    while queue.awaited:
        if not ready:
            circle = _find_circle(queue.awaited)
            beginning = _find_beginning(circle, queue.awaited, facts)
            if beginning is None:
                order.unordered.update(circle)
                beginning = min(circle, key=lambda key: bool(facts.parents[key]))
            ready = [beginning]
        order.keys.extend(ready)
        ready = queue.take(ready)
    return order


class _WaitingFormats:
    """`awaited` has each format that is not yet taken, with the formats that it waits for."""

    def __init__(self, facts: FormatFacts) -> None:
        self.awaited = {key: parents or facts.list_lookalikes(key) for key, parents in facts.parents.items()}
        self._positions = {key: position for position, key in enumerate(self.awaited)}
        self._missing = {key: len(parents) or 1 for key, parents in facts.parents.items()}
        """How many more of its awaited formats each one needs."""
        self._waiters: dict[Key, list[Key]] = {key: [] for key in self.awaited}
        for key, awaited in self.awaited.items():
            for other in awaited:
                self._waiters[other].append(key)

    def take(self, keys: list[Key]) -> list[Key]:
        """Take the formats of one round, and return those of the next."""
        ready = []
        for key in keys:
            del self.awaited[key]
        for key in keys:
            for waiter in self._waiters[key]:
                self._missing[waiter] -= 1
                if self._missing[waiter] == 0 and waiter in self.awaited:
                    ready.append(waiter)
        return sorted(ready, key=self._positions.__getitem__)


def _find_circle(awaited: dict[Key, list[Key]]) -> list[Key]:
    """List the formats that wait only for each other, in the order of adding. They may form several circles."""
    waits = _to_graph(awaited)
    members: set[Key] = set()
    for component in map(set, list_components(waits)):
        if all(component.issuperset(waits[key]) for key in component):
            members |= component
    return [key for key in awaited if key in members]


def _find_beginning(circle: list[Key], awaited: dict[Key, list[Key]], facts: FormatFacts) -> Key | None:
    """Find a format without parents from which one of its own lookalikes descends.

    A lookalike whose step is only implied does not count: that step was made up for this very format, which came later.
    """
    implied = {step.source for step in facts.graph.transforms if step.ecode.endswith(IMPLIED)}
    starts = [key for key in circle if not facts.parents[key] and implied.isdisjoint(awaited[key])]
    waits = _to_graph(awaited)
    ancestry: dict[Key, list[Key]] = waits | {start: [] for start in starts}  # from each child to its parents
    return next((start for start in starts if start in list_reachable(ancestry, waits[start])), None)


def _to_graph(awaited: dict[Key, list[Key]]) -> dict[Key, list[Key]]:
    """Leave out the formats that are already taken."""
    return {key: [other for other in others if other in awaited] for key, others in awaited.items()}

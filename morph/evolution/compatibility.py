"""`compatibility`: what readers of one format lose of records of another, after the transforms that MaxMatch chooses.

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import Transform
>>> types = {"v1": record("r", [Field("a", INT32), Field("b", INT32)]), "v2": record("r", [Field("c", INT32)])}
>>> found = compatibility("v1", "v2", TransformGraph(types, [Transform("v2", "v1", "{ old.a = new.c; }")]))
>>> print(*found.changes)
b: unwritten; the transform gives it no value
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from ecode.types import Basic, Field, Record, references
from morph.effects import Computed, Copy, Linear, effect_at, effect_to_assignment, unwritten_paths
from morph.errors import Problem
from morph.evolution.changes import TOO_WIDE, ChangeKind, FieldChange, field_changes, value_changes
from morph.evolution.renames import known_renames
from morph.linear import narrowest
from morph.policy import Policy
from morph.resolution import Rejection, Resolution
from morph.resolver import Resolver
from morph.transforms import Key, Route, TransformGraph
from morph.units import Path, field_at

_ANY = Policy(mismatch_threshold=1, same_name=False, unwritten_is_missing=False)
"""Finds the best route even if a reader would reject its result."""


@dataclass(frozen=True, slots=True)
class Compatibility:
    """
    Attributes:
        route: the transforms that records go through.
        changes: those that remain after them.
        rejection: why old readers get no records at all; empty if they do.
        problems: of transforms that were not used.
        answer: of MaxMatch, with the default policy.
    """

    route: Route
    changes: tuple[FieldChange, ...]
    rejection: str
    problems: tuple[Problem, ...]
    answer: Resolution | Rejection


def compatibility(old: Key, new: Key, graph: TransformGraph) -> Compatibility:
    """Raises MORPH_UNKNOWN_FORMAT, MORPH_TOO_COMPLEX."""
    return next(compatibilities(old, [new], graph))


def compatibilities(old: Key, news: Iterable[Key], graph: TransformGraph) -> Iterator[Compatibility]:
    """`compatibility` for each of many formats; no comparison is made twice."""
    wanted = graph.known(old)
    strict, lenient = Resolver({old: wanted}, graph), Resolver({old: wanted}, graph, _ANY)
    return (_compatibility(old, strict.resolve(new), lenient) for new in news)


def _compatibility(old: Key, real: Resolution | Rejection, lenient: Resolver) -> Compatibility:
    graph, new = lenient.graph, real.incoming
    best = real if isinstance(real, Resolution) else lenient.resolve(new)
    route = best.route if isinstance(best, Resolution) else ()
    last = route[-1].target if route else new
    wanted, reached = graph.known(old), graph.known(last)
    changes = [*field_changes(wanted, reached, known_renames(graph, old, last)), *_of_route(route, wanted, graph)]
    rejection = real.reason if isinstance(real, Rejection) else ""
    if reached.name != wanted.name:
        rejection = f"the record is called {reached.name}, not {wanted.name}"
    return Compatibility(route, tuple(changes), rejection, best.problems, real)


def _of_route(route: Route, wanted: Record, graph: TransformGraph) -> Iterator[FieldChange]:
    """The fields that transforms never write, copy although they need converting, or pass through too narrow a type."""
    if not route:
        return
    effects, first = graph.effects(route), graph.known(route[0].source)
    for path in unwritten_paths(effects, graph.known(route[-1].target)):
        if (field := field_at(wanted, path)) is not None:
            yield FieldChange(ChangeKind.UNWRITTEN, path, field, None, "the transform gives it no value")
    for path, effect in effects.items():
        if (old := field_at(wanted, path)) is None or old.notes.hidden:
            continue
        if (assigned := effect_to_assignment(effect)) is not None:
            if (new := field_at(first, assigned.source)) is not None:
                yield from _of_assignment(path, assigned, old, new)
        elif isinstance(effect, Computed) and not any(references(old.type)):
            for operand in _operands(route, path, graph):
                if (narrow := narrowest(operand.operations)) and (new := field_at(first, operand.source)):
                    yield _passed_through(path, narrow, old, new)
                    break


def _operands(route: Route, path: Path, graph: TransformGraph) -> Iterator[Copy | Linear]:
    """How the earlier transforms of a route assign the values from which later ones compute a field."""
    needed = {path}
    for last in range(len(route) - 1, 0, -1):
        step, before = graph.effects(route[last : last + 1]), graph.effects(route[:last])
        sources, needed = {source for own in needed for source in effect_at(step, own).sources}, set()
        for source in sorted(sources):
            if (assigned := effect_to_assignment(effect_at(before, source))) is None:
                needed.add(source)
            else:
                yield assigned


def _of_assignment(path: Path, assigned: Copy | Linear, old: Field, new: Field) -> Iterator[FieldChange]:
    changes = list(value_changes(path, old, new)) if isinstance(assigned, Copy) else []
    for change in changes:
        if change.loss == TOO_WIDE or (change.loss and change.kind is ChangeKind.UNIT):
            yield replace(change, loss=f"{change.loss}: the transform only copies it")
    narrow = narrowest(assigned.operations[:-1])
    is_reported = any(change.loss == TOO_WIDE for change in changes)
    # Scaling is taken to make values fit the reader's type, but not a narrower one on the way to it.
    if narrow is not None and not is_reported and narrow != assigned.operations[-1].type:
        yield _passed_through(path, narrow, old, new)


def _passed_through(path: Path, narrow: Basic, old: Field, new: Field) -> FieldChange:
    loss = f"{TOO_WIDE}: a transform passes it through {narrow}"
    return FieldChange(ChangeKind.RETYPED, path, replace(old, type=narrow), new, loss)

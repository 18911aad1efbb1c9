"""Decides whether a field that has one name at both ends of a route also has one meaning there.

1. Each step is reduced to its *links*: for a field before it, the field that has its values afterwards, with the factor
   and the offset between the two (`field_links`).
2. The field is followed from link to link. If it arrives under its name, and the scalings cancel, it is the same. If it
   arrives elsewhere or in another scale, it is redefined.
3. If a step has no link for it, the verdict depends on what else the steps do with its name.

Here `size` is renamed and scaled, and then restored; `load` is scaled for good; and version 2 lacks `note`:

>>> from ecode.types import FLOAT64, Field, record
>>> names = {"v1": "size load note", "v2": "half load", "v3": "size load note"}
>>> types = {key: record("node", [Field(name, FLOAT64) for name in names[key].split()]) for key in names}
>>> route = (
...     Transform("v3", "v2", "old.half = new.size / 2; old.load = new.load / 100;"),
...     Transform("v2", "v1", "old.size = new.half * 2; old.load = new.load;"),
... )
>>> for (name,), equivalence in find_equivalences(TransformGraph(types, route), route).items():
...     print(name, equivalence.name)
size SAME
load REDEFINED
note INTERRUPTED
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from enum import Enum, auto
from typing import NamedTuple

from morph.effects import Computed, Effect, Linear, programs_to_effects
from morph.field_links import FieldLink, LinkedStep, link_step
from morph.transforms import Route, Transform, TransformGraph
from morph.units import Path, record_to_leaves, same_unit


class Equivalence(Enum):
    """What a route says of a field that both its ends have."""

    SAME = auto()
    """It arrives under its name and in its scale. A step that has it on both sides but ignores it changes neither."""
    INTERRUPTED = auto()
    """A version on the way lacks it, and no step does anything else to it."""
    REBUILT = auto()
    """Steps make other fields of it, and make it anew; they do not show whether it is the same."""
    REDEFINED = auto()
    """Its name stands for other values at the end of the route."""


class _SimpleEffect(NamedTuple):
    sources: frozenset[Path]
    factor: float
    offset: float


def find_equivalence(graph: TransformGraph, route: Route, path: Path) -> Equivalence:
    """Classify one field, which is no structure. Raises what `TransformGraph.effects` raises."""
    return _classify([link_step(graph, step) for step in route], path)


def find_equivalences(
    graph: TransformGraph, route: Route, paths: Iterable[Path] | None = None
) -> dict[Path, Equivalence]:
    """Classify the fields that both ends of a route have: all, or those among some."""
    if not route:
        return {}
    first = record_to_leaves(graph.known(route[0].source))
    last = record_to_leaves(graph.known(route[-1].target))
    steps = [link_step(graph, step) for step in route]
    return {path: _classify(steps, path) for path in paths or last if path in first and path in last}


def means_same(graph: TransformGraph, route: Route) -> bool:
    """Whether no step of a route is known to give a name another meaning."""
    return Equivalence.REDEFINED not in find_equivalences(graph, route).values()


def have_same_effects(graph: TransformGraph, one: Transform, other: Transform) -> bool:
    """Whether two transforms between types with the same fields give each field the same values.

    Programs with different texts do if they only copy, scale or leave out fields. Raises MorphError.
    """
    if one.ecode.split() == other.ecode.split():
        return True
    ours = programs_to_effects([graph.program(one)])
    theirs = programs_to_effects([graph.program(other)])
    for path in record_to_leaves(graph.known(one.target)):
        described = _describe_simple(ours[path])
        if described is None or path not in theirs or described != _describe_simple(theirs[path]):
            return False
    return True


def find_original(graph: TransformGraph, route: Route, path: Path, candidates: Iterable[Path]) -> Path | None:
    """Find the candidate that a route only renames or retypes to the field `path`."""
    steps = [link_step(graph, step) for step in route]
    return next((origin for origin in sorted(candidates) if _arrives(steps, origin, path)), None)


def _arrives(steps: Sequence[LinkedStep], origin: Path, path: Path) -> bool | None:
    """Whether the values of a field end up in another, in their scale; None if their trace is lost."""
    current = origin
    links = []
    for step in steps:
        if (link := step.links.get(current)) is None:
            return None
        current = link.path
        links.append(link)
    conversions = [link for link in links if any(link.units)]
    if current != path or not _returns_to_unit(conversions):
        return False
    # If the code of a conversion shows no factor, the stated units are the only evidence, and they have cancelled.
    is_trusted = any(math.isnan(link.factor) for link in conversions)
    others = [link for link in links if not any(link.units)]
    return _cancel(others, 1e-9) and (is_trusted or _cancel(conversions, 1e-2))  # people round a unit's constants


def _returns_to_unit(conversions: Sequence[FieldLink]) -> bool:
    """Whether some conversions enter each unit as often as they leave it."""
    pairs = [link.units for link in conversions]
    for unit, _ in pairs:
        left = sum(same_unit(unit, before) for before, _ in pairs)
        entered = sum(same_unit(unit, after) for _, after in pairs)
        if left != entered:
            return False
    return True


def _cancel(links: Iterable[FieldLink], tolerance: float) -> bool:
    factor = 1.0
    offset = 0.0
    for link in links:
        factor = factor * link.factor
        offset = offset * link.factor + link.offset
    return math.isclose(factor, 1, rel_tol=tolerance) and abs(offset) < tolerance


def _classify(steps: Sequence[LinkedStep], path: Path) -> Equivalence:
    arrives = _arrives(steps, path, path)
    if arrives is not None:
        return Equivalence.SAME if arrives else Equivalence.REDEFINED
    changes = sum(step.changes(path) for step in steps)
    # A change and its rollback look like this: `x * x`, and then `sqrt(x)`. Links cannot show whether they cancel.
    may_be_undone = len(steps) == 2 and changes == 2
    if may_be_undone:
        return Equivalence.REBUILT
    if changes:
        return Equivalence.REDEFINED
    return Equivalence.REBUILT if any(step.replaces(path) for step in steps) else Equivalence.INTERRUPTED


def _describe_simple(effect: Effect) -> _SimpleEffect | None:
    """Describe an effect that copies, scales or leaves out a field; return None for any other."""
    if isinstance(effect, Computed):
        # Generated code wraps plain assignments in tests for nulls and ranges, which change no value.
        is_copy = effect.exact is not None or effect.is_checked
        return _describe_simple(effect.assigned) if is_copy and effect.assigned else None
    if isinstance(effect, Linear):
        return _SimpleEffect(effect.sources, effect.factor, effect.offset)
    return _SimpleEffect(effect.sources, factor=1, offset=0)

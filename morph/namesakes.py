"""`is_redefined`: whether transforms say that a field means something else than its namesake in another version."""

from __future__ import annotations

from morph.effects import Computed, Copy, Unwritten, effect_at
from morph.transforms import Route, TransformGraph
from morph.units import Path


def is_redefined(graph: TransformGraph, route: Route, path: Path) -> bool:
    """Whether a route in one direction fills a field otherwise than a match by name would, or leaves it out on purpose.

    A written program may just forget a field. Inverses copy such fields, so what they leave out has another meaning.
    Raises what `TransformGraph.effects` raises.
    """
    effects = graph.effects(route)
    effect = effect_at(effects, path)
    if not isinstance(effect, Unwritten):
        return (effect.assigned if isinstance(effect, Computed) else effect) != Copy(path)
    names = {".".join(path[: depth + 1]) for depth in range(len(path))}
    is_left_out = any(hop.is_derived or any((name, None) in hop.upgrade for name in names) for hop in route)
    return is_left_out or any(path in other.sources for other in effects.values())

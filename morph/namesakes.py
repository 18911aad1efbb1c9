"""`is_redefined`: whether transforms say that a field means something else than its namesake in another version."""

from __future__ import annotations

from morph.effects import Copy, Unwritten, effect_at, effect_to_assignment
from morph.transforms import Route, Transform, TransformGraph
from morph.units import Path, field_at


def is_redefined(graph: TransformGraph, route: Route, path: Path) -> bool:
    """Whether a route fills a field otherwise than a match by name would, or leaves it out on purpose.

    A written program may just forget a field. Inverses copy such fields, so what they leave out has another meaning.
    Raises what `TransformGraph.effects` raises.
    """
    if len({hop.is_derived for hop in route}) > 1:
        return any(_hides_change(graph, hop.invert() if hop.is_derived else hop, path) for hop in route)
    effects = graph.effects(route)
    effect = effect_at(effects, path)
    if not isinstance(effect, Unwritten):
        return effect_to_assignment(effect) != Copy(path)
    names = {".".join(path[: depth + 1]) for depth in range(len(path))}
    is_left_out = any(hop.is_derived or any((name, None) in hop.upgrade for name in names) for hop in route)
    return is_left_out or any(path in other.sources for other in effects.values())


def _hides_change(graph: TransformGraph, written: Transform, path: Path) -> bool:
    """Whether a transform redefines a field in a way that the types do not show. Between branches of a history only
    this counts, since the way through their ancestor loses fields."""
    new, old = (field_at(graph.known(key), path) for key in (written.source, written.target))
    if new is None or old is None or (".".join(path),) * 2 in written.upgrade:
        return False
    has_other_unit = new.notes.units and old.notes.units and new.notes.units != old.notes.units
    return not has_other_unit and new.notes.logical == old.notes.logical and is_redefined(graph, (written,), path)

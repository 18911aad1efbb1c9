"""Finds the places where formats disagree about what a step does."""

from __future__ import annotations

from morph.effects import Computed, Linear, effect_to_assignment
from morph.errors import MorphError
from morph.transforms import Route, TransformGraph
from morph.units import Path, record_to_leaves

CIRCLE = "its transforms lead back to its own type with another meaning, and do not show which of the two came first"
"""The reason of a problem. It arises if a format is evolved from a bare type, and not from the format before it."""
CONFLICTING_CODE = "formats of one version carry different E-code"
"""How the reason of a problem begins if a step has two programs."""


def find_differences(graph: TransformGraph, route: Route, rival: Route) -> list[Path]:
    """The fields to which two routes between the same versions may give different values."""
    if [(hop.ecode, hop.upgrade) for hop in route] == [(hop.ecode, hop.upgrade) for hop in rival]:
        return []
    ends = (route[0].source, rival[0].source), (route[-1].target, rival[-1].target)
    are_twins = any(graph.type_of(a) != graph.type_of(b) for a, b in ends)
    try:
        ours, theirs = _summarise(graph, route, are_twins), _summarise(graph, rival, are_twins)
    except MorphError:
        return list(record_to_leaves(graph.known(route[-1].target)))
    return [path for path in ours | theirs if ours.get(path) != theirs.get(path)]


def _summarise(graph: TransformGraph, route: Route, is_of_twin: bool) -> dict[Path, object]:
    """What programs mean. Only the text tells computations apart, and that of twins differs anyway."""
    effects, inputs = graph.effects(route), record_to_leaves(graph.known(route[0].source))
    words = [word for hop in route for word in graph.program(hop).source.split()]
    summary: dict[Path, object] = {}
    for path in record_to_leaves(graph.known(route[-1].target)):
        effect = effect_to_assignment(effects[path]) or effects[path]
        scale = f"{effect.factor:.12g} {effect.offset:.12g}" if isinstance(effect, Linear) else ""
        text = words if isinstance(effect, Computed) and not is_of_twin else ()
        summary[path] = effect.sources & inputs.keys(), scale, text
    return summary

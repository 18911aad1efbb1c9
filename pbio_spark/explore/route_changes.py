"""Lists what changes between two versions that several transforms connect, as entries without `from` and `to` do."""

from __future__ import annotations

from dataclasses import replace

from ecode.types import Record
from morph import TransformGraph
from morph.evolution.changes import OF_MEANING, ChangeKind, FieldChange, field_changes
from morph.evolution.declared import declared_changes
from morph.evolution.moves import with_moves
from morph.transforms import BY_NAME, Route
from morph.units import Path, record_to_leaves, record_to_paths


def list_route_changes(graph: TransformGraph, route: Route, old: Record, new: Record) -> tuple[FieldChange, ...]:
    """Return what `declared_changes` would, for a route from `new` to `old`. Raises MorphError."""
    effects, olds, news = graph.effects(route), record_to_leaves(old), record_to_leaves(new)
    sources = {path: [source for source in effects[path].sources if source in news] for path in olds}
    origins = {path: own[0] for path, own in sources.items() if len(own) == 1}
    renames = {path: origin[-1] for path, origin in origins.items() if path != origin and path[:-1] == origin[:-1]}
    changes = list(
        with_moves(field_changes(old, new, dict.fromkeys(record_to_paths(old)) | renames), origins, old, new)
    )
    hops = [(graph.effects((hop,)), declared_changes(graph, hop)) for hop in reversed(route) if hop.ecode != BY_NAME]
    formulas: dict[Path, str] = {}
    for path in olds:
        met: list[FieldChange] = []
        needed = {path}
        for of_hop, declared in hops:
            met += (change for change in declared if change.formula and change.path in needed)
            needed = {source for own in needed if own in of_hop for source in of_hop[own].sources}
        formulas[path] = "; ".join(dict.fromkeys(change.formula for change in met))
        if kinds := [change.kind for change in met if change.kind in OF_MEANING]:
            kind = kinds[0] if len(set(kinds)) == 1 else ChangeKind.COMPUTED
            changes.append(FieldChange(kind, path, olds[path], news.get(origins.get(path, ()))))
        elif path in news and not sources[path]:
            changes.append(FieldChange(ChangeKind.UNWRITTEN, path, olds[path], news[path]))
    return tuple(
        replace(change, loss="", formula=formulas[change.path])
        if change.kind in (ChangeKind.RENAMED, *OF_MEANING) and formulas.get(change.path)
        else change
        for change in changes
    )

"""Finds the records that `formatName` leaves out only because a sender has renamed them."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

from morph import MorphError
from morph.effects import unwritten_paths
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import formats_to_history


def is_renamed(form: Format, names: Collection[str], known: Sequence[Format]) -> bool:
    """Whether a format has evolved from a record of one of some names, other than as a half of it.

    A half fills only a part of the old record, and has a sibling that keeps the name.
    """
    history = formats_to_history(tuple({other.id: other for other in (*known, form)}.values()))
    version, graph = history.version_of(form.id.hex()), history.graph
    parents = (older for older in version.ancestors if older.name in names)
    if form.is_called(names) or (parent := max(parents, key=history.age_of, default=None)) is None:
        return False
    if any(other.name in names and parent in other.parents for other in history.versions):
        with suppress(MorphError):
            route = history.find_routes(form.id.hex())[parent]
            return not unwritten_paths(graph.effects(route), graph.known(route[-1].target))
    return True

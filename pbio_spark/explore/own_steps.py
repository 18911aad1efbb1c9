"""Adds the option `transforms` to the history of an inventory, as the steps that a read makes of it.

An entry with `from` and `to` is one step. Entries without them become *links*, one between each two types of a name,
even if no entry concerns the pair. A read needs them all, but they would clutter a lineage. There a link only orders
its two types, and only if an entry changes a field that one of them lacks.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from morph import Lineage, Transform, TransformGraph, lineage
from morph.transforms import ComposedTransform
from morph.units import record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import formats_to_graph
from pbio_spark.formats.history import without_history

if TYPE_CHECKING:
    from pbio_spark.explore.inventory import Inventory
    from pbio_spark.tables.options.options import Options


def add_own_steps(inventory: Inventory, chosen: Collection[Format], options: Options) -> None:
    """Bind `transforms` for a read of some formats, and add the steps and the types that they name to the inventory.

    Raises what `bind_transforms` raises, and the errors of an unknown `readerFormat`.
    """
    from pbio_spark.engine.reading.planner import ReadPlanner
    from pbio_spark.engine.reading.planning.own_transforms import bind_transforms
    from pbio_spark.engine.reading.request import ReadRequest
    from pbio_spark.tables.options.options import declared_formats
    from pbio_spark.tables.query.request import store_of
    from pbio_spark.versioning.catalogue import Catalogue

    inventory.known = (*inventory.formats.values(), *options.format_bodies)
    declared = declared_formats(options)
    catalogue = Catalogue(inventory.known, inventory.store or store_of(options), declared)
    read = [form for form in chosen if inventory.records[form.id] or form in declared] or without_history(chosen)
    request = ReadRequest(reader_types=options.reader_format, transforms=options.transforms)
    wanted = ReadPlanner(request, catalogue).find_types(list(read))
    bound = bind_transforms(request, catalogue, list(read), [type_.record for type_ in wanted])
    inventory.add(older for form in bound.formats for older in (*form.history, form))
    inventory.transforms = bound.transforms
    inventory.changed = {name for entry in options.transforms if not entry.target for name in entry.changes or ()}
    for name in bound.unused:
        error = PbioError("PBIO_UNUSED_TRANSFORM", f"the change of {name!r} fits no record type")
        inventory.problems.append(("the option transforms", error))


def inventory_to_lineage(inventory: Inventory, more: Sequence[Format] = ()) -> Lineage:
    """Return the versions of an inventory and of some more formats. No version has a link among its `older` ones."""
    graph = formats_to_graph([*more, *inventory.formats.values()])
    for step in inventory.transforms:
        if not isinstance(step, ComposedTransform) or _is_changed(graph, step, inventory.changed):
            graph.add_transform(step)
    versions = list(lineage(graph).types)
    firsts = {key: version.key for version in versions for key in (version.key, *version.others)}
    steps = (step for step in graph.transforms if not isinstance(step, ComposedTransform))
    named = {(firsts[step.source], firsts[step.target]) for step in steps}
    for place, version in enumerate(versions):
        versions[place] = replace(version, older=tuple(key for key in version.older if (version.key, key) in named))
    return Lineage(tuple(versions), graph=graph)


def _is_changed(graph: TransformGraph, link: Transform, changed: Collection[str]) -> bool:
    new, old = (record_to_fields(graph.known(key)).keys() for key in (link.source, link.target))
    return any(".".join(path) in changed for path in new ^ old)

"""Finds the records that the option `formatName` leaves out only because their sender has renamed them.

A stream with `formatName=node` reads only the records called `node`. If the sender evolves `node` into `host`, the
stream would fall silent. So a stream over files asks here about the evolved formats that it skips, and logs a warning.

The rule: a format is renamed if it has evolved from a record with a wanted name. The exception is a record that was
split in two: another part keeps the old name, and this part fills only some of the old fields.

>>> from pbio_spark.formats.evolve import evolve
>>> node = Format.of({"node": {"load": "float64", "free": "int64"}})
>>> host = evolve(node, {"host": {"load": "float64", "free": "int64"}}, changes={})
>>> is_renamed(host, ["node"], [node])
True
>>> smaller_node = evolve(node, {"node": {"load": "float64"}}, changes={"free": None})
>>> disk = evolve(node, {"disk": {"free": "int64"}}, changes={"load": None})
>>> is_renamed(disk, ["node"], [node, smaller_node])
False
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

from morph import MorphError
from morph.effects import unwritten_paths
from pbio_spark.formats import Format
from pbio_spark.versioning.catalogue import link_formats


def is_renamed(form: Format, names: Collection[str], known: Sequence[Format]) -> bool:
    """Return True if `form` is a renamed version of a record in `names`. A part of a split record does not count.

    Args:
        form: The format that a reader leaves out.
        names: The record names that the reader wants.
        known: The other formats that the reader has met, with the ancestors of `form`.
    """
    history = link_formats((*known, form))
    version = history.version_of(form.id.hex())
    if form.is_called(names):
        return False
    wanted_ancestors = (older for older in version.ancestors if older.name in names)
    last_wanted = max(wanted_ancestors, key=history.age_of, default=None)
    if last_wanted is None:
        return False
    is_name_continued = any(other.name in names and last_wanted in other.parents for other in history.versions)
    if is_name_continued:
        # This may be a split. If the programs cannot be analysed, it counts as a rename, and the reader is warned.
        with suppress(MorphError):
            route = history.find_routes(form.id.hex())[last_wanted]
            effects = history.graph.effects(route)
            unfilled_fields = unwritten_paths(effects, history.graph.known(route[-1].target))
            return not unfilled_fields
    return True

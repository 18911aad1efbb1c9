"""Files, formats or a graph, as given -> what pictures show."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from typing import TypeAlias

from ecode.types import Record
from morph import Lineage, TransformGraph, lineage
from pbio_spark.base.errors import PbioError
from pbio_spark.explore.inventory import Place, take_inventory
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import formats_to_graph

Formats: TypeAlias = "Place | Iterable[Format] | TransformGraph"
"""Files, folders, globs, a channel space or a format store; formats; or a graph of them."""

_HINT = "give a path, formats such as pbio.read_formats(path) gives, a TransformGraph, or "


def given_to_lineage(given: Lineage | Formats, other: str = "morph.lineage(graph)") -> Lineage:
    """The lineage of the given formats.

    Raises PBIO_BAD_VALUE, PBIO_NO_SCHEMA without a format in the files, and what reading them raises.
    """
    return given if isinstance(given, Lineage) else lineage(_graph_of(given, other))


def given_to_versions(
    given: Mapping[str, Record] | Lineage | Formats, other: str = "a dict of record types"
) -> dict[str, Record]:
    """Record types, oldest first; those of files, formats and graphs are called `name@version`.

    Raises PBIO_BAD_VALUE, PBIO_NO_SCHEMA without a format in the files, and what reading them raises.
    """
    if isinstance(given, Mapping):
        wrong = [type(one).__name__ for one in given.values() if not isinstance(one, Record)]
        if wrong:
            hint = "give each version's record type: format.record, or pbio.parse_record(...)"
            raise PbioError("PBIO_BAD_VALUE", f"a version cannot be of type {wrong[0]}", hint=hint)
        return dict(given)
    return {one.label: one.record for one in given_to_lineage(given, other).types if one.record is not None}


def _graph_of(given: Formats, other: str) -> TransformGraph:
    from pbio_spark.channels import ChannelSpace

    if isinstance(given, TransformGraph):
        return given
    if isinstance(given, ChannelSpace):
        return take_inventory(given, {}).to_graph()
    if isinstance(given, str | os.PathLike):
        given = [given]
    several = list(given) if isinstance(given, Iterable) else []
    formats = [one for one in several if isinstance(one, Format)]
    paths = [one for one in several if isinstance(one, str | os.PathLike)]
    if not isinstance(given, Iterable) or len(formats) + len(paths) < len(several):
        reason = f"a picture of formats cannot be made from {type(given).__name__}"
        raise PbioError("PBIO_BAD_VALUE", reason, hint=_HINT + other)
    found = take_inventory(paths, {}).formats.values() if paths else ()
    return formats_to_graph([*formats, *found])

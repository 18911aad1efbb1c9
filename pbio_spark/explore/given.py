"""Files, formats or a graph, as given -> what pictures show."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Any, TypeAlias, cast

from ecode.types import Record
from morph import Lineage, TransformGraph, lineage
from pbio_spark.base.errors import PbioError
from pbio_spark.explore.inventory import Inventory, Place, is_store, take_inventory
from pbio_spark.explore.own_steps import inventory_to_lineage
from pbio_spark.formats import Format

Formats: TypeAlias = "Place | Iterable[Format] | TransformGraph"
"""Files, folders, globs, a channel space or a format store; formats; or a graph of them."""

_HINT = "give a path, formats such as pbio.read_formats(path) gives, a TransformGraph, or "
_NO_OPTIONS: Mapping[str, Any] = MappingProxyType({})


def given_to_lineage(
    given: Lineage | Formats, options: Mapping[str, Any], other: str = "morph.lineage(graph)"
) -> tuple[Lineage, tuple[str, ...]]:
    """Return the lineage of the given formats, and the names of the C structs that `formatName` makes one table.

    Raises PBIO_BAD_VALUE, PBIO_BAD_OPTION, PBIO_NO_SCHEMA without a format in the files, and what reading them raises.
    """
    from pbio_spark.channels import ChannelSpace

    if isinstance(given, Lineage | TransformGraph):
        refuse_options(options)
        return given if isinstance(given, Lineage) else lineage(given), ()
    formats: list[Format] = []
    if isinstance(given, ChannelSpace) or (options and is_store(given)):
        inventory = take_inventory(cast("Place", given), options)
    else:
        formats, paths = _split_given(given, other)
        if not paths:
            refuse_options(options)
        inventory = take_inventory(paths, options) if paths else Inventory()
    return inventory_to_lineage(inventory, formats), inventory.united


def refuse_options(options: Mapping[str, Any]) -> None:
    """Raise PBIO_BAD_OPTION for any option, where a picture is given nothing to read."""
    for name in (name for name, value in options.items() if value is not None):
        reason = f"option {name!r} applies only to a picture of a path, a channel space or a format store"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="give one of these, or leave the option out")


def given_to_versions(
    given: Mapping[str, Record] | Lineage | Formats,
    options: Mapping[str, Any] = _NO_OPTIONS,
    other: str = "a dict of record types",
) -> dict[str, Record]:
    """Record types, oldest first; those of files, formats and graphs are called `name@version`.

    Raises PBIO_BAD_VALUE, PBIO_NO_SCHEMA without a format in the files, and what reading them raises.
    """
    if isinstance(given, Mapping):
        wrong = [type(one).__name__ for one in given.values() if not isinstance(one, Record)]
        if wrong:
            hint = "give each version's record type: format.record, or pbio.parse_record(...)"
            raise PbioError("PBIO_BAD_VALUE", f"a version cannot be of type {wrong[0]}", hint=hint)
        refuse_options(options)
        return dict(given)
    versions, _ = given_to_lineage(given, options, other)
    return {one.label: one.record for one in versions.types if one.record is not None}


def _split_given(given: object, other: str) -> tuple[list[Format], list[str | os.PathLike[str]]]:
    """Return the formats and the paths among what was given. Raises PBIO_BAD_VALUE for anything else."""
    if isinstance(given, str | os.PathLike):
        given = [given]
    several = list(given) if isinstance(given, Iterable) else []
    formats = [one for one in several if isinstance(one, Format)]
    paths = [one for one in several if isinstance(one, str | os.PathLike)]
    if not isinstance(given, Iterable) or len(formats) + len(paths) < len(several):
        reason = f"a picture of formats cannot be made from {type(given).__name__}"
        raise PbioError("PBIO_BAD_VALUE", reason, hint=_HINT + other)
    return formats, paths

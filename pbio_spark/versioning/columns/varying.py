"""`list_varying`: the columns of a read that need their history, also in a table that has only some of them.

Here version 2 renames `n`, and turns `load` into a percentage:

>>> from pbio_spark.formats.evolve import evolve
>>> v1 = Format.of({"node": {"host": "string", "n": "int32", "load": "float64"}})
>>> new = {"node": {"host": "string", "jobs": "int32", "load": "float64"}}
>>> v2 = evolve(v1, new, changes={"n": "jobs", "load": "load / 100.0"})
>>> known, tags = KnownVersions([v2]), dict.fromkeys(["host", "jobs", "load"], v2)
>>> list_varying(tags, known, is_fixed=False), list_varying(tags, known, is_fixed=True)
(['jobs', 'load'], ['load'])
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import lru_cache

from ecode.types import Record, Type
from morph.units import Path, record_to_leaves
from morph.versions import Version
from pbio_spark.formats import Format
from pbio_spark.versioning.known import KnownVersions


def list_varying(tags: Mapping[str, Format], known: KnownVersions, *, is_fixed: bool) -> list[str]:
    """The columns that differ between versions, in their name, type or meaning.

    Args:
        tags: for each column, a known format of the version that it was read as.
        is_fixed: whether the reader has named the version, so that each run gets the same columns. Then only those
            count that have had another meaning, and have neither a unit nor symbols to say which they have.
    """
    columns_by_tag: dict[Format, set[str]] = {}
    for column, tag in tags.items():
        columns_by_tag.setdefault(tag, set()).add(column)
    varying = (_find_varying(columns, tag, known, is_fixed=is_fixed) for tag, columns in columns_by_tag.items())
    return sorted(set[str]().union(*varying))


def _find_varying(columns: set[str], tag: Format, known: KnownVersions, *, is_fixed: bool) -> set[str]:
    """Types are compared first, so that only the remaining columns need the analysis of steps."""
    version = known.locate(tag)
    family = known.history.find_family([version])
    varying = set() if is_fixed else _find_retyped(columns, version, family)
    fields = record_to_leaves(tag.record)
    paths = [path for path, field in fields.items() if not (is_fixed and (field.notes.units or field.notes.symbols))]
    for other in family:
        if paths := [path for path in paths if path[0] in columns and path[0] not in varying]:
            varying.update(path[0] for path in known.list_redefined(tag, known.formats_of(other)[0], paths))
    return varying


def _find_retyped(columns: set[str], version: Version, family: Iterable[Version]) -> set[str]:
    """The columns that a relative lacks, or has with other parts or types."""
    ours = _group_types(version.shape)
    relatives = (_group_types(other.shape) for other in family)
    return {column for theirs in relatives for column in columns if theirs.get(column) != ours.get(column)}


@lru_cache(maxsize=1 << 10)
def _group_types(record: Record) -> Mapping[str, Mapping[Path, Type]]:
    """The types of the values of a record, by their columns."""
    types: dict[str, dict[Path, Type]] = {}
    for path, field in record_to_leaves(record).items():
        types.setdefault(path[0], {})[path] = field.type
    return types

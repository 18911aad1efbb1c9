"""Lists the columns of a read that differ between the versions of their record.

A job may keep only some columns of a read, and write them as a table of its own, without the history of their source.
That is harmless for a column that is the same in all versions, and risky for one that is not. So a read stores this
list in the metadata of its columns, and a write looks there before it warns that a history is lost.

The rule: a column *varies* if another version lacks it, has it with another type, or gives it another meaning. If the
reader has named its version, each run gets the same names and types. Then only another meaning counts, and only for a
column that has no unit or enumeration to state its own.

Here version 2 renames `n` to `jobs`, and turns `load` into a percentage. All columns were read as version 2:

>>> from pbio_spark.formats.evolve import evolve
>>> v1 = Format.of({"node": {"host": "string", "n": "int32", "load": "float64"}})
>>> new = {"node": {"host": "string", "jobs": "int32", "load": "float64"}}
>>> v2 = evolve(v1, new, changes={"n": "jobs", "load": "load / 100.0"})
>>> tags = {"host": v2, "jobs": v2, "load": v2}
>>> list_varying(tags, KnownVersions([v2]), is_fixed=False)
['jobs', 'load']
>>> list_varying(tags, KnownVersions([v2]), is_fixed=True)
['load']
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import lru_cache

from ecode.types import Field, Record, Type
from morph.units import Path, record_to_leaves
from morph.versions import Version
from pbio_spark.formats import Format
from pbio_spark.versioning.known import KnownVersions


def list_varying(tags: Mapping[str, Format], known: KnownVersions, *, is_fixed: bool) -> list[str]:
    """List the columns that differ between versions in their name, type or meaning, sorted by name.

    Args:
        tags: The version tag of each column: a format of the version that it was read as.
        known: The known formats, which include those of `tags`.
        is_fixed: True if the reader has named the version. Then a column varies only if it has had another meaning,
            and has neither a unit nor the symbols of an enumeration to say which meaning it has.
    """
    columns_by_tag: dict[Format, set[str]] = {}
    for column, tag in tags.items():
        columns_by_tag.setdefault(tag, set()).add(column)
    varying = set[str]()
    for tag, columns in columns_by_tag.items():
        varying |= _find_varying(columns, tag, known, is_fixed=is_fixed)
    return sorted(varying)


def _find_varying(columns: set[str], tag: Format, known: KnownVersions, *, is_fixed: bool) -> set[str]:
    """Return the columns that vary, among some that were all read as the version of `tag`."""
    version = known.locate(tag)
    relatives = known.history.find_family([version])
    varying = set() if is_fixed else _find_retyped(columns, version, relatives)
    fields = record_to_leaves(tag.record)
    paths = [path for path, field in fields.items() if not (is_fixed and _states_meaning(field))]
    for relative in relatives:
        # Comparing meanings analyses the programs between two versions, so it is done only for undecided columns.
        paths = [path for path in paths if path[0] in columns and path[0] not in varying]
        if paths:
            redefined = known.list_redefined(tag, known.formats_of(relative)[0], paths)
            varying.update(path[0] for path in redefined)
    return varying


def _states_meaning(field: Field) -> bool:
    """Return True if a field says what its values mean, by a unit or by the symbols of an enumeration."""
    return bool(field.notes.units or field.notes.symbols)


def _find_retyped(columns: set[str], version: Version, relatives: Iterable[Version]) -> set[str]:
    """Return the columns of `version` that a relative lacks, or has with other nested fields or other types."""
    types = _group_types(version.shape)
    retyped = set[str]()
    for relative in relatives:
        other_types = _group_types(relative.shape)
        retyped.update(column for column in columns if other_types.get(column) != types.get(column))
    return retyped


@lru_cache(maxsize=1 << 10)
def _group_types(record: Record) -> Mapping[str, Mapping[Path, Type]]:
    """Return the types of a record's innermost fields by their paths, grouped by the outermost column."""
    types: dict[str, dict[Path, Type]] = {}
    for path, field in record_to_leaves(record).items():
        types.setdefault(path[0], {})[path] = field.type
    return types

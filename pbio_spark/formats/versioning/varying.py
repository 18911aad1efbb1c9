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

from collections.abc import Iterator, Mapping

from morph.units import Path, record_to_leaves
from pbio_spark.formats import Format
from pbio_spark.formats.versioning.history import KnownVersions


def list_varying(tags: Mapping[str, Format], known: KnownVersions, *, is_fixed: bool) -> list[str]:
    """The columns that differ between versions, in their name, type or meaning.

    Args:
        tags: for each column, a known format of the version that it was read as.
        is_fixed: whether the reader has named the version, so that each run gets the same columns. Then only those
            count that have had another meaning, and have neither a unit nor symbols to say which they have.
    """
    varying = set[str]()
    for tag in set(tags.values()):
        for version in known.history.find_family([known.locate(tag)]):
            other = known.formats_of(version)[0]
            paths = _list_unstated(tag, other, known) if is_fixed else _list_different(tag, other, known)
            varying.update(path[0] for path in paths if tags.get(path[0]) == tag)
    return sorted(varying)


def _list_unstated(tag: Format, other: Format, known: KnownVersions) -> list[Path]:
    fields = record_to_leaves(tag.record)
    unstated = [path for path, field in fields.items() if not (field.notes.units or field.notes.symbols)]
    return known.list_redefined(tag, other, unstated)


def _list_different(tag: Format, other: Format, known: KnownVersions) -> Iterator[Path]:
    ours = record_to_leaves(known.locate(tag).shape)
    theirs = record_to_leaves(known.locate(other).shape)
    yield from ours.keys() ^ theirs.keys()
    yield from (path for path in ours.keys() & theirs.keys() if ours[path].type != theirs[path].type)
    yield from known.list_redefined(tag, other, ours)

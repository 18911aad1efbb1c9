"""The paths of columns, and the names that a mistaken one may mean."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

import pyarrow as pa

from ecode.support.suggest import did_you_mean, misspelled
from ecode.types import Record, Struct, references
from morph.evolution.names import compare_names
from morph.units import unwrap_items
from pbio_spark.formats.arrow.nesting import nested_fields

NAMES_SHOWN = 8
"""Names that a message lists."""


def schema_to_paths(columns: Iterable[pa.Field]) -> Iterator[str]:
    """The paths of all columns, each before those of its parts."""
    return (".".join(path) for path, _ in nested_fields(columns))


def is_below(path: str, paths: Collection[str]) -> bool:
    """Whether a path is one of some, or a part of one."""
    parts = path.split(".")
    return any(".".join(parts[:n]) in paths for n in range(1, len(parts) + 1))


def struct_at(record: Record, path: str) -> Struct | None:
    """The structure that the columns below a path come from."""
    struct = record.structs[0]
    for name in path.split(".") if path else ():
        near = struct.like(name)
        inner = next(references(unwrap_items(record, near[0]).type), None) if near else None
        if inner is None:
            return None
        struct = record.struct(inner)
    return struct


def names_at(records: Iterable[Record], path: str) -> list[str]:
    """The names of the visible fields that some record types have below a path."""
    structs = [struct for record in records if (struct := struct_at(record, path)) is not None]
    return list(dict.fromkeys(f.name for struct in structs for f in struct.fields if not f.notes.hidden))


def first_mistake(unfilled: Sequence[str], columns: Collection[str], records: Collection[Record]) -> str | None:
    """The first unfilled column that is a mistake, rather than a field of senders that are not deployed yet.

    A column is one if it looks like a misspelling of a field that is not read, or if no column at all is filled.

    Args:
        unfilled, columns: the paths of the columns that no record fills, and of all columns.
        records: the known record types.
    """
    read = {path.lower() for path in columns}
    for path in unfilled:
        parent, dot, name = path.rpartition(".")
        unread = [other for other in names_at(records, parent) if f"{parent}{dot}{other}".lower() not in read]
        if misspelled(name, unread):
            return path
    leaves = set(columns) - {path.rpartition(".")[0] for path in columns}
    return unfilled[0] if all(is_below(path, unfilled) for path in leaves) else None


def suggestion(name: str, known: Sequence[str]) -> str:
    """What a name may have been meant to be, or what names there are."""
    alike = (f"did you mean {other!r}?" for other in known if compare_names(name, other))
    return did_you_mean(name[:100], known) or next(alike, "") or listed(known)


def listed(names: Iterable[str]) -> str:
    """
    >>> listed("ab"), listed("")
    ('there are: a, b', '')
    """
    names = list(names)
    more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return f"there are: {', '.join(names[:NAMES_SHOWN])}{more}" if names else ""


def has_field(record: Record, path: str) -> bool:
    """Whether a record type has the field of a column, in any letter case."""
    parent, _, name = path.rpartition(".")
    struct = struct_at(record, parent)
    return struct is not None and bool(struct.like(name))

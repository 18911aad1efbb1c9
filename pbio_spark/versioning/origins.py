"""Notes in a folder from which versions its columns were copied, and reads that note again.

A job that copies rows often stores them as *plain records*: a type that is made of the columns alone, without the
history of their source. Such a type does not say whether `load` is the fraction of version 1 or the percentage of
version 2, so a later write could add the one to the other.

Therefore each file of such a copy begins with a comment, its *origin*. It names the version of each column, and holds
the formats of their history. A later write to the folder reads it, and compares its own columns with it. Readers skip
comments, so an origin changes no ID, name or number.

Here the column `load` of the records called `record` was copied from a `node`:

>>> node = Format.of({"node": {"load": "float64"}})
>>> comment = CopyOrigin("record", {"load": node}).to_comment()
>>> comment_to_origin(comment).columns["load"] == node
True
>>> print(comment_to_origin(b"any other comment"))
None
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

import msgspec

from pbio_spark.base.stored_formats import ORIGIN
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import pack_formats, unpack_formats

PREFIX = b"pbio.origin "
"""The beginning of the comment; JSON follows."""


@dataclass(frozen=True, slots=True)
class CopyOrigin:
    """The versions from which the columns of a folder's plain records were copied.

    Attributes:
        name: The record name of the plain records.
        columns: A format of the version that each column was copied from. Columns of unknown origin are left out.
        history: The formats that share a history with those of `columns`.
    """

    name: str
    columns: Mapping[str, Format]
    history: tuple[Format, ...] = field(default=(), compare=False)

    def adding(self, other: CopyOrigin | None) -> CopyOrigin:
        """Return this origin with the new columns of a later copy. A column that both have keeps its first version."""
        if other is None or other.columns.keys() <= self.columns.keys():
            return self
        history = tuple(dict.fromkeys((*self.history, *other.history)))
        return CopyOrigin(self.name, {**other.columns, **self.columns}, history)

    def to_comment(self) -> bytes:
        """Return the comment that stores this origin at the beginning of a file."""
        columns_by_id: dict[str, list[str]] = {}
        for column, form in self.columns.items():
            columns_by_id.setdefault(form.id.hex(), []).append(column)
        history = pack_formats((*self.columns.values(), *self.history))
        fields = ORIGIN.marked({"name": self.name, "columns": columns_by_id, "history": history})
        return PREFIX + msgspec.json.encode(fields)


class _StoredOrigin(msgspec.Struct):
    """The JSON of a comment. `columns` lists the columns for each format ID, and `history` holds the packed formats."""

    name: str
    columns: dict[str, list[str]]
    history: str


def comment_to_origin(comment: bytes) -> CopyOrigin | None:
    """Return the origin that a file's comment stores, or None if it is another comment or a damaged one.

    Raises LaterVersionError if a later release has stored the origin in a form that this one does not know.
    """
    if not comment.startswith(PREFIX):
        return None
    try:
        fields = msgspec.json.decode(comment.removeprefix(PREFIX), type=dict[str, object])
        ORIGIN.version_of(fields)  # raises for a later form, which must not pass for a damaged one
        stored = msgspec.convert(fields, _StoredOrigin)
        formats_by_id = {form.id.hex(): form for form in unpack_formats(stored.history)}
        columns = {}
        for format_id, names in stored.columns.items():
            for column in names:
                columns[column] = formats_by_id[format_id]
    except ValueError, KeyError, TypeError:
        return None
    return CopyOrigin(stored.name, columns, tuple(formats_by_id.values()))

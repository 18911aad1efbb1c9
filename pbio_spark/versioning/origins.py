"""`CopyOrigin`: the versions from which the plain records of a folder were copied.

A copy is often stored as the plain type of its columns, which does not say whether `load` is a fraction or a
percentage. So each of its files begins with a comment that names the version of each column, and holds their history.
Readers skip comments, so that changes no ID, name or number. Only a later write reads it.

>>> form = Format.of({"node": {"load": "float64"}})
>>> origin = CopyOrigin("record", {"load": form})
>>> comment_to_origin(origin.to_comment()) == origin
True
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
    """
    Attributes:
        name: of the plain records.
        columns: for each of their columns whose version is known, a format of it.
        history: these formats, and their relatives.
    """

    name: str
    columns: Mapping[str, Format]
    history: tuple[Format, ...] = field(default=(), compare=False)

    def adding(self, other: CopyOrigin | None) -> CopyOrigin:
        """With the columns of a later copy that are new."""
        if other is None or other.columns.keys() <= self.columns.keys():
            return self
        history = tuple(dict.fromkeys((*self.history, *other.history)))
        return CopyOrigin(self.name, {**other.columns, **self.columns}, history)

    def to_comment(self) -> bytes:
        versions: dict[str, list[str]] = {}
        for column, form in self.columns.items():
            versions.setdefault(form.id.hex(), []).append(column)
        history = pack_formats((*self.columns.values(), *self.history))
        return PREFIX + msgspec.json.encode(ORIGIN.marked({"name": self.name, "columns": versions, "history": history}))


class _StoredOrigin(msgspec.Struct):
    name: str
    columns: dict[str, list[str]]
    history: str


def comment_to_origin(comment: bytes) -> CopyOrigin | None:
    """None for any other comment, and for a damaged one. Raises LaterVersionError."""
    if not comment.startswith(PREFIX):
        return None
    try:
        fields = msgspec.json.decode(comment.removeprefix(PREFIX), type=dict[str, object])
        ORIGIN.version_of(fields)
        stored = msgspec.convert(fields, _StoredOrigin)
        by_key = {form.id.hex(): form for form in unpack_formats(stored.history)}
        columns = {column: by_key[key] for key, names in stored.columns.items() for column in names}
    except (ValueError, KeyError, TypeError):
        return None
    return CopyOrigin(stored.name, columns, tuple(by_key.values()))

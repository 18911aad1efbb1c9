"""Turns the entries of the option `readerFormat` into the record types that a reader gets.

An entry is a name such as `trip@2`, an ID, a format, or a record type that was made of JSON, a class or a schema. The
first three also say which *version* the reader means; a record type alone leaves that open. A version has several
formats, which differ in their layout or in their nulls. The resulting type may get room for nulls in its lists and
maps, if the records that are read can have such.

A class called `Load` gives a type called `Load?`. The `?` lets it match records of another name, since a class need not
be called as the records are. Here the records that are read are called `node`, so the type gets that name:

>>> node = Format.of({"node": {"load": "float64"}})
>>> (wanted,) = find_reader_types([with_name(node.record, "Load?")], Catalogue([node]), [node])
>>> wanted.record.name, wanted.format
('node', None)
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ecode.types import Record
from morph.planning.null_room import InnerNulls, find_inner_nulls, with_null_decimals, with_stored_nulls
from morph.twins import without_nulls
from pbio_spark.formats import Format
from pbio_spark.formats.spellings import ANY_NAME, DEFAULT_NAME, SCHEMA_NAME, with_name
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.names.record_types import has_open_name, settle_name


class ReaderType(NamedTuple):
    """A record type that a reader wants.

    Attributes:
        format: a format of the version that the reader means; None if the reader gave only a type.
        is_exact: whether the reader named this very format, and not just its version.
        inner_nulls: the places inside lists and maps where a schema allows nulls, although `record` does not.
    """

    record: Record
    format: Format | None = None
    is_exact: bool = False
    inner_nulls: InnerNulls = InnerNulls()


def find_reader_types(
    entries: Iterable[Record | Format | ReaderType | str], catalogue: Catalogue, read: Sequence[Format]
) -> list[ReaderType]:
    """Return the type that each entry means for the records of the formats `read`. Raises what `find_format` raises."""
    stored = [form.record for form in read]
    found = (_find_type(entry, catalogue, read) for entry in entries)
    # A NaN that is read as a decimal becomes null, so lists and maps of decimals may need room for nulls.
    return [type_._replace(record=with_null_decimals(type_.record, stored)) for type_ in found]


def _find_type(entry: Record | Format | ReaderType | str, catalogue: Catalogue, read: Sequence[Format]) -> ReaderType:
    if isinstance(entry, ReaderType):
        return entry
    if isinstance(entry, Record) and entry.name == SCHEMA_NAME:
        # The type was made of an Arrow or Spark schema, and has a pointer wherever that allows nulls. Senders need not
        # have such pointers, so they are noted apart. A schema has no name, so the type gets the open one `record?`.
        plain = with_name(without_nulls(entry), DEFAULT_NAME + ANY_NAME)
        return ReaderType(settle_name(plain, catalogue.list_all(), read), inner_nulls=find_inner_nulls(entry))
    if isinstance(entry, Record):
        return ReaderType(settle_name(entry, catalogue.list_all(), read) if has_open_name(entry) else entry)
    form = entry if isinstance(entry, Format) else find_format(entry, catalogue, read)
    if isinstance(entry, Format) or entry.lower() == form.id.hex():
        return ReaderType(form.record, form, is_exact=True)
    # A version has formats with and without nulls in its lists, and the reader has not chosen between them.
    return ReaderType(with_stored_nulls(form.record, [other.record for other in read]), form)

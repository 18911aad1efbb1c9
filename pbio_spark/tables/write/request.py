"""Resolves the options of a write into a `WriteRequest`, from which `place_rows` decides the version.

All I/O of that decision is here. The format store is read only when a rule first asks for it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cached_property

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import format_to_encode_plan
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.tags import without_plain_tags
from pbio_spark.tables.options.options import Options, machine_of, name_of, nulls_of
from pbio_spark.tables.query.request import store_of
from pbio_spark.tables.write.write_format import find_exact_format, find_label
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import NO_VERSIONS, WriteMode, WriteTarget


def resolve_write(
    options: Options, schema: pa.Schema, target: WriteTarget, gaps: Mapping[str, pa.Array] = NOTHING
) -> WriteRequest:
    """Return the request for a write of some columns.

    If `writeFormat` names a file, this reads it. If it is an ID, this looks for it in the store and the target folder.

    Args:
        gaps: the values of the columns that may be floats only because pandas has no other type with nulls.

    Raises what `find_exact_format` raises.
    """
    label = find_label(options)
    is_exact = options.write_format is not None and label is None
    return WriteRequest(
        schema,
        target,
        check_encodable=format_to_encode_plan,
        label=label,
        exact=_resolve_exact(options, schema, target) if is_exact else None,
        steps=options.transforms,
        name=options.format_name[0] if options.format_name else None,
        name_error=_find_name_error(options),
        nulls=nulls_of(options),
        machine=machine_of(options),
        strict=options.strict,
        option_formats=options.format_bodies,
        store=None if options.format_store is None else _ListedStore(options),
        gaps=gaps,
    )


def _find_name_error(options: Options) -> PbioError | None:
    """Return the error about several names in `formatName`. Other errors of the write may come before it."""
    try:
        name_of(options)
    except PbioError as error:
        return error
    return None


def _resolve_exact(options: Options, schema: pa.Schema, target: WriteTarget) -> Format:
    """Find the format of a file, an ID or a type. The history in plain tags is asked only if nothing else has it."""
    deciding = without_plain_tags(schema)
    try:
        return _find_exact(options, deciding, target)
    except PbioError as error:
        if error.code != "PBIO_UNKNOWN_FORMAT" or deciding.equals(schema, check_metadata=True):
            raise
        return _find_exact(options, schema, target)


def _find_exact(options: Options, schema: pa.Schema, target: WriteTarget) -> Format:
    """Find the format of `writeFormat`, whose ID may also be one that the columns carry."""
    carried = KnownVersions.carried_by(schema)
    named = [carried.with_stored_ancestors(form) for form in carried.formats if form.id.hex() == options.write_format]
    options = replace(options, format_bodies=(*named, *options.format_bodies))
    held = target.described_versions if target.mode is WriteMode.APPEND else NO_VERSIONS
    return find_exact_format(options, target.path, held)


class _ListedStore:
    """A read-only view of the store of `formatStore`, which is opened and listed once, at the first question."""

    def __init__(self, options: Options) -> None:
        self._options = options

    @cached_property
    def _by_id(self) -> dict[bytes, Format]:
        return {form.id: form for form in store_of(self._options) or ()}

    def __iter__(self) -> Iterator[Format]:
        return iter(self._by_id.values())

    def get(self, format_id: bytes) -> Format | None:
        return self._by_id.get(format_id)

    def find(self, format_ids: Iterable[bytes]) -> list[Format]:
        return [self._by_id[format_id] for format_id in format_ids if format_id in self._by_id]

    def put(self, format: Format) -> None:  # noqa: A002
        raise TypeError("choosing a version stores no format")

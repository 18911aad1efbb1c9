"""The version to which each column of some channels is bound.

Each column shows the field of the earliest current type that has it. Say that `north` counts `load` in fractions, and
`south` has evolved to percentages. A read of both must say which it wants, unless a stream has bound the column before.
Once `north` has evolved too, the two types agree, and a new read gives percentages.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.units import NO_UNITS, Path, record_to_leaves, units_differ
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.base.refusal import refusal
from pbio_spark.channels import ChannelInfo, channel_format, describe_event
from pbio_spark.engine.reading.doubts.query import is_among, list_columns
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_to_units
from pbio_spark.formats.arrow.tags import list_tags, with_tags
from pbio_spark.formats.history import with_history
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.known import KnownVersions


class ColumnConflict(NamedTuple):
    """A field that has another meaning in a channel's type than in the version to which its column is bound."""

    path: Path
    bound: Format
    channel_type: Format


class ChannelColumns:
    """The columns of the types in which some channels are read.

    Attributes:
        types: the formats of these types.
        described: their histories; none if no channel has any.
    """

    def __init__(self, infos: Iterable[ChannelInfo], store: FormatStore, kept: Iterable[Format] = ()) -> None:
        """`kept` are further formats, to which a stream has bound columns before."""
        by_lineage = {(info.format, info.lineage): info for info in infos}
        types, described = dict[Format, None](), dict[Format, None]()
        for info in by_lineage.values():
            types[form := channel_format(info, store)] = None
            described |= dict.fromkeys(describe_event(info, form, store, lambda _: None, has_steps=False))
        self.types = tuple(types)
        self.described = tuple(described)
        self._kept = tuple(with_history(form, store.get) for form in kept)

    @cached_property
    def known(self) -> KnownVersions:
        return KnownVersions((*self.described, *self.types, *self._kept))

    def bind(self) -> dict[str, Format]:
        """For each outermost field, the earliest type that has it."""
        types = self.types
        if self.described and len(types) > 1:
            types = tuple(sorted(types, key=lambda form: self.known.history.age_of(self.known.locate(form))))
        bound: dict[str, Format] = {}
        for form in types:
            for field in form.record.fields:
                bound.setdefault(field.name, form)
        return bound

    def list_disputed(self, bound: Mapping[str, Format]) -> list[Path]:
        """The fields that mean something else in a channel's type than in the version of their column."""
        return list(dict.fromkeys(conflict.path for conflict in self.find_conflicts(bound)))

    def find_conflicts(self, bound: Mapping[str, Format]) -> Iterator[ColumnConflict]:
        """Each such field, once for each type that gives it another meaning."""
        for version in dict.fromkeys(bound.values()) if self.described or self._kept else ():
            paths = [path for path in record_to_leaves(version.record) if bound.get(path[0]) == version]
            family = self.known.history.find_family([self.known.locate(version)])
            for form in (form for form in self.types if self.known.locate(form) in family):
                for path in self.known.list_redefined(version, form, paths):
                    yield ColumnConflict(path, version, form)

    def tag(self, schema: pa.Schema) -> pa.Schema:
        """Inferred columns, each with the tag of its version."""
        bound = self.bind()
        formats = set(bound.values())
        histories = {form: self._with_relatives(form) for form in formats}
        has_steps = any(form.history for form in histories.values())
        tags = {name: histories[form] for name, form in bound.items()}
        return with_tags(schema, tags, has_steps=has_steps, is_plain=True)

    def _with_relatives(self, form: Format) -> Format:
        relatives = self.known.select_relatives([form]).formats if self.described else ()
        return replace(form, history=tuple(other for other in relatives if other != form))

    def bind_request(self, request: ReadRequest, bound: Mapping[str, Format]) -> ReadRequest:
        """A request in which each column has one meaning for all channels; the same one if their types agree.

        With code, each channel is read in its own type, so the query must not use a field in conflict: `check_code`.
        """
        schema = request.selection.schema
        if not any(path[0] in schema.names for path in self.list_disputed(bound)):
            return request
        if not _join_code(request):
            stated = {path[0] for path, _ in list_tags(schema)} if request.is_projection else set()
            schema = with_tags(schema, {name: form for name, form in bound.items() if name not in stated})
        elif request.is_stream or request.transform:
            return request
        else:
            schema = _find_needed(request)  # the unit of an unused column would reject the events of other types
        return replace(request, selection=replace(request.selection, schema=schema), is_projection=True)

    def check_code(self, request: ReadRequest, conflicts: Iterable[ColumnConflict]) -> None:
        """Raise PBIO_CANNOT_MERGE if a query with code uses a field in conflict, in the code or as a column."""
        if code := _join_code(request):
            columns = set(list_columns(_find_needed(request)))
            for path, version, _ in conflicts:
                is_column = path[0] in request.selection.schema.names
                may_be_read = request.transform is not None or is_among(path, columns)
                if is_mentioned(code, path[-1]) or (is_column and may_be_read):
                    raise self._refuse_code(path, version)

    def check_columns(self, request: ReadRequest, conflicts: Iterable[ColumnConflict]) -> None:
        """Raise PBIO_TWO_MEANINGS for a needed column in conflict whose meaning the reader's schema does not state."""
        schema = _find_needed(request)
        columns = set(list_columns(schema))
        for conflict in conflicts:
            if is_among(conflict.path, columns) and not (request.is_projection and _is_settled(conflict, schema)):
                column = ".".join(conflict.path)
                labels = self.known.label(conflict.bound), self.known.label(conflict.channel_type)
                reason = (
                    f"the column {column!r} has one meaning in the channels of {labels[0]} and another in those of "
                    f"{labels[1]}, and the read names neither"
                )
                hint = Remedy(
                    "for {}, give {readerFormat}={}; for {}, give {readerFormat}={}",
                    labels[0],
                    conflict.bound.id.hex(),
                    labels[1],
                    conflict.channel_type.id.hex(),
                )
                raise refusal("PBIO_TWO_MEANINGS", reason, hint, column, labels)

    def _refuse_code(self, path: Path, version: Format) -> PbioError:
        reason = (
            "the channels have types in which a field has different meanings, so filter and transform need one type"
        )
        hint = Remedies(
            Remedy("name it with {readerFormat}={}", self.known.name(version)),
            "select the rows with a predicate",
            by=", or ",
        )
        return PbioError("PBIO_CANNOT_MERGE", reason, field=path_to_text(path), hint=hint)


def _join_code(request: ReadRequest) -> str:
    return f"{request.filter or ''} {request.transform or ''}".strip()


def _find_needed(request: ReadRequest) -> pa.Schema:
    """The columns that a query selects or tests."""
    schema = request.selection.schema
    return schema if request.pushdown is None else request.pushdown.needed(schema)


def _is_settled(conflict: ColumnConflict, schema: pa.Schema) -> bool:
    """Whether a schema has a tag for the column, or a unit that tells the two meanings apart."""
    if any(path[0] == conflict.path[0] for path, _ in list_tags(schema)):
        return True
    first, second = (
        dict(NO_UNITS.stated_by(format_.record).wanted).get(conflict.path)
        for format_ in (conflict.bound, conflict.channel_type)
    )
    return units_differ(first, second) and conflict.path in dict(schema_to_units(schema).wanted)

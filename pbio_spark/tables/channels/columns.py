"""The version to which each column of some channels is bound.

Each column shows the field of the earliest current type that has it. Say that `north` counts `load` in fractions, and
`south` has evolved to percentages. A read of both gives fractions, so the events of `south` are converted. Once `north`
has evolved too, the two types agree, and the read gives percentages.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import cached_property

import pyarrow as pa

from morph.units import Path, record_to_leaves
from pbio_spark.channels import ChannelInfo, channel_format, describe_event
from pbio_spark.errors import PbioError, path_to_text
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import list_tags, with_tags
from pbio_spark.formats.history import with_history
from pbio_spark.formats.store import FormatStore
from pbio_spark.reading.names import is_mentioned
from pbio_spark.reading.request import ReadRequest
from pbio_spark.versioning.history import KnownVersions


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
        disputed: list[Path] = []
        for version in dict.fromkeys(bound.values()) if self.described or self._kept else ():
            paths = [path for path in record_to_leaves(version.record) if bound.get(path[0]) == version]
            family = self.known.history.find_family([self.known.locate(version)])
            for form in (form for form in self.types if self.known.locate(form) in family):
                disputed += self.known.list_redefined(version, form, paths)
        return list(dict.fromkeys(disputed))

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

        Raises PBIO_CANNOT_MERGE if the reader's code would see two meanings.
        """
        schema = request.selection.schema
        code = f"{request.filter or ''} {request.transform or ''}".strip()
        needed = [path for path in self.list_disputed(bound) if path[0] in schema.names or is_mentioned(code, path[-1])]
        if not needed:
            return request
        if code:
            raise self._refuse_code(needed[0], bound[needed[0][0]])
        stated = {path[0] for path, _ in list_tags(schema)} if request.is_projection else set()
        tagged = with_tags(schema, {name: form for name, form in bound.items() if name not in stated})
        return replace(request, selection=replace(request.selection, schema=tagged), is_projection=True)

    def _refuse_code(self, path: Path, version: Format) -> PbioError:
        reason = (
            "the channels have types in which a field has different meanings, so filter and transform need one type"
        )
        hint = f"name it with readerFormat={self.known.name(version)}, or select the rows with a predicate"
        return PbioError("PBIO_CANNOT_MERGE", reason, field=path_to_text(path), hint=hint)

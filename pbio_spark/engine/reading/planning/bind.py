"""The stage *bind*: a `ReadRequest` with names becomes a `BoundRequest` with record types and checked transforms."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

import pyarrow as pa

from ecode.support.remedies import Remedy
from ecode.support.suggest import did_you_mean
from ecode.types import Record
from morph import Policy
from morph.planning.reader import ReaderSpec
from morph.policy import PAPER
from morph.units import Path, record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.engine.reading.planning.entry_hints import find_entry_ends
from pbio_spark.engine.reading.planning.own_transforms import bind_transforms
from pbio_spark.engine.reading.planning.table_type import merge_formats
from pbio_spark.engine.reading.request import BoundRequest, ReadRequest, records_to_targets
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from pbio_spark.formats.arrow.defaults import with_column_defaults
from pbio_spark.formats.arrow.metadata import has_notes
from pbio_spark.formats.arrow.nesting import map_nested
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.spellings import OF_CLASS, with_name
from pbio_spark.versioning.catalogue import Catalogue, append_histories
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.names.reader_types import ReaderType, find_reader_types


def bind_request(
    request: ReadRequest,
    catalogue: Catalogue,
    formats: Sequence[Format],
    channel: Format | None,
    earlier: Sequence[Format] = (),
    kept: tuple[tuple[Path, str], ...] = (),
) -> BoundRequest | None:
    """What MaxMatch and the reader's programs need of a request; None if fields simply fill the columns.

    Programs without a reader type are written for the union of `formats`, whose records are read; in a stream a filter
    is written for the columns. The type of a `channel` stands in for a reader type. `InputSummary` has the others.

    Raises PBIO_NO_SCHEMA, PBIO_BAD_OPTION, and what `find_format`, `bind_transforms` and `merge_formats` raise.
    """
    columns = request.selection.data_schema if request.is_projection else None
    has_program = request.filter is not None or request.transform is not None
    wanted = _find_wanted(request, catalogue, formats, channel)
    _check_types_of_transform(request, wanted)
    targets = records_to_targets(type_.record for type_ in wanted)
    versions = {name: type_.format for (name, _), type_ in zip(targets, wanted, strict=True) if type_.format}
    types = [record for _, record in targets]
    if not (targets or has_program or channel is not None or _needs_routes(request, catalogue)):
        return None
    _check_weights(request, [*types, *(form.record for form in formats)])
    own = bind_transforms(request, catalogue, formats, types or _find_unwritten(request, formats))
    output = request.context.output if columns is None else _columns_to_type(columns, request)
    read = [form for form in formats if form not in earlier] if len(versions) < max(len(targets), 1) else []
    reader = ReaderSpec(
        types=targets,
        named=tuple((name, form.id.hex()) for name, form in versions.items()),
        chosen=tuple(type_.format.id.hex() for type_ in wanted if type_.format and type_.is_exact),
        columns=output if request.transform is None else None,
        read=tuple(form.id.hex() for form in read),
        earlier=tuple(form.id.hex() for form in earlier),
        kept=(*list_tags(columns or ()), *kept),
        channel=None if channel is None else channel.id.hex(),
        policy=_on_channel(request.policy, types, channel) if channel else _for_latest(request, catalogue, formats),
        has_threshold=request.has_threshold,
        pins=request.pins,
    )
    bound = BoundRequest(
        reader,
        transforms=own.transforms,
        unused_changes=own.unused,
        step_doubts=own.doubts,
        filter=request.filter,
        transform=request.transform,
        context=replace(request.context, output=output),
        on_reject=request.on_reject,
        described=(*own.formats, *_list_described(types, versions.values(), catalogue)),
        read=(*earlier, *read),
        table=_find_table_type(request) if columns is None and not targets else None,
        has_class_defaults=_has_class_defaults(request),
        ends=find_entry_ends(request.wording, (*earlier, *formats)),
    )
    if not has_program or targets or not formats or request.is_stream:
        return bound
    return _with_input_type(bound, formats, catalogue)


def _needs_routes(request: ReadRequest, catalogue: Catalogue) -> bool:
    """Whether steps, a stored schema or the notes of the columns decide how fields fill the columns."""
    is_noted = request.is_projection and has_notes(request.selection.data_schema)
    return bool(request.transforms or request.pins) or is_noted or any(map(carries_transforms, catalogue.formats))


def _list_described(types: Sequence[Record], named: Iterable[Format], catalogue: Catalogue) -> list[Format]:
    """List the formats that the routes to a reader's types may need, beside those of the input."""
    return [*catalogue.list_stored_carriers(types), *dict.fromkeys(append_histories(named))]


def _with_input_type(bound: BoundRequest, formats: Sequence[Format], catalogue: Catalogue) -> BoundRequest:
    """Let programs see the fields of all formats that they mention."""
    is_needed = partial(is_mentioned, f"{bound.filter} {bound.transform}")
    return replace(bound, input_type=merge_formats(bound, formats, catalogue, is_needed))


def _has_class_defaults(request: ReadRequest) -> bool:
    records = (type_ for type_ in request.reader_types if isinstance(type_, Record))
    return request.has_class_defaults or any(record.name.endswith(OF_CLASS) for record in records)


def bind_reader_types(request: ReadRequest, catalogue: Catalogue, formats: Sequence[Format]) -> list[ReaderType]:
    """The reader's own transforms order what stored ones leave unordered. Raises what `bind_request` raises."""
    if not request.transforms:
        return find_reader_types(request.reader_types, catalogue, formats)
    found = [_find_without_own_steps(type_, catalogue, formats) for type_ in request.reader_types]
    if None not in found:
        return list(filter(None, found))
    own = bind_transforms(request, catalogue, formats, [type_.record for type_ in found if type_])
    linked = catalogue.with_formats((*catalogue.formats, *own.formats), own.transforms)
    pairs = zip(found, request.reader_types, strict=True)
    return [known or find_reader_types([type_], linked, formats)[0] for known, type_ in pairs]


def _find_without_own_steps(
    type_: Record | Format | ReaderType | str, catalogue: Catalogue, formats: Sequence[Format]
) -> ReaderType | None:
    """Return None for an end of the history, and for a number that no stored steps fix."""
    try:
        return None if is_end(type_) else find_reader_types([type_], catalogue, formats)[0]
    except PbioError as error:
        if error.code != "PBIO_UNSTABLE_NUMBER":
            raise
        return None


def _find_wanted(
    request: ReadRequest, catalogue: Catalogue, formats: Sequence[Format], channel: Format | None
) -> list[ReaderType]:
    if channel is None or request.pins:
        return bind_reader_types(request, catalogue, formats)
    wanted = find_reader_types(request.reader_types, catalogue, formats)
    if not wanted and (not request.is_projection or request.filter is not None or request.transform is not None):
        return [ReaderType(channel.record, channel, is_exact=True)]
    return wanted


def _columns_to_type(columns: pa.Schema, request: ReadRequest) -> Record:
    """A program can fill a structure in place, but cannot make a pointer to one."""
    record = arrow_to_record(columns if request.transform is None else _in_place(columns), "columns")
    return with_column_defaults(record, columns)


def _find_unwritten(request: ReadRequest, formats: Sequence[Format]) -> list[Record]:
    """The columns as a type, if changes that name no types speak of one that no record has yet."""
    table = (
        _find_table_type(request)
        if request.transforms and request.is_projection and request.transform is None and not request.pins
        else None
    )
    if table is None or not formats:
        return []
    lacking = set(record_to_fields(table)).difference(*(record_to_fields(form.record) for form in formats))
    entries = " ".join(f"{text.changes} {text.upgrade}" for text in request.transforms if not text.target)
    return [with_name(table, formats[0].name)] * any(is_mentioned(entries, path[-1]) for path in lacking)


def _find_table_type(request: ReadRequest) -> Record | None:
    with suppress(PbioError):  # not all columns can be written as records
        return arrow_to_record(request.selection.data_schema, "columns") if request.selection.data_schema else None
    return None


def _for_latest(request: ReadRequest, catalogue: Catalogue, formats: Sequence[Format]) -> Policy:
    """Where `latest` has ordered unlinked types by extension, they are relatives: the default threshold spares them."""
    policy = request.policy
    is_default = not request.has_threshold and policy.mismatch_threshold == PAPER.mismatch_threshold
    if (
        not (is_default and len(formats) > 1 and list(map(is_end, request.reader_types)) == [True])
        or request.transforms
    ):
        return policy
    history = catalogue.all_versions().adding(*formats).history
    first, *others = (history.version_of(form.id.hex()) for form in formats)
    return policy if {*others} <= {*history.find_family([first])} else replace(policy, mismatch_threshold=1.0)


def _on_channel(policy: Policy, types: Sequence[Record], channel: Format) -> Policy:
    """On a channel names do not matter, and every event that it took reaches its own type."""
    return replace(policy, same_name=False, unwritten_is_missing=list(types) not in ([], [channel.record]))


def _check_types_of_transform(request: ReadRequest, wanted: Sequence[ReaderType]) -> None:
    """Check that a transform has a known source and target type."""
    if request.transform is None or request.context.output is not None:
        return
    if not request.is_projection:
        raise PbioError(
            "PBIO_NO_SCHEMA",
            "the option transform makes columns, but no schema names them",
            hint=Remedy("name them with {schema}"),
        )
    if request.is_stream and not wanted:
        raise PbioError(
            "PBIO_BAD_OPTION",
            "a stream's transform needs a fixed input type, since later versions are not known yet",
            hint=Remedy("name the type of its `input` with {readerFormat}"),
        )


def _check_weights(request: ReadRequest, types: Sequence[Record]) -> None:
    """Raise PBIO_BAD_OPTION for the weight of an unknown field."""
    names = list(dict.fromkeys(field.name for record in types for field in record.fields))
    for path, _ in request.policy.field_weights if types and not request.is_stream else ():
        if path not in names and path.partition(".")[0] not in names:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"option 'fieldWeights' names a field {path!r}, which no type has",
                hint=did_you_mean(path, names),
            )


def _in_place(schema: pa.Schema) -> pa.Schema:
    """The columns, with all structures not null."""

    def require_structure(field: pa.Field) -> pa.Field:
        return field.with_nullable(field.nullable and not pa.types.is_struct(field.type))

    return pa.schema(map_nested(column, require_structure) for column in schema)

"""A `ReadRequest` with names -> a `BoundRequest` with record types and checked transforms. The planner calls it."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

import pyarrow as pa

from ecode.suggest import did_you_mean
from ecode.types import Record
from morph import MorphError, Policy, Transform, compile_transform
from morph.evolution.complete import complete_transform
from morph.transforms import record_to_meaning
from morph.units import Path
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from pbio_spark.formats.arrow.claims import list_claims
from pbio_spark.formats.arrow.metadata import has_notes
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.reading.catalogue import Catalogue, ReaderType, record_to_known
from pbio_spark.reading.names import is_mentioned
from pbio_spark.reading.request import BoundRequest, ReadRequest, records_to_targets
from pbio_spark.reading.resolve import merge_formats

log = logging.getLogger("pbio_spark.source")


def bind_request(
    request: ReadRequest,
    catalogue: Catalogue,
    formats: Sequence[Format],
    channel: Format | None,
    earlier: Sequence[Format] = (),
    kept: tuple[tuple[Path, str], ...] = (),
) -> BoundRequest | None:
    """What MaxMatch and the reader's programs need of a request; None if fields simply fill the columns.

    Args:
        formats: those whose records are read. Programs without a reader type are written for their union; in a stream
            a filter is written for the columns, and a transform needs a reader type.
        channel: the type of the channel that the records come from. It is the wanted type if the request gives none,
            and programs are written for it.
        earlier, kept: the formats that a stream has read, and the versions that its columns have meant.

    Raises PBIO_NO_SCHEMA, PBIO_BAD_OPTION, and what `Catalogue.find`, `_bind_transforms` and `merge_formats` raise.
    """
    columns = request.selection.data_schema if request.is_projection else None
    has_program = request.filter is not None or request.transform is not None
    wanted = _find_wanted(request, catalogue, formats, channel)
    if request.transform is not None and request.context.output is None:
        _check_types_of_transform(columns, bool(wanted) or not request.is_stream)
    targets = records_to_targets(type_.record for type_ in wanted)
    versions = {name: type_.format for (name, _), type_ in zip(targets, wanted, strict=True) if type_.format}
    types = [record for _, record in targets]
    carries = channel is not None or any(map(carries_transforms, catalogue.formats))
    is_noted = columns is not None and has_notes(columns)
    if not (targets or has_program or request.transforms or carries or is_noted):
        return None
    if not request.is_stream:
        _check_weights(request.policy, [*types, *(form.record for form in formats)])
    transforms, named = _bind_transforms(request, catalogue, formats, types) if request.transforms else ((), ())
    bound = BoundRequest(
        targets=targets,
        columns=request.context.output if columns is None else _columns_to_type(columns, request),
        policy=request.policy if channel is None else _on_channel(request.policy, types, channel),
        transforms=transforms,
        filter=request.filter,
        transform=request.transform,
        context=request.context,
        on_reject=request.on_reject,
        has_threshold=request.has_threshold,
        described=(*named, *catalogue.find_stored(types), *Catalogue(versions.values()).formats),
        table=_find_table_type(request) if columns is None and not targets else None,
        named=tuple((name, form.id.hex()) for name, form in versions.items()),
        chosen=tuple(type_.format.id.hex() for type_ in wanted if type_.format and type_.is_exact),
        read=tuple(form for form in formats if form not in earlier) if len(versions) < max(len(targets), 1) else (),
        earlier=tuple(earlier),
        kept=(*list_claims(columns or ()), *kept),
        channel=channel,
    )
    if not has_program or targets or not formats or request.is_stream:
        return bound
    is_needed = partial(is_mentioned, f"{request.filter} {request.transform}")
    return replace(bound, input_type=merge_formats(bound, formats, catalogue.formats, catalogue.store, is_needed))


def _find_wanted(
    request: ReadRequest, catalogue: Catalogue, formats: Sequence[Format], channel: Format | None
) -> list[ReaderType]:
    wanted = catalogue.find_types(request.reader_types, formats)
    if channel is None:
        return wanted
    own = ReaderType(channel.record, channel, is_exact=True)
    if not wanted and (not request.is_projection or request.filter is not None or request.transform is not None):
        return [own]
    return [own if type_ == ReaderType(channel.record) else type_ for type_ in wanted]


def _columns_to_type(columns: pa.Schema, request: ReadRequest) -> Record:
    """A program can fill a structure in place, but cannot make a pointer to one."""
    return arrow_to_record(columns if request.transform is None else _in_place(columns), "columns")


def _find_table_type(request: ReadRequest) -> Record | None:
    with suppress(PbioError):  # not all columns can be written as records
        return arrow_to_record(request.selection.data_schema, "columns") if request.selection.data_schema else None
    return None


def _on_channel(policy: Policy, types: Sequence[Record], channel: Format) -> Policy:
    """On a channel names do not matter, and every event that it took reaches its own type."""
    return replace(policy, same_name=False, unwritten_is_missing=list(types) not in ([], [channel.record]))


def _check_types_of_transform(columns: pa.Schema | None, has_input_type: bool) -> None:
    """Check that a transform has a known source and target type."""
    if columns is None:
        raise PbioError(
            "PBIO_NO_SCHEMA",
            "the option transform makes columns, but no schema names them",
            hint="name them with .schema(...)",
        )
    if not has_input_type:
        raise PbioError(
            "PBIO_BAD_OPTION",
            "a stream's transform needs a fixed input type, since later versions are not known yet",
            hint="name the type of its `input` with readerFormat",
        )


def _check_weights(policy: Policy, types: Sequence[Record]) -> None:
    """Raise PBIO_BAD_OPTION for the weight of an unknown field."""
    names = list(dict.fromkeys(field.name for record in types for field in record.fields))
    for path, _ in policy.field_weights if types else ():
        if path not in names and path.partition(".")[0] not in names:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"option 'fieldWeights' names a field {path!r}, which no type has",
                hint=did_you_mean(path, names),
            )


def _in_place(schema: pa.Schema) -> pa.Schema:
    """The columns, with all structures not null."""

    def field(of: pa.Field) -> pa.Field:
        return of.with_type(type_(of.type)).with_nullable(of.nullable and not pa.types.is_struct(of.type))

    def type_(of: pa.DataType) -> pa.DataType:
        if pa.types.is_struct(of):
            return pa.struct([field(part) for part in of])
        if pa.types.is_map(of):
            return pa.map_(field(of.key_field), field(of.item_field))
        return pa.list_(field(of.value_field)) if pa.types.is_list(of) else of

    return pa.schema([field(column) for column in schema])


def _bind_transforms(
    request: ReadRequest, catalogue: Catalogue, formats: Sequence[Format], targets: Sequence[Record]
) -> tuple[tuple[Transform, ...], tuple[Format, ...]]:
    """The reader's own transforms, and formats of the record types that they name.

    In a stream, a transform is left out until records of its source type have appeared.

    Raises PBIO_UNKNOWN_FORMAT, PBIO_BAD_TYPE; PBIO_BAD_PROGRAM for a transform that does not compile, keeps state, or
    leads from a record type to itself; PBIO_BAD_OPTION for two between the same types, or one without a source.
    """
    known = catalogue.with_stored()
    wanted = [record_to_known(record, known) for record in targets]
    transforms: dict[tuple[Record, Record], Transform] = {}
    named: list[Format] = []
    for text in request.transforms:
        source, to = text.source, text.target
        if not source:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"a transform of the option 'transforms', to {to!r}, lacks its `from`",
                hint='give a JSON list, not a folder, with the type that each reads: [{"from": ..., '
                '"to": ..., "changes": ...}], or with "ecode" for a program',
            )
        try:
            if request.is_stream:
                catalogue.check_lasting(source)
                catalogue.check_lasting(to, [record.name for record in targets])
                is_wanted = source.lstrip().startswith("{") and catalogue.find(source, formats) in wanted
                if not is_wanted and not catalogue.has(source, formats):  # old records may need its inverse
                    log.info("the transform from %r to %r waits for records of its type", source, to)
                    continue
            sources = catalogue.find_alike(source, formats)
            own = [form for form in wanted if form.name == to]  # the reader's own name takes precedence
            old = own[0] if len(own) == 1 else catalogue.find(to, formats, wanted)
        except PbioError as error:
            raise PbioError(
                error.code, error.reason, field=f"transforms, from {source!r} to {to!r}", hint=error.hint or ""
            ) from None
        for new in sources:
            transform = _make_transform(text, new, old)
            ends = record_to_meaning(new.record), record_to_meaning(old.record)
            if transforms.setdefault(ends, transform).ecode != transform.ecode:
                raise PbioError(
                    "PBIO_BAD_OPTION",
                    f"option 'transforms' has two programs from {source!r} to {to!r}",
                    hint="leave one of them out",
                )
        named += [*sources, old]
    return tuple(transforms.values()), tuple(dict.fromkeys(named))


def _make_transform(text: TransformText, new: Format, old: Format) -> Transform:
    """A user's transform as a complete program. Raises PBIO_BAD_PROGRAM if it is wrong or useless."""
    what = f"from {text.source!r} to {text.target!r}"
    if record_to_meaning(new.record) == record_to_meaning(old.record):
        raise PbioError(
            "PBIO_BAD_PROGRAM",
            f"the transform {what} leads from a record type to itself: no record ever needs it",
            hint="`from` is the type that records have, `to` the one that they become; name versions as "
            f"{new.name}@1, or types as JSON",
        )
    try:
        ecode, upgrade = complete_transform(old.record, new.record, text.changes, text.ecode, text.upgrade)
        program = compile_transform(ecode, new.record, old.record, is_own=True)
    except MorphError as error:
        reason = error.reason.removeprefix("the transform ")
        reason = f"is wrong: {reason}" if reason == error.reason else reason
        raise PbioError("PBIO_BAD_PROGRAM", f"the transform {what} {reason}", hint=error.hint) from error
    if program.statics:
        raise PbioError(
            "PBIO_BAD_PROGRAM",
            f"the transform {what} keeps state ({', '.join(program.statics)}), but the records of a read have no order",
            hint="keep state in Spark",
        )
    return Transform(new.id.hex(), old.id.hex(), ecode, is_own=True, upgrade=upgrade)

"""A stream keeps the meaning of its columns when it restarts after the type of a channel has evolved."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import cache
from typing import Annotated, Any, TypeAlias

import msgspec
import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.units import Units, record_to_leaves
from pbio_spark.base.checkpoint_hints import OF_ANOTHER_QUERY, RENEW_TOGETHER
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.base.stored_formats import CHANNEL_OFFSET, reading_offset
from pbio_spark.channels import ChannelInfo, ChannelSpace, describe_event, find_redefined, stored_format
from pbio_spark.channels.table.columns import ChannelColumns
from pbio_spark.channels.table.log import ChannelLog
from pbio_spark.engine.pushdown.pruning import leaves
from pbio_spark.engine.reading.names import warn_of_dropped
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.stored_schema.tracker import InputTypes
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.columns.restart import StreamMeanings, check_unchanged, json_to_paths
from pbio_spark.versioning.implied import link_aliases
from pbio_spark.versioning.known import KnownVersions

_PathAndValue: TypeAlias = Annotated[list[str], msgspec.Meta(min_length=1)]


class KeptTypes(msgspec.Struct, rename="camel", omit_defaults=True):
    """The keys of an offset that say what its columns mean. Formats are given by their IDs.

    Attributes:
        channel_types: the type in which each channel is read. Offsets of release 1.0.0 and earlier have none.
        reader_formats: what the names in `readerFormat` meant at the first start.
        has_own_type: whether `readerFormat` is a record type, whose version the offset does not know.
        units: the path of each column that has a unit, and then that unit.
        union_versions: the columns of several channels, by the format that they are bound to.
        column_versions: the path of each column of a stored schema, and then a format of its version.
        code_type: the version of its channel that the code of `modulator` sees. Release 1.8.0 did not store it.
    """

    channel_types: dict[str, str] | None = None
    reader_formats: dict[str, str] = msgspec.field(default_factory=dict)
    has_own_type: bool = False
    units: list[_PathAndValue] = msgspec.field(default_factory=list)
    union_versions: dict[str, list[str]] = msgspec.field(default_factory=dict)
    column_versions: list[_PathAndValue] | None = None
    code_type: str | None = None

    @staticmethod
    def of(offset: object) -> KeptTypes:
        """Raises PBIO_BAD_OFFSET."""
        with _reading(offset):
            return msgspec.convert(offset, KeptTypes)

    def as_read(self, info: ChannelInfo) -> ChannelInfo:
        """A channel in the type in which the stream reads it."""
        return info.as_of((self.channel_types or {}).get(str(info.id)))

    def find_code_type(self) -> str | None:
        """The version that the code of `modulator` has seen. The channel of a filter has had that version too."""
        return self.code_type or next(iter((self.channel_types or {}).values()), None)

    def to_meanings(self, store: FormatStore, known: Iterable[Format] = ()) -> StreamMeanings:
        """Raises PBIO_UNKNOWN_FORMAT."""
        by_key = {form.id.hex(): form for form in known}

        def find(key: str) -> Format:
            return by_key.get(key) or stored_format(key, store)

        units = Units(json_to_paths(self.units))
        if self.column_versions:
            return StreamMeanings({path: find(key) for path, key in json_to_paths(self.column_versions)}, units)
        types = self.reader_formats or self.channel_types or {}
        bound = {name: find(key) for key, names in self.union_versions.items() for name in names}
        return StreamMeanings.of(map(find, types.values()), bound, units)


def _reading(offset: object) -> AbstractContextManager[None]:
    return reading_offset(offset, CHANNEL_OFFSET, "is not an offset of channels", OF_ANOTHER_QUERY)


def without_types(offset: Mapping[str, Any]) -> dict[str, Any]:
    """The keys of an offset whose change makes a batch."""
    of_types = set(KeptTypes.__struct_encode_fields__) - {"readerFormats"}
    return {key: value for key, value in offset.items() if key not in of_types}


def keep_types(log: ChannelLog, types: KeptTypes, *, is_projection: bool) -> bool:
    """Return each channel of a log to the type that an offset has, if a field has got another meaning since.

    Returns whether any has. Raises PBIO_CANNOT_MERGE if the columns were inferred from the later type.
    """
    has_returned = False
    for info in list(log.infos.values()):
        kept = types.as_read(info)
        if paths := find_redefined(info, kept.format, log.space.formats):
            if not is_projection:
                reason = (
                    f"the type of the channel {info.name!r} has evolved since this stream last ran, and gives a column "
                    "another unit or meaning"
                )
                raise _refuse_restart(reason, paths[0], kept.format)
            log.infos[info.id] = kept
            has_returned = True
    return has_returned


def check_filtered(log: ChannelLog, inferred: Mapping[int, str]) -> None:
    """Raise PBIO_CANNOT_MERGE if columns were inferred with another meaning than a filter at the sources delivers.

    Args:
        inferred: by the ID of a channel, the format from which the columns were inferred.
    """
    if log.eager is None or log.eager.info.format != log.eager.code_type:
        return
    kept_id, parent = log.eager.code_type, log.space.history.snapshot().channels[log.eager.parent_id]
    if paths := find_redefined(parent.as_of(inferred.get(parent.id)), kept_id, log.space.formats):
        reason = f"the code of this stream keeps a version of {parent.name!r} in which a column has another meaning"
        raise _refuse_restart(reason, paths[0], kept_id)


def bound_to_json(bound: Mapping[str, Format]) -> dict[str, list[str]]:
    columns: dict[str, list[str]] = {}
    for name, form in sorted(bound.items()):
        columns.setdefault(form.id.hex(), []).append(name)
    return columns


def keep_bound(log: ChannelLog, types: KeptTypes, *, is_projection: bool) -> dict[str, Format]:
    """The versions to which an offset binds the columns of several channels.

    Raises PBIO_BAD_OFFSET; PBIO_CANNOT_MERGE if the columns were inferred with another meaning.
    """
    with _reading(msgspec.to_builtins(types)):
        kept = {
            name: stored_format(key, log.space.formats) for key, names in types.union_versions.items() for name in names
        }
    if kept and not is_projection:
        columns = ChannelColumns(log.infos.values(), log.space.formats, set(kept.values()))
        inferred = StreamMeanings.of(bound=columns.bind())
        for change in StreamMeanings.of(bound=kept).compare(inferred, columns.known.formats):
            reason = "the channels of this stream now give a column another unit or meaning than when it last ran"
            raise _refuse_restart(reason, change.path[0], change.old.id.hex())
    return kept


def _refuse_restart(reason: str, column: str, kept_id: str) -> PbioError:
    hint = Remedies(
        Remedy("keep the meaning with {readerFormat}={} or by giving the columns with {schema}", kept_id),
        f"to change it, {RENEW_TOGETHER}",
        by="; or, ",
    )
    return PbioError("PBIO_CANNOT_MERGE", reason, field=column, hint=hint)


def check_inferred(kept: Format, inferred: Format, catalogue: Catalogue) -> None:
    """Raise PBIO_TAG_CONFLICT if the columns were inferred from a version with another meaning than the stream keeps.

    Spark infers them without the checkpoint, so `latest` may have moved. Their tags would then belie their values.
    """
    if inferred == kept:
        return
    formats = catalogue.list_all()
    for change in StreamMeanings.of([kept]).compare(StreamMeanings.of([inferred]), link_aliases(formats)):
        column = ".".join(change.path)
        before, now = change.labels
        reason = f"the column {column!r} has the meaning of {before} in this stream, but readerFormat now names {now}"
        hint = Remedy("give {readerFormat}={}", KnownVersions.across_sources(formats).name(kept))
        raise refusal("PBIO_TAG_CONFLICT", reason, hint, column, change.labels)


def check_restart(
    log: ChannelLog, before: KeptTypes, after: KeptTypes, columns: pa.Schema, known: Sequence[Format]
) -> None:
    """Raise PBIO_MEANING_CHANGED if a run gives a column another unit or scale than it has at an offset."""

    def read(types: KeptTypes) -> StreamMeanings:
        units_alone = StreamMeanings({}, Units(json_to_paths(types.units)))
        try:
            return units_alone if types.has_own_type else types.to_meanings(log.space.formats, known)
        except PbioError as error:
            if error.code != "PBIO_UNKNOWN_FORMAT":
                raise
            return units_alone  # an earlier `readerFormat` is from a store that the query no longer names

    old, new = read(before), read(after)
    if old != new:
        formats = link_aliases(Catalogue(known, log.space.formats).list_all())
        check_unchanged(old, new, leaves(columns), formats)


def report_dropped(log: ChannelLog, types: KeptTypes) -> None:
    """For inferred columns: warn of those at an offset that the types of today lack."""
    formats = (stored_format(info.format, log.space.formats) for info in log.infos.values())
    fields = {path for form in formats for path in record_to_leaves(form.record)}
    warn_of_dropped([path for path in types.to_meanings(log.space.formats).versions if path not in fields])


def find_input_types(space: ChannelSpace, events: Iterable[tuple[ChannelInfo, str]], options: Options) -> InputTypes:
    """The formats of some IDs, with the histories of their channels."""
    now, has_steps = cache(space.history.snapshot), bool(options.transforms)
    formats, described = dict[Format, None](), dict[Format, None]()
    for info, key in events:
        formats[form := stored_format(key, space.formats)] = None
        history = describe_event(info, form, space.formats, lambda id_: now().channels.get(id_), has_steps=has_steps)
        described |= dict.fromkeys(history)
    return InputTypes(tuple(formats), tuple(described))

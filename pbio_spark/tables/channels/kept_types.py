"""A stream keeps the meaning of its columns when it restarts after the type of a channel has evolved."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

import msgspec
import pyarrow as pa

from morph.units import Path, Units, record_to_leaves
from pbio_spark.channels import ChannelInfo, ChannelSpace, LogOffset, describe_event, find_redefined, stored_format
from pbio_spark.doubts import Doubt
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.options.options import Options
from pbio_spark.pushdown.pruning import leaves
from pbio_spark.reading.catalogue import Catalogue
from pbio_spark.reading.names import warn_of_dropped
from pbio_spark.tables.channels.columns import ChannelColumns
from pbio_spark.tables.channels.log import ChannelLog
from pbio_spark.tables.query.restart import StreamMeanings, find_changes, json_to_paths
from pbio_spark.tables.stored_schema.tracker import InputTypes
from pbio_spark.versioning.history import KnownVersions
from pbio_spark.versioning.implied import link_aliases
from pbio_spark.versions import CHANNEL_OFFSET, reading_offset

TYPES = "channelTypes"
"""The key, in an offset, of the type in which each channel is read. Offsets of release 1.0.0 and earlier lack it."""

READER_FORMATS = "readerFormats"
"""The key of what the names in `readerFormat` meant at the first start."""

REFERENCES = "columnVersions"
"""The key of the columns of a stored schema, each with the ID of a format of its version."""

UNION = "unionVersions"
"""The key of the versions to which the columns of several channels are bound: for each format's ID, its columns."""

UNITS = "units"
"""The key of the columns that have a unit, each with that unit."""

OWN_TYPE = "hasOwnType"
"""The key that is present if `readerFormat` is a record type, whose version the offset does not know."""


def types_to_json(log: ChannelLog, offset: LogOffset) -> dict[str, Any]:
    """What a stored offset says of the types of its channels."""
    channels = sorted(log.infos.keys() & (offset.channels or ()))
    return {TYPES: {str(channel): log.infos[channel].format for channel in channels}}


def keep_types(log: ChannelLog, stored: object, *, is_projection: bool) -> bool:
    """Return each channel of a log to the type that an offset has, if a field has got another meaning since.

    Returns whether any has. Raises PBIO_CANNOT_MERGE if the columns were inferred from the later type.
    """
    has_returned = False
    types = stored.get(TYPES) if isinstance(stored, Mapping) else None  # it may be of another source
    if not isinstance(types, Mapping):
        return has_returned
    for info in list(log.infos.values()):
        kept = info.as_of(types.get(str(info.id)))
        if paths := find_redefined(info, kept.format, log.space.formats):
            if not is_projection:
                raise PbioError(
                    "PBIO_CANNOT_MERGE",
                    f"the type of the channel {info.name!r} has evolved since this stream last ran, and gives a column "
                    "another unit or meaning",
                    field=paths[0],
                    hint=f"keep the meaning with readerFormat={kept.format} or by giving the columns with "
                    f".schema(...); or change to the new one with readerFormat={info.format}",
                )
            log.infos[info.id] = kept
            has_returned = True
    return has_returned


def bound_to_json(bound: Mapping[str, Format]) -> dict[str, list[str]]:
    columns: dict[str, list[str]] = {}
    for name, form in sorted(bound.items()):
        columns.setdefault(form.id.hex(), []).append(name)
    return columns


def keep_bound(log: ChannelLog, offset: Mapping[str, Any], *, is_projection: bool) -> dict[str, Format]:
    """The versions to which an offset binds the columns of several channels.

    Raises PBIO_BAD_OFFSET; PBIO_CANNOT_MERGE if the columns were inferred with another meaning.
    """
    if not isinstance(offset, Mapping) or UNION not in offset:  # it may be of another source
        return {}
    with reading_offset(offset, CHANNEL_OFFSET, "is not an offset of channels", "start with a new checkpoint"):
        stored = msgspec.convert(offset[UNION], dict[str, list[str]])
        kept = {name: stored_format(key, log.space.formats) for key, names in stored.items() for name in names}
    columns = ChannelColumns(log.infos.values(), log.space.formats, set(kept.values()))
    for name, inferred in () if is_projection else columns.bind().items():
        paths = [path for path in record_to_leaves(inferred.record) if path[0] == name]
        if kept.get(name, inferred) != inferred and columns.known.list_redefined(kept[name], inferred, paths):
            raise PbioError(
                "PBIO_CANNOT_MERGE",
                "the channels of this stream now give a column another unit or meaning than when it last ran",
                field=name,
                hint=f"keep the meaning with readerFormat={kept[name].id.hex()} or by giving the columns with "
                f".schema(...); or change to the new one with readerFormat={inferred.id.hex()}",
            )
    return kept


def find_outdated_tag(kept: Format, inferred: Format, catalogue: Catalogue) -> Doubt | None:
    """Spark infers columns without the checkpoint, so their tags may name a later version than the stream keeps."""
    if inferred == kept:
        return None
    known = KnownVersions(link_aliases(catalogue.with_stored()))
    paths = known.list_redefined(kept, inferred, record_to_leaves(kept.record))
    if not paths:
        return None
    column, versions = ".".join(paths[0]), (known.label(kept), known.label(inferred))
    reason = (
        f"the column {column!r} keeps the meaning of {versions[0]} in this stream, but its metadata names "
        f"{versions[1]}, which a write may believe"
    )
    return Doubt("PBIO_TAG_CONFLICT", reason, f"give readerFormat={known.name(kept)}", column, versions)


def find_meanings(log: ChannelLog, offset: Mapping[str, Any], known: Iterable[Format] = ()) -> dict[Path, Format]:
    """For each column at an offset, a format of its version. Raises PBIO_BAD_OFFSET, PBIO_UNKNOWN_FORMAT."""
    with reading_offset(offset, CHANNEL_OFFSET, "is not an offset of channels", "start with a new checkpoint"):
        stored = msgspec.convert(offset, dict[str, Any])
        types = msgspec.convert(stored.get(READER_FORMATS) or stored.get(TYPES, {}), dict[str, str])
        keys = dict(json_to_paths(stored.get(REFERENCES, [])))
        bound = msgspec.convert(stored.get(UNION, {}), dict[str, list[str]])
    by_key = {form.id.hex(): form for form in known}

    def find(key: str) -> Format:
        return by_key.get(key) or stored_format(key, log.space.formats)

    if keys:
        return {path: find(key) for path, key in keys.items()}
    meanings = {path: form for form in map(find, reversed(types.values())) for path in record_to_leaves(form.record)}
    for form, names in ((find(key), set(names)) for key, names in bound.items()):
        meanings |= {path: form for path in record_to_leaves(form.record) if path[0] in names}
    return meanings


def find_units(offset: Mapping[str, Any]) -> Units:
    """The units of the columns at an offset. Raises PBIO_BAD_OFFSET."""
    with reading_offset(offset, CHANNEL_OFFSET, "is not an offset of channels", "start with a new checkpoint"):
        return Units(json_to_paths(msgspec.convert(offset, dict[str, Any]).get(UNITS, [])))


def find_restart_doubts(
    log: ChannelLog, before: Mapping[str, Any], after: Mapping[str, Any], columns: pa.Schema, known: Sequence[Format]
) -> Iterator[Doubt]:
    """The columns to which a run gives another unit or scale than they have at an offset. Raises PBIO_BAD_OFFSET."""

    def read(offset: Mapping[str, Any]) -> StreamMeanings:
        units = find_units(offset)
        try:
            return StreamMeanings({} if OWN_TYPE in offset else find_meanings(log, offset, known), units)
        except PbioError as error:
            if error.code != "PBIO_UNKNOWN_FORMAT":
                raise
            return StreamMeanings({}, units)  # an earlier `readerFormat` is from a store that the query no longer names

    old, new = read(before), read(after)
    if old != new:
        formats = link_aliases(Catalogue(known, log.space.formats).with_stored())
        yield from find_changes(old, new, leaves(columns), formats)


def report_dropped(log: ChannelLog, offset: Mapping[str, Any]) -> None:
    """For inferred columns: warn of those at an offset that the types of today lack."""
    formats = (stored_format(info.format, log.space.formats) for info in log.infos.values())
    fields = {path for form in formats for path in record_to_leaves(form.record)}
    warn_of_dropped([path for path in find_meanings(log, offset) if path not in fields])


def find_input_types(space: ChannelSpace, events: Iterable[tuple[ChannelInfo, str]], options: Options) -> InputTypes:
    """The formats of some IDs, with the histories of their channels."""
    now, has_steps = cache(space.history.snapshot), bool(options.transforms)
    formats, described = dict[Format, None](), dict[Format, None]()
    for info, key in events:
        formats[form := stored_format(key, space.formats)] = None
        history = describe_event(info, form, space.formats, lambda id_: now().channels.get(id_), has_steps=has_steps)
        described |= dict.fromkeys(history)
    return InputTypes(tuple(formats), tuple(described))

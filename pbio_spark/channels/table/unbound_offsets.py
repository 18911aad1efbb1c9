"""Recovers the meanings of a union's columns from an offset of releases 1.1.0 to 1.3.0, which bound no columns.

These releases read each channel in its own type. So a column has meant what the channels that delivered events agree
on: if `north` delivered percentages, and `east` counts fractions but was idle, it has meant percentages. Only a schema
of the user's, in a read without code, had one unit for all channels: that of the first.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from morph.units import Path, record_to_leaves, units_differ
from pbio_spark.channels import ChannelInfo, LogOffset, Position, json_to_offset
from pbio_spark.channels.table.columns import ChannelColumns
from pbio_spark.channels.table.kept_types import KeptTypes, bound_to_json
from pbio_spark.channels.table.log import ChannelLog
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format


def read_types(log: ChannelLog, offset: Mapping[str, Any], request: ReadRequest) -> KeptTypes:
    """The types of an offset, which bind each column on which the channels disagree if it has had one meaning.

    Raises PBIO_BAD_OFFSET.
    """
    types = KeptTypes.of(offset)
    is_bound = types.union_versions or types.reader_formats or types.has_own_type or types.column_versions is not None
    if types.channel_types is None or is_bound:
        return types
    infos = list(map(types.as_read, log.infos.values()))
    columns = ChannelColumns(infos, log.space.formats)
    if len(columns.types) == 1 or not (conflicts := columns.list_disputed(columns.bind())):
        return types
    place = json_to_offset(offset, log.space.id)
    read = [info for info in infos if str(info.id) in types.channel_types]
    delivered = ChannelColumns((info for info in read if _has_delivered(log, info, place)), log.space.formats)
    meanings = delivered.bind()
    for path in delivered.list_disputed(meanings):
        meanings.pop(path[0], None)
    if request.is_projection and request.filter is None and request.transform is None:
        formats = ChannelColumns(read, log.space.formats).types
        for path in conflicts:
            if first := _find_leading_unit(formats, path):
                meanings[path[0]] = first
    bound = {path[0]: meanings[path[0]] for path in conflicts if path[0] in meanings}
    types.union_versions = bound_to_json(bound)
    return types


def _has_delivered(log: ChannelLog, info: ChannelInfo, place: LogOffset) -> bool:
    """Whether a channel has an event before an offset, of a format that the stream has seen."""
    if not (info.last and place.formats):
        return False
    history = log.space.history
    at_cut = history.channels_at_cut().get(info.id)
    if at_cut is not None and at_cut.events and not place.formats.isdisjoint(info.lineage):
        return True  # the log may have lost the commits
    versions = range(info.id, min(info.last, place.position.version) + 1)
    return any(
        group.format in place.formats and Position(version, group.file, group.ordinal) < place.position
        for version, group in history.groups_of(info.id, versions)
    )


def _find_leading_unit(formats: tuple[Format, ...], path: Path) -> Format | None:
    """The first format that states a unit for a field, if a later one states another."""
    units = {}
    for format_ in formats:
        if (field := record_to_leaves(format_.record).get(path)) and field.notes.units:
            units[format_] = field.notes.units
    first = next(iter(units), None)
    return first if first and any(units_differ(units[first], unit) for unit in units.values()) else None

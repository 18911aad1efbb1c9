"""A stream keeps the meaning of its columns when it restarts after the type of a channel has evolved."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pbio_spark.channels import LogOffset, find_redefined
from pbio_spark.errors import PbioError
from pbio_spark.tables.channels.log import ChannelLog

TYPES = "channelTypes"
"""The key, in an offset, of the type in which each channel is read. Offsets of release 1.0.0 and earlier lack it."""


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

"""The offsets of a stream that has had a modulator, and now reads the channel itself."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import msgspec

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import LogOffset, Position, json_to_offset, offset_to_json
from pbio_spark.channels.presence.starts import find_modulated
from pbio_spark.channels.table.kept_types import KeptTypes
from pbio_spark.channels.table.log import ChannelLog
from pbio_spark.tables.base import Offset


def without_code[T: Mapping[str, Any]](log: ChannelLog, stored: T, batch_start: Offset | None = None) -> T | Offset:
    """Move the offset of a modulator's events to their channel, in the version that the code saw. Others stay.

    Args:
        batch_start: if the offset is the end of an unfinished batch.

    Raises PBIO_BAD_OFFSET inside a commit, where the two have other positions.
    """
    offset = json_to_offset(stored, log.space.id)
    if log.eager is not None or offset.channels is None or len(offset.channels) != 1:
        return stored
    (channel,) = offset.channels
    if channel in log.infos or (parent := find_modulated(log.space.history, channel)) is None or parent not in log.ids:
        return stored
    start = offset.position if offset.backlog_end else Position(offset.start(channel).version)
    if start != offset.start(channel):
        unread = start if batch_start is None else json_to_offset(batch_start, log.space.id).position
        hint = Remedies(
            Remedy("if it has a {subscriber}, let it catch up with its {modulator} first"),
            Remedy("give it a new checkpoint and {startingOffsets}={}, which reads all of that commit", str(unread)),
            by="; or ",
        )
        reason = f"the stream has stopped inside commit {start.version}, at a position among the events of a modulator"
        raise PbioError("PBIO_BAD_OFFSET", reason, file=log.space.root, hint=hint)
    kept = KeptTypes.of(stored)
    version = kept.find_code_type()
    kept = msgspec.structs.replace(kept, channel_types={str(parent): version} if version else None, code_type=None)
    moved = replace(LogOffset.of({parent: start}, start), formats=offset.formats)
    return offset_to_json(moved, log.space.id) | dict(msgspec.to_builtins(kept))

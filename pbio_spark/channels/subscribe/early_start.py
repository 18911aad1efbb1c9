"""The doubt of a new subscriber that asks for stored events, which were published before its modulator was there."""

from __future__ import annotations

import logging
from typing import Literal

from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, Strict, report_doubt, resolve_strict
from pbio_spark.channels.derive.modulator import Modulator
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory, has_events
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.watch import release

log = logging.getLogger("pbio_spark.channels")


def check_start(
    folder: Folder,
    history: CommitHistory,
    derived: ChannelInfo,
    subscriber: str,
    modulator: Modulator,
    start: Literal["earliest", "latest"] | Position | int,
    strict: Strict | None,
) -> None:
    """Report it if the parent keeps events from a start on, for which no source has run a modulator.

    A strict subscriber is forgotten before PBIO_EVENTS_GONE is raised, so that its next attempt does not resume.

    Args:
        derived: the channel of the modulator, to which the subscriber has just been attached.
        start: an integer is a time of publication, in microseconds since 1970.
    """
    parent = None if start == "latest" or derived.derivation is None else history.channel(derived.derivation.parent)
    if parent is None:
        return
    if not isinstance(start, Position):
        start = Position(history.first_since(start, 1) if isinstance(start, int) else 0)
    if not has_events(history, parent.id, max(start, Position(parent.first), parent.gone), derived.id):
        return
    reason = f"a modulator runs when events are published, so the new subscriber skips those stored in {parent.name!r}"
    if modulator.filter is not None and modulator == Modulator(filter=modulator.filter):
        remedy = f"give filter={modulator.filter!r} in place of the modulator"
    else:
        remedy = "read without the modulator, select them with filter=, and do the rest of its work after reading"
    hint = f"to get them, {remedy}; or start from 'latest' to skip them"
    doubt = Doubt(DoubtKind.START_BEFORE_MODULATOR, reason, hint)
    if resolve_strict(strict):
        subscribers.forget(folder, derived.id, subscriber)
        release(history, folder, derived.id)
    report_doubt(doubt, strict, log=log)

"""Refuses to move a named subscriber to other names or meanings, unless its program has asked for that version.

A program asks by the type of a handler, or by a handle from `create_channel`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.channels.derive.modulator import Modulator
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.returning import read_positions
from pbio_spark.channels.subscribe.consumer import Handlers
from pbio_spark.channels.version_hints import name_versions, suggest_handles
from pbio_spark.channels.versions import find_redefined, list_lost
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.formats.store import FormatStore

if TYPE_CHECKING:
    from pbio_spark.channels.channel import Channel


def has_types(handlers: Handlers | None) -> bool:
    """Whether some handler names the type that it takes."""
    return isinstance(handlers, Mapping) and any(type_ is not None for type_ in handlers)


def check_evolved_handle(
    channel: Channel, seen: ChannelInfo, handlers: Handlers | None, subscriber: str | None
) -> None:
    """Raise PBIO_VERSION_MOVED if the handle of `evolve_channel` would move a subscriber.

    The program that evolves a channel need not have changed its subscribers too.

    Args:
        seen: the channel that the subscriber reads, in the version that it gets: the handle's, or one derived from it.
    """
    store = channel.space.formats
    is_from_evolution = channel.binding.knows_earlier and channel.binding.version == seen.format
    if not is_from_evolution or subscriber is None or has_types(handlers):
        return
    stored = subscribers.read(channel.space.folder, seen.id, subscriber)
    own = channel.info.as_of(seen.format)
    if stored is None or stored.format is None or stored.format not in own.earlier:
        return
    if fields := [*find_redefined(own, stored.format, store), *list_lost(own, stored.format, store)]:
        raise _refuse_move(f"the handle of evolve_channel would move {subscriber!r}", own, stored.format, fields, store)


def check_other_code(
    channel: Channel, seen: ChannelInfo, handlers: Handlers | None, subscriber: str, modulator: Modulator | None
) -> None:
    """Raise PBIO_VERSION_MOVED if a subscriber returns with other code, or with none, and would get other meanings.

    It stores its version with each code. New code sees the version of its handle, which may have been opened later.
    """
    space = channel.space
    code = None
    if isinstance(modulator, Modulator) and modulator.transform is not None:
        code = f"{modulator.filter or ''} {modulator.transform}"  # the handlers get only what this makes
    if channel.binding.is_named or not seen.earlier or (code is None and has_types(handlers)):
        return
    had = _list_versions(channel, seen, subscriber)
    before = next((version for version in reversed(seen.earlier) if version in had), None)
    if before is None or seen.format in had:
        return
    redefined = find_redefined(seen, before, space.formats)
    fields = [field for field in redefined if code is None or is_mentioned(code, field.rpartition(".")[2])]
    if not fields:
        return
    if modulator is None or not space._control.find_attached(space.folder, seen, modulator, subscriber, None):
        raise _refuse_move(f"other code would move {subscriber!r}", seen, before, fields, space.formats)


def _list_versions(channel: Channel, seen: ChannelInfo, subscriber: str) -> set[str | None]:
    """The IDs of the versions that a subscriber has read, or that its transforms see."""
    space = channel.space
    versions = set[str | None]()
    for stored in read_positions(space.folder, space.history, channel.id, subscriber):
        if stored.format in seen.lineage:
            versions.add(stored.format)
        elif stored.channel != channel.id and (derived := space.history.channel(stored.channel)):
            versions.add(derived.input or seen.lineage[-1])
    return versions


def _refuse_move(cause: str, seen: ChannelInfo, stored: str, fields: Sequence[str], store: FormatStore) -> PbioError:
    before, now = versions = name_versions(seen, store, stored, seen.format)
    reason = f"{cause} from {before} to {now}, in which {', '.join(fields)} has another name or meaning"
    hint = suggest_handles(seen, stored, store)
    return refusal("PBIO_VERSION_MOVED", reason, hint, fields[0], versions)

"""A handle and a subscriber -> the version in which events arrive, and the one that new code sees.

Events arrive in the version that their reader names. The version of a filter governs only its code.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING

from pbio_spark.channels.derive.check import check_derivation
from pbio_spark.channels.derive.modulator import Modulator
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.retired import reinstate
from pbio_spark.channels.presence.subscribers import Subscriber
from pbio_spark.channels.subscribe.consumer import Handlers
from pbio_spark.channels.subscribe.options import check_handlers
from pbio_spark.channels.types import channel_format, event_format, stored_format
from pbio_spark.channels.versions import as_read, find_redefined, find_version, needs_step
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.history import with_history
from pbio_spark.formats.store import FormatStore
from pbio_spark.reading.catalogue import resolve_label
from pbio_spark.reading.planning.reader_programs import check_filter

if TYPE_CHECKING:
    from pbio_spark.channels.channel import Channel

log = logging.getLogger("pbio_spark.channels")


def as_seen(channel: Channel, subscriber: str | None = None, filter_: str | None = None) -> ChannelInfo:
    """A channel in the version that a subscription without a modulator gets through a handle.

    That is the current one, unless the handle named a superseded one, or the subscriber has stored one. A handle that
    names a later version than the stored one belongs to a program that has moved on, and so does a filter that suits
    only the current one.
    """
    info, binding, store = channel.info, channel.binding, channel.space.formats
    stored = None if subscriber is None else subscribers.read(channel.space.folder, info.id, subscriber)
    version = binding.version if binding.is_superseded else (stored and stored.format) or info.format
    kept = info.as_of(version)
    if kept.format != version and needs_step(stored_format(version, store), channel.format, store):
        kept = replace(info, format=version, earlier=(), later=(info.format,))  # its code has been replaced
    if filter_ and kept is not info and _suits(filter_, info, store) and not _suits(filter_, kept, store):
        return info
    return info.as_of(binding.version) if binding.is_named and binding.version in kept.later else kept


def pin_version(channel: Channel, subscriber: str | None = None, filter_: str | None = None) -> tuple[Channel, Format]:
    """A handle whose subscriptions all get the version that one would get now, and that version."""
    if subscriber is not None:
        reinstate(channel.space.folder, channel.space.history, {channel.id}, subscriber)
    pinned, version, store = copy(channel), as_seen(channel, subscriber, filter_).format, channel.space.formats
    pinned.binding = replace(channel.binding, version=version, is_named=True, is_superseded=True)
    return pinned, with_history(stored_format(version, store), store.get)


def find_named(channel: Channel) -> str | None:
    """The version that a handle names. It names none once its own program has evolved the channel, or new code has
    given the channel another type."""
    binding, info = channel.binding, channel._info
    if binding.is_superseded or binding.version == info.format:
        return binding.version if binding.is_named else None
    is_own = any((info.id, later) in channel.space._evolutions for later in info.as_of(binding.version).later)
    return binding.version if binding.is_named and info.derivation is None and not is_own else None


def find_input(channel: Channel, filter_: str | None = None) -> ChannelInfo:
    """A channel in the version that new code gets through a handle."""
    seen = as_seen(channel, None, filter_)
    named = seen.as_of(find_named(channel))
    return seen if filter_ and not _suits(filter_, named, channel.space.formats) else named


def find_modulator_input(
    channel: Channel, modulator: Modulator, handlers: Handlers | None, filter_: str | None
) -> ChannelInfo:
    """`find_input`, unless the handlers name one version; after a transform, their types say nothing of its input."""
    space, is_filter = channel.space, isinstance(modulator, Modulator) and modulator.transform is None
    seen = find_input(channel, filter_ if is_filter else None)
    if not (is_filter and isinstance(handlers, Mapping)):
        return seen
    check_handlers(handlers)
    types = [resolve_label(type_, space.formats) for type_ in handlers if type_ is not None]
    versions = {find_version(type_, seen.lineage, space.formats) for type_ in types} - {None}
    if len(versions) == 1 and (version := versions.pop()) is not None:
        is_skipped = version.id.hex() not in seen.lineage and seen.derivation is None
        if is_skipped and needs_step(version, channel_format(seen, space.formats), space.formats):
            space._evolve(channel.info, version)
        if version.id.hex() in (info := channel.info).lineage:
            return info.as_of(version.id.hex())
    if len(types) == 1 and needs_step(channel_format(seen, space.formats), event_format(types[0]), space.formats):
        message = "the modulator sees version %d of %r, not the type of its handler; check its units and meanings"
        log.warning(message, len(seen.types), seen.name)
    return seen


def find_output(
    parent: Channel, derived: ChannelInfo, stored: Subscriber | None = None, filter_: str | None = None
) -> str | None:
    """The version in which a filtered channel is read through a handle of its parent; None for that of its code.

    A program has moved on if its filter suits only the later version, unless its handle named a superseded one.
    """
    version, store = find_named(parent) or (stored.format if stored else None), parent.space.formats
    read = as_read(derived, version)
    if derived.format in read.later and derived.derivation is not None and not parent.binding.is_superseded:
        try:
            check_derivation(form := channel_format(read, store), form, derived.derivation)
        except PbioError:
            return None
    return None if filter_ and not _suits(filter_, read, store) else version


def warn_if_superseded(channel: Channel, seen: ChannelInfo, handlers: Handlers | None) -> None:
    """Of a subscription that gets other meanings than its handle has named."""
    is_typed = isinstance(handlers, Mapping) and any(type_ is not None for type_ in handlers)
    if is_typed or (named := find_named(channel)) is None or named not in seen.earlier:
        return
    if fields := find_redefined(seen, named, channel.space.formats):
        log.warning(
            "the subscription gets version %d of %r, in which %s has another meaning than in version %d of its handle; "
            "to keep that, give the handler its type, or call create_channel again",
            *(len(seen.types), seen.name, ", ".join(fields), seen.earlier.index(named) + 1),
        )


def _suits(filter_: str, info: ChannelInfo, store: FormatStore) -> bool:
    try:
        check_filter(filter_, channel_format(info, store).record)
    except PbioError:
        return False
    return True

"""Chooses the version in which a subscriber gets the events of a channel, and the version that new code sees.

A *handle* is a `Channel` object, and its version never changes. It *names* that version if it comes from
`create_channel` or `evolve_channel`; any other has the channel's type at its opening. A named subscriber *stores* the
version that it reads.

A handler with a type gets that type. Otherwise `as_seen` takes the first of these that there is:

1. the version that the handle names;
2. the stored version;
3. the handle's version.

Say that `temp` is in degF in `oven@1` and in degC in `oven@2`, the current version, and `desk` has stored `oven@1`:

    handle                                     subscription             gets      rule
    create_channel("c", v1, exist_ok=True)     subscribe()              oven@1    1
    create_channel("c", v2, exist_ok=True)     subscribe(name="desk")   oven@2    1
    space.channel("c")                         subscribe(name="desk")   oven@1    2
    space.channel("c")                         subscribe()              oven@2    3

New code at the sources sees its handle's version (`find_input`). That version governs only the code: the events that a
filter passes on arrive in the version of their reader (`find_output`). `moves` has the refusals.
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING

from ecode.support.remedies import Remedy
from morph.shapes import record_to_shape
from pbio_spark.base.refusal import refusal
from pbio_spark.channels.derive.modulator import Modulator
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.missed import LossPolicy
from pbio_spark.channels.presence.retired import reinstate
from pbio_spark.channels.presence.subscribers import Subscriber
from pbio_spark.channels.subscribe.consumer import Handlers
from pbio_spark.channels.subscribe.options import check_handlers
from pbio_spark.channels.types import AnyType, channel_format, event_format
from pbio_spark.channels.version_hints import name_versions, spell_handle, suggest_handles
from pbio_spark.channels.versions import find_redefined, find_version
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import with_history
from pbio_spark.formats.spellings import is_label
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.lineage import needs_step
from pbio_spark.versioning.names.lookup import resolve_label

if TYPE_CHECKING:
    from pbio_spark.channels.channel import Channel


def as_seen(channel: Channel, subscriber: str | None = None) -> ChannelInfo:
    """The channel in the version that a subscription without a modulator gets, by the rules above."""
    current = channel.info
    store = channel.space.formats
    version = channel.binding.named or _find_stored(channel, subscriber) or channel.binding.version
    if version not in current.lineage and needs_step(stored_format(version, store), channel.format, store):
        # New code has given a derived channel another type, and the earlier one has left its versions.
        return replace(current, format=version, earlier=(), later=(current.format,))
    return current.as_of(version)


def check_reopened(channel: Channel, handlers: Handlers | None, subscriber: str | None) -> None:
    """Raise PBIO_TWO_MEANINGS if a subscription names no version, and would get another than its handle's rows mean.

    That happens if a program opens a channel again after another program has changed a meaning. A derived channel takes
    no rows.
    """
    binding, store = channel.binding, channel.space.formats
    if binding.is_named or binding.meant in (None, binding.version) or isinstance(handlers, Mapping):
        return
    seen = channel.info.as_of(binding.version)
    if seen.derivation is not None or binding.meant not in seen.types or _find_stored(channel, subscriber):
        return
    if fields := find_redefined(seen, binding.meant, store):
        before, now = versions = name_versions(seen, store, binding.meant, seen.format)
        reason = (
            f"this program has used {before} of {seen.name!r}, and {', '.join(fields)} has another meaning in {now}"
        )
        hint = suggest_handles(seen, binding.meant, store)
        raise refusal("PBIO_TWO_MEANINGS", reason, hint, fields[0], versions)


def _find_stored(channel: Channel, subscriber: str | None) -> str | None:
    """The ID of the version that a named subscriber has stored; None for a new one."""
    stored = None if subscriber is None else subscribers.read(channel.space.folder, channel.id, subscriber)
    return None if stored is None else stored.format


def pin_version(channel: Channel, subscriber: str | None = None) -> tuple[Channel, Format]:
    """Returns a handle that names the version which a subscription would get now, and that version."""
    store = channel.space.formats
    if subscriber is not None:
        reinstate(
            channel.space.folder, channel.space.history, {channel.id}, subscriber, LossPolicy(channel.space.strict)
        )
    version = as_seen(channel, subscriber).format
    pinned = copy(channel)
    pinned.binding = replace(channel.binding, version=version, is_named=True)
    return pinned, with_history(stored_format(version, store), store.get)


def find_input(channel: Channel) -> ChannelInfo:
    """The channel in the version that new code sees. Code can only see a version that the channel lists."""
    return channel.info.as_of(channel.binding.version)


def find_modulator_input(
    channel: Channel, modulator: Modulator, handlers: Handlers | None
) -> tuple[ChannelInfo, str | None]:
    """The channel in the version that a modulator sees, and the ID of that version if the subscription names it.

    The types of the handlers name it, or else the handle. The handlers of a modulator with a transform have the type of
    its output, which says nothing of its input.

    Raises PBIO_TWO_MEANINGS if the handler's type is no version, and has other meanings than the modulator sees.
    """
    space = channel.space
    seen = find_input(channel)
    is_filter = isinstance(modulator, Modulator) and modulator.transform is None
    if not (is_filter and isinstance(handlers, Mapping)):
        return seen, channel.binding.named
    check_handlers(handlers)
    types = [resolve_label(type_, space.formats, channel.format) for type_ in handlers if type_ is not None]
    versions = {find_version(type_, seen.lineage, space.formats) for type_ in types} - {None}
    if len(versions) == 1 and (version := versions.pop()) is not None:
        is_skipped = version.id.hex() not in seen.lineage and seen.derivation is None
        if is_skipped and needs_step(version, channel_format(seen, space.formats), space.formats):
            space._evolve(channel.info, version)
        if version.id.hex() in (info := channel.info).lineage:
            return info.as_of(version.id.hex()), version.id.hex()
    if len(types) == 1 and needs_step(channel_format(seen, space.formats), event_format(types[0]), space.formats):
        (name,) = name_versions(seen, space.formats, seen.format)
        reason = f"the modulator sees {name} of {seen.name!r}, and the type of its handler has other units or meanings"
        hint = f"give the handler the type {seen.format!r}, or select the events with filter= in place of a modulator"
        raise refusal("PBIO_TWO_MEANINGS", reason, hint, versions=(name,))
    return seen, channel.binding.named


def find_output(parent: Channel, derived: ChannelInfo, stored: Subscriber | None) -> str:
    """The ID of the version in which the channel of a modulator is read through a handle of its parent.

    That is the version that the handle names, or else the stored one, or else the one that the code sees.
    """
    return parent.binding.named or (stored and stored.format) or derived.format


def check_numbers(channel: Channel, handlers: Handlers | None) -> None:
    """Raise PBIO_UNSTABLE_NUMBER if the type of a handler is a number that may mean another version."""
    for type_ in handlers if isinstance(handlers, Mapping) else ():
        if is_label(type_):
            channel.space._resolve(type_, channel.name)


def check_plain_type(info: ChannelInfo, type_: AnyType, store: FormatStore) -> None:
    """Raise PBIO_VERSION_MOVED if versions of two meanings have a type without history that `evolve_channel` is given.

    Such a type means the earliest of them, although its program may only want to change `keep`.
    """
    if len(info.types) == 1 or carries_transforms(event_format(type_)):
        return
    version = find_version(type_, info.types, store)
    if version is None or version.id.hex() not in info.types:
        return
    first = version.id.hex()
    for other in reversed(info.as_of(first).later):
        has_type = record_to_shape(stored_format(other, store).record) == record_to_shape(version.record)
        if has_type and (fields := find_redefined(info.as_of(other), first, store)):
            earlier, later = versions = name_versions(info, store, first, other)
            reason = (
                f"the type fits both {earlier} and {later} of {info.name!r}, in which {', '.join(fields)} has "
                "different meanings"
            )
            hint = Remedy(
                "leave the type out to change only keep, and take the handle from {} for {}, or from {} for {}",
                spell_handle(info, other),
                later,
                spell_handle(info, first),
                earlier,
                shell="to change only --keep, leave the type out; for a new version, say what changes with --transform",
            )
            raise refusal("PBIO_VERSION_MOVED", reason, hint, fields[0], versions)

"""Chooses the version in which a subscriber gets the events of a channel, and the version that new code sees.

A *handle* is a `Channel` object. It *names* a version if it comes from `create_channel` or `evolve_channel`, and it is
*superseded* if the channel already had a later version then. A named subscriber *stores* the version that it reads.

A handler with a type gets that type. Otherwise `as_seen` takes the first of these that applies:

1. the current version, if the subscription's filter compiles for it and not for the version that rule 3 or 4 gives;
2. the version that the handle names, if it is later than the stored one: the program has been upgraded;
3. the version of a superseded handle: the program is an old one;
4. the stored version;
5. the current version.

Say that `temp` is in degF in `oven@1` and in degC in `oven@2`, the current version, and `desk` has stored `oven@1`:

    handle                                     subscription             gets      rule
    space.channel("c")                         subscribe(name="desk")   oven@1    4
    space.channel("c")                         subscribe()              oven@2    5, with a doubt
    create_channel("c", v1, exist_ok=True)     subscribe()              oven@1    3
    create_channel("c", v2, exist_ok=True)     subscribe(name="desk")   oven@2    2
    evolve_channel("c", v2)                    subscribe(name="desk")   oven@2    2, with a doubt

New code at the sources sees the version that its handle names (`find_input`). That version governs only the code: the
events that a filter passes on arrive in the version of their reader (`find_output`).
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from copy import copy
from dataclasses import replace
from itertools import product
from typing import TYPE_CHECKING

from morph.shapes import record_to_shape
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.derive.check import check_derivation
from pbio_spark.channels.derive.doubts import list_lost, name_versions, spell_handle
from pbio_spark.channels.derive.modulator import Modulator
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.missed import LossPolicy
from pbio_spark.channels.presence.retired import reinstate
from pbio_spark.channels.presence.subscribers import Subscriber
from pbio_spark.channels.subscribe.consumer import Handlers
from pbio_spark.channels.subscribe.options import check_handlers
from pbio_spark.channels.types import AnyType, channel_format, event_format
from pbio_spark.channels.versions import as_read, find_redefined, find_version
from pbio_spark.engine.reading.names import is_mentioned
from pbio_spark.engine.reading.planning.reader_programs import check_filter
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import with_history
from pbio_spark.formats.spellings import is_label
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.known import Certainty
from pbio_spark.versioning.lineage import needs_step
from pbio_spark.versioning.names.lookup import resolve_label

if TYPE_CHECKING:
    from pbio_spark.channels.channel import Channel

log = logging.getLogger("pbio_spark.channels")


def as_seen(channel: Channel, subscriber: str | None = None, filter_: str | None = None) -> ChannelInfo:
    """The channel in the version that a subscription without a modulator gets, by the rules above."""
    current = channel.info
    binding = channel.binding
    store = channel.space.formats
    version = binding.version if binding.is_superseded else _find_stored(channel, subscriber) or current.format
    kept = current.as_of(version)
    if kept.format != version and needs_step(stored_format(version, store), channel.format, store):
        # New code has given a derived channel another type, and the earlier one has left its versions.
        kept = replace(current, format=version, earlier=(), later=(current.format,))
    if filter_ and kept is not current and _compiles(filter_, current, store) and not _compiles(filter_, kept, store):
        return current
    is_upgraded = binding.is_named and binding.version in kept.later
    return current.as_of(binding.version) if is_upgraded else kept


def _find_stored(channel: Channel, subscriber: str | None) -> str | None:
    """The ID of the version that a named subscriber has stored; None for a new one."""
    stored = None if subscriber is None else subscribers.read(channel.space.folder, channel.id, subscriber)
    return None if stored is None else stored.format


def pin_version(channel: Channel, subscriber: str | None = None, filter_: str | None = None) -> tuple[Channel, Format]:
    """Returns a handle whose subscriptions all get the version that one would get now, and that version."""
    store = channel.space.formats
    if subscriber is not None:
        reinstate(
            channel.space.folder, channel.space.history, {channel.id}, subscriber, LossPolicy(channel.space.strict)
        )
    version = as_seen(channel, subscriber, filter_).format
    pinned = copy(channel)
    pinned.binding = replace(channel.binding, version=version, is_named=True, is_superseded=True)
    return pinned, with_history(stored_format(version, store), store.get)


def find_named(channel: Channel) -> str | None:
    """The ID of the version that a handle names, or None.

    A handle stops naming its version when its own program evolves the channel, since that program knows both. So does
    the handle of a derived channel to which new code has given another type.
    """
    binding = channel.binding
    info = channel._info
    if not binding.is_named:
        return None
    if binding.is_superseded or binding.version == info.format:
        return binding.version
    has_evolved_it = any((info.id, later) in channel.space._evolutions for later in info.as_of(binding.version).later)
    return None if has_evolved_it or info.derivation is not None else binding.version


def find_input(channel: Channel, filter_: str | None = None) -> ChannelInfo:
    """The channel in the version that new code sees: the handle's, unless the filter does not compile for that."""
    seen = as_seen(channel, None, filter_)
    named = seen.as_of(find_named(channel))
    return seen if filter_ and not _compiles(filter_, named, channel.space.formats) else named


def find_modulator_input(
    channel: Channel, modulator: Modulator, handlers: Handlers | None, filter_: str | None
) -> ChannelInfo:
    """The channel in the version that a modulator sees: the one that the types of its handlers name, or the handle's.

    The handlers of a modulator with a transform have the type of its output, which says nothing of its input.
    """
    space = channel.space
    is_filter = isinstance(modulator, Modulator) and modulator.transform is None
    seen = find_input(channel, filter_ if is_filter else None)
    if not (is_filter and isinstance(handlers, Mapping)):
        return seen
    check_handlers(handlers)
    types = [resolve_label(type_, space.formats) for type_ in handlers if type_ is not None]
    versions = {find_version(type_, seen.lineage, space.formats) for type_ in types} - {None}
    if len(versions) == 1 and (version := versions.pop()) is not None:
        is_skipped = version.id.hex() not in seen.lineage and seen.derivation is None
        if is_skipped and needs_step(version, channel_format(seen, space.formats), space.formats):
            space._evolve(channel.info, version)  # code can only see a version that the channel lists
        if version.id.hex() in (info := channel.info).lineage:
            return info.as_of(version.id.hex())
    if len(types) == 1 and needs_step(channel_format(seen, space.formats), event_format(types[0]), space.formats):
        (name,) = name_versions(seen, space.formats, seen.format)
        reason = f"the modulator sees {name} of {seen.name!r}, and the type of its handler has other units or meanings"
        hint = f"give the handler the type {seen.format!r}, or select the events with filter= in place of a modulator"
        report_doubt(Doubt(DoubtKind.MODULATOR_SEES_OTHER_TYPE, reason, hint, versions=(name,)), space.strict, log=log)
    return seen


def find_output(
    parent: Channel, derived: ChannelInfo, stored: Subscriber | None = None, filter_: str | None = None
) -> str | None:
    """The ID of the version in which a filtered channel is read through a handle of its parent.

    That is the version that the handle names, or else the stored one. None stands for the version of the code. It is
    the answer if the code or the subscription's filter compiles only for that, since the program has then moved on.
    """
    store = parent.space.formats
    version = find_named(parent) or (stored.format if stored else None)
    read = as_read(derived, version)
    if derived.format in read.later and derived.derivation is not None and not parent.binding.is_superseded:
        format_ = channel_format(read, store)
        try:
            check_derivation(format_, format_, derived.derivation)
        except PbioError:
            return None
    return None if filter_ and not _compiles(filter_, read, store) else version


def _compiles(filter_: str, info: ChannelInfo, store: FormatStore) -> bool:
    try:
        check_filter(filter_, channel_format(info, store).record)
    except PbioError:
        return False
    return True


# Doubts


def check_numbers(channel: Channel, handlers: Handlers | None) -> None:
    """Report the types of handlers that are given as numbers which may mean another version."""
    for type_ in handlers if isinstance(handlers, Mapping) else ():
        if is_label(type_):
            channel.space._resolve(type_, channel.name)


def warn_if_unnamed(
    channel: Channel,
    seen: ChannelInfo,
    handlers: Handlers | None,
    modulator: Modulator | None = None,
    *,
    resumes: bool,
) -> None:
    """Report a subscription that names no version, and got another meaning before the channel evolved.

    A named subscriber that `resumes` keeps the version at which it began, so only an older handle can contradict it.
    """
    store = channel.space.formats
    code = None
    if isinstance(modulator, Modulator) and modulator.transform is not None:
        code = f"{modulator.filter or ''} {modulator.transform}"  # the handlers get only what this makes
    if (_has_types(handlers) and code is None) or find_named(channel) is not None:
        return
    for earlier in reversed(seen.earlier):
        if resumes and earlier != channel.binding.version:
            continue
        redefined = find_redefined(seen, earlier, store)
        if fields := [field for field in redefined if code is None or is_mentioned(code, field.rpartition(".")[2])]:
            before, now = versions = name_versions(seen, store, earlier, seen.format)
            reason = (
                f"the meaning of {', '.join(fields)} differs between {before} and {now}, and the subscription to "
                f"{seen.name!r} names neither"
            )
            hint = (
                f"subscribe on {spell_handle(seen, earlier)} for {before}, "
                f"or on {spell_handle(seen, seen.format)} for {now}"
            )
            if code is None:
                hint += "; or give the handler its type"
            doubt = Doubt(DoubtKind.UNNAMED_SUBSCRIPTION, reason, hint, fields[0], versions, outcome=f"It gets {now}")
            report_doubt(doubt, channel.space.strict, log=log)
            return


def warn_if_superseded(channel: Channel, seen: ChannelInfo, handlers: Handlers | None) -> None:
    """Report a subscription that gets other meanings than its handle names, as after another program's evolution."""
    store = channel.space.formats
    named = find_named(channel)
    if _has_types(handlers) or named is None or named not in seen.earlier:
        return
    if fields := find_redefined(seen, named, store):
        before, now = versions = name_versions(seen, store, named, seen.format)
        reason = (
            f"the subscription to {seen.name!r} gets {now}, in which {', '.join(fields)} has another meaning than in "
            f"{before} of its handle"
        )
        hint = f"to keep {before}, give the handler its type, or subscribe on {spell_handle(seen, named)}"
        kind = DoubtKind.HANDLE_SUPERSEDED
        report_doubt(
            Doubt(kind, reason, hint, fields[0], versions),
            channel.space.strict,
            log=log,
        )


def warn_if_moved(channel: Channel, seen: ChannelInfo, handlers: Handlers | None, subscriber: str | None) -> None:
    """Report a named subscriber that the handle of `evolve_channel` moves to other names or meanings.

    The program that evolves a channel need not have changed its subscribers too.

    Args:
        seen: the channel that the subscriber reads, in the version that it gets: the handle's, or one derived from it.
    """
    space = channel.space
    is_from_evolution = channel.binding.knows_earlier and channel.binding.version == seen.format
    if not is_from_evolution or subscriber is None or _has_types(handlers):
        return
    stored = subscribers.read(space.folder, seen.id, subscriber)
    own = channel.info.as_of(seen.format)
    if stored is None or stored.format is None or stored.format not in own.earlier:
        return
    lost = list_lost(own, stored.format, space.formats)
    if fields := [*find_redefined(own, stored.format, space.formats), *lost]:
        before, now = versions = name_versions(own, space.formats, stored.format, own.format)
        reason = (
            f"the handle of evolve_channel moves the subscriber {subscriber!r} from {before} to {now}, in which "
            f"{', '.join(fields)} has another name or meaning"
        )
        hint = (
            f"give the handler its type, or subscribe on {spell_handle(own, stored.format)} for {before}, "
            f"or on {spell_handle(own, own.format)} for {now}"
        )
        kind = DoubtKind.SUBSCRIBER_MOVED
        report_doubt(
            Doubt(kind, reason, hint, fields[0], versions),
            space.strict,
            log=log,
        )


def doubt_plain_type(info: ChannelInfo, type_: AnyType, store: FormatStore) -> Doubt | None:
    """The doubt about a type without history that `evolve_channel` is given, if versions of two meanings have it.

    Such a type means the earliest of them, although its program may only want to change `keep`.
    """
    if len(info.types) == 1 or carries_transforms(event_format(type_)):
        return None
    version = find_version(type_, info.types, store)
    if version is None or version.id.hex() not in info.types:
        return None
    first = version.id.hex()
    for certainty, other in product((Certainty.ESTABLISHED, Certainty.POSSIBLE), reversed(info.as_of(first).later)):
        has_type = record_to_shape(stored_format(other, store).record) == record_to_shape(version.record)
        if has_type and (fields := find_redefined(info.as_of(other), first, store, certainty)):
            earlier, later = versions = name_versions(info, store, first, other)
            reason = (
                f"the type fits both {earlier} and {later} of {info.name!r}, in which {', '.join(fields)} has "
                f"different meanings; the handle of evolve_channel means {earlier}"
            )
            hint = (
                f"leave the type out to change only keep, and take the handle from {spell_handle(info, other)} for "
                f"{later}, or from {spell_handle(info, first)} for {earlier}"
            )
            kind = DoubtKind.PLAIN_TYPE_FITS_TWO_VERSIONS
            return Doubt(kind, reason, hint, fields[0], versions)
    return None


def _has_types(handlers: Handlers | None) -> bool:
    return isinstance(handlers, Mapping) and any(type_ is not None for type_ in handlers)

"""Subscribers with code at the sources of events, like JECho's eager handlers: modulators there, demodulators here."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Unpack

from ecode.support.remedies import Remedy
from pbio_spark.base.quantities import Duration
from pbio_spark.channels.derive.modulator import Modulator, ModulatorOptions, to_modulator
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.watch import PRESENCE, release
from pbio_spark.channels.subscribe.backlog_start import StoredEvents
from pbio_spark.channels.subscribe.consumer import ChannelStage, Consumer, Demodulator, Handlers
from pbio_spark.channels.subscribe.log_feed import LogFeed
from pbio_spark.channels.subscribe.options import SubscriptionOptions
from pbio_spark.channels.subscribe.subscription import Subscription
from pbio_spark.channels.types import channel_format
from pbio_spark.channels.versions import as_read
from pbio_spark.formats.history import with_history

if TYPE_CHECKING:
    from pbio_spark.channels.space import ChannelSpace


class EagerSubscription(Subscription):
    """A subscription to a channel that sources derive while it has subscribers; it can change their code."""

    def __init__(
        self,
        space: ChannelSpace,
        info: ChannelInfo,
        handlers: Handlers | None,
        presence: str,
        options: SubscriptionOptions,
        demodulator: Demodulator | None = None,
    ) -> None:
        """
        Args:
            presence: the subscriber's name, or the generated name that marks it as present.
            demodulator: sees each event before the handler, which gets its result.
        """
        self._space = space
        try:
            self._consumer = present_consumer(space, info, handlers, presence, options, demodulator)
            if self.name is not None:
                self._resume_stages(self.name, demodulator)
            may_catch_up = options.has_modulator or (info.is_temporary and not options.is_new)
            backlog = StoredEvents(space, options.loss_policy, _spell_start) if may_catch_up else None
            self._feed = LogFeed(self._consumer, backlog)
        except BaseException:
            if options.is_new:  # Otherwise its next attempt would resume, whatever its start.
                subscribers.forget(space.folder, info.id, presence)
                release(space.history, space.folder, info.id)
            raise

    def _resume_stages(self, name: str, demodulator: Demodulator | None) -> None:
        """A subscriber that has left shared code first reads what that code had made for it."""
        consumer = self._consumer
        own = subscribers.read(consumer.folder, consumer.channel.id, name)
        while (
            own is not None
            and own.after is not None
            and all(stage.channel.id != own.after for stage in consumer.stages)
            and (before := subscribers.read(consumer.folder, own.after, name))
            and (left := consumer.history.channel(own.after))
        ):
            later = consumer.stages[0]._replace(first=own.position.version)
            consumer.stages[:1] = ChannelStage(left, 0, [(0, demodulator)]), later
            consumer.follow_type(channel_format(as_read(left, consumer.options.version), consumer.formats))
            own = before

    def replace(
        self,
        modulator: Modulator | None = None,
        *,
        demodulator: Demodulator | None = None,
        **options: Unpack[ModulatorOptions],
    ) -> int:
        """Replace the code at the sources and here, from the same event on.

        Args:
            modulator: the new one; or its attributes as `options`, such as `filter=`.
            demodulator: turns its events into what the handler gets; None: the handler gets the events unchanged.

        Returns:
            The version since which the new code makes the events.

        Raises PBIO_BAD_PROGRAM, PBIO_TWO_MEANINGS and doubts. Other subscribers that have given equal code keep it.
        """
        consumer = self._consumer
        with self._feed.replacing_code():
            last = consumer.stages[-1]
            how, before = last.channel.derivation, self._space.channel(last.channel).info
            modulator = to_modulator(modulator, options)
            if consumer.options.version is not None:
                self._space._control.check_own_code(
                    self.name or before.name, before, modulator, consumer.options.version
                )
            if how is not None and how.is_temporary and len(subscribers.files(consumer.folder, {last.channel.id})) > 1:
                version = self._leave_shared(how.parent, modulator, demodulator)
            else:
                version = self._space._replace_own_code(last.channel.name, modulator)
                last.demodulators.append((version, demodulator))
            self._follow_code(self._space.channel(consumer.stages[-1].channel).info)
        return version

    def _follow_code(self, now: ChannelInfo) -> None:
        """The subscriber of a filter keeps its version, and that of a transform gets the new type."""
        consumer = self._consumer
        read = as_read(now, consumer.options.version)
        consumer.follow_type(with_history(channel_format(read, consumer.formats), consumer.formats.get))

    def _leave_shared(self, parent_id: int, modulator: Modulator, demodulator: Demodulator | None) -> int:
        """Read the next commits from a channel with other code; returns the version of that code."""
        consumer = self._consumer
        parent, left = map(consumer.history.channel, (parent_id, consumer.stages[-1].channel.id))
        if parent is None or left is None:
            raise consumer.dropped_to_error()
        expiry = consumer.options.expire_after if self.name else PRESENCE
        seen = parent.as_of(left.input)
        info, presence, _ = self._space.attach(
            seen, modulator, consumer.presence, expiry, is_moving=True, named=seen.format
        )
        first = consumer.history.last_version() + 1
        if all(stage.channel.id != info.id for stage in consumer.stages):
            subscribers.acknowledge(consumer.folder, info.id, presence, Position(first), expiry, after=left.id)
        consumer.stages.append(ChannelStage(info, first, [(0, demodulator)]))
        return info.version

    def set_parameters(self, values: Mapping[str, Any], *, lazy: Duration | None = None) -> int:
        """Set parameters of the code; see `ChannelSpace.set_parameters`."""
        return self._space.set_parameters(self._consumer.stages[-1].channel.name, values, lazy=lazy)

    def unsubscribe(self) -> None:
        """End the subscription, under any name: with the last subscriber, the code at the sources is removed."""
        self.close()
        self._leave()


def _spell_start(start: str) -> Remedy:
    return Remedy("{start}='{}'", start)


def present_consumer(
    space: ChannelSpace,
    info: ChannelInfo,
    handlers: Handlers | None,
    presence: str,
    options: SubscriptionOptions,
    demodulator: Demodulator | None,
) -> Consumer:
    """The consumer of a subscriber that the space knows as present."""
    name = None if presence.startswith(subscribers.ANONYMOUS) else presence
    consumer = Consumer(space.folder, space.history, space.formats, info, handlers, name, options)
    consumer.presence, consumer.stages = presence, [ChannelStage(info, 0, [(0, demodulator)])]
    return consumer

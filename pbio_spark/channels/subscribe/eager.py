"""Subscribers with code at the sources of events, like JECho's eager handlers: modulators there, demodulators here."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias, Unpack

from pbio_spark.channels.derive.modulator import Modulator, ModulatorOptions, to_modulator
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.watch import PRESENCE, release
from pbio_spark.channels.subscribe.delivered import Event
from pbio_spark.channels.subscribe.options import SubscriptionOptions
from pbio_spark.channels.subscribe.subscription import Handler, Handlers, Subscription
from pbio_spark.formats import Format
from pbio_spark.quantities import Duration

if TYPE_CHECKING:
    from pbio_spark.channels.space import ChannelSpace

Demodulator: TypeAlias = "Callable[[Event], Any]"
"""Turns an event of the modulator into what the handler gets; None for nothing."""


class _Turn(NamedTuple):
    """A channel from a commit on, with the demodulators for its events by the first version of their derivation."""

    channel: ChannelInfo
    first: int
    demodulators: list[tuple[int, Demodulator | None]]


class EagerSubscription(Subscription):
    """A subscription to a channel that sources derive while it has subscribers."""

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
        self._presence = presence
        self._turns = [_Turn(info, 0, [(0, demodulator)])]
        """The channel that is being read, and those that follow it."""
        self._presence_lock = threading.Lock()
        self._is_typed = isinstance(handlers, Mapping) and any(type_ is not None for type_ in handlers)
        name = None if presence.startswith(subscribers.ANONYMOUS) else presence
        super().__init__(space.folder, space.history, space.formats, info, handlers, name, options)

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

        Raises PBIO_BAD_PROGRAM. Other subscribers that have given equal code keep it.
        """
        last = self._turns[-1]
        how = last.channel.derivation
        if how is not None and how.is_temporary and len(subscribers.files(self._folder, {last.channel.id})) > 1:
            version = self._leave_shared(to_modulator(modulator, options), demodulator)
        else:
            version = self._space.replace_channel(last.channel.name, modulator, **options)
            last.demodulators.append((version, demodulator))
        if not self._is_typed:
            self._also_take(self._space.channel(self._turns[-1].channel).format)
        return version

    def _leave_shared(self, modulator: Modulator, demodulator: Demodulator | None) -> int:
        """Read the next commits from a channel with other code; returns the version of that code."""
        how = self._turns[-1].channel.derivation
        assert how is not None
        with self._history.lock:
            parent = self._history.catch_up().channels[how.parent]
        expiry = self._expire_after if self.name else PRESENCE
        info, _, _ = self._space.attach(parent, modulator, self._presence, expiry, is_moving=True)
        first = self._history.last_version() + 1
        if all(turn.channel.id != info.id for turn in self._turns):
            subscribers.acknowledge(self._folder, info.id, self._presence, Position(first), expiry)
        self._turns.append(_Turn(info, first, [(0, demodulator)]))
        self._stop = min(self._stop, first)
        return info.version

    def _move_on(self) -> None:
        while self._stop <= self.position.version and self.position == Position(self.position.version):
            left = self._turns.pop(0).channel
            self.channel = self._planner.channel = self._turns[0].channel
            self._stop = self._turns[1].first if len(self._turns) > 1 else math.inf
            self._follow()
            self._known = self._known and subscribers.read(self._folder, self.channel.id, self._presence)
            if all(turn.channel.id != left.id for turn in self._turns):
                self._leave(left)

    def set_parameters(self, values: Mapping[str, Any], *, lazy: Duration | None = None) -> int:
        """Set parameters of the code; see `ChannelSpace.set_parameters`."""
        return self._space.set_parameters(self._turns[-1].channel.name, values, lazy=lazy)

    def close(self) -> None:
        """End the subscription. Without a name, nothing is kept: with the last subscriber, the code is removed.

        A named subscriber resumes where it left off, and its code stays until `unsubscribe` or until it expires.
        """
        if self._presence.startswith(subscribers.ANONYMOUS):
            self.unsubscribe()

    def unsubscribe(self) -> None:
        """End the subscription, under any name: with the last subscriber, the code at the sources is removed."""
        with self._presence_lock:  # another thread may be recording the subscriber's presence
            if self._is_closed:
                return
            self._is_closed = True
        for turn in self._turns:
            self._leave(turn.channel)

    def _leave(self, channel: ChannelInfo) -> None:
        subscribers.forget(self._folder, channel.id, self._presence)
        release(self._history, self._folder, channel.id)

    def _hand(self, handler: Handler, event: Event) -> None:
        known = self._turns[0].demodulators
        since, demodulator = known[-1]
        if since and (event.derivation or 0) < since:
            demodulator = [one for since, one in known if (event.derivation or 0) >= since][-1]
        made = event if demodulator is None else demodulator(event)
        if made is not None:
            handler(made)

    def _acknowledge(self, name: str, position: Position) -> None:
        with self._presence_lock:
            if not self._is_closed:
                super()._acknowledge(name, position)

    def _stay(self) -> None:
        if self.name is None:
            with self._presence_lock:
                for number in () if self._is_closed else [turn.channel.id for turn in self._turns]:
                    subscribers.acknowledge(self._folder, number, self._presence, Position(number), PRESENCE)
        super()._stay()

    def _also_take(self, form: Format) -> None:
        """Accept events of another type, too, with the handler of the first type."""
        known = next(iter(self._handlers.values()), None)
        before = set(self._planner.types)
        self._planner.also_take(form)
        if known is not None:
            self._handlers |= {name: known for name in self._planner.types if name not in before}

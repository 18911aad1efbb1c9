"""`Subscription`: the events of one channel, from a feed: the log, or the socket of a live channel."""

from __future__ import annotations

import threading
import warnings
from collections.abc import AsyncIterator, Iterator
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Protocol, Self, TypeVar

from pbio_spark.base.errors import PbioError
from pbio_spark.base.quantities import Duration
from pbio_spark.channels.lifetime import is_interrupting
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position
from pbio_spark.channels.subscribe.consumer import Consumer, Handlers
from pbio_spark.channels.subscribe.delivered import Delivery, Event
from pbio_spark.channels.subscribe.log_feed import LogFeed
from pbio_spark.channels.subscribe.options import Start, SubscriptionOptions
from pbio_spark.formats.store import FormatStore

if TYPE_CHECKING:
    from pbio_spark.channels.subscribe.awaited import AwaitedEvents, Ready
    from pbio_spark.channels.subscribe.held import HeldEvents

T = TypeVar("T")


class EventFeed(Protocol):
    """Brings the events of a `Consumer`: `LogFeed` or `SocketFeed`. `Subscription` documents the members it shares."""

    position: Position

    def deliveries(self, timeout: Duration | None) -> Iterator[Delivery]: ...

    def events(self, timeout: Duration | None) -> Iterator[Event]: ...

    def polls(self) -> Iterator[Ready | bool]:
        """Until `close`: decoded events that count as delivered only when taken, or False after a look in vain."""

    def run(self, timeout: Duration | None) -> int: ...

    def acknowledge(self, position: Position) -> None: ...

    def seek(self, start: Start) -> None: ...

    def replacing_code(self) -> AbstractContextManager[None]:
        """Hold events back while the code at the sources and its demodulator are replaced."""

    def leave(self) -> None:
        """End the consumer's presence, and release what the feed holds."""


class Subscription:
    """A subscriber of one channel. `Channel.subscribe` creates it.

    Events come in the order of the log, which for each producer is the order of its submissions. After a restart of a
    named subscriber, unacknowledged events come again, with the same positions.
    """

    _feed: EventFeed
    _leaving: threading.Thread | None = None
    _awaited: AwaitedEvents | None = None
    """What each `async for` reads, so that none repeats the work or the events of another."""
    _held: HeldEvents | None = None

    def __init__(
        self,
        folder: Folder,
        history: CommitHistory,
        formats: FormatStore,
        info: ChannelInfo,
        handlers: Handlers | None,
        name: str | None,
        options: SubscriptionOptions,
    ) -> None:
        self._consumer = Consumer(folder, history, formats, info, handlers, name, options)
        self._feed = LogFeed(self._consumer)

    @property
    def channel(self) -> ChannelInfo:
        """What was known about the channel when the subscriber began to read it."""
        return self._consumer.channel

    @property
    def name(self) -> str | None:
        """The name under which its position is kept; None if it is not kept."""
        return self._consumer.name

    @property
    def position(self) -> Position:
        """The position of the next event to be delivered."""
        return self._feed.position

    @position.setter
    def position(self, position: Position) -> None:
        self._rewind_awaited()
        self._feed.position = position
        self._forget_abandoned()

    @property
    def refusals(self) -> dict[str, str]:
        """By the name of a source, why it has refused or suspended the channel's code; each is a warning, too."""
        return dict(self._consumer.refusals.reasons)

    def deliveries(self, timeout: Duration | None = 0) -> Iterator[Delivery]:
        """The events from `position` on, in batches; `position` is after each batch when it is delivered.

        On a live channel, the batches are as they were sent: `version` is 0, and `ordinals` are their source's numbers.

        Args:
            timeout: how long to wait at the end for more events, as a duration; None waits until `close`.

        Raises:
            PbioError: PBIO_UNKNOWN_CHANNEL when the channel has been dropped and all its events were delivered;
                    PBIO_REJECTED for events that reach none of the subscriber's types; PBIO_EVENTS_GONE for lost
                    events; PBIO_BAD_OPTION after the subscription has ended, or if another thread reads it on a
                    durable channel; errors of the space.
        """
        self._check_open(timeout)
        yield from self._in_turn(self._feed.deliveries(timeout))
        self._await_leaving()

    def events(self, timeout: Duration | None = 0) -> Iterator[Event]:
        """The events from `position` on, one by one.

        Args:
            timeout: how long to wait at the end for more events, as a duration; None waits until `close`.

        >>> import tempfile, pbio_spark as pbio
        >>> space = pbio.ChannelSpace.create(tempfile.mkdtemp())
        >>> loads = space.create_channel("loads", {"Load": {"load": "float64"}})
        >>> published = loads.submit([{"load": 0.5}, {"load": 2.0}])
        >>> with loads.subscribe(start="earliest") as subscription:
        ...     [event.values for event in subscription.events()]
        [{'load': 0.5}, {'load': 2.0}]
        """
        self._check_open(timeout)
        yield from self._in_turn(self._feed.events(timeout))
        self._await_leaving()

    def __aiter__(self) -> AsyncIterator[Event]:
        """The events from `position` on, for `async for`, until `close`. A thread waits for them and decodes them.

        A cancelled task loses no event: `position` is always after the last one that it got. As with `events`, call
        `acknowledge` yourself. Several tasks share the events.
        """
        from pbio_spark.channels.subscribe.awaited import AwaitedEvents  # asyncio takes long to import
        from pbio_spark.channels.subscribe.held import HeldEvents

        self._check_open(None)
        if self._awaited is None:
            feed, turns = self._feed, self._consumer.turns
            open_polls = feed.polls if self.channel.is_live else lambda: turns.iterate(feed.polls())
            self._held = None if self.name is None else HeldEvents(feed, self.name)
            self._awaited = AwaitedEvents(open_polls, self._held)
        return self._awaited

    def run(self, timeout: Duration | None = 0) -> int:
        """Pass the events to the handlers and acknowledge them; returns the number of events.

        An event whose handler raises is not acknowledged; those before it are. Raises what `events` raises.

        On a live channel, the count and the errors include those of handlers that `submit` has called since the last
        `run`, and the next call continues after an event whose handler has raised.

        Args:
            timeout: how long to wait at the end for more events, as a duration; None waits until `close`.

        >>> import tempfile, pbio_spark as pbio
        >>> space = pbio.ChannelSpace.create(tempfile.mkdtemp())
        >>> loads = space.create_channel("loads", {"Load": {"load": "float64"}})
        >>> published = loads.submit([{"load": 0.5}, {"load": 2.0}])
        >>> with loads.subscribe(lambda event: print(event.values), start="earliest") as subscription:
        ...     count = subscription.run()
        {'load': 0.5}
        {'load': 2.0}
        """
        self._check_open(timeout)
        self._rewind_awaited()
        self._forget_abandoned()
        with nullcontext() if self.channel.is_live else self._consumer.turns.take():
            count = self._feed.run(timeout)
        self._await_leaving()
        return count

    def acknowledge(self, position: Position | None = None) -> None:
        """Store `position` durably under the subscriber's name: it resumes there. Without a name, do nothing.

        With `async for`, it stops before the oldest event that another task holds, was cancelled on or has failed on.

        Args:
            position: an earlier position, if some delivered events have not been processed yet. It is stored as given.
        """
        if self._held is None:
            self._feed.acknowledge(self.position if position is None else position)
        elif position is None:
            self._held.acknowledge()
        else:
            self._feed.acknowledge(position)
            self._held.release(position)

    def seek(self, start: Start) -> None:
        """Continue from another position. Acknowledged events stay acknowledged.

        Raises PBIO_EVENTS_GONE; PBIO_BAD_OPTION, always on a live channel.
        """
        self._rewind_awaited()
        self._feed.seek(start)
        self._forget_abandoned()

    def close(self) -> None:
        """End the subscription, from any thread or a signal handler: a read returns after the current event.

        A named subscriber resumes where it left off, and its code at the sources stays until `unsubscribe` or until it
        expires. Without a name, nothing is kept: with the last subscriber, the code is removed.
        """
        self._consumer.closes += 1
        self._consumer.mark_stopped()
        if self._consumer.presence is not None and self.name is None:
            self._leave()

    def _leave(self) -> None:
        if not is_interrupting():
            self._await_leaving()
            self._feed.leave()
        elif self._leaving is None:
            leaving = threading.Thread(target=self._feed.leave, name="pbio close", daemon=False)
            leaving.start()
            self._leaving = leaving

    def _await_leaving(self) -> None:
        if self._leaving is not None and self._leaving is not threading.current_thread():
            self._leaving.join()

    def _rewind_awaited(self) -> None:
        """What is read ahead on a live channel stays in its queue, which all reads share."""
        if self._awaited is not None and not self.channel.is_live:
            self._awaited.rewind()

    def _forget_abandoned(self) -> None:
        if self._held is not None:
            self._held.forget_abandoned()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _in_turn(self, items: Iterator[T]) -> Iterator[T]:
        """Threads can share the queue of a live channel, but not a position in the log."""
        self._rewind_awaited()
        return items if self.channel.is_live else self._consumer.turns.iterate(items)

    def _check_open(self, timeout: Duration | None) -> None:
        """Up to 0.10.0, most subscriptions could be read after `close`; that still works if the read ends by itself."""
        if self._consumer.has_left or (self._consumer.closes and timeout is None):
            raise PbioError("PBIO_BAD_OPTION", "the subscription has ended", hint="subscribe again")
        if self._consumer.closes:
            warnings.warn(
                "reading a closed subscription is deprecated; subscribe again", DeprecationWarning, stacklevel=3
            )

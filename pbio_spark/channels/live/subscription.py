"""`LiveSubscription`: a subscription whose feed is the socket of a live channel."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import one_of, parse_keyword
from pbio_spark.base.quantities import Duration, Size, to_bytes, to_seconds
from pbio_spark.channels.live.feed import SocketFeed, no_past_to_error
from pbio_spark.channels.live.gaps import Gap
from pbio_spark.channels.live.inlet import Receipt
from pbio_spark.channels.live.messages import LONGEST_WAIT, Events
from pbio_spark.channels.live.queue import Arrival, LiveOptions
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.presence.subscribers import new_anonymous
from pbio_spark.channels.presence.watch import watch
from pbio_spark.channels.subscribe.calls import refuse_async
from pbio_spark.channels.subscribe.consumer import Demodulator, Handlers
from pbio_spark.channels.subscribe.eager import EagerSubscription, present_consumer
from pbio_spark.channels.subscribe.options import Start, SubscriptionOptions

if TYPE_CHECKING:
    from pbio_spark.channels.space import ChannelSpace


class LiveSubscription(EagerSubscription):
    """A subscriber of a live channel, from its creation until `close`. `Channel.subscribe` creates it.

    `submit` calls the handlers of its own process directly; `run` calls them for the events of other processes. Without
    handlers, events wait for `events` or `deliveries`.
    """

    _feed: SocketFeed

    def __init__(
        self,
        space: ChannelSpace,
        info: ChannelInfo,
        handlers: Handlers | None,
        presence: str,
        options: SubscriptionOptions,
        demodulator: Demodulator | None,
        live: LiveOptions,
    ) -> None:
        self._space = space
        self._consumer = present_consumer(space, info, handlers, presence, options, demodulator)
        self._feed = SocketFeed(self._consumer, space.id, space.tcp, live)

    @property
    def lost(self) -> int:
        """How many events it has not got, as far as it has read."""
        return self._feed.queue.losses.lost

    @lost.setter
    def lost(self, lost: int) -> None:
        self._feed.queue.losses.lost = lost

    @property
    def gaps(self) -> deque[Gap]:
        """The last thousand `Gap`s."""
        return self._feed.queue.losses.gaps

    @property
    def max_wait(self) -> float:
        """How many seconds a full queue holds sources back while the subscriber takes no event."""
        return self._feed.queue.flow.max_wait

    @max_wait.setter
    def max_wait(self, max_wait: float) -> None:
        self._feed.queue.flow.max_wait = max_wait

    def close(self) -> None:
        """End the subscription. Raises for events that the handlers have missed in a `submit`, unless `run` has."""
        super().close()
        self._feed.raise_loss()

    def __exit__(self, kind: object = None, *_: object) -> None:
        """A loss does not take the place of an exception that is under way."""
        super().close()
        if kind is None:
            self._feed.raise_loss()

    # For `Recording`, which stores messages without decoding them; the feed and its queue document these.

    def arrivals(self, timeout: Duration | None) -> Iterator[Arrival]:
        self._check_open(timeout)
        return self._feed.arrivals(timeout)

    def last_arrivals(self) -> Iterator[Arrival]:
        return self._feed.queue.last_arrivals()

    def expel(self, arrival: Arrival, error: PbioError) -> None:
        self._feed.queue.expel(arrival, error)

    def report(self, gap: Gap) -> None:
        self._feed.queue.report(gap)

    def abandon(self) -> None:
        self._feed.abandon()

    # The rest of the feed, which release 0.10.0 offered here.

    @property
    def serial(self) -> int:
        return self._feed.queue.serial

    @property
    def starts(self) -> dict[str, int]:
        return self._feed.queue.starts

    def put(self, source: str, events: Events, receipt: Receipt | None, reason: str = "") -> None:
        self._feed.queue.put(source, events, receipt, reason)

    def lose(self, source: str, reason: str) -> None:
        self._feed.queue.lose(source, reason)

    def call_handlers(self) -> None:
        self._feed.call_handlers()

    def tick(self) -> None:
        self._feed.queue.tick()
        self._feed.queue.renew_presence()


def live_options(
    info: ChannelInfo,
    name: str | None,
    start: Start,
    max_wait: Duration | None,
    capacity: Size | None,
    on_gap: Callable[[Gap], object] | None,
    on_full: str | None = None,
) -> LiveOptions:
    """Raises PBIO_BAD_OPTION."""
    if name is not None or start != "latest":
        raise no_past_to_error(info, "start=" if name is None else "name=")
    choices = one_of("drop_newest", "drop_oldest")
    drops_oldest = on_full is not None and parse_keyword("on_full", on_full, choices) == "drop_oldest"
    seconds = (0.0 if drops_oldest else 5.0) if max_wait is None else to_seconds(max_wait, "max_wait")
    if seconds > LONGEST_WAIT:
        reason = f"max_wait cannot be more than {LONGEST_WAIT:g} s"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="give a larger capacity, or use a durable channel")
    if on_gap is not None and not callable(on_gap):
        raise PbioError("PBIO_BAD_OPTION", f"on_gap cannot be {on_gap!r:.80}", hint="give a function of a Gap")
    on_gap = None if on_gap is None else refuse_async(on_gap, "on_gap")
    size = 16 << 20 if capacity is None else to_bytes(capacity, "capacity", least=1)
    return LiveOptions(seconds, size, on_gap, drops_oldest)


def subscribe(
    space: ChannelSpace,
    info: ChannelInfo,
    handlers: Handlers | None,
    options: SubscriptionOptions,
    demodulator: Demodulator | None,
    live: LiveOptions,
) -> LiveSubscription:
    """`Channel.subscribe` for a live channel, without a modulator."""
    presence = new_anonymous()
    if info.is_temporary:
        watch(space.history, space.folder, info, presence)
    return LiveSubscription(space, info, handlers, presence, options, demodulator, live)

"""What every subscriber has, wherever its events come from: a channel, types, handlers, and a presence in the space."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, NamedTuple, TypeAlias

from pbio_spark.base.errors import PbioError
from pbio_spark.base.forks import ProcessBound, fork_safe
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo, dropped_to_error
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.running import RunningLock
from pbio_spark.channels.presence.subscribers import Subscriber
from pbio_spark.channels.presence.watch import PRESENCE, release
from pbio_spark.channels.subscribe.calls import NeverRunError, ReadTurns, refuse_async
from pbio_spark.channels.subscribe.delivered import Event
from pbio_spark.channels.subscribe.options import OnError, SubscriptionOptions, check_handlers
from pbio_spark.channels.subscribe.plan import SubscriberPlanner
from pbio_spark.channels.subscribe.refusals import CodeRefusals
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore

Handler: TypeAlias = "Callable[[Event], object]"
Handlers: TypeAlias = "Handler | Mapping[Any, Handler | None]"
"""A handler, or one for each type in any spelling, and under None one for the rest; None only asks for the type."""

Demodulator: TypeAlias = "Callable[[Event], Any]"
"""Turns an event of the modulator into what the handler gets; None for nothing."""


class ChannelStage(NamedTuple):
    """A channel that a subscriber reads from the commit `first` on.

    Attributes:
        demodulators: each with the version of the first derivation whose events it gets.
    """

    channel: ChannelInfo
    first: int
    demodulators: list[tuple[int, Demodulator | None]]


class Consumer(ProcessBound):
    """The state of one subscription, which its feed works on.

    Attributes:
        name: under which its position is kept; None if it is not kept.
        presence: the name that keeps its channel derived at the sources; None if the channel does not depend on it.
        stages: the channel that is being read, and those that follow because `replace` has left shared code.
        handlers: by the name of a type of `planner`; under None, that of the other events.
        closes: how often `close` has been called. A read ends when this changes.
        has_left: whether the presence has ended, so that nothing more can be read.
    """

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
        self.folder, self.history, self.formats, self.options = folder, history, formats, options
        self.name = name
        self.bind_to_process()
        self.presence: str | None = None
        self.stages = [ChannelStage(info, 0, [(0, None)])]
        self._passed: list[tuple[ChannelStage, Position]] = []
        """Earlier stages with unacknowledged events, each with the position after its last event."""
        self.closes, self.has_left, self.turns = 0, False, ReadTurns()
        self.refusals = CodeRefusals(info.name.partition(subscribers.ANONYMOUS)[0])
        self._presence_lock = fork_safe(threading.Lock())
        self._running: RunningLock | None = None
        by_type = handlers if isinstance(handlers, Mapping) else {} if handlers is None else {None: handlers}
        check_handlers(by_type)
        by_type = {type_: None if own is None else refuse_async(own, "a handler") for type_, own in by_type.items()}
        types = [type_ for type_ in by_type if type_ is not None]
        self._is_typed = bool(types)
        self.planner = SubscriberPlanner(
            info, formats, types, options, takes_rest=None in by_type, look_up=history.channel
        )
        named = zip([*self.planner.types, None], [*(types or [None]), None], strict=True)
        self.handlers = {name: handler for name, type_ in named if (handler := by_type.get(type_)) is not None}
        self._on_error = None if options.on_error is None else refuse_async(options.on_error, "on_error")
        if self._on_error is not None and not self.handlers:
            hint = "give a handler too; in a loop over the events, catch your own errors"
            raise PbioError("PBIO_BAD_OPTION", "on_error= needs a handler", hint=hint)

    @property
    def channel(self) -> ChannelInfo:
        """The channel that is being read."""
        return self.stages[0].channel

    @property
    def stop(self) -> float:
        """The version of the first commit that is not read from `channel`."""
        return self.stages[1].first if len(self.stages) > 1 else math.inf

    def next_stage(self, end: Position) -> None:
        """Go on to the next channel. A named subscriber leaves the present one when it has acknowledged `end`."""
        with self._presence_lock:
            self._passed.append((self.stages.pop(0), end))
        self._enter_stage()
        if self.name is None:
            self._leave_passed(end)

    def return_to(self, position: Position) -> bool:
        """Go back to the stage of a position, as far as unacknowledged events have kept it; False if nothing moves."""
        present = self.stages[0]
        with self._presence_lock:
            while self._passed and position.version < self.stages[0].first:
                self.stages.insert(0, self._passed.pop()[0])
        if self.stages[0] is present:
            return False
        self._enter_stage()
        return True

    def _enter_stage(self) -> None:
        self.planner.channel = self.channel
        self.mark_running()

    def _list_channels(self) -> dict[int, ChannelInfo]:
        """The channels on which the subscriber is present, by their IDs."""
        passed = [stage for stage, _ in self._passed]
        return {stage.channel.id: stage.channel for stage in passed + self.stages}

    def _leave_passed(self, position: Position) -> None:
        """Leave the channels of the stages that end by a position, unless another stage returns to them."""
        with self._presence_lock:
            before = self._list_channels()
            self._passed = [(stage, end) for stage, end in self._passed if position < end]
            kept = self._list_channels()
        for channel in before.values():
            if channel.id not in kept:
                self._leave_channel(channel)

    def follow_type(self, form: Format) -> None:
        """Deliver the events of replaced code in their own type, unless the subscriber has asked for types."""
        if not self._is_typed:
            handler = next(iter(self.handlers.values()), None)
            self.planner.also_take(form)
            if handler is not None:
                self.handlers = dict.fromkeys(self.planner.types, handler) | self.handlers

    def handler_of(self, type_: str | None) -> Handler:
        """The handler of a type, behind the demodulator and `on_error`. Raises PBIO_BAD_OPTION if there is none."""
        if type_ not in self.handlers:
            reason = "the subscription has no handlers for these events"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="subscribe with a handler")
        handler = self.handlers[type_]
        if self.stages[0].demodulators != [(0, None)]:
            handler = partial(self._demodulate, handler)
        return handler if self._on_error is None else partial(_call_guarded, handler, self._on_error)

    def _demodulate(self, handler: Handler, event: Event) -> None:
        demodulators = self.stages[0].demodulators
        since, demodulator = demodulators[-1]
        if since and (event.derivation or 0) < since:
            demodulator = [older for since, older in demodulators if (event.derivation or 0) >= since][-1]
        result = event if demodulator is None else demodulator(event)
        if result is not None:
            handler(result)

    def dropped_to_error(self) -> PbioError:
        """PBIO_UNKNOWN_CHANNEL, for a channel that has been dropped."""
        is_recreated = self.history.channel_named(self.channel.name) is not None
        return dropped_to_error(self.channel.name, recreated=is_recreated).at(file=self.folder.root)

    def store_position(self, name: str, position: Position) -> Subscriber | None:
        """Store a position under a name, and return where a restart resumes; None if the subscriber has left."""
        self._leave_passed(position)
        with self._presence_lock:
            if self.has_left:
                return None
            store = partial(subscribers.acknowledge, self.folder, expire_after=self.options.expire_after)
            stored = [store(stage.channel.id, name, position) for stage, _ in self._passed]
            stored.append(store(self.channel.id, name, position, version=self.planner.version))
            return stored[0]

    def mark_running(self) -> None:
        """Show publishers that a process reads `channel` under the subscriber's name."""
        self.mark_stopped()
        if self.name is not None and not self.closes:
            self._running = RunningLock(self.folder, self.channel.id, self.name)

    def mark_stopped(self) -> None:
        """Undo `mark_running`. It waits for nothing, so a signal handler may call it."""
        if self._running is not None:
            self._running.release()

    def renew_presence(self) -> None:
        """Keep `vacuum` from taking a subscriber without a name for dead, and removing its code."""
        if self.presence is not None and self.name is None:
            with self._presence_lock:
                for channel in () if self.has_left else [stage.channel.id for stage in self.stages]:
                    subscribers.acknowledge(self.folder, channel, self.presence, Position(channel), PRESENCE)

    def leave(self) -> bool:
        """End the presence: with the last subscriber, the code at the sources goes. False if it had ended before."""
        with self._presence_lock:  # another thread may be renewing it
            if self.has_left:
                return False
            self.has_left = True
        for channel in self._list_channels().values():
            self._leave_channel(channel)
        return True

    def _leave_channel(self, channel: ChannelInfo) -> None:
        if self.is_inherited and self.name is None:  # the code at the sources stays the parent's
            return
        if self.presence is not None and (channel.is_temporary or not channel.is_live):
            subscribers.forget(self.folder, channel.id, self.presence)
            release(self.history, self.folder, channel.id)


def _call_guarded(handler: Handler, on_error: OnError, event: Event) -> None:
    try:
        handler(event)
    except NeverRunError:
        raise
    except Exception as error:
        on_error(event, error)

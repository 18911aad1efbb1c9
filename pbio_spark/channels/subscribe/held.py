"""`HeldEvents`: how far a subscriber can acknowledge while several tasks work on its events.

A task *holds* the event that it got last, until it acknowledges, asks for the next one, or returns. If it is cancelled
or fails before that, the event stays held. Say that task A holds event 0, and task B acknowledges after event 3.
Nothing is stored yet. Once A asks for its next event, the position after event 3 is stored.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Iterator
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, TypeAlias

from pbio_spark.base.forks import fork_safe
from pbio_spark.channels.position import Position
from pbio_spark.channels.subscribe.delivered import Event

if TYPE_CHECKING:
    from pbio_spark.channels.subscribe.subscription import EventFeed

Task: TypeAlias = "asyncio.Task[Any]"

log = logging.getLogger("pbio_spark.channels")

_reader: ContextVar[Task | None] = ContextVar("reader", default=None)
"""The task that has asked for events. `asyncio.to_thread` carries it into the thread that acknowledges."""


class HeldEvents:
    """The events that tasks have taken from the feed of a named subscriber, and have not dealt with."""

    def __init__(self, feed: EventFeed, name: str) -> None:
        self._feed = feed
        self._name = name
        self._lock = fork_safe(threading.RLock())
        self._held: dict[Task, Position | None] = {}
        """By each task that reads, the position of its event; None while it has none."""
        self._abandoned: set[Position] = set()
        """The events of tasks that were cancelled or have failed."""
        self._requested = self._stored = Position(0)
        self._reported: Position | None = None

    def ask(self) -> Task | None:
        """Note that the current task has dealt with its event, and return that task."""
        task = _current_task()
        if task is not None:
            with self._lock:
                if task not in self._held:
                    self._remove_ended()
                    _reader.set(task)
                self._held[task] = None
        return task

    def take(self, events: Iterator[Event], task: Task | None) -> Event | None:
        """Give a task the next of some events. No thread sees the feed move before the event is held."""
        with self._lock:
            event = next(events, None)
            if event is not None and task is not None:
                self._held[task] = event.position
        return event

    def acknowledge(self) -> None:
        """Acknowledge the caller's event, and all others before the oldest one that is held."""
        with self._lock:
            self._remove_ended()
            caller = _reader.get()
            if caller not in self._held and len(self._held) == 1 and _current_task() is None:
                (caller,) = self._held  # `run_in_executor` does not say which task has called it
            if caller in self._held:
                self._held[caller] = None
            self._requested = self._feed.position
            limit = self._find_limit()
        self._store(limit)
        if limit in self._abandoned and limit != self._reported:
            self._reported = limit
            log.warning(
                "the subscriber %r acknowledges nothing from event %s on, whose task was cancelled or has failed; "
                "these events come again after a restart or seek('%s')",
                self._name,
                limit,
                limit,
            )

    def catch_up(self) -> None:
        """Store more of an acknowledgement that was cut short, if the events in its way have been dealt with."""
        with self._lock:
            self._remove_ended()
            limit = self._find_limit()
        if limit > self._stored:
            self._store(limit)

    def release(self, end: Position) -> None:
        """Release the events before a position, which the program has acknowledged expressly."""
        with self._lock:
            self._abandoned = {position for position in self._abandoned if position >= end}
            for task, position in self._held.items():
                if position is not None and position < end:
                    self._held[task] = None

    def forget_abandoned(self) -> None:
        """Stop waiting for tasks that have ended, since the program has chosen where to go on."""
        with self._lock:
            self._remove_ended()
            self._abandoned.clear()
            self._requested = self._stored

    def _find_limit(self) -> Position:
        held = (position for position in self._held.values() if position is not None)
        return min((self._requested, *self._abandoned, *held))

    def _store(self, position: Position) -> None:
        self._feed.acknowledge(position)
        self._stored = position

    def _remove_ended(self) -> None:
        for task in [task for task in self._held if task.done()]:
            position = self._held.pop(task)
            # An ended task has a stack only if it has failed. `exception()` would keep asyncio from logging the error.
            if position is not None and (task.cancelled() or task.cancelling() or task.get_stack(limit=1)):
                self._abandoned.add(position)


def _current_task() -> Task | None:
    try:
        return asyncio.current_task()
    except RuntimeError:  # this thread runs no loop
        return None

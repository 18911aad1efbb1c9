"""`Sending`: one submission on its way to the subscribers of other processes and of this one."""

from __future__ import annotations

import time

from msgspec import Struct

from pbio_spark.channels.live.answers import Awaited
from pbio_spark.channels.live.inlet import Recipient
from pbio_spark.channels.live.messages import Events
from pbio_spark.channels.live.outlet import Outlet, Route
from pbio_spark.channels.publish.delivery import NotDeliveredError


class Sending(Struct, gc=False):
    """Collects what is left to do once the locks of the routes are released.

    Attributes:
        seconds: how long to wait until the handlers have run; None not to wait, so that messages have no tickets.
        has_written: whether code has written to a shared block.
        awaited: the answers to come.
        local: the subscriptions of this process that have got events.
    """

    outlet: Outlet
    seconds: float | None = None
    has_written: bool = False
    awaited: list[Awaited] = []
    local: list[Recipient] = []

    def send(self, route: Route, events: Events) -> None:
        """Number events, and hand them to ZeroMQ and to the queues of this process. Call it with the route's lock."""
        node = self.outlet.node
        if self.seconds is not None:
            events.ticket = node.answers.ticket()
        self.outlet.send(route, events, self.awaited)
        if events.channel in node.sinks:
            if self.seconds is not None:
                self.awaited.append(node.answers.expect(events.ticket, node.id))
            self.local += node.deliver(node.id, events)

    def confirm(self, seconds: float, root: str) -> None:
        """Wait for the answers. Raises PBIO_NOT_DELIVERED."""
        deadline = time.monotonic() + seconds
        if not (late := self.outlet.node.answers.collect(self.awaited, seconds)):
            return
        is_overdue = time.monotonic() >= deadline
        trouble = f"have not handled them within {seconds:g} s" if is_overdue else "have lost them or cannot be reached"
        reason = f"the events are sent, but subscribers in the processes {', '.join(sorted(late)[:10])} {trouble}"
        if any(process not in late for _, process in self.awaited):
            hint = "other subscribers have them, and would get them twice if they were submitted again"
        else:
            hint = "check that these processes read and can be reached; events that are submitted again may come twice"
        error = NotDeliveredError("PBIO_NOT_DELIVERED", reason, file=root, hint=hint)
        error.version = None
        raise error

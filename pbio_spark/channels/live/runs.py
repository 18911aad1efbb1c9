"""Joins the single events of a burst at their subscriber, which then queues, grants and decodes them as one message.

A source hands each event to ZeroMQ before `submit` returns, so a burst is many small messages. A *run* keeps these
messages as they were sent. Whatever cannot take it whole, such as `deliveries` or an error, gets them one by one.
"""

from __future__ import annotations

from typing import Annotated, Literal, TypeAlias

import msgspec
import zmq
from msgspec import Meta, MsgspecError

from pbio_spark.channels.live.messages import EVENTS_TAG, OVERHEAD, Events
from pbio_spark.channels.live.sockets import NOW, Received, Receiver, identity_to_process

_SMALL = 4096
"""Only messages of fewer bytes are joined."""


class _Single(Events, tag=EVENTS_TAG):
    """Only a message that may be joined decodes as this. Copying a few bytes costs less than a view of them."""

    count: Annotated[int, Meta(ge=1, le=1)] = 0
    items: bytes = b""  # type: ignore[assignment]
    ticket: Literal[0] = 0
    sequences: None = None
    event_times: None = None
    spent: None = None


class JoinedRun(Events):
    """Consecutive single events of one source, channel, format and derivation. It has no `items`, and is never sent."""

    parts: list[Events] = []  # noqa: RUF012 - msgspec copies it
    overhead: int = 0  # type: ignore[misc]  # all bytes of the parts count here


Runs: TypeAlias = dict[bytes, list[Events]]
"""The parts of runs, by the identity of their connection."""

_decode_single = msgspec.msgpack.Decoder(_Single).decode


def join(parts: list[Events]) -> Events:
    first = parts[0]
    if len(parts) == 1:
        return first
    size = sum([len(part.items) for part in parts]) + OVERHEAD * len(parts)
    return JoinedRun(
        first.channel, first.number, len(parts), first.format, time=parts[-1].time, parts=parts, overhead=size
    )


def drain(receiver: Receiver, channel: int, room: int, runs: Runs) -> tuple[int, Received | None]:
    """Add the waiting single events of a channel to the runs of their connections, up to about `room` bytes.

    Returns the room that is left, and the first other message if there is one. It never waits.
    """
    recv, sender, last = receiver.recv, b"", None
    run: list[Events] = []
    try:
        while True:
            # Asking whether a message has a third frame costs more than reading it, and such a frame shows here.
            if (identity := recv(NOW)) != sender:
                if run and not receiver.has_more():
                    del run[-1]
                    return 0, (identity_to_process(sender), None)
                sender, run = identity, runs.setdefault(identity, [])
                last = run[-1] if run else None
            size = len(data := recv(NOW))
            room -= size + OVERHEAD
            try:
                single = _decode_single(data) if size < _SMALL else None
            except MsgspecError, ValueError, RecursionError:
                single = None
            if single is None or single.channel != channel or room <= 0:
                return room, receiver.end_message(sender, data)
            if last and (
                single.number != last.number + 1 or single.format != last.format or single.derivation != last.derivation
            ):
                return room, receiver.end_message(sender, data)
            run.append(last := single)
    except zmq.Again:
        return 0, None
    except BaseException:
        receiver.drop_rest()
        raise

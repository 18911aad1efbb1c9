"""How far a stream of channels is behind its log."""

from __future__ import annotations

from collections import deque

from pbio_spark.channels import EventRange, LogFollower, LogOffset, Position


class StreamLag:
    """Counts the events after a stream's last batch. It reads each commit once, however long the stream is behind."""

    def __init__(self, log: LogFollower) -> None:
        """
        Args:
            log: a follower of its own, since reading ahead changes which channels a follower has.
        """
        self._log = log
        self._version = 0
        """The first commit that is not counted."""
        self._pieces: deque[EventRange] = deque()
        self._events = self._bytes = 0

    def count(self, reached: LogOffset, end: Position) -> tuple[int, int]:
        """The events between two places, and their bytes. Neither place may be before that of an earlier call."""
        self._version = max(self._version, reached.position.version)
        while Position(self._version) < end and (pieces := self._log.read(self._version, reached)) is not None:
            for piece in pieces:
                if (unread := piece.between(reached.start(piece.group.channel), None)) is not None:
                    self._pieces.append(unread)
                    self._add(unread, 1)
            self._version = self._log.after(self._version)
        self._log.forget(self._version)
        while self._pieces:
            self._add(first := self._pieces.popleft(), -1)
            if (unread := first.between(reached.start(first.group.channel), None)) is not None:
                self._pieces.appendleft(unread)
                self._add(unread, 1)
                break
        return self._events, self._bytes

    def _add(self, piece: EventRange, sign: int) -> None:
        self._events += sign * piece.events
        self._bytes += sign * piece.bytes

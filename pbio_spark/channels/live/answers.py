"""`PendingAnswers`: the tickets of a process, and waiting until its peers have answered them."""

from __future__ import annotations

import time
from itertools import count
from typing import TypeAlias

from pbio_spark.channels.live.messages import Answer
from pbio_spark.channels.live.peers import Peers
from pbio_spark.channels.live.reader import SLICE, SocketReader

Awaited: TypeAlias = tuple[int, str]
"""A ticket, and the process that must answer it."""


class PendingAnswers:
    """Threads may share one."""

    def __init__(self, own: str, reader: SocketReader, peers: Peers) -> None:
        self._own, self._reader, self._peers = own, reader, peers
        self._tickets = count(1)
        self._answers: dict[Awaited, bool | None] = {}

    def ticket(self) -> int:
        return next(self._tickets)

    def expect(self, ticket: int, process: str) -> Awaited:
        """Call it before a message with a ticket is sent; `collect` must follow."""
        self._answers[ticket, process] = None
        return ticket, process

    def give(self, ticket: int, process: str, is_done: bool) -> None:
        """Answer the ticket of a process, which may be this one."""
        if process == self._own:
            self.settle((ticket, process), is_done)
            self._reader.wake()
        else:
            self._peers.tell(process, Answer(ticket, is_done))

    def settle(self, awaited: Awaited, is_done: bool) -> None:
        if self._answers.get(awaited, True) is None:
            self._answers[awaited] = is_done

    def settle_all(self, process: str, is_done: bool) -> None:
        for awaited in list(self._answers):
            if awaited[1] == process:
                self.settle(awaited, is_done)

    def collect(self, awaited: list[Awaited], seconds: float, follows_grants: bool = False) -> set[str]:
        """Wait for answers; returns the processes that have given none in time, or a negative one.

        Args:
            follows_grants: whether the time begins again at each grant of a process that has yet to answer.
        """
        left = awaited.copy()

        def is_over() -> bool:
            while left and self._answers[left[-1]] is not None:
                left.pop()
            return not left

        try:
            end = time.monotonic() + seconds
            while not self._reader.wait(is_over, min(end - time.monotonic(), SLICE)) and time.monotonic() < end:
                for ticket, process in left:
                    if not self._peers.may_answer(process):
                        self.settle((ticket, process), False)
                    elif follows_grants and (link := self._peers.link(process)) is not None:
                        end = max(end, link.granted + seconds)
            return {process for ticket, process in awaited if not self._answers[ticket, process]}
        finally:
            for key in awaited:
                self._answers.pop(key, None)

"""`pbio space concentrate`: one committer for the processes of a machine."""

from __future__ import annotations

import math
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import takewhile
from typing import TYPE_CHECKING, Annotated

from pbio_spark.cli.console import duration, printable_path, size
from pbio_spark.cli.space.derive import Root
from pbio_spark.storage.backoff import Backoff

if TYPE_CHECKING:
    from pbio_spark.channels import Concentrator

_REPORT = 10.0
"""Seconds between two lines."""
_LOOK = 0.1


def concentrate(
    root: Root,
    linger: Annotated[
        float, duration(least=0, most=10_000, unit="ms", doc="How long a publication may wait for others.")
    ] = 3,
    waiting: Annotated[int, size(least=1, doc="The most that waits for a commit; further senders wait.")] = 64 << 20,
    publication: Annotated[int, size(least=1, doc="Writers commit larger publications themselves.")] = 4 << 20,
    seconds: Annotated[
        float | None, duration("--for", least=0, doc="Stop after so long, instead of at SIGTERM.")
    ] = None,
) -> None:
    """Commit for the writers of this machine and user, many publications at once, until SIGINT or SIGTERM. They find
    it by themselves, and publish on their own without it.

    \b
    Example:
      pbio space concentrate space --for 0.1
    """
    from pbio_spark.channels import ChannelSpace, Concentrator, ConcentratorLimits

    limits = ConcentratorLimits(linger / 1000, publication, waiting)
    made = Concentrator(ChannelSpace.open(root, concentrator="off"), limits)
    with until_signal(math.inf if seconds is None else seconds) as reports, made:
        print(
            f"{printable_path(root)}: process {made.process} commits for the writers at {made.place.socket}", flush=True
        )
        reported = 0
        for is_due in reports:
            if made.failure is not None:
                break
            if is_due and made.totals.publications != reported:
                print(f"{printable_path(root)}: {_said(made)}, writers: {made.writers}", flush=True)
                reported = made.totals.publications
    print(f"{printable_path(root)}: {_said(made)}")
    if made.failure is not None:
        raise made.failure


@contextmanager
def until_signal(seconds: float) -> Iterator[Iterator[bool]]:
    """Steps of a tenth of a second until SIGINT or SIGTERM, or for some seconds; each says whether a report is due."""
    signals: list[int] = []

    def stop(number: int, _: object) -> None:
        signals.append(number)
        signal.signal(number, signal.SIG_DFL)  # a second signal ends a process whose disk does not answer

    def steps() -> Iterator[bool]:
        due = time.monotonic() + _REPORT
        for _ in takewhile(lambda _: not signals, Backoff(_LOOK).attempts(seconds)):
            if is_due := time.monotonic() >= due:
                due = time.monotonic() + _REPORT
            yield is_due

    before = {number: signal.signal(number, stop) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        yield steps()
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _said(made: Concentrator) -> str:
    totals = made.totals
    return f"publications: {totals.publications}, events: {totals.events}, commits: {totals.commits}"

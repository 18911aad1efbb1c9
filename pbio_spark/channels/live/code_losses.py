"""The events that the code of a live channel has not turned into its own: it has trapped on them, or has not run.

A durable channel notes these in its commits. Here their numbers are left out, so that subscribers see a gap.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from pbio_spark.channels.derive.derivatives import Derivatives
from pbio_spark.channels.derive.losses import LOSS
from pbio_spark.channels.log.state import State


class CodeLoss(NamedTuple):
    """At most so many events that a channel lacks; a filter might have dropped some."""

    channel: int
    size: int
    reason: str


def list_losses(made: Derivatives, state: State, source: str) -> Iterator[CodeLoss]:
    """What a channel has missed, those derived from it lack too."""
    at_least = Counter(made.refused.keys())  # `period` makes events without any
    for channel, size in (made.count_missed() | at_least).items():
        reason = _explain(made, channel, state, source)
        yield CodeLoss(channel, size, reason)
        yield from (CodeLoss(below, size, reason) for below, _ in state.descendants([channel]))


def _explain(made: Derivatives, channel: int, state: State, source: str) -> str:
    if channel in made.refused:
        return f"it has refused the code: {made.refused[channel]}"
    if made.lost[channel]:
        return LOSS
    if channel in made.traps:
        return f"the code has trapped: {made.traps[channel]}"
    return f"it has suspended the code: {state.derived.reports[channel][source].reason}"

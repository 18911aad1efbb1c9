"""`Derivatives`: what is derived from some events, with the reports for their commit."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.commit import Change, Data, Held, Made
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.derive.step import Tally
from pbio_spark.channels.log.state import ChannelInfo, State

log = logging.getLogger("pbio_spark.channels")


@dataclass(slots=True)
class Derivatives:
    """The events derived from some events, and the reports, by the IDs of derived channels.

    Attributes:
        refused: why a channel's events could not be derived.
        made: how many events were seen and made.
        traps: the reason of the first trap of a program.
        lost: how many events the version that its code sees cannot hold.
        skipped: on how many events its code has not run, since it is refused or suspended.
        doubted: the doubt about a stored step by which events have reached its code.
        states: by channel and producer, the states after deriving in order.
        basis: the states before, on which the result depends.
        due: by channel and producer, when `period` is to run next, in microseconds since 1970 UTC.
        waiting: by live channel, the events that `dequeue` has yet to see.
        blocks, writes: by writable block, the version that programs were lent, and what they have made of it.
    """

    events: list[Prepared] = field(default_factory=list)
    refused: dict[int, str] = field(default_factory=dict)
    made: dict[int, Made] = field(default_factory=dict)
    traps: dict[int, str] = field(default_factory=dict)
    lost: Counter[int] = field(default_factory=Counter)
    skipped: Counter[int] = field(default_factory=Counter)
    doubted: dict[int, Doubt] = field(default_factory=dict)
    states: list[tuple[int, str, Held]] = field(default_factory=list)
    basis: list[tuple[int, str, Held]] = field(default_factory=list)
    due: dict[tuple[int, str], int] = field(default_factory=dict)
    waiting: dict[int, list[Prepared]] = field(default_factory=dict)
    blocks: dict[int, int] = field(default_factory=dict)
    writes: dict[int, Change] = field(default_factory=dict)

    def is_current(self, state: State, now: int) -> bool:
        """Whether the parameters and states that were used still apply, at a time in microseconds since 1970 UTC."""
        is_held = all(state.derived.held(channel, producer) == held for channel, producer, held in self.basis)
        known = state.derived.blocks
        is_lent = all(block in known and known[block].version == version for block, version in self.blocks.items())
        return is_held and is_lent and state.is_current(self.made.values(), now)

    def report(
        self,
        child: ChannelInfo,
        events: Sequence[Prepared],
        made: Sequence[Prepared],
        tally: Tally,
        doubt: Doubt | None,
    ) -> None:
        """Count what was made of some events for a channel."""
        if doubt is not None:
            self.doubted[child.id] = doubt
        seen, came = (sum(one.groups.events for one in some) for some in (events, made))
        before, after = (sum(_bytes(one.groups) for one in some) for some in (events, made))
        refused = seen + tally.emitted - came - (tally.trapped - tally.runs)
        self._plus(Made(child.id, child.version, seen, came, tally.trapped, after, before, refused))
        if tally.trapped:
            self.traps.setdefault(child.id, tally.reason)
            log.warning(
                "channel %s: a program ended in a trap on %d events, which are left out; the first: %s",
                child.name,
                tally.trapped,
                tally.reason,
                extra={"code": "PBIO_TRAP"},
            )

    def refuse(self, child: ChannelInfo, error: Exception, events: Iterable[Prepared]) -> None:
        """Note why nothing was derived from some events."""
        self.refused[child.id] = str(error) or repr(error)
        self.skipped[child.id] += (count := sum(one.groups.events for one in events))
        if isinstance(error, PbioError) and error.code == "PBIO_REJECTED":
            self.lost[child.id] += count

    def add(self, other: Derivatives) -> None:
        """Add what was derived from later events."""
        self.events += other.events
        self.refused |= other.refused
        self.traps |= other.traps
        self.lost += other.lost
        self.skipped += other.skipped
        self.doubted |= other.doubted
        self.states += other.states
        self.writes |= other.writes
        for one in other.made.values():
            self._plus(one)

    def to_data(self, state: State, source: str) -> Data:
        """A commit with the reports and the states, but without events."""
        suspended = tuple(
            (channel, f"{count} events in a row ended in a trap; the first: {self.traps.get(channel, '')}")
            for channel, count in state.derived.exhausted(self.made.values(), source, state.channels)
        )
        data = Data(state.control, (), Groups(), refused=tuple(self.refused.items()), suspended=suspended)
        data = replace(data, writes=tuple(self.writes.values()), lost=tuple(self._list_lost(state).items()))
        data = replace(data, missed=tuple(self._list_missed(state).items()))
        data = replace(
            data, doubted=tuple((key, one.code, one.reason) for key, one in self._list_doubted(state).items())
        )
        return replace(data, source=source, made=tuple(self.made.values()), states=tuple(self.states))

    def count_missed(self) -> Counter[int]:
        """By channel, the events on which its code has trapped, or has not run."""
        return self.skipped + Counter({channel: one.trapped for channel, one in self.made.items()})

    def _list_lost(self, state: State) -> Counter[int]:
        return self.lost + _pass_down(self.lost, state)

    def _list_missed(self, state: State) -> Counter[int]:
        """The further losses that no report of the commit shows."""
        suspended = Counter({channel: count for channel, count in self.skipped.items() if channel not in self.refused})
        return suspended + _pass_down(self.count_missed() - self.lost, state)

    def find_doubt(self, channel: int, state: State) -> Doubt | None:
        """The doubt of a channel, or of one that it is derived from."""
        # The state of a live source may lack the channels above.
        while channel not in self.doubted and (info := state.channels.get(channel)) and info.derivation:
            channel = info.derivation.parent
        return self.doubted.get(channel)

    def _list_doubted(self, state: State) -> dict[int, Doubt]:
        """The channels below one have its doubt too."""
        inherited = {below: one for key, one in self.doubted.items() for below, _ in state.descendants([key])}
        return inherited | self.doubted

    def _plus(self, one: Made) -> None:
        known = self.made.get(one.channel)
        self.made[one.channel] = one if known is None else known.plus(one)


def _pass_down(losses: Counter[int], state: State) -> Counter[int]:
    """What the channels below some others lack because of their losses."""
    below = Counter[int]()
    for channel, count in losses.items():
        below.update({child: count for child, _ in state.descendants([channel])})
    return below


def _bytes(groups: Groups) -> int:
    return int((groups.rows["end"] - groups.rows["start"]).sum())

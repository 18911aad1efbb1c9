"""Whether a peer lives: a state machine without I/O. `peers` feeds it facts and the time, and carries out its actions.

Silence alone costs a peer nothing, since a suspended process reads on when it resumes. A broken connection costs it
events, but `sync` still misses it. Only death ends that. A partition, from the first answer to the first after it:

>>> peer = Liveness(now=0)
>>> for now, fact in (0, Fact.HEARD), (10, Fact.TIMEOUT), (12, Fact.BROKE), (17, Fact.FAILED), (60, Fact.HEARD):
...     print([action.name for action in peer.note(fact, now)], peer.state.name)
[] UP
['WARN'] SILENT
[] BROKEN
['LOSE'] UNREACHABLE
['MEET'] UP
"""

from __future__ import annotations

from enum import Enum, auto
from math import inf
from typing import NamedTuple


class PeerState(Enum):
    NEW = auto()  # It has been dialled.
    UP = auto()  # Messages pass both ways.
    SILENT = auto()  # It is sent its events, but nobody waits for it to join in.
    BROKEN = auto()  # ZeroMQ is connecting again.
    UNREACHABLE = auto()  # Its events are only counted, and it is dialled until it answers or dies.
    DEAD = auto()


class Fact(Enum):
    HEARD = auto()  # It has answered, and the connections to it stand. Other messages prove only one direction.
    OVERDUE = auto()  # A caller has waited for its answer in vain.
    BROKE = auto()  # A connection has ended, so messages may be lost.
    FAILED = auto()  # A connection cannot be made, or carries nothing.
    RUNS = auto()  # It goes on renewing its entry, so it is not suspended.
    DIED = auto()  # On this machine, its socket is closed; for others, see `judge`.
    TIMEOUT = auto()  # The time of the state is over.


class Action(Enum):
    WARN = auto()  # Name the peer in a warning.
    LOSE = auto()  # Drop what waits for it, fail its tickets, and report a gap.
    MEET = auto()  # Exchange wishes and positions again.
    BURY = auto()  # As LOSE; also remove its entry, and forget it.


NEW, UP, SILENT, BROKEN, UNREACHABLE, DEAD = PeerState

# All times are in seconds.
PATIENCE = 5.0  # for an answer, or for a connection
SILENCE = 10.0  # without an answer, or without an acknowledgement of TCP
HEARTBEAT = 3.0  # without an answer, before the peer is asked for one
QUIET = 4.5  # without an answer, after which the peer may have run out of patience with this process
SURVEY = 5.0  # between two looks at the directory; a process with TCP renews its entry at each
RENEWAL = 60.0  # between two renewals by other processes, and by all up to release 1.6.0
GRACE = 6.0  # by which a renewal may be late
RETENTION = SURVEY + GRACE  # after its last renewal, for which the entry of a dead source stays for sinks to read
FORGOTTEN = 600.0  # without a renewal, after which a peer that nobody can ask is dead

# fmt: off
TABLE: dict[PeerState, tuple[float, tuple[PeerState | None, ...]]] = {
    # state       lasts      HEARD OVERDUE BROKE   FAILED       RUNS         DIED  TIMEOUT
    NEW:         (PATIENCE, (UP,   SILENT, BROKEN, UNREACHABLE, None,        DEAD, SILENT)),
    UP:          (SILENCE,  (UP,   SILENT, BROKEN, UNREACHABLE, None,        DEAD, SILENT)),
    SILENT:      (inf,      (UP,   None,   BROKEN, UNREACHABLE, UNREACHABLE, DEAD, None)),
    BROKEN:      (PATIENCE, (UP,   None,   None,   UNREACHABLE, None,        DEAD, UNREACHABLE)),
    UNREACHABLE: (inf,      (UP,   None,   None,   None,        None,        DEAD, None)),
    DEAD:        (inf,      (None, None,   None,   None,        None,        None, None)),
}
"""How long each state lasts, and the state that each fact leads to; None changes nothing."""
# fmt: on


class Liveness:
    """The state of one peer."""

    def __init__(self, now: float) -> None:
        self.state = NEW
        self._entered = now
        self._asked = -inf
        self._is_named = False

    def note(self, fact: Fact, now: float) -> list[Action]:
        """Follow the table, and return what must be done. `TIMEOUT` counts only once the time is over."""
        before = self.state
        seconds, successors = TABLE[before]
        after = successors[fact.value - 1]
        if after is None or (fact is Fact.TIMEOUT and now - self._entered < seconds):
            return []
        self.state = after
        self._entered = now
        if after is UP:
            self._asked = now
            self._is_named = False
            return [Action.MEET] if before in (BROKEN, UNREACHABLE) else []
        if after is DEAD:
            return [Action.BURY]
        if after is BROKEN:
            self._asked = -inf
            return []
        actions = [] if self._is_named else [Action.WARN]
        self._is_named = True
        return [*actions, Action.LOSE] if after is UNREACHABLE else actions

    def is_in_touch(self, now: float) -> bool:
        """Whether the peer is new or has just been heard, so that it cannot have subscribed unnoticed."""
        return self.state in (NEW, UP) and now - self._entered < QUIET

    def hasten_heartbeat(self) -> None:
        """Ask a silent peer that speaks again at once, before its renewals count against it."""
        if self.state is SILENT:
            self._asked = -inf

    def take_heartbeat(self, now: float) -> bool:
        """Whether to ask the peer for an answer now."""
        is_due = now - self._asked >= HEARTBEAT
        if is_due:
            self._asked = now
        return is_due


class Evidence(NamedTuple):
    """What is known of a peer of another machine that is not `UP`.

    Attributes:
        age: the seconds since it has written its entry.
        renewal: the seconds after which it would write it again.
        renewals: how often it was seen to do so since it was last heard.
        is_listed: whether the entry is still there.
        is_connected: whether the connection over which it has once answered still stands.
        is_vacant: whether its address refuses connections, or is that of another process.
        is_replaced: whether a later process of the same host answers at its address.
    """

    age: float
    renewal: float = SURVEY
    renewals: int = 0
    is_listed: bool = True
    is_connected: bool = False
    is_vacant: bool = False
    is_replaced: bool = False


def judge(evidence: Evidence) -> Fact | None:
    """The fact that follows, if any.

    A vacant address proves no death: a firewall, an unpublished port and a loopback address refuse connections too. Nor
    does an old entry, whose process may be cut off from the space. Both together do.
    """
    has_lapsed = evidence.age > evidence.renewal + GRACE
    is_absent = evidence.is_vacant or not evidence.is_listed or evidence.age > FORGOTTEN
    if evidence.is_replaced or (has_lapsed and is_absent and not evidence.is_connected):
        return Fact.DIED
    # The first renewal of a process that has just resumed may be faster than its first answer.
    return Fact.RUNS if evidence.renewals > 1 else None

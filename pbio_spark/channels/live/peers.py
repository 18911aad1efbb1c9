"""`Peers`: the links of a process. It turns what happens to them into facts for `liveness`, and does what that says."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count

import zmq

from ecode.support.escaping import valid_text
from ecode.support.remedies import recall_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.live.descriptors import MORE_FILES, PER_LINK, count_spare
from pbio_spark.channels.live.directory import Directory, Entry, Role
from pbio_spark.channels.live.liveness import FORGOTTEN, Action, Fact, Liveness, PeerState
from pbio_spark.channels.live.messages import HEARTBEAT_TICKET, Bye, Message, Ping
from pbio_spark.channels.live.outage import OutageGuard
from pbio_spark.channels.live.reader import SocketReader
from pbio_spark.channels.live.sockets import Link
from pbio_spark.channels.live.tcp import explain_unreached

log = logging.getLogger("pbio_spark.channels")

UNREACHED = "it cannot be reached"

_MOST_REMEMBERED = 10_000
_LONGEST_STEP = 1.0
"""The most seconds that count between two ticks: a process that has stood still must not blame its peers."""
_UMASK = "run that process with umask 002 and a group that all users share; if it has ended, remove this file"
_TCP = "open the space with tcp=LiveTcp(host, key) in both processes, with keys that trust each other, and restart both"


@dataclass(slots=True, eq=False)
class LivePeer:
    """Another process that has been dialled.

    Attributes:
        has_spoken: whether any message of it has come.
        has_answered: whether an answer has come that is not yet a fact, since the link is not up.
        was_up: whether messages have ever passed both ways.
        is_same_connection: whether no connection has ended since they last did.
        written, renewals: since then, the last time that was seen on its entry, and how often that has changed.
    """

    entry: Entry
    link: Link
    liveness: Liveness
    has_spoken: bool = False
    has_answered: bool = False
    was_up: bool = False
    is_same_connection: bool = False
    written: float | None = None
    renewals: int = 0


class Peers:
    """Threads may share one. Its lock comes before those of the parts, which it calls through `on_meet` and `on_loss`.

    Attributes:
        known: by the IDs of their processes.
        shunned: the last processes that have left, cannot be dialled, or have sent what is no message.
        has_rivals: is set when two peers have one address, so that one of them may be dead.
    """

    def __init__(
        self,
        directory: Directory,
        guard: OutageGuard,
        reader: SocketReader,
        on_meet: Callable[[Link], None],
        on_loss: Callable[[str, str], None],
    ) -> None:
        self._directory, self._guard, self._reader = directory, guard, reader
        self._on_meet, self._on_loss = on_meet, on_loss
        self._root = directory.folder.root
        self._lock = threading.RLock()
        self.known: dict[str, LivePeer] = {}
        self.shunned: dict[str, None] = {}
        self.has_rivals = threading.Event()
        self._warned = deque[str](maxlen=_MOST_REMEMBERED)
        self._now = self._ticked = time.monotonic()

    # Questions

    def listed(self, role: Role) -> list[str]:
        """The other processes of a role in the directory; the dead ones of this machine are removed."""
        others = self._directory.list_others(role)
        dead = {process for process in others if process not in self.known and self._directory.is_dead(process)}
        for process in dead:
            self._directory.remove(process, with_files=True)
        return [process for process in others if process not in dead]

    def link(self, process: str) -> Link | None:
        """The link to a process, which is dialled if it is new; None if it cannot be reached."""
        peer = self._find(process)
        return None if peer is None or peer.liveness.state is PeerState.UNREACHABLE else peer.link

    def links(self) -> list[Link]:
        return [peer.link for peer in list(self.known.values())]

    def has_link(self, link: Link) -> bool:
        return (peer := self.known.get(link.id)) is not None and peer.link is link

    def state(self, process: str) -> PeerState:
        return PeerState.DEAD if (peer := self.known.get(process)) is None else peer.liveness.state

    def out_of_touch(self) -> set[str]:
        """The peers of other machines that may have said something which has not arrived."""
        remote = (peer for peer in list(self.known.values()) if not peer.link.is_local)
        return {peer.link.id for peer in remote if not peer.liveness.is_in_touch(self._now)}

    def may_answer(self, process: str) -> bool:
        """Whether it is worth waiting on for an answer."""
        if (peer := self.known.get(process)) is None:
            return process == self._directory.id
        peer.link.look()
        return not (peer.link.is_refused or peer.liveness.state is PeerState.UNREACHABLE or self._find_end(peer))

    def may_live(self, process: str) -> bool:
        """Whether a process in the directory counts; for one that cannot be dialled, only its entry can tell."""
        if process in self.known:
            return True
        written = self._directory.written(process)
        return written is not None and self._directory.now() - written <= FORGOTTEN

    def is_cut_off(self, process: str) -> bool:
        """Whether a peer cannot be reached, and has been seen to run all the same."""
        peer = self.known.get(process)
        return peer is not None and peer.liveness.state is PeerState.UNREACHABLE and peer.renewals > 0

    # Dialling

    def _find(self, process: str, *, has_spoken: bool = False) -> LivePeer | None:
        if process in self.known or process in self.shunned or process == self._directory.id or self._reader.is_closed:
            return self.known.get(process)
        try:
            self._guard.attempt(lambda: self._dial(process, has_spoken))
        except zmq.ZMQError as error:
            self._warn_undialled(process, error)
        except PbioError as error:
            if error.code == "PBIO_NO_PERMISSION":  # its owner can mend that while it runs
                error.hint = _UMASK if self._directory.folder.is_local else recall_hint(error)
            else:
                self._shun(process)
            self._warn_undialled(process, error)
        return self.known.get(process)

    def _dial(self, process: str, has_spoken: bool) -> None:
        if (entry := self._directory.read(process)) is None:
            return
        if entry.machine == self._directory.machine and self._directory.is_dead(process, is_local=True):
            self._directory.remove(process, with_files=True)
        elif (is_full := self.note_room()) or (entry.is_full and not has_spoken):
            self._warn_undialled(
                process, f"{'this process' if is_full else 'it'} has too many open files; {MORE_FILES}"
            )
        else:
            with self._lock:
                if not (process in self.known or process in self.shunned or self._reader.is_closed):
                    self.known[process] = LivePeer(entry, self._connect(process, entry), Liveness(self._now))

    def _connect(self, process: str, entry: Entry) -> Link:
        listener, own = self._reader.listener, self._directory.id
        if entry.machine == self._directory.machine:
            return Link(listener, own, process, f"ipc://{self._directory.socket(process)}", entry, None)
        if listener.keys is None or entry.tcp is None or entry.key is None:
            raise PbioError("PBIO_LIVE", "it belongs to another machine or user", hint=_TCP)
        if entry.key.encode() not in listener.keys.trusted:
            raise PbioError("PBIO_LIVE", "its key is not trusted", hint=_TCP)
        taken = {link.slot for link in self._find_rivals(process, entry.tcp)}
        slot = next(slot for slot in count() if slot not in taken)
        return Link(listener, own, process, entry.tcp, entry, (listener.keys, entry.key.encode()), slot)

    def _find_rivals(self, process: str, address: str) -> list[Link]:
        rivals = [link for link in self.links() if link.address == address and link.id != process]
        if rivals:
            self.has_rivals.set()
        return rivals

    def note_room(self) -> bool:
        """Whether there are too few descriptors for another link, as the entry then says."""
        coming = sum(not peer.has_spoken for peer in list(self.known.values()))
        is_full = count_spare() < PER_LINK + coming * PER_LINK // 2
        if is_full != self._directory.entry.is_full:
            self._guard.attempt(lambda: self._directory.set_full(is_full))
        return is_full

    def _warn_undialled(self, process: str, reason: object) -> None:
        if process not in self._warned:
            self._warned.append(process)
            log.warning("%s: no live events pass to or from process %s: %s", self._root, process, reason)

    def tell(self, process: str, message: Message) -> None:
        """Send a message even to a peer that counts as unreachable, if it can pass: that is how both find back."""
        peer = self._find(process)
        if peer is not None and (peer.link.is_up or peer.liveness.state is not PeerState.UNREACHABLE):
            peer.link.tell(message)

    # Facts

    def hear(self, process: str, *, is_answer: bool) -> None:
        """Note a message other than events."""
        if (peer := self._find(process, has_spoken=True)) is not None:
            peer.has_spoken, peer.link.heard = True, time.monotonic()
            peer.has_answered |= is_answer
            if peer.liveness.state is not PeerState.UP:  # otherwise the next tick is soon enough
                peer.liveness.hasten_heartbeat()
                self._look(peer)

    def miss(self, process: str) -> None:
        """Note that an answer has not come."""
        peer = self.known.get(process)
        if peer is not None and not peer.link.is_refused and self._find_end(peer) is not Fact.DIED:
            self.note(peer, Fact.OVERDUE)

    def tick(self) -> None:
        """Look at all links and at the time."""
        before, self._ticked = self._ticked, time.monotonic()
        self._now += min(self._ticked - before, _LONGEST_STEP)
        for process, peer in list(self.known.items()):
            self._look(peer)
            if peer.link.is_refused:
                log.warning("%s: process %s does not trust this one; %s", self._root, process, _TCP)
                self.dismiss(process, "it does not trust this process")
            elif (end := self._find_end(peer)) is None:
                self._reader.draining.pop(process, None)
                self.note(peer, Fact.TIMEOUT)
            elif self._reader.has_drained(process, len(self.known)):  # what it has sent comes before the gap
                self.note(peer, end)

    def _look(self, peer: LivePeer) -> None:
        """Note what has happened to the link of a peer, and send a heartbeat if one is due."""
        with self._lock:
            link = peer.link
            link.look()
            if link.take_break():
                peer.has_answered = peer.is_same_connection = False
                self.note(peer, Fact.BROKE)
            if peer.has_answered and link.is_up:
                is_first = not peer.was_up
                peer.was_up = peer.is_same_connection = True
                peer.has_answered, peer.written, peer.renewals = False, None, 0
                self.note(peer, Fact.HEARD)
                if is_first:
                    self._find_rivals(link.id, link.address)
            if (link.is_up or peer.liveness.state is PeerState.NEW) and peer.liveness.take_heartbeat(self._now):
                link.tell(Ping(HEARTBEAT_TICKET))

    def _find_end(self, peer: LivePeer) -> Fact | None:
        if not peer.link.has_failed:
            return None
        if not peer.link.is_local:
            return Fact.FAILED
        return Fact.DIED if self._directory.is_dead(peer.link.id, is_local=True) else None

    # Actions

    def note(self, peer: LivePeer, fact: Fact) -> None:
        """Give a fact to the state machine of a peer, and do what follows."""
        process = peer.link.id
        if fact is Fact.DIED:  # without the lock, and first, or a survey would dial it again
            self._guard.attempt(lambda: self._directory.remove(process, with_files=peer.link.is_local))
        with self._lock:
            if self.known.get(process) is not peer or self._reader.is_closed:
                return
            for action in peer.liveness.note(fact, self._now):
                match action:
                    case Action.WARN:
                        log.warning("%s: process %s %s", self._root, process, self._explain(peer))
                    case Action.MEET:
                        self._on_meet(peer.link)
                    case Action.LOSE:
                        self._redial(peer)
                    case Action.BURY:
                        self._forget(process, "it has died")

    def _explain(self, peer: LivePeer) -> str:
        link = peer.link
        if link.is_local:
            return "of this machine does not answer; it may be suspended"
        own = self._directory.entry.tcp or ""
        reason = explain_unreached(link.address, own, is_connected=link.is_up, was_up=peer.was_up)
        return f"of {peer.entry.host[:80]!r} {reason}"

    def _redial(self, peer: LivePeer) -> None:
        """A new link drops the messages that wait, which the next process at that address must not get."""
        process = peer.link.id
        peer.link.close()
        peer.has_answered = peer.is_same_connection = False
        try:
            peer.link = self._connect(process, peer.entry)
        except zmq.ZMQError:  # the next survey tries again
            del self.known[process]
        self._on_loss(process, UNREACHED)

    def expel(self, process: str, reason: str) -> None:
        """Take nothing more from a process, and tell it why."""
        if process not in self.shunned and process != self._directory.id:
            log.warning("%s: the link of process %r is ended: %s", self._root, process[:40], valid_text(reason))
            self.tell(process, Bye(0, reason[:1000]))
            self.dismiss(process, reason)

    def dismiss(self, process: str, reason: str) -> None:
        """End a link for good; `reason` is empty if the peer has left in order."""
        with self._lock:
            self._shun(process)
            self._forget(process, reason)

    def _shun(self, process: str) -> None:
        with self._lock:
            self.shunned[process] = None
            if len(self.shunned) > _MOST_REMEMBERED:
                del self.shunned[next(iter(self.shunned))]

    def _forget(self, process: str, reason: str) -> None:
        peer = self.known.pop(process, None)
        self._reader.draining.pop(process, None)
        self._on_loss(process, reason)
        if peer is not None:
            peer.link.close(0 if peer.link.is_down or peer.liveness.state is PeerState.DEAD else 1)

    def close(self) -> None:
        with self._lock:
            for link in self.links():
                link.close(0 if link.is_down or link.has_events else 0.2)

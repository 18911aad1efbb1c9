"""`LiveNode`: a process among the others that use the live channels of a space.

A thread that waits for events or answers reads the socket itself, which saves a third of a round trip. While none does,
the node's own thread reads. That thread also watches the links and the directory. Locks are held only in `with`, so
that Ctrl-C leaks none, and no socket is waited for with one, except by the thread that reads.
"""

from __future__ import annotations

import logging
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import count
from typing import Protocol, TypeAlias, TypeVar

import zmq
from msgspec import MsgspecError, structs

from ecode.escaping import valid_text
from pbio_spark.base.errors import PbioError
from pbio_spark.base.forks import fork_safe
from pbio_spark.channels import lifetime, times
from pbio_spark.channels.live.descriptors import PER_LINK, count_spare, disown_sockets
from pbio_spark.channels.live.directory import MOST_CHANNELS, RENEWAL, ROLES, Directory, Entry, Role, processes
from pbio_spark.channels.live.messages import PACED, Answer, Bye, Events, Grant, Message, Ping, Want, decode, encode
from pbio_spark.channels.live.sockets import Link, Receiver
from pbio_spark.channels.live.tcp import LiveTcp, is_port_closed
from pbio_spark.channels.live.wakeup import Wakeup
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.root import read_id

log = logging.getLogger("pbio_spark.channels")

PATIENCE = 5.0
"""How many seconds a peer has to answer, before this process goes on without it."""
SURVEY = 5.0
"""Seconds between two looks at the directory and the log, for what a broken link has kept from this process."""

_TICK, _SLICE, _STAND_BY = 0.2, 0.05, 0.02
"""Seconds between two looks at the links; of one wait for the socket; before the node's thread takes over reading."""
_BURST, _SMALL, _BEHIND = 64, 4096, 1000
"""A reader that is `_BEHIND` by so many microseconds takes a `_BURST` of messages of fewer than `_SMALL` bytes."""
_MOST_SHUNNED = 10_000
_LAPSE = 2.0
"""After how many seconds without its thread's turn a process may have kept a peer waiting in vain."""
_RECOUNT = 1.0
"""Seconds between two counts of the open files."""
_FILES = "raise the limit of open files (ulimit -n): each peer takes up to 8"
_TCP = "open the space with tcp=LiveTcp(host, key) in both processes, with keys that trust each other"

Awaited: TypeAlias = tuple[int, str]
"""A ticket, and the process that must answer it."""


class NodePart(Protocol):
    """What a node does in one role, for the peers of the other role."""

    def __init__(self, node: LiveNode) -> None: ...

    def survey(self) -> list[Link]:
        """Meet the peers in the directory that it does not know; returns their links."""

    def meet(self, link: Link) -> None:
        """Begin or begin again with a peer."""

    def receive(self, process: str, message: Message) -> None: ...

    def lose(self, process: str, reason: str) -> None:
        """A peer has ended; `reason` is empty if it has said so."""

    def tick(self) -> None: ...

    def close(self) -> None: ...


P = TypeVar("P", bound=NodePart)


class LiveNode:
    """Use `node_of`. It ends with the process, or when its last user has gone.

    Attributes:
        id: of the process.
        epoch: grows whenever the log or the wishes of subscribers may have changed.
        parts: by role.
        alert_until: up to when its thread has not missed a turn; 0 once it has, until the source has caught up.
        on_events: takes the events of other processes, and says whether more may be read ahead.
        users, uses: those who need it, and how many there have been.
        stopping: is set when it begins to leave.
    """

    def __init__(self, folder: Folder, space: str, tcp: LiveTcp | None) -> None:
        self._folder, self._space = folder, space
        self._keys = None if tcp is None else tcp.keys()
        if count_spare() < 2 * PER_LINK:
            raise PbioError("PBIO_LIVE", "this process has too many open files", hint=_FILES)
        self.directory = Directory(folder)
        self.id, self.epoch, self.is_closed = self.directory.id, 0, False
        self._listener = Receiver(self.directory.socket(self.id), None if tcp is None else tcp.endpoint(), self._keys)
        key = self._keys and self._keys.public.decode()
        self._entry = Entry(self.directory.machine, self._listener.tcp, key, PACED, ())
        self.on_events: Callable[[str, Events], bool] = lambda process, events: False
        self.parts: dict[Role, NodePart] = {}
        self.users: weakref.WeakSet[object] = weakref.WeakSet()
        self.uses, self._flush_at = 0, 0.0
        self.note_alert()
        self._joined: set[Role] = set()
        self._links: dict[str, Link] = {}
        self._shunned: dict[str, None] = {}
        """The last processes that have left, cannot be reached, or have sent what is no message."""
        self._expelled, self._warned = deque[str](maxlen=_MOST_SHUNNED), deque[str](maxlen=_MOST_SHUNNED)
        self._joining, self._linking, self._reading = threading.Lock(), threading.RLock(), threading.Lock()
        self._entering, self._news = threading.Lock(), Wakeup()
        self._is_attended = self._is_attended_now = self._is_read = False
        """Whether a thread has waited lately; whether such a thread reads; whether any does."""
        self._is_shaken = False
        """Whether Ctrl-C may have cost a message."""
        self._reads = self._last_idle = 0
        self._ending: dict[str, int] = {}
        """By peer that is gone, the number of the read that has last brought something of it."""
        self._tickets, self._answers = count(1), dict[Awaited, bool | None]()
        self.stopping = threading.Event()
        self._thread = threading.Thread(target=self._serve, name="pbio live", daemon=True)
        self._thread.start()
        lifetime.close_at_exit(self.close, lifetime.ExitOrder.NODE)
        lifetime.reset_in_child(self._disown)

    def part(self, role: Role, kind: type[P]) -> P:
        """Take a role. The first time, enter the directory, and wait until the peers there have met this process.

        A peer enters before it lists the others, as this one does: so at least one of two finds the other.
        """
        with self._joining:
            if role not in self._joined:
                if role not in self.parts:
                    self.parts[role] = kind(self)
                with self._entering:
                    self.directory.enter(role, self._entry)
                self.listed(role)  # clears away the dead, even if no process ever takes the other role
                self.ping(self.parts[role].survey())
                self._joined.add(role)
        found = self.parts[role]
        assert isinstance(found, kind)
        return found

    def advertise(self, channels: Callable[[], list[int]], *, is_needed: bool = True) -> None:
        """Name the channels that this process subscribes to in its entry. Raises only if that `is_needed`."""
        with self._entering, suppress(*(() if is_needed else (PbioError,))):
            own = channels()
            self._enter(structs.replace(self._entry, channels=tuple(own) if len(own) <= MOST_CHANNELS else None))

    def _enter(self, entry: Entry, *, is_due: bool = False) -> None:
        if (is_due or entry != self._entry) and not self.stopping.is_set():
            for role in list(self.parts):
                self.directory.enter(role, entry)
            self._entry = entry

    def listed(self, role: Role) -> list[str]:
        """The other processes of a role in the directory; the dead ones of this machine are removed."""
        others = [process for process in processes(self._folder, role) if process != self.id]
        dead = {process for process in others if process not in self._links and self.directory.is_dead(process)}
        for process in dead:
            self.directory.remove(process, with_files=True)
        return [process for process in others if process not in dead]

    def link(self, process: str, *, has_spoken: bool = False) -> Link | None:
        """The link to a process; None if it cannot be reached, or one of both has no descriptors for it."""
        link = self._links.get(process)
        if link is not None or process == self.id or process in self._shunned:
            return link
        with self._linking:
            try:
                entry = None if process in self._links or self.is_closed else self.directory.read(process)
                is_local = entry is not None and entry.machine == self._entry.machine
                if is_local and self.directory.is_dead(process, is_local=True):
                    self.directory.remove(process, with_files=True)
                elif entry is not None:
                    self._check_room(is_peer_full=entry.is_full and not has_spoken)
                    self._links[process] = self._connect(process, entry)
            except (PbioError, zmq.ZMQError) as error:
                if process not in self._warned:
                    self._warned.append(process)
                    log.warning("%s: no live events pass to or from process %s: %s", self._folder.root, process, error)
                if isinstance(error, PbioError) and error.code != "PBIO_FILE_SYSTEM":
                    self._shunned[process] = None
            return self._links.get(process)

    def has_link(self, link: Link) -> bool:
        return self._links.get(link.id) is link

    def _check_room(self, *, is_peer_full: bool) -> None:
        if self._note_room() or is_peer_full:
            reason = f"{'it' if is_peer_full else 'this process'} has too many open files"
            raise PbioError("PBIO_FILE_SYSTEM", reason, hint=_FILES)

    def _note_room(self) -> bool:
        """Whether there are too few descriptors for another link, as the entry then says."""
        coming = sum(not link.has_spoken for link in list(self._links.values()))
        is_full = count_spare() < PER_LINK + coming * PER_LINK // 2
        with self._entering:
            self._enter(structs.replace(self._entry, is_full=is_full))
        return is_full

    def _connect(self, process: str, entry: Entry) -> Link:
        if entry.machine == self._entry.machine:
            return Link(self._listener, self.id, process, f"ipc://{self.directory.socket(process)}", entry, None)
        if self._keys is None or entry.tcp is None or entry.key is None:
            raise PbioError("PBIO_LIVE", "it belongs to another machine or user", hint=_TCP)
        if entry.key.encode() not in self._keys.trusted:
            raise PbioError("PBIO_LIVE", "its key is not trusted", hint=_TCP)
        return Link(self._listener, self.id, process, entry.tcp, entry, (self._keys, entry.key.encode()))

    # Answers

    def ticket(self) -> int:
        return next(self._tickets)

    def expect(self, ticket: int, process: str) -> Awaited:
        """Before a message with a ticket is sent; `collect` must follow."""
        self._answers[ticket, process] = None
        return ticket, process

    def answer(self, ticket: int, process: str, is_done: bool) -> None:
        """Answer the ticket of a process, which may be this one."""
        if process == self.id:
            self.settle((ticket, process), is_done)
            self.wake()
        elif (link := self.link(process)) is not None:
            link.tell(Answer(ticket, is_done))

    def settle(self, awaited: Awaited, is_done: bool) -> None:
        if self._answers.get(awaited, True) is None:
            self._answers[awaited] = is_done

    def collect(self, awaited: list[Awaited], seconds: float) -> set[str]:
        """Wait for answers; returns the processes that have given none in time, or a negative one."""
        left = awaited.copy()

        def is_over() -> bool:
            while left and self._answers[left[-1]] is not None:
                left.pop()
            return not left

        try:
            deadline = time.monotonic() + seconds
            while not self.wait(is_over, min(deadline - time.monotonic(), _SLICE)) and time.monotonic() < deadline:
                for one in left:
                    link = self._links.get(one[1])
                    if one[1] != self.id and (link is None or self._is_lost(link)):
                        self.settle(one, False)
            return {one[1] for one in awaited if not self._answers[one]}
        finally:
            for one in awaited:
                self._answers.pop(one, None)

    def _is_lost(self, link: Link) -> bool:
        self._look(link)
        return link.is_refused or (
            link.is_gone and (not link.is_local or self.directory.is_dead(link.id, is_local=True))
        )

    def ping(self, links: Iterable[Link]) -> set[str]:
        """Wait until peers have had all that they were told; sources then follow the current log. Returns those that
        have not answered."""
        ticket, links = self.ticket(), list(links)
        late = {link.id for link in links if link.is_down or link.is_silent}
        awaited = [self.expect(ticket, link.id) for link in links if link.id not in late]
        for link in links:
            link.tell(Ping(ticket))
        late |= self.collect(awaited, PATIENCE)
        for link in links:
            link.is_silent = link.id in late and not link.is_down
        return late

    def _flush(self, last: type[Ping | Bye], seconds: float) -> bool:
        """Send a message after all events and their positions; returns whether the peers have answered it in time."""
        if "source" in self.parts:
            self.parts["source"].tick()
        ticket, deadline = self.ticket(), time.monotonic() + seconds
        links = [link for link in list(self._links.values()) if link.has_events and not link.is_down]
        awaited = [self.expect(ticket, link.id) for link in links]
        while True:
            for link in links.copy():
                with link.sending:
                    if link.is_down or link.send(encode(last(ticket))):
                        links.remove(link)
            if not links or time.monotonic() > deadline:
                return not self.collect(awaited, deadline - time.monotonic())
            time.sleep(_STAND_BY)

    # Reading

    def wait(self, is_over: Callable[[], object], seconds: float) -> bool:
        """Read messages until a condition holds, or until nothing more has come after some seconds."""
        deadline = time.monotonic() + seconds
        while not is_over():
            left = deadline - time.monotonic()
            left = _SLICE if left > _SLICE else max(left, 0)
            self._is_attended = True
            if self.is_closed:
                raise PbioError("PBIO_LIVE", "this process has left the live channels", hint="subscribe again")
            if not self._read(left, is_over):
                self._news.wait(lambda: is_over() or not self._is_read, left)
            if left:
                continue
            if self._last_idle == self._reads or self._is_read or time.monotonic() > deadline + _SLICE:
                return bool(is_over())
        return True

    def wake(self) -> None:
        """Let waiting threads look at their conditions."""
        if self._is_attended_now:
            self._listener.ring()
        self._news.tell()

    def _read(self, seconds: float, is_over: Callable[[], object] | None = None) -> bool:
        """Take one message, or a burst of them; False if another thread is reading."""
        if self._is_read:
            return False
        with self._reading:
            try:
                self._is_read, self._is_attended_now = True, is_over is not None
                if not (self.is_closed or (is_over is not None and is_over())):
                    events = self._receive(seconds)
                    # Events that are old on arrival have more behind them. Asking in vain would delay fresh ones.
                    if events is not None and times.now() - events.time > _BEHIND:
                        for _ in range(_BURST):
                            if self._receive(0) is None:
                                break
            except BaseException:
                self._is_shaken = True
                raise
            finally:
                self._is_read = self._is_attended_now = False
        if self._news.waiters:
            self._news.tell()
        return True

    def _receive(self, seconds: float) -> Events | None:
        """Take a message. Returns it if it has a few events, and their subscribers allow reading ahead."""
        found = self._listener.receive(seconds)
        self._reads += 1
        if found is None:
            self._last_idle = self._reads
            return None
        process, data = found
        if not process or process in self._shunned:
            return None
        try:
            message = decode(b"" if data is None else data)
        except (MsgspecError, ValueError, RecursionError) as error:
            self.expel(process, f"its message is malformed: {error}")
            return None
        if process in self._ending:
            self._ending[process] = self._reads
        if type(message) is Events:
            may_read_ahead = self.on_events(process, message)
            return message if may_read_ahead and len(message.items) < _SMALL else None
        self._take_control(process, message)
        return None

    def _take_control(self, process: str, message: Message) -> None:
        if (link := self.link(process, has_spoken=True) if type(message) is not Bye else None) is not None:
            link.is_silent, link.has_spoken = False, True
        match message:
            case Answer(ticket, is_done):
                self.settle((ticket, process), is_done)
            case Ping(ticket):
                self.epoch += 1
                self.answer(ticket, process, True)
            case Bye(ticket, reason):
                if reason:
                    log.error("process %s has ended its link: %s", valid_text(process), valid_text(reason))
                self.answer(ticket, process, True)
                self._lose(process, reason, is_shunned=True)
            case _ if (part := self.parts.get("source" if type(message) in (Want, Grant) else "sink")) is not None:
                part.receive(process, message)

    # The life of links

    def expel(self, process: str, reason: str) -> None:
        """Take nothing more from a process."""
        if process not in self._shunned and process != self.id:
            self._expelled.append(process)
            log.warning("%s: the link of process %r is ended: %s", self._folder.root, process[:40], valid_text(reason))
            if (link := self.link(process)) is not None:
                link.tell(Bye(0, reason[:1000]))
            self._lose(process, reason, is_shunned=True)

    def is_expelled(self, process: str) -> bool:
        """Whether a process has lately lost its link, which must cost no subscriber an error."""
        return process in self._expelled

    def _lose(self, process: str, reason: str, *, is_shunned: bool) -> None:
        with self._linking:
            link = self._links.pop(process, None)
            self._ending.pop(process, None)
            if is_shunned:
                self._shunned[process] = None
        for part in list(self.parts.values()):
            part.lose(process, reason)
        for awaited in [one for one in list(self._answers) if one[1] == process]:
            self.settle(awaited, not reason)
        if link is not None:
            link.close(0 if link.is_down else 1)
        self.wake()

    def _look(self, link: Link, *, is_shaken: bool = False) -> None:
        """Begin again with a peer whose messages may have been lost."""
        if link.look() or is_shaken:
            for role, part in list(self.parts.items()):
                if link.id in processes(self._folder, "sink" if role == "source" else "source"):
                    part.meet(link)

    def note_alert(self) -> None:
        self.alert_until = time.monotonic() + _LAPSE

    def _serve(self) -> None:
        ticked = counted = surveyed = renewed = time.monotonic()
        while not self.stopping.is_set():
            try:
                is_attended, self._is_attended = self._is_attended, False
                if is_attended or not self._read(_TICK):
                    self.stopping.wait(_STAND_BY)
                now = time.monotonic()
                self.alert_until = now + _LAPSE if now < self.alert_until else 0
                if now - ticked >= _TICK:
                    ticked = now
                    self._tick()
                if now - surveyed >= SURVEY:
                    surveyed = now
                    renewed = now if now - renewed >= RENEWAL else renewed
                    self._survey(is_renewal=renewed == now)
                if now - counted >= _RECOUNT:
                    counted = now
                    self._note_room()
            except Exception as error:  # the thread must go on; a file system may come back
                log.warning("%s: live channels: %s", self._folder.root, error)

    def _tick(self) -> None:
        # What a dead peer has sent comes before the news of its death. ZeroMQ takes from each connection in turn.
        drained = max(self._last_idle, self._reads - 8 * len(self._links))
        is_shaken, self._is_shaken = self._is_shaken, False
        for link in list(self._links.values()):
            self._look(link, is_shaken=is_shaken)
            if link.is_refused:
                log.warning("%s: process %s does not trust this one; %s", self._folder.root, link.id, _TCP)
                self._lose(link.id, "it does not trust this process", is_shunned=True)
            elif not self._is_lost(link):
                self._ending.pop(link.id, None)
            elif self._ending.setdefault(link.id, self._reads) < drained:
                # A sink that is only out of reach keeps its entry, by which `sync` misses it.
                is_dead = link.is_local or self.directory.is_forgotten(link.id) or is_port_closed(link.address)
                self.directory.remove(link.id, with_files=link.is_local, roles=ROLES if is_dead else ("source",))
                self._lose(link.id, "it has died" if link.is_local else "it cannot be reached", is_shunned=False)
        for part in list(self.parts.values()):
            part.tick()
        if not self.users and time.monotonic() >= self._flush_at:
            self._retire()

    def _retire(self) -> None:
        """Close, once all events have arrived: those of a later node of this process must not pass them."""
        uses = self.uses
        if not self._flush(Ping, _TICK):
            self._flush_at = time.monotonic() + SURVEY
            return
        with _lock:
            is_unused = not self.users and uses == self.uses and _forget(self)
        if is_unused:
            self.close()

    def _survey(self, *, is_renewal: bool) -> None:
        self.epoch += 1
        self.directory.refresh()
        with self._linking:
            self._shunned = dict.fromkeys(list(self._shunned)[-_MOST_SHUNNED:])
        if self.is_closed or read_id(self._folder) != self._space:
            return
        is_missing = any(self.id not in processes(self._folder, role) for role in list(self.parts))
        with self._entering:
            self._enter(self._entry, is_due=is_renewal or is_missing)
        for part in list(self.parts.values()):
            part.survey()

    def close(self) -> None:
        """Leave the directory, and wait a bounded time until the peers have what was sent."""
        with _lock:
            _forget(self)
            was_stopping = self.stopping.is_set()
            self.stopping.set()
        self._listener.ring()
        if threading.current_thread() is not self._thread:
            self._thread.join()  # also if it is the one that closes: the process must not end before it
        if not was_stopping:
            self._leave()
            lifetime.forget(self.close)

    def _disown(self) -> None:
        if not self.is_closed:
            own = f"ipc://{self.directory.socket(self.id)}", self._listener.tcp
            disown_sockets({*own, *(link.address for link in self._links.values())}.__contains__)
        self.is_closed, self.epoch = True, self.epoch + 1
        _forget(self)

    def _leave(self) -> None:
        with self._entering:
            self.directory.remove(self.id, with_files=False)
        with suppress(PbioError):
            self._flush(Bye, 3 * PATIENCE)
        for link in list(self._links.values()):
            if not link.has_events:
                link.tell(Bye())
        self.is_closed, self.epoch = True, self.epoch + 1
        self.wake()
        with self._reading, self._linking:
            for part in self.parts.values():
                part.close()
            for link in self._links.values():
                link.close(0 if link.is_down or link.has_events else 0.2)
            self._listener.close()
        self.directory.remove(self.id, with_files=True)


_lock = fork_safe(threading.Lock())
_nodes: dict[tuple[str, str, LiveTcp | None], LiveNode] = {}


def node_of(folder: Folder, space: str, tcp: LiveTcp | None, user: object) -> LiveNode:
    """The node of this process for a space, which stays while `user` exists. Raises PBIO_LIVE, PBIO_BAD_OPTION."""
    key = space, folder.location or folder.root, tcp
    with _lock:
        if key not in _nodes:
            _nodes[key] = LiveNode(folder, space, tcp)
        _nodes[key].users.add(user)
        _nodes[key].uses += 1
        return _nodes[key]


def note_change() -> None:
    """Make the sources of this process read the log before their next event."""
    for node in list(_nodes.values()):
        node.epoch += 1


def _forget(node: LiveNode) -> bool:
    keys = [key for key, one in _nodes.items() if one is node]
    for key in keys:
        del _nodes[key]
    return bool(keys)

"""The processes that use the live channels of a space: each has a file for each of its roles, with its addresses."""

from __future__ import annotations

import json
import os
import shutil
import socket
import threading
import time
import uuid
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated, Literal, TypeAlias

from msgspec import Meta, Struct, structs

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import LIVE_ENTRY
from pbio_spark.channels.commits.checked import parse, typed
from pbio_spark.channels.concentrator.address import make_private, socket_path, sockets_folder
from pbio_spark.channels.layout import LIVE, live_path, name_to_live
from pbio_spark.channels.live.liveness import RENEWAL, RETENTION, SURVEY
from pbio_spark.channels.log.files import Folder
from pbio_spark.storage.errors import translated

CODE = "PBIO_LIVE"
Role: TypeAlias = Literal["source", "sink"]
ROLES: tuple[Role, ...] = ("sink", "source")
MOST_CHANNELS = 500
"""How many an entry names; all releases read only its first 10,000 bytes."""
MOST_PUBLISHED = 100
"""How many it names as published on; each costs a write."""


class Entry(Struct, frozen=True):
    """Where a process listens.

    Attributes:
        machine: the same for processes that share the folder of sockets.
        tcp, key: the numeric address that peers dial, and its public key, if it has asked for TCP.
        protocol: see `PACED`.
        channels: those that it subscribes to, for sources that get no answer; None if it does not say.
        is_full: whether it has too few descriptors left for a peer that it has not chosen.
        renewal: the seconds after which it writes the entry again.
        published: the channels that it has published on, for sinks that lose it; None if it does not say.
    """

    machine: str
    tcp: Annotated[str, Meta(pattern=r"\Atcp://[0-9a-f.:\[\]]+:\d+\Z")] | None = None
    key: Annotated[str, Meta(pattern=r"\A[!-~]{40}\Z")] | None = None
    protocol: int = 1
    channels: tuple[int, ...] | None = None
    is_full: bool = False
    renewal: float = RENEWAL
    published: tuple[int, ...] | None = None

    @property
    def host(self) -> str:
        """The name of its machine or container."""
        return self.machine.partition(" ")[0]


class Directory:
    """The entries of a space, for one process. Raises PBIO_LIVE if the folder of sockets is not private.

    Attributes:
        id: of this process: its number, and a random part.
        machine: as in `Entry`.
        entry: of this process.
    """

    def __init__(self, folder: Folder) -> None:
        self.folder, self._sockets = folder, sockets_folder()
        self.id = f"{os.getpid()}-{uuid.uuid4().hex[:12]}"
        make_private(self._sockets, CODE)
        found = os.stat(self._sockets)
        self.machine = f"{socket.gethostname()} {found.st_uid} {found.st_dev} {found.st_ino}"
        self.entry = Entry(self.machine)
        self._roles: set[Role] = set()
        self._published: set[int] = set()
        self._entering = threading.Lock()
        self._renewed = time.monotonic()

    def socket(self, process: str) -> str:
        """The path of the socket of a process of this machine."""
        return socket_path(self._sockets, process, CODE)

    def counts(self, process: str) -> str:
        """The path of its `Counts`."""
        return f"{self._sockets}/{process}.counts"

    def inbox(self, source: str = "", sink: str | None = None) -> str:
        """Where a sink, by default this process, keeps the counts of a source, which stay when that has gone."""
        return f"{self._sockets}/{sink or self.id}.inbox/{source}"

    def make_inbox(self) -> None:
        with translated(self.inbox()):
            os.makedirs(self.inbox(), exist_ok=True)

    def share_counts(self, source: str, sink: str) -> None:
        """Link the counts of a source into the inbox of a sink, if both are on this machine."""
        with suppress(OSError):
            os.link(self.counts(source), self.inbox(source, sink))

    def list_inbox(self) -> list[str]:
        with suppress(OSError):
            return os.listdir(self.inbox())
        return []

    def clear_inbox(self, source: str) -> None:
        with suppress(OSError):
            os.unlink(self.inbox(source))

    def is_dead(self, process: str, *, is_local: bool = False) -> bool:
        """Whether a process was on this machine, and listens no more; one that is stopped still does."""
        try:
            with socket.socket(socket.AF_UNIX) as probe:
                probe.setblocking(False)
                probe.connect(self.socket(process))
        except OSError as error:
            return isinstance(error, ConnectionRefusedError) or (is_local and isinstance(error, FileNotFoundError))
        return False

    def has_entered(self, process: str, role: Role) -> bool:
        return self.folder.size(live_path(process, role)) is not None

    def list_others(self, role: Role) -> list[str]:
        return [process for process in processes(self.folder, role) if process != self.id]

    def written(self, process: str) -> float | None:
        """When a process has last written its entry, by the clock of the store; None if it has none."""
        for role in ROLES:
            with suppress(FileNotFoundError):
                return self.folder.modified(live_path(process, role))
        return None

    def now(self) -> float:
        """The time by the clock of the store, as the entry of this process shows it: those of machines may be wrong."""
        with self._entering:
            elapsed = time.monotonic() - self._renewed
            written = self.written(self.id)
        return self.folder.now() if written is None else written + elapsed

    def channels_of(self, sink: str) -> frozenset[int] | None:
        """Those that a sink subscribes to; None if its entry does not say."""
        try:
            entry = self.read(sink)
        except PbioError:
            return None
        return frozenset() if entry is None else None if entry.channels is None else frozenset(entry.channels)

    def enter(self, role: Role) -> None:
        with self._entering:
            self._roles.add(role)
            self._write(self.entry)

    def set_channels(self, list_channels: Callable[[], list[int]]) -> None:
        """Name the channels that this process subscribes to in its entry."""
        with self._entering:
            channels = list_channels()
            entry = structs.replace(self.entry, channels=tuple(channels) if len(channels) <= MOST_CHANNELS else None)
            if entry != self.entry:
                self._write(entry)

    def name_published(self, channel: int) -> Entry:
        """Name a channel as published on in the entry of this process, and return that."""
        self.plan_published(channel)
        with self._entering:
            self._write(self.entry)
        return self.entry

    def plan_published(self, channel: int) -> None:
        """As `name_published`, but with the next renewal."""
        self._published.add(channel)

    def set_full(self, is_full: bool) -> None:
        with self._entering:
            self._write(structs.replace(self.entry, is_full=is_full))

    def renew(self) -> None:
        """Write the entries again, if the next survey would be too late for that, or a peer has removed one."""
        with self._entering:
            is_due = time.monotonic() + SURVEY - self._renewed >= self.entry.renewal
            if is_due or not all(self.has_entered(self.id, role) for role in self._roles):
                self._write(self.entry)

    def leave(self, kept: list[Role]) -> None:
        """Write no more entries, and remove all but some."""
        with self._entering:
            roles, self._roles = self._roles, set()
            for role in roles.difference(kept):
                with suppress(PbioError):
                    self.folder.remove(live_path(self.id, role))

    def _write(self, entry: Entry) -> None:
        is_named = entry.tcp is not None and len(self._published) <= MOST_PUBLISHED
        entry = structs.replace(entry, published=tuple(self._published) if is_named else None)
        data = json.dumps(LIVE_ENTRY.marked(structs.asdict(entry))).encode()
        for role in self._roles:
            self.folder.replace(live_path(self.id, role), data, is_shared=True)
        self.entry = entry
        self._renewed = time.monotonic()

    def read(self, process: str) -> Entry | None:
        """The entry of a process; None if it has none. Raises PBIO_BAD_LOG."""
        for path in (live_path(process, role) for role in ROLES if name_to_live(f"{process}.{role}")):
            if (data := self.folder.read(path, 10_000)) is not None:
                try:
                    return typed(parse(data, LIVE_ENTRY), Entry)
                except PbioError as error:
                    raise error.at(file=self.folder.path(path)) from None
        return None

    def remove(self, process: str, *, with_files: bool) -> None:
        """Remove the entries of a process; it enters again if it is still there."""
        for role in ROLES:
            with suppress(PbioError):
                if role == "sink" or not self._is_retained(process):
                    self.folder.remove(live_path(process, role))
        if with_files:
            self.remove_files(process)

    def _is_retained(self, source: str) -> bool:
        """Whether sinks of other machines may not yet have read which channels a dead source has published on."""
        with suppress(PbioError):
            if (entry := self.read(source)) is not None and entry.published is not None:
                return self.now() - (self.written(source) or 0) < RETENTION
        return False

    def remove_files(self, process: str) -> None:
        """Remove what a process of this machine has in the folder of sockets."""
        for path in (self.socket(process), self.counts(process)):
            with suppress(OSError):
                os.unlink(path)
        shutil.rmtree(self.inbox("", process), ignore_errors=True)

    def refresh(self) -> None:
        """Keep the files of this process from looking forgotten: systems remove old ones from /tmp."""
        for path in (self.socket(self.id), self.counts(self.id), self.inbox()):
            with suppress(OSError):
                os.utime(path)


def processes(folder: Folder, role: Role) -> list[str]:
    """The IDs of the processes that have entered with a role."""
    found = filter(None, map(name_to_live, folder.names(LIVE)))
    return [process for process, own in found if own == role]

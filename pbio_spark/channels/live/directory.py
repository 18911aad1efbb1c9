"""The processes that use the live channels of a space: each has a file for each of its roles, with its addresses."""

from __future__ import annotations

import json
import os
import socket
import uuid
from contextlib import suppress
from typing import Annotated, Literal, TypeAlias

from msgspec import Meta, Struct, structs

from pbio_spark.channels.commits.checked import parse, typed
from pbio_spark.channels.concentrator.address import make_private, socket_path, sockets_folder
from pbio_spark.channels.layout import LIVE, live_path, name_to_live
from pbio_spark.channels.log.files import Folder
from pbio_spark.errors import PbioError
from pbio_spark.versions import LIVE_ENTRY

CODE = "PBIO_LIVE"
Role: TypeAlias = Literal["source", "sink"]
ROLES: tuple[Role, ...] = ("source", "sink")


class Entry(Struct, frozen=True):
    """Where a process listens.

    Attributes:
        machine: the same for processes that share the folder of sockets.
        tcp, key: its address and its public key, if it has asked for TCP.
    """

    machine: str
    tcp: Annotated[str, Meta(pattern=r"\Atcp://[0-9a-f.:\[\]]+:\d+\Z")] | None = None
    key: Annotated[str, Meta(pattern=r"\A[!-~]{40}\Z")] | None = None


class Directory:
    """The entries of a space, for one process. Raises PBIO_LIVE if the folder of sockets is not private.

    Attributes:
        id: of this process: its number, and a random part.
        machine: as in `Entry`.
    """

    def __init__(self, folder: Folder) -> None:
        self._folder, self._sockets = folder, sockets_folder()
        self.id = f"{os.getpid()}-{uuid.uuid4().hex[:12]}"
        make_private(self._sockets, CODE)
        found = os.stat(self._sockets)
        self.machine = f"{socket.gethostname()} {found.st_uid} {found.st_dev} {found.st_ino}"

    def socket(self, process: str) -> str:
        """The path of the socket of a process of this machine."""
        return socket_path(self._sockets, process, CODE)

    def counts(self, process: str) -> str:
        """The path of its `Counts`."""
        return f"{self._sockets}/{process}.counts"

    def enter(self, role: Role, entry: Entry) -> None:
        self._folder.replace(live_path(self.id, role), json.dumps(LIVE_ENTRY.marked(structs.asdict(entry))).encode())

    def read(self, process: str) -> Entry | None:
        """The entry of a process; None if it has none. Raises PBIO_BAD_LOG."""
        for path in (live_path(process, role) for role in ROLES if name_to_live(f"{process}.{role}")):
            if (data := self._folder.read(path, 10_000)) is not None:
                try:
                    return typed(parse(data, LIVE_ENTRY), Entry)
                except PbioError as error:
                    raise error.at(file=self._folder.path(path)) from None
        return None

    def remove(self, process: str, *, with_files: bool) -> None:
        """Remove the entries of a process; it enters again if it is still there."""
        for role in ROLES:
            with suppress(PbioError):
                self._folder.remove(live_path(process, role))
        for path in (self.socket(process), self.counts(process)) if with_files else ():
            with suppress(OSError):
                os.unlink(path)

    def refresh(self) -> None:
        """Keep the files of this process from looking forgotten: systems remove old ones from /tmp."""
        for path in (self.socket(self.id), self.counts(self.id)):
            with suppress(OSError):
                os.utime(path)


def processes(folder: Folder, role: Role) -> list[str]:
    """The IDs of the processes that have entered with a role."""
    found = filter(None, map(name_to_live, folder.names(LIVE)))
    return [process for process, own in found if own == role]

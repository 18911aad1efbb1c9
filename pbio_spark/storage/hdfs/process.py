"""The library hdfs-native in one process: its user, its connections, and waiting for them.

The library takes the user from the environment at each connection, waits for a name node without a limit, and does not
expect a fork. This module makes up for all three.

Child processes and other clients read the same variable, so it names the user only during a call. But for a written
file the library also works between calls, to renew its lease and to finish closing it. If it reconnects then, it does
so as the account of the process. Such a file therefore gets a client of its own, which nothing uses afterwards.
"""

from __future__ import annotations

import atexit
import ctypes
import json
import os
import re
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import cache, partial
from typing import Any, NamedTuple, TypeVar, cast
from weakref import WeakSet

from hdfs_native import Client

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.hadoop import IS_PROXY, USER, USER_VARIABLE, acting_user
from pbio_spark.storage.hdfs.environment import temporary_variable
from pbio_spark.storage.hdfs.errors import UnreachableError, exception_to_error
from pbio_spark.storage.hdfs.settings import HdfsSettings
from pbio_spark.storage.site_files import find_system_property

T = TypeVar("T")

PATIENCE, SILENCE = 5.0, 40.0
"""After so many seconds of a call the name node is asked whether it is alive; and it has so many to answer."""
_ROUNDS_ALONE, _ROUNDS_OF_SERVICE, _PAUSE_MS = 3, 16, 2000
"""How often the name nodes that refuse are tried, with pauses of at most so long. A failover takes time."""
_FIRST_PAUSE, _LAST_PAUSE = 0.01, 0.2
"""The seconds between two looks at a file that is being closed."""
_KEPT_OPEN = 3.1
"""For so many seconds the library keeps a connection to a data node, for all clients of the process."""
_THREAD = "pbio-hdfs"
_PROXY_VARIABLE = "HADOOP_PROXY_USER"
_OF_SERVER = re.compile(r'RPCError\("(?:[\w.]*[.$])?(\w+)", "(.*?)(?:\\n|"\)$)', re.DOTALL)

_lock = threading.Lock()
_served: dict[tuple[int, str], str] = {}
"""By process and variable, the user that the library acts as."""
_connections: dict[tuple[int, str, str, HdfsUser], NameNodeConnection] = {}
_file_connections: WeakSet[NameNodeConnection] = WeakSet()
_held_over_fork: list[NameNodeConnection] = []
_last_read = -_KEPT_OPEN
_is_ending = False


class HdfsUser(NamedTuple):
    """A user, and the variable from which the library takes the name. An empty name is the owner of the ticket."""

    variable: str
    name: str

    @property
    def is_default(self) -> bool:
        """Whether the library acts as this user without being told."""
        account = _find_account(os.getuid()) if self.variable == USER_VARIABLE else None
        return os.environ.get(self.variable, account) == (self.name or None)

    def impersonate(self) -> AbstractContextManager[None]:
        """Within this block, the library connects as the user."""
        return nullcontext() if self.is_default else temporary_variable(self.variable, self.name or None)


@cache
def _find_account(uid: int) -> str | None:
    return find_system_property("user.name")


def choose_user(given: str | None, settings: HdfsSettings) -> HdfsUser:
    """Return the user to act as. Raises PBIO_BAD_OPTION if this process already acts as another one.

    On a secure cluster the ticket or the token names the user, who may act for another one.
    """
    if settings.is_secure:
        of_job = settings.values[USER] if IS_PROXY in settings.values else ""
        variable, user = _PROXY_VARIABLE, given or os.environ.get(_PROXY_VARIABLE) or of_job
    else:
        variable, user = USER_VARIABLE, given or acting_user(settings.values)
    served = _served.setdefault((os.getpid(), variable), user)
    if served != user:
        first, second = (repr(name) if name else "the owner of its ticket" for name in (served, user))
        reason = f"this process acts on HDFS as {first}, and cannot also act as {second}"
        hint = "give one user in storage.user and HADOOP_USER_NAME; run the work of another in a job of its own"
        raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)
    return HdfsUser(variable, user)


def connect(authority: str, settings: HdfsSettings, user: HdfsUser) -> NameNodeConnection:
    """The connection of this process to a name node or a name service."""
    key = os.getpid(), authority, json.dumps(settings.values, sort_keys=True), user
    with _lock:
        if key not in _connections:
            choose_user(user.name, settings)  # a forked child may have inherited the file system of another user
            _connections[key] = NameNodeConnection(authority, settings, user)
            _keep_forever(_connections[key])
        return _connections[key]


class NameNodeConnection:
    """A client of the library, whose calls end when the name node is dead, and raise OSErrors."""

    def __init__(self, authority: str, settings: HdfsSettings, user: HdfsUser) -> None:
        self._authority = authority
        self._settings = settings
        self._user = user
        nodes = settings.name_nodes(authority)
        is_service = f"dfs.ha.namenodes.{authority}" in settings.values
        self.address = f"{authority} ({', '.join(nodes)})" if is_service else nodes[0]
        retries = {
            "dfs.client.failover.max.attempts": str(_ROUNDS_OF_SERVICE * len(nodes) if is_service else _ROUNDS_ALONE),
            "dfs.client.failover.sleep.max.millis": str(_PAUSE_MS),
        }
        if not nodes:
            reason = f"Hadoop's settings give no address of a name node for the name service {authority!r}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint=f"set dfs.namenode.rpc-address.{authority}.NAME")
        url = f"hdfs://{authority if is_service else _as_in_tokens(nodes[0], settings)}"
        try:
            self.client = Client(url, {**settings.values, **retries})
        except (RuntimeError, OSError) as error:
            raise self._translate(error) from None

    def for_new_file(self) -> NameNodeConnection:
        """Return the connection through which to create and write one file."""
        if self._user.is_default:
            return self
        # By default a client has a thread for each core, and a job may have hundreds of files open.
        with _lock, temporary_variable("TOKIO_WORKER_THREADS", "1"):
            connection = NameNodeConnection(self._authority, self._settings, self._user)
            _file_connections.add(connection)
        return connection

    def call(self, function: Callable[..., T], *arguments: Any) -> T:
        """The result of a call of the library. It may take any time, as long as the name node answers."""
        return cast(T, self._await(self._start_as_user(partial(function, *arguments))))

    def _start_as_user(self, work: Callable[[], T]) -> Future[T]:
        def run() -> T:
            with self._user.impersonate():  # in the thread, which goes on connecting if its caller gives up
                return work()

        return _start(run)

    def close(self, writer: Any, path: str, size: int) -> None:
        """Close a written file of a size.

        The name node often hears of the last block a moment after the library has asked it to close the file, and the
        library then sleeps for half a second. When all bytes are in complete blocks, ending the lease is faster.
        """
        with self._user.impersonate():
            closing, pause = _start(partial(self._finish, writer)), _FIRST_PAUSE
            while size and pause < _LAST_PAUSE and not wait([closing], pause).done:
                with suppress(OSError):  # then the library's own result counts
                    if len(self.call(self.client.read, path)) == size and self.call(self.client.recover_lease, path):
                        return
                pause *= 1.5
            self._await(closing)

    def _finish(self, writer: Any) -> None:
        """As a method, this keeps the client alive until the library has closed the file."""
        writer.close()

    def _await(self, result: Future[Any]) -> Any:
        while not wait([result], PATIENCE).done:
            sign_of_life = self._start_as_user(partial(self.client.get_file_info, "/"))
            if not wait([result, sign_of_life], SILENCE, FIRST_COMPLETED).done:
                raise UnreachableError.at(self.address, f"it has been silent for {SILENCE:.0f} seconds")
        try:
            return result.result()
        except (RuntimeError, OSError) as error:
            raise self._translate(error.with_traceback(None)) from None

    def read(self, reader: Any, span: range) -> bytes:
        """Some bytes of an open file, which must have them."""
        global _last_read
        try:
            return cast(bytes, self.call(reader.read_range, span.start, len(span)))
        finally:
            _last_read = time.monotonic()

    def _translate(self, error: Exception) -> Exception:
        said = str(error)
        if type(error) is OSError:
            return UnreachableError.at(self.address, said)
        if isinstance(error, OSError):
            return type(error)(said.partition("\n")[0])  # without the server's stack
        if of_server := _OF_SERVER.search(said):
            return exception_to_error(of_server[1], of_server[2].replace('\\"', '"'))
        if said.startswith(("GSSAPIError", "SASLError", "NoSASLMechanism")):
            return exception_to_error("SaslException", f"cannot log in: {said}")
        return error if isinstance(error, NotImplementedError) else OSError(said)


def _as_in_tokens(address: str, settings: HdfsSettings) -> str:
    """An address as delegation tokens name it, since the library looks for theirs as it is written."""
    host, _, port = address.rpartition(":")
    by_number = settings.values.get("hadoop.security.token.service.use_ip", "true").strip().lower() == "true"
    if settings.is_secure and by_number:
        with suppress(OSError):  # connecting reports it
            host = socket.gethostbyname(host)
    return f"{host}:{port}"


def _start[T](work: Callable[[], T]) -> Future[T]:
    """Run some work in a thread that does not keep the process from ending."""
    result: Future[T] = Future()

    def run() -> None:
        try:
            result.set_result(work())
        except (RuntimeError, OSError) as error:
            result.set_exception(error.with_traceback(None))  # whose frames would keep a file's client in a cycle
        except BaseException as error:
            result.set_exception(error)

    if not _is_ending:
        with suppress(RuntimeError):  # Python may refuse new threads while exit handlers run
            threading.Thread(target=run, name=_THREAD, daemon=True).start()
            return result
    run()
    return result


@atexit.register
def _before_exit() -> None:
    """Let the calls end that nobody waits for: one that returns while the interpreter ends aborts the process."""
    global _is_ending
    _is_ending = True
    deadline = time.monotonic() + PATIENCE
    for thread in threading.enumerate():
        if thread.name == _THREAD:
            thread.join(max(deadline - time.monotonic(), 0))


def _before_fork() -> None:
    """Let the kept connections to data nodes expire: parent and child would otherwise read each other's replies."""
    time.sleep(max(_last_read + _KEPT_OPEN - time.monotonic(), 0))
    _lock.acquire()
    _held_over_fork.extend(_file_connections)


def _after_fork_in_parent() -> None:
    _held_over_fork.clear()
    _lock.release()


def _after_fork_in_child() -> None:
    while _held_over_fork:
        _keep_forever(_held_over_fork.pop())
    _lock.release()


def _keep_forever(connection: NameNodeConnection) -> None:
    """A forked child that frees a client waits for threads that only its parent has."""
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(connection.client))


os.register_at_fork(before=_before_fork, after_in_parent=_after_fork_in_parent, after_in_child=_after_fork_in_child)

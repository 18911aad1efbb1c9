"""What happens to channels when their process forks, is interrupted or ends: the one hook for each."""

from __future__ import annotations

import atexit
import logging
import math
import multiprocessing.util
import os
import sys
import threading
import time
import traceback
import weakref
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import AbstractContextManager, suppress
from enum import IntEnum
from itertools import groupby
from types import MethodType
from typing import Any, TextIO

# Its hook for forks must be the older one, and so run after that of this module: a commit may need the compiler.
import ecode.native.guard  # noqa: F401
from ecode.support.signals import deferring_signals

log = logging.getLogger("pbio_spark.channels")

FAILED = 120
"""The exit code if something cannot be closed: Python's own for output that it cannot write at exit."""
_LONGEST_COMMIT = 10.0
"""The seconds for which a fork waits for the commits of other threads."""
_SLICE = 0.05
"""The seconds for which a signal waits in `wait_for_future` and `wait_for_thread`."""
_PACKAGE, _HANDLER_CALLS = "pbio_spark.channels.", "pbio_spark.channels.subscribe.calls"


class ExitOrder(IntEnum):
    """The order of closing: each hands its events to those after it."""

    SENDER = 1
    BACKLOG = 2
    RECORDING = 3
    NODE = 4


_awaited: weakref.WeakKeyDictionary[Any, None] = weakref.WeakKeyDictionary()
"""The locks that a fork waits for, in the order of their creation."""
_resets: weakref.WeakKeyDictionary[object, Callable[..., object]] = weakref.WeakKeyDictionary()
_forking = threading.local()
_open: dict[Callable[[], object], ExitOrder] = {}
_watched = 0
"""The number of the worker of `multiprocessing` whose end is watched for."""


def awaited_by_fork(lock: threading.RLock) -> threading.RLock:
    """Return a lock whose holder may finish before a fork. In the child it is free in any case."""
    _awaited[lock] = None
    return lock


def reset_in_child(method: Callable[[], object]) -> None:
    """Call a method in each forked child, as long as its object exists."""
    assert isinstance(method, MethodType)
    _resets[method.__self__] = method.__func__


def close_at_exit(close: Callable[[], object], order: ExitOrder) -> None:
    """Call a function when this process ends, after its other threads. If it raises, the process fails."""
    global _watched
    _open[close] = order
    # Workers of multiprocessing may skip atexit. Older Pythons finalize them before they wait for their threads, so a
    # thread must close. Newer ones finalize afterwards, and would not wait for that thread.
    if multiprocessing.parent_process() is not None and _watched != os.getpid():
        _watched = os.getpid()
        watch = threading.Thread(target=_end_worker, name="pbio exit", daemon=False)
        if multiprocessing.util.is_exiting():
            watch.start()
        else:
            multiprocessing.util.Finalize(
                None, lambda: _end_program() if is_ending() else watch.start(), exitpriority=0
            )


def forget(close: Callable[[], object]) -> None:
    """Undo `close_at_exit`."""
    _open.pop(close, None)


def is_ending() -> bool:
    """Whether the caller is a handler of `atexit`, after which nothing may be closed any more."""
    return threading.current_thread() is threading.main_thread() and not threading.main_thread().is_alive()


def is_left_behind() -> bool:
    """Whether the caller is a daemon thread of a program that is ending."""
    return threading.current_thread().daemon and not threading.main_thread().is_alive()


def is_interrupting() -> bool:
    """Whether the calling program runs in the middle of other work of this package, as a signal handler may.

    That work may hold any lock, so what needs one is for another thread. An event's handler runs between steps.
    """
    modules = (str(frame.f_globals.get("__name__")) for frame, _ in traceback.walk_stack(sys._getframe()))
    runs = groupby(modules, lambda module: module.startswith(_PACKAGE))
    entered = [next(run) for is_own, run in runs if is_own]
    return any(module != _HANDLER_CALLS for module in entered[1:])


def deferring_interrupt() -> AbstractContextManager[None]:
    """Let a signal take effect after a block whose steps belong together, and may be slow.

    A second Ctrl-C does not wait. Any other signal, such as that of a watchdog, waits for two seconds at most.
    """
    return deferring_signals(2.0, awaits_second_interrupt=True)


def wait_for_future(future: Future[None]) -> None:
    """Wait until a future is done, and raise its error. A signal may end the wait.

    A signal inside `Future.result` can leave the future locked, and the thread that completes it would hang.
    """
    while True:
        with deferring_signals(), suppress(TimeoutError):
            error = future.exception(_SLICE)
            break
    if error is not None:
        raise error


def wait_for_thread(thread: threading.Thread, seconds: float | None = None) -> bool:
    """Wait until a thread has ended, or for some seconds, and return True if it has. A signal may end the wait."""
    deadline = math.inf if seconds is None else time.monotonic() + seconds
    while True:
        with deferring_signals():
            thread.join(min(deadline - time.monotonic(), _SLICE))
            if not thread.is_alive():
                return True
        if time.monotonic() >= deadline:
            return False


def _before_fork() -> None:
    deadline, _forking.held = time.monotonic() + _LONGEST_COMMIT, []
    for lock in (reference() for reference in reversed(_awaited.keyrefs())):  # a sender before its space
        if lock is not None and lock.acquire(timeout=max(deadline - time.monotonic(), 0)):
            _forking.held.append(lock)


def _in_parent() -> None:
    while _forking.held:
        _forking.held.pop().release()


def _in_child() -> None:
    for lock in set(_awaited).difference(_forking.held):
        lock._at_fork_reinit()  # as the standard library does with its own
    _in_parent()
    _open.clear()
    for owner, reset in list(_resets.items()):
        reset(owner)


def _close_all() -> bool:
    """Returns whether all went well."""
    is_sound = True
    while waiting := _open.copy():
        forget(close := min(waiting, key=waiting.__getitem__))
        try:
            close()
        except (Exception, KeyboardInterrupt) as error:
            log.error("at exit: %s", str(error) or "interrupted before all events were sent")
            is_sound = False
    return is_sound


def _end_worker() -> None:
    own = threading.current_thread()
    while others := [one for one in threading.enumerate() if one is not own and not one.daemon and one.is_alive()]:
        others[0].join()
    if not _close_all():
        _fail_worker()


def _fail_worker() -> None:
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):
            stream.flush()
    os._exit(FAILED)


class _FailingStream:
    """A stream whose last flush fails: the only way to change the exit code that skips no other cleanup."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def flush(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        self._stream.flush()
        if is_finalizing():
            raise OSError("events were not stored")


def _end_program() -> None:
    if not _close_all():
        sys.stderr = _FailingStream(sys.stderr)
        if multiprocessing.parent_process() is not None:  # a forked worker has no last flush
            multiprocessing.util.Finalize(None, _fail_worker, exitpriority=-sys.maxsize)


os.register_at_fork(before=_before_fork, after_in_parent=_in_parent, after_in_child=_in_child)
atexit.register(_end_program)  # runs before multiprocessing waits for children, which may wait for events

"""Keeps signals and forks out of numba and LLVM.

Python drops an exception that a signal handler raises inside a callback or a finalizer of LLVM. A child that is forked
while another thread is in there inherits locks that nobody will release.
"""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

COMPILER, LINKER = threading.RLock(), threading.RLock()


@contextmanager
def guarding(lock: threading.RLock) -> Iterator[None]:
    """Hold `COMPILER` or `LINKER`; forks, Ctrl-C and a handler of SIGTERM wait for the block."""
    with deferring(signal.SIGINT), deferring(signal.SIGTERM), lock:
        yield


@contextmanager
def deferring(number: signal.Signals) -> Iterator[None]:
    """Run the handler of a signal after a block whose steps belong together. A second signal does not wait."""
    handler = signal.getsignal(number)
    if threading.current_thread() is not threading.main_thread() or not callable(handler):
        yield
        return
    frames: list[FrameType | None] = []

    def defer(_: int, frame: FrameType | None) -> None:
        frames.append(frame)
        signal.signal(number, handler)

    try:
        signal.signal(number, defer)
        yield
    finally:
        signal.signal(number, handler)
        if frames:
            handler(number, frames[0])


# A fork takes them in the reverse order, as does a thread that compiles a foreign kernel in order to load it.
for _lock in (COMPILER, LINKER):
    os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_lock.release)

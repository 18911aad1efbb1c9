"""Keeps signals and forks out of numba and LLVM.

Python drops an exception that a signal handler raises inside a callback or a finalizer of LLVM. A child that is forked
while another thread is in there inherits locks that nobody will release.
"""

from __future__ import annotations

import math
import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from ecode.support.signals import deferring_signals, is_undividable

COMPILER, LINKER = threading.RLock(), threading.RLock()


@contextmanager
def guarding(lock: threading.RLock) -> Iterator[None]:
    """Hold `COMPILER` or `LINKER`; forks and the handlers of signals wait for the block.

    A second signal does not wait, unless the caller's own step must stay whole.
    """
    with deferring_signals(None if is_undividable() else math.inf), lock:
        yield


# A fork takes them in the reverse order, as does a thread that compiles a foreign kernel in order to load it.
for _lock in (COMPILER, LINKER):
    os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_lock.release)

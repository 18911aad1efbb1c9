"""Locks that a forked child can use, although a thread of its parent held them."""

from __future__ import annotations

import os
import weakref
from typing import Any

_locks = weakref.WeakSet[Any]()


def fork_safe[AnyLock](lock: AnyLock) -> AnyLock:
    """Return a `Lock` or an `RLock`, which from now on is free in each forked child."""
    _locks.add(lock)
    return lock


def _free_locks() -> None:
    for lock in _locks:
        lock._at_fork_reinit()  # as the standard library does with its own


os.register_at_fork(after_in_child=_free_locks)

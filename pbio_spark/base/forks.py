"""What a forked child inherits: locks that a thread of its parent held, and work that stays the parent's."""

from __future__ import annotations

import ctypes
import os
import weakref
from typing import Any

_locks = weakref.WeakSet[Any]()


def fork_safe[AnyLock](lock: AnyLock) -> AnyLock:
    """Return a `Lock` or an `RLock`, which from now on is free in each forked child."""
    _locks.add(lock)
    return lock


class ProcessBound:
    """An object whose unfinished work a forked child must neither finish nor give up, nor report as lost.

    The child never finalizes it, nor what it holds: a file would write its buffer a second time, and an upload would
    store its first parts.

    Attributes:
        is_inherited: whether this process is such a child.
    """

    is_inherited = False

    def bind_to_process(self) -> None:
        _bound.add(self)


_bound = weakref.WeakSet[ProcessBound]()


def _begin_child() -> None:
    for owner in _bound:
        owner.is_inherited = True
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(owner))  # any reference in Python would end with the interpreter
    for lock in _locks:
        lock._at_fork_reinit()  # as the standard library does with its own


os.register_at_fork(after_in_child=_begin_child)

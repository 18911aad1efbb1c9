"""Environment variables that are set only while hdfs-native needs them, since it has no arguments for their values.

They are set for native code, not in `os.environ`. There they would count as the user's own, and reach a JVM that
PySpark starts meanwhile.
"""

from __future__ import annotations

import os
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

_lock = threading.RLock()  # the garbage collector may close a file at any time
_open_blocks = Counter[str]()


@contextmanager
def temporary_variable(name: str, value: str | None) -> Iterator[None]:
    """Set a variable, or with None remove it, until the last thread leaves its block. All must give the same value."""
    with _lock:
        _open_blocks[name] += 1
    try:
        _put(name, value)
        yield
    finally:
        with _lock:
            _open_blocks[name] -= 1
            if not _open_blocks[name]:
                _put(name, os.environ.get(name))


def _put(name: str, value: str | None) -> None:
    if value is None:
        os.unsetenv(name)
    else:
        os.putenv(name, value)


def _reset_in_child() -> None:
    """A forked child lacks the threads that would leave the blocks."""
    global _lock
    _lock = threading.RLock()
    for name in _open_blocks:
        _put(name, os.environ.get(name))
    _open_blocks.clear()


os.register_at_fork(after_in_child=_reset_in_child)

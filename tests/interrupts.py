"""Sends a real signal at each point of some code in turn, so that tests of Ctrl-C need no timer."""

from __future__ import annotations

import gc
import inspect
import signal
import sys
import traceback
from contextlib import contextmanager
from itertools import count

SIGNAL = signal.SIGUSR1


@contextmanager
def raising_handler(handler=signal.default_int_handler):
    """Give `SIGNAL` a handler, by default that of Ctrl-C."""
    before = signal.signal(SIGNAL, handler)
    try:
        yield
    finally:
        signal.signal(SIGNAL, before)


class Interrupter:
    """Sends `SIGNAL` once, at the point with a number, counted over all calls of `run`.

    A point is the start of a Python function or the return from one in C, which is where Python runs handlers.
    """

    def __init__(self, point):
        self._left = point
        self.has_sent = False
        self._module = ""

    def run(self, call, *arguments):
        """Make a call, and return False if it was interrupted."""
        had_sent = self.has_sent
        gc.disable()  # Python drops an exception in the callbacks of a collection
        try:
            sys.setprofile(None if had_sent else self._count)
            try:
                call(*arguments)
            finally:
                sys.setprofile(None)
        except KeyboardInterrupt:
            return False
        finally:
            gc.enable()
        is_swallowed = self.has_sent and not had_sent
        assert not is_swallowed or self._module == "typing", self._module  # a library in C drops its exceptions
        return True

    def _count(self, frame, event, function):
        if self.has_sent or event not in ("call", "c_return") or frame.f_globals is globals():
            return
        if event == "c_return" and function.__name__ == "__enter__":
            return  # A profiler sees this return in a `with`, but Python runs no handlers there.
        self._left -= 1
        if self._left < 0 and not _is_in_finalizer(frame):
            self.has_sent = True
            self._module = frame.f_globals.get("__name__")
            signal.raise_signal(SIGNAL)


def _is_in_finalizer(frame):
    """Return True in code that may run when an object is freed, where Python drops exceptions."""
    is_generator = frame.f_code.co_flags & inspect.CO_GENERATOR
    names = {outer.f_code.co_name for outer, _ in traceback.walk_stack(frame)}
    return is_generator or not names.isdisjoint(("__del__", "remove", "_remove"))


def each_point(stride=1):
    """Yield an `Interrupter` for each `stride`th point, until one has not come to its point."""
    with raising_handler():
        for point in count(0, stride):
            interrupter = Interrupter(point)
            yield interrupter
            if not interrupter.has_sent:
                assert point > 0
                gc.collect()  # or a later test would be warned of the files that interrupts have left open
                return


def check_once(stored, accepted, interrupted):
    """Check that the accepted numbers are stored once and in order, and the interrupted ones at most once."""
    assert [number for number in stored if number not in interrupted] == accepted
    assert stored == sorted(set(stored))

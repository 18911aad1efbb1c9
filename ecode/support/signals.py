"""Steps that a signal cannot divide.

Python runs the handler of a signal between any two statements of the main thread, and a handler may raise: Ctrl-C
raises `KeyboardInterrupt`, a timeout raises in the handler of SIGALRM, and that of SIGTERM may call `sys.exit`. A block
under `deferring_signals` replaces all handlers that are written in Python by one that takes a note. It calls them
when it ends.

>>> import signal
>>> before = signal.signal(signal.SIGUSR1, lambda *_: print("handled"))
>>> with deferring_signals():
...     signal.raise_signal(signal.SIGUSR1)
...     print("finished")
finished
handled
>>> _ = signal.signal(signal.SIGUSR1, before)

The outermost block costs some microseconds. So the code for a single row changes its state in one statement instead,
and uses a block only where it moves many rows.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]  # `signal` converts each result to an enum, which is 20 times slower
import _thread
import ctypes
import os
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from itertools import compress
from types import FrameType

_NUMBERS = sorted(_signal.valid_signals())
_LOOK = 0.05
"""The seconds between two looks at whether a signal has waited long enough."""

_sigaction = ctypes.PyDLL(None).sigaction
_Action = ctypes.c_char * 256
"""Room for C's `struct sigaction` on any system."""


class deferring_signals:  # noqa: N801 - it is used like a function
    """Run the handlers of signals after a block whose steps belong together.

    Blocks may be nested; the handlers then run after the outermost. Outside the main thread, which alone runs
    handlers, a block does nothing.

    Args:
        patience: lets signals end a block that may be stuck or slow. A signal waits at most so many seconds, which
            may be `math.inf`, and a second one does not wait. With None, all wait. The innermost block decides.
        on_divided: is called if a handler raises inside the block, as `patience` allows.
        awaits_second_interrupt: whether only a second Ctrl-C ends the block, whatever `patience` is. A user can press
            the key again, but a watchdog sends its signal once.
    """

    __slots__ = ("_deferral", "_outer", "awaits_second_interrupt", "begun", "on_divided", "patience")

    def __init__(
        self,
        patience: float | None = None,
        on_divided: Callable[[], object] | None = None,
        *,
        awaits_second_interrupt: bool = False,
    ) -> None:
        self.awaits_second_interrupt = awaits_second_interrupt
        self.patience = patience
        self.on_divided = on_divided
        self.begun = time.monotonic()
        self._deferral: _Deferral | None = None
        self._outer: deferring_signals | None = None

    def __enter__(self) -> None:
        if _thread.get_ident() != threading.main_thread().ident:
            return
        if _current is None:
            self._deferral = _Deferral()
            self._deferral.begin(self)
        else:
            self._deferral = _current
            self._outer = _current.block
            _current.block = self

    def __exit__(self, *_: object) -> None:
        if self._deferral is None:
            return
        if self._outer is None:
            self._deferral.end()
        else:
            self._deferral.block = self._outer


class _Deferral:
    """The replaced handlers and the waiting signals of an outermost block.

    Attributes:
        block: the innermost open block. While it is None, signals go straight to their handlers.
    """

    def __init__(self) -> None:
        self.block: deferring_signals | None = None
        self.thread = _thread.get_ident()
        self._handlers: dict[int, Callable[[int, FrameType | None], object]] = {}
        self._actions: dict[int, object] = {}
        self._waiting: dict[int, FrameType | None] = {}
        self._repeated: int | None = None
        """The signal that `_watch` has sent again."""
        self._repeating = _thread.RLock()

    def begin(self, block: deferring_signals) -> None:
        """Replace the handlers. A signal that comes meanwhile is handled at once, before the block."""
        global _current
        try:
            for number in compress(_NUMBERS, map(callable, map(_signal.getsignal, _NUMBERS))):
                if _is_of_asyncio(_signal.getsignal(number)):
                    continue
                # A library such as Polars puts a handler in C before Python's, which `signal` would remove for good.
                action = _Action()
                _sigaction(number, None, action)
                self._actions[number] = action
                self._handlers[number] = _signal.getsignal(number)
                _signal.signal(number, self._receive)
        except BaseException:
            self._restore()
            raise
        self.block = block
        _current = self

    def end(self) -> None:
        """Put the handlers back, and call those whose signals have come."""
        global _current
        with self._repeating:
            _current = None
        try:
            self._restore()
        except BaseException:  # a handler that is back has raised
            self._restore()
            raise
        finally:
            self.block = None
            self._handle_waiting()

    def cancel(self) -> None:
        """End the deferral in a forked child, which lacks the thread of the block."""
        self._waiting.clear()
        self._repeating = _thread.RLock()
        self.end()

    def _restore(self) -> None:
        for number, handler in self._handlers.items():
            if _signal.getsignal(number) == self._receive:  # or the block has set a handler of its own
                _signal.signal(number, handler)
                _sigaction(number, self._actions[number], None)

    def _handle_waiting(self) -> None:
        """Call the handler of each waiting signal, even if an earlier one raises."""
        if self._waiting:
            number = next(iter(self._waiting))
            frame = self._waiting.pop(number)
            try:
                self._handlers[number](number, frame)
            finally:
                self._handle_waiting()

    def _receive(self, number: int, frame: FrameType | None) -> None:
        block = self.block
        if block is None:
            self._handlers[number](number, frame)
        elif number not in self._waiting:
            self._waiting[number] = frame
            self._start_watching(number)
        elif block.patience is not None and not _is_in_this_module(frame):  # or the block might never end
            if self._repeated == number:
                self._repeated = None
                del self._waiting[number]
            try:
                self._handlers[number](number, frame)
            except BaseException:
                if block.on_divided is not None:
                    block.on_divided()
                raise

    def _start_watching(self, number: int) -> None:
        with suppress(RuntimeError):  # Python starts no thread at exit; a second signal still ends the block
            _thread.start_new_thread(self._watch, (number,))  # `threading` takes locks that the block may hold

    def _watch(self, number: int) -> None:
        """Send a waiting signal again once a block has run out of patience. Only a signal ends a system call."""
        arrived = time.monotonic()
        while True:
            time.sleep(_LOOK)
            with self._repeating:
                block = self.block
                if _current is not self or block is None or number not in self._waiting:
                    return
                if block.patience is None or (block.awaits_second_interrupt and number == _signal.SIGINT):
                    continue
                if time.monotonic() - max(arrived, block.begun) >= block.patience:
                    self._repeated = number
                    _signal.pthread_kill(self.thread, number)


_current: _Deferral | None = None
"""The deferral of the main thread, while that is in a block."""


def is_undividable() -> bool:
    """Return True inside a block for which all signals wait. A slow part of it must not let them in."""
    block = None if _current is None or _current.thread != _thread.get_ident() else _current.block
    return block is not None and block.patience is None


def _is_of_asyncio(handler: object) -> bool:
    """Return True for the idle handler of `loop.add_signal_handler`. The loop would count a repeated signal."""
    return getattr(handler, "__name__", "") == "_sighandler_noop"


def _is_in_this_module(frame: FrameType | None) -> bool:
    return frame is not None and frame.f_globals is globals()


def _cancel_in_child() -> None:
    if _current is not None and _current.thread != _thread.get_ident():
        _current.cancel()


os.register_at_fork(after_in_child=_cancel_in_child)

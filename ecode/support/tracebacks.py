"""How a coded error is shown: with the frames of the user's program, and without those of these packages.

Only the display changes, in IPython and Jupyter, which ask the error for it. Handlers and debuggers see every frame.
Any other exception is a defect or the user's own, and is shown whole.
"""

from __future__ import annotations

import os
import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from enum import Enum
from numbers import Integral
from types import FrameType, TracebackType
from typing import TYPE_CHECKING

from ecode.support.remedies import store_hint

VARIABLE = "PBIO_TRACEBACK"

_PACKAGES = frozenset({"ecode", "morph", "pbio_spark"})
_CALLED = sys.stdlib_module_names | {"pyarrow"}
"""Libraries through which these packages call themselves."""

_PLACES = 2
"""How many lines of code `raised_at` names."""


class CodedError(Exception):
    """The base of `PbioError`, `morph.MorphError` and `ecode.EcodeError`, so one `except` catches them all.

    Its public attributes are plain values, which any serialiser takes. A subclass of `str`, or an integer of NumPy,
    becomes a `str` or an `int` when it is assigned.

    Attributes:
        code: stable and searchable.
        hint: what to do about it, if that is known.
    """

    code: str
    hint: str | None = None

    if not TYPE_CHECKING:  # A type checker that sees this method allows any attribute to be assigned.

        def __setattr__(self, name: str, value: object) -> None:
            if name == "hint":
                vars(self).pop("_packed_hint", None)
            if name.startswith("_") or type(value) in (str, int, bool) or isinstance(value, Enum):
                super().__setattr__(name, value)
            elif isinstance(value, str) and name == "hint":
                store_hint(self, value)
            elif isinstance(value, str):
                super().__setattr__(name, str(value))
            else:
                super().__setattr__(name, int(value) if isinstance(value, Integral) else value)

    def _is_told_by(self, other: BaseException) -> bool:
        """Whether the text of another error gives the reason of this one."""
        return str(getattr(self, "reason", "") or getattr(self, "message", self)).partition("\n")[0] in str(other)

    def _render_traceback_(self) -> list[str]:
        """The lines that IPython and Jupyter show."""
        ipython = sys.modules.get("IPython")
        shell = ipython and ipython.get_ipython()
        with _shortened(self):
            if not shell:
                return traceback.format_exception(self)
            trace = self.__traceback__
            if trace is not None and _package_of(trace.tb_frame) == "IPython":  # which ran the cell
                trace = trace.tb_next
            return list(shell.InteractiveTB.structured_traceback(type(self), self, trace, tb_offset=0))


def wants_all_frames() -> bool:
    """Whether the environment asks for whole tracebacks."""
    return os.environ.get(VARIABLE, "") not in ("", "0")


def raised_at(error: BaseException) -> str:
    """The line that takes the place of the hidden frames: the innermost of them, and how to see all."""
    places = dict.fromkeys(
        f"{frame.f_globals['__name__']}:{number}"
        for frame, number in reversed(list(traceback.walk_tb(error.__traceback__)))
        if _package_of(frame) in _PACKAGES
    )
    return f"  raised at: {', '.join(list(places)[:_PLACES])} ({VARIABLE}=1 shows all frames)"


def print_frames(error: BaseException) -> None:
    """For a command, which prints only the text of an error: print the frames too if they are wanted."""
    if wants_all_frames():
        traceback.print_tb(error.__traceback__)


@contextmanager
def _shortened(error: BaseException | None, outer: tuple[BaseException, ...] = ()) -> Iterator[None]:
    """For a while, take these packages' frames from a coded error, and the causes that its text repeats."""
    if not isinstance(error, CodedError) or error in outer or wants_all_frames():
        yield
        return
    whole = error.__traceback__, error.__cause__, error.__suppress_context__
    notes = vars(error).get("__notes__")
    if not outer and any(_package_of(frame) in _PACKAGES for frame, _ in traceback.walk_tb(error.__traceback__)):
        error.__notes__ = [*(notes or ()), raised_at(error)]
    error.__traceback__ = _users_frames(error.__traceback__)
    skipped = [error]
    while isinstance(cause := error.__cause__, CodedError) and cause not in skipped and cause._is_told_by(error):
        skipped.append(cause)
        error.__cause__ = cause.__cause__
    try:
        with _shortened(error.__cause__ if error.__suppress_context__ else error.__context__, (*outer, error)):
            yield
    finally:
        error.__traceback__, error.__cause__, error.__suppress_context__ = whole
        vars(error).pop("__notes__", None)
        if notes is not None:
            error.__notes__ = notes


def _users_frames(trace: TracebackType | None) -> TracebackType | None:
    """A copy with the frames that call these packages, and those that they call back."""
    kept, is_inside = [], False
    while trace is not None:
        package = _package_of(trace.tb_frame)
        is_inside = package in _PACKAGES or (is_inside and package in _CALLED)
        if not is_inside:
            kept.append(trace)
        trace = trace.tb_next
    for step in reversed(kept):
        trace = TracebackType(trace, step.tb_frame, step.tb_lasti, step.tb_lineno)
    return trace


def _package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", "")).partition(".")[0]

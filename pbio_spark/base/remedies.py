"""Which entry shows the hints at the moment: Spark, unless a block of `hints_for` names another.

`ecode.support.remedies` has the hints themselves. If an entry can follow none of a hint's remedies, it says where they
work.

>>> from ecode.support.remedies import Remedy
>>> with hints_for(without_options("formatId", elsewhere="in a batch")):
...     spell_hint(Remedy("choose a version with {formatId}"))
'in a batch, choose a version with formatId'
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TypeVar

from ecode.support.remedies import EntryOptions, recall_hint, spell
from ecode.support.tracebacks import CodedError

R = TypeVar("R")

PYTHON = EntryOptions(lambda option: "schema=..." if option == "schema" else option)
"""The functions that read without Spark. They take its options under the same names."""

_entries: ContextVar[tuple[EntryOptions, ...]] = ContextVar("entries", default=())


def without_options(*lacking: str, elsewhere: str) -> EntryOptions:
    """An entry that lacks some options, and leaves the spelling of the others alone."""
    return EntryOptions(lambda option: None if option in lacking else option, elsewhere)


@contextmanager
def hints_for(entry: EntryOptions) -> Iterator[None]:
    """Spell for an entry the hints that a block shows, and that of the error which leaves it."""
    token = _entries.set((*_entries.get(), entry))
    try:
        yield
    except CodedError as error:
        if hint := recall_hint(error):
            error.hint = spell_hint(hint)
        raise
    finally:
        _entries.reset(token)


def spell_hint(hint: str) -> str:
    """The text of a hint for the present entries. Errors and doubts call this; any other warning must do so itself."""
    entries = list(_entries.get())
    place = ""
    while not (text := spell(hint, entries)) and hint:
        place = f"{entries.pop().elsewhere}, "
    return place + text


def with_entries_kept(work: Callable[[], R]) -> Callable[[], R]:
    """Work for another thread, whose warnings are spelled like those of this one."""
    entries = _entries.get()

    def run() -> R:
        token = _entries.set(entries)
        try:
            return work()
        finally:
            _entries.reset(token)

    return run

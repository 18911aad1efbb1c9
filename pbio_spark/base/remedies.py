"""Which entry shows the hints at the moment: Spark, unless a block of `hints_for` names another.

`ecode.support.remedies` has the hints themselves. If an entry can follow none of a hint's remedies, it says where they
work.

>>> from ecode.support.remedies import Remedy
>>> with hints_for(without_options("formatId", elsewhere="in a batch")):
...     spell_hint(Remedy("choose a version with {formatId}"))
'in a batch, choose a version with formatId'
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from ecode.support.literals import to_python_literal
from ecode.support.remedies import EntryOptions, recall_hint, speaks_python, spell
from ecode.support.tracebacks import CodedError

_IN_PYTHON: dict[str, str | None] = {
    "schema": "schema=...",
    "mode=DROPMALFORMED": 'mode="DROPMALFORMED"',
    "pbio.schemaLocation": None,
}

PYTHON = EntryOptions(lambda option: _IN_PYTHON.get(option, option), "in Spark", is_python=True)
"""The functions that read and write tables without Spark. They take its options under the same names."""

PYTHON_READS = PYTHON._replace(spell_option=lambda name: None if name == "fail_on_loss" else PYTHON.spell_option(name))
"""Those of them that read. They lack the keyword of subscribers, which the input of a write may still need."""

_entries: ContextVar[tuple[EntryOptions, ...]] = ContextVar("entries", default=())


def without_options(*lacking: str, elsewhere: str) -> EntryOptions:
    """An entry that lacks some options, and leaves the spelling of the others alone."""
    return EntryOptions(lambda option: None if option in lacking else option, elsewhere)


def only_options(accepted: Collection[str], *, elsewhere: str) -> EntryOptions:
    """Return an entry that lacks all but some options, and leaves their spelling alone."""
    return EntryOptions(lambda option: option if option in accepted else None, elsewhere)


def is_accepted(option: str) -> bool:
    """Return True if the present entries have an option."""
    return all(entry.spell_option(option) for entry in _entries.get())


def spell_values(description: str) -> str:
    """Spell the values in backticks for the present entries.

    >>> with hints_for(PYTHON):
    ...     spell_values("`all`, `true` or `false`")
    '"all", True or False'
    """
    if not speaks_python(_entries.get()):
        return description
    # After these prepositions comes the name of an option or a function, as in "with `cFileHeader`".
    quoted = re.compile(r"(\b(?:in|with|from) )?`(.*?)`")
    return quoted.sub(lambda found: found[0] if found[1] else to_python_literal(found[2]), description)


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


def with_entries_kept[R](work: Callable[[], R]) -> Callable[[], R]:
    """Work for another thread, whose warnings are spelled like those of this one."""
    entries = _entries.get()

    def run() -> R:
        token = _entries.set(entries)
        try:
            return work()
        finally:
            _entries.reset(token)

    return run

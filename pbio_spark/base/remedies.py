"""Hints name the options of the data source. An entry that has fewer, or spells them otherwise, fits the hints.

A hint is a row of remedies, which "; ", ". " or ", or " divide. A remedy that names an option which the entry lacks is
left out. If none remains, the hint says where the options exist.

>>> shell = EntryOptions({"formatName": "--name"}, lacking=("formatId",), elsewhere="in Python")
>>> shell.fit("choose a version with formatId, or a name with formatName")
'a name with --name'
>>> shell.fit("choose a version with formatId")
'in Python, choose a version with formatId'
"""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

from pbio_spark.base.errors import PbioError

GIVEN_SCHEMA = ".schema("
"""How hints name the columns that a query of Spark gives."""

_DIVIDER = re.compile(r"(; (?:or )?|(?<!\.)\. |, or )")


@dataclass(frozen=True, slots=True)
class EntryOptions:
    """The options that one entry offers, as far as they differ from the data source's.

    Attributes:
        spellings: by an option's name or a phrase, what the entry calls it.
        lacking: the options that it does not take.
        elsewhere: words that say where those exist.
    """

    spellings: Mapping[str, str]
    lacking: Collection[str]
    elsewhere: str

    def fit(self, hint: str, *, has_reason: bool = False) -> str:
        """The hint for this entry. With `has_reason`, the text is a warning, whose first part always stays."""
        first, *rest = _DIVIDER.split(hint)
        parts = [("", first), *zip(rest[::2], rest[1::2], strict=True)]
        reason = self._spell(parts.pop(0)[1]) if has_reason else ""
        text, follows_gap = reason, False
        for divider, remedy in parts:
            remedy = self._spell(remedy)
            if any(_to_pattern(name).search(remedy) for name in self.lacking):
                follows_gap = True
            else:
                text += ("; " if follows_gap else divider) + remedy if text else remedy
                follows_gap = False
        if parts and text == reason:
            remedies = "".join(divider + remedy for divider, remedy in parts).removeprefix(parts[0][0])
            return "; ".join(filter(None, (reason, f"{self.elsewhere}, {remedies}")))
        return text

    def _spell(self, text: str) -> str:
        for name, spelling in self.spellings.items():
            text = _to_pattern(name).sub(spelling, text)
        return text


def _to_pattern(name: str) -> re.Pattern[str]:
    """What finds an option outside quotes and paths. A plain word counts only as `word=` or `option word`."""
    if name == GIVEN_SCHEMA:
        return re.compile(re.escape(name))
    if name.isalpha() and name.islower():
        return re.compile(rf"(?<=option ){name}\b|(?<![^ (]){name}(?==)")
    return re.compile(rf"(?<![^ (]){re.escape(name)}(?![\w/])")


_entries: ContextVar[tuple[Callable[[], EntryOptions], ...]] = ContextVar("entries", default=())


@contextmanager
def fitting_hints(find_options: Callable[[], EntryOptions]) -> Iterator[None]:
    """Fit the hints of a block's warnings, and of the error that leaves it. Only a hint calls the function."""
    token = _entries.set((find_options, *_entries.get()))
    try:
        yield
    except PbioError as error:
        error.hint = error.hint and find_options().fit(error.hint)
        raise
    finally:
        _entries.reset(token)


def fit_hint(hint: str, *, has_reason: bool = False) -> str:
    """A hint that is shown inside the blocks of `fitting_hints`."""
    for find_options in _entries.get():
        hint = find_options().fit(hint, has_reason=has_reason)
    return hint


def _fit_warning(entry: logging.LogRecord) -> bool:
    if _entries.get():
        entry.msg, entry.args = fit_hint(entry.getMessage(), has_reason=True), ()
    return True


for _name in ("pbio_spark.source", "pbio_spark.columns"):
    logging.getLogger(_name).addFilter(_fit_warning)

"""Hints that name options, as values. A hint without an option is plain text.

Both classes are strings, whose text has Spark's spelling. They also keep their parts, so that another entry, such as a
command, can spell the options in its own way, and leave out the remedies that it cannot follow.

>>> hint = Remedies(Remedy("give {formatId}"), Remedy("give {formatName}={}", "formatId"), by="; or ")
>>> hint
'give formatId; or give formatName=formatId'
>>> spell(hint, [EntryOptions({"formatName": "--name"}.get, elsewhere="in Spark")])
'give --name=formatId'

An f-string or `+` gives plain text, so build a longer hint with these classes too.

Serialisers refuse subclasses of `str`, so the `hint` of an error, a `Diagnostic` or a `Rejection` is plain text. Each
keeps the parts beside it, as nested tuples. To pass such a hint on, or to spell it, use `recall_hint(error)`.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from string import Formatter
from typing import Any, NamedTuple, Protocol, Self, TypeAlias, TypeVar, cast

from ecode.support.literals import respell_value

PackedHint: TypeAlias = str | tuple[Any, ...]
"""Plain text, or the kind of a hint followed by the arguments that make it."""

_Hint_co = TypeVar("_Hint_co", bound=str | None, covariant=True)

_IN_SPARK = {"schema": ".schema(...)"}


class EntryOptions(NamedTuple):
    """A way into the library that spells options otherwise than Spark, or lacks some.

    Attributes:
        spell_option: gives the entry's words for an option, or None if it lacks the option.
        elsewhere: words that say where the lacking options exist.
        is_shell: whether it is a command.
        is_python: whether it is a call in Python. A command that makes such a call still spells values for its shell.
    """

    spell_option: Callable[[str], str | None]
    elsewhere: str = ""
    is_shell: bool = False
    is_python: bool = False


class Remedy(str):
    """One thing that a user can do, which needs all the options that it names.

    Args:
        template: a literal, in which `{name}` is an option, and `{}` is the next value. For a shell, the value in
            `{name}={}` is quoted. For Python, that value and the one in `{name}=word` become literals.
        values: other remedies, or anything that is shown as it is, such as the user's own names.
        shell: what a command says instead, unless the template names options and the command has them all.
    """

    template: str
    values: tuple[str, ...]
    shell: str

    def __new__(cls, template: str, *values: object, shell: str = "") -> Self:
        texts = tuple(value if isinstance(value, Remedy | Remedies) else str(value) for value in values)
        remedy = super().__new__(cls, _fill(template, texts, ()))
        remedy.template = template
        remedy.values = texts
        remedy.shell = shell
        return remedy

    @property
    def options(self) -> list[str]:
        """The options that the template names."""
        return [option for _, option, _, _ in Formatter().parse(self.template) if option]

    def __getnewargs_ex__(self) -> tuple[tuple[str, ...], dict[str, str]]:
        return (self.template, *self.values), {"shell": self.shell}


class Remedies(str):
    """Remedies and plain text, of which each part makes sense without the others. Empty parts are left out.

    Args:
        by: the words between two parts.
    """

    parts: tuple[str, ...]
    by: str

    def __new__(cls, *parts: str | None, by: str = "; ") -> Self:
        kept = tuple(filter(None, parts))
        remedies = super().__new__(cls, by.join(kept))
        remedies.parts = kept
        remedies.by = by
        return remedies

    def __getnewargs_ex__(self) -> tuple[tuple[str, ...], dict[str, str]]:
        return self.parts, {"by": self.by}


class NearWord(str):
    """A hint that suggests a word close to a wrong one."""


class _HasHint(Protocol[_Hint_co]):
    @property
    def hint(self) -> _Hint_co: ...


def store_hint(holder: object, hint: str) -> None:
    """Set the `hint` of an error or a frozen dataclass to plain text, and keep its parts for `recall_hint`."""
    object.__setattr__(holder, "hint", str(hint))
    object.__setattr__(holder, "_packed_hint", _pack(hint))


def recall_hint[Hint: str | None](holder: _HasHint[Hint]) -> Hint:
    """Return the hint of an error or a dataclass as it was given, with the parts that an entry needs to spell it."""
    hint = _unpack(getattr(holder, "_packed_hint", ""))
    # The parts are stale if the hint was replaced by None, or by `dataclasses.replace`.
    return cast(Hint, hint) if hint == holder.hint else holder.hint


def _pack(hint: str) -> PackedHint:
    if isinstance(hint, Remedy):
        return "remedy", hint.shell, hint.template, *map(_pack, hint.values)
    if isinstance(hint, Remedies):
        return "remedies", hint.by, *map(_pack, hint.parts)
    return ("near word", str(hint)) if isinstance(hint, NearWord) else str(hint)


def _unpack(packed: PackedHint) -> str:
    match packed:
        case ("remedy", shell, template, *values):
            return Remedy(template, *map(_unpack, values), shell=shell)
        case ("remedies", by, *parts):
            return Remedies(*map(_unpack, parts), by=by)
        case ("near word", text):
            return NearWord(text)
    return str(packed)


def spell(hint: str, entries: Sequence[EntryOptions]) -> str:
    """The text of those remedies that all entries can follow; empty if there is none.

    Args:
        entries: the one that the user called, and then those that it calls. The first spelling of an option wins.
    """
    if isinstance(hint, Remedies):
        return hint.by.join(filter(None, (spell(part, entries) for part in hint.parts)))
    if isinstance(hint, Remedy):
        text = _fill(hint.template, hint.values, entries)
        if hint.shell and any(entry.is_shell for entry in entries):
            return text if text and hint.options else hint.shell
        return text
    return hint


def _fill(template: str, values: Sequence[str], entries: Sequence[EntryOptions]) -> str:
    """The text of a remedy; empty if an entry lacks one of its options, or cannot follow one of its values."""
    text = ""
    waiting = list(values)
    is_shell = any(entry.is_shell for entry in entries)
    follows_option = False
    arguments: list[tuple[int, int]] = []  # where each value of an option starts, and where its known part ends
    for literal, option, _, _ in Formatter().parse(template):
        if follows_option and literal.startswith("="):
            arguments.append((len(text) + 1, len(text) + 1))
        text += literal
        if option is None:
            continue
        part = option or waiting.pop(0)
        words = _spell_option(part, entries) if option else spell(part, entries)
        if part and not words:
            return ""
        is_argument = follows_option and literal == "=" and not option
        if is_argument or (arguments and arguments[-1][1] == len(text) and not option):
            arguments[-1] = (arguments[-1][0], len(text) + len(words))
        text += shlex.quote(words) if is_shell and is_argument else words
        follows_option = bool(option)
    if speaks_python(entries):
        for start, end in reversed(arguments):
            text = respell_value(text, start, end)
    return text


def speaks_python(entries: Sequence[EntryOptions]) -> bool:
    """Return True if the user called a Python function, and not a command that calls one."""
    return any(entry.is_python for entry in entries) and not any(entry.is_shell for entry in entries)


def _spell_option(option: str, entries: Sequence[EntryOptions]) -> str:
    spellings = [entry.spell_option(option) or "" for entry in entries]
    if not all(spellings):
        return ""
    return next((words for words in spellings if words != option), _IN_SPARK.get(option, option))

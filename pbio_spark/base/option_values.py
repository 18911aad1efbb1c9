"""The one validator of the values of options, for Spark's options and for the keywords of Python calls.

A parser turns text into a value, and its docstring describes the valid texts. This module has the parsers that
packages below `tables` need too; `tables.options.values` has the others.

>>> parse_option("strict", "ALL", strictness), parse_option("strict", 1, strictness)
(True, True)
>>> parse_option("on_reject", "dorp", one_of("fail", "drop"))
Traceback (most recent call last):
pbio_spark.base.errors.PbioError: [PBIO_BAD_OPTION] option 'on_reject' cannot be 'dorp'
  hint: did you mean 'drop'? `fail` or `drop` are possible
"""

from __future__ import annotations

import ast
import json
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Literal, TypeAlias

from ecode.support.json_text import DuplicateKeyError
from ecode.support.remedies import recall_hint
from ecode.support.suggest import did_you_mean
from ecode.support.text import TextError
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import PYTHON, hints_for, spell_values

StrictValue: TypeAlias = bool | Literal["all", "true", "false", 0, 1]
"""The usual ways to give the option `strict`."""

WRONG = (ValueError, KeyError, OverflowError, RecursionError)
"""The errors of parsing an invalid value, including one that is too large or nested too deeply."""

_TRUTHS = {"": False, "1": True, "on": True, "t": True, "y": True, "yes": True}


class NotAValue(ValueError):  # noqa: N818 - what it says
    """A string is not a valid value of its option; the message is the reason, if known.

    Attributes:
        suggestion: a question that names the value that may be meant, or an empty string.
    """

    def __init__(self, reason: object = "", *, suggestion: str = "") -> None:
        super().__init__(reason)
        self.suggestion = suggestion


def parse_option[T](name: str, value: object, parse: Callable[[str], T]) -> T:
    """The value of an option, which is given as text or as a Python scalar. Raises PBIO_BAD_OPTION."""
    text = value if isinstance(value, str) else str(value)
    try:
        return parse(text)
    except (*WRONG, PbioError) as error:
        raise _bad_value(name, text, parse.__doc__, error) from None


def parse_keyword[T](name: str, value: object, parse: Callable[[str], T]) -> T:
    """Parse the keyword of a Python call, whose hint spells values as Python does. Raises PBIO_BAD_OPTION."""
    with hints_for(PYTHON):
        return parse_option(name, value, parse)


def parse_strict(value: object) -> bool | None:
    """The keyword `strict` of a call; None if it is not given. Raises PBIO_BAD_OPTION."""
    return None if value is None else parse_keyword("strict", value, strictness)


def parse_flag(name: str, value: object) -> bool:
    """A flag of a call. Text is parsed, since Python would take "false" as true. Raises PBIO_BAD_OPTION."""
    return parse_keyword(name, respell_flag(value), boolean) if isinstance(value, str) else bool(value)


def respell_flag(value: object) -> object:
    """The bool for a text whose truth in Python is also its meaning. Programs of release 1.6.0 may rely on these."""
    return _TRUTHS.get(value.lower(), value) if isinstance(value, str) else value


def boolean(value: str) -> bool:
    """`true` or `false`"""
    return {"true": True, "false": False}[value.lower()]


def strictness(value: str) -> bool:
    """`all`, `true` or `false`"""
    if value in ("0", "1"):
        return value == "1"
    return value.lower() == "all" or boolean(value)


def one_of(*words: str) -> Callable[[str], Any]:
    """One of a few words, in any case."""
    folded = {word.casefold(): word for word in words}

    def parse(value: str) -> str:
        if value.casefold() not in folded:
            raise NotAValue(suggestion=did_you_mean(value, words))
        return folded[value.casefold()]

    quoted = [f"`{word}`" for word in words]
    parse.__doc__ = " or ".join(filter(None, (", ".join(quoted[:-1]), quoted[-1])))
    return parse


def repr_to_json(text: str) -> str:
    """JSON for a dict, list or tuple as Python prints it, which is how PySpark passes one. Other text is unchanged.

    >>> print(repr_to_json("{'load': None}"), repr_to_json("{ return 1; }"))
    {"load": null} { return 1; }
    """
    if text.startswith(("{", "[", "(")) and "'" in text:
        with suppress(*WRONG, SyntaxError, TypeError, MemoryError):
            value = ast.literal_eval(text)
            if repr(value) == text:  # text that a person wrote may have a duplicate key, which would be lost
                return json.dumps(value)
    return text


def _bad_value(name: str, value: str, what: str | None, error: Exception) -> PbioError:
    """The error for an invalid value: with the reason if known, and with the valid values."""
    what = spell_values(what or "")
    reason, hint = f"option {name!r} cannot be {value[:200]!r}", f"give {what}"
    if isinstance(error, PbioError):
        reason, hint = f"{reason}: {error.reason}", recall_hint(error) or hint
        return PbioError("PBIO_BAD_OPTION", reason, file=error.file, field=error.field, hint=hint)
    if isinstance(error, json.JSONDecodeError):
        reason += f": {error.msg} at character {error.pos + 1}"
    elif isinstance(error, DuplicateKeyError):
        reason, hint = f"{reason}: {error}", "leave one of them out"
    elif isinstance(error, KeyError) and value.lstrip().startswith(("[", "{")):
        reason += f": {error.args[0]!r} is missing"
    elif isinstance(error, NotAValue) and error.suggestion:
        hint = f"{error.suggestion} {what} are possible"
    elif isinstance(error, NotAValue | TextError) and str(error):
        reason += f": {error}"
    return PbioError("PBIO_BAD_OPTION", reason, hint=hint)

"""The names of options in Python calls.

Case and underscores do not count, so `on_reject` and `onReject` are one option. A misspelled name is an error with a
suggestion.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import cache, wraps
from inspect import CO_VARKEYWORDS, unwrap
from typing import Any

from ecode.support.suggest import misspelled, suggest_names
from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import parse_flag

OF_ANY_FILE_SYSTEM = frozenset(
    {"auto_mkdir", "asynchronous", "loop", "batch_size"}
    | {"use_listings_cache", "listings_expiry_time", "max_paths", "skip_instance_cache"}
)
"""Options that fsspec also accepts for the local disk; it ignores all others."""


def fold_name(name: str) -> str:
    """What all spellings of a name have in common. A name with a dot keeps its underscores."""
    return name.lower() if "." in name else name.lower().replace("_", "")


@cache
def _by_folded_name(names: tuple[str, ...]) -> dict[str, str]:
    return {fold_name(name): name for name in names}


def respell_keywords[T](given: Mapping[str, T], known: Iterable[str]) -> dict[str, T]:
    """Keywords under their known names; unknown ones are unchanged. Raises PBIO_BAD_OPTION if one has two values.

    >>> respell_keywords({"on_reject": "drop", "use_ssl": False}, ["onReject"])
    {'onReject': 'drop', 'use_ssl': False}
    """
    spellings = _by_folded_name(tuple(known))
    first_names: dict[str, str] = {}
    respelled: dict[str, T] = {}
    for name, value in given.items():
        folded = fold_name(name)
        spelling = spellings.get(folded, name)
        if value is None:  # which gives way to a value under another spelling
            respelled.setdefault(spelling, given[name])
        elif first_names.setdefault(folded, name) == name:
            respelled[spelling] = value
        else:
            raise given_twice(first_names[folded], name)
    return respelled


def check_keywords[**P, R](call: Callable[P, R]) -> Callable[P, R]:
    """Let a function take its keywords in any spelling, and refuse unknown ones with PBIO_BAD_OPTION.

    A function with `**keywords` gets the unknown ones unchanged, unless they look like typos of its own. A keyword
    whose default is a bool is a flag, which may be given as text.

    >>> check_keywords(lambda *, filter=None: filter)(filtr="{ return 1; }")
    Traceback (most recent call last):
    pbio_spark.base.errors.PbioError: [PBIO_BAD_OPTION] unknown argument 'filtr'
      hint: did you mean 'filter'?
    """
    function = unwrap(call)
    code = function.__code__
    parameters = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
    known = frozenset(parameters)
    flags = {name for name, default in (function.__kwdefaults__ or {}).items() if isinstance(default, bool)}
    taken_as_given = known - flags
    shown = [name for name in parameters if name not in ("self", "cls")]
    keyword_only = parameters[code.co_argcount :]
    takes_others = code.co_flags & CO_VARKEYWORDS

    @wraps(call)
    def checked(*given: P.args, **named: P.kwargs) -> R:
        if not named or taken_as_given.issuperset(named):
            return call(*given, **named)
        respelled: Any = respell_keywords(named, shown)
        for name, value in respelled.items():
            if name in flags:
                respelled[name] = parse_flag(name, value) if isinstance(value, str) else value
            elif name not in known and (not takes_others or ("." not in name and misspelled(name, keyword_only))):
                raise unknown_argument(name, shown)
        return call(*given, **respelled)

    return checked


def check_init_keywords[T](made: type[T]) -> type[T]:
    """`check_keywords` for the constructor of a class."""
    setattr(made, "__init__", check_keywords(made.__init__))  # noqa: B010 - a type checker lets methods be
    return made


def given_twice(name: str, other: str) -> PbioError:
    """The error for an option that is given in two spellings."""
    return PbioError("PBIO_BAD_OPTION", f"options {name!r} and {other!r} are one option", hint="leave one of them out")


def unknown_argument(name: str, known: Iterable[str]) -> PbioError:
    """The error for an unknown keyword."""
    return PbioError("PBIO_BAD_OPTION", f"unknown argument {name!r}", hint=suggest_names(name, known))


def check_storage_options(given: Iterable[str], *, is_local: bool) -> None:
    """Raise PBIO_BAD_OPTION for keywords that would go to the file system of the local disk, which ignores them."""
    for name in given:
        if is_local and name not in OF_ANY_FILE_SYSTEM:
            hint = "leave it out: the local disk has no such options, unlike a URL such as s3://bucket/space"
            raise PbioError("PBIO_BAD_OPTION", f"unknown argument {name!r}", hint=hint)

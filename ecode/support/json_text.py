"""JSON that people write: of limited depth, and without duplicate keys, of which `json.loads` takes the last."""

from __future__ import annotations

import json
from collections import Counter
from contextlib import suppress
from decimal import Decimal
from typing import Any, Final

from ecode.support.text import TextError

DEEPEST: Final = 100
"""The most levels of objects and lists."""


class DuplicateKeyError(ValueError):
    """An object in a JSON text has a duplicate key.

    Attributes:
        key: the duplicate.
        place: of the object, such as `$.Load`, or `$[0].from`.
    """

    def __init__(self, key: str, place: str) -> None:
        self.key = key
        self.place = place
        where = "" if place == "$" else f" in {place}"
        super().__init__(f"duplicate key {key!r}{where}")


def parse_json(text: str, *, exact: bool = False) -> Any:
    """Parses JSON; with `exact`, numbers with a point or an exponent become decimals.

    Raises DuplicateKeyError, TextError, and what `json.loads` raises: all are ValueErrors.

    >>> parse_json('{"a": [1, 2]}')
    {'a': [1, 2]}
    >>> parse_json('{"Load": {"x": "int32", "x": "string"}}')
    Traceback (most recent call last):
    ecode.support.json_text.DuplicateKeyError: duplicate key 'x' in $.Load
    """
    text = text.removeprefix("\ufeff")
    try:
        said = _DECODERS[exact].decode(text)
        is_deep = text.count("[") + text.count("{") > DEEPEST and _is_deep(said)
    except KeyError:
        raise _duplicate(text) from None
    except RecursionError:
        is_deep = True
    except ArithmeticError:
        raise TextError("the exponent of a number is too large", "correct the number") from None
    if is_deep:
        raise TextError(f"objects and lists are nested more than {DEEPEST} levels deep", "flatten them")
    return said


def _an_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    if len(made := dict(pairs)) < len(pairs):
        raise KeyError
    return made


_DECODERS: Final = [json.JSONDecoder(object_pairs_hook=_an_object, parse_float=kind) for kind in (float, Decimal)]


def _is_deep(said: Any) -> bool:
    level = [said] if isinstance(said, dict | list) else []
    for _ in range(DEEPEST):
        parts = (one.values() if isinstance(one, dict) else one for one in level)
        level = [inner for part in parts for inner in part if isinstance(inner, dict | list)]
    return bool(level)


def _duplicate(text: str) -> ValueError:
    """The error of the outermost duplicate key in a text."""
    left: list[tuple[str, Any]] = []
    with suppress(RecursionError):
        left.append(("$", json.loads(text, object_pairs_hook=tuple)))
    for place, one in left:  # grows while it is walked
        if isinstance(one, tuple):
            for key, count in Counter(key for key, _ in one).items():
                if count > 1:
                    return DuplicateKeyError(key, place)
            left += [(f"{place}.{key}", inner) for key, inner in one]
        elif isinstance(one, list):
            left += [(f"{place}[{index}]", inner) for index, inner in enumerate(one) if isinstance(inner, tuple | list)]
    return ValueError("an object has a duplicate key")

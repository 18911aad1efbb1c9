"""The secrets that this process has given to file systems, whose libraries may quote them in errors."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

_SECRET = re.compile(r"secret|password|token|key(?!id|_?file)|credential|connection_string|authorization", re.I)
_SHORTEST = 6
"""Shorter values are words such as `anon`; hiding them would garble messages."""

_known: set[str] = set()


def remember(arguments: Mapping[str, Any]) -> None:
    for name, value in arguments.items():
        if isinstance(value, Mapping):
            remember(value)
        elif isinstance(value, str) and _SECRET.search(str(name)):
            parts = re.findall(r"(?:AccountKey|sig)=([^;&]+)", value, re.I)
            _known.update(one for one in (value, *parts) if len(one) >= _SHORTEST)


def hidden(text: str) -> str:
    """A text without the secrets."""
    for secret in sorted(_known.copy(), key=len, reverse=True):
        text = text.replace(secret, "***")
    return text


def scrub(error: BaseException | None) -> None:
    """Keep causes that quote a secret out of the traceback of an exception."""
    for _ in range(8):  # causes may form a loop
        if error is None:
            return
        cause = error.__cause__ or error.__context__
        if cause is not None and hidden(str(cause)) != str(cause):
            error.__cause__, error.__suppress_context__ = None, True
        error = cause

"""Secrets: which options hold one, and those that this process has given to file systems, which may quote them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from pbio_spark.base.url_secrets import hide_url_secrets

_SECRET = re.compile(
    r"secret|passw|passphrase|token|key(?!id|_?file)|credential|connection_?string|authorization|cookie"
    r"|(jaas|oauthbearer)\.config|(^|\.)(sig|auth|delegation)$|signature",
    re.IGNORECASE,
)
_ABOUT_SECRET = re.compile(
    r"[._](location|type|url|provider|path|chain|version|file|name|policy|keytab)$", re.IGNORECASE
)
"""The end of a name that says only where or what a secret is."""
_NO_TOKEN = re.compile(r"anon|google_default|cache|cloud|browser|[/~].{0,200}|.*\.json")
"""For Google's library, a token may also name a method or a file."""
_MEMBER = re.compile(r"""["']([^"']+)["']\s*:\s*\[?\s*["']([^"']*)""")
_SHORTEST = 6
"""Shorter values are words such as `anon`; hiding them would garble messages."""

_known: set[str] = set()


def is_credential(name: str, value: str) -> bool:
    """Whether a setting of a store or a broker holds a secret; its value may be an object of further settings.

    >>> is_credential("storage.account_key", "a2V5"), is_credential("storage", '{"client_kwargs": {"token": "t"}}')
    (True, True)
    >>> is_credential("storage.token", "anon"), is_credential("kafka.ssl.key.location", "/etc/key.pem")
    (False, False)
    """
    name = name.lower()
    if hide_url_secrets(value) != value:
        return True
    if value.lstrip().startswith("{") and any(is_credential(*member) for member in _MEMBER.findall(value)):
        return True
    if not _SECRET.search(name) or _ABOUT_SECRET.search(name) or value.strip().lower() in ("", "true", "false"):
        return False
    if name.endswith("connection_string"):
        return re.search("AccountKey=|SharedAccessSignature=|sig=", value, re.IGNORECASE) is not None
    return not (name.rpartition(".")[2] == "token" and _NO_TOKEN.fullmatch(value))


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
    return hide_url_secrets(text)


def scrub(error: BaseException | None) -> None:
    """Keep causes that quote a secret out of the traceback of an exception."""
    for _ in range(8):  # causes may form a loop
        if error is None:
            return
        cause = error.__cause__ or error.__context__
        if cause is not None and hidden(str(cause)) != str(cause):
            error.__cause__, error.__suppress_context__ = None, True
        error = cause

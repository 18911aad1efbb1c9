"""The secrets that a URL can hold: a password, and a signature or a token in its query.

>>> hide_url_secrets("ftp://ann:pw@host/a and https://host/a?sv=1&sig=abc, not abfs://data@account/key=1")
'ftp://ann:***@host/a and https://host/a?sv=1&sig=***, not abfs://data@account/key=1'
"""

import re

_LOGIN = r"://[^/\s:@]*:"
_PARAMETER = r"[?&](?:[\w-]*(?:sig|signature|token|secret|password|credential|key)|delegation)="

URL_WITH_SECRET = rf"{_LOGIN}[^/\s]+@|://\S*{_PARAMETER}"
"""A pattern for Python and Java, in any case."""


def hide_url_secrets(text: str) -> str:
    """A text whose URLs have `***` in place of their secrets."""
    return re.sub(r"://\S+", _hide_in_url, text) if "://" in text else text


def _hide_in_url(url: re.Match[str]) -> str:
    without_password = re.sub(rf"({_LOGIN})[^/]+@", r"\1***@", url[0])
    return re.sub(rf"""({_PARAMETER})[^&'",]+""", r"\1***", without_password, flags=re.IGNORECASE)

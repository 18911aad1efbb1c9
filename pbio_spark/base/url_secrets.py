"""The secrets that a URL can hold: a password, and a signature or a token in its query.

>>> hide_url_secrets("ftp://ann:pw@host/a and https://host/a?sv=1&sig=abc, not abfs://data@account/R&key=1")
'ftp://ann:***@host/a and https://host/a?sv=1&sig=***, not abfs://data@account/R&key=1'
"""

import re

_LOGIN = r'(:/+[^/\s:@?#"]*:)[^/\s?#"]+@'
"""With one slash too, which is left of a URL that was taken for a local path."""
_NAME = (
    r"(?:[\w-]*(?:sig|signature|token|secret|password|credential|(?:api|access|account|subscription)[-_]?key)"
    r"|key|delegation)="
)

URL_WITH_SECRET = rf"{_LOGIN}|:/[^\s?]*\?(?:\S*&)?{_NAME}"
"""A pattern for Python and Java, in any case."""


def hide_url_secrets(text: str) -> str:
    """A text whose URLs have `***` in place of their secrets."""
    return re.sub(r":/\S+", _hide_in_url, text) if ":/" in text else text


def _hide_in_url(url: re.Match[str]) -> str:
    path, mark, query = re.sub(_LOGIN, r"\1***@", url[0]).partition("?")
    return path + re.sub(rf"""([?&]{_NAME})[^&'",]+""", r"\1***", mark + query, flags=re.IGNORECASE)

"""The secrets that a URL can hold: a password or a token before its host, and a signature or a token in its query.

>>> hide_url_secrets("ftp://ann:pw@host/a and https://host/a?sv=1&sig=abc, not abfs://data@account/R&key=1")
'ftp://ann:***@host/a and https://host/a?sv=1&sig=***, not abfs://data@account/R&key=1'
"""

import re

_LOGINS = (
    r'(s3[an]?://\w+:)[^\s":@]{1,256}@',  # a secret key, which may begin like a port
    r'(://[^/\s:?#"\[]+:)(?!\d*[/,;?#]|\$)[^\s":@]{1,256}@',  # a password with characters that should be escaped
    r'(:/+[^/\s:?#"]*:)[^/\s?#"]+@',  # also after one slash, which is left of a URL that was taken for a local path
    r'(https?:/+)[^/\s?#"]+@',  # the user may be a token
)
"""In each pattern, the secret stands between the group and the `@`."""
_NAME = (
    r"(?:[\w-]*(?:sig|signature|token|secret|password|credential"
    r"|(?:api|app|auth|access|account|private|rl|subscription)[-_]?key)|key|delegation)="
)

URL_WITH_SECRET = "|".join(_LOGINS) + rf"|\?(?:\S*&)?{_NAME}"
"""A pattern for Python and Java, in any case."""


def hide_url_secrets(text: str) -> str:
    """A text whose URLs have `***` in place of their secrets."""
    return re.sub(r"(?i)(https?|s3[an]?)?:/\S+", _hide_in_url, text) if ":/" in text else text


def _hide_in_url(url: re.Match[str]) -> str:
    text = url[0]
    for login in _LOGINS:
        text = re.sub(login, r"\1***@", text, flags=re.IGNORECASE)
    path, mark, query = text.partition("?")
    return path + re.sub(rf"""([?&]{_NAME})[^&'",]+""", r"\1***", mark + query, flags=re.IGNORECASE)

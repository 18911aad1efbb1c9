"""The values of options as Python spells them, for the hints of Python calls.

>>> print(*map(to_python_literal, ["true", "0.5", "null", "trip@2", '[{"null": null}]', "[ab]*"]))
True 0.5 "null" "trip@2" [{"null": None}] "[ab]*"
>>> print(respell_value('give mode=ignore. Or defaults={"a": null} for a null', 10, 10))
give mode="ignore". Or defaults={"a": null} for a null
>>> print(respell_value('give defaults={"a": null} for a null', 14, 14))
give defaults={"a": None} for a null
"""

from __future__ import annotations

import json
import re

_CONSTANTS = {"true": "True", "false": "False", "null": "None"}
_JSON_START = re.compile(r"""[\[{][\[{"'.\]}]""")
_JSON_TOKEN = re.compile(r'"(?:\\.|[^"\\])*"|true|false|null|[\[{\]}]')
"""A constant or a bracket of JSON; or a string, in which these are only text."""
_NUMBER = re.compile(r"-?(0|[1-9]\d{0,11})(\.\d+)?")
"""A longer run of digits, or one that begins with a zero, may be an ID."""
_WORD = re.compile(r"(?:[\w@/-]|[.:](?=[\w/]))+")
"""A value in a sentence. The full stop or colon after it belongs to the sentence."""


def to_python_literal(value: str) -> str:
    """Return the literal for the text of an option's value."""
    if _JSON_START.match(value):
        return _JSON_TOKEN.sub(lambda token: _CONSTANTS.get(token[0], token[0]), value)
    if value in ("true", "false"):
        return _CONSTANTS[value]
    return value if _NUMBER.fullmatch(value) else json.dumps(value, ensure_ascii=False)


def respell_value(text: str, start: int, end: int) -> str:
    """Replace a value in a sentence by its literal. The value begins at `start`, and reaches at least to `end`."""
    if start == end and _JSON_START.match(text, start):
        end = _find_json_end(text, start)
    elif word := _WORD.match(text, end):
        end = word.end()
    return text if start == end else text[:start] + to_python_literal(text[start:end]) + text[end:]


def _find_json_end(text: str, start: int) -> int:
    """Return the place after the bracket that closes the one at `start`. The JSON may have gaps such as `...`."""
    depth = 0
    for token in _JSON_TOKEN.finditer(text, start):
        depth += (token[0] in ("[", "{")) - (token[0] in ("]", "}"))
        if depth == 0:
            return token.end()
    return start

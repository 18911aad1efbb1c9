"""`TransformText`: a transform as options and the command line spell it.

>>> json_to_transform({"changes": {"rh": "humidity"}}).changes
{'rh': 'humidity'}
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ecode.support.suggest import did_you_mean
from pbio_spark.formats.record_json import json_to_record

_KEYS = ("from", "to", "changes", "upgrade", "ecode", "formatName")


@dataclass(frozen=True, slots=True)
class TransformText:
    """The arguments of `evolve`, with names for the two types.

    Attributes:
        source, target: an ID, a name or JSON; an empty source is the format that is written. Readers may omit both.
        format_name: a reader applies it only to records of this name, and need not use it.
    """

    source: str = ""
    target: str = ""
    ecode: str | None = None
    changes: Mapping[str, str | None] | None = field(default=None, hash=False)
    upgrade: Mapping[str, str | None] | None = field(default=None, hash=False)
    format_name: str = ""

    @property
    def is_spelled_out(self) -> bool:
        """Whether `to` is a record type, not a name."""
        return self.target.lstrip().startswith("{")

    @property
    def is_idle(self) -> bool:
        """Whether it only copies fields by name."""
        return not (self.ecode or self.upgrade) and all(name == text for name, text in (self.changes or {}).items())


def json_to_transform(value: Any) -> TransformText:
    """The transform in a value from `json.loads`. Raises ValueError, and PBIO_BAD_TYPE for JSON of a record type."""
    if not isinstance(value, dict):
        raise ValueError("a transform must be a JSON object")
    for key in (key for key in value if key not in _KEYS):
        raise ValueError(did_you_mean(key, _KEYS) or f"unknown key {key!r} of a transform")
    if "changes" not in value and "ecode" not in value:
        raise ValueError("'changes' or 'ecode' is missing")
    for key in (key for key in ("ecode", "formatName") if not isinstance(value.get(key, ""), str)):
        raise ValueError(f"{key!r} must be a string")
    for key in ("changes", "upgrade"):
        fields = value.get(key, {})
        if not isinstance(fields, dict) or not all(isinstance(text, str | None) for text in fields.values()):
            raise ValueError(f"{key!r} must be a JSON object of strings and nulls")
    ends = (_type_to_text(value.get(key, "")) for key in ("from", "to"))
    return TransformText(
        next(ends),
        next(ends),
        value.get("ecode"),
        value.get("changes"),
        value.get("upgrade"),
        value.get("formatName", ""),
    )


def _type_to_text(type_: object) -> str:
    if isinstance(type_, str):
        return type_
    if not isinstance(type_, dict):
        raise ValueError("'from' and 'to' must be names, IDs or record types")
    json_to_record(type_)
    return json.dumps(type_)

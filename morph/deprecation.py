"""The warning for deprecated names, and the deprecated JSON form of answers and scores."""

from __future__ import annotations

import math
import types
import warnings
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from enum import StrEnum
from typing import Any, Self, cast, get_args, get_origin, get_type_hints

from ecode.support.suggest import did_you_mean
from morph.errors import MorphError


def warn(old: str, new: str) -> None:
    """Warn the caller of a deprecated name."""
    warnings.warn(f"{old} is deprecated; use {new}", DeprecationWarning, stacklevel=3)


class JsonMethods:
    """A dataclass as JSON: tuples are arrays, and a number that JSON lacks is `{"number": "inf"}`."""

    __slots__ = ()

    def to_json(self) -> dict[str, Any]:
        """An object for `json.dumps`."""
        warn("to_json", "dataclasses.asdict or pickle")
        return dict(_write(self))

    @classmethod
    def from_json(cls, data: Any) -> Self:
        """The value from the result of `to_json`. Raises MORPH_BAD_JSON."""
        warn("from_json", "pickle")
        return cast(Self, json_to_value(cls, data, "$"))


def _write(value: Any) -> Any:
    if is_dataclass(value):
        return {f.name: _write(getattr(value, f.name)) for f in fields(value) if not f.name.startswith("_")}
    if isinstance(value, tuple):
        return [_write(item) for item in value]
    if isinstance(value, float) and not math.isfinite(value):
        return {"number": str(value)}
    return value


def json_to_value(kind: Any, data: Any, path: str) -> Any:
    if isinstance(kind, type) and is_dataclass(kind):
        return _read_object(kind, data, path)
    origin, inner = get_origin(kind), get_args(kind)
    if origin is tuple:
        if not isinstance(data, list):
            raise _bad(path, "an array", data)
        kinds = inner if ... not in inner and len(inner) == len(data) else inner[:1] * len(data)
        return tuple(json_to_value(kinds[i], item, f"{path}[{i}]") for i, item in enumerate(data))
    if isinstance(kind, type) and issubclass(kind, StrEnum):
        if data not in list(kind):
            raise _bad(path, f"one of {', '.join(kind)}", data)
        return kind(data)
    if isinstance(data, dict) and set(data) == {"number"} and data["number"] in ("inf", "-inf", "nan"):
        data = float(data["number"])
    allowed = inner if origin is types.UnionType else (kind,)
    # Every whole number is a number, but true and false are none.
    if type(data) in allowed or (type(data) is int and float in allowed):
        return data
    raise _bad(path, " or ".join(a.__name__ for a in allowed), data)


def _read_object(kind: Any, data: Any, path: str) -> Any:
    if not isinstance(data, Mapping):
        raise _bad(path, "an object", data)
    hints = {name: type_ for name, type_ in get_type_hints(kind).items() if not name.startswith("_")}
    values = {}
    for name, item in data.items():
        if name not in hints:
            raise MorphError("MORPH_BAD_JSON", f"unknown key {name!r}", path, did_you_mean(name, hints))
        values[name] = json_to_value(hints[name], item, f"{path}.{name}")
    try:
        return kind(**values)
    except TypeError:
        absent = ", ".join(repr(name) for name in hints if name not in values)
        raise MorphError("MORPH_BAD_JSON", f"a required key is missing among {absent}", path) from None


def _bad(path: str, wanted: str, data: Any) -> MorphError:
    return MorphError("MORPH_BAD_JSON", f"expected {wanted}, not {data!r:.60}", path)

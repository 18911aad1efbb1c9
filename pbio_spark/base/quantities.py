"""Durations and sizes, as options, arguments, the command line and configuration files spell them.

A duration is a timedelta, a number, or text such as `250ms`, `1.5s`, `15m`, `12h`, `7d` and `1w`. A size is a whole
number of bytes, or text such as `64m` and `64 MB`, where a kilobyte has 1024 bytes.
"""

from __future__ import annotations

import math
import re
from contextlib import suppress
from datetime import timedelta
from typing import Annotated, SupportsFloat, TypeAlias

from pbio_spark.base.errors import PbioError

Duration: TypeAlias = timedelta | float | str
Size: TypeAlias = int | str

_SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}
_BYTES = {"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40}
_DURATION = re.compile(r"(.*\d)\s*(ms|[smhdw])")
_SIZE = re.compile(r"([+-]?\d+(?:_\d+)*)\s*([kmgt]?)i?b?")
_MOST_SECONDS = 2**63 // 10**6
"""A longer duration does not fit the 63 bits of microseconds in which it is stored."""


def parse_duration(value: object, unit: str = "s") -> float:
    """A duration as a number of `unit`, which is also the unit of a bare number. Raises ValueError.

    >>> parse_duration("15m"), parse_duration("90m", "h"), parse_duration(48, "h")
    (900.0, 1.5, 48.0)
    """
    number, its = math.nan, unit
    if isinstance(value, timedelta):
        number, its = value.total_seconds(), "s"
    elif isinstance(value, str) and (match := _DURATION.fullmatch(value.strip().lower())):
        with suppress(ValueError):
            number, its = float(match[1]), match[2]
    elif isinstance(value, (int, float, str, SupportsFloat)) and not isinstance(value, bool):  # the last test is slow
        with suppress(ValueError, TypeError, OverflowError):
            number = float(value)
    if math.isnan(number):
        raise ValueError("expected a duration such as 30s, 15m, 12h or 7d")
    return number if its == unit else number * _SECONDS[its] / _SECONDS[unit]


def parse_size(value: object) -> int:
    """A size in bytes. Raises ValueError.

    >>> parse_size("64 KiB"), parse_size(100)
    (65536, 100)
    """
    if isinstance(value, int) and not isinstance(value, bool):
        return value
    if isinstance(value, str) and (match := _SIZE.fullmatch(value.strip().lower())):
        return int(match[1]) * _BYTES[match[2]]
    raise ValueError("expected a size such as 67108864, 64m or 64 MB")


Seconds: TypeAlias = Annotated[float, parse_duration]
Bytes: TypeAlias = Annotated[int, parse_size]
"""Types of settings that a configuration file may spell in every way."""


def to_seconds(value: Duration, name: str, *, is_positive: bool = False, below: float = math.inf) -> float:
    """The argument of that name as seconds, from 0. Raises PBIO_BAD_OPTION."""
    try:
        seconds = parse_duration(value)
    except ValueError:
        seconds = math.nan
    if not 0 <= seconds < below or (is_positive and not seconds):
        hint = f"give a duration {'over' if is_positive else 'from'} 0: seconds, a timedelta, or text such as '15m'"
        raise PbioError("PBIO_BAD_OPTION", f"{name} cannot be {str(value)[:80]!r}", hint=hint)
    return seconds


def span_to_microseconds(value: Duration, name: str, *, is_positive: bool = False) -> int:
    """The argument of that name as it is stored. Raises PBIO_BAD_OPTION."""
    seconds = to_seconds(value, name, is_positive=is_positive, below=_MOST_SECONDS)
    exact = value if isinstance(value, timedelta) else timedelta(seconds=seconds)
    return max(exact // timedelta(microseconds=1), int(is_positive))


def to_bytes(value: Size, name: str, *, least: int = 0) -> int:
    """The argument of that name as a number of bytes. Raises PBIO_BAD_OPTION."""
    with suppress(ValueError):
        if (size := parse_size(value)) >= least:
            return size
    hint = f"give a number of bytes from {least}, or text such as '64m'"
    raise PbioError("PBIO_BAD_OPTION", f"{name} cannot be {str(value)[:80]!r}", hint=hint)

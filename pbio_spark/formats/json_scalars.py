"""Notes and options are JSON, so a default that JSON lacks travels as text or as a number.

>>> [to_json_scalar(value) for value in (date(2026, 1, 31), Decimal("1.50"), Decimal("1234567890123456.78"), b"a")]
['2026-01-31', 1.5, '1234567890123456.78', 'a']
"""

from __future__ import annotations

from datetime import date, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any

import numpy as np


def to_json_scalar(value: Any) -> Any:
    """Spell a single value for JSON, without loss. Anything else is returned as it is."""
    match value:
        case bool() | int() | float() | str():
            return value
        case Decimal():
            return float(value) if value.is_finite() and Decimal(repr(float(value))) == value else str(value)
        case bytes() | bytearray():
            return value.decode(errors="surrogateescape")
        case date():
            return value.isoformat()
        case timedelta():
            import msgspec

            return msgspec.to_builtins(timedelta(value.days, value.seconds, value.microseconds))
        case Enum():
            return value.value if isinstance(value.value, str) else value.name
        case np.datetime64():
            return datetime64_to_text(value)
        case np.generic() if value.dtype.kind in "biuf":
            return value.item()
    return value


def datetime64_to_text(value: np.datetime64) -> str:
    """Spell a time of numpy in ISO 8601; as its count where numpy would overflow, which no column of times takes.

    >>> datetime64_to_text(np.datetime64(1, "W")), datetime64_to_text(np.datetime64(2**62, "W"))
    ('1970-01-08', '4611686018427387904 of datetime64[W]')
    """
    (unit, multiple), count = np.datetime_data(value.dtype), int(value.view(np.int64))
    overflows = abs(count) * multiple * (7 if unit == "W" else 1) >> 63 and not np.isnat(value)
    return f"{count} of {value.dtype}" if overflows else str(value)

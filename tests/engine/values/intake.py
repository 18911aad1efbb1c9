"""The rule of every entry: a value is stored exactly, or the write fails or warns, and names the column."""

import re
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from fractions import Fraction
from itertools import count

import numpy as np
import pandas as pd

import pbio_spark as pbio

_NANOSECONDS = {"D": 86400 * 10**9, "h": 3600 * 10**9, "s": 10**9, "ms": 10**6, "us": 10**3, "ns": 1}


def meaning_of(value, *, is_nan_null=False):
    """A value in a form that is equal for equal values, whichever library holds them."""

    def of(part):
        return meaning_of(part, is_nan_null=is_nan_null)

    if value is None or value is pd.NA or value is pd.NaT or value is np.ma.masked:
        return None
    if isinstance(value, dict):
        is_struct = all(isinstance(key, str) for key in value)
        fields = {name: of(part) for name, part in value.items() if of(part) is not None}
        return sorted(fields.items()) if is_struct else of(list(value.items()))
    if isinstance(value, list | tuple | set | np.ndarray):
        return list(map(of, value))
    if isinstance(value, pd.Timestamp | pd.Timedelta):
        return ("instant", of(value.asm8)[1]) if getattr(value, "tzinfo", None) else of(value.asm8)
    if isinstance(value, np.datetime64 | np.timedelta64):
        unit, multiple = np.datetime_data(value.dtype)
        kind = "local" if value.dtype.kind == "M" else "duration"
        return None if np.isnat(value) else (kind, int(value.view("i8")) * multiple * _NANOSECONDS[unit])
    if isinstance(value, timedelta):
        return "duration", value // timedelta.resolution * 1000
    if isinstance(value, datetime):
        zone = value.tzinfo and UTC
        return "instant" if zone else "local", of(value - datetime(1970, 1, 1, tzinfo=zone))[1]
    if isinstance(value, date):
        return of(datetime(value.year, value.month, value.day))
    if isinstance(value, np.generic):
        return of(value.item())
    if isinstance(value, int | float | Decimal):
        if value != value:
            return None if is_nan_null else "NaN"
        return value if value in (float("inf"), float("-inf")) else Fraction(value)
    return value


class Intake:
    """Writes columns through an entry, and holds the result against the rule."""

    def __init__(self, folder, caplog):
        self._folder = folder
        self._caplog = caplog
        self._numbers = count()

    def check(self, write, given, *, is_nan_null=False):
        """Return the names of the columns that were refused, or changed with a warning.

        Args:
            write: stores the columns with some names at a path.
            given: the values of each column. Names must not be part of each other.
        """
        stored, reported = [], set()
        for name in given:
            try:
                write([name], self.path())
                stored.append(name)
            except pbio.PbioError as error:
                assert re.match(rf"\$\.{name}\b", error.field or ""), (given[name], error)  # noqa: PT017
                reported.add(name)
        for name, column in self._write_and_read(write, stored):
            if meaning_of(column.to_pylist()) != meaning_of(given[name], is_nan_null=is_nan_null):
                warnings = [line for line in self._caplog.messages if repr(name) in line and "time zone" not in line]
                assert warnings, (given[name], column)
                reported.add(name)
        return reported

    def _write_and_read(self, write, names):
        """One read takes many columns, since it compiles a kernel. A format has room for 100 structures."""
        for start in range(0, len(names), 40):
            write(some := names[start : start + 40], path := self.path())
            yield from zip(some, pbio.scan(path).to_arrow().columns, strict=True)

    def path(self):
        return self._folder / f"{next(self._numbers)}.ffs"

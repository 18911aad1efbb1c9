"""The changes of one field that the laws are tried on, with values of both versions. None has an expected result."""

from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from math import inf, nan
from typing import NamedTuple

import pyarrow as pa

from ecode.types import CHAR, ENUMERATION, Basic, Kind


class Sort(NamedTuple):
    """The type of a value. `core` and `symbols` say what an Arrow type cannot."""

    arrow: pa.DataType
    values: tuple
    units: str | None = None
    core: Basic | None = None
    symbols: tuple = ()
    characters: int = 0

    def in_unit(self, units):
        return self._replace(units=units)


class Change(NamedTuple):
    """In its expressions, `$` is the field. A version without a sort lacks the field."""

    old: Sort | None
    new: Sort | None
    expression: str | None = None
    upgrade: str | None = None


def decimal(precision, scale, *texts):
    return Sort(pa.decimal128(precision, scale), tuple(map(Decimal, texts)))


def enumeration(**symbols):
    return Sort(pa.int32(), tuple(symbols), core=ENUMERATION, symbols=tuple(symbols.items()))


SORTS = {
    "int8": Sort(pa.int8(), (3, -128)),
    "int16": Sort(pa.int16(), (3, -5, 300)),
    "int32": Sort(pa.int32(), (3, -5, 70_000, 2**24 + 1)),
    "int64": Sort(pa.int64(), (3, -5, 1999, 2**53 + 1)),
    "uint8": Sort(pa.uint8(), (3, 255)),
    "uint16": Sort(pa.uint16(), (3, 300, 65_535)),
    "uint32": Sort(pa.uint32(), (3, 70_000, 2**32 - 1)),
    "uint64": Sort(pa.uint64(), (3, 2**64 - 1)),
    "float32": Sort(pa.float32(), (3.0, -2.5, 2.0**127, inf)),
    "float64": Sort(pa.float64(), (3.0, 19.99, -2.5, 1e12, 1e300, -inf, nan)),
    "char": Sort(pa.uint8(), (65, 200), core=CHAR),
    "boolean": Sort(pa.bool_(), (True, False)),
    "boolean32": Sort(pa.bool_(), (True, False), core=Basic(Kind.BOOLEAN, 4)),
    "code": Sort(pa.int32(), (1, 2**32 - 1), core=ENUMERATION),
    "states": enumeration(IDLE=0, RUN=1),
    "more states": enumeration(IDLE=0, RUN=1, HOLD=2),
    "renumbered states": enumeration(RUN=0, IDLE=5),
    "string": Sort(pa.string(), ("12", "", "größer als")),
    "char[4]": Sort(pa.decimal128(38, 0), ("ab", "abcd"), characters=4),
    "char[8]": Sort(pa.decimal128(38, 0), ("ab", "abcdefg"), characters=8),
    "binary": Sort(pa.binary(), (b"12", b"", b"a\0b")),
    "timestamp": Sort(pa.timestamp("us", "UTC"), (datetime(2024, 3, 1, 13, 30, tzinfo=UTC),)),
    "timestamp_ntz": Sort(pa.timestamp("us"), (datetime.fromisoformat("1969-12-31T13:30"),)),
    "date": Sort(pa.date32(), (date(2024, 3, 1), date(1960, 1, 1))),
    "interval": Sort(pa.duration("us"), (timedelta(days=1, microseconds=5),)),
    "void": Sort(pa.null(), (None,)),
    "decimal(10,0)": decimal(10, 0, "3", "-9999999999"),
    "decimal(10,2)": decimal(10, 2, "1.25", "-3.00", "99999999.99"),
    "decimal(14,2)": decimal(14, 2, "1.25", "999999999999.99"),
    "decimal(12,4)": decimal(12, 4, "1.2500", "-1.2351", "99999999.9999"),
    "decimal(22,2)": decimal(22, 2, "1.25", "-99999999999999999999.99"),
    "decimal(38,6)": decimal(38, 6, "1.25", "-1.235001", "1e30"),
}

_RETYPED = [
    ("int8", "int16"),
    ("int32", "int64"),
    ("uint8", "uint16"),
    ("int32", "uint32"),
    ("int64", "uint64"),
    ("int32", "float32"),
    ("int64", "float64"),
    ("float32", "float64"),
    ("boolean", "int32"),
    ("boolean", "boolean32"),
    ("states", "more states"),
    ("states", "renumbered states"),
    ("int32", "string"),
    ("char[4]", "char[8]"),
    ("char[8]", "string"),
    ("string", "binary"),
    ("date", "timestamp"),
    ("int32", "decimal(10,2)"),
    ("float64", "decimal(10,0)"),
    ("float64", "decimal(10,2)"),
    ("float32", "decimal(12,4)"),
    ("decimal(10,2)", "decimal(14,2)"),
    ("decimal(10,2)", "decimal(12,4)"),
    ("decimal(10,2)", "decimal(38,6)"),
    ("decimal(22,2)", "decimal(38,6)"),
]
_COMPUTED = [
    ("uint16", "uint32", "(unsigned short) $"),
    ("int16", "int32", "(short) $"),
    ("int32", "int32", "(short) $"),
    ("int32", "float64", "(int) $"),
    ("float32", "float64", "(float) $"),
    ("float64", "float64", "(float) $"),
    ("int32", "float64", "(int) ($ + 0.5)"),
    ("int64", "float64", "(long) ($ * 100 + 0.5)"),
    ("int32", "float64", "floor($ + 0.5)"),
    ("int16", "float32", "$ * 10 + 0.5"),
    ("int32", "float64", "round($)"),
    ("int32", "int64", "$", "$ * 2"),
    ("int32", "int16", "$", "(short) $"),
    ("int32", "float64", "round($ * 100)"),
    ("float64", "float64", "$ / 100.0"),
    ("float64", "float64", "$ * 1.8 + 32"),
    ("float32", "float64", "$ * 10"),
    ("float32", "float32", "$ / 4.0"),
    ("float64", "int32", "$ / 10.0"),
    ("float64", "float64", "$ * $"),
    ("int32", "int32", "$ + 1900"),
    ("int64", "int64", "$ / 1000"),
    ("int64", "int64", "$ / 1000", "$ * 1000"),
    ("uint8", "uint16", "$ > 255 ? 255 : $"),
    ("uint8", "uint16", "$ > 255 ? 255 : $", "$"),
    ("boolean", "boolean", "!$"),
    ("boolean", "int32", "$ > 0"),
    ("states", "more states", "$ == HOLD ? IDLE : $"),
    ("decimal(10,2)", "decimal(12,4)", "round($ / 100.0)"),
    ("decimal(10,2)", "decimal(12,4)", "$ / 100"),
    ("decimal(12,4)", "decimal(10,2)", "$ * 100"),
    ("decimal(10,2)", "decimal(12,4)", "round($ * 1.19 / 100)"),
    ("float64", "decimal(10,2)", "$ / 100.0"),
]
_CONVERTED = [
    ("float64", "km", "m"),
    ("float32", "degF", "degC"),
    ("int64", "s", "ms"),
    ("int32", "ms", "s"),
    ("decimal(10,2)", "kg", "g"),
]

CHANGES = {
    **{f"{name} stays": Change(sort, sort) for name, sort in SORTS.items()},
    **{f"{name} is added": Change(None, SORTS[name]) for name in ("int32", "string", "decimal(38,6)")},
    **{f"{name} is dropped": Change(SORTS[name], None) for name in ("int32", "binary", "decimal(10,2)")},
    **{f"{old} to {new}": Change(SORTS[old], SORTS[new]) for pair in _RETYPED for old, new in (pair, pair[::-1])},
    **{
        f"{old} to {new} by {' and '.join(texts)}": Change(SORTS[old], SORTS[new], *texts)
        for old, new, *texts in _COMPUTED
    },
    **{
        f"{name} from {old} to {new}": Change(SORTS[name].in_unit(old), SORTS[name].in_unit(new))
        for name, old, new in _CONVERTED
    },
}

"""`<text.h>`: strings from numbers and characters, and numbers from strings. FFS has no such header."""

from __future__ import annotations

import ctypes
import math
import re
from collections.abc import Callable
from typing import Any

from ecode.environment import Charge, Function
from ecode.semantics.arithmetic import convert, round_single
from ecode.support.recoding import recode
from ecode.types import FLOAT32, FLOAT64, INT64, STRING, UINT64, Basic

_STRTOD = ctypes.CDLL(None).strtod
_STRTOD.restype = ctypes.c_double
_WHOLE = re.compile(rb"\s*([-+]?)([0-9]*)")


def _parse_float(text: bytes) -> float:
    rest = ctypes.c_char_p()
    number: float = _STRTOD(text, ctypes.byref(rest))
    return number if text and not rest.value and b"\0" not in text else math.nan


def _parse_whole(text: bytes) -> int | float:
    sign, digits = next(_WHOLE.finditer(text)).groups()
    return convert(int(sign + b"0" + digits[-64:]), INT64)  # 2 ** 64 divides 10 ** 64


def _format_float(number: float, digits: range, narrow: Callable[[float], float]) -> str:
    return next((text for count in digits if narrow(float(text := f"{number:.{count}g}")) == number), "nan")


def _read_characters(pointer: Any, count: int) -> bytes:
    is_inside = pointer is not None and pointer.low <= pointer.position and count > 0
    cells = pointer.cells[pointer.position : min(pointer.position + count, pointer.high)] if is_inside else ()
    return bytes(cell & 255 for cell in cells).partition(b"\0")[0]


_DIGITS = Charge(lambda number: (0, 32), "0", room="32")
_READ = Charge(lambda text: (len(text), 0), "{1}")
_COPIED = Charge(lambda text: (len(text), len(text) + 9), "{1}", room="{1} + 9")
_LENGTH = "count_characters({0}, {1}, {2}, {3})"
_CHARACTERS = Charge(lambda *span: (length := len(_read_characters(*span)), length + 1), _LENGTH, room=f"{_LENGTH} + 1")


def _function(
    name: str, native: str, call: Callable[..., Any], charge: Charge, returns: Basic, *parameters: Basic | str
) -> Function:
    return Function(name, returns, parameters, call, native, is_pure=True, needs_strings=True, cost=500, charge=charge)


TEXT_FUNCTIONS: tuple[Function, ...] = (
    _function("atof", "parse_float({room}, {0}, {1})", _parse_float, _COPIED, FLOAT64, STRING),
    _function("atol", "parse_whole({0}, {1})", _parse_whole, _READ, INT64, STRING),
    _function("ltoa", "format_whole({room}, as_int64({0}), {0} < 0)", str, _DIGITS, STRING, INT64),
    _function("ultoa", "format_whole({room}, as_int64({0}), False)", str, _DIGITS, STRING, UINT64),
    _function(
        "dtoa",
        "format_float({room}, {0}, 15)",
        lambda number: _format_float(number, range(15, 18), float),
        _DIGITS,
        STRING,
        FLOAT64,
    ),
    _function(
        "ftoa",
        "format_float({room}, as_float64({0}), 6)",
        lambda number: _format_float(number, range(6, 10), round_single),
        _DIGITS,
        STRING,
        FLOAT32,
    ),
    _function(
        "strndup", f"copy_text({{room}}, {{0}}, {_LENGTH})", _read_characters, _CHARACTERS, STRING, "char*", INT64
    ),
)


def _recode(codecs: bytes, text: bytes | None) -> bytes | None:
    return text and recode(text, *codecs.decode().split(" "))


_RECODED_ROOM = "8 * {3} + 16"
"""A stateful codec may put an escape sequence around each character."""

RECODE = Function(
    "<recode>",
    STRING,
    (STRING, STRING),
    _recode,
    f"recode_text({{0}}, {{1}}, {{room}}, {_RECODED_ROOM}, {{2}}, {{3}})",
    is_pure=True,
    charge=Charge(lambda _, text: (size := len(text or b""), 8 * size + 16), "{3}", room=_RECODED_ROOM),
)
"""Converts a string between the two codecs that its first argument names. Only hosts put it into a program's tree."""

BAD_TEXT = "a string is not text in its encoding"
"""Compiled code ends an event with this reason if `RECODE` fails."""

"""Turns arrays of `wchar_t`, `char16_t` or `char32_t` into UTF-8. Units of 2 bytes are UTF-16, others UTF-32."""

from __future__ import annotations

import numpy as np
import numpy.typing as npt

from pbio_spark.base.encodings import UTF_8
from pbio_spark.formats.c.unpacking import WideText
from pbio_spark.formats.machine import ByteOrder

_NO_TEXT = b"\xff"
"""This byte is no UTF-8, so its record is bad if the text is read, and only then."""


def wide_to_utf8(units: bytes, unit_size: int, order: ByteOrder) -> bytes:
    r"""Return the text before the first zero unit, or bytes that are no UTF-8 if the units are no text.

    >>> wide_to_utf8(b"A\0\0\x01\0\0B\0", 2, "little").decode(), wide_to_utf8(b"\xd8\0", 2, "big")
    ('AĀ', b'\xed\xa0\x80')
    """
    end = units.find(zero := bytes(unit_size))
    while end > 0 and end % unit_size:  # These zeros are parts of two units.
        end = units.find(zero, end + 1)
    try:  # Half of a pair of surrogates keeps its number, in three bytes that are no UTF-8.
        text = (units if end < 0 else units[:end]).decode(f"utf-{8 * unit_size}-{order[0]}e", "surrogatepass")
    except UnicodeError:
        return _NO_TEXT
    return text.encode(UTF_8, "surrogatepass")


def unpack_wide_arrays(
    step: WideText, structs: npt.NDArray[np.uint8], records: npt.NDArray[np.uint8], order: ByteOrder
) -> None:
    """Fill the arrays of `char` in records from the wide ones in structs. The last axis of both has their bytes."""
    stored = structs[..., step.source : step.source + step.count * step.size].tobytes()
    arrays = [stored[at : at + step.size] for at in range(0, len(stored), step.size)]
    texts = {array: wide_to_utf8(array, step.unit_size, order).ljust(step.length, b"\0") for array in set(arrays)}
    room = records[..., step.target : step.target + step.count * step.length]
    room[...] = np.frombuffer(b"".join(map(texts.__getitem__, arrays)), np.uint8).reshape(room.shape)

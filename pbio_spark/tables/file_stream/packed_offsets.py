"""What a stream remembers of completely read files, packed to about 75 bytes per file, and of formats, as text.

>>> row = ("c0ffee" * 2, "0b" * 8, "f00d" * 4, "beadbead", "0123456789ab" * 2, 1764280000, 4096, 17, 0)
>>> unpack(pack([row])) == [row]
True
"""

from __future__ import annotations

import zlib
from base64 import b64decode, b64encode
from collections.abc import Sequence
from functools import lru_cache
from itertools import accumulate, pairwise
from typing import Any, TypeAlias

import msgspec
import numpy as np

from pbio_spark.formats import Format

Row: TypeAlias = "tuple[str, str, str, str, str, int, int, int, int]"
"""Key of the path, ID, stamp, head, digest, modification in microseconds, offset, ordinal, and a byte of flags."""
Details: TypeAlias = "tuple[str, int, int]"
"""The samples, the size of a record, and since when the file is gone."""

_TEXTS = (6, 8, 8, 4, 12)
_NUMBERS = ("<u8", "<u8", "<u8", "u1")
_LIMIT = 1 << 30

NO_ID = "00" * 8
"""The value of an unknown ID or stamp."""


def pack(rows: Sequence[Row]) -> str:
    """Packs by column, since the high bytes of numbers are similar."""
    columns = list(zip(*rows, strict=True))
    data = [b"".join(map(bytes.fromhex, column)) for column in columns[: len(_TEXTS)]]
    for kind, column in zip(_NUMBERS, columns[len(_TEXTS) :], strict=True):
        numbers = np.array(column, kind)
        data.append(numbers.view(np.uint8).reshape(len(rows), -1).T.tobytes())
    return b64encode(zlib.compress(b"".join(data), 6)).decode()


def unpack(text: str, *, has_ids: bool = True) -> list[Row]:
    """Raises ValueError for text that `pack` did not make. Earlier versions stored no IDs."""
    if has_ids:
        return _unpack(text, _TEXTS)
    rows: list[Any] = [(key, NO_ID, *rest) for key, *rest in _unpack(text, (_TEXTS[0], *_TEXTS[2:]))]
    return rows


def _unpack(text: str, texts: Sequence[int]) -> list[Any]:
    if not text:
        return []
    data = _decompress(text)
    count, rest = divmod(len(data), sum(texts) + sum(np.dtype(kind).itemsize for kind in _NUMBERS))
    if rest:
        raise ValueError("the packed files are corrupt")
    columns: list[list[object]] = []
    position = 0
    for size in texts:
        piece = data[position : position + size * count].hex()
        columns.append([piece[i : i + 2 * size] for i in range(0, len(piece), 2 * size)])
        position += size * count
    for kind in _NUMBERS:
        size = np.dtype(kind).itemsize
        bytes_ = np.frombuffer(data, np.uint8, size * count, position).reshape(size, count)
        columns.append(np.ascontiguousarray(bytes_.T).view(kind).reshape(count).tolist())
        position += size * count
    return list(zip(*columns, strict=True))


def pack_details(details: Sequence[Details]) -> str:
    """Pack what releases up to 1.7.0 do not know of each row.

    >>> unpack_details(pack_details([("beef", 24, 0), ("", 0, 1764280000)]), 2), unpack_details("", 1)
    ([('beef', 24, 0), ('', 0, 1764280000)], [('', 0, 0)])
    """
    texts, sizes, times = zip(*details, strict=True)
    samples = list(map(bytes.fromhex, texts))
    columns = bytes(map(len, samples)), sizes, times, b"".join(samples)
    packer = zlib.compressobj(6)
    data = memoryview(msgspec.msgpack.encode(columns))
    split = len(data) - len(columns[-1])  # The samples do not compress, and would spoil the codes of the rest.
    packed = packer.compress(data[:split]), packer.flush(zlib.Z_BLOCK), packer.compress(data[split:]), packer.flush()
    return b64encode(b"".join(packed)).decode()


def unpack_details(text: str, count: int) -> list[Details]:
    """Raises ValueError for text that `pack_details` did not make for so many rows."""
    if not text:
        return [("", 0, 0)] * count
    try:
        columns = msgspec.msgpack.decode(_decompress(text), type=tuple[bytes, list[int], list[int], bytes])
    except msgspec.DecodeError as error:
        raise ValueError(str(error)) from None
    lengths, sizes, times, samples = columns
    if (len(lengths), sum(lengths)) != (count, len(samples)):
        raise ValueError("the packed files are corrupt")
    texts = (samples[start:end].hex() for start, end in pairwise(accumulate(lengths, initial=0)))
    return list(zip(texts, sizes, times, strict=True))


@lru_cache(maxsize=1)  # most offsets of a stream have the same
def pack_bodies(formats: tuple[Format, ...]) -> str:
    """Only for formats whose IDs are the hashes of their bodies, since the IDs are not kept."""
    return b64encode(zlib.compress(msgspec.msgpack.encode([form.body for form in formats]), 6)).decode()


@lru_cache(maxsize=1)
def unpack_bodies(text: str) -> tuple[Format, ...]:
    """Raises ValueError for text that `pack_bodies` did not make, and what `Format.from_body` raises."""
    try:
        bodies = msgspec.msgpack.decode(_decompress(text), type=list[bytes]) if text else []
    except msgspec.DecodeError as error:
        raise ValueError(str(error)) from None
    return tuple(map(Format.from_body, bodies))


def _decompress(text: str) -> bytes:
    stream = zlib.decompressobj()
    try:
        data = stream.decompress(b64decode(text, validate=True), _LIMIT)
    except zlib.error as error:
        raise ValueError(str(error)) from None
    if not stream.eof:
        raise ValueError("the packed files are corrupt")
    return data

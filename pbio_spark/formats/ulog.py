"""The declarations of a ULog file -> the struct of a topic's messages, from their first byte.

>>> gps = topic_to_struct("gps", {"gps": "uint64_t timestamp;int32_t lat;uint8_t[4] _padding0;"})
>>> [field.name for field in gps.format.record.fields], gps.size
(['multi_id', 'timestamp', 'lat'], 17)
"""

from __future__ import annotations

import re
import struct
from collections.abc import Mapping
from functools import cache, lru_cache

from ecode.support.remedies import Remedy
from ecode.types import CHAR, FLOAT32, FLOAT64, INT8, INT64, UINT8, UINT64, Array, Basic, Kind, Ref
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.body.struct_layout import FieldLayout, StructLayout
from pbio_spark.formats.body.type_string import type_to_type_string
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.format import Format
from pbio_spark.formats.machine import MACHINES

ULOG_MAGIC = b"ULog\x01\x12\x35"
INFO = "ulog_info"
"""The name of the records that the messages of information become."""
FRAME = 3
"""The length and the letter of a message, in bytes."""
INSTANCE, PAYLOAD = 3, 5
"""Offsets in a message of data. A reader puts the instance in place of the number of the subscription."""

_TYPES = {"float": FLOAT32, "double": FLOAT64, "bool": Basic(Kind.BOOLEAN, 1), "char": CHAR}
_TYPES |= {
    f"{sign}int{8 * size}_t": Basic(Kind.UNSIGNED if sign else Kind.INTEGER, size)
    for sign in ("", "u")
    for size in (1, 2, 4, 8)
}
_FIELD = re.compile(r"\s*([^\s\[]+)(?:\[([0-9]{1,5})\])? (\S+)\s*")
_TIME = re.compile(r"time|_us(ec)?$")
_DEEPEST, _LONGEST = 30, 0xFFFF + INSTANCE


def topic_to_struct(topic: str, declared: Mapping[str, str]) -> CStruct:
    """Raises PBIO_BAD_BODY, and what `Format.from_structs` raises."""
    names = [topic]
    for name in names:
        if name not in declared:
            raise _refusal(topic, f"the log does not declare the type {name[:80]!r}")
        names += [inner for inner in _list_structs(name, declared[name]) if inner not in names]
    return _lay_out(tuple((name, declared[name]) for name in names))


@lru_cache(maxsize=1 << 12)
def _list_structs(name: str, text: str) -> list[str]:
    return sorted({type_ for type_, _, _ in _parse(name, text)} - _TYPES.keys())


def _parse(name: str, text: str) -> list[tuple[str, int | None, str]]:
    """The type, the length and the name of each field."""
    fields = []
    for part in filter(str.strip, text.split(";")):
        if (match := _FIELD.fullmatch(part)) is None:
            raise _refusal(name, f"{part[:80]!r} declares no field")
        type_, count, field = match.groups()
        fields.append((type_, int(count) if count else None, field))
    return fields


@lru_cache(maxsize=1 << 12)
def _lay_out(declared: tuple[tuple[str, str], ...]) -> CStruct:
    texts, topic, inner = dict(declared), declared[0][0], dict[str, StructLayout]()

    def lay_out(name: str, depth: int) -> StructLayout:
        if depth > _DEEPEST:
            raise _refusal(topic, f"{name} contains itself, or is nested more than {_DEEPEST} deep")
        fields = [] if depth else [FieldLayout("multi_id", type_to_type_string(UINT8), 1, INSTANCE)]
        offset = used = 0 if depth else PAYLOAD
        for spelling, count, field in _parse(name, texts[name]):
            if (basic := _TYPES.get(spelling)) is None and spelling not in inner:
                inner[spelling] = lay_out(spelling, depth + 1)
            if (basic == UINT64 and _TIME.search(field)) or (basic == CHAR and count is None):
                basic = INT64 if basic == UINT64 else INT8
            element, size = (Ref(spelling), inner[spelling].record_length) if basic is None else (basic, basic.size)
            start, offset = offset, offset + size * (1 if count is None else count)
            if offset > _LONGEST:
                raise _refusal(topic, f"{name} is larger than any message")
            if count != 0 and not field.startswith("_padding"):
                fields.append(
                    FieldLayout(field, type_to_type_string(Array(element, (count,)) if count else element), size, start)
                )
                used = offset
        return StructLayout(name, tuple(fields), offset if depth else used)  # a message lacks its last padding

    top = lay_out(topic, 0)
    form = Format.from_structs((top, *reversed(inner.values())), MACHINES["x86-64"])
    return CStruct(form, top.record_length, None, frozenset(), (), topic)


@cache
def info_struct() -> CStruct:
    fields = FieldLayout("key", "string", 8, 0), FieldLayout("value", "string", 8, 8)
    form = Format.from_structs([StructLayout(INFO, fields, 16)], MACHINES["x86-64"])
    return CStruct(form, FRAME, None, frozenset(), (), INFO, to_image=_info_to_image)


def _info_to_image(message: bytes) -> bytes:
    end = FRAME + 1 + message[FRAME]
    spelling, _, name = message[FRAME + 1 : end].decode(errors="replace").partition(" ")
    key, value = name.encode(), _value_to_text(_TYPES.get(spelling.partition("[")[0]), message[end:]).encode()
    return struct.pack("<2Q", 16, 17 + len(key)) + key + b"\0" + value + b"\0"


def _value_to_text(type_: Basic | None, value: bytes) -> str:
    """Numbers are separated by commas, and other bytes are hexadecimal."""
    import numpy as np

    if type_ == CHAR:
        return value.decode(errors="replace")
    if type_ is None or len(value) % type_.size:
        return value.hex()
    letter = {Kind.FLOAT: "f", Kind.INTEGER: "i"}.get(type_.kind, "u")
    return ",".join(map(str, np.frombuffer(value, f"<{letter}{type_.size}")))


def _refusal(topic: str, reason: str) -> PbioError:
    return PbioError("PBIO_BAD_BODY", reason, format=topic, hint=Remedy("{ignoreCorruptFiles}=true leaves the log out"))

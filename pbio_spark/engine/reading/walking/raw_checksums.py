"""The option `cChecksum` -> the text of `is_sound(at, size, scratch)` for the walk, and the tables of a CRC."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec
import numpy as np

from ecode.support.json_text import parse_json

NAMED: dict[str, dict[str, Any]] = {
    "ubx": {"algorithm": "fletcher", "width": 16, "modulus": 256, "start": 2},
    "sbf": {"algorithm": "crc", "width": 16, "poly": 0x1021, "start": 4, "at": 2},
    "novatel": {"algorithm": "crc", "width": 32, "poly": 0x04C11DB7, "reflected": True},
    "ccsds": {"algorithm": "crc", "width": 16, "poly": 0x1021, "init": 0xFFFF, "order": "big"},
}

_Offset = Annotated[int, msgspec.Meta(ge=-(1 << 26), le=1 << 26)]


class RecordChecksum(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """docs/reference/c-logs.md explains the attributes. Negative offsets count from the end of the record."""

    algorithm: Literal["crc", "fletcher", "sum", "xor"]
    width: Literal[8, 16, 24, 32]
    poly: int = 0
    init: int = 0
    xorout: int = 0
    reflected: bool = False
    modulus: Literal[255, 256] = 255
    start: _Offset = 0
    end: _Offset | None = None
    at: _Offset | None = None
    order: Literal["little", "big"] = "little"

    def __post_init__(self) -> None:
        if (self.algorithm == "crc") != bool(self.poly) or (self.reflected and not self.poly):
            raise ValueError("a CRC needs poly, and no other algorithm has poly or reflected")
        if self.algorithm in ("fletcher", "xor") and self.width != (16 if self.algorithm == "fletcher" else 8):
            raise ValueError("fletcher has the width 16, and xor 8")
        if any(number >> self.width for number in (self.poly, self.init, self.xorout)):
            raise ValueError("poly, init and xorout must fit the width")

    @property
    def place(self) -> int:
        return -self.width // 8 if self.at is None else self.at

    @property
    def bytes_after(self) -> int:
        """How many bytes follow a checksum whose place counts from the end of its record; otherwise 0."""
        return max(-self.place - self.width // 8, 0)


def parse_checksum(text: str) -> RecordChecksum:
    """Raises ValueError."""
    given = parse_json(text) if text.lstrip().startswith("{") else {"name": text}
    name = str(given.pop("name", "")).strip().lower()
    if name and name not in NAMED:
        raise ValueError(f"unknown name {name[:40]!r}")
    numbers = {key: int(given[key], 0) for key in ("poly", "init", "xorout") if isinstance(given.get(key), str)}
    try:
        return msgspec.convert(NAMED.get(name, {}) | given | numbers, RecordChecksum)
    except msgspec.ValidationError as error:
        raise ValueError(str(error)) from None


def checksum_to_function(checksum: RecordChecksum, tables: int) -> str:
    """`tables` is the place of `checksum_to_tables` in `scratch`."""
    size, mask, place = checksum.width // 8, (1 << checksum.width) - 1, checksum.place
    end = checksum.end or (place if place < 0 or place > checksum.start >= 0 else None)
    start, stop, stored = (
        "size" if at is None else f"size + {at}" if at < 0 else at for at in (checksum.start, end, place)
    )
    is_big, xorout, loop = checksum.order == "big", checksum.xorout, "for byte in range(first, stop):"
    if checksum.algorithm == "crc":
        entry = f"as_int64(load_uint32(scratch + {tables} + 1024 * {{}} + 4 * (({{}}) & 255)))".format
        steps = [f"value = {_to_register(checksum, checksum.init)}", "while first + 8 <= stop:"]
        steps += ["    word = load_int64(first) ^ value", "    first += 8"]
        steps += ["    value = " + " ^ ".join(entry(7 - n, f"word >> {8 * n}") for n in range(8))]
        steps += [f"{loop} value = {entry(0, 'value ^ load_uint8(byte)')} ^ value >> 8"]
        if not checksum.reflected:
            is_big, xorout = not is_big, _to_register(checksum, xorout)
    elif checksum.algorithm == "fletcher":
        steps = [f"low = {checksum.init & 255}; high = {checksum.init >> 8}"]
        steps += [f"{loop} low += load_uint8(byte); high += low"]
        steps += [f"value = low % {checksum.modulus} | high % {checksum.modulus} << 8"]
    else:
        steps = [
            f"value = {checksum.init}",
            f"{loop} value {'+' if checksum.algorithm == 'sum' else '^'}= load_uint8(byte)",
        ]
    number = " | ".join(f"load_uint8(stored + {n}) << {8 * (size - 1 - n if is_big else n)}" for n in range(size))
    lines = [f"first = at + {start}; stop = at + {stop}; stored = at + {stored}"]
    lines += [f"if not (at <= first < stop <= at + size and at <= stored <= at + size - {size}): return False"]
    lines += [*steps, f"return (value ^ {xorout}) & {mask} == {number}"]
    return "\n    ".join(["@within\ndef is_sound(at, size, scratch):", *lines]) + "\n\n\n"


def checksum_to_tables(checksum: RecordChecksum) -> bytes:
    """For eight bytes at a step: the register after a byte, and after 0 to 7 more that are zero."""
    width, first = checksum.width, []
    for byte in range(256):
        value = (_reflect(byte, 8) if checksum.reflected else byte) << width - 8
        for _ in range(8):
            value = (value << 1 ^ checksum.poly * (value >> width - 1)) & (1 << width) - 1
        first.append(_to_register(checksum, value))
    tables = [np.array(first, np.uint32)]
    for _ in range(7):
        tables.append(tables[0][tables[-1] & 255] ^ tables[-1] >> 8)
    return np.concatenate(tables).tobytes()


def _to_register(checksum: RecordChecksum, value: int) -> int:
    """Either kind of CRC is kept so that the next byte meets the low end."""
    width = checksum.width
    return _reflect(value, width) if checksum.reflected else int.from_bytes(value.to_bytes(width // 8), "little")


def _reflect(value: int, width: int) -> int:
    return int(f"{value:0{width}b}"[::-1], 2)

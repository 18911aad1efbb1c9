"""Draws fleets: the structs of a few firmwares, and logs with the values that instruments have."""

import struct
from typing import NamedTuple

import numpy as np

TYPES = {
    **{f"uint{bits}_t": f"u{bits // 8}" for bits in (8, 16, 32, 64)},
    **{f"int{bits}_t": f"i{bits // 8}" for bits in (8, 16, 32)},
    "float": "f4",
    "double": "f8",
}
KINDS = ("counter", "clock", "constant", "sensor", "walk", "level", "noise", "flag", "wave")
WEIGHTS = np.array([1, 1, 2, 1, 3, 3, 3, 1, 1]) / 16


class Member(NamedTuple):
    name: str
    type: str
    kind: str
    count: int = 1


class Firmware(NamedTuple):
    members: tuple[Member, ...]
    is_packed: bool

    @property
    def dtype(self):
        fields = [(one.name, TYPES[one.type], (one.count,)) for one in self.members]
        return np.dtype(fields, align=not self.is_packed)

    @property
    def size(self):
        return self.dtype.itemsize

    @property
    def header(self):
        members = (f"{one.type} {one.name}{f'[{one.count}]' * (one.count > 1)};" for one in self.members)
        return f"#include <stdint.h>\n{'#pragma pack(1)' * self.is_packed}\nstruct sample {{ {' '.join(members)} }};\n"


def draw_member(rng, name):
    kind = str(rng.choice(KINDS, p=WEIGHTS))
    if kind in ("counter", "clock"):
        return Member(
            name, str(rng.choice(["uint32_t", "uint64_t", *["uint8_t", "uint16_t"] * (kind == "counter")])), kind
        )
    if kind in ("sensor", "flag"):
        return Member(name, str(rng.choice(["uint8_t", "uint16_t", "uint32_t"])), kind)
    if kind == "wave":
        return Member(name, str(rng.choice(["int16_t", "float"])), kind, int(rng.choice([3, 8, 16, 50])))
    return Member(name, str(rng.choice(list(TYPES))), kind, int(rng.choice([1] * 8 + [2, 3, 4, 8])))


def draw_fleet(rng):
    """Two to four firmwares, each a change of the one before. Sizes often divide each other, or are equal."""
    members = [draw_member(rng, f"m{number}") for number in range(rng.integers(2, 7))]
    if rng.random() < 0.75:
        members[0] = Member("m0", "uint32_t", str(rng.choice(["counter", "clock"])))
    fleet = [Firmware(tuple(members), rng.random() < 0.25)]
    for version in range(1, rng.integers(2, 5)):
        last, goal = fleet[-1], rng.choice(["any", "multiple", "equal"], p=[0.5, 0.35, 0.15])
        for _ in range(200):
            members = [one for one in last.members if one.name == "m0" or rng.random() < 0.9]
            for number in range(rng.integers(1, 7)):
                members.insert(rng.integers(1, len(members) + 1), draw_member(rng, f"v{version}_{number}"))
            new = Firmware(tuple(members), last.is_packed)
            if goal == "any" or (new.size % last.size == 0 and (new.size == last.size) == (goal == "equal")):
                break
        fleet.append(new)
    return fleet


def draw_values(rng, member, records, sensors):
    """Values by record and element. Records of several sensors alternate, and each sensor has its own level."""
    dtype, shape = np.dtype(TYPES[member.type]), (records, member.count)
    top = 1000 if dtype.kind == "f" else min(np.iinfo(dtype).max, 10 ** int(rng.integers(2, 7)))
    numbers = np.arange(records)[:, None]
    levels = (rng.uniform(0.2, 0.8, sensors) * top)[numbers % sensors]
    match member.kind:
        case "counter":
            return rng.choice([0, rng.integers(1 << 20)]) + numbers
        case "clock":
            step = int(rng.choice([1, 10, 60, 1000, 20_000]))
            steps = step + rng.integers(step // 10 + 1, size=(records, 1)) * rng.integers(2)
            return rng.choice([0, 1_767_225_600]) + steps.cumsum(axis=0)[numbers[:, 0] // rng.choice([1, sensors])]
        case "constant":
            return np.full(shape, rng.choice([0, 1, rng.integers(top)]))
        case "sensor":
            return rng.integers(100) + numbers % sensors
        case "walk":
            return np.abs(levels + rng.normal(0, top / 500, shape).cumsum(axis=0))
        case "level":
            return np.abs(levels + rng.normal(0, top / 50, shape))
        case "flag":
            return rng.random(shape) < rng.choice([0.02, 0.5])
        case "wave":
            times = np.arange(records * member.count).reshape(shape)
            return top / 2 * np.sin(2 * np.pi * times / rng.choice([10, 25, 77.7, 500]))
    return np.frombuffer(rng.bytes(records * member.count * dtype.itemsize), dtype).reshape(shape)


def draw_log(rng, firmware, records):
    """The bytes of a log. Its padding is zero, or whatever was on the stack."""
    size = firmware.size
    padding = bytes(size) if rng.random() < 0.7 else rng.bytes(size)
    rows = np.frombuffer(bytearray(padding * records), firmware.dtype)
    sensors = int(rng.choice([1, 1, 1, 1, 2, 3, 4, 12]))
    for member in firmware.members:
        rows[member.name] = draw_values(rng, member, records, sensors)
    return rows.data.tobytes()


class FramedLog(NamedTuple):
    """A framed log with the options that read it, and the size of each record."""

    data: bytes
    options: dict
    sizes: list[int]


def draw_framed_log(rng, records, *, has_sync, is_flexible, order="<", length="size + 4"):
    """Records of one to three kinds, each a frame of 4 bytes with the size of its payload, and then that payload."""
    kinds = draw_fleet(rng)[: rng.integers(1, 4)]
    payloads = [np.frombuffer(draw_log(rng, kind, records), np.uint8).reshape(records, -1) for kind in kinds]
    parts = []
    for number, kind in enumerate(rng.integers(len(kinds), size=records)):
        payload = payloads[kind][number].tobytes() + bytes(-kinds[kind].size % 4)
        parts.append(struct.pack(f"{order}BBH", 0xA5, kind, len(payload)) + payload)
    last = "unsigned char rest[];" if is_flexible else "unsigned short first;"
    header = f"struct message {{ unsigned char magic, kind; unsigned short size; {last} }};"
    options = {"cHeader": header, "cLength": length, **({"cSync": "magic == 0xA5"} if has_sync else {})}
    return FramedLog(b"".join(parts), options, list(map(len, parts)))


HEADERS = {
    "v1.h": "struct sample { unsigned seq; unsigned short mv; short temp; };",
    "v2.h": "struct sample { unsigned seq; unsigned short mv; short temp; float amps; unsigned flags; };",
    "v3.h": "struct sample { unsigned seq; unsigned short mv; short temp; float amps; unsigned flags; double soc; };",
}
"""Three firmwares whose sizes, 8, 16 and 24 bytes, all divide the length of many logs."""


def pack_log(version, start, stop):
    """The records of one of `HEADERS` with a range of numbers."""
    records = ((n, 12_000 + n * 7 % 90, 250 + n % 11, 1.5 + n % 13 / 7, 3, 80 - n / 99) for n in range(start, stop))
    return b"".join(struct.pack("<IHhfId", *values)[: 8 * version] for values in records)

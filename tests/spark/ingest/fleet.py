"""Draws a fleet's month: its firmwares, and what each truck uploads on each day.

A firmware makes one change to the one before it, with `evolve` or without. The first truck gets it at once, and the
others on later days. These may also return to an earlier firmware, and their uploads may be late, cut or zeroed.
"""

from __future__ import annotations

import random
from dataclasses import dataclass
from itertools import count
from typing import NamedTuple

import pbio_spark as pbio
from tests.spark.ingest.job import typed

DAYS = 30
TRUCKS = 3
RECORDS = 24
"""The number of records in an upload, which must go on after a zeroed sector."""

UNITS = {"km": (1, 0), "mi": (1 / 1.609344, 0), "degC": (1, 0), "degF": (1.8, 32), "": (1, 0)}
"""The factor and the offset that turn a quantity into a number of each unit."""
OTHER_UNIT = {"km": "mi", "mi": "km", "degC": "degF", "degF": "degC"}


class Spelling(NamedTuple):
    """How a firmware stores a quantity. Only a declared step shows a `scale`."""

    name: str
    unit: str = ""
    scale: float = 1

    def to_number(self, value):
        factor, offset = UNITS[self.unit]
        return (value * factor + offset) * self.scale


@dataclass(frozen=True)
class Firmware:
    """`fields` has the spelling of each quantity. A quantity is called as its first field is."""

    fields: dict[str, Spelling]
    format: pbio.Format
    change: str = "first"
    is_declared: bool = True

    def to_record(self, number):
        values = {field.name: field.to_number(measure(name, number)) for name, field in self.fields.items()}
        return {"id": number, **values}


class Upload(NamedTuple):
    name: str
    firmware: Firmware
    ids: range
    fault: str


def measure(quantity, number):
    return number + sum(quantity.encode()) / 8


def to_format(fields):
    return pbio.Format.of(typed("truck", id="int64", **{f.name: f"float64 {f.unit}" for f in fields.values()}))


_FIELDS = {field.name: field for field in (Spelling("odo", "mi"), Spelling("temp", "degF"), Spelling("fuel"))}
FIRST = Firmware(_FIELDS, to_format(_FIELDS))


def draw_firmware(chance, earlier, is_declared):
    """The next firmware. Few names and units occur, so that months share their kernels."""
    old = earlier[-1]
    used = {field.name for firmware in earlier for field in firmware.fields.values()}
    fields = dict(old.fields)
    quantity = chance.choice(sorted(fields))
    field = fields[quantity]
    renamed = next(name for letter in "bcdefgh" if (name := f"{quantity}_{letter}") not in used)
    added = next(name for name in ("tilt", "load", "rpm", "volts", "gear") if name not in used)
    change = chance.choice(["rename", "rename", "unit", "unit", "scale", "scale", "add", "drop", "replace", "undo"])
    match change:
        case "rename":
            fields[quantity] = field._replace(name=renamed)
        case "unit" if field.unit:
            fields[quantity] = field._replace(unit=OTHER_UNIT[field.unit])
        case "scale" if is_declared and not field.unit:
            fields[quantity] = Spelling(chance.choice([renamed, field.name]), scale=field.scale / 100)
        case "add":
            fields[added] = Spelling(added)
        case "drop" | "replace" if FIRST.fields.keys() <= fields.keys():
            del fields[quantity]
            fields |= {added: Spelling(added)} if change == "replace" else {}
        case "undo" if is_declared and old.change in ("rename", "unit", "scale"):
            fields = earlier[-2].fields
    # Without a step, a return to an earlier type cannot be told from a truck that has stayed there.
    has_returned = any(to_format(fields) == to_format(firmware.fields) for firmware in earlier)
    if fields == old.fields or (has_returned and not is_declared):
        return draw_firmware(chance, earlier, is_declared)
    return Firmware(fields, declare(old, fields) if is_declared else to_format(fields), change, is_declared)


def declare(old, fields):
    changes = {}
    for quantity, before in old.fields.items():
        after = fields.get(quantity)
        if after is None:
            changes[before.name] = None
        elif after.scale != before.scale:
            changes[before.name] = f"{after.name} * {before.scale / after.scale:g}"
        elif after.name != before.name:
            changes[before.name] = after.name
    return pbio.evolve(old.format, to_format(fields).record, changes=changes)


def draw_month(seed, *, is_sound):
    """The uploads of each day. In a sound month each change is declared, and no upload is worse than cut."""
    chance = random.Random(seed)
    release_days = chance.sample(range(1, DAYS), chance.randint(3, 5))
    faults = ["cut"] if is_sound else ["cut", "zeroed", "late", "error page"]
    firmwares, installed, starts = [FIRST], [0] * TRUCKS, count(0, RECORDS)
    for day in range(DAYS):
        uploads = []
        if day in release_days:
            firmwares.append(draw_firmware(chance, firmwares, is_sound or chance.random() < 0.5))
        for truck in range(TRUCKS):
            is_pilot = truck == 0 and day in (0, *release_days)
            if truck == 0 or chance.random() < 0.25:
                installed[truck] = len(firmwares) - 1
            elif chance.random() < 0.1:
                installed[truck] = max(installed[truck] - 1, 0)
            if is_pilot or chance.random() < 0.2:
                fault = chance.choice(faults) if not is_pilot and chance.random() < 0.25 else ""
                ids = range(start := next(starts), start + RECORDS)
                uploads.append(Upload(f"{TRUCKS - truck}-{day:02}.ffs", firmwares[installed[truck]], ids, fault))
        yield uploads

"""Jobs over a history that does not only grow at its end: it forks, gets a predecessor, and feeds tables.

Each trip is as many kilometres long as its `id`, and has the load `id` in the first version. So a row shows by itself
whether it is right. Steps are drawn whatever became of earlier ones, and use only public calls, so that two releases
can play the same seed.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cache
from random import Random

import pandas as pd

import pbio_spark as pbio
from morph import MorphError

PER_KILOMETRE = {"km": 1, "m": 1000, "cm": 100_000, "ft": 1000 / 0.3048, "mile": 1 / 1.609344}
LASTING_NAMES = ("type", "ID")
ALL_NAMES = (*LASTING_NAMES, "number", "number", "nothing")


@dataclass(frozen=True)
class Version:
    """`number` is what its author calls it. No unit tells the `scale` of the load."""

    format: pbio.Format
    unit: str
    scale: float
    number: int

    def show(self, id_):
        return {"id": id_, "length": float(id_ * PER_KILOMETRE[self.unit]), "load": id_ * self.scale}

    def spell(self, naming):
        return {"type": self.format, "ID": self.format.id.hex(), "number": f"trip@{self.number}"}.get(naming)

    def is_right(self, row):
        return all(math.isclose(row.get(name) or 0, value) for name, value in self.show(row["id"]).items())


def trip(unit):
    return {"trip": {"id": "int64", "length": {"type": "float64", "units": unit}, "load": "float64"}}


@cache
def follow(parent, unit, scale):
    changes = {"load": f"load * {parent.scale / scale}"}
    return Version(pbio.evolve(parent.format, trip(unit), changes=changes), unit, scale, parent.number + 1)


FIRST = Version(pbio.Format.of(trip("km")), "km", 1.0, 1)
ARCHIVE = Version(pbio.Format.of(trip("mile")), "mile", 0.5, 0)


class Fleet:
    """A sender and its colleagues write to a folder or a channel, from which jobs fill a copy and a table."""

    def __init__(self, root, seed, strict, names=ALL_NAMES):
        self.root, self.random, self.strict, self.names = root, Random(seed), strict, names
        self.landing = root / "landing"
        self.options = {"channel": "trips"} if seed % 2 else {}
        self.writing = {"mode": "append", "nulls": "mask" if seed % 4 > 1 else None}
        self.versions, self.last_id = [FIRST], 0
        if self.options:
            pbio.ChannelSpace.create(self.landing, concentrator="off").create_channel("trips", FIRST.format)
        self._send(FIRST, "type", strict)

    def play(self, steps):
        """Yield for each step what it did, and either its error or its rows and whether they are right."""
        kinds = [self.evolve, self.evolve, self.fork, self.backfill, self.send, self.send, self.read]
        for _ in range(steps):
            step = self.random.choice([*kinds, self.copy, self.copy, self.add_column, self.add_column])
            version, naming = self.random.choice(self.versions), self.random.choice(self.names)
            outcome = {"step": f"{step.__name__} in {version.unit} by {naming}", "is_right": False}
            try:
                rows, read_as = step(version, naming, Random(self.random.random()))
            except (pbio.PbioError, MorphError) as error:
                yield outcome | {"error": error.code}
            else:
                rows.sort(key=lambda row: (row["id"], repr(row)))
                yield outcome | {"rows": rows, "is_right": all(map(read_as.is_right, rows))}

    # Steps

    def send(self, version, naming, _random):
        return self._send(version, naming, self.strict)

    def evolve(self, *_):
        if len(self.versions) < 3:
            latest = self.versions[-1]
            self.versions.append(follow(latest, {"km": "m", "m": "cm"}[latest.unit], latest.scale * 4))
        return self._send(self.versions[-1], "type", self.strict, is_adopted=True)

    def fork(self, version, _naming, random):
        """A colleague, who need not be strict, evolves any version."""
        return self._send(follow(version, "ft", 64.0), "type", *self._draw_colleague(random))

    def backfill(self, _version, _naming, random):
        return self._send(follow(ARCHIVE, "km", 1.0), "type", *self._draw_colleague(random))

    def read(self, version, naming, _random):
        if not self.options:
            return self._scan(version, naming).to_arrow().to_pylist(), version
        rows = []
        handlers = {version.spell(naming): lambda event: rows.append(dict(event.values))}
        with self._open(self.strict).channel("trips").subscribe(handlers, start="earliest") as subscription:
            subscription.run()
        return rows, version

    def copy(self, version, naming, random):
        scan = self._scan(version, naming)
        rows = random.choice([lambda: scan, scan.to_arrow, scan.to_pandas])()
        return self._append(rows, "copy", writeFormat=version.spell(naming))

    def add_column(self, version, naming, random):
        frame = self._scan(version, naming).to_pandas().assign(checked=True)
        name = random.choice(["trip", "checked_trip"])
        step = {"to": version.spell(naming) or "latest", "changes": {}}
        return self._append(frame, name, transforms=[step], formatName=name)

    # Their parts

    def _draw_colleague(self, random):
        return random.choice([False, self.strict]), random.random() < 0.7

    def _open(self, strict):
        return pbio.ChannelSpace.open(self.landing, concentrator="off", strict=strict)

    def _scan(self, version, naming):
        return pbio.scan(self.landing, readerFormat=version.spell(naming), strict=self.strict, **self.options)

    def _send(self, version, naming, strict, is_adopted=False):
        self.last_id += 1
        row, type_ = version.show(self.last_id), version.spell(naming)
        if self.options:
            space = self._open(strict)
            channel = space.evolve_channel("trips", type_) if is_adopted else space.channel("trips")
            channel.submit(row, format=type_)
        else:
            pbio.write(pd.DataFrame([row]), self.landing, writeFormat=type_, strict=strict, **self.writing)
        return read_back(self.landing, **self.options)

    def _append(self, rows, folder, **options):
        pbio.write(rows, self.root / folder, strict=self.strict, **self.writing, **options)
        return read_back(self.root / folder)


def read_back(path, **options):
    """What was stored must be readable, so an error here is a wrong result and not a refusal."""
    try:
        return pbio.read_arrow(path, readerFormat=FIRST.format, strict=False, **options).to_pylist(), FIRST
    except (pbio.PbioError, MorphError) as error:
        return [{"id": -1, "unreadable": error.code}], FIRST

"""Random histories of a record type, and a model in plain Python of what each version sees of a record."""

from __future__ import annotations

from dataclasses import dataclass, replace
from itertools import count
from random import Random

import pytest

import pbio_spark as pbio

UNITS = [
    {"K": (1, 0), "degC": (1, 273.15), "degF": (5 / 9, 459.67 * 5 / 9)},
    {"m": (1, 0), "km": (1000, 0), "mm": (0.001, 0)},
]
"""For each unit, the factor and the offset that lead to the first of its family."""

WIDER = {"int16": "int32", "int32": "int64", "float32": "float64"}


@dataclass(frozen=True)
class Member:
    """A quantity as one version holds it; `parent` is the name of the structure around it, if any."""

    name: str
    type: str
    parent: str | None = None
    unit: str | None = None
    is_nullable: bool = False
    is_array: bool = False

    @property
    def path(self):
        return (self.name,) if self.parent is None else (self.parent, self.name)

    def to_json(self):
        type_ = "*" * self.is_nullable + self.type + "[]" * self.is_array
        return {"type": type_, "units": self.unit} if self.unit else type_


class History:
    """Three to six versions. Each maps the numbers of its quantities to members; no name is used twice."""

    def __init__(self, seed):
        self.chance, self._numbers = Random(seed), count()
        self.versions = [{-1: Member("id", "int64")} | {next(self._numbers): self._new_member() for _ in range(4)}]
        self.formats = [pbio.Format.of(pbio.parse_record(self.to_json(0)), self._machine())]
        for number in range(1, self.chance.randint(3, 6)):
            old = self.versions[-1]
            self.versions.append(new := self._next_version(old))
            changes = {
                ".".join(member.path): ".".join(new[key].path) if key in new else None
                for key, member in old.items()
                if key not in new or new[key].path != member.path
            }
            layout = pbio.Format.of(pbio.parse_record(self.to_json(number)), self._machine())
            self.formats.append(pbio.evolve(self.formats[-1], layout, changes=changes))

    def _machine(self):
        return self.chance.choice(["x86-64", "sparc", "i386"])

    def _new_member(self):
        chance = self.chance
        type_ = chance.choice(["int16", "int32", "float32", "float64", "float64", "float64", "string"])
        unit = chance.choice(list(chance.choice(UNITS))) if type_ == "float64" else None
        form = chance.choice(["plain", "plain", "nullable", "array"]) if type_ != "string" else "plain"
        parent = chance.choice([None, None, "inner"])
        return Member(f"f{next(self._numbers)}", type_, parent, unit, form == "nullable", form == "array")

    def _next_version(self, old):
        new = {}
        for key, member in old.items():
            change = self.chance.choice(["", "", "rename", "rename", "unit", "unit", "widen", "move", "drop"])
            if key < 0:
                pass
            elif change == "drop":
                continue
            elif change == "rename":
                member = replace(member, name=f"f{next(self._numbers)}")
            elif change == "move":
                member = replace(member, name=f"f{next(self._numbers)}", parent=None if member.parent else "inner")
            elif change == "unit" and member.unit:
                member = replace(member, unit=self.chance.choice(list(_family(member.unit))))
            elif change == "widen":
                member = replace(member, type=WIDER.get(member.type, member.type))
            new[key] = member
        return new | {next(self._numbers): self._new_member()}

    def to_json(self, number):
        members = self.versions[number].values()
        top = {member.name: member.to_json() for member in members if member.parent is None}
        inner = {member.name: member.to_json() for member in members if member.parent is not None}
        return {"reading": top | {"inner": "part"}, "part": inner} if inner else {"reading": top}

    def draw(self, number, id_):
        """The values of a record of a version, by quantity. Every type of every version holds them."""

        def scalar(member):
            whole = self.chance.randint(-500, 500)
            return f"text {whole}" if member.type == "string" else whole / 4 if "float" in member.type else whole

        def value(member):
            if member.is_array:
                return [scalar(member) for _ in range(self.chance.randint(0, 3))]
            return (
                None
                if (member.is_nullable or member.type == "string") and self.chance.random() < 0.4
                else scalar(member)
            )

        return {key: value(member) for key, member in self.versions[number].items()} | {-1: id_}

    def to_row(self, number, values):
        """The row that a writer of a version takes."""
        row = {}
        for key, member in self.versions[number].items():
            (row if member.parent is None else row.setdefault(member.parent, {}))[member.name] = values[key]
        return row

    def as_version(self, writer, values, reader):
        """By path, the values that a reader of one version gets of a record of another, apart from nulls."""
        return self._as_members(writer, values, self.versions[reader].items())

    def as_table(self, writer, values, read):
        """The same for a plain read of some versions: each column is as the oldest version with it has it."""
        columns = {
            member.path: (key, member)
            for number in sorted(read, reverse=True)
            for key, member in self.versions[number].items()
        }
        own = {member.path for member in self.versions[writer].values()}
        # A wider number is not narrowed for a column of another name.
        kept = [
            (key, member)
            for path, (key, member) in columns.items()
            if path in own or key not in values or not _narrows(self.versions[writer][key], member)
        ]
        return self._as_members(writer, values, kept)

    def _as_members(self, writer, values, members):
        written = self.versions[writer]
        return {
            member.path: _convert(values[key], written[key].unit, member.unit)
            for key, member in members
            if values.get(key) is not None
        }


def _narrows(written, column):
    return "int" in column.type and int(written.type[3:]) > int(column.type[3:])


def _family(unit):
    return next(family for family in UNITS if unit in family)


def _convert(value, have, want):
    if have is None:
        return value
    (factor, offset), (other_factor, other_offset) = _family(have)[have], _family(have)[want]
    exact = [
        (number * factor + offset - other_offset) / other_factor
        for number in (value if isinstance(value, list) else [value])
    ]
    return pytest.approx(exact if isinstance(value, list) else exact[0], abs=1e-6)


def flatten(row, above=()):
    """A row's values by path, apart from nulls."""
    values = {}
    for name, value in row.items():
        if isinstance(value, dict):
            values |= flatten(value, (*above, name))
        elif value is not None:
            values[(*above, name)] = value
    return values

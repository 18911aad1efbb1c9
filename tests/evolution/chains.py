"""Short histories without branches, from a small pool of types, so that all runs share their compiled kernels.

Most steps keep the names of the fields and change what they mean, since only the history can tell such versions apart.
A chain has a `Spelling`, which is how its programs write the types down.
"""

from __future__ import annotations

from dataclasses import replace
from enum import StrEnum
from functools import cache
from itertools import product

import pyarrow as pa

import pbio_spark as pbio
from tests.evolution import model
from tests.evolution.folders import to_schema
from tests.evolution.histories import OTHER_UNIT, History, Member, spell_step
from tests.evolution.model import Rule, Step, Version

NAME = "reading"
ROOT_FIELDS = {
    "id": Member("int64"),
    "load": Member("float64"),
    "gps.height": Member("float64", "km"),
    "temp": Member("float64", "degF"),
    "count": Member("int32"),
}

STEPS = (
    ("rescale",),
    ("rescale",),
    ("unit",),
    ("epoch",),
    ("nested unit",),
    ("rename",),
    ("rescale", "rescale"),
    ("rescale", "add"),
    ("rescale", "rename"),
    ("rescale", "drop"),
    ("add", "rescale"),
    ("rename", "rescale"),
    ("widen", "unit"),
    ("unit", "unit"),
    ("unit", "rescale"),
    ("add", "nested unit", "rescale"),
)
"""The changes of each chain in the pool, one for each step."""


class Spelling(StrEnum):
    ONE_NAME = "dicts of one record name"
    OWN_NAMES = "dicts with a record name for each version"
    SCHEMAS = "nameless Arrow schemas"


def change_version(parent, change):
    """Make the version that follows `parent` by one change."""
    fields = dict(parent.fields)
    rules = {path: Rule((path,)) for path in fields}
    load = "load" if "load" in fields else "usage"
    match change:
        case "rescale":
            rules[load] = Rule((load,), "{} / 100.0", lambda value: value / 100, 0.01)
        case "epoch":
            rules[load] = Rule((load,), "{} + 1000", lambda value: value + 1000, None, lambda value: value - 1000)
        case "unit" | "nested unit":
            path = "temp" if change == "unit" else "gps.height"
            fields[path] = replace(fields[path], unit=OTHER_UNIT[fields[path].unit])
        case "rename":
            fields["usage"] = fields.pop("load")
            rules["load"] = Rule(("usage",))
        case "add":
            fields["gear"] = Member("int32")
        case "drop":
            del fields["count"], rules["count"]
        case "widen":
            fields["count"] = Member("int64")
    return Version(f"v{parent.number + 1}", fields, {parent: Step(rules, {})})


class Chain(History):
    """A history in which each version has the one before as its only parent.

    Attributes:
        types: for each version, what a program holds: a dict or a schema for the first, and then results of `evolve`.
    """

    def __init__(self, changes, spelling):
        self.changes, self.spelling = changes, spelling
        self.has_pointer = self.is_rich = self.has_map = False
        self.with_bare_parent = []
        is_nested = "nested unit" in changes
        root = Version("v1", {path: member for path, member in ROOT_FIELDS.items() if is_nested or "." not in path})
        self.versions = [root]
        self.types = {root: self._spell_type(root)}
        for change in changes:
            parent = self.versions[-1]
            child = change_version(parent, change)
            self.versions.append(child)
            step = spell_step(parent, child.steps[parent])
            self.types[child] = pbio.evolve(self.types[parent], self._spell_type(child), **step)

    def _spell_type(self, version):
        if self.spelling is Spelling.SCHEMAS:
            return to_schema(version.fields, has_units=True)
        structs = self.to_json(version.fields)
        return {self.get_record_name(version): structs.pop(NAME), **structs}

    def get_record_name(self, version):
        """The name that the type of a version states; None for a schema."""
        return {Spelling.ONE_NAME: NAME, Spelling.OWN_NAMES: f"{NAME}_{version}"}.get(self.spelling)

    def to_table(self, version, rows):
        """Put rows into a table whose columns have neither units nor version tags."""
        return pa.Table.from_pylist(rows, to_schema(version.fields))

    def list_outcomes(self, values, stops, path):
        """List what the model allows for a field of the last stop, if a record is stored anew at each of the others.

        The record's `values` are those of the first stop.
        """
        writer, reader, *later = stops
        if not later:
            return model.read_field(values, writer, reader, path, self.versions)
        choices = [model.read_field(values, writer, reader, name, self.versions) for name in reader.fields]
        copies = [dict(zip(reader.fields, chosen, strict=True)) for chosen in product(*choices)]
        return model.unite(self.list_outcomes(copy, [reader, *later], path) for copy in copies)

    def __str__(self):
        return f"{', then '.join(self.changes)}; as {self.spelling}"


make_chain = cache(Chain)


def draw_chain(chance):
    return make_chain(chance.choice(STEPS), chance.choice([Spelling.ONE_NAME, *Spelling]))

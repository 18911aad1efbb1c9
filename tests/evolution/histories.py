"""Random histories of a record type, and their records.

Types are small and names few: names then come back with other meanings, and histories share compiled kernels.
"""

from __future__ import annotations

import json
import operator
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from itertools import count
from random import Random

from tests.evolution.model import FALLBACK, Field, Rule, Step, Version, keep_oldest, scale

FIELDS = [
    *[Field("float64")] * 3,
    *(Field("float64", unit) for unit in ("degC", "degF", "m", "km")),
    *(Field("int32", unit) for unit in (None, "s", "ms", "degF")),
    *(Field(type_) for type_ in ("int16", "float32", "string")),
]
RICH_FIELDS = [Field(type_) for type_ in ("decimal(10,2)", "enumeration16", "timestamp", "date")]
SYMBOLS = {"enumeration16": {"OFF": 0, "ON": 1}, "enumeration32": {"ON": 3, "OFF": 5}}
OTHER_UNIT = {"degC": "degF", "degF": "degC", "m": "km", "km": "m", "s": "ms", "ms": "s"}
WIDER = {"int16": "int32", "int32": "int64", "float32": "float64"}
WIDER |= {"decimal(10,2)": "decimal(12,3)", "enumeration16": "enumeration32"}
NAMES = {"flo": "abcd", "int": "klmn", "str": "pq", "dec": "ef", "enu": "gh", "tim": "tu", "dat": "vw"}
DEFAULTS = {"flo": 7.5, "int": 7, "str": "none"}
KEYS = ("id", "items.id")
CHANGES = [*["rename", "unit", "drop", "add"] * 3, "move", "widen", "widen", "nullable", "scale", "split", "swap"]
CHANGES += ["epoch", "float"]


@dataclass(frozen=True)
class Member(Field):
    """A field with the number of the quantity that it holds, under whatever name, unit and width."""

    quantity: int = field(default=-1, compare=False)


def get_place(path):
    """`gps.` in the structure, `items.` in the array of structures, else nothing."""
    return path[: path.find(".") + 1]


class History:
    """Three to six versions, with branches, rollbacks and steps that skip a version.

    Attributes:
        with_bare_parent: the versions that name their parent by its type alone.
        has_pointer: whether the structure `gps` can be null.
        is_rich: whether it also has decimals, enumerations, times, `present`, and nulls in and among its `items`.
        has_map: whether these are the values of a map.
    """

    def __init__(self, seed, is_rich=False):
        self._chance = chance = Random(seed)
        self._quantities, self._formulas = count(), []
        self._places = chance.choice([[""], [""], [""], ["", "gps."], ["", "gps."], ["", "items."]])
        self._has_arrays, self.has_pointer = chance.random() < 0.2, chance.random() < 0.4
        self.is_rich, self.has_map = is_rich, is_rich and chance.random() < 0.4
        if is_rich and chance.random() < 0.6:
            self._places = ["", "items.", "items."]
        keys = [key for key in KEYS if get_place(key) in self._places]
        fields = {key: Member("int64", quantity=next(self._quantities)) for key in keys}
        for _ in range(chance.randint(2, 3)):
            self._add_field(fields)
        self.versions, length = [Version("v1", fields)], chance.randint(3, 6)
        while len(self.versions) < length:
            self._try_version()
        self.with_bare_parent = [
            version
            for version in self.versions[1:]
            if chance.random() < 0.2 and all(map(self.owns_type, version.steps)) and not self._hides_root(version)
        ]

    def _hides_root(self, version):
        """Whether bare parents would close a circle, of which no format says where it begins."""
        root = self.versions[0]
        returns = [other for other in self.versions if other.fields == root.fields and version in other.lineage]
        return bool(returns) and list(version.steps) != [root]

    def owns_type(self, version):
        """Whether its bare type means this version."""
        return keep_oldest([other for other in self.versions if other.fields == version.fields]) == [version]

    def _try_version(self):
        chance = self._chance
        parent = chance.choice(self.versions) if chance.random() < 0.2 else self.versions[-1]
        ancestors = [version for version in self.versions if version in parent.lineage - {parent}]
        if ancestors and chance.random() < 0.15:
            fields = dict(chance.choice(ancestors).fields)
        else:
            fields = dict(parent.fields)
            for _ in range(chance.randint(1, 3)):
                self._change_field(fields)
            if fields == parent.fields and chance.random() < 0.6:
                return
        parents = [parent, chance.choice(ancestors)] if ancestors and chance.random() < 0.15 else [parent]
        steps = {old: self._link(old.fields, fields) for old in parents}
        is_known = any(other.fields == fields and other.lineage - {other} == parent.lineage for other in self.versions)
        if all(steps.values()) and not is_known:
            self.versions.append(Version(f"v{len(self.versions) + 1}", fields, steps))

    def _put(self, fields, place, member):
        """Under a free name. A name always has the same kind of value, so that a plain read has a type for it."""
        paths = [place + name + "s" * member.is_array for name in NAMES[member.type[:3]]]
        if free := [path for path in paths if path not in fields]:
            fields[self._chance.choice(free[:2])] = replace(member, default=None) if place else member

    def _add_field(self, fields):
        chance = self._chance
        like, place = chance.choice(FIELDS + RICH_FIELDS * 2 * self.is_rich), chance.choice(self._places)
        is_number = like.is_number
        is_array = is_number and self._has_arrays and place != "items." and chance.random() < 0.5
        is_nullable = is_number and not is_array and (place != "items." or self.is_rich) and chance.random() < 0.2
        default = DEFAULTS.get(like.type[:3]) if not (is_array or is_nullable) and chance.random() < 0.25 else None
        self._put(fields, place, Member(like.type, like.unit, is_array, is_nullable, default, next(self._quantities)))

    def _change_field(self, fields):
        chance = self._chance
        paths, change = (
            [path for path in fields if path not in KEYS],
            chance.choice(CHANGES + ["fallback", "nullable", "widen"] * 2 * self.is_rich),
        )
        if change == "add" or not paths:
            self._add_field(fields)
            return
        path = chance.choice(paths)
        member, place = fields[path], get_place(path)
        if change in ("rename", "move"):
            is_moved = change == "move" and "gps." in self._places
            self._put(fields, ("" if place else "gps.") if is_moved else place, member)
            del fields[path]
        elif change == "drop":
            del fields[path]
        elif change == "unit":
            fields[path] = replace(member, unit=OTHER_UNIT.get(member.unit))
        elif change == "widen":
            fields[path] = replace(member, type=WIDER.get(member.type, member.type))
        elif change == "swap":
            other = chance.choice([name for name in paths if get_place(name) == place and fields[name] == member])
            fields[path], fields[other] = fields[other], member
        elif not member.is_number:
            return
        elif change == "nullable":
            fields[path] = replace(
                member, is_nullable=not member.is_array and (place != "items." or self.is_rich), default=None
            )
        else:
            self._compute_field(fields, path, change)

    def _compute_field(self, fields, path, change):
        """Replace a quantity with one or two from which it follows."""
        old, place = fields[path], get_place(path)
        first, second = (replace(old, quantity=next(self._quantities), default=None) for _ in range(2))
        becomes_float = change == "float" and old.is_integer
        fields[path] = first = replace(first, type="float64", unit=None) if becomes_float else first
        if becomes_float or self._chance.random() < 0.5:
            self._put(fields, place, first)
            del fields[path]
        if change == "fallback" and not old.is_array:
            self._put(fields, place, replace(second, is_nullable=True))
            self._formulas.append((old.quantity, Rule((first.quantity, second.quantity), FALLBACK, operator.pos, None)))
        elif change == "split":
            self._put(fields, place, replace(second, is_array=False))
            self._formulas.append(
                (old.quantity, Rule((first.quantity, second.quantity), "{} - {}", operator.sub, None))
            )
        elif becomes_float:
            rule = Rule(
                (first.quantity,), "{} * 100", lambda value: round(value * 100, 9), None, lambda value: value / 100
            )
            self._formulas.append((old.quantity, rule))
        elif change == "epoch":
            rule = Rule((first.quantity,), "{} + 1000", lambda value: value + 1000, None, lambda value: value - 1000)
            self._formulas.append((old.quantity, rule))
        elif old.is_integer:
            rule = Rule((first.quantity,), "{} / 4", lambda value: value / 4, None, truncating_factor=0.25)
            self._formulas.append((old.quantity, rule))
        else:
            self._formulas += [(old.quantity, scale(first.quantity, 4.0)), (first.quantity, scale(old.quantity, 0.25))]

    def _link(self, old, new):
        """The step between two types; None if it would drop a name that stays."""
        paths, changes = {member.quantity: path for path, member in new.items()}, {}
        for path, member in old.items():
            formulas = [rule for quantity, rule in self._formulas if quantity == member.quantity]
            if rules := [rule for rule in (Rule((member.quantity,)), *formulas) if set(rule.inputs) <= set(paths)]:
                changes[path] = replace(rules[0], inputs=tuple(map(paths.get, rules[0].inputs)))
        used = {path for rule in changes.values() for path in rule.inputs}
        changes = {path: Rule((path,)) for path in old if new.get(path) == old[path] and path not in used} | changes
        if (old.keys() & new.keys()) - changes.keys():
            return None
        added = [path for path in list_numbers(new) if path not in used and path not in old]
        pairs = [(path, source) for path in added for source in list_numbers(old) if old[source].type == new[path].type]
        if not pairs or self._chance.random() < 0.7:
            return Step(changes, {})
        path, source = self._chance.choice(pairs)
        return Step(changes, {path: Rule((source,), "{0} < 0 ? -{0} : {0}", abs, None)})

    def to_json(self, fields, comment=None, suffix="t"):
        structs = {"reading": {}}
        for path in sorted(fields, key=lambda path: (path not in KEYS, path)):
            member, (outer, _, name) = fields[path], path.rpartition(".")
            if outer:
                structs["reading"][outer] = (
                    f"items_{suffix}[]" if outer == "items" else "*" * self.has_pointer + f"gps_{suffix}"
                )
            if outer == "items" and self.has_map:
                structs["reading"][outer] = {"type": f"entry_{suffix}[]", "logical": "map"}
                structs[f"entry_{suffix}"] = {"key": "int32", "value": f"*items_{suffix}"}
            elif outer == "items" and self.is_rich:
                structs["reading"][outer] = f"(*items_{suffix})[]"
            notes = {"type": spell_type(member), "units": member.unit, "default": member.default}
            notes["symbols"] = SYMBOLS.get(member.type)
            notes["comment"] = comment if path == "id" else None
            struct = structs.setdefault(f"{outer}_{suffix}" if outer else "reading", {})
            struct[name] = {key: note for key, note in notes.items() if note}
        return structs

    def spell(self, paths):
        """Some JSON with the product's paths in place of the model's."""
        return json.loads(json.dumps(paths).replace("items.", "items.value.")) if self.has_map else paths

    def draw_record(self, chance, version, id_, nulls="declared"):
        """`nulls` says where they may be: `nowhere`, where they are `declared`, or `anywhere`."""
        length = chance.randint(nulls == "nowhere", 2)
        lacks_gps = self.has_pointer and nulls != "nowhere" and chance.random() < 0.3
        lacks_item = self.is_rich and nulls != "nowhere" and length and chance.random() < 0.4

        def draw_value(member):
            whole = chance.choice([-1, 1, 1]) * chance.randint(10, 99)
            if not member.is_integer:
                time = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(hours=whole)
                values = {"str": f"t{whole}", "flo": whole / 4, "dec": Decimal(whole) / 4, "tim": time}
                return (values | {"dat": time.date(), "enu": "ON" if whole % 2 else "OFF"})[member.type[:3]]
            return whole * 101 if member.unit == "ms" else whole

        def draw_field(path, member):
            if get_place(path) == "items.":
                are_null = [member.is_nullable and nulls != "nowhere" and chance.random() < 0.4 for _ in range(length)]
                return [None if is_null else draw_value(member) for is_null in are_null] + [None] * lacks_item
            is_nullable = nulls == "anywhere" or member.is_nullable or member.type == "string"
            if (lacks_gps and get_place(path)) or (is_nullable and nulls != "nowhere" and chance.random() < 0.4):
                return None
            if member.is_array:
                return [draw_value(member) for _ in range(length)]
            is_large = member.type == "int32" and not member.unit and chance.random() < 0.15
            return 100_000 if is_large else draw_value(member)

        return {path: draw_field(path, member) for path, member in version.fields.items()} | {"id": id_}

    def to_row(self, values):
        """A record as a writer takes it."""
        row, gps, items = (
            {path.removeprefix(place): value for path, value in values.items() if get_place(path) == place}
            for place in ("", "gps.", "items.")
        )
        if gps:
            row["gps"] = None if self.has_pointer and all(value is None for value in gps.values()) else gps
        if items:
            row["items"] = [dict(zip(items, element, strict=True)) for element in zip(*items.values(), strict=True)]
            row["items"] = [None if item["id"] is None else item for item in row["items"]]
            row["items"] = dict(enumerate(row["items"])) if self.has_map else row["items"]
        return row

    def __str__(self):
        lines = ["gps is a pointer"] if self.has_pointer and "gps." in self._places else []
        for version in self.versions:
            lines.append(f"{version}: {describe_fields(version.fields)}")
            bare = "bare " * (version in self.with_bare_parent)
            lines += [f"    from {bare}{parent}: {spell_step(parent, step)}" for parent, step in version.steps.items()]
        return "\n".join(lines)


def list_numbers(fields):
    """The outermost single numbers, apart from the key."""
    numbers = [path for path, member in fields.items() if member.is_number and not member.is_array]
    return [path for path in numbers if not get_place(path) and path not in KEYS]


def spell_type(member):
    return "*" * member.is_nullable + member.type + "[]" * member.is_array


def spell_step(parent, step):
    """The arguments of `evolve`."""
    rules = {path: step.changes.get(path) for path in parent.fields}
    arguments = {"changes": {path: rule and str(rule) for path, rule in rules.items() if rule != Rule((path,))}}
    return arguments | ({"upgrade": {path: str(rule) for path, rule in step.upgrade.items()}} if step.upgrade else {})


def describe_fields(fields):
    return ", ".join(
        " ".join(filter(None, (path, spell_type(member), member.unit, member.default and f"= {member.default}")))
        for path, member in sorted(fields.items())
        if path not in KEYS
    )

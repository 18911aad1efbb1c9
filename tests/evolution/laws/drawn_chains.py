"""Draws histories of three to six versions, and rows of each version, for the law of chains.

A record has `id`, and up to two levels of holders: structures, or lists or maps of them. The innermost has one to three
fields. A step renames some holders and fields, and gives some fields another type, unit or scale. Most steps can be
read in both directions. No name is used twice. In a third of the chains, a hand-written program computes some fields.
"""

import random
import re
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import NamedTuple

import pyarrow as pa

import pbio_spark as pbio
from ecode.types import Record, Struct
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from tests.evolution.laws import changes
from tests.evolution.laws.changes import Sort, decimal
from tests.evolution.laws.runs import is_arrow, nest_field, retype_field, spell_path

ROWS = 8
"""How many rows each version has."""

SORTS = changes.SORTS | {
    "decimal(14,4)": decimal(14, 4, "1.2500", "-1.2351", "9999999999.9999"),
    "decimal(16,6)": decimal(16, 6, "1.250000", "-1.235001"),
    **{f"float64 {unit}": changes.SORTS["float64"].in_unit(unit) for unit in ("km", "m", "degC", "degF")},
    **{f"int64 {unit}": Sort(pa.int64(), (3, -5, 1999, 1_700_000_000), unit) for unit in ("s", "ms", "us")},
    "decimal(10,2) kg": changes.SORTS["decimal(10,2)"].in_unit("kg"),
    "decimal(14,2) g": changes.SORTS["decimal(14,2)"].in_unit("g"),
}


class Move(NamedTuple):
    """What a step does to one field. In its expressions, `$` is the field.

    Attributes:
        factor, offset: the old amount is the new amount times the factor, plus the offset.
        statement: hand-written E-code in place of an expression, in which `@` is the old field.
    """

    old: str
    new: str
    expression: str | None = None
    upgrade: str | None = None
    factor: Fraction | int = 1
    offset: int = 0
    statement: str | None = None

    def orders_change(self):
        """Return whether its text lets a large value become another, by a cast or a limit."""
        return bool(re.search(r"\((unsigned )?(short|int|float)\)|\?", self.expression or self.statement or ""))

    def loses_digits(self):
        """Return whether the new field is coarser than the old. Most such moves have no inverse."""
        old, new = (getattr(SORTS[name].arrow, "scale", 0) for name in (self.old, self.new))
        return not (self.expression or self.statement) and "float" not in self.new and (new < old or self.factor > 1)

    def reverse(self):
        """Return the opposite of a move that has no expression."""
        return Move(self.new, self.old, factor=1 / Fraction(self.factor), offset=-self.offset / Fraction(self.factor))


_COPIES = [
    Move("int16", "int32"),
    Move("int32", "int64"),
    Move("uint8", "uint16"),
    Move("uint16", "int32"),
    Move("int32", "float64"),
    Move("float32", "float64"),
    Move("int32", "decimal(14,2)"),
    Move("float64", "decimal(10,2)"),
    Move("decimal(10,2)", "decimal(14,2)"),
    Move("decimal(10,2)", "decimal(12,4)"),
    Move("decimal(14,2)", "decimal(14,4)"),
    Move("decimal(12,4)", "decimal(16,6)"),
    Move("decimal(10,2)", "decimal(38,6)"),
    Move("states", "more states"),
    Move("states", "renumbered states"),
    Move("more states", "renumbered states"),
    Move("float64 km", "float64 m", factor=Fraction(1, 1000)),
    Move("float64 degF", "float64 degC", factor=Fraction(9, 5), offset=32),
    Move("decimal(10,2) kg", "decimal(14,2) g", factor=Fraction(1, 1000)),
    Move("int64 s", "int64 ms", factor=Fraction(1, 1000)),
    Move("int64 ms", "int64 us", factor=Fraction(1, 1000)),
]
MOVES = [
    *_COPIES,
    *(move.reverse() for move in _COPIES),
    Move("int64 ms", "timestamp", factor=Fraction(1, 1000)),
    Move("int16", "int32", "(short) $"),
    Move("uint16", "uint32", "(unsigned short) $"),
    Move("int32", "int64", "(int) $"),
    Move("float32", "float64", "(float) $"),
    Move("uint8", "uint16", "$ > 255 ? 255 : $", "$"),
    Move("int32", "float64", "(int) $"),
    Move("int32", "float64", "(int) ($ + 0.5)"),
    Move("int32", "float64", "round($ * 100)", factor=100),
    Move("int32", "float64", "(int) ($ * 10 + 0.5) + 400", factor=10, offset=400),
    Move("int32", "int32", "$ + 1900", offset=1900),
    Move("int64", "int64", "$ / 1000", "$ * 1000", factor=Fraction(1, 1000)),
    Move("float64", "float64", "$ / 100.0", factor=Fraction(1, 100)),
    Move("float64", "float64", "$ * 100", factor=100),
    Move("float64", "float64", "$ * 1.8 + 32", factor=Fraction(9, 5), offset=32),
    Move("int32", "decimal(14,2)", "(long) $", factor=100),
    Move("int64", "decimal(14,2)", "(long) $", factor=100),
    Move("decimal(10,2)", "decimal(12,4)", "round($ / 100.0)"),
    Move("decimal(10,2)", "decimal(12,4)", "$ / 100"),
    Move("decimal(12,4)", "decimal(16,6)", "round($ / 100.0)"),
    Move("states", "more states", "$ == HOLD ? IDLE : $"),
]
PROGRAMS = [
    *(
        Move(old, new, statement="@ = $;")
        for pair in (("int16", "int32"), ("int32", "int64"), ("uint8", "uint16"), ("float32", "float64"))
        for old, new in (pair, pair[::-1])
    ),
    Move("int16", "int32", statement="@ = (short) $;"),
    Move("int16", "int32", upgrade="$", statement="{ int own = $; @ = own; }"),
    Move("int32", "int32", upgrade="$ - 1900", offset=1900, statement="@ = $ + 1900;"),
    Move("int32", "int32", None, "$ / 1000", 1000, statement="{ @ = $; @ *= 1000; }"),
    Move("int32", "float64", None, "$ / 100.0", 100, statement="{ double own = $ * 100; @ = round(own); }"),
    Move("int64", "int64", None, "$ * 1000", Fraction(1, 1000), statement="@ = $ / 1000;"),
    Move("uint8", "uint16", upgrade="$", statement="@ = $ > 255 ? 255 : $;"),
    Move("float64", "float64", factor=Fraction(9, 5), offset=32, statement="@ = $ * 1.8 + 32;"),
    Move("float64", "float64", None, "$ / 100", 100, statement="if (new.id >= 0) @ = $ * 100; else @ = 0;"),
]
_FIRST_SORTS = [move.old for move in MOVES] + ["string", "decimal(38,6)"]


@dataclass(frozen=True)
class Member:
    """A holder or a field in one version.

    Attributes:
        containers: the list or map around its value, if any.
        nullable: whether it can be null, and then whether the elements of that container can.
        sort: a key of `SORTS`; None for a holder.
        factor, offset: they turn an amount of this field into one of the first version.
        move: what the step to this version did to the field, other than renaming it.
    """

    name: str
    containers: tuple
    nullable: tuple
    sort: str | None = None
    factor: Fraction = Fraction(1)
    offset: Fraction = Fraction(0)
    move: Move | None = None

    def to_arrow(self, type_):
        field = nest_field(pa.field(self.name, type_, self.nullable[-1]), self.containers)
        return field.with_nullable(self.nullable[0])


@dataclass(frozen=True)
class Version:
    """
    Attributes:
        holders: from the outermost to the one that has the fields.
        storage: how nulls are stored.
    """

    holders: tuple
    fields: tuple
    storage: str

    def list_members(self, number):
        """Return the members that lead from the record to the field with that number."""
        return (*self.holders, self.fields[number])

    def to_record(self):
        fields = []
        for field in self.fields:
            sort = SORTS[field.sort]
            fields.append(field.to_arrow(sort.arrow).with_metadata({"units": sort.units} if sort.units else {}))
        for holder in reversed(self.holders):
            fields = [holder.to_arrow(pa.struct(fields))]
        record = arrow_to_record(pa.schema([pa.field("id", pa.int32(), False), *fields]), "record", self.storage)
        for field in self.fields:
            if not is_arrow(sort := SORTS[field.sort]):
                structs = (
                    Struct(struct.name, tuple(retype_field(other, sort, [field.name]) for other in struct.fields))
                    for struct in record.structs
                )
                record = Record(tuple(structs))
        return record


class Chain:
    """The versions that a seed draws, and the rows of each.

    The `id` of a row is 100 times the index of its version, plus its own index. The first row of a version has no
    nulls, and the odd rows have mild values.
    """

    def __init__(self, seed):
        self._random = random.Random(seed)
        self._has_programs = seed % 3 == 1
        self.versions = [self._draw_first()]
        length = self._random.randint(3, 6)
        while len(self.versions) < length:
            last = self.versions[-1]
            version = self._draw_next(last)
            if declare_step(last, version)["changes"] or any(field.move for field in version.fields):
                self.versions.append(version)
        self.rows = [
            [{"id": 100 * index + row, **self._draw_members(version, 0, row)} for row in range(ROWS)]
            for index, version in enumerate(self.versions)
        ]

    def evolve(self):
        """Return the format of each version."""
        formats = [pbio.Format.of(self.versions[0].to_record())]
        for old, new in zip(self.versions, self.versions[1:], strict=False):
            formats.append(pbio.evolve(formats[-1], new.to_record(), **declare_step(old, new)))
        return formats

    def __str__(self):
        lines = []
        for index, version in enumerate(self.versions):
            if index:
                lines.append(f"  by {declare_step(self.versions[index - 1], version)}")
            members = (
                " ".join((member.name, *member.containers, member.sort or "structure", f"nullable={member.nullable}"))
                for member in (*version.holders, *version.fields)
            )
            lines.append(f"record@{index + 1}, nulls={version.storage}: {'; '.join(members)}")
        return "\n".join(lines)

    def _draw_first(self):
        choose = self._random.choice
        holders = [
            self._draw_member(name, () if self._has_programs else choose([(), ("list",), ("map",)]))
            for name in ("outer", "inner")[: choose((0, 0, 1, 1, 1, 2))]
        ]
        if self._has_programs:  # A program cannot assign to what the pointer of a nullable structure leads to.
            holders = [replace(holder, nullable=(False,)) for holder in holders]
        is_deep = sum(len(holder.containers) for holder in holders) > 1  # A third loop takes many seconds to plan.
        fields = []
        for name in "abc"[: choose((1, 1, 2, 2, 3))]:
            sort = choose(PROGRAMS).old if self._has_programs and name == "a" else choose(_FIRST_SORTS)
            if not is_arrow(SORTS[sort]):  # Names cannot lie behind pointers.
                fields.append(Member(name, (), (False,), sort))
            else:
                containers = choose([(), (), (), (), ("list",), ("map",)])
                fields.append(self._draw_member(name, () if is_deep else containers, sort))
        return Version(tuple(holders), tuple(fields), "mask" if self._has_programs else choose(("mask", "pointer")))

    def _draw_member(self, name, containers, sort=None):
        return Member(name, containers, tuple(self._random.random() < 0.6 for _ in range(len(containers) + 1)), sort)

    def _draw_next(self, last):
        holders = tuple(self._rename(holder, chance=0.2) for holder in last.holders)
        fields = tuple(self._rename(self._move(field), chance=0.35) for field in last.fields)
        may_switch = self._random.random() < 0.2 and not self._has_programs
        storage = self._random.choice(("mask", "pointer")) if may_switch else last.storage
        return Version(holders, fields, storage)

    def _rename(self, member, chance):
        if self._random.random() >= chance:
            return member
        return replace(member, name=f"{member.name.rstrip('0123456789')}{len(self.versions) + 1}")

    def _move(self, field):
        moves = [move for move in MOVES if move.old == field.sort]
        if self._has_programs and "map" not in field.containers and self._random.random() < 0.7:
            moves = [move for move in PROGRAMS if move.old == field.sort] or moves
        if "list" in field.containers:  # There E-code converts no wide decimals, as the law of places says.
            moves = [move for move in moves if "decimal(38,6)" not in (move.old, move.new)]
        if "map" in field.containers:  # `evolve` refuses to take a timestamp for a number with the unit of the map.
            moves = [move for move in moves if move.new != "timestamp"]
        if not moves or self._random.random() < 0.4:
            return replace(field, move=None)
        (move,) = self._random.choices(moves, [1 if move.loses_digits() else 4 for move in moves])
        factor, offset = field.factor * move.factor, field.offset + field.factor * move.offset
        return replace(field, sort=move.new, factor=factor, offset=offset, move=move)

    def _draw_members(self, version, depth, row):
        members = version.holders[depth : depth + 1] or version.fields
        return {member.name: self._draw_value(version, depth, row, member) for member in members}

    def _draw_value(self, version, depth, row, member, level=0):
        """Draw a member's value, or at level 1 an element of it."""
        if row and member.nullable[level] and self._random.random() < 0.25:
            return None
        if level < len(member.containers):
            count = self._random.choice((0, 1, 2, 2)) if row else 1
            elements = [self._draw_value(version, depth, row, member, level + 1) for _ in range(count)]
            return elements if member.containers == ("list",) else dict(zip("kl", elements, strict=False))
        if member.sort is None:
            return self._draw_members(version, depth + 1, row)
        values = SORTS[member.sort].values
        return self._random.choice(values[:2] if row % 2 else values) if row else values[0]


def declare_step(old, new):
    """Return the arguments of `evolve` for the step between two versions."""
    changes, upgrade, statements = {}, {}, []
    old_prefix = new_prefix = ""
    for before, after in zip((*old.holders, *old.fields), (*new.holders, *new.fields), strict=True):
        move = after.move or Move("", "")
        if before.name != after.name and not move.statement:
            changes[old_prefix + before.name] = new_prefix + after.name
        old_path = old_prefix + spell_path(before.name, before.containers)
        new_path = new_prefix + spell_path(after.name, after.containers)
        if after.sort is None:
            old_prefix, new_prefix = f"{old_path}.", f"{new_path}."
        if move.expression:
            changes[old_path] = move.expression.replace("$", new_path)
        if move.statement:
            statements.append(spell_statement(move.statement, f"old.{old_path}", f"new.{new_path}", after.containers))
        if move.upgrade:
            upgrade[new_path] = move.upgrade.replace("$", old_path)
    program = {"ecode": f"#include <math.h>\n{{ int i; {' '.join(statements)} }}"} if statements else {}
    return {"changes": changes, **program, **({"upgrade": upgrade} if upgrade else {})}


def spell_statement(statement, old, new, containers):
    if not containers:
        return statement.replace("@", old).replace("$", new)
    each = spell_statement(statement, f"{old}[i]", f"{new}[i]", ())
    return f"{old}_count = {new}_count; for (i = 0; i < {new}_count; i++) {each}"

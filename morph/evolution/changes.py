"""`field_changes`: what changes from one record type to another, and what readers of the old one lose by it.

>>> from ecode.types import FLOAT64, INT32, INT64, Field, Notes, record
>>> old = record("reading", [Field("id", INT32), Field("temp", FLOAT64, Notes(units="C"))])
>>> new = record("reading", [Field("id", INT64), Field("temp_k", FLOAT64, Notes(units="K")), Field("rh", INT32)])
>>> print(*field_changes(old, new), sep="\\n")
id: int32 -> int64; narrowed for old readers, for whom not every value fits
temp: renamed to temp_k, it seems; old readers get no value
temp: unit C -> K; old readers would take the numbers for C
rh: added
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from types import MappingProxyType
from typing import Any

from ecode.semantics.arithmetic import limits
from ecode.types import CHAR, Array, Basic, Field, Kind, Record, Ref, Struct, references
from morph.comparison.convertible import DECIMAL, field_to_look, shape
from morph.errors import check_paths
from morph.evolution.renames import MOST_GUESSED, Renames, renamed_fields
from morph.field_map import can_fill
from morph.type_names import name_type
from morph.units import Path, units_differ, units_match

NO_VALUE = "old readers get no value"
TOO_WIDE = "narrowed for old readers, for whom not every value fits"
NO_RENAMES: Mapping[Any, str | None] = MappingProxyType({})
_DIGITS = {4: 24, 8: 53}


class ChangeKind(StrEnum):
    ADDED = "added"
    REMOVED = "removed"
    RENAMED = "renamed"
    RETYPED = "retyped"
    UNIT = "other unit"
    UNWRITTEN = "unwritten"
    """A transform does not fill the field."""
    RESCALED = "rescaled"
    SHIFTED = "shifted"
    COMPUTED = "computed"


OF_MEANING = (ChangeKind.RESCALED, ChangeKind.SHIFTED, ChangeKind.COMPUTED)
"""The changes of values, which only a transform shows."""


@dataclass(frozen=True, slots=True)
class FieldChange:
    """One change of a field; a field may have several.

    Attributes:
        path: in the old type; of an added field, in the new one.
        old, new: the field in each type, if it is there.
        loss: what readers of the old type lose; empty if nothing.
        formula: how a transform fills the old field from the new ones, such as `load = busy / 100`.
        moved_to: the new path of a renamed field, if it does not follow from that of its structure.
    """

    kind: ChangeKind
    path: Path
    old: Field | None
    new: Field | None
    loss: str = ""
    formula: str = ""
    moved_to: Path = ()

    def __str__(self) -> str:
        old, new, what = self.old, self.new, str(self.kind)
        if self.formula:
            what += f", {self.formula}"
        elif old is not None and new is not None:
            what = {
                ChangeKind.RENAMED: f"renamed to {new.name}, it seems",
                ChangeKind.RETYPED: f"{type_text(old)} -> {type_text(new)}",
                ChangeKind.UNIT: f"unit {old.notes.units or 'none'} -> {new.notes.units or 'none'}",
            }.get(self.kind, what)
        return f"{'.'.join(self.path)}: {what}{'; ' * bool(self.loss)}{self.loss}"


def field_changes(old: Record, new: Record, renames: Renames = NO_RENAMES) -> tuple[FieldChange, ...]:
    """The changes, in the order of the old fields and then of the added ones.

    The order of fields, their layout and hidden fields do not count. A rename is a guess, unless `renames` has the
    field. Raises MORPH_TOO_COMPLEX.
    """
    changes: list[FieldChange] = []
    waiting: list[tuple[Struct, Struct, Path, frozenset[tuple[str, str]]]] = [
        (old.structs[0], new.structs[0], (), frozenset({(old.name, new.name)}))
    ]
    paired: dict[object, dict[str, Field]] = {}
    paths = guessed = 0
    for before, after, above, around in waiting:  # grows while it is walked
        check_paths(paths := paths + max(len(before.fields), len(after.fields)))
        known = {f.name: renames[*above, f.name] for f in before.fields if (*above, f.name) in renames}
        if (key := (before.name, after.name, *known.items())) not in paired:
            guessed += len({f.name for f in before.fields} - {f.name for f in after.fields})
            paired[key] = partners_of(before, after, known, is_guessed=guessed <= MOST_GUESSED)
        partners = paired[key]
        for field in (field for field in before.fields if not field.notes.hidden):
            path, partner = (*above, field.name), partners.get(field.name)
            if partner is None:
                loss = NO_VALUE if field.notes.default is None else ""
                changes.append(FieldChange(ChangeKind.REMOVED, path, field, None, loss))
                continue
            if partner.name != field.name:
                changes.append(FieldChange(ChangeKind.RENAMED, path, field, partner, NO_VALUE))
            changes += value_changes(path, field, partner)
            for pair in set(zip(references(field.type), references(partner.type), strict=False)) - around:
                waiting.append((old.struct(pair[0]), new.struct(pair[1]), path, around | {pair}))
        taken = {partner.name for partner in partners.values()}
        added = (field for field in after.fields if not field.notes.hidden and field.name not in taken)
        changes += (FieldChange(ChangeKind.ADDED, (*above, field.name), None, field) for field in added)
    return tuple(changes)


def partners_of(
    old: Struct, new: Struct, known: Mapping[str, str | None] = NO_RENAMES, *, is_guessed: bool = True
) -> dict[str, Field]:
    """By the name of an old field, the new field of that name, or the one that it is or seems to be renamed to.

    Args:
        known: the new names of some old fields; None for a field that has none.
        is_guessed: whether similar names and equal units are sought, which takes long for many fields.
    """
    by_name, old_names = {field.name: field for field in new.fields}, {field.name for field in old.fields}
    free = {name: field for name, field in by_name.items() if name not in old_names}
    missing = {field.name: field for field in old.fields if field.name not in by_name}
    renamed: dict[str, str] = {}

    def pair(name: str, later: str | None) -> None:
        if name in missing and later in free and later is not None:
            renamed[missing.pop(name).name] = free.pop(later).name

    is_guessed = is_guessed and len(missing) <= MOST_GUESSED
    for name, later in known.items():
        pair(name, later)
        missing.pop(name, None)
    for name, later in renamed_fields(new, old, is_alike, is_guessed=is_guessed).items() if missing else ():
        pair(name, later)
    for before in [field for field in missing.values() if field.notes.units and is_guessed]:
        same = [name for name, after in free.items() if units_match(after.notes.units, before.notes.units)]
        if len(same := [name for name in same if is_alike(before, free[name])]) == 1:
            pair(before.name, same[0])  # the only one with that unit
    return {f.name: by_name[name] for f in old.fields if (name := renamed.get(f.name, f.name)) in by_name}


def is_alike(one: Field, other: Field) -> bool:
    """A rename often comes with another unit or width."""
    one, other = _without_unit(one), _without_unit(other)
    return can_fill(one, other) or can_fill(other, one)


def _without_unit(field: Field) -> Field:
    return replace(field, notes=replace(field.notes, units=None))


def value_changes(path: Path, old: Field, new: Field) -> Iterator[FieldChange]:
    """How the type and the unit of one field change; not the fields inside it."""
    loss = _type_loss(_without_unit(old), _without_unit(new))
    if loss or type_text(old) != type_text(new):
        yield FieldChange(ChangeKind.RETYPED, path, old, new, loss)
    if old.notes.units != new.notes.units:
        loss = f"old readers would take the numbers for {old.notes.units}"
        yield FieldChange(
            ChangeKind.UNIT, path, old, new, loss if units_differ(old.notes.units, new.notes.units) else ""
        )


def type_text(field: Field) -> str:
    """Without the names of counts and structures, which mean nothing to readers."""
    looks, notes = shape(field.type), field.notes
    core = Ref("structure") if isinstance(looks.core, str) else looks.core
    dims = tuple(dim or "any_count" for dim in looks.dims)
    text = "*" * str(field.type).startswith("*") + name_type(Array(core, dims) if dims else core, notes, "any")
    text += f" : {notes.bits}" if notes.bits else ""
    symbols = ", ".join(f"{name}={number}" for name, number in notes.symbols or notes.constants)
    return f"{text} ({symbols})" if symbols and not notes.logical else text


def _type_loss(old: Field, new: Field) -> str:
    if not can_fill(new, old):
        is_longer = can_fill(old, new) and shape(old.type).dims != shape(new.type).dims
        return TOO_WIDE if is_longer else "old readers cannot convert the values"
    if isinstance(shape(old.type).core, str):
        return ""
    if old.notes.symbols and new.notes.symbols:  # which are read by their names
        kept = {name for name, number in new.notes.symbols if number.bit_length() <= (new.notes.bits or 64)}
        gone = [name for name, _ in old.notes.symbols if name not in kept]
        added = [name for name, _ in new.notes.symbols if name in kept and name not in dict(old.notes.symbols)]
        if added and old.notes.default is None:
            return f"old readers lack {', '.join(added)}, and have no default, so such a record stops them"
        return f"narrowed: old readers no longer get {', '.join(gone)}" if gone else ""
    if old.notes.symbols:
        return "old readers lose the names of the values"
    if old.notes.constants and (numbers := dict(new.notes.constants or new.notes.symbols)):
        if moved := [name for name, number in old.notes.constants if numbers.get(name, number) != number]:
            return f"old readers would misread the numbers of {', '.join(moved)}"
        if gone := [name for name, _ in old.notes.constants if name not in numbers]:
            return f"narrowed: old readers no longer get {', '.join(gone)}"
    if not _holds(replace(old, notes=replace(old.notes, bits=None)), new):  # readers get the type of a bit field
        return TOO_WIDE
    return "" if _holds(new, old) else "narrowed: old readers lose range or precision"


def _holds(one: Field, other: Field) -> bool:
    """Whether a basic field has all values of another."""
    mine, theirs = field_to_look(one).shape, field_to_look(other).shape
    assert isinstance(mine.core, Basic)
    assert isinstance(theirs.core, Basic)
    if Kind.STRING in (mine.core.kind, theirs.core.kind) or (mine.core == CHAR == theirs.core and mine.dims):
        return can_fill(other, one) or mine.core.kind is Kind.STRING
    if theirs.core.kind is Kind.FLOAT:
        return mine.core.kind is Kind.FLOAT and mine.core.size >= theirs.core.size
    least, most, scale = _range(other, theirs.core)
    if mine.core.kind is Kind.FLOAT:
        return not scale and max(-least, most) <= 1 << _DIGITS.get(mine.core.size, 64)
    own_least, own_most, own_scale = _range(one, mine.core)
    return own_least <= least and most <= own_most and scale <= own_scale


def _range(field: Field, core: Basic) -> tuple[int, int, int]:
    """The least and the greatest whole number of a field that is exact, and its digits after the point."""
    logical = field.notes.logical or ""
    if logical.startswith(DECIMAL):
        digits = [int(part) for part in logical.removeprefix(DECIMAL).rstrip(")").split(",") if part.isdecimal()]
        if len(digits) == 2 and digits[0] <= 38 >= digits[1]:
            most = math.floor(10 ** (digits[0] - digits[1])) - 1
            return -most, most, digits[1]
    if core.kind is Kind.BOOLEAN:
        return 0, 1, 0
    if bits := field.notes.bits:
        least = -(1 << bits - 1) if core.kind is Kind.INTEGER else 0
        return least, least + (1 << bits) - 1, 0
    return *limits(core), 0

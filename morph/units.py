"""The units of a record type's fields, and whether they are those that a reader wants.

>>> from ecode.types import FLOAT64, Field, Notes, record
>>> kilo, plain = (record("r", [Field("p", FLOAT64, Notes(units=unit))]) for unit in ("kPa", "Pa"))
>>> print(Units().stated_by(kilo).conflict(plain))
the unit of p is Pa, and kPa is wanted
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TypeAlias

from ecode.types import Field, Record, Struct, references
from morph.errors import check_paths
from morph.spellings import are_synonyms

Path: TypeAlias = tuple[str, ...]
"""The names that lead to a column; the elements of arrays add none."""


def same_unit(a: str, b: str) -> bool:
    """Whether two texts spell one unit, as `m/s` and `m s-1` do."""
    return a == b or are_synonyms(a, b)


def units_differ(a: str | None, b: str | None) -> bool:
    """Whether two fields both state a unit, and not the same one."""
    return bool(a and b and not same_unit(a, b))


def units_match(a: str | None, b: str | None) -> bool:
    """Whether two fields state the same unit, or both state none."""
    return same_unit(a, b) if a and b else not (a or b)


@dataclass(frozen=True, slots=True)
class UnitConflict:
    """A field has another unit than is wanted of it."""

    path: Path
    found: str
    wanted: str

    def __str__(self) -> str:
        return f"the unit of {'.'.join(self.path)} is {self.found}, and {self.wanted} is wanted"


@dataclass(frozen=True, slots=True)
class Units:
    """The unit of each of a reader's columns that has one. A field without a unit fits any.

    Attributes:
        wanted: (path, unit).
        aliases: (path with dots, name): the field that fills a column where none has the column's own name.
        is_complete: whether no other field is read, so that the units of the others do not matter.
    """

    wanted: tuple[tuple[Path, str], ...] = ()
    aliases: tuple[tuple[str, str], ...] = ()
    is_complete: bool = False

    def conflict(self, record: Record) -> UnitConflict | None:
        """The first field of a record type that would fill a column of another unit."""
        for path, wanted in self.wanted:
            if (found := self._unit_at(record, path)) and not same_unit(found, wanted):
                return UnitConflict(path, found, wanted)
        return None

    def stated_by(self, record: Record) -> Units:
        """These units, and those of a wanted record type for columns that have none."""
        return self if self.is_complete else self.adopting(record, record_to_paths(record))

    def adopting(self, record: Record, paths: Iterable[Path]) -> Units:
        """These units, and for some columns that have none, those of the fields that fill them."""
        if not has_units(record):
            return self
        return self.adding((path, unit) for path in paths if (unit := self._unit_at(record, path)))

    def adding(self, others: Iterable[tuple[Path, str]]) -> Units:
        """These units, and others for columns that have none."""
        return replace(self, wanted=tuple(sorted({**dict(others), **dict(self.wanted)}.items())))

    def _unit_at(self, record: Record, path: Path) -> str | None:
        struct: Struct | None = record.structs[0]
        unit = None
        for depth, name in enumerate(path, 1):
            if struct is None:
                return None
            near = struct.like(name)
            if len(near) != 1 and (alias := dict(self.aliases).get(".".join(path[:depth]))):
                near = struct.like(alias)
            if len(near) != 1:
                return None
            unit, struct = _inside(record, near[0])
        return unit


NO_UNITS = Units()


def has_units(record: Record) -> bool:
    """Whether any field of a record type states a unit."""
    return any(field.notes.units for struct in record.structs for field in struct.fields)


@lru_cache(maxsize=1 << 10)
def with_inner_units(record: Record) -> Record:
    """The record type in which the values of a map or of a list of lists state the unit that their container states."""
    fields = [field for struct in record.structs for field in struct.fields]
    containers = [field for field in fields if field.notes.units and field.notes.logical in ("map", "item")]
    if not containers:
        return record
    uses = Counter(name for field in fields for name in references(field.type))
    units = {name: field.notes.units for field in containers for name in references(field.type) if uses[name] == 1}

    def inherit(struct: Struct) -> Struct:
        value = next((field for field in reversed(struct.fields) if not field.notes.hidden), None)
        if value is None or value.notes.units or struct.name not in units:
            return struct
        noted = replace(value, notes=replace(value.notes, units=units[struct.name]))
        return Struct(struct.name, tuple(noted if field is value else field for field in struct.fields))

    inner = Record(tuple(map(inherit, record.structs)))
    return record if inner == record else with_inner_units(inner)


def record_to_paths(record: Record) -> Iterator[Path]:
    """The paths of all fields; a structure that contains itself is entered once. Raises MORPH_TOO_COMPLEX."""
    waiting: list[tuple[Struct, Path, tuple[str, ...]]] = [(record.structs[0], (), (record.name,))]
    count = 0
    for struct, path, around in waiting:  # grows while it is walked
        check_paths(count := count + len(struct.fields))
        for field in struct.fields:
            yield (*path, field.name)
            _, inner = _inside(record, field)
            if inner is not None and inner.name not in around:
                waiting.append((inner, (*path, field.name), (*around, inner.name)))


@lru_cache(maxsize=1 << 12)
def record_to_fields(record: Record) -> Mapping[Path, Field]:
    """The visible fields by their exact paths, structures before their parts. Raises MORPH_TOO_COMPLEX."""
    fields: dict[Path, Field] = {}
    waiting: list[tuple[Path, tuple[str, ...]]] = [((), (record.name,))]
    for above, around in waiting:  # grows while it is walked
        for field in record.struct(around[-1]).fields:
            if not field.notes.hidden:
                fields[path := (*above, field.name)] = field
                waiting += [(path, (*around, name)) for name in references(field.type) if name not in around]
        check_paths(len(fields))
    return fields


@lru_cache(maxsize=1 << 12)
def record_to_leaves(record: Record) -> Mapping[Path, Field]:
    """The visible fields that hold values, not parts; a structure that contains itself counts as a value."""
    fields = record_to_fields(record)
    parents = {path[:-1] for path in fields}
    return {path: field for path, field in fields.items() if path not in parents}


def count_paths(record: Record) -> int:
    """About how many paths `record_to_paths` has, in time that does not grow with them."""
    structs, counts = {struct.name: struct for struct in record.structs}, dict[str, int]()

    def count(name: str) -> int:
        if name not in counts:
            counts[name] = 0  # for a structure that contains itself
            inner = [other for field in structs[name].fields for other in references(field.type)]
            counts[name] = len(structs[name].fields) + sum(map(count, inner))
        return counts[name]

    return count(record.name)


def overlaps(path: Path, others: Iterable[Path]) -> bool:
    """Whether a field is one of some others, a part of one, or the structure around one."""
    return any(path[: len(other)] == other[: len(path)] for other in others)


def field_at(record: Record, path: Path) -> Field | None:
    """The field of exactly that path."""
    field, inner = None, record.name
    for name in path:
        if not inner or (field := record.struct(inner).find(name)) is None:
            return None
        inner = next(references(field.type), "")
    return field


def struct_at(record: Record, path: Path) -> Struct:
    """The structure of a field that has one; the outermost for the empty path."""
    holder = field_at(record, path)
    return record.structs[0] if holder is None else record.struct(next(references(holder.type)))


def unwrap_items(record: Record, field: Field) -> Field:
    """Return the innermost field of a list of lists, and any other field itself. It has the unit of the outermost."""
    for _ in record.structs if field.notes.logical == "item" else ():
        visible = [
            part for name in references(field.type) for part in record.struct(name).fields if not part.notes.hidden
        ]
        if field.notes.logical != "item" or len(visible) != 1:
            break
        (item,) = visible
        field = replace(item, notes=replace(item.notes, units=field.notes.units or item.notes.units))
    return field


def path_to_column(record: Record, path: Path) -> Path:
    """Return the path of a field's column, to which the `item` of a list of lists adds no name."""
    fields = record_to_fields(record)
    return tuple(name for depth, name in enumerate(path) if not depth or fields[path[:depth]].notes.logical != "item")


def _inside(record: Record, field: Field) -> tuple[str | None, Struct | None]:
    """The unit and the structure of a field's values."""
    field = unwrap_items(record, field)
    return field.notes.units, next(map(record.struct, references(field.type)), None)

"""Gives the type of a reader room for the nulls inside lists and maps that the records of a read may bring.

Columns and the fields of structures can always be null. Elements and the values of maps can be so only if their type
says it. A version does not say it, since one writer stores it with nulls and another without.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import NamedTuple

from ecode.in_a_row import EACH
from ecode.types import FLOAT32, FLOAT64, STRING, Field, Record
from morph.analysis.slots import record_to_slots, slot_to_path
from morph.comparison.convertible import DECIMAL, shape
from morph.planning.columns import field_to_kind, fold, record_to_folded
from morph.twins import has_null_elements, is_nullable, list_values_in_containers, with_null_elements, with_null_values
from morph.units import Path, field_at, record_to_fields, record_to_leaves


class InnerNulls(NamedTuple):
    """The places inside lists and maps where a type allows nulls.

    Attributes:
        elements: the arrays whose numbers may be null.
        values: the values of maps, and the inner lists of lists, that may be null.
    """

    elements: tuple[Path, ...] = ()
    values: tuple[Path, ...] = ()


def find_inner_nulls(record: Record) -> InnerNulls:
    """Find where a type allows nulls inside its lists and maps, apart from strings and structures."""
    elements = (path for path, field in record_to_fields(record).items() if has_null_elements(field))
    values = (path for path, field in list_values_in_containers(record).items() if is_nullable(field))
    return InnerNulls(tuple(elements), tuple(values))


def with_inner_nulls(record: Record, nulls: InnerNulls) -> Record:
    """Allow nulls in some places inside the lists and maps of a type."""
    return with_null_elements(with_null_values(record, nulls.values), nulls.elements)


def with_brought_nulls(wanted: Record, allowed: InnerNulls, stored: Collection[Record]) -> Record:
    """Allow those of some nulls that records of the stored types can bring. The other columns keep their types."""
    if not any(allowed):
        return wanted

    def select(paths: Collection[Path], has_nulls: Callable[[Field], bool]) -> tuple[Path, ...]:
        return tuple(path for path in paths if any(_brings_null(record, wanted, path, has_nulls) for record in stored))

    brought = InnerNulls(select(allowed.elements, has_null_elements), select(allowed.values, is_nullable))
    return with_inner_nulls(wanted, brought)


def _brings_null(stored: Record, wanted: Record, path: Path, has_nulls: Callable[[Field], bool]) -> bool:
    """Return True if the stored field of a column may have a null. Any string may be null."""
    if field := record_to_folded(stored).get(fold(path)):
        return has_nulls(field) or shape(field.type).core == STRING
    # A step may fill the column from any field that the reader lacks.
    nullable = (slot for slot, may_be_null in record_to_slots(stored).items() if may_be_null and EACH in slot)
    return any(fold(slot_to_path(slot)) not in record_to_folded(wanted) for slot in nullable)


def with_stored_nulls(version: Record, stored: Collection[Record]) -> Record:
    """Allow null elements, and null values in maps, if any stored type has such."""
    if any(has_null_elements(field) for record in stored for struct in record.structs for field in struct.fields):
        version = with_null_elements(version)
    values = list_values_in_containers(version)
    if values and any(is_nullable(field) for record in stored for field in list_values_in_containers(record).values()):
        version = with_null_values(version, values)
    # Any string may be null, and so may the number that a step makes of it.
    nested = [path for path in _list_nested(version) if field_to_kind(record_to_leaves(version)[path]).values != "text"]
    return _allow_nulls(version, [path for path in nested if any(_is_string(record, path) for record in stored)])


def with_null_decimals(wanted: Record, stored: Collection[Record]) -> Record:
    """Allow these nulls if floats may become decimals in a list or a map, since NaN then becomes null."""
    if not any((field.notes.logical or "").startswith(DECIMAL) for struct in wanted.structs for field in struct.fields):
        return wanted
    leaves = record_to_leaves(wanted)
    decimals = [path for path, field in leaves.items() if (field.notes.logical or "").startswith(DECIMAL)]
    own_floats = _list_floats(wanted)
    for record in stored:
        floats = _list_floats(record) - own_floats
        converted = [path for path in decimals if floats and (path in floats or path not in record_to_leaves(record))]
        wanted = _allow_nulls(wanted, converted)
    return wanted


def _allow_nulls(record: Record, paths: Collection[Path]) -> Record:
    has_elements = any(shape(record_to_leaves(record)[path].type).dims for path in paths)
    record = with_null_values(record, sorted(list_values_in_containers(record).keys() & paths))
    return with_null_elements(record) if has_elements else record


def _list_nested(record: Record) -> list[Path]:
    """List the values that are elements, or parts of other fields."""
    return [path for path, field in record_to_leaves(record).items() if len(path) > 1 or shape(field.type).dims]


def _list_floats(record: Record) -> set[Path]:
    leaves = record_to_leaves(record)
    return {path for path in _list_nested(record) if shape(leaves[path].type).core in (FLOAT32, FLOAT64)}


def _is_string(record: Record, path: Path) -> bool:
    field = field_at(record, path)
    return field is not None and shape(field.type).core == STRING

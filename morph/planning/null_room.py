"""Gives the type of a reader room for the nulls inside lists and maps that the records of a read may bring.

Columns and the fields of structures can always be null. Elements and the values of maps can be so only if their type
says it. A version does not say it, since one writer stores it with nulls and another without.
"""

from __future__ import annotations

from collections.abc import Collection

from ecode.types import FLOAT32, FLOAT64, Record
from morph.comparison.convertible import DECIMAL, shape
from morph.twins import has_null_elements, is_nullable, list_values_in_containers, with_null_elements, with_null_values
from morph.units import Path, record_to_leaves


def with_stored_nulls(version: Record, stored: Collection[Record]) -> Record:
    """Allow null elements, and null values in maps, if any stored type has such."""
    if any(has_null_elements(field) for record in stored for struct in record.structs for field in struct.fields):
        version = with_null_elements(version)
    values = list_values_in_containers(version)
    if values and any(is_nullable(field) for record in stored for field in list_values_in_containers(record).values()):
        version = with_null_values(version, values)
    return version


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
        wanted = with_null_values(wanted, sorted(list_values_in_containers(wanted).keys() & converted))
        if any(shape(leaves[path].type).dims for path in converted):
            wanted = with_null_elements(wanted)
    return wanted


def _list_floats(record: Record) -> set[Path]:
    """List the floats that are nested, or elements."""
    shapes = {path: shape(field.type) for path, field in record_to_leaves(record).items()}
    return {path for path, own in shapes.items() if own.core in (FLOAT32, FLOAT64) and (own.dims or len(path) > 1)}

"""Twins: record types that differ only in how they store nulls, by masks, by pointers or not at all.

A writer that meets a null continues with a twin of its type, so twins are one version and share their transforms.

>>> from ecode.types import FLOAT64, record
>>> plain, pointers = (record("r", [Field("x", type_)]) for type_ in (FLOAT64, Pointer(FLOAT64)))
>>> without_nulls(pointers) == plain
True
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import lru_cache

from ecode.types import (
    CHAR,
    NULL_BITS,
    STRING,
    UINT8,
    Array,
    Basic,
    Field,
    Notes,
    Pointer,
    Record,
    Ref,
    Struct,
    Type,
    references,
)
from morph.analysis.slots import list_fields
from morph.comparison.convertible import DECIMAL, field_to_look, shape
from morph.in_place import in_place
from morph.units import Path, field_at, record_to_fields, struct_at


@lru_cache(maxsize=1 << 10)
def to_nullable_twin(record: Record) -> Record:
    """The twin with a bit or a mark for each null that any twin may have. A program can fill all of it, since only
    structures that contain themselves stay behind pointers. Stored programs depend on it
    (docs/internals/spec/ffs.md)."""
    inner = {name for s in record.structs for f in s.fields for name in references(f.type)}
    recursive = {
        name for name in inner for s in record.subrecord(name).structs for f in s.fields if name in references(f.type)
    }
    entries = {
        name for s in record.structs for f in s.fields if f.notes.logical == "map" for name in references(f.type)
    }

    def mask(struct: Struct) -> Struct:
        fields, bits = list[Field](), 0
        for field in (field for field in struct.fields if field.name not in struct.null_marks):
            type_, notes = _without_pointers(field.type, inner - recursive), replace(field.notes, null_items=None)
            is_key = struct.name in entries and field.name == "key"
            if not (
                notes.hidden or is_key or field.name in struct.controls or type_ == STRING or isinstance(type_, Pointer)
            ):
                notes, bits = replace(notes, null_bit=bits), bits + 1
            else:
                notes = replace(notes, null_bit=None)
            if isinstance(type_, Array) and may_mark(type_, notes):
                notes = replace(notes, null_items=(marks := field.notes.null_items or f"nulls of {field.name}"))
                fields.append(Field(marks, Array(UINT8, type_.dims[:1]), Notes(hidden=True)))
            fields.append(Field(field.name, type_, notes))
        flags = Field("null bits", Array(UINT8, (-(-bits // 8),)), Notes(logical=NULL_BITS, hidden=True))
        return Struct(struct.name, (*fields, *[flags] * bool(bits)))

    return Record(tuple(map(mask, record.structs)))


@lru_cache(maxsize=1 << 12)
def without_nulls(record: Record) -> Record:
    """What a record type shares with its twins: no masks, and no pointers to numbers or arrays."""

    def strip(struct: Struct) -> Struct:
        marks = struct.null_marks
        fields = (
            Field(field.name, _without_pointers(field.type), replace(field.notes, null_bit=None, null_items=None))
            for field in struct.fields
            if field.name not in marks
        )
        return Struct(struct.name, tuple(fields))

    return Record(tuple(map(strip, record.structs)))


def _without_pointers(type_: Type, structs: Collection[str] = ()) -> Type:
    """Without those to numbers, to arrays, and to some structures."""
    match type_:
        case Array(element, dims):
            inner = _without_pointers(element, structs)
            return Array(inner.element, (*dims, *inner.dims)) if isinstance(inner, Array) else Array(inner, dims)
        case Pointer(target):
            inner = _without_pointers(target, structs)
            return (
                inner
                if isinstance(inner, Basic | Array) or (isinstance(inner, Ref) and inner.name in structs)
                else Pointer(inner)
            )
    return type_


def count_nullable(record: Record) -> int:
    """How many fields and kinds of elements can be null in a record type, but not in all of its twins."""
    fields = (field for struct in record.structs for field in struct.fields)
    return sum(has_null_elements(field) + is_nullable(field) for field in fields)


def is_nullable(field: Field) -> bool:
    """Whether a number or an array may be null as a whole."""
    return field.notes.null_bit is not None or _is_pointer_to_value(field.type)


def can_be_null(field: Field) -> bool:
    """Whether a field of any sort may be null as a whole."""
    return field.notes.null_bit is not None or field.type == STRING or isinstance(field.type, Pointer)


def _is_pointer_to_value(type_: Type) -> bool:
    return isinstance(type_, Pointer) and not isinstance(type_.target, Ref)


@lru_cache(maxsize=1 << 10)
def list_inner_array_pointers(record: Record) -> tuple[Path, ...]:
    """List the nested fields that point to arrays. Only a program for the nullable twin can make these null."""
    fields = record_to_fields(record).items()
    return tuple(path for path, field in fields if len(path) > 1 and is_array_pointer(field))


def is_array_pointer(field: Field) -> bool:
    """Return True if a field is an array that a pointer can make null."""
    return isinstance(field.type, Pointer) and bool(shape(field.type).dims)


def has_null_elements(field: Field) -> bool:
    """Whether a field is an array of numbers that may be null."""
    array = field.type.target if isinstance(field.type, Pointer) else field.type
    return field.notes.null_items is not None or (isinstance(array, Array) and _is_pointer_to_value(array.element))


@lru_cache(maxsize=1 << 10)
def list_fixed_arrays(record: Record) -> Mapping[Path, int]:
    """List the arrays of one fixed dimension that are no text, each with its length."""
    lengths = {}
    for path, field in record_to_fields(record).items():
        own = shape(field.type)
        own = field_to_look(field).shape if own.core == CHAR else own  # 16 characters may be one decimal
        if own.core != CHAR and len(own.dims) == 1 and own.dims[0] is not None:
            lengths[path] = own.dims[0]
    return lengths


def with_null_elements(record: Record, paths: Collection[Path] | None = None) -> Record:
    """The twin of a record type in which the numbers of some arrays of one dimension may be null; by default of all."""
    return _with_marks(record, paths, of_structures=False)


def with_marked_elements(record: Record, paths: Collection[Path]) -> Record:
    """`with_null_elements`, also for arrays of structures and for those behind pointers."""
    return _with_marks(with_array_bits(record, paths), paths, of_structures=True) if paths else record


def _with_marks(record: Record, paths: Collection[Path] | None, *, of_structures: bool) -> Record:
    chosen = None if paths is None else {(struct_at(record, path[:-1]).name, path[-1]) for path in paths}

    def mark(struct: Struct) -> Struct:
        fields: list[Field] = []
        for field in struct.fields:
            array, marks = field.type, f"nulls of {field.name}"
            while struct.find(marks) and not has_null_elements(field):
                marks += "'"
            is_chosen = chosen is None or (struct.name, field.name) in chosen
            is_open = is_chosen and not (field.notes.hidden or has_null_elements(field))
            is_open &= of_structures or not any(references(array))
            if is_open and isinstance(array, Array) and may_mark(array, field.notes):
                fields.append(replace(field, notes=replace(field.notes, null_items=marks)))
                fields.append(Field(marks, Array(UINT8, array.dims[:1]), Notes(hidden=True)))
            else:
                fields.append(field)
        return Struct(struct.name, tuple(fields))

    return Record(tuple(map(mark, record.structs)))


@lru_cache(maxsize=1 << 10)
def list_values_in_containers(record: Record) -> Mapping[Path, Field]:
    """The values of maps and the inner lists of lists. Like elements, they may forbid nulls."""
    fields = record_to_fields(record)
    logicals = {path: field.notes.logical for path, field in fields.items()}
    last_parts = {path[:-1]: path for path in fields if logicals.get(path[:-1]) in ("map", "item")}
    return {path: fields[path] for path in last_parts.values()}


def is_in_key(record: Record, path: Path) -> bool:
    """Whether a field is a member of a structure that is the key of a map."""
    fields, values = record_to_fields(record), list_values_in_containers(record)
    parts = (path[:depth] for depth in range(2, len(path)) if path[:depth] in fields)
    return any(fields[part[:-1]].notes.logical == "map" and part not in values for part in parts)


def with_null_values(record: Record, paths: Collection[Path]) -> Record:
    """The twin of a record type in which some fields may be null."""
    for path in paths:
        field = field_at(record, path)
        if field and not can_be_null(field):
            record = with_null_bit(record, path)
    return record


def may_mark(array: Array, notes: Notes) -> bool:
    """Whether it is a list of numbers, wide decimals included, or of structures that are no entries or wrappers."""
    if array.element == CHAR:
        return array.dims[1:] == (16,) and (notes.logical or "").startswith(DECIMAL)
    is_structure = isinstance(array.element, Ref) and notes.logical not in ("map", "item")
    return len(array.dims) == 1 and (is_structure or _is_number(array.element))


def _is_number(type_: Type) -> bool:
    return isinstance(type_, Basic) and type_ not in (CHAR, STRING)


def with_masks(record: Record) -> Record:
    """The twin of a record type with bits in place of fields that point to numbers; elements are simply in place."""
    masked = in_place(record)
    for path, field in list_fields(record):
        own = field_at(masked, path)
        if own and isinstance(field.type, Pointer) and isinstance(own.type, Basic) and own.notes.null_bit is None:
            masked = with_null_bit(masked, path)
    return masked


def with_array_bits(record: Record, paths: Collection[Path]) -> Record:
    """The twin of a record type with bits in place of the pointers to some arrays."""
    for path in paths:
        holder, field = struct_at(record, path[:-1]), record_to_fields(record)[path]
        if isinstance(field.type, Pointer):
            fields = tuple(replace(own, type=field.type.target) if own == field else own for own in holder.fields)
            structs = (replace(holder, fields=fields) if struct == holder else struct for struct in record.structs)
            record = with_null_bit(Record(tuple(structs)), path)
    return record


def with_null_bit(record: Record, path: Path) -> Record:
    """The twin of a record type in which a field that cannot be null has a bit in the mask of its structure."""
    holder = field_at(record, path[:-1])
    struct = record.structs[0] if holder is None else record.struct(next(references(holder.type)))
    bit = 1 + max((field.notes.null_bit for field in struct.fields if field.notes.null_bit is not None), default=-1)
    fields = [
        replace(field, notes=replace(field.notes, null_bit=bit)) if field.name == path[-1] else field
        for field in struct.fields
        if field is not struct.null_bits
    ]
    name = "null bits" if struct.null_bits is None else struct.null_bits.name
    bits = Field(name, Array(UINT8, (bit // 8 + 1,)), Notes(logical=NULL_BITS, hidden=True))
    masked = Struct(struct.name, (*fields, bits))
    return Record(tuple(masked if other.name == struct.name else other for other in record.structs))

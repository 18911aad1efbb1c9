"""Python's own descriptions of records as formats: dataclasses, structured numpy dtypes, ctypes structures.

>>> @dataclasses.dataclass
... class Load:
...     host: str
...     values: list[np.float32]
...     cpus: int | None = None
>>> print(python_to_format(Load).record)
Load {
  host: string
  values_count: int32
  values: float32[values_count]
  cpus: *int64
}

Each is put into the words of `record_json`, which makes and checks the record type.
"""

from __future__ import annotations

import builtins
import collections.abc
import ctypes
import dataclasses
import math
import re
import sys
import typing
from collections.abc import Iterator, Mapping
from dataclasses import replace
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum, Flag
from types import NoneType, UnionType
from typing import Any, NoReturn

import numpy as np

from ecode.types import STRING, Field, Record, Struct, references
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.aliases import expand_aliases
from pbio_spark.formats.body.slots import slot_size
from pbio_spark.formats.body.type_string import BASE_TYPES
from pbio_spark.formats.format import Format
from pbio_spark.formats.json_scalars import to_json_scalar
from pbio_spark.formats.layout import record_to_format, unused_name
from pbio_spark.formats.machine import MACHINES, ByteOrder, Machine
from pbio_spark.formats.record_json import BASICS, json_to_record
from pbio_spark.formats.spark_names import SPARK_NAMES

_Said = dict[str, Any]
"""A field as the JSON of record types has it: its type and notes."""

STRUCTURES = (ctypes.Structure, ctypes.BigEndianStructure, ctypes.LittleEndianStructure)
_CLASSES: dict[type, _Said] = {
    bool: {"type": "boolean"},
    int: {"type": "int64"},
    float: {"type": "float64"},
    str: {"type": "string"},
    bytes: {"type": "char[]", "logical": "binary"},
    bytearray: {"type": "char[]", "logical": "binary"},
    datetime: {"type": "timestamp"},
    date: {"type": "date"},
    timedelta: {"type": "int64", "logical": "interval"},
    Decimal: {"type": "decimal(38,18)"},
    ctypes.c_char: {"type": "char"},
    ctypes.c_char_p: {"type": "string"},
    ctypes.c_wchar: {"type": "string"},
    ctypes.c_wchar_p: {"type": "string"},
}
_MAPS = (dict, collections.abc.Mapping, getattr(builtins, "frozendict", dict))  # the tests on ARM have Python 3.14
_NOTES = ("units", "accuracy", "weight", "comment")
_RESERVED = {*BASE_TYPES, *BASICS, *SPARK_NAMES, "decimal", "binary"}


def is_python_type(type_: object) -> bool:
    """Whether it is a dataclass, a structured numpy dtype or a ctypes structure."""
    if isinstance(type_, np.dtype):
        return type_.names is not None
    return isinstance(type_, type) and (dataclasses.is_dataclass(type_) or issubclass(type_, STRUCTURES))


def python_to_format(type_: Any, machine: str | Machine = "native", name: str = "record") -> Format:
    """The format of a Python type. On the native machine, a dtype or a structure keeps its own offsets and byte order,
    if a format can have its fields as they are.

    Args:
        name: for a dtype, which has none.

    Raises PBIO_UNSUPPORTED_TYPE with the path of the field; what `json_to_record` and `record_to_format` raise.
    """
    described = _Description()
    described.of(type_, name, "$")
    form = record_to_format(json_to_record(described.structs), machine)
    return described.in_place(form) if machine == "native" else form


def with_class_defaults(record: Record, type_: Any) -> Record:
    """The record type of a Python type for a reader. It has all defaults, where a format has only plain ones."""
    described = _Description()
    described.of(type_, record.name, "$")
    if not described.defaults:
        return record
    from pbio_spark.formats.arrow.defaults import with_default  # which imports Arrow

    def complete(struct: Struct, field: Field) -> Field:
        value = described.defaults.get((struct.name, field.name))
        if isinstance(value, Enum):
            is_named = (field.notes.symbols or field.type == STRING) and not isinstance(value.value, str)
            value = value.name if is_named else value.value
        return field if value is None else with_default(field, to_json_scalar(value))

    structs = (
        Struct(struct.name, tuple(complete(struct, field) for field in struct.fields)) for struct in record.structs
    )
    return Record(tuple(structs))


def ctypes_fields(structure: Any) -> Iterator[tuple[Any, ...]]:
    """The entries of `_fields_`, those of base classes first."""
    for base in reversed(structure.__mro__):
        yield from vars(base).get("_fields_", ())


class _Description:
    """The structures that were met, the record first, and the layouts of those that have one."""

    def __init__(self) -> None:
        self.structs: dict[str, dict[str, _Said]] = {}
        self.defaults: dict[tuple[str, str], Any] = {}
        """By structure and field, those that are not among the notes."""
        self._names: dict[Any, str] = {}
        self._lengths: dict[str, int] = {}
        self._places: dict[tuple[str, str], tuple[int, int]] = {}
        self._orders: set[ByteOrder] = set()

    def of(self, type_: Any, name: str, path: str) -> _Said:
        """A type or an annotation; `name` is for a structure without a name of its own."""
        if isinstance(type_, np.dtype):
            return self._of_dtype(type_, name, path)
        if typing.get_origin(type_) is not None:
            return self._of_generic(type_, name, path)
        if not isinstance(type_, type):
            _refuse(type_, path)
        if type_ in _CLASSES:
            return _CLASSES[type_]
        if is_python_type(type_):
            return {"type": self._names.get(type_) or self._struct(type_, type_.__name__, path)}
        if issubclass(type_, Enum):
            return _of_enum(type_, path)
        if issubclass(type_, ctypes.Array):
            element, length = getattr(type_, "_type_"), getattr(type_, "_length_")  # noqa: B009 - not in the stubs
            return _CLASSES[str] if element is ctypes.c_wchar else _repeated(self.of(element, name, path), length)
        if issubclass(type_, np.integer | np.floating | np.bool_) or getattr(type_, "_type_", 0) in set(
            "?bBhHiIlLqQfd"
        ):
            return self._of_dtype(np.dtype(type_), name, path)
        return _refuse(type_, path)

    def _of_generic(self, type_: Any, name: str, path: str) -> _Said:
        origin, parts = typing.get_origin(type_), typing.get_args(type_)
        if origin in (typing.Union, UnionType) and len(parts) == 2 and NoneType in parts:
            said = self.of(parts[parts[0] is NoneType], name, path)
            if said["type"] == "enumeration":  # a pointer has no symbols; the column has the names all the same
                return _CLASSES[str]
            return said if said["type"] == "string" else {**said, "type": f"*({said['type']})"}
        if origin is typing.Literal and len({type(part) for part in parts}) == 1:
            return self.of(type(parts[0]), name, path)
        if origin in _MAPS and len(parts) == 2:
            entry = {
                key: self.of(part, f"{name}_{key}", path) for key, part in zip(("key", "value"), parts, strict=True)
            }
            return {"type": f"{self._added(name, entry)}[]", "logical": "map"}
        if origin is tuple and len(set(parts)) == 1:
            return _repeated(self._element(parts[0], name, path), len(parts))
        if (origin in (list, collections.abc.Sequence) and parts) or (origin is tuple and parts[1:] == (...,)):
            return _repeated(self._element(parts[0], name, path), "")
        return _refuse(type_, path)

    def _element(self, type_: Any, name: str, path: str) -> _Said:
        """An element with a length of its own is in a structure, with its count."""
        said = self.of(type_, name, f"{path}[]")
        return {"type": self._added(name, {"item": said}), "logical": "item"} if "[]" in said["type"] else said

    def _of_dtype(self, dtype: np.dtype[Any], name: str, path: str) -> _Said:
        if dtype.names is not None:
            return {"type": self._struct(dtype, name, path)}
        if dtype.subdtype is not None:
            said = self.of(dtype.base, name, path)
            for length in reversed(dtype.shape):
                said = _repeated(said, length)
            return said
        if dtype.byteorder != "|":
            self._orders.add(sys.byteorder if dtype.isnative else "big" if dtype.byteorder == ">" else "little")
        bits = 8 * dtype.itemsize
        match dtype.kind:
            case "i" | "u":
                return {"type": f"{'u' * (dtype.kind == 'u')}int{bits}"}
            case "f" if bits <= 64:
                return {"type": f"float{max(bits, 32)}"}
            case "S":
                return {"type": f"char[{dtype.itemsize}]"}
            case "V":
                return {"type": f"char[{dtype.itemsize}]", "logical": "binary"}
            case "M":
                return {"type": "date" if np.datetime_data(dtype)[0] == "D" else "timestamp_ntz"}
            case "b" | "m" | "U" | "O":
                return _CLASSES[{"b": bool, "m": timedelta}.get(dtype.kind, str)]
        return _refuse(dtype, path)

    def _added(self, name: str, fields: dict[str, _Said]) -> str:
        if self.structs:  # only the names of inner structures are in type strings
            name = unused_name(re.sub(r"\W", "_", name), self.structs.keys() | _RESERVED)
        self.structs[name] = fields
        return name

    def _struct(self, type_: Any, name: str, path: str) -> str:
        fields: dict[str, _Said] = {}
        own = self._names[type_] = self._added(name, fields)
        if dataclasses.is_dataclass(type_):
            hints = _hints(type_, path)
            for field in dataclasses.fields(type_):
                said = self.of(hints[field.name], f"{own}_{field.name}", f"{path}.{field.name}")
                fields[field.name] = {**said, **_notes(field, said)}
                is_given = field.default is not None and field.default is not dataclasses.MISSING
                if is_given and "default" not in fields[field.name]:
                    self.defaults[own, field.name] = field.default
            return own
        for key, part, place in _placed_fields(type_):
            fields[key], self._places[own, key] = self.of(part, f"{own}_{key}", f"{path}.{key}"), place
        self._lengths[own] = type_.itemsize if isinstance(type_, np.dtype) else ctypes.sizeof(type_)
        return own

    def in_place(self, form: Format) -> Format:
        """The format with the layout of the Python type; itself if there is none, or fields have other sizes there."""
        lengths, structs = self._lengths, []
        if len(self._orders) > 1 or any(struct.name not in lengths for struct in form.structs):
            return form
        for layout, struct in zip(form.structs, form.record.structs, strict=True):
            fields = []
            for slot, field in zip(layout.fields, struct.fields, strict=True):
                offset, size = self._places.get((struct.name, field.name), (0, -1))
                if size != slot_size(field.type, lengths, form.pointer_size):
                    return form
                inner = next(references(field.type), None)
                fields.append(replace(slot, offset=offset, size=slot.size if inner is None else lengths[inner]))
            structs.append(replace(layout, fields=tuple(fields), record_length=lengths[struct.name]))
        machine = replace(MACHINES["native"], byte_order=next(iter(self._orders), sys.byteorder))
        try:
            return Format.from_structs(structs, machine)
        except PbioError:  # fields overlap
            return form


def _placed_fields(type_: Any) -> Iterator[tuple[str, Any, tuple[int, int]]]:
    """The name, type, offset and size of each field of a dtype or a structure; a bit field has no size."""
    if isinstance(type_, np.dtype):
        fields: Any = type_.fields
        for key in type_.names or ():
            yield key, type_[key], (fields[key][1], type_[key].itemsize)
    else:
        for key, part, *bits in ctypes_fields(type_):
            yield key, part, (getattr(type_, key).offset, -1 if bits else ctypes.sizeof(part))


def _hints(type_: Any, path: str) -> Mapping[str, Any]:
    try:
        hints = typing.get_type_hints(type_, localns={type_.__name__: type_})
        return {field.name: expand_aliases(hints[field.name]) for field in dataclasses.fields(type_)}
    except NameError as error:
        hint = "define the classes that annotations name at the top of their module"
        reason = f"an annotation of {type_.__name__} cannot be resolved: {error}"
        raise PbioError("PBIO_UNSUPPORTED_TYPE", reason, field=path, hint=hint) from None


def _notes(field: dataclasses.Field[Any], said: _Said) -> _Said:
    """The notes in a field's metadata, and its default if that is a plain value of its type."""
    notes = {key: field.metadata[key] for key in _NOTES if key in field.metadata}
    value = field.default
    is_number = type(value) in (int, float) and math.isfinite(typing.cast(float, value))
    if "logical" not in said and (
        (is_number and said["type"].startswith("float"))
        or (type(value) is int and re.fullmatch(r"u?int\d+", said["type"]))
        or (type(value), said["type"]) in ((bool, "boolean"), (str, "string"))
    ):
        notes["default"] = value
    return notes


def _of_enum(type_: type[Enum], path: str) -> _Said:
    values = {member.name: member.value for member in type_}
    if all(isinstance(value, str) for value in values.values()):
        return _CLASSES[str]
    if not all(type(value) is int for value in values.values()):
        _refuse(type_, path)
    if issubclass(type_, Flag) or not all(0 <= value < 1 << 32 for value in values.values()):
        return _CLASSES[int]
    return {"type": "enumeration", "symbols": values}


def _repeated(said: _Said, length: int | str) -> _Said:
    """An array of a type, which may be one already."""
    text = said["type"]
    element, bracket, dims = (f"({text})", "", "") if text.startswith("*") else text.partition("[")
    return {**said, "type": f"{element}[{length}]{bracket}{dims}"}


def _refuse(type_: Any, path: str) -> NoReturn:
    hint = "use a number, text, a time, an enum, a structure, list[T], dict[K, V] or T | None; no unions or pointers"
    if type_ is typing.Final:
        hint = "name the type, as in Final[int]"
    elif isinstance(type_, str | typing.ForwardRef):
        hint = "write the name without quotes; an alias may name a class that is defined later"
    elif isinstance(typing.get_origin(type_) or type_, typing.TypeAliasType):
        hint = "give an alias one type for each parameter; where it contains itself, use a dataclass"
    reason = f"a field cannot be of type {type_.__name__ if isinstance(type_, type) else type_}"
    raise PbioError("PBIO_UNSUPPORTED_TYPE", reason, field=path, hint=hint)

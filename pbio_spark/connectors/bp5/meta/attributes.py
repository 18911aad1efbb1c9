"""Attribute blocks -> the attributes at a step."""

from __future__ import annotations

import struct
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from typing import Any, NamedTuple

import numpy as np

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.errors import bad
from pbio_spark.connectors.bp5.meta.formats import HEAD, Formats
from pbio_spark.connectors.bp5.meta.variables import LONG_DOUBLE, NAMES, NUMBERS, STRING, field_to_variable
from pbio_spark.formats import Format
from pbio_spark.wire import decode
from pbio_spark.wire.decode import room_of

_ARRAY = 18
"""The offset of the type code of an array attribute."""


class DatasetAttribute(NamedTuple):
    """An attribute.

    Attributes:
        type: a code of `NAMES`.
        value: a number, a complex number, the bytes of a long double, or a string; for an array, a list of them.
        is_array: an array of one element is not a single value.
    """

    name: str
    type: int
    value: Any
    is_array: bool

    @property
    def type_name(self) -> str:
        return NAMES[self.type]


def parse_attributes(block: bytes, formats: Formats, order: str, file: str) -> list[DatasetAttribute]:
    """The attributes of a block. Raises PBIO_BAD_BP5, and what `Formats.get` and `decode` raise."""
    form = formats.get(block[:12])
    (length,) = struct.unpack_from(f"{order}Q", block, 12)
    if length > len(block) - HEAD:
        raise bad(f"an attribute block says that {length} bytes follow, but {len(block) - HEAD} do", file=file)
    if form.name == "GenericAttributes":
        return _Generic(form, block[HEAD : HEAD + length], order, file).attributes()
    if form.name == "Attributes":
        values: Any = decode(form, block[: HEAD + length], text=None, file=file)
        try:
            return _old(values, {field.name: (field.type, field.size) for field in form.structs[0].fields}, file)
        except (TypeError, ValueError) as error:
            raise bad(f"attributes of the format {form.id.hex()} make no sense: {error}", file=file) from None
    raise bad(f"the format {form.name!r} is not one of attributes", file=file)


_GENERIC = {
    "GenericAttributes": {
        "PrimAttrCount": "integer",
        "PrimAttrs": "PrimAttr[PrimAttrCount]",
        "StrAttrCount": "integer",
        "StrAttrs": "StrAttr[StrAttrCount]",
    },
    "PrimAttr": {"name": "string", "TotalElementSize": "integer", "Values": "char[TotalElementSize]"},
    "StrAttr": {"name": "string", "ElementCount": "integer", "Values": "string[ElementCount]"},
}
"""The fields that are read of attributes, with their types."""


@lru_cache(256)
def _unpacker(code: int, length: int, order: str, is_array: bool) -> Callable[[bytes], Sequence[Any]] | None:
    """What makes numbers of an attribute's bytes; None if their length is wrong."""
    kind = np.dtype(NUMBERS[code] if code == LONG_DOUBLE else order + NUMBERS[code])
    count, rest = divmod(length, kind.itemsize)
    if rest or not (is_array or count == 1):
        return None
    if kind.kind == "f" and count < 64:
        return struct.Struct(f"{order}{count}{kind.char}").unpack
    return lambda raw: np.frombuffer(raw, kind).tolist()


@lru_cache(32)
def _layout(form: Format, name: str, order: str) -> np.dtype[Any] | None:
    """The counts and pointers of a structure of attributes; None if the format does not have them."""
    try:
        layout = form.struct(name)
        fields = {field.name: field for field in layout.fields}
        used = [fields[key] for key, type_ in _GENERIC[name].items() if fields[key].type == type_]
        formats = [f"{order}u{one.size if one.type == 'integer' else form.pointer_size}" for one in used]
        offsets, names = [one.offset for one in used], list(_GENERIC[name])
        return np.dtype({"names": names, "formats": formats, "offsets": offsets, "itemsize": layout.record_length})
    except KeyError, TypeError, ValueError:
        return None


class _Generic:
    """A record of attributes. A series has thousands, for which `decode` takes five times as long."""

    def __init__(self, form: Format, record: bytes, order: str, file: str) -> None:
        self.form, self.record, self.order, self.file = form, record, order, file
        self.room = room_of(len(record))
        self.contents: dict[tuple[str, bytes], tuple[int, Any, bool]] = {}  # arrays mostly have the same units

    def attributes(self) -> list[DatasetAttribute]:
        ((numbers, numbers_at, strings, strings_at),) = self._structures("GenericAttributes", 0, 1)
        found = [self._number(*one) for one in self._structures("PrimAttr", numbers_at, numbers)]
        return found + [self._string(*one) for one in self._structures("StrAttr", strings_at, strings)]

    def _structures(self, name: str, at: int, count: int) -> list[tuple[int, ...]]:
        """The counts and pointers in each of some structures."""
        kind = _layout(self.form, name, self.order)
        if kind is None:
            raise bad(f"the format {self.form.id.hex()} is not one of attributes", file=self.file)
        raw = self._bytes(at, count * kind.itemsize, may_be_first=name == self.form.name)
        found: list[tuple[int, ...]] = np.frombuffer(raw, kind).tolist()
        return found

    def _bytes(self, at: int, length: int, *, may_be_first: bool = False) -> bytes:
        raw = self.record[at : at + length]
        self.room -= length
        if len(raw) < length or self.room < 0 or (length and not at and not may_be_first):
            raise bad(f"a pointer leads to {length} bytes at {at} of {len(self.record)}", file=self.file)
        return raw

    def _text(self, at: int) -> str:
        end = self.record.find(0, at) if at < len(self.record) else -1
        self.room -= end - at
        if end < 0 or self.room < 0:
            raise bad(f"a string at {at} of {len(self.record)} bytes has no end", file=self.file)
        return self.record[at:end].decode("utf-8", "surrogateescape") if at else ""

    def _type(self, mark: str) -> tuple[int, bool]:
        """The type and whether it is an array, by the character before an attribute's name."""
        if not mark:
            raise bad("an attribute has no name", file=self.file)
        code = ord(mark) - 48
        is_array = code > _ARRAY
        code -= _ARRAY * is_array
        if code not in NAMES:
            raise bad(f"an attribute has the unknown type mark {mark!r}", file=self.file)
        return code, is_array

    def _number(self, name_at: int, length: int, at: int) -> DatasetAttribute:
        stored = self._text(name_at)
        key = stored[:1], self._bytes(at, length)
        content = self.contents.get(key)
        if content is None:
            content = self.contents[key] = self._content(stored[1:], *key)
        return DatasetAttribute._make((stored[1:], *content))

    def _content(self, name: str, mark: str, raw: bytes) -> tuple[int, Any, bool]:
        code, is_array = self._type(mark)
        if code not in NUMBERS:
            raise bad(f"the attribute has the type {code}", file=self.file, variable=name)
        unpack = _unpacker(code, len(raw), self.order, is_array)
        if unpack is None:
            raise bad(f"the attribute has {len(raw)} bytes", file=self.file, variable=name)
        values = unpack(raw)
        return code, list(values) if is_array else values[0], is_array

    def _string(self, name_at: int, count: int, at: int) -> DatasetAttribute:
        stored = self._text(name_at)
        name, (code, is_array) = stored[1:], self._type(stored[:1])
        if code != STRING or not (is_array or count == 1):
            raise bad("the attribute is not a string", file=self.file, variable=name)
        size = self.form.pointer_size
        pointers = self._bytes(at, count * size)
        values = list(map(self._text, struct.unpack(f"{self.order}{count}{'Q' if size == 8 else 'I'}", pointers)))
        return DatasetAttribute(name, code, values if is_array else values[0], is_array)


def _text(raw: bytes) -> str:
    return raw.decode("utf-8", "surrogateescape")


def _old(values: Mapping[str, Any], fields: Mapping[str, tuple[str, int]], file: str) -> list[DatasetAttribute]:
    """The scheme of staging, and of writers without one-time attributes."""
    found = []
    for name, (type_, size) in fields.items():
        value = values.get(name)
        if name.endswith("ElemCount") or not name.startswith(("BPg_", "BPG_")):
            continue
        try:
            parts = name.split("_", 3)
            if len(parts) == 4 and parts[1].isdecimal() and parts[2].isdecimal():
                own, code = parts[3], int(parts[2])
            else:
                own, code = name[4:], field_to_variable(f"BPg_{name[4:]}", type_.partition("[")[0], size).type
        except PbioError as error:
            raise error.at(file=file) from None
        if code not in NAMES:
            raise bad(f"the attribute has the type {code}", file=file, variable=own)
        is_array = name.startswith("BPG_")
        shown = [_plain(item) for item in value or []] if is_array else _plain(value)
        found.append(DatasetAttribute(own, code, shown, is_array))
    return found


def _plain(value: Any) -> Any:
    if isinstance(value, dict):
        return complex(*value.values())
    return _text(value or b"") if isinstance(value, bytes) or value is None else value

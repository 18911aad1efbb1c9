"""Opt-info blocks: notes on fields, and FFS's transforms (spec/ffs.md 9).

The block of notes is one JSON object per structure, which FFS's own tools keep and ignore. It says what type strings
cannot:

    {"fields": {"colour": {"symbols": [["red", 0], ["green", 1]]}, "t": {"logical": "timestamp", "units": "us"}}}

The keys are those of `ecode.types.Notes`; numbers that JSON lacks are the strings NaN, Infinity and -Infinity. The key
`name` holds the real name of a field that is stored under another one, as `sum(x)` is under `sum_x`.
"""

from __future__ import annotations

import json
import math
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, fields, replace
from typing import Any, Literal, Never, TypeAlias

from ecode.semantics.arithmetic import limits
from ecode.types import (
    CHAR,
    INT64,
    NO_NOTES,
    NULL_BITS,
    STRING,
    UINT8,
    Array,
    Basic,
    Default,
    Field,
    Kind,
    Notes,
    Pointer,
    Record,
    Type,
)
from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import FIELD_NOTES, UPGRADE_BLOCK
from pbio_spark.formats.body.lookup3 import id_length
from pbio_spark.formats.body.struct_layout import OptInfo

NOTES = int.from_bytes(b"NOTE", "big")
EVOL = int.from_bytes(b"EVOL", "big")
UPGR = int.from_bytes(b"UPGR", "big")
EXTN = int.from_bytes(b"EXTN", "big")
"""The block of an extension. It holds the ID of the format that is extended, and nothing else."""

Nulls: TypeAlias = Literal["pointer", "mask", "none"]
"""How a record type marks a null that its type cannot express: by a pointer, by a bit, or not at all."""

_NOT_FINITE = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}
_REAL_NAME = re.compile("[^\0\ud800-\udc7f\udd00-\udfff]+")
"""What a stored name can hold, too: no NUL, and only those surrogates that stand for bytes."""
_AMOUNT = re.compile(r"-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]{1,2})?")
_KEYS = tuple(f.name for f in fields(Notes))


@dataclass(frozen=True, slots=True)
class FormatTransform:
    """E-code that fills a record of an older format (`old`) from one of the format that carries it (`new`).

    `prior` is the ID of the older format; its body must come from elsewhere. `upgrade` has the expressions for the
    other direction, by the fields of the format that carries it.
    """

    prior: bytes
    ecode: str
    upgrade: tuple[tuple[str, str | None], ...] = ()


def transform_to_opt_info(transform: FormatTransform) -> OptInfo:
    """The `EVOL` block of a transform."""
    return OptInfo(EVOL, transform.prior + transform.ecode.encode("utf-8", "surrogateescape") + b"\0")


def upgrade_to_opt_info(transform: FormatTransform) -> tuple[OptInfo, ...]:
    """The `UPGR` block of a transform, or nothing."""
    text = json.dumps({"fields": dict(transform.upgrade)}, separators=(",", ":"))
    return (OptInfo(UPGR, transform.prior + text.encode("ascii")),) if transform.upgrade else ()


def opt_info_to_transforms(blocks: Collection[OptInfo]) -> tuple[FormatTransform, ...]:
    """The transforms among the blocks of a structure, in order. Raises PBIO_BAD_OPT_INFO, PBIO_BAD_ID."""
    upgrades = dict(_read_upgrade(block.data) for block in blocks if block.type == UPGR)
    transforms = []
    for data in (block.data for block in blocks if block.type == EVOL):
        split = id_length(data)
        ecode = _text(data[split:], "transform")
        transforms.append(FormatTransform(data[:split], ecode, upgrades.get(data[:split], ())))
    return tuple(transforms)


def _read_upgrade(data: bytes) -> tuple[bytes, tuple[tuple[str, str | None], ...]]:
    split = id_length(data)
    try:
        stored = json.loads(data[split:].decode("utf-8"))
        UPGRADE_BLOCK.version_of(stored)
        expressions = tuple(stored["fields"].items())
    except ValueError, RecursionError, LookupError, TypeError, AttributeError:
        _bad("an upgrade must be a JSON object of fields")
    for name, expression in expressions:
        if not isinstance(expression, str | None):
            _bad("the expression of an upgrade must be a string", name)
    return data[:split], expressions


def _text(data: bytes, what: str) -> str:
    text, nul, _ = data.partition(b"\0")
    if not nul:
        raise PbioError("PBIO_BAD_OPT_INFO", f"the text of a {what} is not NUL-terminated")
    return text.decode("utf-8", "surrogateescape")


def notes_to_opt_info(noted: Iterable[Field], stored_names: Mapping[str, str] | None = None) -> tuple[OptInfo, ...]:
    """The block of notes on the stored fields of one structure, with their real names if those differ; or nothing."""
    noted = list(noted)
    said = {field.name: _to_json(field.notes) for field in noted if field.notes != NO_NOTES}
    for name, stored in (stored_names or {}).items():
        said[stored] = {"name": name, **said.get(stored, {})}
    if not said:
        return ()
    version = {FIELD_NOTES.key: 4} if any(map(_needs_version_4, noted)) else {}
    text = json.dumps({**version, "fields": said}, separators=(",", ":"), allow_nan=False)
    return (OptInfo(NOTES, text.encode("ascii")),)


def _needs_version_4(field: Field) -> bool:
    """Earlier versions judge the default of a decimal by the integer or the characters that store it."""
    default = field.notes.default
    return _is_amount(field.type, field.notes.logical, default) and not default_fits(field.type, (), default)


def _is_amount(type_: Type, logical: str | None, value: object) -> bool:
    """Whether a field is a decimal, and a value is a number or its text."""
    is_decimal = (logical or "").startswith("decimal(") and type_ in (INT64, Array(CHAR, (16,)))
    return is_decimal and _AMOUNT.fullmatch(str(value)) is not None


def with_versioned_notes(blocks: Collection[OptInfo], version: int) -> tuple[OptInfo, ...]:
    """The blocks of a structure, with notes that state at least this version."""
    notes: dict[str, Any] = next((json.loads(block.data) for block in blocks if block.type == NOTES), {"fields": {}})
    version = max(version, FIELD_NOTES.version_of(notes))
    text = json.dumps({FIELD_NOTES.key: version, "fields": notes["fields"]}, separators=(",", ":"))
    return *(block for block in blocks if block.type != NOTES), OptInfo(NOTES, text.encode("ascii"))


def _to_json(notes: Notes) -> dict[str, Any]:
    values = {key: getattr(notes, key) for key in _KEYS}
    default = notes.default
    if isinstance(default, float) and not math.isfinite(default):
        values["default"] = next(text for text, value in _NOT_FINITE.items() if str(value) == str(default))
    return {key: value for key, value in values.items() if value != getattr(NO_NOTES, key) or value is False}


def opt_info_to_fields(blocks: Iterable[OptInfo], types: Mapping[str, Type]) -> tuple[Field, ...]:
    """The fields of a structure, from their stored names and types and the notes among its blocks.

    Unknown keys are ignored: a later version may say more. Raises PBIO_BAD_OPT_INFO.
    """
    ours = [block.data for block in blocks if block.type == NOTES]
    if not ours:
        return tuple(Field(name, type_) for name, type_ in types.items())
    if len(ours) > 1:
        _bad("a structure has more than one block of notes")
    try:
        said = json.loads(ours[0].decode("utf-8"), parse_constant=_no_constant)
        FIELD_NOTES.version_of(said)
        items = list(said["fields"].items())
    except ValueError, RecursionError, LookupError, TypeError, AttributeError:
        _bad("the notes on fields must be a JSON object of fields")
    notes = {}
    for name, values in items:
        if name not in types:
            _bad("the notes name a field that the structure lacks", name)
        if not isinstance(values, dict):
            _bad("the notes on a field must be an object", name)
        notes[name] = json_to_notes(name, types[name], values)
    _check_nulls(types, notes)
    real = {name: values["name"] for name, values in items if "name" in values}
    taken = set(types)
    for stored, name in real.items():
        if not isinstance(name, str) or not _REAL_NAME.fullmatch(name) or name in taken:
            _bad("`name` must be a name that no other field has", stored)
        taken.add(name)
    return tuple(renamed(Field(name, type_, notes.get(name, NO_NOTES)), real) for name, type_ in types.items())


def renamed(field: Field, names: Mapping[str, str]) -> Field:
    """A field of a structure in which some fields get other names: it may be one of them, or refer to them."""

    def of(type_: Type) -> Type:
        if isinstance(type_, Array):
            return Array(of(type_.element), tuple(names.get(d, d) if isinstance(d, str) else d for d in type_.dims))
        return Pointer(of(type_.target)) if isinstance(type_, Pointer) else type_

    if not names:
        return field
    notes = replace(field.notes, null_items=names.get(field.notes.null_items or "", field.notes.null_items))
    return Field(names.get(field.name, field.name), of(field.type), notes)


def _check_nulls(types: Mapping[str, Type], notes: Mapping[str, Notes]) -> None:
    """Checks that every bit and mark for nulls exists and serves one field."""
    masks = [name for name, said in notes.items() if said.logical == NULL_BITS]
    if not masks and not any(said.null_bit is not None or said.null_items is not None for said in notes.values()):
        return
    if len(masks) > 1:
        _bad("a structure has more than one field of bits for nulls", masks[1])
    bits = 0
    for name in masks:
        match types[name]:
            case Array(Basic(Kind.UNSIGNED, 1), (int(extent),)) if notes[name].null_bit is None:
                bits = 8 * extent
            case _:
                _bad("the field of bits for nulls must be an array of bytes in place", name)
    taken: set[int] = set()
    for name, said in notes.items():
        if said.null_bit is not None:
            if not said.null_bit < bits or said.null_bit in taken:
                _bad("`null_bit` must be a bit of the structure that no other field uses", name)
            taken.add(said.null_bit)
        if said.null_items is not None and not _are_marks(types.get(said.null_items), types[name], said.logical):
            _bad("`null_items` must name a field of bytes with the extents of the array", name)


def _are_marks(marks: Type | None, type_: Type, logical: str | None) -> bool:
    """Whether a field holds a byte for each number of an array; 16 chars may be one number."""
    if not isinstance(type_, Array) or not isinstance(type_.element, Basic) or type_.element == STRING:
        return False
    if type_.element != CHAR:
        return marks == Array(UINT8, type_.dims)
    is_decimal = (logical or "").startswith("decimal(") and type_.dims[-1] == 16
    return is_decimal and marks == Array(UINT8, type_.dims[:-1])


def nulls_in(record: Record) -> Nulls:
    """How a record type marks that a number is null."""
    fields = [field for struct in record.structs for field in struct.fields]
    if any(field.notes.null_bit is not None or field.notes.null_items is not None for field in fields):
        return "mask"
    return "pointer" if any(_points_to_number(field.type) for field in fields) else "none"


def _points_to_number(type_: Type) -> bool:
    is_behind = False
    while isinstance(type_, Array | Pointer):
        is_behind = is_behind or isinstance(type_, Pointer)
        type_ = type_.element if isinstance(type_, Array) else type_.target
    return is_behind and isinstance(type_, Basic)


def _no_constant(text: str) -> Never:
    raise ValueError(text)


def json_to_notes(name: str, type_: Type, values: Mapping[str, Any]) -> Notes:
    """The notes on a field. Raises PBIO_BAD_OPT_INFO."""
    for key in ("logical", "units", "accuracy", "comment", "interval"):
        if not isinstance(values.get(key), str | None):
            _bad(f"`{key}` must be a string", name)
    weight, hidden = values.get("weight"), values.get("hidden", False)
    if weight is not None and not (_is_number(weight) and 0 <= weight <= 1e9):
        _bad("`weight` must be a number from 0 to 1e9", name)
    if not isinstance(hidden, bool):
        _bad("`hidden` must be true or false", name)
    bit, items = values.get("null_bit"), values.get("null_items")
    if bit is not None and not (isinstance(bit, int) and not isinstance(bit, bool) and bit >= 0):
        _bad("`null_bit` must be a number of at least 0", name)
    if not isinstance(items, str | None):
        _bad("`null_items` must be a string", name)
    symbols = _symbols(name, type_, values.get("symbols", []))
    return Notes(
        logical=values.get("logical"),
        symbols=symbols,
        units=values.get("units"),
        accuracy=values.get("accuracy"),
        default=_default(name, type_, symbols, values.get("logical"), values.get("default")),
        weight=None if weight is None else float(weight),
        hidden=hidden,
        null_bit=bit,
        null_items=items,
        comment=values.get("comment"),
        interval=values.get("interval"),
        bits=width if type(width := values.get("bits")) is int and 0 < width <= 64 else None,
        constants=_constants(values.get("constants")),
    )


def _constants(pairs: object) -> tuple[tuple[str, int], ...]:
    """Like `bits`, they only inform: what has another form is ignored, as releases that lack the key ignore it."""
    listed = pairs if isinstance(pairs, list) else []
    return tuple((pair[0], pair[1]) for pair in listed if isinstance(pair, list) and [*map(type, pair)] == [str, int])


def _is_number(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def _symbols(name: str, type_: Type, pairs: object) -> tuple[tuple[str, int], ...]:
    if not isinstance(pairs, list):
        _bad("`symbols` must be a list", name)
    symbols = []
    element = type_.element if isinstance(type_, Array) else type_
    for pair in pairs:
        if not (isinstance(element, Basic) and element.kind is Kind.ENUMERATION):
            _bad("`symbols` needs a field that is an enumeration", name)
        if not (isinstance(pair, list) and len(pair) == 2 and isinstance(pair[0], str) and _fits(pair[1], element)):
            _bad("`symbols` must be pairs of a string and a number that the field can hold", name)
        symbols.append((pair[0], pair[1]))
    if len({s for s, _ in symbols}) != len(symbols) or len({n for _, n in symbols}) != len(symbols):
        _bad("`symbols` names a value twice", name)
    return tuple(symbols)


def _default(name: str, type_: Type, symbols: tuple[tuple[str, int], ...], logical: str | None, value: Any) -> Default:
    if isinstance(value, str) and isinstance(type_, Basic) and type_.kind is Kind.FLOAT:
        value = _NOT_FINITE.get(value, value)
    if not (default_fits(type_, symbols, value) or _is_amount(type_, logical, value)):
        _bad("`default` must be a value that the field can hold", name)
    checked: Default = value
    return checked


def default_fits(type_: Type, symbols: tuple[tuple[str, int], ...], value: object) -> bool:
    """Whether every version of the notes can state a default for a field."""
    match type_:
        case _ if value is None:
            return True
        case Basic(Kind.FLOAT):
            return _is_number(value)
        case Basic(Kind.BOOLEAN):
            return isinstance(value, bool)
        case Basic(Kind.STRING) | Array(Basic(Kind.CHAR), _):
            return isinstance(value, str)
        case Basic():
            return _fits(value, type_) or (isinstance(value, str) and value in dict(symbols))
    return False


def _fits(value: object, type_: Basic) -> bool:
    """Whether a whole number is a value of that integer type."""
    if not isinstance(value, int) or isinstance(value, bool):
        return False
    low, high = limits(type_)
    return low <= value <= high


def _bad(reason: str, field: str | None = None) -> Never:
    raise PbioError("PBIO_BAD_OPT_INFO", reason, field=None if field is None else f"$.{field}")

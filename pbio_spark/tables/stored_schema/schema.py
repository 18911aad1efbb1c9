"""`StoredSchema`, and its JSON.

    {"version": 1, "inUse": true, "columns": [
      {"column": ["time"], "type": "integer", "format": "0200...", "field": ["time"]},
      {"column": ["day"], "type": "date"},
      {"column": ["time_2"], "type": "long", "format": "0201...", "field": ["time"]}
    ], "formats": {"0200...": "AAEC..."}}

A column has the type of its field. Integers state theirs, so that it can be widened; so do those of `k=v` folders.
The optional `senders` lists, in the form of columns, which field of which format goes on filling a column by its name.
"""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import msgspec
import pyarrow as pa

from ecode.types import FLOAT64, INT8, INT16, INT32, INT64, Basic, Kind, Record, Struct
from morph.comparison.convertible import shape
from morph.grafts import Donor, graft
from morph.planning.columns import field_to_kind, fold
from morph.planning.pins import SharedPin
from morph.planning.reader import Pin
from morph.units import Path, record_to_fields, record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import STORED_SCHEMA
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.nesting import map_nested
from pbio_spark.formats.arrow.schema import DEFAULT, Presentation, record_to_arrow, shown
from pbio_spark.formats.arrow.spark_json_to_arrow import spark_json_to_arrow
from pbio_spark.formats.arrow.tags import mark_as_stored

INTEGERS = {"byte": INT8, "short": INT16, "integer": INT32, "long": INT64}
_NUMBERS = INTEGERS | {"double": FLOAT64}
_NUMBER_KINDS = (Kind.INTEGER, Kind.UNSIGNED, Kind.FLOAT, Kind.ENUMERATION, Kind.BOOLEAN)


class StoredColumn(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """A column without parts: a field of the version of a format, or else the values of `k=v` folders."""

    column: Path
    type: str = ""
    format: str = ""
    field: Path = ()


@dataclass(frozen=True, slots=True)
class StoredSchema:
    """
    Attributes:
        formats: all that have been met, since steps lead through them when their files are gone.
        is_in_use: whether a query has started with it. Until then, a checkpoint may give it other meanings.
        senders: the fields of unlinked formats that filled a column before another came that fits them too.
    """

    columns: tuple[StoredColumn, ...] = ()
    formats: tuple[Format, ...] = ()
    is_in_use: bool = False
    senders: tuple[StoredColumn, ...] = ()

    @property
    def pins(self) -> tuple[Pin, ...]:
        return tuple(self._to_pin(column) for column in self.columns if column.format)

    def _to_pin(self, column: StoredColumn) -> Pin:
        if senders := tuple(sender.format for sender in self.senders if sender.column == column.column):
            return SharedPin(column.column, column.format, column.field, senders)
        return Pin(column.column, column.format, column.field)

    @property
    def by_key(self) -> dict[str, Format]:
        return {form.id.hex(): form for form in self.formats}

    def to_record(self) -> Record:
        """The type of the columns that fields fill."""
        formats = self.by_key
        donors = {
            column.column: Donor(formats[column.format].record, column.field, _NUMBERS.get(column.type))
            for column in self.columns
            if column.format
        }
        return graft(Record((Struct("columns", ()),)), donors)

    def to_arrow(self, presentation: Presentation) -> pa.Schema:
        """Raises what `record_to_arrow` raises."""
        folders = [{"name": c.column[0], "type": c.type, "nullable": True} for c in self.columns if not c.format]
        fields = *record_to_arrow(self.to_record(), presentation), *spark_json_to_arrow({"fields": folders})
        order = list(dict.fromkeys(shown(column.column[0]) for column in self.columns))
        return mark_as_stored(pa.schema(sorted(map(_allow_nulls, fields), key=lambda field: order.index(field.name))))


def _allow_nulls(field: pa.Field) -> pa.Field:
    """Any later version may have nulls, at any depth."""
    return map_nested(field, lambda part: part.with_nullable(True))


class _Stored(msgspec.Struct, rename="camel", omit_defaults=True):
    in_use: bool
    columns: tuple[StoredColumn, ...]
    formats: dict[str, str]
    senders: tuple[StoredColumn, ...] = ()


def schema_to_json(schema: StoredSchema) -> bytes:
    bodies = {key: b64encode(form.body).decode() for key, form in schema.by_key.items()}
    stored = msgspec.to_builtins(_Stored(schema.is_in_use, schema.columns, bodies, schema.senders))
    return json.dumps(STORED_SCHEMA.marked(stored), indent=1).encode()


def json_to_schema(text: bytes) -> StoredSchema:
    """Raises PBIO_BAD_SCHEMA_LOCATION, and what `Format.from_body` raises."""
    try:
        STORED_SCHEMA.version_of(parsed := msgspec.convert(json.loads(text), dict[str, object]))
        stored = msgspec.convert(parsed, _Stored)
        formats = {key: Format.from_body(b64decode(body), bytes.fromhex(key)) for key, body in stored.formats.items()}
        for column in stored.columns:
            _check_column(column, formats.get(column.format))
        _check_places(stored.columns, formats)
        if unknown := {sender.format for sender in stored.senders} - formats.keys():
            raise ValueError(f"the sender {min(unknown)!r} is no stored format")
        schema = StoredSchema(stored.columns, tuple(formats.values()), stored.in_use, stored.senders)
        _check_logical_types(schema)
    except (ValueError, RecursionError, msgspec.ValidationError) as error:
        hint = "correct the file, or restore it from a copy"
        raise PbioError(STORED_SCHEMA.code, f"the stored schema is corrupt: {error}", hint=hint) from None
    return schema


def _check_logical_types(schema: StoredSchema) -> None:
    """A date, a decimal or a map must keep its type and its parts."""
    try:
        schema.to_arrow(DEFAULT)
    except PbioError as error:  # other errors depend on the options of the query
        if error.code == "PBIO_BAD_OPT_INFO":
            raise ValueError(f"in the column {error.field}, {error.reason}") from None


def _check_column(column: StoredColumn, form: Format | None) -> None:
    name = ".".join(column.column)
    if not column.format and not column.field and len(column.column) == 1:
        _check_folder_type(name, column.type)
        return
    field = None if form is None else record_to_leaves(form.record).get(column.field)
    if field is None or len(column.column) != len(column.field):
        raise ValueError(f"the column {name!r} is no field of a stored format")
    if column.type not in ("", *_NUMBERS):
        raise ValueError(f"the type of the column {name!r} must be one of {', '.join(_NUMBERS)}")
    core = shape(field.type).core
    if column.type and not (isinstance(core, Basic) and core.kind in _NUMBER_KINDS):
        raise ValueError(f"the column {name!r} is no number, and so cannot have a type")


def _check_folder_type(name: str, type_: str) -> None:
    try:
        spark_json_to_arrow({"fields": [{"name": name, "type": type_, "nullable": True}]})
    except PbioError, ValueError, OverflowError:
        known = "string, integer, long, double, date or decimal(20,0)"
        raise ValueError(f"the type of the column {name!r} cannot be {type_!r}; write one such as {known}") from None


def _check_places(columns: Sequence[StoredColumn], formats: Mapping[str, Format]) -> None:
    """Each column needs a place of its own, and those in one structure must agree on whether it is a list or a map."""
    kinds: dict[Path, object] = {}
    for column in columns:
        name = ".".join(column.column)
        if fold(column.column) in kinds:
            raise ValueError(f"the column {name!r} has the name of another")
        kinds[fold(column.column)] = None
        for depth in range(1, len(column.column)):
            kind = field_to_kind(record_to_fields(formats[column.format].record)[column.field[:depth]])
            if kinds.setdefault(fold(column.column[:depth]), kind) != kind:
                raise ValueError(f"the column {name!r} does not fit into the column {column.column[depth - 1]!r}")

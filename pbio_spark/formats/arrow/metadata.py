"""Notes on fields <-> the metadata of Arrow's and Spark's fields.

>>> notes_to_metadata(Notes(units="kPa", default=1.5))
{'units': 'kPa', 'pbio.default': '1.5'}
>>> metadata_to_notes(pa.field("p", pa.float64(), metadata={"units": "kPa", "comment": "of the boiler"})).units
'kPa'

A logical type is the type of its column, and the symbols of an enumeration are its values.
"""

from __future__ import annotations

import json
import re
from dataclasses import replace
from typing import Any, Final

import pyarrow as pa

from ecode.support.escaping import valid_text
from ecode.types import NO_NOTES, Notes, Record
from morph.units import Path, UnitConflict, Units, same_unit
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.formats.arrow.nesting import map_nested, nested_fields

NOTE_KEYS: Final = {
    **{note: note for note in ("units", "accuracy", "comment")},
    **{note: f"pbio.{note}" for note in ("default", "weight", "interval")},
}
"""The key of each note. Those with a prefix hold JSON text; without it they have other meanings in Spark."""

SPARK_KEY: Final = b"SPARK::metadata::json"
"""Where Spark keeps all metadata of a field in Arrow's."""

_DOC_KEY: Final = b"doc"
"""Where pyiceberg keeps the comment of a field."""

_COMMENT_WITH_UNIT = re.compile(r"(?:(?P<comment>.*) )?\[pbio\.units: (?P<units>.+)\]", re.DOTALL)
"""The adapter's `ColumnUnits` knows this form too."""


def notes_to_metadata(notes: Notes) -> dict[str, str] | None:
    """The metadata of the column of a field; None if there is nothing to say."""
    stated = ((note, key, value) for note, key in NOTE_KEYS.items() if (value := getattr(notes, note)) is not None)
    return {key: valid_text(value) if key == note else json.dumps(value) for note, key, value in stated} or None


def metadata_to_notes(field: pa.Field) -> Notes:
    """The notes that a column's metadata states. Raises PBIO_BAD_TYPE."""
    if not (metadata := field.metadata):
        return NO_NOTES
    said: dict[str, Any] = {}
    try:
        of_spark = dict(json.loads(metadata.get(SPARK_KEY, b"{}")))
        for note, key in NOTE_KEYS.items():
            value = metadata[key.encode()].decode() if key.encode() in metadata else of_spark.get(key)
            if isinstance(value, str):
                said[note] = value if key == note else json.loads(value)
            elif isinstance(value, int | float):
                said[note] = str(value) if key == note else value
        if isinstance(said.get("default"), list | dict) or not isinstance(said.get("weight", 1), int | float):
            raise ValueError("a default is a single value, and a weight is a number")
        if not isinstance(said.get("interval", ""), str):
            raise ValueError("the parts of an interval are a string")
    except (TypeError, ValueError) as error:
        hint = "`units`, `accuracy` and `comment` are text; `pbio.default` and `pbio.weight` are JSON"
        reason = f"the metadata of the column is not understood: {error}"
        raise PbioError("PBIO_BAD_TYPE", reason, field=path_to_text((field.name,)), hint=hint) from None
    comment = said.get("comment", metadata.get(_DOC_KEY, b"").decode(errors="replace"))
    if parts := _COMMENT_WITH_UNIT.fullmatch(comment):
        said["comment"] = parts["comment"]
        said.setdefault("units", parts["units"])
    return Notes(**said)


def with_units_in_comments(schema: pa.Schema) -> pa.Schema:
    """Columns whose comments, also nested ones, end with their units. `metadata_to_notes` removes that ending.

    >>> pressure = pa.field("p", pa.float64(), metadata={"units": "kPa", "comment": "of the boiler"})
    >>> with_units_in_comments(pa.schema([pressure])).field("p").metadata[b"comment"]
    b'of the boiler [pbio.units: kPa]'
    """
    return pa.schema((map_nested(field, _with_unit_in_comment) for field in schema), schema.metadata)


def _with_unit_in_comment(field: pa.Field) -> pa.Field:
    notes = metadata_to_notes(field)
    if not notes.units:
        return field
    ending = f"[pbio.units: {notes.units}]"
    comment = ending if notes.comment is None else f"{notes.comment} {ending}"
    return field.with_metadata({**field.metadata, b"comment": comment, _DOC_KEY: comment})


def has_notes(schema: pa.Schema) -> bool:
    """Whether any column states a note that bears on its values."""
    stated = (metadata_to_notes(field) for _, field in nested_fields(schema))
    return any(replace(notes, comment=None, interval=None) != NO_NOTES for notes in stated)


def schema_to_units(schema: pa.Schema) -> Units:
    """The units that columns state."""
    return Units().adding((path, unit) for path, of in nested_fields(schema) if (unit := metadata_to_notes(of).units))


def check_written_units(schema: pa.Schema, record: Record, before: dict[Path, str] | None = None) -> None:
    """Raise PBIO_INCOMPATIBLE_TYPE if a column would be stored in a field of another unit.

    Args:
        before: the units of what the same writer has stored, for fields that state none; it is updated.
    """
    units, known = schema_to_units(schema), {} if before is None else before
    changed = (
        UnitConflict(path, known[path], unit)
        for path, unit in units.wanted
        if not same_unit(known.setdefault(path, unit), unit)
    )
    if conflict := units.conflict(record) or next(changed, None):
        raise PbioError(
            "PBIO_INCOMPATIBLE_TYPE",
            f"values in the unit {conflict.wanted} cannot be written to a field in {conflict.found}",
            field=path_to_text(conflict.path),
            hint="convert the values and drop the column's metadata; or write them in a format that has their unit",
        )


def schema_key(schema: pa.Schema) -> bytes:
    """A key for caches: Arrow takes schemas as equal whose fields differ in metadata, and so in units."""
    key: bytes = schema.remove_metadata().serialize().to_pybytes()
    return key

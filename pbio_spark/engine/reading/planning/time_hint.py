"""The hint for formats that cannot merge because they store the same microseconds under different types.

Up to release 1.3.0, `pbio convert` stored the instants of Spark's Parquet as `timestamp_ntz`, and its intervals as
plain integers. A folder that a daily job fills has these beside `timestamp` and `interval`. The hint names one type
with all columns, and has an entry of `transforms` from it to each other type of the folder.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import reduce
from typing import Any

from ecode.support.remedies import Remedy
from ecode.types import INT64, Field, Record, Struct
from morph import MorphError
from morph.comparison.convertible import shape
from morph.places import member
from morph.transforms import record_to_meaning
from morph.twins import has_null_elements, without_nulls
from morph.units import Path, record_to_fields, record_to_leaves, struct_at
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.merge import extends, merge
from pbio_spark.formats.record_json import record_to_json

_LATER_TYPES = {"timestamp_ntz": "timestamp", None: "interval"}


def suggest_time_transforms(formats: Sequence[Format]) -> str | None:
    """Return the options that read some formats together, or None unless their times alone keep them from merging."""
    try:
        outdated = _find_outdated(formats)
        if not any(outdated.values()):
            return None
        union = merge(_retype(format_.record, paths) for format_, paths in outdated.items())
    except PbioError, MorphError:
        return None
    widest = next((format_ for format_ in formats if _holds(format_.record, union)), None)
    reader = widest.id.hex() if widest else json.loads(record_to_json(union))
    entries = {_type_key(format_.record): _make_entry(reader, format_, paths) for format_, paths in outdated.items()}
    entries.pop(_type_key(widest.record if widest else union), None)
    return Remedy(
        "if the times count the same microseconds in UTC, as those that `pbio convert` took from Spark's "
        "Parquet before and since release 1.4.0 do, give {transforms}={} and {readerFormat}={}",
        json.dumps(list(entries.values())),
        reader if widest else json.dumps(reader),
    )


def _find_outdated(formats: Sequence[Format]) -> dict[Format, list[Path]]:
    """Return for each format the fields that have their later type in another."""
    leaves = {format_: record_to_leaves(format_.record).items() for format_ in formats}
    logical_types = {(path, field.notes.logical) for fields in leaves.values() for path, field in fields}
    return {
        format_: [path for path, field in fields if (path, _later_type(field)) in logical_types]
        for format_, fields in leaves.items()
    }


def _later_type(field: Field) -> str:
    """Return the logical type that the field may have in later files, or an empty text."""
    may_be_microseconds = shape(field.type).core == INT64 and field.notes.units is None
    return _LATER_TYPES.get(field.notes.logical, "") if may_be_microseconds else ""


def _retype(record: Record, paths: Sequence[Path]) -> Record:
    """Give some fields their later types."""
    places = {(struct_at(record, path[:-1]).name, path[-1]) for path in paths}

    def retype(struct: Struct, field: Field) -> Field:
        if (struct.name, field.name) not in places:
            return field
        return replace(field, notes=replace(field.notes, logical=_later_type(field)))

    structs = (
        Struct(struct.name, tuple(retype(struct, field) for field in struct.fields)) for struct in record.structs
    )
    return Record(tuple(structs))


def _holds(record: Record, union: Record) -> bool:
    """Whether a reader of a type gets every value of the union, including the nulls in arrays."""
    with_nulls = (path for path, field in record_to_fields(union).items() if has_null_elements(field))
    return extends(record, union) and all(has_null_elements(record_to_fields(record)[path]) for path in with_nulls)


def _type_key(record: Record) -> Record:
    """One entry serves all formats that differ only in how they store nulls."""
    return record_to_meaning(without_nulls(record))


def _make_entry(reader: str | Mapping[str, Any], format_: Format, paths: Sequence[Path]) -> dict[str, Any]:
    def copy_from(side: str) -> dict[str, str]:
        # The factor says that the stored number is meant. A bare name would be a copy, which compares the types.
        return {".".join(path): f"{reduce(member, path, side)} * 1" for path in paths}

    entry = {"from": reader, "to": format_.id.hex(), "changes": copy_from("new")}
    return {**entry, "upgrade": copy_from("old")} if paths else entry

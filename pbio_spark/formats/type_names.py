"""The types of fields, spelled as in the JSON of a record type: `timestamp`, `decimal(10,2)`, `float64[]`."""

from __future__ import annotations

import json
from functools import cached_property

from ecode.types import Field, Record
from morph.evolution.changes import type_text
from pbio_spark.formats.record_json import record_to_json


class TypeNames:
    """The names of the types of the fields of some records.

    >>> from pbio_spark import parse_record
    >>> order = parse_record({"Order": {"at": "timestamp", "prices": "decimal(10,2)[]"}})
    >>> list(map(TypeNames(order).spell, order.fields))
    ['timestamp', 'int32', 'decimal(10,2)[]']
    """

    def __init__(self, *records: Record) -> None:
        self._records = records

    def spell(self, field: Field) -> str:
        """The type of a field. Bits and the names of values, which are no part of a type in JSON, follow it."""
        has_more = field.notes.bits or field.notes.symbols or field.notes.constants
        return type_text(field) if has_more or field not in self._spellings else self._spellings[field]

    def spell_with_unit(self, field: Field) -> str:
        return self.spell(field) + f" in {field.notes.units}" * bool(field.notes.units)

    @cached_property
    def _spellings(self) -> dict[Field, str]:
        spellings = {}
        for record in self._records:
            described = json.loads(record_to_json(record))
            for struct in record.structs:
                for field in struct.fields:
                    match described[struct.name].get(field.name):
                        case {"logical": _}:  # which has no name as a type
                            pass
                        case str(spelling) | [str(spelling), _] | {"type": str(spelling)}:
                            spellings[field] = spelling
        return spellings

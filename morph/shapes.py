"""The *shape* of a record type: the part of it that all formats of one version share.

Another order of fields, or room for nulls, makes no new version. A unit does:

>>> from ecode.types import FLOAT64, INT32, Field, Notes, Pointer, record
>>> plain = record("node", [Field("id", INT32), Field("load", FLOAT64)])
>>> nullable = record("node", [Field("load", Pointer(FLOAT64)), Field("id", INT32)])
>>> with_unit = record("node", [Field("id", INT32), Field("load", FLOAT64, Notes(units="%"))])
>>> record_to_shape(plain) == record_to_shape(nullable), record_to_shape(plain) == record_to_shape(with_unit)
(True, False)
"""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache

from ecode.types import Record, Struct
from morph.transforms import record_to_version


@lru_cache(maxsize=1 << 12)
def record_to_shape(record: Record) -> Record:
    """Strip a record type of what makes no new version: order, defaults, comments, and the storage of nulls."""

    def strip(struct: Struct) -> Struct:
        fields = (replace(f, notes=replace(f.notes, comment=None)) if f.notes.comment else f for f in struct.fields)
        return Struct(struct.name, tuple(fields))

    return Record(tuple(map(strip, record_to_version(record).structs)))

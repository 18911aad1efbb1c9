"""The types of partition columns, which a written file notes in its name: `part-00000-….k1-s-i64.ffs`.

`k1` is the version of the note. A code for each `k=v` folder above the file follows, the outermost first; it is `x`
where the writer knows no type. So the types appear together with the file, stay with it in a copy, and cost a listing
nothing.

>>> note = types_to_note([pa.string(), pa.int64()])
>>> note, name_to_types(f"fw=1.10/day=3/part-0{note}.ffs.zst")
('.k1-s-i64', (DataType(string), DataType(int64)))
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import FOLDER_TYPES

_TYPES = {"s": pa.string(), "d": pa.date32(), "i8": pa.int8(), "i16": pa.int16(), "i32": pa.int32(), "i64": pa.int64()}
_NOTE = re.compile(r"(?:\A|/)part-[0-9a-f-]+\.k([1-9]\d*)-([^./]+)\.ffs(?:\.\w+)?\Z")
_UNNOTED = re.compile(r"/part-(\d{8}-)?\d{5}-[0-9a-f]{8}[0-9a-f-]*\.ffs(\.\w+)?\Z")


def is_of_earlier_release(path: str) -> bool:
    """Whether a file in a `k=v` folder has the name that releases up to 1.8.0 gave it, without a note."""
    return _UNNOTED.search(path, max(path.rfind("/"), 0)) is not None


def types_to_note(types: Iterable[pa.DataType | None]) -> str:
    """The part of a name before `.ffs`; empty without partition columns."""
    codes = list(map(_to_code, types))
    return "-".join((f".k{FOLDER_TYPES.version}", *codes)) if codes else ""


def _to_code(type_: pa.DataType | None) -> str:
    """An unsigned column gets the next signed type, as a field does, but for `uint64`: a decimal cannot be a folder."""
    if type_ is None:
        return "x"
    if pa.types.is_integer(type_):
        return f"i{min(64, type_.bit_width * (2 if pa.types.is_unsigned_integer(type_) else 1))}"
    return "d" if pa.types.is_date(type_) else "s"


def name_to_types(path: str) -> tuple[pa.DataType | None, ...]:
    """The types of the innermost folders above a file; none if another program has named it.

    Raises LaterVersionError for the note of a later release.
    """
    note = _NOTE.search(path, max(path.rfind("/"), 0))
    try:
        return () if note is None else _parse(note[1], note[2])
    except PbioError as error:
        raise error.at(file=path) from None


@lru_cache(maxsize=256)
def _parse(version: str, codes: str) -> tuple[pa.DataType | None, ...]:
    FOLDER_TYPES.version_of({FOLDER_TYPES.key: int(version)})
    return tuple(map(_TYPES.get, codes.split("-")))

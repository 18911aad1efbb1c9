"""Structures and arrays of a fixed size as plain columns, for CSV. They are named as pyulog names them.

Arrow's lists do not show their size, so it comes from the record types:

>>> from pbio_spark.formats import Format
>>> imu = Format.of({"imu": {"gyro": "float64[2]", "at": "point"}, "point": {"x": "float64"}})
>>> flatten(pa.record_batch({"gyro": [[1.0, 2.0]], "at": [{"x": 3.0}]}), [imu.record]).to_pylist()
[{'gyro[0]': 1.0, 'gyro[1]': 2.0, 'at.x': 3.0}]
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import pyarrow as pa
import pyarrow.compute as pc

from ecode.types import Record
from morph.comparison.convertible import shape
from morph.units import Path, field_at
from pbio_spark.base.errors import PbioError

MAX_ELEMENTS = 16_384
"""The most columns that one column may become. A spreadsheet has no more."""


def flatten(batch: pa.RecordBatch, types: Sequence[Record]) -> pa.RecordBatch:
    """An array gets as many columns as it has elements in the largest of the types. Missing elements are null.

    Raises PBIO_UNSUPPORTED_TYPE for a map, an array of a varying or huge size, and a name that is taken.
    """
    columns: dict[str, pa.Array] = {}
    for name, column in zip(batch.schema.names, batch.columns, strict=True):
        for count, (flat_name, values) in enumerate(_list_parts(name, column, (name,), 0, types)):
            if count == MAX_ELEMENTS:
                raise _refuse(name, f"has more than {MAX_ELEMENTS:,} elements")
            if flat_name in columns:
                raise _refuse(flat_name, "is also the name of a part of another column")
            columns[flat_name] = values
    return pa.record_batch(columns)


def _list_parts(
    name: str, column: pa.Array, path: Path, dimension: int, types: Sequence[Record]
) -> Iterator[tuple[str, pa.Array]]:
    """`column` holds the field at `path`, of which the first `dimension` indices have been chosen."""
    if not pa.types.is_nested(column.type):
        yield name, column
    elif pa.types.is_struct(column.type) and column.type.num_fields:
        for member, values in zip(column.type, column.flatten(), strict=True):
            yield from _list_parts(f"{name}.{member.name}", values, (*path, member.name), 0, types)
    elif pa.types.is_list(column.type) and (size := _find_size(path, dimension, types)):
        lengths = pc.list_value_length(column)
        if pc.any(pc.greater(lengths, size)).as_py():  # a program has made the column
            raise _refuse(name, f"has more than the {size} elements of its field")
        for index in range(size):
            positions = pc.if_else(pc.greater(lengths, index), pc.add(column.offsets[:-1], index), None)
            yield from _list_parts(f"{name}[{index}]", column.values.take(positions), path, dimension + 1, types)
    else:
        raise _refuse(name, f"is of type {column.type}, without a fixed size")


def _find_size(path: Path, dimension: int, types: Sequence[Record]) -> int:
    """The largest extent of one dimension of a field; 0 if it varies from record to record, or no type has it."""
    fields = filter(None, (field_at(record, path) for record in types))
    extents = [extent for field in fields for extent in shape(field.type).dims[dimension : dimension + 1]]
    fixed = [extent for extent in extents if isinstance(extent, int)]
    return max(fixed, default=0) if fixed == extents else 0


def _refuse(name: str, flaw: str) -> PbioError:
    reason = f"a CSV file cannot hold the column {name}, which {flaw}"
    hint = "write Parquet, Arrow or JSON lines; or choose other columns with --columns"
    return PbioError("PBIO_UNSUPPORTED_TYPE", reason, hint=hint)

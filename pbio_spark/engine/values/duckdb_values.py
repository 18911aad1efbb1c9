"""The values of DuckDB that change on their way to Arrow, which only the types of their relation reveal."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

import pyarrow as pa

from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.engine.values.leaves import list_leaves
from pbio_spark.engine.values.losses import warn_of_encoding

_NESTED: Final = frozenset({"list", "array", "map", "struct", "tuple"})
_ENCODED: Final = frozenset({"bit", "variant"})
"""The types that Arrow gets as DuckDB's internal bytes."""


def check_relation(relation: Any, batches: pa.RecordBatchReader, target: str) -> pa.RecordBatchReader:
    """Warn of columns that arrive encoded. The batches raise PBIO_BAD_VALUE for a number that has wrapped around."""
    unsigned = []
    for column, type_ in enumerate(relation.types):
        for leaf, kind in enumerate(_list_leaf_kinds(type_)):
            if kind in _ENCODED:
                warn_of_encoding(target, batches.schema.names[column], f"DuckDB's {kind.upper()}")
            elif kind == "uhugeint":
                unsigned.append((column, leaf))
    if not unsigned:
        return batches
    return pa.RecordBatchReader.from_batches(batches.schema, (_check_signs(batch, unsigned) for batch in batches))


def _list_leaf_kinds(type_: Any) -> Iterator[str]:
    """Name DuckDB's type for each array that `list_leaves` gives."""
    if type_.id in _NESTED:
        for _, child in type_.children:
            if not isinstance(child, int):  # the length of an array
                yield from _list_leaf_kinds(child)
    else:
        yield from [type_.id] * (2 if type_.id == "variant" else 1)  # Arrow gets its metadata and its value


def _check_signs(batch: pa.RecordBatch, unsigned: list[tuple[int, int]]) -> pa.RecordBatch:
    import pyarrow.compute as pc

    for column, leaf in unsigned:
        numbers = list(list_leaves(batch.column(column)))[leaf]
        if pa.types.is_decimal(numbers.type) and (least := pc.min(numbers).as_py() or 0) < 0:
            reason = f"{int(least) + 2**128} has more than 38 digits"
            field = path_to_text((batch.schema.names[column],))
            raise PbioError("PBIO_BAD_VALUE", reason, field=field, hint="cast the column to VARCHAR")
    return batch

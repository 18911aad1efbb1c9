"""Collects the names of an enumeration's values from all versions, for the formats that lack them.

FFS's own writers leave no symbols in a format; this package's do. A column of names takes those of the versions that
have them. If versions name numbers differently, numbers have no common meaning: such a column must be one of names.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

import pyarrow as pa

from ecode.types import Array, Basic, Field, Kind, Pointer, Record, Ref, Struct
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.formats.arrow.mapping import Symbols
from pbio_spark.formats.arrow.names import Names


def schema_to_symbols(schema: pa.Schema, records: Iterable[Record], aliases: Mapping[str, str]) -> dict[str, Symbols]:
    """Return the symbols of each enumeration column by path. A column gets none if versions contradict each other.

    Raises PBIO_INCOMPATIBLE_TYPE where they contradict each other and the column is one of numbers.

    >>> from ecode.types import ENUMERATION, Notes, record
    >>> plain = record("r", [Field("c", ENUMERATION)])
    >>> named = record("r", [Field("c", ENUMERATION, Notes(symbols=(("RED", 0), ("GREEN", 1))))])
    >>> schema_to_symbols(pa.schema([("c", pa.string())]), [plain, named], {})
    {'c': (('RED', 0), ('GREEN', 1))}
    """
    names: dict[str, dict[int, str]] = {}
    contradicting: set[str] = set()
    for record in records:
        for path, field, column_type in _enumerations(record, record.structs[0], list(schema), aliases, ()):
            known = names.setdefault(path, {})
            for symbol, number in field.notes.symbols:
                if known.setdefault(number, symbol) == symbol:
                    continue
                contradicting.add(path)
                if not pa.types.is_string(column_type):
                    raise PbioError(
                        "PBIO_INCOMPATIBLE_TYPE",
                        f"{number} means {known[number]!r} in one version, {symbol!r} in another",
                        field=path_to_text(path.split(".")),
                        hint="numbers would mix them: ask for the names, STRING",
                    )
    return {
        path: () if path in contradicting else tuple((symbol, number) for number, symbol in known.items())
        for path, known in names.items()
    }


def _enumerations(
    record: Record, struct: Struct, wanted: list[pa.Field], aliases: Mapping[str, str], path: tuple[str, ...]
) -> Iterator[tuple[str, Field, pa.DataType]]:
    """Yield the path, field and column type of each requested enumeration. The columns bound the recursion."""
    for column in wanted:
        column_path = (*path, column.name)
        field = Names(aliases).find(struct, column.name, column_path)
        if field is None:
            continue
        field_type = field.type
        column_type = column.type
        while isinstance(field_type, Array | Pointer):
            field_type = field_type.element if isinstance(field_type, Array) else field_type.target
        while pa.types.is_list(column_type):
            column_type = column_type.value_type
        if isinstance(field_type, Basic) and field_type.kind is Kind.ENUMERATION:
            yield ".".join(column_path), field, column_type
        elif isinstance(field_type, Ref) and pa.types.is_struct(column_type):
            yield from _enumerations(record, record.struct(field_type.name), list(column_type), aliases, column_path)

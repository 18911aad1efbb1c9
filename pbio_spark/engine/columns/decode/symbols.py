"""Collects the names of an enumeration's values from all versions, for the formats that lack them.

FFS's own writers leave no symbols in a format; this package's do. A column of names takes those of the versions that
have them. If versions name numbers differently, numbers have no common meaning: such a column must be one of names.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

import pyarrow as pa

from ecode.types import Field, Kind, Record, Struct
from morph.comparison.convertible import shape
from morph.units import unwrap_items
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.formats.arrow.mapping import Symbols
from pbio_spark.formats.arrow.names import Names
from pbio_spark.formats.arrow.nesting import find_element, list_parts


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
        core = shape(unwrap_items(record, field).type).core
        if isinstance(core, str):
            yield from _enumerations(record, record.struct(core), list_parts(column.type), aliases, column_path)
        elif core.kind is Kind.ENUMERATION:
            yield ".".join(column_path), unwrap_items(record, field), find_element(column.type)

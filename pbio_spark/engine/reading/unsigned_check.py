"""Finds values that a reader's unsigned field cannot hold, although its column can.

Spark has no unsigned types, so the column of a `uint8` is a `SMALLINT`. If a sender widens the field, 300 and -5 pass
the converter, which only checks the column's type. They are delivered, with a doubt.

Planning finds the columns that a format may overfill, and only their values are looked at. Most reads have none.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

import pyarrow as pa

from ecode.types import Basic, Field, Kind, Record
from morph.comparison.convertible import shape
from morph.effects import Copy, Unwritten
from morph.planning.columns import fold
from morph.units import Path, record_to_leaves, units_differ
from pbio_spark.base.doubts import Doubt, report_doubt, resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.metadata import nested_fields

if TYPE_CHECKING:
    from morph.planning.format_plan import FormatPlan
    from pbio_spark.engine.columns import Item
    from pbio_spark.engine.reading.plan import ReadPlan
    from pbio_spark.engine.reading.request import Selection

_CODE = "PBIO_VALUE_BEYOND_TYPE"


class UnsignedColumn(NamedTuple):
    """A column, or a part of one, whose field in the reader's type is an unsigned integer of so many bits."""

    path: Path
    bits: int


def wants_unsigned(selection: Selection) -> bool:
    """Whether the reader's types have any unsigned field."""
    fields = (field for record in _list_reader_types(selection) for field in record_to_leaves(record).values())
    return any(map(_unsigned_bits, fields))


def find_unsigned_columns(selection: Selection, sources: FormatPlan) -> Iterator[UnsignedColumn]:
    """Give the unsigned columns that one format fills with anything but a copy of a field that fits."""
    wanted_types = list(map(_fold_leaves, _list_reader_types(selection)))
    stored = _fold_leaves(sources.record)
    reached = {fold(path): path for path in record_to_leaves(sources.reached)}
    for path, column in nested_fields(selection.data_schema):
        alias = (*path[:-1], selection.aliases.get(".".join(path), path[-1]))
        names = fold(path), fold(alias)
        wanted = [fields[name] for fields in wanted_types for name in names if name in fields]
        widths = list(map(_unsigned_bits, wanted))
        filled = next((reached[name] for name in names if name in reached), None)
        if not wanted or not all(widths) or filled is None or not _is_wider(column.type, max(widths)):
            continue
        effect = sources.effect_at(filled)
        source = stored.get(fold(effect.source)) if isinstance(effect, Copy) else None
        if not isinstance(effect, Unwritten) and not (source and _always_fits(source, wanted[0])):
            yield UnsignedColumn(path, max(widths))


def _list_reader_types(selection: Selection) -> list[Record]:
    """Return the types that the columns show. Those of a reader's `transform` show none."""
    request = selection.request
    return [] if request is None or request.transform is not None else [record for _, record in request.reader.types]


def _fold_leaves(record: Record) -> dict[Path, Field]:
    return {fold(path): field for path, field in record_to_leaves(record).items()}


def _unsigned_bits(field: Field) -> int:
    """Return 0 for a field of any other kind."""
    core = shape(field.type).core
    return 8 * core.size if isinstance(core, Basic) and core.kind is Kind.UNSIGNED else 0


def _always_fits(source: Field, wanted: Field) -> bool:
    is_narrow = 0 < _unsigned_bits(source) <= _unsigned_bits(wanted)
    return is_narrow and not units_differ(source.notes.units, wanted.notes.units)


def _is_wider(column: pa.DataType, bits: int) -> bool:
    """Whether a column shows a field's numbers as they are. With `unsignedLongAs=long`, large ones are negative."""
    while pa.types.is_list(column):
        column = column.value_type
    return bool(pa.types.is_decimal(column) or (pa.types.is_integer(column) and bits < 64))


def check_batch(plan: ReadPlan, columns: Iterable[UnsignedColumn], batch: pa.RecordBatch, place: str) -> None:
    """Warn of each column with a value beyond its field. Under `strict=all`, raise PBIO_VALUE_BEYOND_TYPE."""
    import pyarrow.compute as pc  # which is slow to load, and most tasks never need

    for column in columns:
        if (values := _flatten(batch.to_struct_array(), column.path)) is not None:
            _check_values(plan, column, pc.min_max(values).as_py().values(), place)


def with_row_check(plan: ReadPlan, format_id: bytes, convert: Callable[[Item], Any]) -> Callable[[Item], Any]:
    """Add the check to `SingleConverter.convert`. Like every other error, it leaves this one to the batch's decoder."""
    if not (columns := plan.unsigned.get(format_id)):
        return convert
    row_type = pa.struct(plan.selection.data_schema)

    def convert_and_check(item: Item) -> Any:
        if isinstance(row := convert(item), dict):
            try:
                for column in columns:
                    _check_values(plan, column, _list_values(row, row_type, column.path), None)
            except PbioError:
                return None
        return row

    return convert_and_check


def _flatten(array: pa.Array, path: Path) -> pa.Array | None:
    """Return the values at a path, or None if the query has pruned it."""
    if pa.types.is_map(array.type):  # pyarrow cannot flatten it
        array = array.view(pa.list_(array.type.field(0)))
    if pa.types.is_list(array.type):
        return _flatten(array.flatten(), path)
    if not path:
        return array
    index = array.type.get_field_index(path[0])
    return None if index < 0 else _flatten(array.flatten()[index], path[1:])


def _list_values(value: Any, type_: pa.DataType, path: Path) -> Iterator[Any]:
    """Give the values at a path of a row."""
    if value is None:
        return
    if pa.types.is_list(type_):
        for element in value:
            yield from _list_values(element, type_.value_type, path)
    elif pa.types.is_map(type_):
        side = int(path[0] == type_.item_field.name)
        for pair in dict(value).items():
            yield from _list_values(pair[side], (type_.key_type, type_.item_type)[side], path[1:])
    elif path:
        yield from _list_values(value[path[0]], type_.field(path[0]).type, path[1:])
    else:
        yield value


def _check_values(plan: ReadPlan, column: UnsignedColumn, values: Iterable[Any], place: str | None) -> None:
    beyond = next((value for value in values if value is not None and not 0 <= value < 1 << column.bits), None)
    if beyond is None or plan.strict == "silent":
        return
    name = ".".join(column.path)
    has_warned = any((doubt.code, doubt.column) == (_CODE, name) for doubt in tuple(plan.reported))
    if not has_warned or resolve_strict(plan.strict) == "all":
        reason = f"the column {name!r} has the value {beyond}, which does not fit the reader's type, uint{column.bits}"
        hint = "read the records as their sender's version, or as a type in which this field is wider or signed"
        report_doubt(Doubt(_CODE, reason, hint, name, is_new=True), plan.strict, place=place, reported=plan.reported)

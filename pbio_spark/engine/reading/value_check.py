"""Looks at delivered values for what the converter, which only checks the type of a column, lets pass.

    the column                                    the doubt
    the `SMALLINT` of a reader's `uint8`          300 or -5
    the `STRING` of a reader's enumeration        a name that it lacks

Planning finds the columns in which a format may have such values, and only these are looked at. Most reads have none.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

import pyarrow as pa

from ecode.types import Basic, Field, Kind, Record
from morph.comparison.convertible import shape
from morph.effects import Copy, Unwritten
from morph.planning.columns import fold
from morph.planning.format_plan import ColumnSource, FormatPlan
from morph.units import Path, path_to_column, record_to_leaves, units_differ
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt, resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.changed_values import with_item_probes
from pbio_spark.formats.arrow.nesting import find_element, nested_fields

if TYPE_CHECKING:
    from pbio_spark.engine.columns import Item
    from pbio_spark.engine.reading.plan import ReadPlan
    from pbio_spark.engine.reading.request import Selection


class CheckedColumn(NamedTuple):
    """A column, or a part of one, with one of the two checks.

    Attributes:
        bits: the width of the reader's unsigned field.
        dropped_names: the sender's names that the reader's enumeration lacks.
    """

    path: Path
    bits: int = 0
    dropped_names: tuple[str, ...] = ()


def may_need_checks(selection: Selection) -> bool:
    """Whether any column is of a sort that is checked."""
    if selection.request is None or selection.request.transform is not None:
        return False
    fields = (field for record in _list_reader_types(selection) for field in record_to_leaves(record).values())
    return any(_unsigned_bits(field) or field.notes.symbols for field in fields)


def find_checked_columns(selection: Selection, sources: FormatPlan) -> Iterator[CheckedColumn]:
    """Give the columns whose values must be looked at in the records of one format."""
    yield from _find_unsigned(selection, sources)
    columns = {fold(path): (path, find_element(column.type)) for path, column in nested_fields(selection.data_schema)}
    stored = record_to_leaves(sources.record)
    wanted_types = list(map(_fold_leaves, _list_reader_types(selection)))
    for field in record_to_leaves(sources.reached):
        source = sources.sources.get(field) or ColumnSource(Copy(field), ())
        origins = [stored[origin] for origin in source.effect.sources if origin in stored]
        if len(origins) != 1:
            continue
        name = fold(path_to_column(sources.reached, field))
        path, type_ = columns.get(name, ((), pa.null()))
        if source.effect == Copy(field) and pa.types.is_string(type_):
            known = {symbol for fields in wanted_types if name in fields for symbol, _ in fields[name].notes.symbols}
            if known and (dropped := tuple(symbol for symbol, _ in origins[0].notes.symbols if symbol not in known)):
                yield CheckedColumn(path, dropped_names=dropped)


def _find_unsigned(selection: Selection, sources: FormatPlan) -> Iterator[CheckedColumn]:
    """Give the unsigned columns that one format fills with anything but a copy of a field that fits."""
    wanted_types = list(map(_fold_leaves, _list_reader_types(selection)))
    stored = record_to_leaves(sources.record)
    reached = {fold(path_to_column(sources.reached, path)): path for path in record_to_leaves(sources.reached)}
    for path, column in nested_fields(selection.data_schema):
        alias = (*path[:-1], selection.aliases.get(".".join(path), path[-1]))
        names = fold(path), fold(alias)
        wanted = [fields[name] for fields in wanted_types for name in names if name in fields]
        widths = list(map(_unsigned_bits, wanted))
        filled = next((reached[name] for name in names if name in reached), None)
        if not wanted or not all(widths) or filled is None or not _is_wider(column.type, max(widths)):
            continue
        effect = sources.effect_at(filled)
        source = stored.get(effect.source) if isinstance(effect, Copy) else None
        if not isinstance(effect, Unwritten) and not (source and _always_fits(source, wanted[0])):
            yield CheckedColumn(path, max(widths))


def _list_reader_types(selection: Selection) -> list[Record]:
    """Return the types that the columns show. Those of a reader's `transform` show none."""
    request = selection.request
    return [] if request is None or request.transform is not None else [record for _, record in request.reader.types]


def _fold_leaves(record: Record) -> dict[Path, Field]:
    return {fold(path_to_column(record, path)): field for path, field in record_to_leaves(record).items()}


def _unsigned_bits(field: Field) -> int:
    """Return 0 for a field of any other kind."""
    core = shape(field.type).core
    kinds = () if field.notes.symbols else (Kind.UNSIGNED, Kind.ENUMERATION)
    return 8 * core.size if isinstance(core, Basic) and core.kind in kinds else 0


def _always_fits(source: Field, wanted: Field) -> bool:
    is_narrow = 0 < _unsigned_bits(source) <= _unsigned_bits(wanted)
    return is_narrow and not units_differ(source.notes.units, wanted.notes.units)


def _is_wider(column: pa.DataType, bits: int) -> bool:
    """Whether a column shows a field's numbers as they are. With `unsignedLongAs=long`, large ones are negative."""
    column = find_element(column)
    return bool(pa.types.is_decimal(column) or (pa.types.is_integer(column) and bits < 64))


def check_batch(plan: ReadPlan, columns: Iterable[CheckedColumn], batch: pa.RecordBatch, place: str) -> None:
    """Report each column with a value beyond its field, as the doubt PBIO_VALUE_BEYOND_TYPE."""
    import pyarrow.compute as pc  # which is slow to load, and most tasks never need

    for column in columns:
        if (values := _flatten(batch.to_struct_array(), column.path)) is None:
            continue
        if column.bits:
            _check_values(plan, column, pc.min_max(values).as_py().values(), place)
        else:
            _check_values(plan, column, values.unique().to_pylist(), place)


def with_row_check(plan: ReadPlan, format_id: bytes, convert: Callable[[Item], Any]) -> Callable[[Item], Any]:
    """Add the check to `SingleConverter.convert`. Like every other error, it leaves this one to the batch's decoder."""
    convert = with_item_probes(plan, format_id, convert)
    if not (columns := plan.checked.get(format_id)):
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
        yield None
    elif pa.types.is_list(type_):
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


def _check_values(plan: ReadPlan, column: CheckedColumn, values: Iterable[Any], place: str | None) -> None:
    doubt = _find_doubt(column, values)
    if doubt is None or plan.strict == "silent":
        return
    has_warned = any((known.code, known.column) == (doubt.code, doubt.column) for known in tuple(plan.reported))
    if not has_warned or resolve_strict(plan.strict):
        report_doubt(doubt, plan.strict, place=place, reported=plan.reported)


def _find_doubt(column: CheckedColumn, values: Iterable[Any]) -> Doubt | None:
    name = ".".join(column.path)
    for value in values:
        if value in column.dropped_names:
            reason = f"the column {name!r} has the value {value!r}, which the reader's enumeration lacks"
            hint = "read the records as their sender's version; or give the step an `upgrade` that replaces this name"
            return Doubt(DoubtKind.NAME_UNKNOWN_TO_READER, reason, hint, name)
        if column.bits and value is not None and not 0 <= value < 1 << column.bits:
            reason = (
                f"the column {name!r} has the value {value}, which does not fit the reader's type, uint{column.bits}"
            )
            hint = "read the records as their sender's version, or as a type in which this field is wider or signed"
            return Doubt(DoubtKind.VALUE_BEYOND_UNSIGNED, reason, hint, name)
    return None

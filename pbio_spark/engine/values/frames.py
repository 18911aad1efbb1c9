"""Data frames, structured arrays and Arrow streams -> Arrow columns."""

from __future__ import annotations

import ctypes
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import numpy as np
import pyarrow as pa

from ecode.types import Field, Pointer
from pbio_spark.base.errors import PbioError, step_to_text
from pbio_spark.engine.values.duckdb_values import check_relation
from pbio_spark.engine.values.losses import find_zones, warn_of_index, warn_of_zones
from pbio_spark.engine.values.object_columns import FieldTypes, objects_to_array
from pbio_spark.engine.values.objects import as_mapping
from pbio_spark.engine.values.rules import values_to_array
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.written import plain_type

FormatOf = Callable[[], Format | None]
"""The format that rows are for, which may cost something to find."""
TypesOf = Callable[[str], Sequence[pa.DataType]]
"""For rows whose format is not yet chosen: the types that a column of some name has in the target."""
_EXACT_OBJECTS = ("string", "bytes", "boolean", "decimal")
"""What pandas calls the columns of objects that pyarrow converts exactly."""


def as_rows(given: Any, format_of: FormatOf, target: str) -> Any:
    """One row as a list of it, and any table as Arrow's; anything else itself. Raises what `as_batches` raises."""
    if type(given) is list:
        return given
    if isinstance(given, pa.RecordBatch | pa.Table):
        warn_of_zones(given.schema, target)
        return given
    if isinstance(given, ctypes.Array):
        return list(given)
    if isinstance(as_mapping(given), Mapping):
        return [given]
    batches = as_batches(given, format_of, target)
    return given if batches is None else batches.read_all()


def is_scan(given: object) -> bool:
    """Whether `pbio_spark.scan` returned this, whose class lies in a higher layer."""
    return getattr(given, "_is_scan", False) is True


def as_batches(
    given: Any, format_of: FormatOf, target: str, types_of: TypesOf = lambda _: ()
) -> pa.RecordBatchReader | None:
    """The columns of a pandas frame, a structured array, or anything with `__arrow_c_stream__`; None for others.

    It warns of what records do not store, once for each `target`, a path or a channel. Raises PBIO_BAD_VALUE.
    """
    if (batches := _open_batches(given, format_of, target, types_of)) is not None:
        warn_of_zones(batches.schema, target)
    return batches


def _open_batches(given: Any, format_of: FormatOf, target: str, types_of: TypesOf) -> pa.RecordBatchReader | None:
    if isinstance(given, pa.RecordBatchReader):
        return given
    pandas = sys.modules.get("pandas")
    if pandas is not None and isinstance(given, pandas.Series):
        return None
    if pandas is not None and isinstance(given, pandas.DataFrame):
        return _table(_frame_columns(given, format_of(), target, types_of)).to_reader()
    polars = sys.modules.get("polars")
    if polars is not None and isinstance(given, polars.DataFrame) and not _is_arrow_like(given):
        return _table(_polars_columns(given, format_of(), types_of)).to_reader()
    if isinstance(given, np.ndarray) and given.dtype.names is not None and given.ndim == 1:
        return _table((name, given[name], _array_to_arrow) for name in given.dtype.names).to_reader()
    if is_scan(given):
        return given._read()  # Arrow's C interface would turn its errors, and Ctrl-C, into text.
    if not hasattr(given, "__arrow_c_stream__") or isinstance(given, type):
        return None
    try:
        batches = pa.RecordBatchReader.from_stream(given)
    except pa.ArrowInvalid as error:
        reason = f"the {type(given).__name__} is not a table: {error}"
        raise PbioError(
            "PBIO_BAD_VALUE", reason, hint="give a frame of named columns, in types that Arrow has"
        ) from None
    duckdb = sys.modules.get("duckdb")
    is_relation = duckdb is not None and isinstance(given, duckdb.DuckDBPyRelation)
    return check_relation(given, batches, target) if is_relation else batches


def find_gaps(given: Any) -> dict[str, pa.Array]:
    """The columns of a pandas frame that may be floats only because values are missing."""
    pandas = sys.modules.get("pandas")
    columns = given.items() if pandas is not None and isinstance(given, pandas.DataFrame) else ()
    return {str(name): pa.array(column) for name, column in columns if column.dtype == np.float64 and column.hasnans}


_Column = tuple[str, Any, Callable[[Any], pa.Array]]


def _table(columns: Iterator[_Column]) -> pa.Table:
    names, arrays = [], []
    for name, values, to_arrow in columns:
        try:
            arrays.append(to_arrow(values))
        except (pa.ArrowException, OverflowError, TypeError, ValueError) as error:
            hint = "give the column dense values of one type, with astype or cast, or write its rows as dicts"
            raise PbioError("PBIO_BAD_VALUE", str(error), field="$" + step_to_text(name), hint=hint) from None
        except PbioError as error:
            error.field = f"${step_to_text(name)}{error.field or ''}"
            raise
        names.append(name)
    return pa.Table.from_arrays(arrays, names)


def _is_arrow_like(frame: Any) -> bool:
    """Whether Arrow gets all columns of a Polars frame. Of objects it gets the addresses, and it lacks 128 bits."""
    return not any(dtype.is_object() or "Int128" in str(dtype) for dtype in set(frame.dtypes))


def _polars_columns(frame: Any, form: Format | None, types_of: TypesOf) -> Iterator[_Column]:
    wanted = {} if form is None else {field.name: field.type for field in record_to_arrow(form.record)}
    for series in frame.get_columns():
        name = series.name
        if not series.dtype.is_object():
            yield name, series, pa.chunked_array
        elif name in wanted:
            yield name, series.to_list(), partial(values_to_array, type_=wanted[name])
        else:
            yield name, series.to_list(), partial(objects_to_array, field_types=partial(types_of, name))


def _frame_columns(frame: Any, form: Format | None, target: str, types_of: TypesOf) -> Iterator[_Column]:
    """A named index is a column; so is an unnamed one, if the format has the field that Arrow makes of it."""
    wanted = {} if form is None else {field.name: field for field in record_to_arrow(form.record)}
    for level, label in enumerate(frame.index.names):
        if (name := f"__index_level_{level}__") in wanted and name not in frame.columns:
            frame = frame.assign(**{name: frame.index.get_level_values(level)})
        elif label is None or label in frame.columns:
            warn_of_index(frame, level, target)
    named = [name for name in frame.index.names if name is not None and name not in frame.columns]
    for name, series in (frame.reset_index(named) if named else frame).items():
        categories = getattr(series.dtype, "categories", None)  # whose zone pyarrow 20 would drop
        column = series.astype(series.cat.categories.dtype) if getattr(categories, "tz", None) else series
        field = None if form is None else form.record.structs[0].find(str(name))
        if field is None or field.name not in wanted:
            yield str(name), column, partial(_infer_series, field_types=partial(types_of, str(name)))
        else:
            if any(find_zones(wanted[field.name].type)):  # the conversion leaves only the field's zone
                with suppress(PbioError, pa.ArrowException, OverflowError, TypeError, ValueError):
                    warn_of_zones([pa.field(field.name, _infer_series(column).type)], target)
            yield field.name, column, partial(_series_to_arrow, field=field, type_=wanted[field.name].type)


def _infer_series(series: Any, field_types: FieldTypes = tuple) -> pa.Array:
    """A column of pandas in the type of its own values."""
    categories = getattr(series.dtype, "categories", None)
    objects = series if categories is None else categories
    if objects.dtype != object or sys.modules["pandas"].api.types.infer_dtype(objects) in _EXACT_OBJECTS:
        return pa.array(series)
    if categories is None:
        return objects_to_array(series.tolist(), field_types, is_pandas=True)
    try:
        values = objects_to_array(categories.tolist(), field_types, is_pandas=True)
    except PbioError:  # perhaps of a category that no row has
        return _infer_series(series.astype(object), field_types)
    codes = series.cat.codes.to_numpy()
    return values.take(pa.array(codes, mask=codes < 0))


def _series_to_arrow(values: Any, field: Field, type_: pa.DataType) -> pa.Array:
    """pandas guesses types: integers with missing values are floats, times lack a zone, the rest is text or objects."""
    kind, is_ = values.dtype.kind, pa.types
    if values.dtype == object:
        return values_to_array(values.where(values.notna(), None).tolist(), type_)
    if kind == "f" and is_.is_floating(type_):
        return pa.array(values, from_pandas=isinstance(field.type, Pointer) or field.notes.null_bit is not None)
    array = _infer_series(values)
    if array.null_count == len(array):
        return pa.nulls(len(array), type_)
    if is_.is_string(plain_type(array.type)) and not is_.is_string(type_):
        return values_to_array(array.to_pylist(), type_)
    if kind == "f" and is_.is_integer(type_):
        return array.cast(pa.int64())
    return array.cast(type_) if kind == "M" and is_.is_timestamp(type_) and type_.tz is not None else array


def _array_to_arrow(values: Any) -> pa.Array:
    if values.ndim > 1:
        items = _array_to_arrow(values.reshape(-1, *values.shape[2:]))
        return pa.FixedSizeListArray.from_arrays(items, values.shape[1])
    if values.dtype.names is not None:
        return pa.StructArray.from_arrays([_array_to_arrow(values[n]) for n in values.dtype.names], values.dtype.names)
    kind = values.dtype.kind
    if kind in "mM":
        values = _in_arrow_unit(values)
    if kind == "O":
        return objects_to_array(values.tolist())
    if kind == "V":
        return pa.array(values.tolist(), pa.binary())
    if kind in "SU" and _has_inner_nul(values):  # where Arrow would cut the text
        return pa.array(values.tolist()).cast(pa.string())
    array = pa.array(values.astype(values.dtype.newbyteorder("=")))
    return array.cast(pa.string()) if kind == "S" else array


def _in_arrow_unit(times: Any) -> Any:
    """Times or durations in a unit that Arrow has. It would take `M8[10ms]` for `M8[ms]`.

    Raises OverflowError, and PBIO_BAD_VALUE.
    """
    kind, (unit, multiple) = times.dtype.kind, np.datetime_data(times.dtype)
    if kind == "m" and unit in "YM":
        raise OverflowError(f"a duration of {times.dtype} has no fixed length")
    own = "s" if unit in ("Y", "M", "W", "D", "h", "m") and (kind, unit) != ("M", "D") else unit
    converted = times = times.astype(times.dtype.newbyteorder("="), copy=False)
    if (own, 1) != (unit, multiple):
        converted = times.astype(f"{kind}8[{own}]")
        if not np.array_equal(converted.astype(times.dtype), times, equal_nan=True):
            raise OverflowError(f"a value of {times.dtype} is out of range")
    if own == "D":  # of which Arrow would keep the lower 32 bits
        days = converted[~np.isnat(converted)].view(np.int64)
        if len(beyond := days[days != days.astype(np.int32)]):
            hint = "correct the value, or make it NaT"
            raise PbioError("PBIO_BAD_VALUE", f"{beyond[0]} days since 1970-01-01 do not fit a date", hint=hint)
    return converted


def _has_inner_nul(texts: Any) -> bool:
    letters = np.ascontiguousarray(texts).view("u1" if texts.dtype.kind == "S" else "u4")
    return bool(np.count_nonzero(letters) != np.char.str_len(texts).sum())

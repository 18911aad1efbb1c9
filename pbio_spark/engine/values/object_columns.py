"""A column of Python objects -> an Arrow array, whose type is inferred from all of its values.

pyarrow takes the type of the first value, and cuts the others to fit it. So the values are first looked at, one level
of nesting at a time, and pyarrow only gets those that it converts exactly. Other times pass through `rules`.

>>> objects_to_array([date(2024, 3, 1), datetime(2024, 3, 2, 17, 30)]).to_pylist()
[datetime.datetime(2024, 3, 1, 0, 0), datetime.datetime(2024, 3, 2, 17, 30)]
>>> objects_to_array([[("ok", 3)], []]).type
MapType(map<string, int64>)
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from itertools import chain, repeat
from operator import methodcaller
from types import NoneType
from typing import Any, Final, NoReturn, TypeAlias

import numpy as np
import pyarrow as pa

from pbio_spark.base.errors import PbioError, step_to_text
from pbio_spark.engine.values.objects import is_text_array, of_text_array
from pbio_spark.engine.values.rules import type_to_take
from pbio_spark.formats.arrow.schema import MAX_NESTING
from pbio_spark.formats.arrow.value_rules import short

FieldTypes: TypeAlias = Callable[[], Sequence[pa.DataType]]
"""Gives the types that a column has in the versions which it may be written as. That may read files."""

_Place: TypeAlias = tuple[str | None, ...]
"""The way to a part of a column: the names of fields, and None for the elements of a list or the entries of a map."""

_FAMILIES: Final[dict[str, tuple[type, ...]]] = {
    "time": (date, np.datetime64),
    "duration": (timedelta, np.timedelta64),  # before the numbers, since numpy counts it among them
    "number": (int, float, Decimal, np.number, np.bool_),
    "text": (str,),
    "bytes": (bytes, bytearray, memoryview),
    "dict": (Mapping,),
    "list": (list, tuple, set, np.ndarray, type({}.values())),
}
"""The classes whose values can share a column."""
_EXACT: Final = [{NoneType, int, float, Decimal}, *({NoneType, class_} for class_ in (str, bytes, bool, date))]
"""The usual sets of classes, which pyarrow converts exactly or refuses. They need no closer look."""
_NEVER_MISSING: Final = {bool, int, str, bytes, date, datetime, timedelta, dict, list, tuple, np.ndarray}
_TYPED_GAPS: Final = {np.float16, np.float32, np.datetime64, np.timedelta64}
"""The classes whose NaN or NaT counts towards the type of its column."""
_ARROW_UNITS: Final = {(unit, 1) for unit in ("s", "ms", "us", "ns")}


def objects_to_array(values: list[Any], field_types: FieldTypes = tuple, *, is_pandas: bool = False) -> pa.Array:
    """Convert the values without changing any.

    Args:
        field_types: tells what pandas does not show: that pairs are a map, and that numpy's times are instants.
        is_pandas: whether NaN, NaT and NA are missing values.

    Raises PBIO_BAD_VALUE, whose field is the path below the column, and what `pyarrow.array` raises.
    """
    column = _ObjectColumn(field_types, is_pandas)
    type_ = column.infer(values, ())
    if column.needs_normalizing:
        values = [column.normalize(value, type_) for value in values]
    return pa.array(values, type_, from_pandas=is_pandas)


class _ObjectColumn:
    def __init__(self, field_types: FieldTypes, is_pandas: bool) -> None:
        self._field_types = field_types
        self._is_pandas = is_pandas
        self.needs_normalizing = False
        """Whether `infer` has met values that pyarrow would change."""

    def infer(self, values: list[Any], place: _Place) -> pa.DataType:
        """Find the type that holds all values at one place of the column."""
        if len(place) > 2 * MAX_NESTING:
            raise PbioError("PBIO_BAD_VALUE", "the values are nested too deeply", hint="flatten the column")
        classes = set(map(type, values))
        if any(classes <= exact for exact in _EXACT):
            return pa.infer_type(values, from_pandas=self._is_pandas)
        present = self._drop_missing(values, classes)
        if len(present) < len(values):
            classes = set(map(type, present))
        families = {_find_family(class_) for class_ in classes}
        if len(families) > 1:
            _refuse_mixture(present, lambda value: _find_family(type(value)), place, "are of different kinds")
        if families == {"dict"}:
            self.needs_normalizing |= not all(issubclass(class_, dict) for class_ in classes)
            return self._infer_dicts(present, place)
        if families == {"list"}:
            return self._infer_lists(present, classes, place)
        if families == {"time"}:
            return self._infer_times(present, classes, place)
        if families == {"duration"}:
            return self._infer_durations(present, classes)
        if families == {"number"} and len(classes) > 1:
            return self._infer_mixed_numbers(present, classes)
        return pa.infer_type(present)

    def _drop_missing(self, values: list[Any], classes: set[type]) -> list[Any]:
        if classes <= _NEVER_MISSING:
            return values
        if not self._is_pandas or classes <= {NoneType, *_NEVER_MISSING}:
            return [value for value in values if value is not None]
        objects = np.fromiter(values, object, len(values))
        is_missing = sys.modules["pandas"].isna(objects)
        if not classes.isdisjoint(_TYPED_GAPS):
            is_missing &= [type(value) not in _TYPED_GAPS for value in values]
        return list(objects[~is_missing])

    def _infer_mixed_numbers(self, numbers: list[Any], classes: set[type]) -> pa.DataType:
        """pyarrow refuses a number that the type lacks, except that it cuts a float16 and wraps a uint64."""
        type_ = pa.infer_type(numbers)
        if bool in classes and any(issubclass(class_, float | np.floating) for class_ in classes):
            type_ = pa.float64()
        self.needs_normalizing |= not classes.isdisjoint({np.float16, np.uint64})
        return pa.float64() if np.float16 in classes and not pa.types.is_floating(type_) else type_

    def _list_stored(self, place: _Place) -> list[pa.DataType]:
        """Return the types that the versions have at a place."""
        types = list(self._field_types())
        for step in place:
            parts = (type_.field(number) for type_ in types for number in range(type_.num_fields))
            types = [part.type for part in parts if step in (None, part.name)]
        return [type_ for type_ in types if not pa.types.is_null(type_)]

    def _is_stored_as(self, place: _Place, has_kind: Callable[[pa.DataType], bool]) -> bool:
        """Whether some version has this place, and all that have it agree on a kind of type."""
        types = self._list_stored(place)
        return bool(types) and all(map(has_kind, types))

    def _infer_dicts(self, dicts: list[Mapping[Any, Any]], place: _Place) -> pa.DataType:
        names = dict.fromkeys(chain.from_iterable(dicts))
        if not all(isinstance(name, str) for name in names) or self._is_stored_as(place, pa.types.is_map):
            return self._infer_map([pair for one in dicts for pair in one.items()], place)
        return pa.struct([(name, self.infer([one.get(name) for one in dicts], (*place, name))) for name in names])

    def _infer_map(self, pairs: list[Any], place: _Place) -> pa.DataType:
        keys = self.infer([key for key, _ in pairs], (*place, None, "key"))
        items = self.infer([item for _, item in pairs], (*place, None, "value"))
        stored = next(filter(pa.types.is_map, self._list_stored(place)), pa.map_(pa.string(), pa.null()))
        # Without any value, a part takes the type that the target has.
        return pa.map_(
            stored.key_type if pa.types.is_null(keys) else keys, stored.item_type if pa.types.is_null(items) else items
        )

    def _infer_lists(self, lists: list[Any], classes: set[type], place: _Place) -> pa.DataType:
        if any(issubclass(class_, np.ma.MaskedArray) for class_ in classes):  # pyarrow would ignore the masks
            self.needs_normalizing = True
        if any(map(is_text_array, classes)):
            self.needs_normalizing, lists = True, list(map(of_text_array, lists))
        has_arrays = any(issubclass(class_, np.ndarray) for class_ in classes)
        elements = _sample_elements(lists) if has_arrays else list(chain.from_iterable(lists))
        if not all(type(element) is tuple and len(element) == 2 for element in elements):
            return pa.list_(self.infer(elements, (*place, None)))
        if not self._is_stored_as(place, pa.types.is_map):
            try:
                return pa.list_(self.infer(elements, (*place, None)))
            except PbioError:  # the halves of the pairs differ in kind
                pass
        return self._infer_map(elements, place)

    def _infer_times(self, times: list[Any], classes: set[type], place: _Place) -> pa.DataType:
        if classes == {date}:
            return pa.date32()
        if classes == {np.datetime64}:
            return self._infer_numpy_times(times, place)
        zones = list(map(getattr, times, repeat("tzinfo"), repeat(None)))
        if 0 < zones.count(None) < len(zones):
            reason = "are times with and without a zone"
            _refuse_mixture(times, lambda one: getattr(one, "tzinfo", None) is None, place, reason)
        if not all(issubclass(class_, datetime) for class_ in classes):
            self.needs_normalizing = True
            are_days = all(isinstance(one, date) and _is_midnight(one) for one in times)
            return pa.date32() if are_days else pa.timestamp("us")
        if classes != {datetime} and any(getattr(one, "nanosecond", 0) or not 0 < one.year < 10000 for one in times):
            self.needs_normalizing = True
        if zones.count(zones[0]) == len(zones):
            return pa.infer_type(times[:1])
        # A zone other than UTC is the one whose loss is worth a warning.
        return pa.infer_type([next(filter(methodcaller("utcoffset"), times), times[0])])

    def _infer_numpy_times(self, times: list[Any], place: _Place) -> pa.DataType:
        units = {np.datetime_data(one.dtype) for one in times}
        zone = "UTC" if self._is_stored_as(place, lambda type_: bool(getattr(type_, "tz", None))) else None
        if len(units) == 1 and units <= _ARROW_UNITS:
            return pa.timestamp(units.pop()[0], zone)
        self.needs_normalizing = True
        return pa.date32() if units == {("D", 1)} else pa.timestamp("us", zone)

    def _infer_durations(self, durations: list[Any], classes: set[type]) -> pa.DataType:
        if classes == {np.timedelta64}:
            units = {np.datetime_data(one.dtype) for one in durations}
            if len(units) == 1 and units <= _ARROW_UNITS:
                return pa.duration(units.pop()[0])
        if classes != {timedelta} and not all(map(_has_microseconds, durations)):
            self.needs_normalizing = True
        return pa.duration("us")

    def normalize(self, value: Any, type_: pa.DataType) -> Any:
        """Replace the parts of a value by those that pyarrow converts exactly. Raises PBIO_BAD_VALUE."""
        is_ = pa.types
        if value is np.ma.masked or value is None:
            return None
        if self._is_pandas and not isinstance(value, Collection) and sys.modules["pandas"].isna(value):
            return None
        if is_.is_struct(type_):
            return {field.name: self.normalize(value.get(field.name), field.type) for field in type_}
        if is_.is_map(type_):
            pairs = value.items() if isinstance(value, Mapping) else value
            return [(self.normalize(key, type_.key_type), self.normalize(item, type_.item_type)) for key, item in pairs]
        if is_.is_list(type_):
            return [self.normalize(element, type_.value_type) for element in of_text_array(value)]
        is_time = is_.is_date(type_) or is_.is_timestamp(type_) or is_.is_duration(type_)
        if is_time:
            return type_to_take(type_)(value)
        is_mixed = isinstance(value, np.float16 | np.uint64) and type_ != pa.from_numpy_dtype(value.dtype)
        return value.item() if is_mixed else value


def _find_family(class_: type) -> str:
    if is_text_array(class_):
        return "list"
    return next((family for family, classes in _FAMILIES.items() if issubclass(class_, classes)), "other")


def _is_midnight(day: date) -> bool:
    return not isinstance(day, datetime) or (day.time() == time() and not getattr(day, "nanosecond", 0))


def _has_microseconds(duration: Any) -> bool:
    """Whether the fields of Python's timedelta hold a duration. pandas leaves them empty for its coarser units."""
    is_fine = isinstance(duration, timedelta) and getattr(duration, "unit", "us") in ("us", "ns")
    return is_fine and not getattr(duration, "nanoseconds", 0)


def _sample_elements(lists: list[Any]) -> list[Any]:
    """Return the elements of some lists. One element stands for all arrays of a dtype, which may be large."""
    elements: list[Any] = []
    dtypes: dict[np.dtype[Any], None] = {}
    for one in lists:
        if not isinstance(one, np.ndarray) or one.ndim != 1:
            elements.extend(one)
        elif one.dtype.hasobject:
            elements.extend(one.tolist())
        else:
            dtypes[one.dtype] = None
    return [*(np.zeros((), dtype)[()] for dtype in dtypes), *elements]


def _refuse_mixture(values: list[Any], kind_of: Callable[[Any], object], place: _Place, reason: str) -> NoReturn:
    first = values[0]
    other = next(value for value in values if kind_of(value) != kind_of(first))
    field = "".join("[]" if step is None else step_to_text(step) for step in place)
    hint = "convert all values of the column to one type"
    raise PbioError("PBIO_BAD_VALUE", f"{short(first)} and {short(other)} {reason}", field=field, hint=hint)

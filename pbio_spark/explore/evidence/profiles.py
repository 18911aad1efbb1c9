"""A sample of records -> the nulls, quantiles and frequent values of each field."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from ecode.types import Field, Record
from morph.units import Path, record_to_fields

Numbers: TypeAlias = npt.NDArray[np.float64]

SHARES = (0.1, 0.25, 0.5, 0.75, 0.9)
ENOUGH, VARIED = 20, 5
"""How many values are evidence, and how many different numbers are a measurement."""

_ITEMS = 4096
_MARKER = re.compile(r"-1|-?9{2,}(\.9+)?")
_LIMITS = {float(limit) for bits in (8, 16, 32, 64) for limit in (2**bits - 1, 2 ** (bits - 1) - 1, -(2 ** (bits - 1)))}


class Profile:
    """The sampled values of a field, or the items of its arrays, in their order. NaN counts as null."""

    def __init__(self, field: Field, by_origin: Sequence[Sequence[Any]]) -> None:
        values = [value for own in by_origin for value in own]
        self.field, self.count, self._by_origin = field, len(values), by_origin
        self._values = [value for value in values if value is not None and value == value]
        self.nulls = self.count - len(self._values)
        self.frequencies = Counter(self._values)
        self.is_evidence = len(self._values) >= ENOUGH

    @cached_property
    def numbers(self) -> Numbers:
        """Empty for text, times and truth values."""
        numbers = np.array([value for value in self._values if type(value) in (int, float)], np.float64)
        return numbers[np.abs(numbers) < 1e100]

    @cached_property
    def marker(self) -> float | None:
        """A customary stand-in for null that recurs: far from the other values, or as a spike among them."""
        distinct, counts = np.unique(self.numbers, return_counts=True)
        for place in np.argsort(-counts)[:VARIED].tolist() if self.is_evidence and len(distinct) > VARIED else ():
            value, others = float(distinct[place]), np.delete(distinct, place)
            is_bound = value == -1 and others[0] < 0  # as of a control from -1 to 1
            if counts[place] > 2 and not is_bound and (value in _LIMITS or _MARKER.fullmatch(f"{value:.7g}")):
                is_apart = np.abs(others - value).min() > np.ptp(others) / 2
                is_spike = counts[place] > 5 * np.delete(counts, place)[max(place - 3, 0) : place + 3].max()
                if is_apart or (is_spike and (abs(value) >= 999 or value < 0 <= others[0])):  # else it may be a bound
                    return value
        return None

    @cached_property
    def measured(self) -> Numbers:
        return self.numbers if self.marker is None else self.numbers[self.numbers != self.marker]

    @cached_property
    def is_measurement(self) -> bool:
        return int(np.count_nonzero(self.measured)) >= ENOUGH and len(np.unique(self.measured)) >= VARIED

    @cached_property
    def is_counter(self) -> bool:
        """Or a clock: its values depend on the length of a run."""
        steps = np.diff(self.measured)
        return bool((steps > 0).sum() > 10 * (steps < 0).sum() + VARIED)

    @cached_property
    def quantiles(self) -> Numbers:
        return np.quantile(self.measured, SHARES) if len(self.measured) else self.measured

    @cached_property
    def magnitudes(self) -> Numbers:
        """The quantiles of the logarithms, without signs and zeros."""
        return np.quantile(np.log(np.abs(self.measured[self.measured != 0])), SHARES)

    @cached_property
    def medians(self) -> list[float]:
        """Of the `magnitudes` in each file."""
        files = (Profile(self.field, [values]) for values in self._by_origin)
        return [file.magnitudes[2] for file in files if file.measured.any()] or [self.magnitudes[2]]

    @cached_property
    def spread(self) -> float:
        """Of the `magnitudes` between files. With few of them, the spread within them counts too."""
        return float(max(np.ptp(self.medians), np.ptp(self.magnitudes) / len(self.medians)))

    def measure_distance(self, other: Profile) -> float:
        """0 for equal distributions, and about 1 for those that barely overlap."""
        if self.is_measurement and other.is_measurement:
            return compare_quantiles(self.quantiles, other.quantiles)
        pairs = (self, other), (other, self)
        shared = [sum(n for value, n in a.frequencies.items() if value in b.frequencies) for a, b in pairs]
        return 1 - min(shared[0] / max(len(self._values), 1), shared[1] / max(len(other._values), 1))


Profiles: TypeAlias = Mapping[Path, Profile]


def compare_quantiles(first: Numbers, second: Numbers) -> float:
    width = min(first[-1] - first[0], second[-1] - second[0]) + 0.02 * abs(first[2])
    return float(np.abs(first - second).mean() / max(width, 1e-100))


def profile_fields(record: Record, sample: Sequence[pa.Table]) -> Profiles:
    """A structure has a profile without values."""
    fields = ((path, field) for path, field in record_to_fields(record).items() if not field.notes.hidden)
    return {path: Profile(field, [_list_values(table, path) for table in sample]) for path, field in fields}


def _list_values(table: pa.Table, path: Path) -> list[Any]:
    if (place := table.schema.get_field_index(path[0])) < 0:
        return []
    column = _to_items(table.column(place).combine_chunks())
    for name in path[1:]:
        if not pa.types.is_struct(column.type) or (place := column.type.get_field_index(name)) < 0:
            return []
        column = _to_items(column.flatten()[place])
    if pa.types.is_nested(column.type):
        return []
    if pa.types.is_temporal(column.type) or pa.types.is_decimal(column.type):  # Python has no room for some times
        column = column.cast(pa.string() if pa.types.is_temporal(column.type) else pa.float64(), safe=False)
    return list(column[:_ITEMS].to_pylist())


def _to_items(column: pa.Array) -> pa.Array:
    while pa.types.is_list(column.type) or pa.types.is_fixed_size_list(column.type):
        column = column.flatten()
    return column

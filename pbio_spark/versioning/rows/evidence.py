"""`RowEvidence`: what rows say about their version. It is hashable, so a choice can be cached by it.

>>> import pyarrow as pa
>>> columns = pa.schema([pa.field("length", pa.float64(), metadata={"units": "km"})])
>>> record_to_evidence(columns_to_record(columns, "trip"))
RowEvidence(paths=(('length',),), units=((('length',), 'km'),), tags=(), is_partial=False)
"""

from __future__ import annotations

from collections.abc import KeysView, Mapping
from dataclasses import dataclass
from functools import lru_cache

from ecode.types import Record
from morph.units import NO_UNITS, Path, Units, record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.written import columns_to_record


@dataclass(frozen=True, slots=True)
class RowEvidence:
    """
    Attributes:
        paths: of the columns or keys, and of their parts.
        units: those that the rows state, by path.
        tags: for each outermost column with a version tag, a format of the version that it was read as.
        is_partial: whether fields may be left out, as in a dict, a dataclass or an XML event. A table has all fields
            of its version, and may have more.
    """

    paths: tuple[Path, ...]
    units: tuple[tuple[Path, str], ...] = ()
    tags: tuple[tuple[Path, Format], ...] = ()
    is_partial: bool = False

    @property
    def untagged(self) -> list[Path]:
        tagged = dict(self.tags)
        return [path for path in self.paths if path[:1] not in tagged]

    def has_other_unit(self, record: Record) -> bool:
        """Whether the rows state another unit than a field of a type does."""
        return Units(self.units).conflict(record) is not None


def record_to_evidence(columns: Record, tags: Mapping[Path, Format] | None = None) -> RowEvidence:
    """The evidence of a table, from the record type of its columns."""
    units = NO_UNITS.stated_by(columns).wanted
    return RowEvidence(tuple(record_to_fields(columns)), units, tuple((tags or {}).items()))


@lru_cache(maxsize=1 << 10)
def read_as(record: Record) -> Record | None:
    """The type of the columns that a read gives; None if options decide them, as for a recursive type."""
    try:
        return columns_to_record(record_to_arrow(record), record.name)
    except PbioError:
        return None


def list_columns(record: Record) -> KeysView[Path]:
    """The paths of the columns that a read of a type gives, with their parts."""
    return record_to_fields(read_as(record) or record).keys()

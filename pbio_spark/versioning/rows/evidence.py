"""Collects what some rows say about their own version, before a write chooses one for them.

Rows that are written without a format can tell three things: the names of their fields, the units that they state, and
their *version tags*. A version tag is metadata that a read puts on a column, and names the version that it was read as.
A write gathers these in a `RowEvidence`, and `choose_version` compares it with each version.

A *path* is the tuple of names that leads to a field, such as `("gps", "alt")`. This table has one column, in km, so it
cannot be a version that has `length` in metres:

>>> import pyarrow as pa
>>> columns = pa.schema([pa.field("length", pa.float64(), metadata={"units": "km"})])
>>> evidence = record_to_evidence(columns_to_record(columns, "trip"))
>>> evidence
RowEvidence(paths=(('length',),), units=((('length',), 'km'),), tags=(), is_partial=False)
>>> evidence.has_other_unit(Format.of({"trip": {"length": {"type": "float64", "units": "m"}}}).record)
True

For the other side of that comparison, `read_as` and `list_columns` say which columns a table of a version has.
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
    """What some rows say about their version. It is hashable, so a choice can be cached by it.

    Attributes:
        paths: The paths of a table's columns or of a dict's keys, and of the fields nested in them.
        units: Each path for which the rows state a unit, with that unit.
        tags: Each outermost column that has a version tag, with a format of the version that it was read as. A version
            has several formats, such as one for each machine.
        is_partial: True if the rows may leave out fields, as a dict, a dataclass or an XML event may. A table has all
            fields of its version, and may have more.
    """

    paths: tuple[Path, ...]
    units: tuple[tuple[Path, str], ...] = ()
    tags: tuple[tuple[Path, Format], ...] = ()
    is_partial: bool = False

    @property
    def untagged(self) -> list[Path]:
        """List the paths whose outermost column has no version tag."""
        tagged = dict(self.tags)
        return [path for path in self.paths if path[:1] not in tagged]

    def has_other_unit(self, record: Record) -> bool:
        """Return True if the rows and `record` state different units for a field. Both must state one."""
        return Units(self.units).conflict(record) is not None


def record_to_evidence(columns: Record, tags: Mapping[Path, Format] | None = None) -> RowEvidence:
    """Return the evidence of a table.

    Args:
        columns: The record type that is made of the table's columns.
        tags: A format of the version that each tagged column was read as.
    """
    # These are the pairs of a path and the unit that its column states.
    units = NO_UNITS.stated_by(columns).wanted
    paths = tuple(record_to_fields(columns))
    return RowEvidence(paths, units, tuple((tags or {}).items()))


@lru_cache(maxsize=1 << 10)
def read_as(record: Record) -> Record | None:
    """Return the record type of the columns that a read of `record` gives.

    It can differ from `record`: an enumeration, for example, is read as a string. Return None if the options of the
    read decide the columns, as they do for a recursive type.
    """
    try:
        return columns_to_record(record_to_arrow(record), record.name)
    except PbioError:
        return None


def list_columns(record: Record) -> KeysView[Path]:
    """List the paths of the columns that a read of `record` gives, and of the fields nested in them.

    If options decide the columns, list the fields of `record` itself.
    """
    return record_to_fields(read_as(record) or record).keys()

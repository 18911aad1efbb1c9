"""What the footer of a Parquet file that Spark wrote says about its columns.

Spark stores instants as INT96, which has no zone, and intervals as plain integers. Their real types, and metadata such
as units and version tags, are only in Spark's own schema in the footer, which pyarrow ignores.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

import pyarrow as pa
import pyarrow.compute as pc

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.values.leaves import list_leaves
from pbio_spark.engine.values.losses import warn_of_calendar, warn_of_encoding
from pbio_spark.formats.arrow.metadata import SPARK_KEY
from pbio_spark.formats.arrow.spark_json_to_arrow import spark_json_to_arrow

_SCHEMA_KEY: Final = b"org.apache.spark.sql.parquet.row.metadata"
_VERSION_KEY: Final = b"org.apache.spark.version"
_LEGACY_KEYS: Final = frozenset({b"org.apache.spark.legacyDateTime", b"org.apache.spark.legacyINT96"})
_FIRST_COMMON_DAY: Final = datetime(1582, 10, 15, tzinfo=UTC)
_FIRST_COMMON_INSTANT: Final = datetime(1900, 1, 1, tzinfo=UTC)
"""From these on, Spark's legacy calendar agrees with today's."""


@dataclass(frozen=True, slots=True)
class SparkFooter:
    """Spark's description of one file.

    Attributes:
        columns: the JSON of each column, by its name.
        has_legacy_calendar: whether old dates and times are in the Julian calendar.
    """

    columns: Mapping[str, Any]
    has_legacy_calendar: bool

    def restore(self, stored: pa.Schema, path: str) -> pa.Schema:
        """Give the stored columns their real types and their metadata. Warns of a type that records lack."""
        return pa.schema(_restore_field(column, self.columns.get(column.name), path, column.name) for column in stored)

    def check_calendar(self, batch: pa.RecordBatch, path: str) -> None:
        """Warn of the columns with dates or times that Spark would move when it reads them."""
        if not self.has_legacy_calendar:
            return
        for name, column in zip(batch.schema.names, batch.columns, strict=True):
            if any(map(_has_legacy_values, list_leaves(column))):
                warn_of_calendar(path, name)


def find_spark_footer(metadata: Mapping[bytes, bytes] | None) -> SparkFooter | None:
    """Return None for the file of another tool. pyarrow copies Spark's schema from its input, where it may be stale."""
    if not metadata or _SCHEMA_KEY not in metadata or b"ARROW:schema" in metadata:
        return None
    try:
        columns = {column["name"]: column for column in json.loads(metadata[_SCHEMA_KEY])["fields"]}
    except ValueError, LookupError, TypeError:  # Spark, too, then goes by Parquet's own types
        return None
    is_before_spark_3 = metadata.get(_VERSION_KEY, b"2.").startswith((b"1.", b"2."))
    return SparkFooter(columns, is_before_spark_3 or not _LEGACY_KEYS.isdisjoint(metadata))


def _restore_field(field: pa.Field, described: Any, path: str, column: str) -> pa.Field:
    if described is None:
        return field
    restored = field.with_type(_restore_type(field.type, described["type"], path, column))
    try:
        (real,) = spark_json_to_arrow({"fields": [described]})
    except PbioError:  # some part has a type that records lack
        metadata = described.get("metadata")
        return restored.with_metadata({SPARK_KEY: json.dumps(metadata)}) if metadata else restored
    return restored.with_metadata(real.metadata) if real.metadata else restored


def _restore_type(stored: pa.DataType, described: Any, path: str, column: str) -> pa.DataType:
    is_ = pa.types
    if isinstance(described, str):
        if described == "timestamp" and is_.is_timestamp(stored):
            return pa.timestamp(stored.unit, "UTC")
        is_interval = described.startswith("interval ")
        if is_interval and is_.is_int64(stored):
            return pa.duration("us")
        if is_interval or described == "variant":
            warn_of_encoding(path, column, f"Spark's {described.upper()}")
        return stored
    if "sqlType" in described:
        return _restore_type(stored, described["sqlType"], path, column)

    def restore_part(part: pa.Field, key: str) -> pa.Field:
        return part.with_type(_restore_type(part.type, described[key], path, column))

    if described["type"] == "array" and is_.is_list(stored):
        return pa.list_(restore_part(stored.value_field, "elementType"))
    if described["type"] == "map" and is_.is_map(stored):
        return pa.map_(restore_part(stored.key_field, "keyType"), restore_part(stored.item_field, "valueType"))
    if described["type"] == "struct" and is_.is_struct(stored):
        parts = {part["name"]: part for part in described["fields"]}
        return pa.struct([_restore_field(part, parts.get(part.name), path, column) for part in stored])
    return stored


def _has_legacy_values(values: pa.Array) -> bool:
    if pa.types.is_date(values.type):
        first = pa.scalar(_FIRST_COMMON_DAY.date())
    elif pa.types.is_timestamp(values.type) and values.type.tz is not None:
        first = pa.scalar(_FIRST_COMMON_INSTANT)
    else:
        return False
    return bool(pc.any(pc.less(values, first)).as_py())

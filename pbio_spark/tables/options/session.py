"""The settings of a Spark session, as the defaults of options. Only those that a user has set arrive here."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import fields
from typing import Any

from pbio_spark.base.doubts import Strict
from pbio_spark.base.option_values import parse_option, strictness

STRICT_SETTING = "spark.pbio.strict"

SETTINGS = {
    "ignore_corrupt_files": "spark.sql.files.ignoreCorruptFiles",
    "ignore_missing_files": "spark.sql.files.ignoreMissingFiles",
    "max_partition_bytes": "spark.sql.files.maxPartitionBytes",
    "max_records_per_file": "spark.sql.files.maxRecordsPerFile",
    "partition_type_inference": "spark.sql.sources.partitionColumnTypeInference.enabled",
    "schema_inference": "spark.sql.streaming.schemaInference",
}


def settings_to_defaults(table: type[Any], settings: Mapping[str, str]) -> dict[str, object]:
    """Values for a table of options, by attribute. Spark has checked them; to it, zero or less is no limit."""
    given = ((entry, settings.get(SETTINGS.get(entry.name, ""), "0").strip()) for entry in fields(table))
    return {entry.name: entry.metadata["parse"](text) for entry, text in given if not text.startswith(("0", "-"))}


def setting_to_strict(text: str | None) -> Strict | None:
    """The value of `spark.pbio.strict`; None if it is not set. Raises PBIO_BAD_OPTION."""
    if text is None or not text.strip():
        return None
    return parse_option(STRICT_SETTING, text.strip(), strictness)

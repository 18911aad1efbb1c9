"""Refuses a write that puts a field of a pbio source into a column of another unit, as in a Delta table."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from morph.units import units_differ
from pbio_spark.base.refusal import refusal


def check_units(question: Mapping[str, Any]) -> None:
    """Raise PBIO_UNIT_CONFLICT if a column that `ForeignWrites` has found has another unit than its table.

    The question names a `table`, or the `path` of a Delta table, and says whether it `isNew`. Each of its `columns` has
    a `path`, the `unit` of its values, and the unit that the table has `stated`.
    """
    name, path = question["table"], question["path"]
    table = f"spark.table({name!r})" if name else f"spark.read.format('delta').load({path!r})"
    hint = (
        f"read with .schema({table}.schema), in place of any readerFormat or pbio.schemaLocation, or give that schema "
        "to from_pbio; or, if no history leads to the table's name and unit, convert the column in the query"
    )
    if question["isNew"]:
        hint = (
            "the table takes its unit from the query's first source: read all sources with the same readerFormat; "
            "or, if no history links them, convert the column of the others in the query"
        )
    for column in question["columns"]:
        if not units_differ(column["unit"], column["stated"]):
            continue
        field = ".".join(column["path"])
        reason = f"values in {column['unit']} go into the column {field!r}, which the table has in {column['stated']}"
        raise refusal("PBIO_UNIT_CONFLICT", reason, hint, field, place=name or path)

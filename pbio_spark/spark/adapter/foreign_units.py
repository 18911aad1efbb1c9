"""The doubt of a write that puts a field of a pbio source into a column of another unit, as in a Delta table."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pyspark.sql.datasource import CaseInsensitiveDict

from morph.units import units_differ
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import parse_options


def check_units(question: Mapping[str, Any]) -> None:
    """Report the columns that `ForeignWrites` has found. Raises PBIO_UNIT_CONFLICT unless `strict` is false.

    The question names a `table`, or the `path` of a Delta table, and says whether it `isNew`. Each of its `columns` has
    a `path`, the `unit` of its values, the unit that the table has `stated`, and the option `strict` of its read.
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
    reported: set[Doubt] = set()
    for column in question["columns"]:
        if not units_differ(column["unit"], column["stated"]):
            continue
        field = ".".join(column["path"])
        reason = f"values in {column['unit']} go into the column {field!r}, which the table has in {column['stated']}"
        of_read = {"strict": column["strict"]} if column["strict"] else {}
        strict = parse_options(CaseInsensitiveDict(question["options"] | of_read), Scope.READ).strict
        doubt = Doubt(DoubtKind.OTHER_UNIT_IN_TABLE, reason, hint, field)
        report_doubt(doubt, strict, place=name or path, reported=reported)

"""The value of a column that no field fills: its default, if its type has exactly that value."""

from __future__ import annotations

from typing import Any

from pbio_spark.base.errors import PbioError
from pbio_spark.formats.arrow.defaults import default_to_value
from pbio_spark.formats.arrow.mapping import FieldRule, Mapped, refuse_type


def default_of(node: Mapped) -> Any:
    """The value of a column that no field fills, or of a count that is the extent of a type; None if it is null.

    Raises PBIO_INCOMPATIBLE_TYPE if its type does not have the value.
    """
    is_count = node.rule is FieldRule.COUNT
    default = int(node.dimension) if is_count else node.default
    if default is None:  # `pa.scalar` would import pandas
        return None
    try:
        return default_to_value(default, node.arrow)
    except PbioError:
        what = "count" if is_count else "default"
        refuse_type(
            node.where,
            f"the {what} {default!r} is not a value of type {node.arrow}",
            "ask for a wider type" if is_count else "give one that the column's type has",
        )

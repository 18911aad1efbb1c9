"""Spark's filters, as the adapter sends them -> predicates that are bound to a table.

A filter is `[name, operand, ...]`. A column is its path, and a constant is the text of what Arrow stores.
"""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from typing import Any

import pyarrow as pa

from pbio_spark.engine.pushdown.binding import find_column
from pbio_spark.engine.pushdown.predicates import FALSE, Condition, Predicate, all_of, any_of, compared, negated

_OPS = {"IN": "in", "IS_NULL": "is null", "IS_NOT_NULL": "is not null", "STARTS_WITH": "starts with"}


def filters_to_predicate(filters: Iterable[list[Any]], table: pa.Schema) -> Predicate:
    """The predicate of rows that pass all filters."""
    return all_of(_predicate(filter_, table) for filter_ in filters)


def _predicate(filter_: list[Any], table: pa.Schema) -> Predicate:
    name, *operands = filter_
    if name in ("AND", "OR"):
        return (all_of if name == "AND" else any_of)(_predicate(part, table) for part in operands)
    if name == "NOT":
        return negated(_predicate(operands[0], table))
    path, type_ = find_column(table, tuple(operands[0]))
    values = tuple(_constant(text, type_) for text in operands[1:])
    if name == "IN" and not values:  # the keys of a join with no rows
        return FALSE
    return Condition(path, _OPS[name], values) if name in _OPS else compared(path, name, values[0])


def _constant(text: str, type_: pa.DataType) -> object:
    if pa.types.is_decimal(type_):
        return int(Decimal(f"{text}e{type_.scale}"))
    if pa.types.is_boolean(type_):
        return text == "true"
    return text if pa.types.is_string(type_) else float(text) if pa.types.is_floating(type_) else int(text)

"""A filter of Polars -> a predicate that holds at least for its rows. Polars tests them again.

The JSON of an expression is not a stable interface, so whatever is not recognised excludes nothing.
"""

from __future__ import annotations

import json
from contextlib import suppress
from io import StringIO
from typing import Any

import polars as pl
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.binding import bound
from pbio_spark.engine.pushdown.predicates import TRUE, Condition, Predicate, all_of, any_of

_OPERATORS = {"Eq": "in", "NotEq": "not in", "Lt": "<", "LtEq": "<=", "Gt": ">", "GtEq": ">="}
_MIRRORED = str.maketrans("<>", "><")
_SORT_HINT = "dynamic_pred"


def filter_to_predicate(expression: pl.Expr, schema: pa.Schema) -> Predicate:
    """The bound predicate."""
    with suppress(pl.exceptions.PolarsError, ValueError, RecursionError):
        return _convert(_serialize(expression), schema)
    return TRUE


def drop_sort_hints(expression: pl.Expr) -> pl.Expr:
    """The filter without the terms that some versions of Polars add for `sort().head()`, and panic on.

    They only save work. The other terms are not rebuilt from JSON, which has no NaN.
    """
    match node := _serialize(expression):
        case {"Display": {"fmt_str": str(text)}} if text.startswith(_SORT_HINT):
            return pl.lit(True)
        case {"BinaryExpr": {"op": "And" | "LogicalAnd"}} if _SORT_HINT in str(node):
            right, left = map(drop_sort_hints, expression.meta.pop())
            return left & right
    return expression


def _serialize(expression: pl.Expr) -> Any:
    with suppress(pl.exceptions.PolarsError, ValueError, RecursionError):  # such as a function of Python's
        return json.loads(expression.meta.serialize(format="json"))
    return None


def _convert(node: Any, schema: pa.Schema) -> Predicate:
    match node:
        case {"BinaryExpr": {"left": left, "op": "And" | "LogicalAnd" | "Or" | "LogicalOr" as op, "right": right}}:
            return (all_of if op.endswith("And") else any_of)(_convert(side, schema) for side in (left, right))
        case {"BinaryExpr": {"left": left, "op": op, "right": right}} if op in _OPERATORS:
            if column := _find_column(left, schema):
                return _compare(column, _OPERATORS[op], right)
            if column := _find_column(right, schema):
                return _compare(column, _OPERATORS[op].translate(_MIRRORED), left)
        case {"Function": {"input": [first, *constants], "function": function}}:
            if column := _find_column(first, schema):
                return _convert_call(column, function, constants)
    return TRUE


def _find_column(node: Any, schema: pa.Schema) -> pa.Field | None:
    """The column whose values a node has, also behind a cast that loses nothing."""
    match node:
        case {"Column": name}:
            return schema.field(name)
        case {"Cast": {"expr": inner, "dtype": {"Literal": "Int64"}}}:
            if (column := _find_column(inner, schema)) and pa.types.is_signed_integer(column.type):
                return column
    return None


def _convert_call(column: pa.Field, function: Any, constants: list[Any]) -> Predicate:
    match function, constants:
        case {"Boolean": "IsNull" | "IsNotNull" as test}, []:
            return Condition((column.name,), "is null" if test == "IsNull" else "is not null")
        case {"Boolean": {"IsBetween": _}}, [low, high]:
            return all_of([_compare(column, ">=", low), _compare(column, "<=", high)])
        case {"Boolean": {"IsIn": _}}, [members]:
            return _compare(column, "in", members)
        case {"StringExpr": "StartsWith"}, [prefix]:
            return _compare(column, "starts with", prefix)
    return TRUE


def _compare(column: pa.Field, op: str, constant: Any) -> Predicate:
    """Only constants of the column's own type count: Polars and Spark convert others differently."""
    if "Literal" not in constant:
        return TRUE
    with suppress(PbioError, pl.exceptions.PolarsError, OverflowError):
        series = pl.select(pl.Expr.deserialize(StringIO(json.dumps(constant)), format="json")).to_series()
        is_list = series.dtype == pl.List
        if len(series) != 1 or series.has_nulls() or (is_list and op != "in"):
            return TRUE
        values, own = series[0] if is_list else series, pl.Series(pa.array([], column.type)).dtype
        is_exact = values.dtype == own or (values.dtype.is_signed_integer() and own.is_signed_integer())
        if is_exact and len(values) and not values.has_nulls():
            return bound(Condition((column.name,), op, tuple(values.to_arrow().to_pylist())), pa.schema([column]))
    return TRUE

"""Pushdown for BP5 folders: the variables, steps and blocks that a query does not need."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import numpy as np
import pyarrow as pa

from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.rows.plan import Bp5ReadPlan
from pbio_spark.connectors.bp5.rows.where import Given
from pbio_spark.connectors.bp5.table.scan import Scanned
from pbio_spark.engine.pushdown.predicates import FALSE, Condition, Path, Predicate, required
from pbio_spark.engine.pushdown.pruning import Pushdown, assuming
from pbio_spark.engine.pushdown.statistics import Statistics, may_hold


def pushed_down(wanted: Bp5ReadPlan, pushdown: Pushdown) -> Bp5ReadPlan:
    """What to read for a query. In a lenient mode it is everything, since any variable may make a row bad."""
    if wanted.mode != "FAILFAST":
        return replace(wanted, pushdown=pushdown)
    needed = set(pushdown.needed(wanted.schema).names)
    if wanted.rows == "elements":  # other arrays than those of the option may add rows
        needed |= {column.name for column in wanted.columns if column.variable not in wanted.variables}
    return replace(
        wanted,
        schema=pa.schema([field for field in wanted.schema if field.name in needed]),
        columns=tuple(column for column in wanted.columns if column.name in needed),
        step_column=wanted.step_column if wanted.step_column in needed else None,
        index_columns={name: axis for name, axis in wanted.index_columns.items() if name in needed},
        partition_columns=tuple(name for name in wanted.partition_columns if name in needed),
        bounds=(*wanted.bounds, *_bounds(wanted, pushdown.predicate)),
        pushdown=pushdown,
    )


def _bounds(wanted: Bp5ReadPlan, predicate: Predicate) -> Iterator[tuple[Given, Condition]]:
    """The comparisons of a predicate with indexes, and with arrays whose elements are rows."""
    names = {name: wanted.index_names[axis] for name, axis in wanted.index_columns.items()}
    parts = {name.lower(): name for name in wanted.parts}
    for column in wanted.columns if wanted.rows == "elements" else ():
        if column.variable in wanted.variables:
            names[column.name] = parts.get(column.name.lower(), column.variable)
    if wanted.rows == "series":  # a narrower type than the values have would round them
        names = {
            other.name: other.variable
            for other in wanted.columns
            if wanted.schema.field(other.name).type != pa.float32()
        }
    for condition in required(predicate):
        type_ = wanted.schema.field(condition.path[0]).type
        if condition.path[0] in names and (pa.types.is_signed_integer(type_) or pa.types.is_floating(type_)):
            yield Given(names[condition.path[0]], "f8" if pa.types.is_floating(type_) else "i8"), condition


def wanted_steps(scanned: Scanned, wanted: Bp5ReadPlan, partition: tuple[pa.Scalar, ...]) -> tuple[Step, ...]:
    """The steps of a dataset from the first to the last that the predicate may want, by its folders and `step`."""
    if wanted.pushdown is None:
        return scanned.steps
    folders: dict[Path, pa.Scalar] = {
        (name,): value for name, value in zip(wanted.partition_columns, partition, strict=True)
    }
    predicate = assuming(wanted.pushdown.predicate, folders)
    step = wanted.step_column
    has_steps = wanted.rows in ("steps", "elements", "blocks") and not scanned.dataset.index.header.flatten
    if step is None or not has_steps or not pa.types.is_integer(wanted.schema.field(step).type):
        return () if predicate == FALSE else scanned.steps
    numbers = np.array([step.number for step in scanned.steps], np.int64)
    kept = np.flatnonzero(may_hold(predicate, {(step,): Statistics(numbers, numbers)}.get, len(numbers)))  # type: ignore[arg-type]
    return scanned.steps[kept[0] : kept[-1] + 1] if len(kept) else ()

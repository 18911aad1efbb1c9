"""The columns of variables, and all others -> a batch of the wanted schema."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import numpy as np
import pyarrow as pa

from ecode.support.escaping import valid_text
from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.rows.plan import Bp5ReadPlan, DatasetPart
from pbio_spark.engine.columns import columns_to_batch


def finish(
    columns: Mapping[str, pa.Array],
    steps: Sequence[Step],
    part: DatasetPart,
    wanted: Bp5ReadPlan,
    errors: Sequence[PbioError] = (),
) -> pa.RecordBatch:
    """A batch with all columns; those that nothing fills are null.

    Args:
        columns: those made so far.
        steps: the step of each row, or the only step of all rows.
        errors: the error of the only row.
    """
    count = len(next(iter(columns.values()))) if columns else len(steps)
    schema = wanted.schema
    made = {name: pa.repeat(one, count) for name, one in zip(wanted.partition_columns, part.partition, strict=True)}
    if wanted.step_column is not None and wanted.step_column not in columns:
        numbers = numbers_of([step.number for step in steps], count)
        made[wanted.step_column] = narrowed(numbers, schema.field(wanted.step_column))
    if wanted.metadata_column in wanted.places:
        made[wanted.metadata_column] = _metadata(steps, count, part, schema.field(wanted.metadata_column).type)
    if wanted.corrupt_column in wanted.places and errors:
        made[wanted.corrupt_column] = pa.array([_corrupt(errors, steps[0])], schema.field(wanted.corrupt_column).type)
    made |= columns
    arrays = [made[name] if name in made else pa.nulls(count, schema.field(name).type) for name in wanted.places]
    return columns_to_batch(arrays, schema, count)


def narrowed(values: pa.Array, field: pa.Field) -> pa.Array:
    """Values as the type of a column, which may be smaller. Raises PBIO_VALUE_BEYOND_TYPE."""
    try:
        return values.cast(field.type)
    except pa.ArrowInvalid as error:
        raise PbioError(
            "PBIO_VALUE_BEYOND_TYPE",
            f"{field.type} is too small: {error}",
            field=field.name,
            hint=Remedy("ask for a wider type in {schema}"),
        ) from None


def numbers_of(numbers: Sequence[int], count: int) -> pa.Array:
    """A number for each row; a single number is repeated."""
    return pa.array(np.full(count, numbers[0], np.int64) if len(numbers) == 1 else np.array(numbers, np.int64))


def _metadata(steps: Sequence[Step], count: int, part: DatasetPart, type_: pa.StructType) -> pa.Array:
    values = [
        {
            "file_path": valid_text(part.dataset.path),
            "step": step.number,
            "offset": step.position,
            "length": step.length,
            "writers": step.writers,
        }
        for step in steps
    ]
    wanted = [{field.name: value[field.name] for field in type_} for value in values]
    if len(wanted) == 1:
        return pa.repeat(pa.scalar(wanted[0], type_), count)
    return pa.array(wanted, type_)


def _corrupt(errors: Sequence[PbioError], step: Step) -> dict[str, object]:
    names = dict.fromkeys(valid_text(error.field) for error in errors if error.field is not None)
    return {
        "step": step.number,
        "file": None if errors[0].file is None else valid_text(errors[0].file),
        "offset": errors[0].offset,
        "variable": ", ".join(names) or None,
        "reason": valid_text("; ".join(dict.fromkeys(f"[{error.code}] {error.reason}" for error in errors))),
    }

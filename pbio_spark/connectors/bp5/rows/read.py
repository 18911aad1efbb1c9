"""Parts of datasets -> their rows."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cache

import pyarrow as pa

from pbio_spark.connectors.bp5.rows.blocks import read_block_rows
from pbio_spark.connectors.bp5.rows.catalogue import read_attributes, read_variables
from pbio_spark.connectors.bp5.rows.elements.elements import read_elements
from pbio_spark.connectors.bp5.rows.openpmd.rows import read_iteration
from pbio_spark.connectors.bp5.rows.plan import Bp5ReadPlan, DatasetPart
from pbio_spark.connectors.bp5.rows.steps import read_steps

_READERS: dict[str, Callable[[DatasetPart, Bp5ReadPlan], Iterator[pa.RecordBatch]]] = {
    "elements": read_elements,
    "blocks": read_block_rows,
    "variables": read_variables,
    "attributes": read_attributes,
    "series": read_iteration,
}


def read_all(parts: Iterable[DatasetPart], wanted: Bp5ReadPlan) -> Iterator[pa.RecordBatch]:
    """The rows of parts, as batches of the wanted schema. Raises what is wrong with a dataset under FAILFAST."""
    if wanted.rows == "steps":
        batches = _widened(_own_columns(parts, wanted), wanted)
    else:
        batches = (batch for part in parts for batch in _READERS[wanted.rows](part, wanted))
    return batches if wanted.pushdown is None else map(wanted.pushdown.result, batches)


def _own_columns(parts: Iterable[DatasetPart], wanted: Bp5ReadPlan) -> Iterator[pa.RecordBatch]:
    """Steps, without the columns of other datasets if these are the most."""
    filled = {column.name for column in wanted.columns}
    added = [name for name in wanted.places if name not in filled]
    for part in parts:
        own = [column for name in part.dataset.formats.variables for column in wanted.by_variable.get(name, ())]
        if 2 * len(own) >= len(filled) or len(wanted.places) < len(wanted.schema):
            yield from read_steps(part, wanted)
        else:
            schema = pa.schema([wanted.schema.field(name) for name in (*added, *(column.name for column in own))])
            yield from read_steps(part, replace(wanted, schema=schema, columns=tuple(own)))


def _widened(batches: Iterable[pa.RecordBatch], wanted: Bp5ReadPlan) -> Iterator[pa.RecordBatch]:
    """Batches with all columns. Those that lack some are joined, or N datasets with names of their own, as the
    iterations of a series have, would make N times N arrays."""
    held: list[pa.RecordBatch] = []
    rows = size = 0
    for batch in batches:
        is_whole = batch.num_columns == len(wanted.schema)
        cost = 0 if is_whole else batch.get_total_buffer_size() + 8 * len(wanted.schema) * len(batch)
        if held and (is_whole or rows + len(batch) > wanted.records_per_batch or size + cost > wanted.max_batch_bytes):
            yield _joined(held, wanted)
            held, rows, size = [], 0, 0
        if is_whole:
            yield batch
        else:
            held.append(batch)
            rows, size = rows + len(batch), size + cost
    if held:
        yield _joined(held, wanted)


def _joined(batches: Sequence[pa.RecordBatch], wanted: Bp5ReadPlan) -> pa.RecordBatch:
    pieces: dict[str, list[tuple[int, pa.Array]]] = {name: [] for name in wanted.places}
    count = 0
    for batch in batches:
        for name, array in zip(batch.schema.names, batch.columns, strict=True):
            pieces[name].append((count, array))
        count += len(batch)
    columns, nulls = [], cache(pa.nulls)  # the columns of a dataset have the same gaps
    for own, type_ in zip(pieces.values(), wanted.schema.types, strict=True):
        arrays, end = [], 0
        for begin, array in own:
            arrays += [nulls(begin - end, type_), array] if begin > end else [array]
            end = begin + len(array)
        columns.append(pa.concat_arrays([*arrays, nulls(count - end, type_)]))
    return pa.RecordBatch.from_arrays(columns, schema=wanted.schema)

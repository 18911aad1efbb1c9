"""A row for each step, a column for each variable."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.index import Int64s, Step
from pbio_spark.connectors.bp5.meta.metadata import Located
from pbio_spark.connectors.bp5.meta.scalars import read_scalars
from pbio_spark.connectors.bp5.meta.stacks import stackable, stacked
from pbio_spark.connectors.bp5.rows.contents import Content, content_to_column, read_content
from pbio_spark.connectors.bp5.rows.finish import finish
from pbio_spark.connectors.bp5.rows.plan import Bp5ReadPlan, ColumnOf, DatasetPart
from pbio_spark.connectors.bp5.rows.survey import chunks, halves
from pbio_spark.connectors.bp5.rows.where import numbers_to_column, scalars_to_column


def read_steps(part: DatasetPart, wanted: Bp5ReadPlan) -> Iterator[pa.RecordBatch]:
    """The steps of a part as batches of the wanted schema. Under FAILFAST it raises what is wrong with the first bad
    step; otherwise a bad step is a row with its sound values and the reason, or is left out."""
    with DatasetFolder(part.dataset.path) as folder:
        for steps in cut_steps(part, wanted.max_batch_bytes):
            yield from _Reader(part, wanted, folder, steps).batches()


def cut_steps(part: DatasetPart, most: int) -> Iterator[tuple[Step, ...]]:
    """The steps in groups with a limited size of metadata; all steps of a flattened dataset form one."""
    if part.dataset.index.header.flatten:
        yield from [part.steps] if part.steps else []
        return
    yield from map(tuple, chunks(part.steps, most))


class _Stack(NamedTuple):
    """Columns that are read as one: the rows of each follow those of the one before."""

    columns: Sequence[ColumnOf]
    content: Content
    located: Located


class _Reader:
    """Reads some steps, whose metadata is held at once."""

    def __init__(self, part: DatasetPart, wanted: Bp5ReadPlan, folder: DatasetFolder, steps: tuple[Step, ...]) -> None:
        self.part = part
        self.wanted = wanted
        self.folder = folder
        self.steps = steps
        self.is_one = len(steps) == 1 or part.dataset.index.header.flatten

    def batches(self) -> Iterator[pa.RecordBatch]:
        try:
            located = self.part.dataset.locate(self.folder, self.steps)
            rows, stacks = self._rows(located), self._stacks(located)
        except PbioError as error:
            if parts := halves(error, self.steps, flatten=self.part.dataset.index.header.flatten):
                for half in parts:
                    yield from _Reader(self.part, self.wanted, self.folder, tuple(half)).batches()
                return
            if self.wanted.fails(error):
                raise
            yield from self._one_by_one(np.arange(len(self.steps)), error)
            return
        for chosen in self._cut(stacks, rows):
            try:
                yield finish(self._columns(stacks, located, chosen), self._steps_of(chosen), self.part, self.wanted)
            except PbioError as error:
                if self.wanted.fails(error):
                    raise
                yield from self._one_by_one(chosen, error)

    def _rows(self, located: Located) -> Int64s:
        """The wanted rows."""
        rows = np.arange(located.rows)
        where = self.wanted.where
        if where is not None and len(rows):
            numbers = np.array([self.steps[row].number for row in rows.tolist()])
            columns = {
                given: numbers_to_column(numbers, "i8")
                if given.is_step
                else scalars_to_column(
                    read_scalars(located, given.name), located.rows, given.kind, self.part.scales.get(given.name)
                )
                for given in where.reads
            }
            rows = np.flatnonzero(where.mask(columns, located.rows))
        return rows

    def _stacks(self, located: Located) -> list[_Stack]:
        """The metadata of the variables that the steps have. Arrays that become columns of one type are stacked."""
        wanted, alike = self.wanted, dict[object, dict[str, ColumnOf]]()
        for name in dict.fromkeys(name for group in located.groups for name in group.form.places):
            for number, column in enumerate(wanted.by_variable.get(name, ())):
                key = wanted.schema.field(column.name).type, self.part.scales.get(name), number
                alike.setdefault(key, {})[name] = column
        stacks = []
        for columns in alike.values():
            for names in stackable(located, columns):
                stacks += self._stack([columns[name] for name in names], located)
        return stacks

    def _stack(self, columns: Sequence[ColumnOf], located: Located) -> list[_Stack]:
        dataset = self.part.dataset
        if len(columns) > 1:
            with suppress(PbioError):
                together = stacked(located, [column.variable for column in columns])
                return [_Stack(columns, read_content(dataset, together, columns[0].variable), together)]
        return [_Stack([column], read_content(dataset, located, column.variable), located) for column in columns]

    def _columns(self, stacks: Sequence[_Stack], located: Located, rows: Int64s) -> dict[str, pa.Array]:
        try:
            return dict(column for stack in stacks for column in self._unstacked(stack, rows))
        except PbioError:  # find the first column that fails
            alone = (stack for column in self.wanted.columns for stack in self._stack([column], located))
            return dict(column for stack in alone for column in self._unstacked(stack, rows))

    def _unstacked(self, stack: _Stack, rows: Int64s) -> list[tuple[str, pa.Array]]:
        columns, count = stack.columns, len(rows)
        first = np.arange(len(columns)) * (stack.located.rows // len(columns))
        content = stack.content.of_rows((first[:, None] + rows).reshape(-1))
        array = content_to_column(content, columns[0], self.wanted, self.part, self.folder, stack.located.steps)
        return [(column.name, array.slice(i * count, count)) for i, column in enumerate(columns)]

    def _cut(self, stacks: Sequence[_Stack], rows: Int64s) -> Iterator[Int64s]:
        """The rows in groups whose values take about as many bytes as a batch should."""
        if not len(rows):
            return
        sizes = np.full(int(rows.max()) + 1, 8, np.int64)
        for stack in stacks:
            sizes += stack.content.bytes_of_rows().reshape(len(stack.columns), -1).sum(axis=0)[: len(sizes)]
        begin = size = 0
        for i, bytes_ in enumerate(sizes[rows].tolist()):
            if i > begin and (
                size + bytes_ > self.wanted.max_batch_bytes or i - begin >= self.wanted.records_per_batch
            ):
                yield rows[begin:i]
                begin, size = i, 0
            size += bytes_
        yield rows[begin:]

    def _steps_of(self, rows: Int64s) -> Sequence[Step]:
        return [self.steps[row] for row in rows.tolist()]

    def _one_by_one(self, rows: Int64s, error: PbioError) -> Iterator[pa.RecordBatch]:
        """The same rows, each separately, to isolate damage."""
        if not self.is_one:
            for row in rows.tolist():
                yield from _Reader(self.part, self.wanted, self.folder, (self.steps[row],)).batches()
        elif self.wanted.mode == "PERMISSIVE":
            yield self._damaged()
        else:
            self.wanted.log_dropped(self.folder.path, self.steps[0], error)

    def _damaged(self) -> pa.RecordBatch:
        """The row of a bad step: its sound values, and everything that is wrong."""
        dataset, errors = self.part.dataset, list[PbioError]()
        columns = {c.name: pa.nulls(1, self.wanted.schema.field(c.name).type) for c in self.wanted.columns}
        try:
            located = dataset.locate(self.folder, self.steps)
        except PbioError as error:
            errors.append(error)
        else:
            for column in self.wanted.columns:
                try:
                    content = read_content(dataset, located, column.variable)
                    columns[column.name] = content_to_column(
                        content, column, self.wanted, self.part, self.folder, self.steps
                    )
                except PbioError as error:
                    errors.append(error)
        return finish(columns, self.steps[:1], self.part, self.wanted, errors)

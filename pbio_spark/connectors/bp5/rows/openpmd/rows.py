"""An iteration -> a row for each particle or cell."""

from __future__ import annotations

import math
from collections.abc import Iterator

import numpy as np
import pyarrow as pa

from ecode.columns import Column
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.data.bytes import room
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.index import Int64s
from pbio_spark.connectors.bp5.meta.metadata import Array
from pbio_spark.connectors.bp5.meta.variables import Shape
from pbio_spark.connectors.bp5.rows.arrow.leaves import kind_to_leaf, scaled
from pbio_spark.connectors.bp5.rows.elements.boxes import Bools, Box, cut, ranges_may_hold, share_of
from pbio_spark.connectors.bp5.rows.elements.reader import ArrayReader, HeldArray, read_small
from pbio_spark.connectors.bp5.rows.finish import finish
from pbio_spark.connectors.bp5.rows.openpmd.columns import (
    Axis,
    FromArray,
    Iteration,
    Origin,
    Repeated,
    Shifted,
    differing,
)
from pbio_spark.connectors.bp5.rows.plan import Bp5ReadPlan, ColumnOf, DatasetPart
from pbio_spark.connectors.bp5.rows.where import Bounds, Given, numbers_to_column
from pbio_spark.engine.values.lists import bitmap

Values = tuple[Array, Bools | None]
"""The values of a column in a box, and which of them a block has."""


def read_iteration(part: DatasetPart, wanted: Bp5ReadPlan) -> Iterator[pa.RecordBatch]:
    """The rows of a part's iteration, as batches of the wanted schema."""
    assert part.iteration is not None
    with DatasetFolder(part.dataset.path) as folder:
        try:
            rows = _Rows(part, part.iteration, wanted, folder)
        except PbioError as error:
            if part.is_first_share or wanted.mode == "FAILFAST":
                yield from _damage(part, part.iteration, wanted, error)
            return
        for box in rows.boxes():
            try:
                batch = rows.batch(box)
            except PbioError as error:
                yield from _damage(part, part.iteration, wanted, error)
                continue
            for begin in range(0, batch.num_rows, wanted.records_per_batch):
                yield batch.slice(begin, wanted.records_per_batch)


def may_be_wanted(iteration: Iteration, bounds: Bounds) -> bool:
    """Whether the columns that are the same in all rows of an iteration allow a row to be wanted."""
    columns = iteration.columns
    for given, bound in bounds:
        origin = columns.get(given.name)
        if isinstance(origin, Repeated) and given.kind is not None and np.can_cast(origin.kind, given.kind):
            value = origin.value.astype(given.kind)
            if not np.isnan(value).any() and not ranges_may_hold(bound, value, value).all():
                return False
    return True


def _damage(part: DatasetPart, iteration: Iteration, wanted: Bp5ReadPlan, error: PbioError) -> Iterator[pa.RecordBatch]:
    """The row of an error, which says what iteration it is in, if `mode` wants one."""
    if wanted.fails(error):
        raise error.at(file=part.dataset.path) from None
    wanted.log_dropped(part.dataset.path, part.steps[-1], error)
    if wanted.mode == "PERMISSIVE":
        known = {name: one for name, one in iteration.added.items() if isinstance(one, Repeated)}
        columns = {
            c.name: _array((known[c.variable].value, None), c, wanted) for c in wanted.columns if c.variable in known
        }
        yield finish(columns, part.steps[-1:], part, wanted, [error])


def _array(values: Values, column: ColumnOf, wanted: Bp5ReadPlan) -> pa.Array:
    try:
        leaf = kind_to_leaf(values[0].dtype, wanted.schema.field(column.name).type, wanted.unsigned_long_as)
        return leaf(np.ascontiguousarray(values[0]), bitmap(values[1]))
    except PbioError as error:
        raise error.at(field=column.name) from None


class _Rows:
    """The rows of one iteration, whose metadata is held."""

    def __init__(self, part: DatasetPart, iteration: Iteration, wanted: Bp5ReadPlan, folder: DatasetFolder) -> None:
        if iteration.damage is not None:
            raise iteration.damage
        self.part, self.wanted, self.origins = part, wanted, iteration.columns
        self.readers: dict[str, ArrayReader | HeldArray] = {}
        used = [column.variable for column in wanted.columns]
        used += [given.name for given in (() if wanted.where is None else wanted.where.reads)]
        names = _variables([self.origins[name] for name in used if name in self.origins])
        # The first array says how many rows there are, whichever columns a query needs.
        names = list(dict.fromkeys([*_variables(list(self.origins.values()))[:1], *names]))
        if names:
            self._open(names, folder)
        self.shape = self.readers[names[0]].shape if names else iteration.shape
        shapes = {name: reader.shape for name, reader in self.readers.items()}
        shapes |= {name: self.shape if self.shape in own else own[0] for name, own in iteration.extents.items()}
        for name, shape in shapes.items() if names else ():
            if shape != self.shape or len(self.shape) != len(iteration.shape):
                raise differing(f"{names[0]!r} and {name!r} differ in shape: {self.shape} and {shape}")

    def _open(self, names: list[str], folder: DatasetFolder) -> None:
        dataset, steps = self.part.dataset.flattened(), self.part.steps
        located = dataset.locate(folder, steps)
        marks = self.wanted.uncovered == "null"
        self.readers |= read_small(dataset, folder, located, names, marks=marks)
        for name in (name for name in names if name not in self.readers):
            blocks = dataset.blocks(located, name)
            if blocks is None or blocks.variable.shape is Shape.LOCAL_ARRAY or not blocks.dimensions:
                reason, hint = "the record component is not a global array", "read it with rows=blocks"
                raise PbioError("PBIO_INCOMPATIBLE_TYPE", reason, field=name, hint=hint)
            self.readers[name] = ArrayReader(dataset, folder, steps, blocks, marks=marks)

    def boxes(self) -> Iterator[Box]:
        """The boxes of this part, cut down to the indexes and coordinates that may be wanted."""
        most = self.wanted.max_batch_bytes // (8 * max(1, len(self.origins)))
        most = max(1, min(most, -(-math.prod(self.shape) // self.part.share[1])))
        for box in share_of(list(cut(self.shape, most)), self.part.share):
            if (kept := self._narrowed(box)) is not None:
                yield kept

    def _narrowed(self, box: Box) -> Box | None:
        for given, bound in self.wanted.bounds:
            axis = self.origins.get(given.name)
            if isinstance(axis, Axis) and given.kind is not None and np.can_cast(axis.kind, given.kind):
                values = axis.values(box.low[axis.dimension], box.high[axis.dimension]).astype(given.kind)
                kept = box.keeping(axis.dimension, ranges_may_hold(bound, values, values) | np.isnan(values))
                if kept is None:
                    return None
                box = kept
        return box

    def batch(self, box: Box) -> pa.RecordBatch:
        count, read = math.prod(box.shape), dict[str, Values]()
        chosen: Int64s | None = None
        if (where := self.wanted.where) is not None:
            mask = where.mask({given: self._given(given, box, read) for given in where.reads}, count)
            chosen = None if mask.all() else np.flatnonzero(mask)
            count = count if chosen is None else len(chosen)
        columns = {}
        for column in self.wanted.columns:
            origin = self.origins.get(column.variable)
            if origin is None or not count:
                columns[column.name] = pa.nulls(count, self.wanted.schema.field(column.name).type)
            elif isinstance(origin, Repeated):
                columns[column.name] = pa.repeat(_array((origin.value, None), column, self.wanted)[0], count)
            else:
                values, covered = read.get(column.variable) or self._values(origin, box)
                if chosen is not None:
                    values, covered = values[chosen], None if covered is None else covered[chosen]
                columns[column.name] = _array((values, covered), column, self.wanted)
        return finish(columns, self.part.steps[-1:] * (1 if columns else count), self.part, self.wanted)

    def _given(self, given: Given, box: Box, read: dict[str, Values]) -> Column:
        count = math.prod(box.shape)
        if given.is_step:
            return numbers_to_column(np.full(count, self.part.steps[-1].number), "i8")
        if given.name not in self.origins:
            absent = np.full(count, b"", object) if given.kind is None else np.zeros(count, given.kind)
            return numbers_to_column(absent, given.kind, np.zeros(count, np.bool_))
        values, covered = read[given.name] = self._values(self.origins[given.name], box)
        return numbers_to_column(values, given.kind, covered)

    def _values(self, origin: Origin, box: Box) -> Values:
        if isinstance(origin, FromArray):
            found = self.readers[origin.variable].read(box)
            return scaled(found.data, origin.scale), None if found.covered is None else found.covered.view(np.bool_)
        if isinstance(origin, Shifted):
            (position, some), (offset, others) = self._values(origin.position, box), self._values(origin.offset, box)
            return position + offset, others if some is None else some if others is None else some & others
        values = room(math.prod(box.shape), origin.kind)
        if isinstance(origin, Repeated):
            values[:] = origin.value
        else:
            along = origin.values(box.low[origin.dimension], box.high[origin.dimension])
            values.reshape(math.prod(box.shape[: origin.dimension]), len(along), -1)[:] = along[:, None]
        return values, None


def _variables(origins: list[Origin]) -> list[str]:
    """The arrays that columns are made of."""
    parts = [part for one in origins for part in ((one.position, one.offset) if isinstance(one, Shifted) else (one,))]
    return [part.variable for part in parts if isinstance(part, FromArray)]

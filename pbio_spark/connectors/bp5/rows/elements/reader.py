"""The elements in boxes of arrays: `ArrayReader` for any array, `read_small` for many small ones at once."""

from __future__ import annotations

import math
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.data.arrays import EXPANSION, ROOM, Elements, read_arrays
from pbio_spark.connectors.bp5.data.flat import Flat, flat_array
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.blocks import Blocks
from pbio_spark.connectors.bp5.meta.index import Int64s, Step
from pbio_spark.connectors.bp5.meta.metadata import Located
from pbio_spark.connectors.bp5.meta.stacks import stackable, stacked
from pbio_spark.connectors.bp5.meta.variables import Shape
from pbio_spark.connectors.bp5.rows.elements.boxes import SMALL, Box, around_blocks, clip, touching


class ArrayReader:
    """Reads boxes of a single array. It keeps the blocks that it decompressed last."""

    def __init__(
        self, dataset: Dataset, folder: DatasetFolder, steps: Sequence[Step], blocks: Blocks, *, marks: bool
    ) -> None:
        """Raises PBIO_ARRAY_TOO_LARGE if the shape is out of all proportion to the blocks.

        Args:
            marks: whether to say which elements are covered.
        """
        self.folder, self.steps, self.blocks, self.marks = folder, steps, blocks, marks
        self.kind, self.order = dataset.kind(blocks.variable), dataset.order
        self.shape: tuple[int, ...] = tuple(blocks.shape[0].tolist())
        self._undone: tuple[Box, Int64s, Elements] | None = None
        size = blocks.variable.size
        if math.prod(self.shape) * size > max(ROOM, EXPANSION * int(blocks.elements.sum()) * size):
            reason = f"an array of {list(self.shape)} elements is nearly empty: blocks cover little of it"
            hint = "read it with rows=blocks"
            raise PbioError("PBIO_ARRAY_TOO_LARGE", reason, file=folder.path, field=blocks.variable.name, hint=hint)

    def read(self, box: Box) -> Elements:
        """The elements of a box. Raises what `read_arrays` raises."""
        if self.blocks.has_operator.any():
            return self._decompressed(box)
        after = box.along + 1
        if box.shape[after:] == self.shape[after:]:
            return self._range(box) or self._read(clip(self.blocks, box))
        return self._scattered(box)

    def _scattered(self, box: Box) -> Elements:
        """A box whose elements are not contiguous in the files: the rows of blocks that have them are read whole."""
        after, touch = box.along + 1, touching(self.blocks, box)
        wide = Box(box.low[:after] + (0,) * (len(box.low) - after), box.high[:after] + self.shape[after:])
        parts = clip(self.blocks.take(touch), wide)
        found = self._read(replace(parts, variable=parts.variable._replace(shape=Shape.LOCAL_ARRAY)))
        data, covered = np.zeros(box.shape, found.data.dtype), np.zeros(box.shape, np.uint8)
        start = parts.start + np.subtract(wide.low, box.low)
        for first, begin, count in zip(found.first.tolist(), start.tolist(), parts.count.tolist(), strict=True):
            source = tuple(slice(max(-at, 0), length - at) for at, length in zip(begin, box.shape, strict=True))
            target = tuple(slice(max(at, 0), at + length) for at, length in zip(begin, count, strict=True))
            data[target] = found.data[first : first + math.prod(count)].reshape(count)[source]
            covered[target] = 1
        return Elements(data.reshape(-1), np.zeros(1, np.int64), covered.reshape(-1) if self.marks else None)

    def _read(self, blocks: Blocks) -> Elements:
        return read_arrays(self.folder, blocks, self.steps, self.kind, self.order, marks=self.marks)

    def _decompressed(self, box: Box) -> Elements:
        touch = touching(self.blocks, box)
        if self._undone is None or not self._undone[0].holds(box) or not np.isin(touch, self._undone[1]).all():
            around, some = around_blocks(self.blocks, touch, box)
            self._undone = around, touch, self._read(some)
        return _slice_of(self._undone[2], self._undone[0], box)

    @cached_property
    def _flat(self) -> Flat | None:
        return flat_array(self.blocks, self.steps, self.folder, self.kind)

    def _range(self, box: Box) -> Elements | None:
        """The elements of a box that are read as one range; None if that is not possible, or something is wrong."""
        if self._flat is None:
            return None
        first = 0
        for low, length in zip(box.low, self.shape, strict=True):
            first = first * length + low
        found = self._flat.read(self.folder, first, first + math.prod(box.shape))
        return None if found is None else Elements(found, np.zeros(1, np.int64))


@dataclass(frozen=True, slots=True)
class HeldArray:
    """An array that has been read whole."""

    shape: tuple[int, ...]
    elements: Elements

    def read(self, box: Box) -> Elements:
        whole = Box((0,) * len(self.shape), self.shape)
        return self.elements if box == whole else _slice_of(self.elements, whole, box)


def read_small(
    dataset: Dataset, folder: DatasetFolder, located: Located, names: Sequence[str], *, marks: bool
) -> dict[str, HeldArray]:
    """Those global arrays of one row that are small and valid, read together."""
    found = {}
    for some in stackable(located, names):
        with suppress(PbioError):  # `ArrayReader` reports it
            together = stacked(located, some) if len(some) > 1 else located
            blocks = dataset.blocks(together, some[0])
            if blocks is None or blocks.variable.shape is not Shape.ARRAY or not blocks.dimensions:
                continue
            shapes = list(map(tuple, blocks.shape.tolist()))
            if max(map(math.prod, shapes)) > SMALL or not blocks.present.all():
                continue
            read = read_arrays(
                folder, blocks, together.steps, dataset.kind(blocks.variable), dataset.order, marks=marks
            )
            for name, shape, first in zip(some, shapes, read.first.tolist(), strict=True):
                own = slice(first, first + math.prod(shape))
                covered = None if read.covered is None else read.covered[own]
                found[name] = HeldArray(shape, Elements(read.data[own], read.first[:1], covered))
    return found


def _slice_of(found: Elements, around: Box, box: Box) -> Elements:
    """A box of a larger one, which is held."""
    where = tuple(
        slice(low - begin, high - begin) for low, high, begin in zip(box.low, box.high, around.low, strict=True)
    )
    covered = None if found.covered is None else found.covered.reshape(around.shape)[where].reshape(-1)
    return Elements(found.data.reshape(around.shape)[where].reshape(-1), np.zeros(1, np.int64), covered)

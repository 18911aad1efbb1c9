"""`Unit`: arrays of one shape whose elements become rows; and parts of what is read of them."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

import numpy as np

from pbio_spark.connectors.bp5.data.arrays import Elements
from pbio_spark.connectors.bp5.meta.blocks import Blocks
from pbio_spark.connectors.bp5.meta.metadata import Array
from pbio_spark.connectors.bp5.meta.variables import Shape
from pbio_spark.connectors.bp5.rows.elements.boxes import Bools
from pbio_spark.connectors.bp5.rows.elements.reader import ArrayReader
from pbio_spark.connectors.bp5.rows.where import Given
from pbio_spark.engine.pushdown.predicates import Condition


@dataclass
class Unit:
    """Arrays of one shape whose elements become rows.

    Attributes:
        row: the place of the step.
        shape: of all arrays; of a table the number of its rows.
        arrays: by variable, the blocks of the array; one that this step lacks is left out.
        readers: of the same arrays.
        allowed: by bound in which blocks it can hold, if that is known, and whether it can between them.
    """

    row: int
    shape: tuple[int, ...]
    arrays: dict[str, Blocks]
    readers: dict[str, ArrayReader]
    allowed: dict[tuple[Given, Condition], tuple[Bools | None, bool]] = field(default_factory=dict)


def part_of(elements: Elements, part: int | None, blocks: Blocks) -> tuple[Array, Array | None]:
    """The elements, or one column of a table; and which are covered."""
    if part is None:
        return elements.data, elements.covered
    width = int(blocks.shape[0, 1:].prod())
    covered = None if elements.covered is None else elements.covered.reshape(-1, width)[:, part]
    return elements.data.reshape(-1, width)[:, part], covered


def as_array(block: Blocks) -> Blocks:
    """A block of a local array as an array of its own."""
    return replace(
        block, variable=block.variable._replace(shape=Shape.ARRAY), shape=block.count, start=np.zeros_like(block.count)
    )

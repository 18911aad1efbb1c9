"""`Bp5ReadPlan`: what a reader wants of all datasets; `DatasetPart`: the part of one dataset that a task reads."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING, Literal, TypeAlias

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.errors import is_damage, log
from pbio_spark.connectors.bp5.meta.index import Step

if TYPE_CHECKING:
    from pbio_spark.connectors.bp5.rows.openpmd.columns import Iteration
    from pbio_spark.connectors.bp5.rows.where import Bounds, Where
    from pbio_spark.engine.pushdown.pruning import Pushdown

Mode: TypeAlias = Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"]
RowShape: TypeAlias = Literal["steps", "elements", "blocks", "variables", "attributes", "series"]

NO_VARIABLE = "\0"
"""A name that no variable can have."""

CORRUPT_TYPE = pa.struct(
    [
        ("step", pa.int64()),
        ("file", pa.string()),
        ("offset", pa.int64()),
        ("variable", pa.string()),
        ("reason", pa.string()),
    ]
)
"""The type of the corrupt-record column, which may have any of these parts."""

METADATA_TYPE = pa.struct(
    [
        ("file_path", pa.string()),
        ("step", pa.int64()),
        ("offset", pa.int64()),
        ("length", pa.int64()),
        ("writers", pa.int32()),
    ]
)
"""The type of the metadata column, which may have any of these parts: the dataset, the step, its metadata in md.0."""


@dataclass(frozen=True, slots=True)
class ColumnOf:
    """A column that a variable fills.

    Attributes:
        name: of the column.
        variable: the name of the variable; for `blocks` and the catalogues, what they call the column.
        part: of an array that is a table, the place in its rows.
    """

    name: str
    variable: str
    part: int | None = None


@dataclass(frozen=True, slots=True)
class RunLayout:
    """How the arrays of a run make a table.

    Attributes:
        parts: the columns by name.
        widths: the shape of a row of each array.
    """

    parts: Mapping[str, ColumnOf]
    widths: Mapping[str, tuple[int, ...]]


@dataclass(frozen=True)
class Bp5ReadPlan:
    """What a reader wants, the same for every dataset.

    Attributes:
        schema: of the batches.
        columns: those that variables fill.
        step_column, corrupt_column, metadata_column: their names, where the schema has them.
        variables: for `elements`, those whose shape defines the rows, whether or not they are columns.
        index_names: of `elements`, the names of the index in each dimension.
        index_columns: those of them that the schema has, and their dimensions.
        parts: the columns of a table, wanted or not, by name.
        widths: of a table, the shape of a row of each array.
        layouts: if runs name a table's columns differently, by dataset each layout and the step where it begins.
            `parts` then has the names of all runs, and `in_layout` gives the plan for one.
        partition_columns: whose values the `DatasetPart` gives.
        ignore_corrupt: whether corrupt steps are left out under FAILFAST.
        uncovered: the value of an element that no block has.
        where: which steps or elements are wanted.
        trust_statistics: the variables whose least and greatest values are believed, so that blocks can be skipped.
        bounds: of `elements`, by `where` and the predicate.
        pushdown: what becomes of the batches.
    """

    schema: pa.Schema
    columns: tuple[ColumnOf, ...]
    rows: RowShape = "steps"
    step_column: str | None = None
    corrupt_column: str | None = None
    metadata_column: str | None = None
    variables: tuple[str, ...] = ()
    index_names: tuple[str, ...] = ()
    index_columns: Mapping[str, int] = field(default_factory=dict)
    parts: Mapping[str, ColumnOf] = field(default_factory=dict)
    widths: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    layouts: Mapping[str, Mapping[int, RunLayout]] = field(default_factory=dict)
    partition_columns: tuple[str, ...] = ()
    mode: Mode = "FAILFAST"
    ignore_corrupt: bool = False
    unsigned_long_as: str = "decimal"
    uncovered: Literal["zero", "null"] = "zero"
    records_per_batch: int = 32768
    max_batch_bytes: int = 16 << 20
    where: Where | None = None
    trust_statistics: Literal["none", "integers", "all"] = "integers"
    bounds: Bounds = ()
    pushdown: Pushdown | None = None

    @cached_property
    def by_variable(self) -> dict[str, list[ColumnOf]]:
        """The columns of each variable."""
        found: dict[str, list[ColumnOf]] = {}
        for column in self.columns:
            found.setdefault(column.variable, []).append(column)
        return found

    @cached_property
    def places(self) -> dict[str, int]:
        """The place of each column in the schema."""
        return {name: place for place, name in enumerate(self.schema.names)}

    @property
    def is_table(self) -> bool:
        return bool(self.parts)

    def in_layout(self, layout: RunLayout) -> Bp5ReadPlan:
        """The plan for the steps of one layout, in which the columns that only other runs have are absent."""
        parts = {name: layout.parts.get(name, ColumnOf(name, NO_VARIABLE)) for name in self.parts}
        folded = {name.lower(): part for name, part in parts.items()}
        columns = tuple(replace(folded.get(column.name.lower(), column), name=column.name) for column in self.columns)
        return replace(self, columns=columns, parts=parts, widths=layout.widths, layouts={})

    def part_of(self, name: str) -> int | None:
        """The number of the column of the table with that name; None if there is none."""
        return self.parts[name].part if name in self.parts else None

    def variable_of(self, name: str) -> str:
        """The variable that a name in a program means."""
        return self.parts[name].variable if name in self.parts else name

    def fails(self, error: PbioError) -> bool:
        """Whether an error in a step fails the query. One that is ignored is logged."""
        if self.mode != "FAILFAST":
            return False
        if self.ignore_corrupt and is_damage(error):
            if (warning := f"left out: {error}") not in self._warnings:
                self._warnings.add(warning)
                log.warning(warning, extra={"code": error.code})
            return False
        return True

    def log_dropped(self, path: str, step: Step, error: PbioError) -> None:
        """Log, once for each step, that `mode` leaves out the rows which an error has cost."""
        subject = f"mode leaves out rows of step {step.number} of {path}"
        if self.mode == "DROPMALFORMED" and subject not in self._warnings:
            self._warnings.add(subject)
            log.warning("%s: %s", subject, error, extra={"code": error.code})

    @cached_property
    def _warnings(self) -> set[str]:
        """Hold the warnings that were given. A reader meets an error again when it retries the steps one by one."""
        return set()


@dataclass(frozen=True, slots=True)
class DatasetPart:
    """The part of a dataset that a task reads.

    Attributes:
        steps: in order; all of a flattened dataset.
        partition: the values of the partition columns.
        scales: by variable, the factor of its values.
        share: the number of this share, and how many equal shares of each step's elements or blocks there are.
        iteration: of a series, the one that the steps hold.
    """

    dataset: Dataset
    steps: tuple[Step, ...]
    partition: tuple[pa.Scalar, ...] = ()
    scales: Mapping[str, float] = field(default_factory=dict)
    share: tuple[int, int] = (0, 1)
    iteration: Iteration | None = None

    @property
    def is_first_share(self) -> bool:
        """Whether this part reports what is wrong with a step as a whole."""
        return self.share[0] == 0

"""`ReadPlan`, which the planner makes and every task gets, and `FilePart`, the part of a file to read."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from copy import copy
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import pyarrow as pa

from ecode.native import Kernel
from ecode.native.lazy import AnyKernel
from ecode.support.remedies import Remedy, recall_hint
from morph import Rejection
from pbio_spark.base.doubts import Doubt, Strictness
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import NOTHING_EXCLUDED, BlockFilter
from pbio_spark.engine.pushdown.predicates import TRUE, Predicate
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.request import BatchLimits, ErrorPolicy, Selection, Wording
from pbio_spark.engine.values.rows import columns_to_batch
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.wire.checksums import BlockSum
from pbio_spark.wire.indexes.sidecar import SplitPoint

if TYPE_CHECKING:
    from pbio_spark.engine.columns import AnyConverter
    from pbio_spark.engine.reading.planning.router import Router
    from pbio_spark.engine.reading.prefilter import Prefilter
    from pbio_spark.engine.reading.walking.raw import RawLayout

CORRUPT_TYPE = pa.struct(
    [
        ("offset", pa.int64()),
        ("length", pa.int64()),
        ("reason", pa.string()),
        ("format_id", pa.string()),
        ("bytes", pa.binary()),
    ]
)
"""The type of the corrupt-record column, which may have any of these parts, or be binary, just the bytes."""

METADATA_TYPE = pa.struct(
    [
        ("file_path", pa.string()),
        ("offset", pa.int64()),
        ("length", pa.int64()),
        ("ordinal", pa.int64()),
        ("format_id", pa.string()),
        ("format_name", pa.string()),
        ("machine", pa.string()),
        ("way", pa.string()),
        ("target", pa.string()),
    ]
)
"""The type of the metadata column, which may have any of these parts: the record's place in its file, its format, and
how and as what it became a row."""


@dataclass(frozen=True, slots=True)
class Misfit(Rejection):
    """The columns cannot hold a format's values, so that in a lenient mode all its records are bad ones."""

    error: PbioError = field(kw_only=True)


@dataclass(frozen=True, slots=True)
class ReadPlan:
    """Everything that reading needs. Pickles with its compiled converters.

    Attributes:
        formats: known beforehand, selected or not.
        store: for formats that files do not describe.
        converters: compiled beforehand, by format ID; the others are compiled when their format appears.
        walk: the kernel that finds records; by default each process gets its own.
        pushdown: what becomes of the selection's batches; see `planning.prune`.
        prefilters: by format ID, the stages that find the records which are worth decoding.
        stored: by format ID, what the predicate requires of stored fields.
        told: the warnings that its query has given.
        strict: what becomes of a doubt; see `ReadRequest`.
        wording: how the reader has asked.
        reported: the doubts of which its query has warned, or an earlier query of the same scan.
        subjects: the code and the versions of each doubt that its own query has met.
        sweep: the kernel for long runs of records, if the input is large enough.
        router: the routes that planning has found; it stays in its process.
    """

    selection: Selection
    errors: ErrorPolicy
    limits: BatchLimits
    formats: tuple[Format, ...] = ()
    store: FormatStore | None = None
    converters: Mapping[bytes, AnyConverter | Rejection] = field(default_factory=dict)
    walk: AnyKernel | None = None
    pushdown: Pushdown | None = None
    prefilters: Mapping[bytes, tuple[Prefilter, ...]] = field(default_factory=dict)
    stored: Mapping[bytes, Predicate] = field(default_factory=dict)
    told: set[str] = field(default_factory=set, compare=False)
    sweep: Kernel | None = None
    router: Router | None = field(default=None, compare=False, repr=False)
    strict: Strictness = "silent"
    wording: Wording = field(default_factory=Wording)
    reported: set[Doubt] = field(default_factory=set, compare=False)
    subjects: set[tuple[str, tuple[str, ...]]] = field(default_factory=set, compare=False)

    @property
    def schema(self) -> pa.Schema:
        """The columns of the batches."""
        return self.selection.schema if self.pushdown is None else self.pushdown.schema

    @property
    def needs_records(self) -> bool:
        """Whether rows depend on more than the number of records and the values of partition columns."""
        selection, request = self.selection, self.selection.request
        if (
            self.pushdown is None
            or self.errors.mode != "FAILFAST"
            or (request and (request.filter or request.transform))
        ):
            return True
        return not set(selection.schema.names) <= set(selection.partition_columns)

    def find_converter(self, form: Format) -> AnyConverter | None:
        """The planned converter of a format; None if it is rejected, or if its ID meant another format in planning."""
        converter = self.converters.get(form.id)
        # Only IDs of version 2 are hashes: other IDs may mean different formats in two files.
        return None if isinstance(converter, Rejection | None) or converter.format != form else converter

    def result(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        """What becomes of a batch of the selection's columns."""
        return batch if self.pushdown is None else self.pushdown.result(batch)

    def counted(self, rows: int, partition: tuple[pa.Scalar, ...] = ()) -> Iterator[pa.RecordBatch]:
        """The batches of so many records, unless it `needs_records`."""
        values = dict(zip(self.selection.partition_columns, partition, strict=True))
        most = self.limits.most_records if values else 1 << 30
        for start in range(0, rows, most):
            count = min(most, rows - start)
            columns = [pa.repeat(values[name], count) for name in self.selection.schema.names]
            yield self.result(columns_to_batch(columns, self.selection.schema, count))


@dataclass(frozen=True, slots=True)
class FilePart:
    """A part of a file between two item boundaries.

    Attributes:
        name: of the file, for errors and metadata.
        start, end: offsets; without an end, to the end of the file.
        ordinal: of the first record from `start` on; None if unknown.
        partition: the values of the partition columns.
        records: how many there must be; None if unknown.
        anchors: item boundaries after `start` that an index or a file index names, where reading resumes after damage.
        raw: what the file holds, if it is one of raw records.
        sums: the file's own checksums, with which the blocks of this part are compared.
    """

    name: str
    start: int = 0
    end: int = 2**63 - 1
    ordinal: int | None = 0
    partition: tuple[pa.Scalar, ...] = ()
    records: int | None = None
    anchors: tuple[SplitPoint, ...] = ()
    raw: RawLayout | None = None
    sums: tuple[BlockSum, ...] = ()


def plan_to_block_filter(plan: ReadPlan, form: Format) -> BlockFilter | None:
    """The records of a format that a plan's filter or predicate certainly refuses; None if unknown."""
    selection, converter = plan.selection, plan.find_converter(form)
    if converter is None or (selection.request is not None and selection.request.context.ordered):
        return None
    is_read = selection.only_name in (None, form.name) and selection.has(form)
    excluding = NOTHING_EXCLUDED if converter.programs is None else converter.programs.excluding
    excluding = replace(excluding, predicate=plan.stored.get(form.id, TRUE))
    return excluding if is_read and excluding != NOTHING_EXCLUDED else None


def rejection_to_error(rejection: Rejection) -> PbioError:
    """The error of records that reach no wanted type."""
    if isinstance(rejection, Misfit):
        return copy(rejection.error)
    return PbioError(
        "PBIO_REJECTED",
        replace(rejection, hint="").explain(),
        format=f"{rejection.name} ({rejection.incoming})",
        hint=recall_hint(rejection) or Remedy("the option {onReject} decides what becomes of such records"),
    )

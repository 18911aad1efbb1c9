"""What a task does with files: splits -> batches."""

from __future__ import annotations

import logging
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, closing
from dataclasses import replace
from typing import BinaryIO

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import LimitError, PbioError, StillOpenError
from pbio_spark.engine.reading.counters import COUNTERS
from pbio_spark.engine.reading.plan import FilePart, ReadPlan
from pbio_spark.engine.reading.pooled import FileChunk
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.small_files import TaskReader
from pbio_spark.formats.store import FormatFinder
from pbio_spark.storage.compressed import Decompressed, frames_of
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.files.changed import check_planned, check_size, check_unchanged, find_sums, telling_changes
from pbio_spark.tables.files.format_lookup import EarlierFormats
from pbio_spark.tables.files.length_readings import add_reading
from pbio_spark.tables.files.listing import vanished_to_error
from pbio_spark.tables.files.partitions import partition_values
from pbio_spark.tables.files.planning import Split
from pbio_spark.tables.files.prefetch import Prefetcher, check_counts
from pbio_spark.tables.files.skipping import is_as_planned, kept_parts
from pbio_spark.tables.options.options import Options, tolerates_tail

log = logging.getLogger("pbio_spark.source")


HASHED = 12
"""The length of an ID that is a hash of its body."""

FILE_ERRORS = frozenset(
    {"PBIO_NOT_FFS", "PBIO_BAD_BODY", "PBIO_BAD_LAYOUT", "PBIO_BAD_TYPE_STRING", "PBIO_BAD_OPT_INFO", "PBIO_BAD_ID"}
    | {"PBIO_FORMAT_CONFLICT", "PBIO_CHECKSUM", "PBIO_BAD_COMPRESSION"}
)
"""The errors of a whole file: not an FFS file, broken formats, wrong checksums, corrupt frames."""


def is_corrupt_file(error: PbioError) -> bool:
    """Whether `ignoreCorruptFiles` tolerates an error."""
    return error.code in FILE_ERRORS and not isinstance(error, LimitError)


def read_splits(
    plan: ReadPlan,
    splits: Sequence[Split],
    options: Options,
    opener: Callable[[Split], AbstractContextManager[BinaryIO]] | None = None,
    *,
    is_stream: bool = False,
) -> Iterator[pa.RecordBatch]:
    """The records of splits, in order, as batches of the plan's schema and of a size that suits Spark.

    Args:
        is_stream: whether `opener` itself sees that a file is the planned one, as a stream's does, and file indexes are
            not used.

    Raises what `read_batches` raises; PBIO_PATH_NOT_FOUND for a file that has vanished, PBIO_ROWS_GONE and
    PBIO_FILE_CHANGED for one that is not the planned one any more; PBIO_CHECKSUM; PBIO_UNEXPECTED_NULL.
    """
    began, rows = time.monotonic(), 0
    are_counted = check_counts(splits)
    prefetcher = Prefetcher([split for split, is_counted in zip(splits, are_counted, strict=True) if not is_counted])
    reader = TaskReader(plan)

    def read() -> Iterator[pa.RecordBatch | FileChunk]:
        for split, is_counted in zip(splits, are_counted, strict=True):
            if not is_counted:
                COUNTERS["bytesRead"] += split.bytes
                yield from read_split(plan, split, options, opener or prefetcher.open, reader.read, is_stream=is_stream)
            elif split.counted:
                yield from plan.counted(split.counted, _partition_of(split, plan))

    with closing(prefetcher):
        try:
            for batch in gather(reader.decode(read()), plan.limits):
                rows += batch.num_rows
                yield batch
        except PbioError as error:
            add_reading(error, (split.file for split in splits))
            raise
    log.info(
        "read %d records, %d bytes, %d files in %d ms",
        rows,
        sum(split.bytes for split in splits),
        len({split.file.path for split in splits}),
        1000 * (time.monotonic() - began),
    )


def _partition_of(split: Split, plan: ReadPlan) -> tuple[pa.Scalar, ...]:
    return partition_values(split.file, plan.selection.partition_columns, plan.selection.schema)


def read_split[T](
    plan: ReadPlan,
    split: Split,
    options: Options,
    opener: Callable[[Split], AbstractContextManager[BinaryIO]],
    read: Callable[[ReadPlan, FilePart, BinaryIO, FormatFinder | None], Iterator[T]],
    *,
    is_stream: bool = False,
) -> Iterator[T]:
    """What `read` makes of the parts of a split, if its file is the planned one. Raises as `read_splits` does."""
    path, partition = split.file.path, _partition_of(split, plan)
    # Formats of other files help to find a route for an unplanned one, if their IDs are hashes.
    formats = tuple(dict.fromkeys((*split.formats, *(form for form in plan.formats if len(form.id) == HASHED))))
    try:
        with opener(split) as source:
            before = FileVersion.of_open(source)
            is_open_ended = not is_stream and _begin_single_pass(split, source, options)
            if not is_stream:
                check_planned(split, source, before)
                split = Split(split.file, 0, sys.maxsize, 0) if is_open_ended else _with_frames(split, source)
            sums = find_sums(split, source, before) if options.checksums else ()
            parts: Iterable[tuple[int, int, int | None]] = kept_parts(split)
            if split.skips and not is_as_planned(split, source, before):
                log.warning("%s has changed since its sidecar index was made, or meanwhile: nothing is skipped", path)
                parts = [(split.start, split.end, split.ordinal)]
            has_file_index = split.file.has_sidecar and not is_stream
            earlier = EarlierFormats(source, split.file, plan, formats) if has_file_index else None
            for start, end, ordinal in parts:
                anchors = tuple(anchor for anchor in split.anchors if start < anchor.offset <= end)
                part = FilePart(path, start, end, ordinal, partition, split.records, anchors, split.file.raw, sums)
                # A part that ends inside its file must end at an item boundary, or records would be lost or repeated.
                is_last = is_open_ended or end == split.file.size
                errors = plan.errors if is_last else replace(plan.errors, tail="planned")
                is_same = is_last and formats == plan.formats
                finder = None if earlier is None else earlier.before(start)
                own = plan if is_same else replace(plan, formats=formats, errors=errors)
                with telling_changes(split, source, before):
                    yield from read(own, part, source, finder)
            after = FileVersion.of_open(source)
            check_size(split, source, after)
            if not is_stream:
                check_unchanged(_with_frames(split, source), source, before, after)
    except FileNotFoundError:
        if not options.ignore_missing_files:
            raise vanished_to_error(path) from None
        log.warning("%s has vanished since it was listed", path, extra={"code": "PBIO_PATH_NOT_FOUND"})
        COUNTERS["missingFiles"] += 1
    except StillOpenError:
        if is_stream or not tolerates_tail(options):
            raise
        log.warning("%s is left out, since a sender still has it open", path)
    except PbioError as error:
        # Damage between records is handled elsewhere; this file is not an FFS file, or a format body is broken.
        is_tolerated = options.ignore_corrupt_files and is_corrupt_file(error)
        if not (is_tolerated or (options.ignore_missing_files and error.code == "PBIO_ROWS_GONE")):
            raise
        log.warning("%s", error)
        COUNTERS["corruptFiles" if is_tolerated else "missingFiles"] += 1


def _begin_single_pass(split: Split, source: BinaryIO, options: Options) -> bool:
    """Whether a compressed file is read without first finding its size; it then checks each frame before its rows.

    Raw records need the size, and `ignoreCorruptFiles` leaves out the whole of a file with a corrupt frame.
    """
    file = split.file
    if not isinstance(source, Decompressed) or file.frames or file.raw is not None or options.ignore_corrupt_files:
        return False
    source.checks_ahead = True
    return True


def _with_frames(split: Split, source: BinaryIO) -> Split:
    """The split of a whole compressed file whose plain size planning has not found."""
    if split.file.frames is not None or (frames := frames_of(source)) is None:
        return split
    return Split(replace(split.file, frames=frames), 0, frames.size, 0)


def gather(batches: Iterable[pa.RecordBatch], limits: BatchLimits) -> Iterator[pa.RecordBatch]:
    """Concatenates small batches, which many small files produce. Raises PBIO_UNEXPECTED_NULL."""
    waiting: list[pa.RecordBatch] = []
    rows = size = 0
    for batch in batches:
        _check_nulls(batch)
        more = batch.nbytes if batch.num_rows < limits.most_records else 0  # a full one stays alone anyway
        if waiting and (rows + batch.num_rows > limits.most_records or size + more > limits.most_bytes):
            yield _concat(waiting)
            waiting, rows, size = [], 0, 0
        waiting.append(batch)
        rows += batch.num_rows
        size += more
    if waiting:
        yield _concat(waiting)


def _concat(batches: list[pa.RecordBatch]) -> pa.RecordBatch:
    return batches[0] if len(batches) == 1 else pa.concat_batches(batches)


def _check_nulls(batch: pa.RecordBatch) -> None:
    """Refuse a null in a column that is NOT NULL in .schema(), which would break the query elsewhere."""
    for number, field in enumerate(batch.schema):
        if not field.nullable and batch.column(number).null_count:
            raise PbioError(
                "PBIO_UNEXPECTED_NULL",
                "the column is NOT NULL in .schema(), but some records have no value for it",
                field=f"$.{field.name}",
                hint=Remedies(
                    "leave NOT NULL out", Remedy("give the column a value with the option {defaults}"), by=", or "
                ),
            )

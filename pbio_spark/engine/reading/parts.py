"""Files -> record batches of one schema: shared by Spark's reader, the command line and channels.

Rows are in the order of the file, whatever formats its records have. A record is either read completely or is a bad
record, which `mode` handles.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import partial
from typing import BinaryIO

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubts import report_doubt
from pbio_spark.base.errors import LimitError, PbioError
from pbio_spark.engine.reading.batches import BatchMaker
from pbio_spark.engine.reading.compared import release_compared
from pbio_spark.engine.reading.decoders import KeptDecoders
from pbio_spark.engine.reading.plan import FilePart, ReadPlan
from pbio_spark.engine.reading.walking.chunkers import StructChunker, choose_chunker
from pbio_spark.engine.reading.walking.chunks import FIRST_WINDOW, Chunk, Chunker, Resumption
from pbio_spark.engine.reading.walking.raw import RawChunker
from pbio_spark.engine.reading.walking.raw_frames import FrameChunker
from pbio_spark.formats.store import FormatFinder
from pbio_spark.storage.compressed import Decompressed
from pbio_spark.storage.errors import PLAN_AGAIN
from pbio_spark.wire.block_check import BlockCheck


def read_batches(
    plan: ReadPlan, part: FilePart, source: BinaryIO, finder: FormatFinder | None = None
) -> Iterator[pa.RecordBatch]:
    """The records of a part of a file as batches of `plan.schema`.

    Args:
        finder: asked for formats that neither the plan nor the part has; by default, the plan's store.

    Raises:
        PbioError: the errors of the file or, under FAILFAST, of its first bad record; PBIO_SEVERAL_FORMATS for an
            unexpected name if none were requested; PBIO_ROWS_GONE if there are fewer or more records than planned.
    """
    chunker, part = open_chunker(plan, part, source, finder)
    chunks = chunker.chunks(part.start, part.end, part.ordinal, joins=True)
    yield from release_compared(decode_chunks(start_batches(plan, part, chunker), chunks), chunker, plan.limits)


def start_batches(
    plan: ReadPlan, part: FilePart, chunker: Chunker | StructChunker, kept: KeptDecoders | None = None
) -> BatchMaker:
    """What decodes the chunks of a chunker, which may from now on sweep."""
    maker = BatchMaker(plan, part, chunker.formats, kept)
    if isinstance(chunker, Chunker):
        chunker.find_sweeper = maker.find_sweeper
    return maker


def decode_chunks(maker: BatchMaker, chunks: Iterable[Chunk]) -> Iterator[pa.RecordBatch]:
    """The batches of all chunks of a part. Raises what `read_batches` raises."""
    part, records = maker.part, 0
    try:
        for chunk in chunks:
            records += len(chunk.positions) - (chunk.error is not None)
            for batch in maker.chunk_to_batches(chunk.select_asked()):
                if batch.num_rows:
                    yield batch
    except MemoryError as error:
        reason, hint = (
            f"there is not enough memory for a record: {error}",
            Remedies("give the process more", Remedy("lower {maxBatchBytes}"), by=", or "),
        )
        raise LimitError("PBIO_RECORD_TOO_LARGE", reason, file=part.name, hint=hint) from None
    if part.records not in (None, records):
        raise PbioError(
            "PBIO_ROWS_GONE",
            f"planning counted {part.records} records here, but now there are {records}: the file was truncated "
            "or overwritten meanwhile",
            file=part.name,
            offset=part.start,
            hint=PLAN_AGAIN,
        )
    maker.log_omissions()


def open_chunker(
    plan: ReadPlan, part: FilePart, source: BinaryIO, finder: FormatFinder | None
) -> tuple[Chunker | StructChunker, FilePart]:
    """What finds the records of a part, and the part with its layout. Raises PBIO_TRUNCATED."""
    is_of_ffs = part.start and part.raw is None and part.records is None  # only streams begin inside a ULog file
    chunker = None if is_of_ffs else choose_chunker(source, part.name, part.raw, plan.limits, plan.selection.names)
    if chunker is None:
        store = plan.store if finder is None else finder
        resumption = Resumption(part.anchors, plan.errors.resync, plan.errors.takes_zeros)
        of_items = Chunker(source, part.name, plan.formats, store, plan.limits, plan.walk, resumption)
        if part.sums:
            may_sweep = plan.sweep is not None and part.end - part.start > FIRST_WINDOW
            of_items.check = BlockCheck(source, part.name, part.sums, part.start, may_share=may_sweep)
        return of_items, part
    if isinstance(chunker, FrameChunker):
        chunker.is_split = plan.errors.tail == "planned"
        _watch_frames(plan, part, chunker)
    elif isinstance(chunker, RawChunker) and plan.errors.tail == "error" and plan.errors.mode == "FAILFAST":
        chunker.check_length(part.end)
    if isinstance(chunker, RawChunker) and part.start == 0:
        _check_record_size(plan, part, source, chunker)
    return chunker, part if part.raw is chunker.layout else replace(part, raw=chunker.layout)


def _watch_frames(plan: ReadPlan, part: FilePart, chunker: FrameChunker) -> None:
    """Have the walk report the records that it passes over. A stream's planner checks the count itself."""
    if plan.strict == "silent":
        return
    report = partial(report_doubt, strict=plan.strict, place=part.name)
    if not plan.wording.is_stream:
        chunker.report_count = report
    if plan.errors.mode != "DROPMALFORMED" and not plan.errors.ignore_corrupt_files:
        chunker.report_carrier = report


def _check_record_size(plan: ReadPlan, part: FilePart, source: BinaryIO, chunker: RawChunker) -> None:
    """Report the doubt about the bytes after the counted records. A stream's planner checks the count itself."""
    if plan.strict == "silent":
        return
    if doubt := chunker.doubt_size():
        # Planning has warned of the plain files of a batch, but it may not have known that the session is strict.
        has_warned = not (plan.wording.is_stream or isinstance(source, Decompressed))
        report_doubt(doubt, plan.strict, place=part.name, reported={doubt} if has_warned else None)
    elif not plan.wording.is_stream and (doubt := chunker.doubt_count()):
        report_doubt(doubt, plan.strict, place=part.name)

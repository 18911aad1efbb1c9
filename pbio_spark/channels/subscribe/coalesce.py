"""Many small groups of events -> batches, read together wherever they are.

A file is opened for each group that is not near the previous one, several at once if that takes a request. The bytes
are concatenated as if they were one file. If something is wrong or has moved, the groups are read one by one instead,
which finds out what and where it is.
"""

from __future__ import annotations

import io
from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import PUT_BACK
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.datafiles.sums import compare_blocks, widen
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.subscribe.reading import EventRange, FileRange, list_blocks, neighbours, read_stretch
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.storage.pool import at_once
from pbio_spark.wire import MAGIC

MOST_BYTES = 1 << 20
"""The most to read together: all of it is in memory before the first event is delivered."""

MOST_PIECES = 2048
NEAR = 16 << 10
"""The most bytes between two groups that are read rather than skipped."""


def read_together(
    folder: Folder, plan: ReadPlan, pieces: Sequence[EventRange], names: Mapping[int, str]
) -> list[tuple[pa.RecordBatch, Int64s]] | None:
    """The events of some groups, all of one format, in their order.

    Args:
        plan: with a metadata column that has `run`.
        names: of the channels.

    Returns:
        Batches, and for each row the number of its piece. None if the groups must be read one by one.
    """
    parts = neighbours(pieces, NEAR)
    try:
        if folder.is_local:
            data = [_read(folder, part) for part in parts]
        else:
            data = at_once(lambda part: _read(folder, part), parts)
        # Leave out what is between the groups: format items, for instance, would end each batch.
        events, moved, size = [MAGIC], [], len(MAGIC)
        for part, part_data in zip(parts, data, strict=True):
            for piece in part:
                start = piece.start - part[0].start
                events.append(part_data[start : start + piece.end - piece.start])
                moved.append(replace(piece, path="", shift=size - piece.place.start, sums=""))
                size += piece.end - piece.start
        stretch = FileRange.of(moved, names)
        return [_split(batch) for batch in read_stretch(plan, stretch, io.BytesIO(b"".join(events)), "")]
    except PbioError, FileNotFoundError:
        return None


def _read(folder: Folder, part: Sequence[EventRange]) -> bytes:
    span, blocks = range(part[0].start, part[-1].end), list_blocks(part)
    whole, where = widen(span, blocks), folder.path(part[0].path)
    data = folder.read_part(part[0].path, whole.start, len(whole))
    if len(data) != len(whole):
        raise PbioError("PBIO_BAD_LOG", "the file ends before its events", file=where, hint=PUT_BACK)
    compare_blocks(data, whole.start, blocks, where)
    return data[span.start - whole.start : span.stop - whole.start]


def _split(batch: pa.RecordBatch) -> tuple[pa.RecordBatch, Int64s]:
    runs: Int64s = batch.column(batch.num_columns - 1).field(1).to_numpy(zero_copy_only=False)
    return batch, runs.astype(np.int64, copy=False)

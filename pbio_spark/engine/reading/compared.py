"""No row leaves a task before the blocks that it comes from have been compared with their checksums.

Rows wait until the walk has passed the end of their block, since reading ahead would fetch most bytes twice.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunkers import StructChunker
from pbio_spark.engine.reading.walking.chunks import Chunker

_MOST_WAITING = 64


def compare_read(chunker: Chunker | StructChunker) -> None:
    """Compare the blocks of all bytes that a chunker has read. Raises PBIO_CHECKSUM."""
    if isinstance(chunker, Chunker) and chunker.check is not None:
        chunker.check.finish(chunker.check.position)


def release_compared(
    batches: Iterable[pa.RecordBatch], chunker: Chunker | StructChunker, limits: BatchLimits
) -> Iterator[pa.RecordBatch]:
    """The batches that are made of a chunker's records. PBIO_CHECKSUM takes the place of any error that it explains."""
    if not isinstance(chunker, Chunker) or (check := chunker.check) is None:
        yield from batches
        return
    waiting: deque[tuple[int, int, pa.RecordBatch]] = deque()
    held = 0
    try:
        for batch in batches:
            waiting.append((check.position, size := batch.get_total_buffer_size(), batch))
            held += size
            if len(waiting) > _MOST_WAITING or held > limits.most_bytes:
                check.finish(waiting[0][0])
            while waiting and waiting[0][0] <= check.compared:
                held -= waiting[0][1]
                yield waiting.popleft()[2]
    except PbioError as error:
        if error.code != "PBIO_CHECKSUM":
            compare_read(chunker)
        yield from (batch for position, _, batch in waiting if position <= check.compared)
        raise
    compare_read(chunker)
    while waiting:
        yield waiting.popleft()[2]

"""Only a task can tell whether a write belongs to a stream that may have restarted.

Spark infers the columns of a stream without its checkpoint. So after a restart with `readerFormat=latest`, they may be
tagged with a later version than the rows have. In a batch query, and in the first batch of a stream, the tags are true.
"""

from __future__ import annotations

from pyspark import TaskContext

from pbio_spark.base.doubts import Doubt


def refuse_unless_restarted(doubt: Doubt | None, place: str) -> None:
    """In a task: raise a conflict of tags if they are known to be true."""
    context = TaskContext.get()
    if doubt is not None and context is not None and context.getLocalProperty("streaming.sql.batchId") in (None, "0"):
        raise doubt.to_error(place)

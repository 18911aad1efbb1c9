"""Work that the planner of a stream hands to executors, although its process has no session.

Spark passes only offsets between that process and the JVM, so the adapter and the planner exchange messages in their
place. None of them reaches the checkpoint.

    the adapter, as the start     {"pbioResults": null, "start": OFFSET}
    the planner                   the next offset, or else {"pbioErrands": [PICKLE, ...]}
    the adapter, after its job    {"pbioResults": [PICKLE, ...], "start": OFFSET}
    the planner                   the next offset
"""

from __future__ import annotations

import pickle
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from pbio_spark.tables.base import Follower, Offset, TriggerLimits

if TYPE_CHECKING:
    import pyarrow as pa

ERRANDS, RESULTS = "pbioErrands", "pbioResults"
RESULT = "result"
"""The column of the one row that the task of an errand gives."""


def unwrap_start(message: Offset) -> Offset:
    """The start of a batch, whether or not the adapter has wrapped it."""
    return message["start"] if _is_wrapped(message) else message


def exchange_errands(follower: Follower, message: Offset, start: Offset, limits: TriggerLimits) -> Offset | None:
    """The answer that asks for a job; None if the follower can go on to its next offset."""
    if not _is_wrapped(message):
        return None
    if message[RESULTS] is not None:
        follower.accept_errands([_decode(text) for text in message[RESULTS]])
        return None
    errands = follower.find_errands(start, limits)
    return {ERRANDS: [_encode(errand) for errand in errands]} if errands else None


def run_errand(text: str) -> Iterator[pa.RecordBatch]:
    """What a task of the job does."""
    import pyarrow as pa

    yield pa.record_batch({RESULT: [_encode(_decode(text)())]})


def _is_wrapped(message: Offset) -> bool:
    return isinstance(message, Mapping) and RESULTS in message  # the checkpoint may be that of another source


def _encode(value: Any) -> str:
    return b64encode(pickle.dumps(value)).decode()


def _decode(text: str) -> Any:
    return pickle.loads(b64decode(text))  # noqa: S301 - made by this query's own planner and tasks

"""What a stream needs of its input: files, channels or BP5 folders."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol, TypeAlias

if TYPE_CHECKING:
    import pyarrow as pa

Offset: TypeAlias = dict[str, Any]
"""How far a stream has read, as the JSON of its checkpoint."""

Task: TypeAlias = "Callable[[], Iterator[pa.RecordBatch]]"
"""Reads a part of a micro-batch. It is pickled, with everything that it needs."""


class TriggerLimits(NamedTuple):
    """The most items and bytes of a micro-batch; None for any number."""

    items: int | None = None
    size: int | None = None
    unit: Literal["files", "rows"] = "rows"


class Follower(Protocol):
    """Goes from one offset to the next. It is pickled before its first call, so the constructor opens nothing.

    Attributes:
        limits: those of its options.
    """

    limits: TriggerLimits

    def initial_offset(self) -> Offset:
        """Where a new stream begins."""

    def stop_growing(self) -> None:
        """Consider the input complete as it is now."""

    def latest_offset(self, start: Offset, limits: TriggerLimits) -> Offset:
        """The offset up to which a batch can read; `start` if there is nothing. After that, the next call pauses."""

    def available(self, end: Offset) -> Offset:
        """How far the input goes, to be shown beside `end`, the last result of `latest_offset`; `end` if no further."""

    def tasks(self, start: Offset, end: Offset) -> list[Task]:
        """The parts of the batch between two offsets. A batch that is planned again has the same rows."""

    def close(self, is_final: Callable[[], bool]) -> None:
        """The stream stops; `is_final`, which may block, says whether it was ended or its driver died."""
        return

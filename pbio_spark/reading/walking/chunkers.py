"""`choose_chunker`: what finds the records of a file that is no FFS file."""

from __future__ import annotations

from collections.abc import Collection
from typing import BinaryIO, TypeAlias

from pbio_spark.reading.request import BatchLimits
from pbio_spark.reading.walking.raw import RawChunker, RawLayout
from pbio_spark.reading.walking.raw_frames import FrameChunker
from pbio_spark.reading.walking.ulog import ULogChunker, is_ulog

StructChunker: TypeAlias = RawChunker | FrameChunker | ULogChunker


def choose_chunker(
    source: BinaryIO, name: str, raw: RawLayout | None, limits: BatchLimits, topics: Collection[str] | None
) -> StructChunker | None:
    """None for an FFS file.

    Args:
        topics: those of a ULog file, or empty for all. None if the read may begin in the middle, which ULog forbids.
    """
    if raw is not None:
        return (RawChunker if raw.framing is None else FrameChunker)(source, name, raw, limits)
    return ULogChunker(source, name, limits, topics) if topics is not None and is_ulog(source) else None

"""`choose_chunker`: what finds the records of a file that is no FFS file."""

from __future__ import annotations

from collections.abc import Collection
from typing import BinaryIO, TypeAlias

from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.raw import RawChunker, RawLayout
from pbio_spark.engine.reading.walking.raw_frames import FrameChunker
from pbio_spark.engine.reading.walking.ulog import ULogChunker
from pbio_spark.formats.ulog import ULOG_MAGIC

StructChunker: TypeAlias = RawChunker | FrameChunker | ULogChunker


def choose_chunker(
    source: BinaryIO, name: str, raw: RawLayout | None, limits: BatchLimits, topics: Collection[str] | None
) -> StructChunker | None:
    """None for an FFS file. It leaves the file at its start.

    Args:
        topics: those of a ULog file, or empty for all, or None for none.
    """
    if raw is not None:
        return (RawChunker if raw.framing is None else FrameChunker)(source, name, raw, limits)
    source.seek(0)
    head = source.read(len(ULOG_MAGIC))
    source.seek(0)
    return ULogChunker(source, name, limits, topics) if head and ULOG_MAGIC.startswith(head) else None

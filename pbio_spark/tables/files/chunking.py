"""The walk over the records of a listed file, whatever kind it is."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import BinaryIO

import numpy as np

from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking.chunkers import StructChunker, choose_chunker
from pbio_spark.engine.reading.walking.chunks import Chunker
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.tables.files.listing import ListedFile

CHUNKS = BatchLimits(1 << 16, 8 << 20)
"""What a walk reads at once, in bytes."""


def chunker_of(
    source: BinaryIO,
    file: ListedFile,
    formats: Iterable[Format] = (),
    store: FormatStore | None = None,
    topics: Collection[str] | None = None,
) -> Chunker | StructChunker:
    """What finds the records of an open file, whose formats are known or described in it."""
    of_structs = choose_chunker(source, file.path, file.raw, CHUNKS, topics)
    return of_structs or Chunker(source, file.path, tuple(formats), store, CHUNKS)


def count_formats(formats: np.ndarray) -> dict[int, int]:
    """The number of entries of each format in a chunk; most chunks have one, and need no sorting."""
    if (least := int(formats.min())) == formats.max():
        return {least: len(formats)}
    numbers, records = np.unique(formats, return_counts=True)
    return dict(zip(numbers.tolist(), records.tolist(), strict=True))

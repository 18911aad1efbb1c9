"""Finds the last records of a read file at earlier places of another, as in a log that has dropped its oldest ones."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice, pairwise

from ecode.native.table import address_of
from pbio_spark.base.errors import PbioError
from pbio_spark.tables.file_stream.samples import Samples, sample_of
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged
from pbio_spark.tables.files.chunking import chunker_of


def has_moved_records(stat: FileStat, kept: Samples, count: int) -> bool:
    """Whether a file has the two last samples of `count` records side by side, and only once.

    A pair that repeats is a value that the sender often has.
    """
    pair = kept.get(count - 2), kept.get(count - 1)
    if None in pair or pair[0] == pair[1]:
        return False
    with suppress(FileNotFoundError, PbioError):  # The walk over the file reports that.
        return sum(found == pair for found in pairwise(islice(_sample_all(stat), count))) == 1
    return False


def _sample_all(stat: FileStat) -> Iterator[str]:
    with open_unchanged(stat) as source:
        for chunk in chunker_of(source, stat.file).chunks(0, stat.file.size, 0):
            if chunk.error is not None or chunk.refused is not None:
                return
            data, ends = chunk.data.data, chunk.ends - address_of(chunk.data)
            for start, end in zip(chunk.positions.tolist(), ends.tolist(), strict=True):
                yield sample_of(data[start:end])

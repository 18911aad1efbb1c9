"""The file index of a ULog file. It has no places to split, since a subscription may come anywhere."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from difflib import get_close_matches
from functools import lru_cache
from typing import BinaryIO

import numpy as np

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.ulog import ULogChunker
from pbio_spark.formats.ulog import INFO
from pbio_spark.storage.compressed import frames_of
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.wire.indexes.sidecar import FileIndex


def index_ulog(
    file: ListedFile, source: BinaryIO, chunker: ULogChunker, topics: Collection[str], stop: int | None
) -> tuple[FileIndex, PbioError | None]:
    """The formats of some topics, or of all. With a `stop`, a topic that is declared counts as having a record."""
    counts = Counter[int]()
    try:
        size = file.size if (frames := frames_of(source)) is None else frames.size
        is_whole = stop is None or (stop >= size and chunker.reads_all)
        if not (is_whole or chunker.reads_all):
            has_data = chunker.read_declarations(size)
        else:
            for chunk in chunker.chunks(0, stop or size, None):
                counts.update(dict(enumerate(np.bincount(chunk.formats[chunk.is_valid]).tolist())))
            has_data = any(form.name != INFO for form in chunker.formats) or chunker.read_declarations(size)
        topics = topics if has_data else ()  # the declarations may be torn
        for topic in filter(chunker.declared.__contains__, topics):
            chunker.find_number(topic)
        is_other = bool(topics) and not chunker.formats
        for topic in _find_nearest(min(topics), frozenset(chunker.declared)) if is_other else ():
            chunker.find_number(topic)  # for the hint, if no other log has the topic
        counts |= Counter(() if is_whole or chunker.reads_all else range(len(chunker.formats)))
    except PbioError as error:
        return FileIndex(file.size, file.modified, (), (), (), False), error
    records = tuple(counts[number] for number in range(len(chunker.formats)))
    return FileIndex(size, file.modified, tuple(chunker.formats), records, (), is_whole, frames=frames), None


@lru_cache
def _find_nearest(topic: str, declared: frozenset[str]) -> list[str]:
    return get_close_matches(topic, declared, 1, 0)

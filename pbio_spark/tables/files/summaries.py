"""The file indexes that the summaries of folders have for listed files, as far as these are unchanged."""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.errors import if_permitted
from pbio_spark.storage.listing import map_requests
from pbio_spark.storage.locations import locate
from pbio_spark.storage.pool import at_once
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.wire.indexes.sidecar import FileIndex
from pbio_spark.wire.indexes.summary import ENTRY, Summarized, list_segments, read_segment

SMALL = 1 << 20
"""The bytes of a summary that is read for any number of files. A larger one must cost less than opening them."""
PER_FILE, SHARE = 4 << 10, 256
"""A stream asks in each batch, so it reads only so many bytes for each new file, and one for each `SHARE` in it."""

log = logging.getLogger("pbio_spark.source")


def summarized_indexes(files: Sequence[ListedFile], *, is_stream: bool = False) -> dict[str, FileIndex]:
    """File indexes by the paths of files. Without a summary, or with one that cannot be read, there are none."""
    below: defaultdict[str, dict[str, ListedFile]] = defaultdict(dict)
    for file in files:
        for folder in file.summaries if file.raw is None else ():
            below[folder][file.path[len(folder) + 1 :]] = file

    def read(folder: str) -> list[Summarized]:
        if is_stream:
            return _read_summary(folder, sum(PER_FILE + file.version.size // SHARE for file in below[folder].values()))
        return _read_summary(folder, SMALL + ENTRY * len(below[folder]))

    summaries = at_once(read, below)
    indexes: dict[str, FileIndex] = {}
    for listed, summary in zip(below.values(), summaries, strict=True):
        for path, stamp, sidecar, index in summary:
            match = listed.get(path)
            if match is not None and stamp == match.version.stamp and sidecar == match.sidecar:
                is_timed = index.modified == match.modified
                indexes[match.path] = index if is_timed else replace(index, modified=match.modified)
    return indexes


def _read_summary(folder: str, most: int) -> list[Summarized]:
    """The files in the segments of a folder that are not too large."""
    for _ in range(3):
        try:
            with if_permitted():
                fs, root = locate(folder)
                segments = [segment for segment in list_segments(fs, root) if segment.version.size <= most]
                return [file for files in map_requests(fs, partial(read_segment, fs), segments) for file in files or ()]
        except FileNotFoundError:
            continue  # a writer has merged a segment into a new one
        except PbioError as error:
            log.info("the summary of %s is not used: %s", folder, error)
        break
    return []

"""Finds the records of a small FFS file in one go, with a walker that files of the same formats share.

Preparing a walker takes longer than walking a hundred records. This walk gives up at anything but valid items, and
`Chunker` then reads the file in the usual way, so errors have one source.
"""

from __future__ import annotations

import threading
from collections.abc import Sequence
from functools import lru_cache

import numpy as np
import pyarrow as pa

from ecode.native.lazy import AnyKernel
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.walk import Stop, Walked, Walker
from pbio_spark.formats import Format
from pbio_spark.wire import MAGIC, ItemKind, Scanner

MAX_RUNS = 8
"""Each run of records between format items may need its own walker, so a file with more of them gains nothing."""
_LEAST_ITEM = 16
"""A record's item has 8 bytes before its header, which has at least 8."""


def _make_walker(kernel: AnyKernel, formats: tuple[Format, ...]) -> Walker:
    walker = Walker(kernel)
    walker.learn(formats)
    return walker


class _RecentWalkers(threading.local):
    def __init__(self) -> None:
        self.find = lru_cache(maxsize=2 * MAX_RUNS)(_make_walker)


_walkers = _RecentWalkers()


def walk_whole_file(
    content: bytes, known: Sequence[Format], kernel: AnyKernel, max_records: int, max_runs: int
) -> tuple[Walked, list[Format]] | None:
    """Return the records of a file, and the formats that it adds to the known ones. Their numbers go on from those.

    Return None if the file has no record, too many records or runs of them, or anything that is not valid.
    """
    if not content.startswith(MAGIC):
        return None
    scanner = Scanner(content, offset=len(MAGIC), formats={form.id: form for form in reversed(known)}, search=False)
    added = scanner.pass_formats(len(content))
    buffer, position = pa.py_buffer(content), scanner.offset
    room = min(max_records, len(content) // _LEAST_ITEM)
    runs: list[Walked] = []
    while position < len(content):
        if content[position] == ItemKind.FORMAT:
            # After the magic, a format may be the start of another file, written over the end of the last record.
            if runs and (len(runs) >= max_runs or content.endswith(MAGIC, 0, position)):
                return None
            scanner.offset, known_count = position, len(scanner.formats)
            try:
                item = next(scanner.items(position + 1))
            except PbioError:
                return None
            if len(scanner.formats) > known_count:
                added.append(scanner.formats[item.format_id])
            position = item.end
            continue
        walked = _walkers.find(kernel, (*known, *added)).walk_again(buffer.slice(position), room)
        if not walked.next or not walked.is_valid.all():
            return None
        if len(walked.positions):
            runs.append(_copy(walked, position))
        room -= len(walked.positions)
        position += walked.next
    return (_join(runs), added) if runs else None


def _copy(walked: Walked, offset: int) -> Walked:
    """Take the result of a walk that began at an offset out of the walker's memory."""
    arrays = walked.starts.copy(), walked.ends.copy(), walked.formats.copy(), walked.is_valid.copy()
    return Walked(walked.positions + offset, *arrays, walked.next + offset, walked.stop)


def _join(runs: Sequence[Walked]) -> Walked:
    if len(runs) == 1:
        return runs[0]
    columns = zip(*((run.positions, run.starts, run.ends, run.formats, run.is_valid) for run in runs), strict=True)
    positions, starts, ends, formats, are_valid = map(np.concatenate, columns)
    return Walked(positions, starts, ends, formats, are_valid, runs[-1].next, Stop.END)

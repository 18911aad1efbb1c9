"""The number of tasks of a scan, and the work of each."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence

import pyarrow as pa

from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.tables.base import PARTITION_BYTES
from pbio_spark.tables.threads import AHEAD

LEAST_BYTES = 16 << 20
"""A task that reads fewer bytes costs more to start than it saves."""
NARROW = 4
"""A task that decodes a share of the columns reads more bytes in proportion, up to so many times as many."""
_HEADERS = 24
"""The bytes of the usual item and header of an FFS record, which no column holds."""


def count_tasks(size: int, most: int, parallelism: int, plan: ReadPlan) -> int:
    """The number of tasks for so many bytes: whole rounds of those that can run at once, of `most` bytes or fewer."""
    share = (len(plan.selection.data_schema) + 1) / (len(plan.selection.reader_schema) + 1)
    rounds = math.ceil(size * max(share, 1 / NARROW) / (most * parallelism))
    return max(1, min(rounds * parallelism, size // LEAST_BYTES))


def count_in_threads(size: int, records: int, plan: ReadPlan, *, has_headers: bool) -> int:
    """The fewest tasks, in whole rounds of the cores, whose batches fit into what a thread reads ahead.

    Each task costs some milliseconds of Python. But what it has not read ahead is left to a single core.
    """
    selected = set(plan.schema.names)
    left_out = [column.type for column in plan.selection.reader_schema if column.name not in selected]
    dropped_bytes = sum(type_.bit_width // 8 for type_ in left_out if pa.types.is_primitive(type_))
    dropped_bytes += _HEADERS if has_headers else 0
    tasks = max((size - records * dropped_bytes) / AHEAD, size / PARTITION_BYTES, 1)
    cores: int = pa.cpu_count()
    return math.ceil(tasks / cores) * cores


def gains_by_threads(size: int, parts: int) -> bool:
    """Small files, or parts of them, spend their time in Python, where threads only wait for each other."""
    return size >= parts * (512 << 10)


def distribute[T](items: Sequence[T], sizes: Sequence[int], tasks: int) -> list[list[T]]:
    """Items in their order, in at most so many groups of about equal size.

    >>> distribute("abcd", [5, 1, 2, 2], 2)
    [['a'], ['b', 'c', 'd']]
    """
    total, start = max(sum(sizes), 1), 0
    groups: dict[int, list[T]] = {}
    for item, size in zip(items, sizes, strict=True):
        groups.setdefault(min((start + size // 2) * tasks // total, tasks - 1), []).append(item)
        start += size
    return list(groups.values())


def pack_in_order[T](items: Iterable[T], size_of: Callable[[T], int], most: int) -> list[tuple[T, ...]]:
    """Items in their order, in groups of at most that size, or of one item.

    >>> pack_in_order([9, 1, 2, 2], int, 4)
    [(9,), (1, 2), (2,)]
    """
    groups: list[list[T]] = []
    room = 0
    for item in items:
        if (size := size_of(item)) > room or not groups:
            groups.append([])
            room = most
        groups[-1].append(item)
        room -= size
    return list(map(tuple, groups))

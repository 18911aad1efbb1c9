"""Upkeep: the size of a space, and the cost of looking after it, after 2,000 and 20,000 commits.

One channel keeps its only event always. Another gets an event in each commit, and keeps the last 500 for a subscriber.
After every 1,000 commits the space is compacted and vacuumed with `cut=True` and no `linger`. Each measured upkeep
opens a copy of the space from before its last one.
"""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from benchmarks import Row, side_by_side
from pbio_spark.channels import ChannelSpace, Position

SHORT, LONG = 2_000, 20_000
ROUND, KEPT = 1_000, 500
REPEATS = 5
COUNT = {"count": {"n": "int64"}}


def rows() -> Iterator[Row]:
    with tempfile.TemporaryDirectory() as folder:
        space = ChannelSpace.create(f"{folder}/space")
        space.create_channel("settings", COUNT).submit({"n": 0})
        counts = space.create_channel("counts", COUNT, keep="subscribed")
        reader = counts.subscribe(name="reader")
        copies: dict[int, list[str]] = {}
        for commits in range(ROUND, LONG + 1, ROUND):
            for n in range(commits - ROUND, commits):
                counts.submit({"n": n}, producer="meter", sequence=n)
            reader.acknowledge(Position(counts.info.last + 1 - KEPT))
            if commits in (SHORT, LONG):
                copies[commits] = [shutil.copytree(space.root, f"{folder}/{commits}-{i}") for i in range(REPEATS)]
            look_after(iter([space.root]))
        long, short = copies[LONG], copies[SHORT]
        upkeep = side_by_side(partial(look_after, iter(long)), partial(look_after, iter(short)), REPEATS)
        reading = side_by_side(partial(read, long[0]), partial(read, short[0]))
        against = f"after {SHORT}"
        yield Row(f"size after {LONG} commits", against, size(long[0]), size(short[0]), unit="bytes", goal=2 / 3)
        yield Row("compact and vacuum", against, *upkeep, goal=2 / 3)
        yield Row("open and read all kept events", against, *reading, goal=2 / 3)


def look_after(roots: Iterator[str]) -> None:
    """Compact and vacuum the next of some spaces."""
    space = ChannelSpace.open(next(roots))
    space.compact()
    space.vacuum(linger=0, cut=True)


def read(root: str) -> None:
    space = ChannelSpace.open(root)
    for name, kept in (("settings", 1), ("counts", KEPT)):
        assert len(list(space.channel(name).subscribe(start="earliest").events())) == kept


def size(root: str) -> int:
    return sum(path.stat().st_size for path in Path(root).rglob("*") if path.is_file())

"""A followed folder against a model: each row comes once, whatever happens to its files and its query."""

import gzip
import os
import random
import tempfile
import time
from pathlib import Path

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from pbio_spark.tables.file_stream import follower
from tests.selection import LONG
from tests.spark.follow.world import World

HOUR, DAY = 3600, 86400


class Folder(RuleBasedStateMachine):
    """
    Attributes:
        archive: the file that is being compressed, its archive, and the bytes that this still lacks.
        skew: by how many seconds the clock has jumped.
        has_returned: whether a file that the stream has missed may be back, unseen.
    """

    def __init__(self):
        super().__init__()
        self.scratch, self.patches = tempfile.TemporaryDirectory(), pytest.MonkeyPatch()
        self.world, self.archive, self.skew, self.has_returned = None, None, 0, False
        now = time.time
        self.patches.setattr(time, "time", lambda: now() + self.skew)
        self.patches.setattr(follower, "LONGEST_IDLE", 0)

    @initialize(choices=st.randoms(use_true_random=True))
    def start(self, choices):
        self.world = World(Path(self.scratch.name), choices)

    @rule(step=st.sampled_from(["create", "append", "append", "rename", "rotate", "touch"]))
    def log(self, step):
        getattr(self.world, step)()

    @precondition(lambda self: self.archive is None)
    @rule(
        step=st.sampled_from(["copytruncate", "restore", "remove_read", "remove", "replace", "archive", "folder_gone"])
    )
    def tidy(self, step):
        self.world.read()
        getattr(self.world, step)()
        self.has_returned |= step in ("archive", "folder_gone")

    @precondition(lambda self: self.archive is None and self.world.rows.keys() - self.world.half.keys())
    @rule(data=st.data())
    def begin_compressing(self, data):
        if self.has_returned:  # with another name, object and time, a missed file is by design a new one
            self.world.fetch_all()
            self.has_returned = False
        paths = sorted(self.world.rows.keys() - self.world.half.keys())
        path = paths[data.draw(st.integers(0, len(paths) - 1))]
        del self.world.rows[path]  # nothing else touches it from now on
        self.archive = path, path.with_suffix(".ffs.gz"), gzip.compress(path.read_bytes(), mtime=0)
        self.archive[1].touch()

    @precondition(lambda self: self.archive is not None)
    @rule(size=st.sampled_from([1, 10, 100, 10_000]))
    def compress(self, size):
        path, archive, rest = self.archive
        with archive.open("ab") as file:
            file.write(rest[:size])
        self.archive = path, archive, rest[size:]

    @precondition(lambda self: self.archive is not None)
    @rule(keeps_time=st.booleans())
    def finish_compressing(self, keeps_time):
        self.compress(10**9)
        (path, archive, _), self.archive = self.archive, None
        if keeps_time:
            os.utime(archive, (path.stat().st_mtime,) * 2)
        path.unlink()

    @precondition(lambda self: self.world.rows)
    @rule(seconds=st.sampled_from([-DAY, -HOUR, HOUR, 30 * DAY]))
    def stamp_by_a_wrong_clock(self, seconds):
        os.utime(self.world.some(), (time.time() + seconds,) * 2)

    @rule(skew=st.sampled_from([-DAY, -HOUR, 0, 3, HOUR, DAY]))
    def jump(self, skew):
        self.skew = skew

    @rule()
    def plan(self):
        self.world.plan()

    @rule()
    def fetch(self):
        self.world.fetch()

    @rule()
    def fail_a_batch(self):
        """Its tasks run, but its rows reach no sink."""
        if self.world.plan():
            for part in self.world.reader.partitions(*self.world.pending):
                list(self.world.reader.read(part))
            self.world.restart()

    @rule()
    def restart_with_other_limits(self):
        self.world.restart()

    @invariant()
    def no_row_comes_twice(self):
        self.world.check()

    def teardown(self):
        with self.scratch:
            try:
                if self.world is not None:
                    if self.archive is not None:
                        self.finish_compressing(True)
                    self.world.finish()
            finally:
                self.patches.undo()


TestFolder = pytest.mark.machine_code(Folder.TestCase)
TestFolder.settings = settings(max_examples=300 if LONG else 12, stateful_step_count=80 if LONG else 40)


@pytest.mark.more
@pytest.mark.parametrize("seed", [187, 302, 376])
def test_each_row_comes_once_where_it_once_did_not(tmp_path, seed):
    World(tmp_path, random.Random(seed)).steps(80)

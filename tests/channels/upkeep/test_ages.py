"""Machines whose clocks are wrong share a space: nothing is removed early, and nothing stays for ever."""

from __future__ import annotations

import time
from contextlib import contextmanager

import pytest

from pbio_spark import ChannelSpace
from pbio_spark.channels.layout import DATA
from tests.channels.clock import stamp_files
from tests.channels.spaces import COUNT, again, values

MINUTE = 60
HOUR = 3600
YEAR = 365 * 24 * HOUR


class Clocks:
    """The true time in seconds, which the disk has, and the clock of the machine that is at work."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.now = int(time.time())
        self._error = 0
        monkeypatch.setattr("time.time_ns", lambda: (self.now + self._error) * 10**9)
        stamp_files(monkeypatch, lambda: self.now * 10**9)

    @contextmanager
    def off_by(self, seconds: int):
        self._error = seconds
        yield
        self._error = 0


@pytest.fixture
def clocks(monkeypatch: pytest.MonkeyPatch) -> Clocks:
    return Clocks(monkeypatch)


def kept(space: ChannelSpace) -> list[int]:
    return [row["n"] for row in values(again(space).channel("counts"))]


def count_data_files(space: ChannelSpace) -> int:
    return len(space.folder.names(DATA))


@pytest.mark.more
@pytest.mark.parametrize(("writer", "cleaner"), [(0, 0), (-3 * HOUR, 0), (-50 * YEAR, -YEAR), (-HOUR, YEAR)])
@pytest.mark.parametrize("upkeep", ["vacuum", "compact and cut"])
def test_events_stay_for_their_keep_and_no_longer(space, clocks, writer, cleaner, upkeep):
    with clocks.off_by(writer):
        counts = space.create_channel("counts", COUNT, keep="1h")
        for n in range(3):
            counts.submit({"n": n})
            clocks.now += 10 * MINUTE
    clocks.now += MINUTE
    for expected in ([0, 1, 2], [0, 1, 2], [0, 1, 2], [1, 2], [2], []):
        with clocks.off_by(cleaner):
            if upkeep != "vacuum":
                again(space).compact()
            again(space).vacuum(linger=0, cut=upkeep != "vacuum")
        assert kept(space) == expected
        clocks.now += 10 * MINUTE
    assert count_data_files(space) == 0


@pytest.mark.more
@pytest.mark.parametrize(("writer", "cleaner"), [(0, 30), (0, HOUR), (0, YEAR), (-HOUR, 0), (-YEAR, HOUR)])
@pytest.mark.parametrize("change", ["drop", "compact", "cut"])
def test_unneeded_files_stay_for_linger_and_no_longer(space, clocks, writer, cleaner, change):
    changes = {
        "drop": lambda: space.drop_channel("counts"),
        "compact": space.compact,
        "cut": lambda: space.vacuum(cut=True),
    }
    with clocks.off_by(writer):
        counts = space.create_channel("counts", COUNT, keep="always")
        for n in range(2):
            counts.submit({"n": n})
        changes[change]()
    with clocks.off_by(cleaner):
        clocks.now += 15 * MINUTE - 10
        assert again(space).vacuum(linger="15m").files == 0
        clocks.now += 20
        assert again(space).vacuum(linger="15m").files >= 2


def test_no_linger_removes_files_at_once_with_a_fast_clock(space, clocks):
    with clocks.off_by(HOUR):
        space.create_channel("counts", COUNT).submit({"n": 0})
        space.drop_channel("counts")
        assert count_data_files(space) == 1
        space.vacuum(linger=0)
    assert count_data_files(space) == 0


def test_checks_by_two_clocks_expire_a_subscriber_only_with_time_between_them(space, clocks):
    counts = space.create_channel("counts", COUNT, keep="subscribed")
    with clocks.off_by(-YEAR):
        counts.subscribe(name="device", expire_after="1h").close()
    space.vacuum()
    with clocks.off_by(HOUR):
        assert space.vacuum().subscribers == ()
    clocks.now += HOUR
    assert [subscriber.name for subscriber in space.vacuum().subscribers] == ["device"]

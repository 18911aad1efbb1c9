"""Streams go on after a cut of the log, after their files have moved, and after their name has expired."""

from __future__ import annotations

import pytest

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import ChannelSpace
from pbio_spark.channels.log import reader
from tests.channels.clock import Clock
from tests.channels.spaces import COUNT
from tests.spark.channels.query import Query
from tests.spark.channels.streams.published import EARLIEST, publish
from tests.spark.local import load


@pytest.fixture(autouse=True)
def listing_is_due(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(reader.LISTING_PAUSE, True, 0)
    monkeypatch.setattr(reader, "LISTING_SHARE", 0)


def interleave(space: ChannelSpace, numbers: range) -> None:
    space.create_channel("brief", COUNT, keep=0, exist_ok=True)
    for n in numbers:
        publish(space, n)
        publish(space, -n, channel="brief")


@pytest.mark.triggers
def test_running_and_restarted_streams_cross_a_cut(space: ChannelSpace) -> None:
    interleave(space, range(3))
    running = Query(space, channel="counts", maxRecordsPerTrigger=2, **EARLIEST)
    assert running.batch() == [{"n": 0}, {"n": 1}]
    checkpoint = running.offset
    interleave(space, range(3, 6))
    space.compact()
    space.vacuum(linger=0, cut=True)
    publish(space, 6)
    assert running.numbers() == [[2, 3], [4, 5], [6]]
    assert Query(space, checkpoint, channel="counts").numbers() == [[2, 3, 4, 5, 6]]
    assert [row["n"] for row in load(space.root, channelPattern=".*")] == list(range(7))


@pytest.mark.parametrize("loss", ["expired", "dropped", "created"])
def test_a_cut_hides_no_loss(space: ChannelSpace, loss: str) -> None:
    if loss != "created":
        space.create_channel("brief", COUNT, keep=0)
    running = Query(space, channelPattern=".*")
    interleave(space, range(3))
    if loss == "dropped":
        space.drop_channel("brief")
    space.vacuum(linger=0, cut=True)
    for query in [running] if loss == "created" else [running, Query(space, running.offset, channelPattern=".*")]:
        with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
            query.end()
    assert Query(space, running.offset, channelPattern=".*", failOnDataLoss=False).numbers() == [[0, 1, 2]]


def test_a_planned_batch_follows_its_events_out_of_a_merged_file(space: ChannelSpace) -> None:
    space.create_channel("brief", COUNT)
    interleave(space, range(4))
    space.compact()
    query = Query(space, channel="counts", **EARLIEST)
    end = query.end()
    space.drop_channel("brief")
    space.vacuum(linger=0, cut=True)
    assert query.tasks(end) == [[{"n": n} for n in range(4)]]


def test_an_expired_name_resumes(space: ChannelSpace, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = Clock(monkeypatch)
    assert Query(space, channel="counts", subscriber="monthly").numbers() == []
    publish(space, 1)
    for _ in range(2):
        clock.go(days=5)
        space.vacuum()
    assert space.subscribers() == []
    assert Query(space, channel="counts", subscriber="monthly").numbers() == [[1]]

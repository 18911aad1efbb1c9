"""Where a stream begins: Spark does not store that offset, and a time may not have come yet."""

from datetime import UTC, datetime, timedelta

import pytest

import pbio_spark as pbio
from tests.spark.channels.query import Query


@pytest.fixture
def ticks(tmp_path):
    return pbio.ChannelSpace.create(tmp_path).create_channel("ticks", {"tick": {"n": "int64"}})


def test_a_failed_first_batch_from_the_latest_event_runs_again(ticks):
    ticks.submit({"n": 0})
    failed = Query(ticks.space, channel="ticks")
    ticks.submit({"n": 1})
    end = failed.end()
    ticks.submit({"n": 2})
    restarted = Query(ticks.space, channel="ticks")  # it asks for the latest event again
    assert restarted.tasks(end) == [[{"n": 1}]]
    restarted.offset = end
    assert restarted.numbers() == [[2]]


def test_a_time_that_is_still_ahead_is_refused(ticks):
    tomorrow = datetime.now(UTC) + timedelta(days=1)
    with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_OPTION.*ahead"):
        Query(ticks.space, channel="ticks", startingTimestamp=tomorrow.isoformat())
    assert pbio.read_arrow(ticks.space.root, channel="ticks", startingTimestamp=tomorrow).num_rows == 0


def test_a_time_that_is_a_moment_ahead_is_waited_for(ticks):
    ticks.submit({"n": 0})
    query = Query(
        ticks.space, channel="ticks", startingTimestamp=(datetime.now(UTC) + timedelta(seconds=0.3)).isoformat()
    )
    ticks.submit({"n": 1})
    assert query.numbers() == [[1]]

"""A stream of channels reports how many events its limits have left unread."""

import pytest

from tests.spark.channels.query import Query


@pytest.mark.triggers
def test_the_count_follows_the_batches_and_the_publishers(space):
    first, second, other = (space.create_channel(name, {"r": {"n": "long"}}) for name in ("c1", "c2", "other"))
    query, unread = Query(space, channelPattern="c.", maxRecordsPerTrigger=3), 0
    for turn in range(14):
        if turn in (0, 1, 4, 12):
            for channel in (first, other, second):
                channel.submit([{"n": n} for n in range(4)])
            unread += 8
        if turn == 2:
            space.create_channel("c3", {"r": {"n": "long"}}).submit({"n": 0})
            unread += 1
        unread -= len(query.batch() or ())
        counts = query.planner.reportLatestOffset().get("unread", {"records": 0, "bytes": 0})
        assert (counts["records"], counts["bytes"] >= 8 * unread) == (unread, True)

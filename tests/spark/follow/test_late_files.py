"""A stream reads a file whatever its time, and its offsets stay bounded without a file coming twice."""

import json

import pytest

from pbio_spark.tables.file_stream import follower, forgotten
from tests.spark.follow.landing import DAY, Landing
from tests.spark.follow.test_arrivals import AGAIN, forget, ids


@pytest.fixture
def site(tmp_path, monkeypatch):
    """A job without a stored schema."""
    landing = Landing(tmp_path, "c", monkeypatch)
    del landing.options["pbio.schemaLocation"]
    return landing


def test_a_late_file_is_read_in_silence_although_others_were_forgotten(site, caplog):
    forget(site)
    site.put("late.log", ids(500, 520), age=400 * DAY)
    assert site.run() == ids(500, 520)
    assert not caplog.records


@pytest.mark.parametrize(("name", "age"), [("a.log", 12 * DAY), ("a.log", 0), ("copy.log", 0)])
def test_a_forgotten_file_that_returns_is_a_doubt(site, name, age):
    forget(site)
    site.put(name, ids(100), age=age)
    assert "long been gone" in site.stops(AGAIN).reason


def test_a_forgotten_log_that_returns_longer_is_read_on(site):
    forget(site)
    for count in (50, 110):
        site.put("a.log", ids(count))
        assert site.run() == ids(101, count)


def test_offsets_stop_growing_and_a_file_beyond_their_memory_is_a_doubt(site, monkeypatch):
    monkeypatch.setattr(follower, "REMEMBERED", 2)
    monkeypatch.setattr(forgotten, "IN_OFFSET", 4)
    sizes = []
    for day in range(24):
        path = site.put(f"{day:02}.log", numbers := ids(100 * day + 1, 100 * day + 9))
        assert site.run() == numbers
        path.unlink()
        site.ahead += DAY
        sizes.append(len(json.dumps(site.offset)))
    assert sizes[-1] < 1.1 * sizes[9]
    site.put("00.log", ids(9), age=24 * DAY + 100)
    assert "forgotten files of this age" in site.stops(AGAIN).reason
    (site.folder / "00.log").unlink()
    site.put("late.log", [9000], age=3 * DAY)
    assert site.run() == [9000]


@pytest.mark.parametrize(
    ("remedy", "expected"), [("maxFileAge=7d", []), ("maxFileAge=36500d", [500]), ("acceptDoubts=repeats", [500])]
)
def test_after_an_upgrade_only_a_file_that_may_have_been_forgotten_is_a_doubt(site, remedy, expected):
    site.put("a.log", ids(9))
    site.run()
    del site.offset["horizon"]
    site.ahead += 30 * DAY
    site.put("b.log", [300])
    site.put("c.log", [400], age=36 * DAY)
    site.put("empty.log", [], age=99 * DAY)
    assert site.run() == [400, 300]
    site.put("d.log", [500], age=38 * DAY)
    assert remedy in site.stops(AGAIN).hint
    assert site.run(**dict([remedy.split("=")])) == expected

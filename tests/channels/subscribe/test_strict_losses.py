"""Missed events stop each run of a job until it accepts their loss."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark import ChannelSpace, Modulator, PbioError, Submission
from tests.channels.subscribe.test_new_code import HIGH, LOAD, NOW, page, rows
from tests.spark import by_hand
from tests.spark.channels.query import Query

DIVIDES = Modulator(filter="{ return 4 / (int) input.load; }")


@pytest.fixture
def loads(space):
    return space.create_channel("loads", LOAD)


def assert_stops_twice(job, code="PBIO_EVENTS_GONE"):
    for _ in range(2):
        with pytest.raises(PbioError, match=code):
            job()


@pytest.mark.more
@pytest.mark.parametrize(
    ("before", "after", "delivered"),
    [
        (None, Modulator(filter="{ static int n = 0; return ++n > 0; }"), []),
        (None, DIVIDES, [2]),
        (DIVIDES, DIVIDES, [2]),
    ],
    ids=["backlog of code with state", "trap in the backlog", "trap at the source"],
)
def test_events_that_code_cannot_process_stop_its_subscriber(loads, before, after, delivered):
    page(loads, before)
    loads.submit(rows(0, 2))
    assert_stops_twice(lambda: page(loads, after))
    assert page(loads, after, fail_on_loss=False) == delivered
    loads.submit(rows(1))
    assert page(loads, after) == [1]


def test_a_source_that_refuses_code_stops_its_subscriber(loads):
    timed = Modulator(filter="{ return clock() > 0; }", services=["clock"])
    page(loads, timed)
    ChannelSpace.open(loads.space.root, source=pbio.Source(services=[])).channel("loads").submit(rows(1))
    assert_stops_twice(lambda: page(loads, timed))
    assert page(loads, timed, fail_on_loss=False) == []


@pytest.mark.more
def test_a_trap_in_a_folded_commit_stops_a_batch_read(loads):
    space = loads.space
    space.derive_channel("some", loads, filter=DIVIDES.filter)
    loads.submit(rows(0, 2))
    for _ in range(210):
        loads.submit(rows(9))
    space.vacuum(**NOW)
    assert_stops_twice(lambda: pbio.read_arrow(space.root, channel="some"))
    for options in ({"failOnDataLoss": False}, {"strict": False}):
        assert pbio.read_arrow(space.root, channel="some", **options).to_pylist() == rows(2)


@pytest.mark.parametrize(("before", "after"), [(None, None), (HIGH, HIGH), (HIGH, None)])
def test_an_expired_subscriber_stops_if_its_events_are_gone(clock, loads, before, after):
    loads.space.evolve_channel("loads", keep="1h")
    page(loads, before, expire_after="1h")
    loads.submit(rows(11))
    for _ in range(3):
        clock.go(hours=3)
        loads.space.vacuum(**NOW)
    assert_stops_twice(lambda: page(loads, after))
    assert page(loads, after, fail_on_loss=False) == []


def test_a_stream_with_new_state_stops_if_its_name_has_a_backlog(loads):
    page(loads)
    loads.submit(rows(11))
    options = {"channel": "loads", "subscriber": "pager", "modulator": "{ static int n = 0; return ++n; }"}
    assert_stops_twice(lambda: Query(loads.space, **options).batches())
    query = Query(loads.space, failOnDataLoss=False, **options)
    loads.submit(rows(12))
    assert query.batch() == rows(12)


def test_a_batch_with_an_unused_lower_number_stops_its_publisher(space):
    space.create_channel("loads", LOAD)

    def publish(number):
        return (
            ChannelSpace.open(space.root)
            .publish([Submission("loads", rows(number))], transaction=("job", number))
            .events
        )

    assert [publish(5), publish(5)] == [1, 0]
    assert_stops_twice(lambda: publish(3), "PBIO_OTHER_BATCH")


def test_a_repeated_batch_with_more_rows_stops_a_sink(tmp_path):
    def write(*loads, **options):
        by_hand.stage(tmp_path, 0, pa.RecordBatch.from_pylist(rows(*loads)), **options)()

    write(1)
    assert_stops_twice(lambda: write(1, 2), "PBIO_OTHER_BATCH")
    write(1, 2, failOnDataLoss=False)
    assert pbio.read_arrow(tmp_path).to_pylist() == rows(1)

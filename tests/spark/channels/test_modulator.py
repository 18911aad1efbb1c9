"""Code that a reader in Spark gives to the sources: the options `modulator` and `parameters`."""

from __future__ import annotations

import json
import logging
import os
import re
import subprocess
import sys
import time
from functools import partial
from typing import Any

import pytest
from pyspark.sql.types import StructType

from ecode.types import FLOAT64, Field, record
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import Channel, ChannelSpace, Modulator
from pbio_spark.formats.evolve import evolve
from pbio_spark.formats.record_json import record_to_json
from tests.channels.clock import stamp_files
from tests.channels.derive.replay import check
from tests.conftest import ROOT
from tests.spark.channels.query import Query
from tests.spark.local import load, source

HIGH = "{ return input.price > param.least; }"
TWICE = {
    "transform": "{ state.n += 1; output.twice = 2 * input.price; return state.n % 2; }",
    "type": json.loads(record_to_json(record("twice", [Field("twice", FLOAT64)]))),
    "state": {"n": 0},
}


def of(space: ChannelSpace, offset: dict[str, Any] | None = None, **options: Any) -> Query:
    given = {"channel": "stocks", "modulator": HIGH, "parameters": '{"least": 2.0}'}
    return Query(space, offset, **(given | options))


def submit(stocks: Channel, *prices: float) -> None:
    stocks.submit([{"name": "A", "price": price} for price in prices], producer="p")


def prices(query: Query) -> list[float]:
    return [row["price"] for rows in query.batches() for row in rows]


def derived(space: ChannelSpace) -> list[str]:
    return [info.name for info in space.channels() if info.derivation is not None]


def test_the_code_lives_with_the_query(space: ChannelSpace, stocks: Channel) -> None:
    assert source(space.root, channel="stocks", modulator=HIGH, parameters='{"least": 1}').schema()
    assert derived(space) == []  # to know the columns takes no channel
    query = of(space)
    assert len(derived(space)) == 1
    submit(stocks, 1, 2, 3, 4)
    assert prices(query) == [3, 4]
    assert space.channel(derived(space)[0]).status == "accepted"
    query.planner.stop()
    assert derived(space) == []
    assert space.subscribers() == []


def test_a_transform_with_state_makes_the_columns(space: ChannelSpace, stocks: Channel) -> None:
    query = Query(space, channel="stocks", modulator=json.dumps(TWICE))
    submit(stocks, 1, 2, 3)
    submit(stocks, 4, 5)
    assert [row for rows in query.batches() for row in rows] == [{"twice": 2.0}, {"twice": 6.0}, {"twice": 10.0}]
    check(ChannelSpace.open(space.root))


def test_bounds_move_by_a_shared_block(space: ChannelSpace, stocks: Channel) -> None:
    space.create_parameters("view", {"least": 2.0})
    query = of(space, parameters="view")
    submit(stocks, 1, 3)
    space.set_parameters("view", {"least": 0.0})
    submit(stocks, 1, 3)
    assert prices(query) == [3, 1, 3]


def test_a_killed_query_resumes_with_the_same_code_and_state(space: ChannelSpace, stocks: Channel) -> None:
    query = Query(space, channel="stocks", modulator=json.dumps(TWICE))
    submit(stocks, 1)
    query.batches()
    submit(stocks, 2, 3)  # no subscriber is there, but none has said that it left
    again = Query(space, query.offset, channel="stocks", modulator=json.dumps(TWICE))
    assert again.batches() == [[{"twice": 6.0}]]
    assert len(derived(space)) == 1
    again.planner.stop()
    assert derived(space) == []


RUNNER = """
import os, signal, sys, threading
from pbio_spark import ChannelSpace
from tests.spark.channels.query import Query

query = Query(ChannelSpace.open(sys.argv[1]), channel="stocks", modulator="{ return 1; }")
threading.Timer(0.2, os.kill, (os.getpid(), signal.SIGTERM)).start()
try:
    raise EOFError
except EOFError:
    query.planner.stop()
"""


@pytest.mark.more
def test_the_code_goes_though_spark_closes_the_socket_before_its_signal(space: ChannelSpace, stocks: Channel) -> None:
    environment = {**os.environ, "SPARK_PYTHON_RUNTIME": "PYTHON_WORKER"}
    subprocess.run([sys.executable, "-c", RUNNER, space.root], cwd=ROOT, env=environment, check=True)
    assert derived(space) == []


def test_a_query_with_state_that_was_stopped_does_not_pass_over_events_in_silence(
    space: ChannelSpace, stocks: Channel, caplog: pytest.LogCaptureFixture
) -> None:
    counting = partial(of, modulator="{ static int n = 0; return ++n && input.price > param.least; }")
    query = counting(space)
    submit(stocks, 3)
    assert prices(query) == [3]
    query.planner.stop()
    again = counting(space, query.offset)
    assert again.batches() == []  # nothing was published meanwhile
    submit(stocks, 4)
    assert prices(again) == [4]
    again.planner.stop()
    submit(stocks, 5)
    with pytest.raises(PbioError, match="option subscriber") as caught:
        counting(space, again.offset).batches()
    assert caught.value.code == "PBIO_EVENTS_GONE"
    ignoring = counting(space, again.offset, failOnDataLoss=False)
    with caplog.at_level(logging.WARNING):
        assert ignoring.batches() == ignoring.batches() == []
    assert len([one for one in caplog.records if "no source ran this code" in one.getMessage()]) == 1
    submit(stocks, 6)
    assert prices(ignoring) == [6]


def test_other_code_goes_on_from_an_old_checkpoint(space: ChannelSpace, stocks: Channel) -> None:
    query = of(space, subscriber="desk")
    submit(stocks, 3)
    assert prices(query) == [3]
    submit(stocks, 1, 4)
    assert prices(of(space, query.offset, subscriber="desk", parameters='{"least": 0.0}')) == [1, 4]
    assert prices(of(space, query.offset, subscriber="desk")) == [4]


AS_FILTER = {"channel": "stocks", "filter": "{ return input.price > 2; }"}


@pytest.mark.parametrize("name", [{}, {"subscriber": "desk"}], ids=["anonymous", "named"])
def test_a_stream_goes_on_without_its_modulator(space, stocks, name):
    submit(stocks, 9)
    query = of(space, **name)
    submit(stocks, 1, 3)
    assert prices(query) == [3]
    query.planner.stop()
    submit(stocks, 2, 4)
    again = Query(space, query.offset, **AS_FILTER, **name)
    assert prices(again) == [4]
    submit(stocks, 5)
    assert prices(Query(space, again.offset, **AS_FILTER, **name)) == [5]


@pytest.mark.parametrize(("start", "due"), [("latest", [4]), ("earliest", [9, 3, 4])])
def test_a_name_goes_on_without_its_modulator_and_its_checkpoint(space, stocks, start, due):
    submit(stocks, 9)
    query = of(space, subscriber="desk")
    submit(stocks, 1, 3)
    assert prices(query) == [3]
    submit(stocks, 2, 4)
    assert prices(Query(space, **AS_FILTER, subscriber="desk", startingOffsets=start)) == due


@pytest.mark.triggers
def test_a_modulator_stays_until_its_commit_is_finished(space, stocks):
    query = of(space, subscriber="desk", maxRecordsPerTrigger=1)
    submit(stocks, 1, 3, 4)
    assert len(query.batch()) == 1
    with pytest.raises(PbioError, match=r"PBIO_BAD_OFFSET(?s:.*)catch up") as caught:
        Query(space, query.offset, **AS_FILTER, subscriber="desk").batches()
    start = re.search(r"startingOffsets=([\d.]+)", caught.value.hint)[1]
    assert prices(Query(space, **AS_FILTER, startingOffsets=start)) == [3, 4]
    rest = of(space, query.offset, subscriber="desk")
    assert prices(rest) == [4]
    submit(stocks, 5)
    assert prices(Query(space, rest.offset, **AS_FILTER, subscriber="desk")) == [5]


@pytest.mark.triggers
def test_a_batch_that_ends_inside_a_commit_is_not_repeated_without_its_modulator(space, stocks):
    query = of(space, subscriber="desk", maxRecordsPerTrigger=2)
    submit(stocks, 5)
    submit(stocks, 1, 3, 4)
    with pytest.raises(PbioError, match="PBIO_BAD_OFFSET") as caught:
        Query(space, query.offset, **AS_FILTER, subscriber="desk").tasks(query.end())
    start = re.search(r"startingOffsets=([\d.]+)", caught.value.hint)[1]
    assert prices(Query(space, **AS_FILTER, startingOffsets=start)) == [5, 3, 4]


def test_a_name_whose_code_has_expired_skips_no_event(space, stocks, monkeypatch):
    stocks.subscribe(name="archive", expire_after="100d")
    query = of(space, subscriber="desk")
    submit(stocks, 3)
    assert prices(query) == [3]
    query.planner.stop()
    stamp_files(monkeypatch)
    for later in [time.time_ns() + days * 86400 * 10**9 for days in (8, 17)]:
        monkeypatch.setattr(time, "time_ns", lambda later=later: later)
        space.vacuum(grace=0, linger=0)
    submit(stocks, 4)
    of(space, subscriber="desk")
    assert prices(of(space, subscriber="desk")) == [4]


@pytest.mark.parametrize("is_idle_first", [False, True])
def test_columns_keep_their_meaning_without_the_modulator(space, stocks, is_idle_first):
    query, schema = of(space), source(space.root, channel="stocks").schema()
    submit(stocks, 300)
    assert prices(query) == [300]
    if is_idle_first:
        query = Query(space, query.offset, **AS_FILTER)
        assert prices(query) == []
    later = evolve(stocks.format, stocks.format.record, changes={"price": "price * 100"})
    submit(space.evolve_channel("stocks", later), 5)
    with pytest.raises(PbioError, match="PBIO_CANNOT_MERGE"):
        Query(space, query.offset, **AS_FILTER).batches()
    assert prices(Query(space, query.offset, schema, **AS_FILTER)) == [500]


@pytest.mark.more
def test_spark_reads_no_rows_where_there_is_no_task(spark, space, stocks):
    assert spark.read.format("pbio").option("channel", "stocks").load(space.root).collect() == []


def test_under_a_name_the_code_stays(space: ChannelSpace, stocks: Channel) -> None:
    query = of(space, subscriber="desk")
    submit(stocks, 3)
    assert prices(query) == [3]
    query.planner.stop()
    submit(stocks, 4)
    assert prices(of(space, query.offset, subscriber="desk")) == [4]
    # Without its checkpoint it resumes where it has acknowledged.
    submit(stocks, 5)
    assert prices(of(space, subscriber="desk")) == [5]
    (name,) = derived(space)
    space.channel(name).unsubscribe("desk")
    assert derived(space) == []


@pytest.mark.more
def test_a_new_name_reads_a_shared_channel_from_now_on(space: ChannelSpace, stocks: Channel) -> None:
    code = '{"filter": "{ return input.price > 2; }"}'
    first = Query(space, channel="stocks", modulator=code)
    submit(stocks, 3)
    second = Query(space, channel="stocks", modulator=code, subscriber="desk")
    earliest = Query(space, channel="stocks", modulator=code, subscriber="archive", startingOffsets="earliest")
    submit(stocks, 4)
    assert (prices(first), prices(second), prices(earliest)) == ([3, 4], [4], [3, 4])
    assert len(derived(space)) == 1
    first.planner.stop()
    assert len(derived(space)) == 1


def test_a_batch_with_state_reads_what_came_since_the_first_one(space: ChannelSpace, stocks: Channel) -> None:
    assert load(space.root, channel="stocks", modulator=json.dumps(TWICE)) == []
    submit(stocks, 4, 5, 6)
    before = space.history.catch_up().version
    assert load(space.root, channel="stocks", modulator=json.dumps(TWICE)) == [{"twice": 8.0}, {"twice": 12.0}]
    assert space.history.catch_up().version == before  # to read it again writes nothing
    assert len(derived(space)) == 1


def test_available_now_ends_where_the_log_did(space: ChannelSpace, stocks: Channel) -> None:
    query = of(space, subscriber="desk")
    query.planner.prepareForTriggerAvailableNow()
    submit(stocks, 3)
    assert prices(query) == []
    bounded = Query.__new__(Query)
    bounded.planner, bounded.offset = of(space, query.offset, subscriber="desk").planner, query.offset
    bounded.planner.prepareForTriggerAvailableNow()
    assert prices(bounded) == [3]
    submit(stocks, 4)
    assert prices(bounded) == []


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"modulator": "{ return input.prise > 1; }", "parameters": None}, "'price'"),
        ({"modulator": '{"filtr": "{ return 1; }"}', "parameters": None}, "did you mean 'filter'"),
        ({"modulator": '{"maxCots": 5}', "parameters": None}, "did you mean 'maxCost'"),
        (
            {"modulator": '{"filter": "{ return 1; }", "parameters": {"a": 1}}', "parameters": None},
            "an option of their",
        ),
        ({"modulator": '{"filter": 7}', "parameters": None}, "takes a program"),
        ({"modulator": "{}", "parameters": None}, "it is empty"),
        (
            {"modulator": '{"filter": "{ return 1; }", "services": ["clok"]}', "parameters": None},
            "did you mean 'clock'",
        ),
        ({"modulator": '{"period": "{ return 1; }", "every": "1x"}', "parameters": None}, "cannot be"),
        ({"modulator": '{"transform": "{ return 1; }", "type": {"t": {"a": "dobule"}}}', "parameters": None}, "double"),
        ({"parameters": "veiw"}, "unknown parameter block 'veiw'"),
        ({"parameters": '{"least": null}'}, "least"),
        ({"parameters": None}, "give parameters"),
        ({"modulator": None}, "needs modulator"),
        ({"channel": None, "channels": "stocks"}, "does not apply to channels"),
        ({"channel": None}, "does not apply to files"),
        ({"channel": "stoks"}, "did you mean 'stocks'"),
    ],
)
def test_what_cannot_be_is_said_before_anything_is_derived(
    space: ChannelSpace, stocks: Channel, options: dict[str, Any], said: str
) -> None:
    given = {"channel": "stocks", "modulator": HIGH, "parameters": '{"least": 2.0}'} | options
    given = {name: value for name, value in given.items() if value is not None}
    space.create_parameters("view", {"least": 2.0})
    with pytest.raises(PbioError) as caught:
        source(space.root, **given).schema()
    assert said in str(caught.value)
    assert derived(space) == []


def test_a_stream_that_cannot_be_planned_leaves_no_code(space: ChannelSpace, stocks: Channel) -> None:
    given = source(space.root, channel="stocks", modulator="{ return 1; }", filter="{ return input.prise; }")
    reader = given.streamReader(given.schema())
    with pytest.raises(PbioError, match="prise"):
        reader.initialOffset()
    with pytest.raises(PbioError, match="prise"):
        load(space.root, channel="stocks", modulator="{ return 1; }", filter="{ return input.prise; }")
    assert derived(space) == []


def test_a_named_subscriber_in_python_reads_a_shared_channel_from_now_on(space: ChannelSpace, stocks: Channel) -> None:
    code = Modulator(filter="{ return input.price > 2; }")
    with stocks.subscribe(modulator=code) as first:
        submit(stocks, 3)
        second = stocks.subscribe(modulator=code, name="desk")
        submit(stocks, 4)
        assert [event.values["price"] for event in first.events()] == [3, 4]
        assert [event.values["price"] for event in second.events()] == [4]


def test_a_source_that_refuses_the_code_is_named_once(
    space: ChannelSpace, stocks: Channel, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nothing else would say why the stream is empty."""
    monkeypatch.setattr("pbio_spark.channels.subscribe.streams.eager_stream.ASK_EVERY", 0.0)
    query = of(
        space,
        modulator=json.dumps({"filter": "{ return clock() > 0; }", "services": ["clock"]}),
        parameters="{}",
        failOnDataLoss=False,
    )
    for price in (1, 2):
        submit(stocks, price)
        assert prices(query) == []
    (said,) = [record.message for record in caplog.records if "this reader's code" in record.message]
    assert "has refused this reader's code on stocks" in said
    assert "clock" in said


@pytest.mark.parametrize("is_stopped", [False, True], ids=["killed", "stopped"])
def test_code_keeps_the_version_of_its_reader_at_a_restart(space: ChannelSpace, is_stopped: bool) -> None:
    dollars = {"stock": {"price": "float64"}}
    stocks = space.create_channel("stocks", dollars)
    query = of(space, readerFormat="stock@1")
    if is_stopped:
        query.planner.stop()
    space.evolve_channel("stocks", evolve(dollars, dollars, changes={"price": "price / 100.0"}))
    restarted = of(space, query.offset, readerFormat="stock@1")
    assert prices(restarted) == []
    stocks.submit([{"price": 1.0}, {"price": 3.0}])
    assert prices(restarted) == [3]


@pytest.mark.parametrize("is_stopped", [False, True], ids=["killed", "stopped"])
@pytest.mark.parametrize("code", ["filter", "filter of 1.8.0", "transform"])
def test_code_keeps_its_meaning_at_a_restart_that_names_no_version(space: ChannelSpace, code, is_stopped) -> None:
    dollars = {"stock": {"n": "int64", "price": "float64"}}
    stocks = space.create_channel("stocks", dollars)
    options: dict[str, Any] = {"schema": StructType().add("n", "long")}
    if code == "transform":
        transform = "{ output.n = input.n; return input.price > param.least; }"
        options = {"modulator": json.dumps({"transform": transform, "type": {"high": {"n": "int64"}}})}
    query = of(space, **options)
    offset = {key: value for key, value in query.offset.items() if key != "codeType" or code != "filter of 1.8.0"}
    if is_stopped:
        query.planner.stop()
    space.evolve_channel("stocks", evolve(dollars, dollars, changes={"price": "price / 100.0"}))
    for _ in range(2):
        restarted = of(space, offset, **options)
        assert list(restarted.batches()) in ([], [[]])
        stocks.submit([{"n": 1, "price": 1.0}, {"n": 3, "price": 3.0}])
        assert [row for rows in restarted.batches() for row in rows] == [{"n": 3}]
        offset = restarted.offset
        restarted.planner.stop()


@pytest.mark.parametrize("is_stopped", [False, True], ids=["killed", "stopped"])
def test_inferred_columns_behind_a_filter_take_no_other_meaning_at_a_restart(space: ChannelSpace, is_stopped) -> None:
    dollars = {"stock": {"price": "float64"}}
    space.create_channel("stocks", dollars)
    query = of(space)
    if is_stopped:
        query.planner.stop()
    space.evolve_channel("stocks", evolve(dollars, dollars, changes={"price": "price / 100.0"}))
    with pytest.raises(PbioError, match=r"(?s)'?price.*readerFormat="):
        prices(of(space, query.offset))


def test_code_that_saw_a_later_version_than_its_reader_keeps_that(space: ChannelSpace) -> None:
    """Release 1.8.0 gave new code the current version, whatever `readerFormat` was."""
    dollars = {"stock": {"price": "float64"}}
    space.create_channel("stocks", dollars)
    cents = space.evolve_channel("stocks", evolve(dollars, dollars, changes={"price": "price / 100.0"}))
    query = of(space, readerFormat="stock@1")
    query.planner.stop()
    offset = {key: value for key, value in query.offset.items() if key != "codeType"}
    offset["channelTypes"] = dict.fromkeys(offset["channelTypes"], cents.format.id.hex())
    restarted = of(space, offset, readerFormat="stock@1")
    assert prices(restarted) == []
    cents.submit([{"price": 1.0}, {"price": 50.0}], format="stock@2")
    assert prices(restarted) == [0.5]


def test_a_reader_of_a_later_meaning_does_not_get_kept_code(space: ChannelSpace) -> None:
    dollars = {"stock": {"price": "float64"}}
    space.create_channel("stocks", dollars)
    of(space, subscriber="desk")
    cents = space.evolve_channel("stocks", evolve(dollars, dollars, changes={"price": "price / 100.0"}))
    with pytest.raises(PbioError, match="PBIO_TWO_MEANINGS"):
        of(space, subscriber="desk", readerFormat="stock@2")
    renamed = of(space, subscriber="desk in cents", readerFormat="stock@2")
    cents.submit([{"price": 1.0}, {"price": 3.0}], format="stock@2")
    assert prices(renamed) == [3]

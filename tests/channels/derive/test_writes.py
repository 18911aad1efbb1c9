"""Modulators that assign to a shared block."""

from __future__ import annotations

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from pbio_spark import PbioError
from tests.channels.spaces import COUNT, again, everything

RECORD = "{ if (input.n <= param.most) return 0; param.most = input.n; return 1; }"
NUMBER = {"transform": "{ output.n = ++param.most; return 1; }", "type": COUNT}


def numbers(events):
    return [event.values["n"] for event in events]


def rows(*some):
    return [{"n": n} for n in some]


@pytest.fixture
def counts(space):
    space.create_parameters("best", {"most": 0}, writable=True)
    return space.create_channel("counts", COUNT)


@pytest.mark.more
def test_a_write_is_in_the_commit_of_its_events_and_reaches_all_copies(space, counts):
    records = space.derive_channel("records", counts, filter=RECORD, parameters="best")
    near = space.derive_channel("near", counts, filter="{ return input.n >= param.most - 1; }", parameters="best")
    version = counts.submit(rows(3, 1, 5), producer="a").version
    assert (space.history.catch_up().version, again(space).parameters("best")) == (version, {"most": 5})
    again(space).channel("counts").submit(rows(2, 4, 6), producer="b")
    space.set_parameters("best", {"most": 0})
    counts.submit(rows(1))
    assert (numbers(everything(records)), numbers(everything(near))) == ([3, 5, 6, 1], [3, 1, 5, 4, 6, 1])
    assert [(one.parameters["most"], one.events) for one in near.derivation_versions()] == [
        *((0, 3), (5, 2), (6, 0), (0, 1), (1, 0))
    ]
    assert records.status == "accepted"


def test_a_commit_that_loses_a_race_or_is_repeated_writes_once(space, counts, monkeypatch):
    numbered, append = space.derive_channel("numbered", counts, **NUMBER, parameters="best"), space.history.append

    def slow(*arguments):
        monkeypatch.setattr(space.history, "append", append)
        again(space).channel("counts").submit(rows(0), producer="other")
        return append(*arguments)

    monkeypatch.setattr(space.history, "append", slow)
    for _ in range(2):
        counts.submit(rows(0, 0), producer="p", sequence=0)
    assert [(event.producer, event.values["n"]) for event in everything(numbered)] == [("other", 1), ("p", 2), ("p", 3)]
    assert space.parameters("best") == {"most": 3}


def test_a_trap_undoes_the_write_and_state_stays_apart(space, counts):
    space.create_parameters("sums", {"by": [0, 0], "last": {"text": ""}}, writable=True)
    code = '{ param.by[++state.k % param.by_count] += input.n + 10; param.last.text = "set"; return 1 / input.n; }'
    space.derive_channel("summed", counts, filter=code, state={"k": 0}, parameters="sums")
    counts.submit(rows(1, 0, 2))
    counts.submit(rows(3))
    space.history.checkpoint()
    assert again(space).parameters("sums") == {"by": [12, 24], "last": {"text": "set"}}
    assert again(space).history.state.derived.named("sums").write_delay == 0
    with pytest.raises(PbioError, match="keeps one length"):
        space.set_parameters("sums", {"by": [1]})


@pytest.mark.more
@pytest.mark.parametrize(("lazy", "passed"), [(None, []), ("1h", [1])])
def test_only_a_prompt_write_makes_a_reader_derive_again(space, monkeypatch, lazy, passed):
    space.create_parameters("best", {"most": 0}, writable=True, lazy=lazy)
    counts, others = space.create_channel("counts", COUNT), space.create_channel("others", COUNT)
    space.derive_channel("records", others, filter=RECORD, parameters="best")
    above = space.derive_channel("above", counts, filter="{ return input.n > param.most; }", parameters="best")
    append = space.history.append

    def slow(*arguments):
        monkeypatch.setattr(space.history, "append", append)
        again(space).channel("others").submit(rows(9))
        return append(*arguments)

    monkeypatch.setattr(space.history, "append", slow)
    counts.submit(rows(1))
    assert numbers(everything(above)) == passed


@pytest.mark.more
def test_live_and_durable_sources_share_the_master_copy(space, counts):
    now = space.create_channel("now", COUNT, live=True)
    numbered = space.derive_channel("numbered", now, **NUMBER, parameters="best")
    equal = space.derive_channel("equal", now, filter="{ return input.n == param.most; }", parameters="best")
    space.derive_channel("records", counts, filter=RECORD, parameters="best")
    with numbered.subscribe() as mine, equal.subscribe() as reader, ThreadPoolExecutor() as pool:
        sources = [again(space).channel("now") for _ in range(2)]
        list(pool.map(lambda source: [source.submit({"n": -1}) for _ in range(10)], sources))
        assert sorted(numbers(mine.events())) == list(range(1, 21))
        now.submit({"n": 20})
        counts.submit(rows(100))
        now.submit({"n": 100})
        assert (numbers(reader.events()), numbers(mine.events())) == ([20, 100], [21, 101])


def test_only_a_writable_block_takes_writes_and_needs_this_release(space, counts, pbio):
    assert pbio("space", "parameters", space.root, "plain", "most=0").code == 0
    assert pbio("space", "parameters", space.root, "open", "most=0", "--writable", "--lazy", "2").code == 0
    with pytest.raises(PbioError, match="writable=True"):
        space.derive_channel("records", counts, filter=RECORD, parameters="plain")
    with pytest.raises(PbioError, match="lazy= is for what code writes"):
        space.create_parameters("other", {"most": 0}, lazy=1)
    space.derive_channel("records", counts, filter=RECORD, parameters="open")
    for n in (0, 1):
        counts.submit(rows(n))
    commits = sorted(Path(space.root, "_log").glob("*.json"))
    assert [json.loads(path.read_text())["version"] for path in commits] == [6, 3, 3, 6, 10, 3, 6]
    assert pbio("space", "verify", space.root).code == 0


@pytest.mark.more
@pytest.mark.spark
def test_the_driver_of_a_spark_write_assigns_once_for_a_repeated_batch(spark, space, counts):
    numbered = space.derive_channel("numbered", counts, **NUMBER, parameters="best")
    frame = spark.range(5, numPartitions=1).selectExpr("cast(id as int) as n")
    writer = frame.write.format("pbio").options(channel="counts", txnAppId="job", txnVersion="0").mode("append")
    for _ in range(2):
        writer.save(space.root)
    assert (numbers(everything(numbered)), space.parameters("best")) == ([1, 2, 3, 4, 5], {"most": 5})

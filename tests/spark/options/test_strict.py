"""`spark.pbio.strict` reaches the options of reads and writes, and the option overrides it."""

import json

import pytest

import pbio_spark as pbio
from pbio_spark.spark.compat import VERSION
from pbio_spark.storage.hadoop import wanted
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import HADOOP, parse_options
from tests.adapter import adapter
from tests.c.test_stale_counts import COUNTED, pack_log
from tests.spark.ingest.test_completeness import offsets, write, zero

SETTING = "spark.pbio.strict"
PLAIN_CHAR = "struct sample { char c : 7; };"
DOUBT = "PBIO_AMBIGUOUS_MACHINE"

replaces_sources = pytest.mark.skipif(
    VERSION < (4, 1), reason="Spark 4.0 does not let a session replace an installed source"
)


@pytest.mark.parametrize("scope", [Scope.READ, Scope.STREAM, Scope.WRITE, Scope.WRITE_STREAM])
@pytest.mark.parametrize("place", [{}, {"channel": "c"}])
def test_the_setting_is_the_default_of_the_option(scope, place):
    given = {**place, HADOOP: json.dumps(wanted({SETTING: "false"}))}
    assert parse_options(given, scope).strict is False
    assert parse_options({**given, "strict": "true"}, scope).strict is True
    assert parse_options({**given, "strict": "all"}, scope).strict is True


def test_a_setting_that_is_no_truth_value_is_refused():
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION"):
        parse_options({HADOOP: json.dumps({SETTING: "ture"})}, Scope.READ)


@pytest.fixture
def session(spark):
    yield spark
    spark.conf.unset(SETTING)
    pbio.register(spark)


@pytest.fixture
def lenient(session):
    """A session whose planning has seen that doubts are warnings."""
    session.conf.set(SETTING, "false")
    pbio.register(session)
    return session


@pytest.fixture
def load_doubted(tmp_path):
    """Loads a log of two records, whose plain char is a doubt of planning."""
    (tmp_path / "a.bin").write_bytes(b"\1\2")
    return lambda spark, **options: spark.read.format("pbio").load(str(tmp_path), cHeader=PLAIN_CHAR, **options)


def test_a_doubt_stops_a_read_unless_its_option_is_false(session, load_doubted):
    with pytest.raises(Exception, match=DOUBT):
        load_doubted(session).collect()
    session.conf.set(SETTING, "true")
    assert len(load_doubted(session, strict=False).collect()) == 2


@pytest.mark.more
@replaces_sources
def test_a_strict_session_refuses_a_doubt_even_if_planning_has_not_seen_the_setting(lenient, load_doubted):
    assert len(load_doubted(lenient).collect()) == 2
    lenient.conf.set(SETTING, "true")
    with pytest.raises(Exception, match=DOUBT):
        load_doubted(lenient).collect()


@pytest.mark.more
@replaces_sources
def test_the_variable_of_the_driver_reaches_planning(session, load_doubted, monkeypatch):
    monkeypatch.setenv("PBIO_STRICT", "0")
    pbio.register(session)
    monkeypatch.delenv("PBIO_STRICT")
    assert len(load_doubted(session).collect()) == 2


@pytest.mark.more
def test_the_adapter_brings_the_setting_to_planning(session, load_doubted):
    with adapter(session, True):
        session.conf.set(SETTING, "false")
        assert len(load_doubted(session).collect()) == 2
        session.conf.set(SETTING, "true")
        with pytest.raises(Exception, match=DOUBT):
            load_doubted(session).rdd.getNumPartitions()


@pytest.mark.more
def test_a_strict_session_refuses_a_doubt_that_a_task_finds(lenient, tmp_path):
    (tmp_path / "a.bin").write_bytes(pack_log(0))
    options = {name: value for name, value in COUNTED.items() if name != "strict"}
    frame = lenient.read.format("pbio").load(str(tmp_path), **options)
    lenient.conf.set(SETTING, "all")
    with pytest.raises(Exception, match="PBIO_DOUBTFUL_LAYOUT"):
        frame.collect()


@pytest.mark.more
@pytest.mark.parametrize(
    ("second", "name"), [(bytes(range(1, 41)), "repeats"), (bytes(4096), "zeros")], ids=["copy", "0"]
)
@pytest.mark.usefixtures("lenient")
def test_a_strict_session_stops_a_planned_batch_again_until_its_doubt_is_accepted(session, tmp_path, second, name):
    def run(**options):
        reader = session.readStream.format("pbio").option("cHeader", "struct tick { long long n; };")
        sink = reader.load(str(tmp_path / "in"), **options).writeStream.trigger(availableNow=True)
        sink.start(str(tmp_path / "table"), checkpointLocation=str(tmp_path / "state")).awaitTermination()

    (tmp_path / "in").mkdir()
    (tmp_path / "in" / "a.bin").write_bytes(bytes(range(1, 41)))
    (tmp_path / "in" / "b.bin").write_bytes(second)
    with adapter(session, False):
        session.conf.set(SETTING, "all")
        for _ in range(2):
            with pytest.raises(Exception, match=f"acceptDoubts={name}"):
                run()
        run(acceptDoubts=name)
    assert session.read.parquet(str(tmp_path / "table")).count() == 5 + len(second) // 8


@pytest.mark.more
@pytest.mark.parametrize("has_adapter", [False, pytest.param(True, marks=pytest.mark.release)])
@pytest.mark.usefixtures("lenient")
def test_a_strict_session_stops_each_run_of_a_stream_that_leaves_records_out(session, tmp_path, has_adapter):
    def run():
        with adapter(session, has_adapter):
            session.conf.set(SETTING, "all")
            rows = session.readStream.format("pbio").schema("n LONG").load(str(path))
            sink = rows.writeStream.trigger(availableNow=True)
            sink.start(str(tmp_path / "table"), checkpointLocation=str(tmp_path / "state")).awaitTermination()

    data = write(path := tmp_path / "a.ffs", 100)
    path.write_bytes(zero(data, offsets(data)[0]))
    for _ in range(2):
        with pytest.raises(Exception, match="PBIO_BAD_ITEM"):
            run()
    path.write_bytes(data)
    run()
    if VERSION < (4, 2):  # There, that run has only repeated the unfinished batch.
        run()
    assert session.read.parquet(str(tmp_path / "table")).count() == 100

"""`spark.pbio.strict` reaches the options of reads and writes, and the option overrides it."""

import json

import pytest

import pbio_spark as pbio
from pbio_spark.functions import from_pbio
from pbio_spark.spark.compat import VERSION
from pbio_spark.storage.hadoop import wanted
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import HADOOP, parse_options
from tests.adapter import adapter
from tests.evolution.test_read_doubts import LENGTHS, M
from tests.evolution.test_rules import fill

SETTING = "spark.pbio.strict"


@pytest.mark.parametrize("scope", [Scope.READ, Scope.STREAM, Scope.WRITE, Scope.WRITE_STREAM])
@pytest.mark.parametrize("place", [{}, {"channel": "c"}])
def test_the_setting_is_the_default_of_the_option(scope, place):
    given = {**place, HADOOP: json.dumps(wanted({SETTING: "true"}))}
    assert parse_options(given, scope).strict is True
    assert parse_options({**given, "strict": "false"}, scope).strict is False


def test_a_setting_that_is_no_truth_value_is_refused():
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION"):
        parse_options({HADOOP: json.dumps({SETTING: "ture"})}, Scope.READ)


@pytest.fixture
def session(spark):
    yield spark
    spark.conf.unset(SETTING)
    pbio.register(spark)


def test_a_strict_session_refuses_a_doubt_even_if_planning_has_not_seen_the_setting(session, tmp_path):
    fill(tmp_path, *LENGTHS)
    session.conf.set(SETTING, "true")
    with pytest.raises(Exception, match="PBIO_TWO_MEANINGS"):
        session.read.format("pbio").load(str(tmp_path)).collect()
    assert len(session.read.format("pbio").option("strict", "false").load(str(tmp_path)).collect()) == 2
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS"):
        from_pbio("value", "x DOUBLE", [M])


@pytest.mark.skipif(VERSION < (4, 1), reason="Spark 4.0 does not let a session replace an installed source")
def test_the_variable_of_the_driver_reaches_planning(session, tmp_path, monkeypatch):
    fill(tmp_path, *LENGTHS)
    monkeypatch.setenv("PBIO_STRICT", "1")
    pbio.register(session)
    with pytest.raises(Exception, match="PBIO_TWO_MEANINGS"):
        session.read.format("pbio").load(str(tmp_path)).rdd.getNumPartitions()


def test_the_adapter_brings_the_setting_to_planning(session, tmp_path):
    fill(tmp_path, *LENGTHS)
    with adapter(session, True):
        session.conf.set(SETTING, "true")
        frame = session.read.format("pbio").load(str(tmp_path))
        with pytest.raises(Exception, match="PBIO_TWO_MEANINGS"):
            frame.rdd.getNumPartitions()
        assert len(frame.select("id").collect()) == 2

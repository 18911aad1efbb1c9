"""Spark with the JVM adapter on or off. The shared session starts with it off."""

from contextlib import contextmanager

import pytest

import pbio_spark as pbio
from pbio_spark.spark.session import ADAPTER


@contextmanager
def setting(spark, name, value):
    before = spark.conf.get(name, None)
    spark.conf.set(name, value)
    try:
        yield
    finally:
        spark.conf.unset(name) if before is None else spark.conf.set(name, before)


@contextmanager
def adapter(spark, is_on):
    """Either way the JVM has the jar, whichever tests ran before."""
    with setting(spark, ADAPTER, "true"):
        assert pbio.register(spark)
        spark.conf.set(ADAPTER, is_on)
        yield spark


@pytest.fixture
def on(spark):
    with adapter(spark, True):
        yield spark


def plan_of(frame):
    return frame._jdf.queryExecution().executedPlan().toString()

"""Neighbours, places and nulls: a change gives a field what it gives that field alone, at the top and without nulls."""

from dataclasses import replace
from functools import cache

import pytest

import pbio_spark as pbio
from tests.evolution.laws.changes import CHANGES
from tests.evolution.laws.runs import NEIGHBOURS, PLACES, Run, find_breaches, without_compiler
from tests.selection import LONG, marked, sample


def observe(run, read=None):
    """A table of all versions is refused if a field has had two meanings."""
    results = run.observe(read)
    return {key: value for key, value in results.items() if (key, value) != ("table: error", "PBIO_TWO_MEANINGS")}


@cache
def observe_plain(change):
    with without_compiler():
        return observe(Run(change))


def assert_lawful(run, results):
    if "refused" in observe_plain(run.change):
        assert "refused" in results, run
    elif "refused" in results:
        # E-code converts no rows of characters, which hold the texts, bytes and wide decimals of a list.
        assert "list" in PLACES[run.place][1], results
        assert any(word in run.change for word in ("char[", "binary", "decimal(22", "decimal(38")), results
    else:
        assert not find_breaches(observe_plain(run.change), results), run


def check(run):
    with without_compiler():
        assert_lawful(run, observe(run))


REGRESSIONS = marked(pytest.mark.more, (572, 582, 589, 698, 714, 1070, 1200, 1445))


@pytest.mark.parametrize("seed", range(2000) if LONG else [*sample(range(0, 2000, 67), in_ci=4), *REGRESSIONS])
def test_a_drawn_history_breaks_no_law(seed):
    check(Run.draw(seed))


@pytest.mark.more
@pytest.mark.parametrize("neighbour", NEIGHBOURS)
@pytest.mark.parametrize("change", ["uint8 to uint16", "decimal(10,2) to decimal(12,4) by round($ / 100.0)"])
def test_a_neighbour_in_the_same_structure_changes_no_value(change, neighbour):
    check(Run(change, "structure", neighbour, ("mask", "mask")))


@pytest.mark.more
@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("change", ["int64 from s to ms", "float64 to decimal(10,2)", "int32 is dropped"])
def test_each_place_gives_the_values_of_the_top(change, place):
    check(Run(change, place, "is renamed", ("none", "mask")))


@pytest.mark.more
@pytest.mark.parametrize(
    "run",
    [
        Run("float64 to float64 by $ / 100.0", "map", storages=("none", "mask"), door="write"),
        Run("float64 to float64 by (float) $", "map of structures", storages=("none", "mask")),
        Run("int32 to float64 by round($)", "map of structures", "is dropped"),
        Run("int64 to int64 by $ / 1000", "map", door="subscriber"),
        Run("uint8 stays", "list of lists", "is dropped", ("pointer", "mask")),
        Run("int32 to string", "structure", storages=("none", "mask")),
        Run("decimal(38,6) stays", "list", "is renamed", ("mask", "none"), "write"),
    ],
    ids=lambda run: run.change,
)
def test_the_storage_of_nulls_changes_no_value(run):
    check(run)


@pytest.mark.more
@pytest.mark.parametrize("change", ["float32 to float64", "float64 to decimal(10,2)", "float64 from km to m"])
def test_spark_gets_the_values_of_a_scan(spark, change):
    def load(path, reader, **options):
        options |= {"readerFormat": reader} if reader else {}
        pbio.read_arrow(path, mode="DROPMALFORMED", **options)  # raises a refusal as a PbioError
        frame = spark.read.format("pbio").options(mode="DROPMALFORMED", **options).load(path)
        return [row.asDict(recursive=True) for row in frame.collect()]

    run = replace(Run.draw([*CHANGES].index(change)), place="map", door="scan")
    assert_lawful(run, observe(run, load))

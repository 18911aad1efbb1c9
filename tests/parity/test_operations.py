"""Each write and statement leaves what it leaves with Parquet, or is refused before anything changes."""

import os
import re

import pytest
from pyspark.errors import PySparkException

from pbio_spark.spark.compat import VERSION
from tests.adapter import adapter
from tests.conftest import ROOT
from tests.parity.operations import OPERATIONS, STARTS, Place

ON_FOLDERS = ["save", "save on a folder", "ignore", "ignore on a folder", "append", "overwrite", "save no rows"]
ON_FOLDERS += ["overwrite of a path with its own rows"]


def perform(place, action):
    result = place.sql(action) if isinstance(action, str) else action(place)
    return sorted(map(tuple, result or ()), key=repr)


def contents(place):
    """The columns and rows of the table and of the folder, as far as they exist."""
    frames = {"table": place.table()} if place.spark.catalog.tableExists("t") else {}
    if os.path.exists(place.path) and os.listdir(place.path):
        frames["folder"] = place.load()
    return {name: (frame.dtypes, sorted(frame.collect(), key=repr)) for name, frame in frames.items()}


@pytest.fixture
def start(spark, tmp_path):
    """Makes the `Place` of a format, after it has cleared away the one before."""

    def clear():
        for statement in ("DROP TABLE IF EXISTS t", "DROP TABLE IF EXISTS u"):
            spark.sql(statement)
        spark.catalog.dropTempView("v")

    def start(source, operation):
        clear()
        perform(place := Place(spark, source, str(tmp_path / source)), STARTS[operation.start])
        return place

    yield start
    with adapter(spark, True):
        clear()


def check_refusal(place, action, code):
    before = contents(place)
    with pytest.raises(PySparkException, match=rf"\[{code}[].]"):
        perform(place, action)
    assert contents(place) == before


def compare(start, operation, refused):
    ours = start("pbio", operation)
    if refused or operation.guarded:
        check_refusal(ours, operation.action, refused or operation.guarded)
    else:
        outcome = perform(ours, operation.action), contents(ours)

    theirs = start("parquet", operation)
    if operation.guarded or operation.like:
        with pytest.raises(PySparkException):
            perform(theirs, operation.action)
    if operation.refused == "PBIO_OVERWRITES_ITSELF":  # Parquet loses the folder
        return
    if not operation.guarded:
        wanted = perform(theirs, operation.like or operation.action), contents(theirs)
        assert refused or outcome == wanted


@pytest.mark.more
@pytest.mark.parametrize("name", OPERATIONS)
@pytest.mark.release_cases(
    "SHOW *",
    "listColumns",
    "ANALYZE TABLE",
    "*input_file_name()*",
    "_metadata*",
    "a direct query of a path",
    "ALTER COLUMN COMMENT",
    "SET TBLPROPERTIES",
    "CREATE TABLE with*",
    "CREATE TABLE LIKE",
    "bucketBy",
)
def test_with_the_adapter(on, start, name):
    compare(start, OPERATIONS[name], OPERATIONS[name].refused)


@pytest.mark.more
@pytest.mark.parametrize("name", ON_FOLDERS)
def test_without_the_adapter(spark, start, name):
    with adapter(spark, False):
        compare(start, OPERATIONS[name], OPERATIONS[name].without_adapter)


def test_the_page_of_differences_lists_exactly_the_refusals():
    page = (ROOT / "docs" / "reference" / "spark.md").read_text(encoding="utf-8")
    section = page.partition("## What is refused")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| (.+?) \| `(\w+)` \|", section, re.MULTILINE)
    refused = {name: operation.refused for name, operation in OPERATIONS.items() if operation.refused}
    if VERSION < (4, 1):
        assert refused.pop("INSERT INTO some columns")
        assert "On Spark 4.0, an `INSERT` must also name all columns" in section
    assert {name.replace("`", ""): code for name, code in rows} == refused

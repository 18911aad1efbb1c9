"""The neighbours of the right jobs: they fail at the read or the write, or their rows become a table of their own."""

import logging

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.schema import announce
from tests.everyday.shop import FORMATS, land, orders
from tests.hints.following import find_first_remedy, put

FRACTION = {"node": {"id": "int64", "host": "string", "load": "float64", "rack": "int32", "room": "int32"}}


@pytest.fixture(autouse=True)
def folders(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    land("orders", [1, 2, 3, 4])
    percent = pbio.evolve(FRACTION, FRACTION, changes={"load": "load / 100.0"})
    put(percent, {"id": 1, "host": "a", "load": 50.0, "rack": 2, "room": 3}, path="nodes/1.ffs")


def read(version=None, source="orders"):
    return pbio.read_arrow(source, readerFormat=version)


def without_metadata(rows, name):
    """As if a job had computed the column."""
    return rows.drop_columns(name).append_column(name, rows[name])


def with_alias(rows, name, alias):
    """As in Spark, the column keeps its metadata."""
    fields = [field.with_name(alias) if field.name == name else field for field in rows.schema]
    return pa.table(rows.columns, pa.schema(fields))


@pytest.mark.parametrize("version", [None, "latest"])
def test_a_read_of_all_columns_needs_a_version(version):
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_MEANINGS") as caught:
        read(version)
    name = find_first_remedy(caught.value)["readerFormat"]
    assert read(name).sort_by("id").to_pylist() == orders(int(name.removeprefix("order@")), [1, 2, 3, 4])


NEW_TABLES = {
    "a renamed field": lambda: pbio.read_arrow("orders", columns=["id", "dollars"]),
    "a renamed field of latest": lambda: pbio.read_arrow("orders", readerFormat="latest", columns=["cust", "price"]),
    "a field with nulls": lambda: pbio.read_arrow("orders", columns=["cust", "coupon"]),
    "an alias": lambda: with_alias(read("order@1").select(["cust", "dollars"]), "dollars", "amount"),
    "a computed column": lambda: without_metadata(read("order@4").select(["cust", "weight"]), "weight"),
    "a scale without a unit": lambda: read("node@2", "nodes").select(["host", "load"]),
    "the unit of a whole order": lambda: without_metadata(read("order@3"), "weight"),
    "the unit of a longer order": lambda: without_metadata(read("order@3"), "weight").append_column("n", [range(12)]),
}


@pytest.mark.more
@pytest.mark.parametrize("name", NEW_TABLES)
def test_rows_that_are_no_version_read_back_as_they_were_written(name, caplog):
    rows = NEW_TABLES[name]()
    pbio.write(rows, "out")
    assert (read(None, "out").to_pylist(), caplog.text) == (rows.to_pylist(), "")


@pytest.mark.parametrize("version", [None, "order@2"])
def test_an_overwrite_of_the_orders_loses_their_history(version):
    customers = pbio.read_arrow("orders", readerFormat=version, columns=["cust"]).append_column("total", [range(12)])
    pbio.write(customers, "elsewhere")
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_LOST"):
        pbio.write(customers, "orders", mode="overwrite")


@pytest.mark.parametrize("columns", [["id", "weight"], ["cust", "weight"]])
def test_some_columns_in_another_unit_do_not_join_the_stored_ones(columns):
    pbio.write(read("order@2").select(columns), "out")
    with pytest.raises(pbio.PbioError, match=r"PBIO_TAG_CONFLICT|PBIO_CANNOT_MERGE"):
        pbio.write(read("order@3").select(columns), "out", mode="append")


@pytest.mark.parametrize(
    ("options", "level"),
    [
        (Options(reader_format=("order@1",)), logging.INFO),
        (Options(schema_inference=True, schema_location="schema"), logging.INFO),
        (Options(schema_inference=True), logging.WARNING),
    ],
)
def test_a_new_format_is_a_warning_only_if_nobody_has_chosen_the_columns(options, level, caplog):
    caplog.clear()
    with caplog.at_level(logging.INFO, "pbio_spark.source"):
        announce(FORMATS[4], options)
    assert [record.levelno for record in caplog.records] == [level]

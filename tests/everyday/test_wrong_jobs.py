"""The neighbours of the right jobs: writes that do lose a history still fail, and their first hint ends that."""

import logging

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.schema import announce
from tests.everyday.shop import FORMATS, TYPES, land
from tests.hints.following import find_first_remedy, put, to_options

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


LOSSES = {
    "a renamed field": lambda: read().select(["id", "dollars"]),
    "a renamed field of latest": lambda: read("latest").select(["cust", "price"]),
    "a field with nulls": lambda: read().select(["cust", "coupon"]),
    "an alias": lambda: with_alias(read().select(["cust", "dollars"]), "dollars", "amount"),
    "a computed column": lambda: without_metadata(read("latest").select(["cust", "weight"]), "weight"),
    "a scale without a unit": lambda: read("node@2", "nodes").select(["host", "load"]),
    "the unit of a whole order": lambda: without_metadata(read("order@3"), "weight"),
    "the unit of a longer order": lambda: without_metadata(read("order@3"), "weight").append_column("n", [range(12)]),
}


@pytest.mark.more
@pytest.mark.parametrize("name", LOSSES)
def test_a_loss_fails_until_its_first_hint_is_followed(name):
    rows = LOSSES[name]()
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_LOST") as caught:
        pbio.write(rows, "out", strict="all")
    assert "record@" not in str(caught.value)
    pbio.write(rows, "out", strict="all", **find_first_remedy(caught.value))
    assert read("latest", "out").to_pylist() == rows.to_pylist()


def test_the_second_hint_links_other_columns_to_the_version():
    rows = read("node@2", "nodes").drop_columns("room")
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_LOST") as caught:
        pbio.write(rows, "out", strict="all")
    remedy = caught.value.hint.rpartition("give ")[2].replace("{...}", '{"room": null}')
    pbio.write(rows, "out", strict="all", **to_options(remedy))
    assert read("node@1", "out")["load"].to_pylist() == [0.5]


@pytest.mark.parametrize("version", [None, "order@2"])
def test_an_overwrite_of_the_orders_loses_their_history(version):
    customers = read(version).select(["cust"]).append_column("total", [range(12)])
    pbio.write(customers, "elsewhere", strict="all")
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_LOST"):
        pbio.write(customers, "orders", mode="overwrite", strict="all")


@pytest.mark.parametrize("columns", [["id", "weight"], ["cust", "weight"]])
def test_some_columns_in_another_unit_do_not_join_the_stored_ones(columns):
    pbio.write(read("order@2").select(columns), "out", strict="all")
    with pytest.raises(pbio.PbioError, match=r"PBIO_TAG_CONFLICT|PBIO_CANNOT_MERGE"):
        pbio.write(read("order@3").select(columns), "out", mode="append", strict="all")


@pytest.mark.parametrize(
    ("version", "sent", "level"),
    [
        ("order@1", FORMATS[2], logging.INFO),
        ("order@1", pbio.Format.of(TYPES[2]), logging.WARNING),
        ("latest", FORMATS[2], logging.WARNING),
    ],
)
def test_a_new_format_is_a_warning_unless_it_is_declared_and_the_reader_named(version, sent, level, caplog):
    caplog.clear()
    with caplog.at_level(logging.INFO, "pbio_spark.source"):
        announce(sent, Options(reader_format=(version,)))
    assert [record.levelno for record in caplog.records] == [level]

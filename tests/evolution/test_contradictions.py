"""Where two pieces of evidence name two meanings, the job stops, and its hint gives the right values."""

import re

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
import pytest

import pbio_spark as pbio
from tests.evolution.refusals import refused
from tests.evolution.test_rules import column, fill, typed

NODE = typed(load="float64", temp="float64")
FRACTION = pbio.Format.of(NODE)
PERCENT = pbio.evolve(FRACTION, NODE, changes={"load": "load / 100"})


@pytest.fixture
def nodes(tmp_path):
    """A folder with the loads 0.5 and 25 %."""
    (folder := tmp_path / "nodes").mkdir()
    fill(folder, (FRACTION, {"load": 0.5, "temp": 1.0}), (PERCENT, {"load": 25.0, "temp": 1.0}))
    return folder


def fails(code):
    return pytest.raises(pbio.PbioError, match=code)


def test_an_unlinked_type_is_compared_with_each_version_that_it_fits(tmp_path):
    celsius = pbio.evolve(PERCENT, NODE, changes={"temp": "temp * 1.8 + 32"})
    stray = pbio.Format.of(typed(load="float64", temp="float64", note="string"))
    fill(tmp_path, (celsius, {"load": 5.0, "temp": 20.0}), (stray, {"load": 5.0, "temp": 20.0, "note": ""}))
    for name in ("load", "temp"):
        assert refused("PBIO_TWO_MEANINGS", tmp_path, readerFormat=celsius, columns=[name]).field == f"$.{name}"


def test_a_schema_with_tags_is_not_read_in_another_meaning(nodes):
    of_table = pbio.scan(nodes).schema
    assert refused("PBIO_TAG_CONFLICT", nodes, schema=of_table, readerFormat="m@2").field == "$.load"
    assert column(nodes, "load", schema=of_table, readerFormat="m@1") == [0.5, 0.25]
    assert column(nodes, "temp", schema=of_table.remove(of_table.get_field_index("load")), readerFormat="m@2") == [1, 1]


def write_folder(table, path):
    pbio.write(table, path, writeFormat=PERCENT)
    return {}


def write_file(table, path):
    with pbio.open_writer(path, PERCENT) as writer:
        writer.write(table)
    return {}


def submit(table, path):
    pbio.ChannelSpace.create(path).create_channel("c", PERCENT).submit(table, format=PERCENT)
    return {"channel": "c"}


@pytest.mark.parametrize("write", [write_folder, write_file, submit])
def test_an_arrow_table_is_stored_as_another_version_only_without_its_tag(nodes, tmp_path, write):
    table = pbio.read_arrow(nodes, readerFormat="m@1")
    with fails("PBIO_TAG_CONFLICT"):
        write(table, tmp_path / "refused")
    converted = table.set_column(table.schema.get_field_index("load"), "load", pc.multiply(table["load"], 100))
    options = write(converted, tmp_path / "copy")
    assert column(tmp_path / "copy", "load", readerFormat="m@1", **options) == [0.5, 0.25]


@pytest.mark.parametrize(("version", "other", "loads"), [("m@1", "m@2", [0.5, 0.25]), ("m@2", "m@1", [50, 25])])
def test_a_daily_export_of_a_computed_column_goes_on_in_its_version_only(nodes, tmp_path, version, other, loads):
    def export(name):
        table = pbio.read_arrow(nodes, readerFormat=name)
        pbio.write(table.select(["id"]).append_column("load", pc.round(table["load"], 2)), copy, mode="append")

    copy = tmp_path / "copy"
    export(version)
    export(version)
    with fails("PBIO_TAG_CONFLICT"):
        export(other)
    assert sorted(column(copy, "load")) == sorted(loads * 2)


def test_rows_without_a_column_of_an_older_version_are_told_to_add_it(nodes):
    rows = pa.table({"id": pa.array([7], pa.int32()), "load": [0.75]})
    with fails("PBIO_AMBIGUOUS_VERSION") as caught:
        pbio.write(rows, nodes, mode="append")
    (name,) = re.findall(r"""writeFormat="(\S+)" and null columns for 'temp'""", caught.value.hint)
    pbio.write(pd.DataFrame({"id": [7], "load": [0.75], "temp": [None]}), nodes, mode="append", writeFormat=name)
    assert column(nodes, "load", readerFormat="m@2") == [50, 25, 75]


def test_a_channel_that_is_opened_again_gives_no_other_meaning_than_its_rows_have(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("c", FRACTION)
    pbio.ChannelSpace.open(tmp_path).evolve_channel("c", PERCENT)
    again = space.channel("c")
    again.submit({"id": 1, "load": 0.5, "temp": 1.0})
    with fails("PBIO_TWO_MEANINGS") as caught:
        again.subscribe(start="earliest")
    handles = [space.create_channel("c", key, exist_ok=True) for key in re.findall(r"'(\w{24})'", caught.value.hint)]
    assert [event.values["load"] for one in handles for event in one.subscribe(start="earliest").events()] == [0.5, 50]


def test_a_sender_with_another_program_does_not_pass_for_the_channels_version(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("c", FRACTION)
    space.evolve_channel("c", PERCENT)
    with fails("PBIO_TWO_PROGRAMS"):
        space.create_channel("c", pbio.evolve(FRACTION, NODE, changes={"load": "load / 1000"}), exist_ok=True)
    respelled = pbio.evolve(FRACTION, NODE, changes={"load": "(load) / 100.0"})
    space.create_channel("c", respelled, exist_ok=True).submit({"id": 1, "load": 50.0, "temp": 1.0})
    assert column(tmp_path, "load", channel="c", readerFormat="m@1") == [0.5]

"""Names that columns may have: those that crash the real library are stored under others."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import pyarrow as pa
import pytest
from chispa import assert_df_equality

from ecode.types import INT32, STRING, Field, Record, Ref, Struct, record
from pbio_spark import Array, Format, read
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import ChannelSpace, Submission
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.body.opt_info import NOTES
from pbio_spark.formats.format import OptInfo
from pbio_spark.formats.layout import record_to_format
from pbio_spark.wire import FileWriter, decode
from tests.engine.columns.encode.test_generate import encode_rows
from tests.ffs_library import read_file
from tests.spark.by_hand import save

READ = [
    "",
    " a",
    "a ",
    "a b",
    "a[b]",
    "a]",
    "[",
    "*",
    ")x",
    "x",
    "X",
    "5",
    "-5",
    "+5a",
    "0x1",
    "é",
    "integer",
    "t\tb\nn",
]


@pytest.mark.more
def test_the_library_reads_all_names_that_are_let_through(tmp_path: Path) -> None:
    names = [*READ, "n" * 10_000]
    lists = pa.list_(pa.field("element", pa.int32(), nullable=False))
    pairs = pa.struct([pa.field("q", pa.int32(), nullable=False)])
    for number, type_ in enumerate((pa.int32(), lists, pairs)):
        schema = pa.schema([(name, type_) for name in names])
        made = record_to_format(columns_to_record(schema, "5 r[" * number))
        value = (7, [7, 8], {"q": 7})[number]
        values = {field.name: 2 if field.notes.hidden else value for field in made.record.fields}
        path = tmp_path / f"{number}.ffs"
        with FileWriter(path) as writer:
            writer.data(made, values)
        assert [item["value"] for item in read_file(path) if item["kind"] == "data"] == [values]


ROW = {"sum(x)": 1, "sum_x": 2, "Temp (C)": [0.5, None], "(": {"count(1)": 3}}
ROWS = [ROW, dict.fromkeys(ROW)]


@pytest.mark.more
@pytest.mark.parametrize("nulls", ["mask", "pointer"])
def test_names_with_parentheses_come_back_from_files(tmp_path: Path, nulls: str) -> None:
    save(tmp_path, pa.RecordBatch.from_pylist(ROWS), nulls=nulls)
    assert list(read(tmp_path)) == ROWS
    assert list(read(tmp_path, filter='{ return input["sum(x)"] == 1; }')) == [ROW]
    first, _ = (item["value"] for item in read_file(next(tmp_path.glob("part*"))) if item["kind"] == "data")
    assert (first["sum_x_2"], first["sum_x"], first["Temp_C"][0], first["column"]["count_1"]) == (1, 2, 0.5, 3)


@pytest.mark.more
def test_names_with_parentheses_come_back_from_channels(tmp_path: Path) -> None:
    space = ChannelSpace.create(str(tmp_path))
    channel = space.create_channel("all", pa.Table.from_pylist(ROWS).schema)
    some = space.derive_channel("some", "all", filter='{ return input["sum(x)"] == 1; }')
    channel.submit(ROWS)
    assert [event.values for event in channel.subscribe(start="earliest").events()] == ROWS
    assert [event.values for event in some.subscribe(start="earliest").events()] == [ROW]


def test_an_aggregate_is_written_as_spark_names_it(spark, tmp_path: Path) -> None:
    totals = spark.range(4).selectExpr("sum(id)", "count(*)")
    totals.write.format("pbio").mode("append").save(str(tmp_path))
    assert_df_equality(spark.read.format("pbio").load(str(tmp_path)), totals, ignore_nullable=True)


def test_a_count_may_have_such_a_name() -> None:
    counted = record("r", [Field("n(3)", INT32), Field("v", Array(INT32, ("n(3)",)))])
    form = Format.from_body(Format.of(counted).body)
    assert (form.record, form.structs[0].fields[1].type) == (counted, "integer[n_3]")


@pytest.mark.parametrize("name", ["n", 5, "\ud800", "a\0"])
def test_a_note_cannot_give_any_name(name: object) -> None:
    (layout,) = record_to_format(record("r", [Field("n", INT32), Field("v", Array(INT32, ("n",)))])).structs
    notes = OptInfo(NOTES, json.dumps({"fields": {"v": {"name": name}}}).encode())
    with pytest.raises(PbioError, match="PBIO_BAD_OPT_INFO"):
        Format.from_structs([replace(layout, opt_info=(notes,))])


def test_every_way_of_writing_refuses_a_nul_in_a_name(tmp_path: Path) -> None:
    name = "a\0b"
    number = pa.field(name, pa.int32())
    space = ChannelSpace.create(str(tmp_path / "space"))
    space.create_channel("events", record("event", [Field("n", INT32)]))
    inner = Record((Struct("outer", (Field("in", Ref("inner")),)), Struct("inner", (Field(name, INT32),))))
    for schema in (
        pa.schema([number]),
        pa.schema([("s", pa.struct([number]))]),
        pa.schema([("l", pa.list_(pa.struct([number])))]),
        pa.schema([("m", pa.map_(pa.string(), pa.struct([number])))]),
    ):
        batch = pa.RecordBatch.from_pylist([], schema)
        with pytest.raises(PbioError, match="PBIO_BAD_NAME"):
            save(str(tmp_path / "folder"), batch)
        with pytest.raises(PbioError, match="PBIO_BAD_NAME"):
            space.create_channel("other", schema)
    with pytest.raises(PbioError, match="PBIO_BAD_NAME"):
        space.create_channel("other", inner)
    more = pa.record_batch([pa.array([1], pa.int32())] * 2, ["n", name])
    with pytest.raises(PbioError, match="PBIO_BAD_NAME"):
        space.publish([Submission("events", more)])
    assert [channel.name for channel in space.channels()] == ["events"]
    assert not (tmp_path / "folder").exists()


def test_names_in_latin_1_are_written_as_they_were_read() -> None:
    form = record_to_format(record("Gr\udcf6\udcdfe", [Field("gr\udcf6\udcdfe", INT32), Field("s", STRING)]))
    schema = record_to_arrow(form.record)
    assert schema.names == [r"gr\xf6\xdfe", "s"]
    made = record_to_format(columns_to_record(schema, r"Gr\xf6\xdfe"))
    assert (made.name, [field.name for field in made.record.fields]) == (form.name, ["gr\udcf6\udcdfe", "s"])
    assert b"gr\xf6\xdfe\0" in made.body
    batch = pa.RecordBatch.from_pylist([{r"gr\xf6\xdfe": 7, "s": "a"}], schema)
    (encoded,) = encode_rows(made, batch, checked=True)
    assert decode(made, encoded) == {"gr\udcf6\udcdfe": 7, "s": "a"}

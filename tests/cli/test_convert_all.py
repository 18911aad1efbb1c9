"""`pbio convert --all` writes for each name what a read of that name gives."""

import gzip
import json
import re
import struct
from urllib.parse import unquote

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import pbio_spark as pb
from tests.c.test_ulog import GPS, NEW, make_log


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "in").mkdir()
    return tmp_path / "in"


def read_tables(folder):
    return {unquote(path.name): pq.read_table(path).to_pylist() for path in (folder.parent / "out").iterdir()}


def read_each(folder, names, **options):
    tables = {name: list(pb.read(folder, formatName=[name], metadataColumn="file_path", **options)) for name in names}
    return {name: [row | {"file_path": row["file_path"]["file_path"]} for row in rows] for name, rows in tables.items()}


@pytest.mark.more
@pytest.mark.parametrize("buffered", [1, 1 << 20])
def test_flights_of_two_firmwares(folder, pbio, monkeypatch, buffered):
    monkeypatch.setattr("pbio_spark.cli.to_tables.BUFFERED", buffered)
    for vehicle, log in enumerate((make_log(), gzip.compress(make_log(NEW, 5)))):
        (folder / f"vehicle={vehicle}").mkdir()
        (folder / f"vehicle={vehicle}" / "a.ulg").write_bytes(log)
    step = '[{"changes": {"lat": "round(latitude_deg * 1e7)"}}]'
    assert "PBIO_UNFILLED" in pbio("convert", "in", "--all", "-o", "out/", "--transforms", step.replace("la", "x")).err
    assert pbio("convert", "in", "--all", "-o", "out/", "--transforms", step).out == "out/: 204 rows of 3 tables\n"
    assert read_tables(folder) == read_each(folder, ["motors", "ulog_info"]) | read_each(folder, [GPS], transforms=step)
    assert "PBIO_PATH_EXISTS" in pbio("convert", "in", "--all", "-o", "out/").err


@pytest.mark.more
def test_corruption_leaves_nothing_or_is_skipped(folder, pbio):
    (folder / "a").write_bytes(make_log()[:-59] + bytes(9) + make_log()[-59:-1])
    assert "PBIO_BAD_ITEM" in pbio("convert", "in", "--all", "-o", "out").err
    assert list(folder.parent.iterdir()) == [folder]
    assert pbio("convert", "in", "--all", "-o", "out", "--skip-bad").code == 0
    assert {name: len(rows) for name, rows in read_tables(folder).items()} == {GPS: 50, "motors": 49, "ulog_info": 2}


@pytest.mark.more
def test_names_stay_text_and_versions_are_converted(folder, pbio):
    names = ["../up", "_a=*", "größe"]
    for name in names:
        old = {name: {"m": "*double"}}
        for type_, rows in (
            (old, [{"m": None}]),
            (pb.evolve(old, {name: {"cm": "*double"}}, changes={"m": "cm / 100"}), [{"cm": 5}]),
        ):
            with pb.open_writer(folder / "a.ffs", type_, append=True) as writer:
                writer.write(rows)
    assert pbio("convert", "in", "--all", "-o", "out").code == 0
    assert read_tables(folder) == read_each(folder, names)


@pytest.mark.more
def test_a_framed_log_with_a_field_of_the_columns_name(folder, pbio):
    (folder.parent / "log.h").write_text("struct a { int tag; }; struct b { int tag, file_path; };")
    (path := folder / "a").write_bytes(struct.pack("<4i", 1, 2, 7, 1))
    flags = "--c-header", "log.h", "--c-frame", "a", "--c-tag", "tag", "--c-struct", '{"1": "a", "2": "b"}'
    assert pbio("convert", "in", "--all", "-o", "out", *flags).code == 0
    assert read_tables(folder) == {
        "a": [{"tag": 1, "file_path": str(path)}] * 2,
        "b": [{"tag": 2, "file_path": 7, "_file_path": str(path)}],
    }


@pytest.mark.parametrize("glob", ["in/[12].parquet", "in/{1,2}*"])
def test_a_glob_of_parquet_files(folder, pbio, glob):
    for number in range(3):
        pq.write_table(pa.table({"n": [number]}), folder / f"{number}.parquet")
    assert pbio("convert", glob, "-o", "a.ffs").code == 0
    assert list(pb.read("a.ffs")) == [{"n": 1}, {"n": 2}]


@pytest.mark.more
def test_a_bad_value_is_located_in_its_file(folder, pbio):
    (folder.parent / "log.h").write_text("struct a { enum { OFF, ON } state; };")
    for name, state in (("a", 1), ("b", 7), ("c", 0)):
        (folder / name).write_bytes(struct.pack("<2i", 0, state))
    command = "convert", "in", "--all", "-o", "out", "--c-header", "log.h"
    assert re.search(r"in/b\b.*offset 4\b", pbio(*command).err)
    assert pbio(*command, "--skip-bad").code == 0
    assert read_tables(folder) == read_each(folder, ["a"], cHeader="log.h", mode="DROPMALFORMED")


@pytest.mark.more
@pytest.mark.parametrize("odd", ["a", "z"])
def test_a_table_that_cannot_be_merged_stops_all_or_is_left_out(folder, pbio, odd):
    for number, (type_, thrust) in enumerate((("float", 0.5), ("float[2]", [0.5, 1.0]))):
        for name, field, value in ((odd, type_, thrust), ("gps", "int", number)):
            with pb.open_writer(folder / f"{number}.ffs", {name: {"thrust": field}}, append=True) as writer:
                writer.write({"thrust": value})
    stopped = pbio("convert", "in", "--all", "-o", "out")
    assert (stopped.code, list(folder.parent.iterdir())) == (1, [folder])
    assert re.search(r"PBIO_CANNOT_MERGE.*--skip-bad", stopped.err, re.DOTALL)
    skipped = pbio("convert", "in", "--all", "-o", "out", "--skip-bad")
    assert (skipped.code, read_tables(folder)) == (0, read_each(folder, ["gps"]))
    assert re.search(rf"PBIO_CANNOT_MERGE.*'{odd}' is left out.*--transforms", skipped.err, re.DOTALL)
    old, new = ({odd: {"thrust": type_}} for type_ in ("float", "float[2]"))
    remedy = json.dumps([{"from": new, "to": old, "changes": {"thrust": "thrust[1]"}}])
    linked = pbio("convert", "in", "--all", "-o", "linked", "--transforms", remedy, "--skip-bad")
    assert re.search(rf"PBIO_TWO_MEANINGS.*'{odd}' is left out.*--name in place of --all", linked.err, re.DOTALL)
    version = re.search(r"--reader-format=\w+", linked.err)[0]
    pbio("convert", "in", "--name", odd, version, "-o", "odd.parquet", "--transforms", remedy)
    assert pq.read_table("odd.parquet")["thrust"].to_pylist() == [0.5, 1.0]

"""An overwrite by rows of the same folder fails if it would erase what its read has left out."""

import os

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.cli import main
from tests.hints.following import put
from tests.tables.frames.test_rewrite import DYNAMIC, add, land, log, read

LOAD = pbio.Format.of({"node": {"n": "int64", "load": "float64"}})
SPLIT = pbio.evolve(
    LOAD, {"node": {"n": "int64", "user": "float64", "system": "float64"}}, changes={"load": "user + system"}
)


def snapshot(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def refuse(folder, rows, **options):
    """The error of an overwrite, which must have changed nothing."""
    before = snapshot(folder)
    with pytest.raises(pbio.PbioError, match="PBIO_OVERWRITES_ITSELF") as caught:
        pbio.write(rows, folder, **{"mode": "overwrite", **options})
    assert snapshot(folder) == before
    return caught.value


def put_loads(folder, first="1.ffs", second="2.ffs"):
    put(LOAD, {"n": 1, "load": 0.5}, path=folder / first)
    put(SPLIT, {"n": 2, "user": 1.0, "system": 0.25}, path=folder / second)


@pytest.mark.parametrize("mode", ["static", "dynamic"])
@pytest.mark.parametrize(
    ("file", "options"),
    [
        ("a.ffs", {"formatName": "record"}),
        ("a.ffs", {"formatName": "record", "schema": pa.schema({"n": pa.int64(), "day": pa.int32()})}),
        ("b.ffs", {"pathGlobFilter": "a*"}),
    ],
)
def test_records_of_another_name_stay(tmp_path, mode, file, options):
    (tmp_path / "day=1").mkdir()
    log(tmp_path / "day=1/a.ffs", 1)
    log(tmp_path / "day=1" / file, 2, "alarm")
    written = {"partitionOverwriteMode": mode, "partitionColumns": "day", "formatName": "record"}
    error = refuse(tmp_path, pbio.scan(tmp_path, **options), **written)
    assert error.file.endswith(file)


def test_another_name_in_a_partition_that_stays_does_not_matter(tmp_path, caplog):
    add(tmp_path, [1, 2], [1, 2])
    log(tmp_path / "day=2/alarms.ffs", 3, "alarm")
    pbio.write(pbio.scan(tmp_path, formatName="record", predicate="day = 1"), tmp_path, **DYNAMIC)
    assert (read(tmp_path, formatName=["record", "alarm"]), caplog.messages) == ([1, 2, 3], [])


@pytest.mark.parametrize(
    ("below", "options"),
    [("a*", {}), ("a.ffs", {}), ("", {"pathGlobFilter": "a*"}), ("", {"modifiedAfter": "2001-01-01T00:00:00"})],
)
def test_files_that_the_read_has_not_listed_stay(tmp_path, below, options):
    log(tmp_path / "a.ffs", 1)
    log(tmp_path / "b.ffs", 2)
    os.utime(tmp_path / "b.ffs", (1, 1))
    assert refuse(tmp_path, pbio.scan(tmp_path / below, **options)).file.endswith("b.ffs")


def test_rejected_records_and_those_of_another_id_stay(tmp_path):
    put(LOAD, {"n": 1, "load": 0.5}, path=tmp_path / "1.ffs")
    put({"node": {"text": "string"}}, {"text": "a"}, path=tmp_path / "2.ffs")
    for options in ({"readerFormat": LOAD, "onReject": "drop"}, {"formatId": LOAD.id.hex()}):
        assert refuse(tmp_path, pbio.scan(tmp_path, **options)).file.endswith("2.ffs")


@pytest.mark.parametrize(("version", "field"), [("latest", "$.load"), ("oldest", "$.user")])
def test_fields_that_the_version_lacks_stay(tmp_path, version, field):
    put_loads(tmp_path)
    assert refuse(tmp_path, pbio.scan(tmp_path, readerFormat=version)).field == field


@pytest.mark.parametrize(
    ("stored", "value", "wanted"), [("float64", 0.1, "float32"), ("int32[3]", [1, 2, 3], "int32[2]")]
)
def test_digits_and_elements_that_the_version_lacks_stay(tmp_path, stored, value, wanted):
    later = pbio.evolve({"r": {"n": "int64", "x": wanted}}, {"r": {"n": "int64", "x": stored}}, changes={})
    put(later, {"n": 1, "x": value}, path=tmp_path / "1.ffs")
    assert refuse(tmp_path, pbio.scan(tmp_path, readerFormat="oldest")).field == "$.x"


def test_fields_that_the_last_format_lacks_stay(tmp_path):
    put({"r": {"n": "int64", "x": "int64"}}, {"n": 1, "x": 1}, path=tmp_path / "1.ffs")
    put({"r": {"n": "int64"}}, {"n": 2}, path=tmp_path / "2.ffs")
    assert refuse(tmp_path, pbio.scan(tmp_path, mergeSchema=False)).field == "$.x"


@pytest.mark.parametrize(
    ("fields", "changes", "row"),
    [
        ({"share": "float64"}, {"load": "share"}, {"share": 0.75}),
        ({"load": "float64"}, {"load": "load / 100"}, {"load": 75.0}),
        ({"load": "float64", "tags": "string[]"}, {}, {"load": 0.75, "tags": ["a"]}),
    ],
)
def test_a_version_that_has_all_values_compacts_in_silence(tmp_path, caplog, fields, changes, row):
    later = pbio.evolve(LOAD, {"node": {"n": "int64", **fields}}, changes=changes)
    put(LOAD, {"n": 1, "load": 0.5}, path=tmp_path / "1.ffs")
    put(later, {"n": 2, **row}, path=tmp_path / "2.ffs")
    pbio.write(pbio.scan(tmp_path, readerFormat=later), tmp_path, mode="overwrite")
    loads = pbio.read_arrow(tmp_path, readerFormat=LOAD)["load"].to_pylist()
    assert (loads, caplog.messages) == ([0.5, 0.75], [])


def test_filtered_rows_and_dropped_columns_are_the_order_of_the_job(tmp_path, caplog):
    put_loads(evolved := tmp_path / "evolved", "day=1/1.ffs", "day=2/2.ffs")
    pbio.write(pbio.scan(evolved, readerFormat="latest", predicate="day = 2"), evolved, mode="overwrite")
    pbio.write(pa.table({"n": [1, 2, 3], "x": [1, 2, 3]}), plain := tmp_path / "plain")
    rows = pbio.scan(plain, columns=["n"], predicate="n > 1", filter="{ return input.n < 3; }")
    pbio.write(rows, plain, mode="overwrite")
    assert (read(evolved), list(pbio.read(plain)), caplog.messages) == ([2], [{"n": 2}], [])


TOLERANCES = [{"mode": "DROPMALFORMED"}, {"truncatedTail": "ignore"}]


@pytest.mark.parametrize("options", TOLERANCES)
def test_a_cut_record_stays(tmp_path, options):
    for number in (1, 2):
        log(file := tmp_path / "a.ffs", number)
    os.truncate(file, file.stat().st_size - 3)
    assert refuse(tmp_path, pbio.scan(tmp_path, **options)).file.endswith("a.ffs")


def test_a_bad_value_stays(tmp_path):
    put({"r": {"text": "string"}}, {"text": "good"}, {"text": "evil"}, path=(file := tmp_path / "a.ffs"))
    file.write_bytes(file.read_bytes().replace(b"evil\0", b"evil!").replace(b"!\0\0\0", b"!!!!"))
    assert len(list(pbio.read(tmp_path, mode="DROPMALFORMED"))) == 1
    refuse(tmp_path, pbio.scan(tmp_path, mode="DROPMALFORMED"))


def test_an_ignored_corrupt_file_stays(tmp_path):
    log(tmp_path / "a.ffs", 1)
    (tmp_path / "b.ffs").write_bytes((tmp_path / "a.ffs").read_bytes()[:4] + b"\xff" * 99)
    assert refuse(tmp_path, pbio.scan(tmp_path, ignoreCorruptFiles=True)).file.endswith("b.ffs")


@pytest.mark.parametrize("options", [*TOLERANCES, {"ignoreCorruptFiles": True}])
def test_a_tolerant_read_of_sound_files_compacts_in_silence(tmp_path, caplog, options):
    for number in (1, 2):
        add(tmp_path, [number], [1])
    pbio.write(pbio.scan(tmp_path, **options), tmp_path, mode="overwrite")
    assert (read(tmp_path), len(list(tmp_path.rglob("*.ffs"))), caplog.messages) == ([1, 2], 1, [])


def test_a_file_in_a_subfolder_is_not_doubled(tmp_path):
    for folder, number in (("", 1), ("", 2), ("site", 3)):
        land(tmp_path, folder, number)
    assert refuse(tmp_path, pbio.scan(tmp_path, recursiveFileLookup=True)).file.endswith("3.ffs")


def test_the_values_of_folders_that_are_no_column_stay(tmp_path):
    add(tmp_path, [1, 2], [1, 2])
    refuse(tmp_path, pbio.scan(tmp_path, recursiveFileLookup=True))


def test_a_conversion_in_place_keeps_records_of_another_name(tmp_path, monkeypatch, capsys):
    log(file := tmp_path / "a.ffs", 1)
    log(file, 2, "alarm")
    monkeypatch.setattr("sys.argv", ["pbio", "convert", str(file), "--name", "record", "-o", str(file)])
    with pytest.raises(SystemExit):
        main()
    assert "PBIO_OVERWRITES_ITSELF" in capsys.readouterr().err
    assert read(file, formatName="alarm") == [2]


def test_a_log_that_a_writer_has_open_stays(tmp_path):
    with pbio.open_writer(tmp_path / "live.ffs", {"record": {"n": "int64"}}) as writer:
        writer.write({"n": 1})
        writer.flush()
        for path in (tmp_path, tmp_path / "live.ffs"):
            with pytest.raises(pbio.PbioError, match="PBIO_FILE_CHANGED"):
                pbio.write(pbio.scan(path), path, mode="overwrite")
        writer.write({"n": 2})
    pbio.write(pbio.scan(tmp_path), tmp_path, mode="overwrite")
    assert read(tmp_path) == [1, 2]


def test_a_tolerant_read_in_another_encoding_compacts(tmp_path):
    pbio.write(pa.table({"text": ["caf#"]}), path := tmp_path / "a.ffs", checksums=False)
    path.write_bytes(path.read_bytes().replace(b"caf#", "café".encode("latin-1")))
    pbio.write(pbio.scan(tmp_path, encoding="latin-1", truncatedTail="ignore"), tmp_path, mode="overwrite")
    assert pbio.read_arrow(tmp_path)["text"].to_pylist() == ["café"]


def test_the_manuals_copy_of_each_format_keeps_the_names(tmp_path):
    (old := tmp_path / "old").mkdir()
    log(old / "a.ffs", 1, "temp")
    log(old / "b.ffs", 2, "gps")
    for form in pbio.read_formats(old):
        pbio.write(pbio.scan(old, formatId=form.id.hex()), tmp_path / "new", mode="append", formatName=form.name)
    assert [read(tmp_path / "new", formatName=name) for name in ("temp", "gps")] == [[1], [2]]

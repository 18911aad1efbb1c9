"""What an overwrite replaces if it reads its own target, or if folders spell their values in another way."""

import time

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.cli import main, to_records

DYNAMIC = {"mode": "overwrite", "partitionOverwriteMode": "dynamic"}


def add(path, numbers, days, **options):
    pbio.write(pa.table({"n": numbers, "day": days}), path, **{"mode": "append", "partitionColumns": "day", **options})


def land(path, folder, number):
    """A file of another program, which does not say the types of its folders."""
    (path / folder).mkdir(parents=True, exist_ok=True)
    log(path / folder / f"{number}.ffs", number)


def read(path, **options):
    return sorted(pbio.read_arrow(path, **options)["n"].to_pylist())


def folders(path):
    return sorted(str(file.parent.relative_to(path)) for file in path.rglob("*.ffs"))


def log(path, number, name="record"):
    with pbio.open_writer(path, {name: {"n": "int64"}}, append=True) as writer:
        writer.write({"n": number})


@pytest.mark.parametrize(("mode", "left"), [("static", [2, 3, 4, 5]), ("dynamic", [1, 2, 3, 4, 5])])
def test_files_that_arrive_after_the_read_stay(tmp_path, caplog, monkeypatch, mode, left):
    monkeypatch.setattr("pbio_spark.tables.write.staging.OUTLINED", 0)
    add(tmp_path, [1, 2], [1, 2])
    rows = pbio.scan(tmp_path, predicate="day >= 2")
    before = set(tmp_path.rglob("*.outline"))
    add(tmp_path, [3, 4, 5], [1, 2, 3])
    sidecars = set(tmp_path.rglob("*.outline")) - before
    pbio.write(rows, tmp_path, mode="overwrite", partitionOverwriteMode=mode)
    assert (read(tmp_path), caplog.messages) == (left, [])
    assert [sidecar.exists() for sidecar in sidecars] == [True] * 3


@pytest.mark.parametrize(("below", "options"), [("", {"pathGlobFilter": "a*"}), ("a*", {}), ("a1.ffs", {})])
def test_files_that_the_read_leaves_out_stay_if_they_are_new(tmp_path, below, options):
    (table := tmp_path / "table").mkdir()
    (link := tmp_path / "link").symlink_to(table)
    log(table / "a1.ffs", 1)
    log(tmp_path / "a2.ffs", 3)
    rows = pbio.scan(link / below, **options)
    time.sleep(0.02)  # the clock of files is coarse
    (tmp_path / "a2.ffs").rename(table / "a2.ffs")
    log(table / "b2.ffs", 4)
    pbio.write(rows, table, mode="overwrite")
    assert read(table) == [1, 3, 4]


def test_a_read_of_another_folder_replaces_everything(tmp_path):
    add(tmp_path / "ab", [1], [1])
    rows = pbio.scan(tmp_path / "ab")
    add(tmp_path / "a", [2], [1])
    pbio.write(rows, tmp_path / "a", mode="overwrite")
    assert read(tmp_path / "a") == [1]


@pytest.mark.parametrize("below", ["", "a.ffs"])
def test_a_file_that_has_grown_fails_the_overwrite(tmp_path, below):
    log(file := tmp_path / "a.ffs", 1)
    rows = pbio.scan(tmp_path / below)
    log(file, 2)
    with pytest.raises(pbio.PbioError, match="PBIO_FILE_CHANGED"):
        pbio.write(rows, tmp_path / below, mode="overwrite")
    assert (read(tmp_path), list(tmp_path.iterdir())) == ([1, 2], [file])


def test_a_conversion_in_place_keeps_a_file_that_has_grown(tmp_path, monkeypatch, capsys):
    log(file := tmp_path / "a.ffs", 1)
    find_entry = to_records.find_entry
    monkeypatch.setattr(to_records, "find_entry", lambda *place: log(file, 2) or find_entry(*place))
    monkeypatch.setattr("sys.argv", ["pbio", "convert", str(file), "-o", str(file)])
    with pytest.raises(SystemExit):
        main()
    assert "PBIO_FILE_CHANGED" in capsys.readouterr().err
    assert read(file) == [1, 2]


def test_a_changed_file_that_is_not_replaced_does_not_matter(tmp_path):
    add(tmp_path, [1, 2], [1, 2])
    rows = pbio.scan(tmp_path, predicate="day = 1")
    next(tmp_path.glob("day=1/*.ffs")).chmod(0o600)
    log(next(tmp_path.glob("day=2/*.ffs")), 3)
    pbio.write(rows, tmp_path, **DYNAMIC)
    assert read(tmp_path) == [1, 2, 3]


def test_the_later_of_two_compactions_fails(tmp_path):
    add(tmp_path, [1], [1])
    rows = pbio.scan(tmp_path, ignoreMissingFiles=True)
    pbio.write(pbio.scan(tmp_path), tmp_path, mode="overwrite")
    with pytest.raises(pbio.PbioError, match="PBIO_FILE_CHANGED"):
        pbio.write(rows, tmp_path, mode="overwrite")
    assert read(tmp_path) == [1]


@pytest.mark.parametrize("options", [{"partitionColumns": "n"}, {"columns": ["n"]}])
def test_new_files_must_fit_those_that_stay(tmp_path, options):
    add(tmp_path, [1], [1])
    rows = pbio.scan(tmp_path, columns=options.get("columns"))
    add(tmp_path, [2], [1])
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PARTITIONS"):
        pbio.write(rows, tmp_path, mode="overwrite", partitionColumns=options.get("partitionColumns"))
    assert read(tmp_path) == [1, 2]


@pytest.mark.parametrize("mode", ["static", "dynamic"])
def test_a_rewrite_keeps_the_spelling_of_folders(tmp_path, caplog, mode):
    for number, day in enumerate(("03", "11", "__HIVE_DEFAULT_PARTITION__"), 1):
        land(tmp_path, f"day={day}", number)
    before = folders(tmp_path)
    pbio.write(pbio.scan(tmp_path), tmp_path, mode="overwrite", partitionOverwriteMode=mode)
    assert (read(tmp_path), folders(tmp_path), caplog.messages) == ([1, 2, 3], before, [])


@pytest.mark.parametrize("options", [DYNAMIC, {"mode": "append"}])
def test_a_number_goes_to_a_folder_as_the_table_spells_it(tmp_path, options):
    land(tmp_path, "month=01/day=02", 1)
    rows = pa.table({"n": [2, 3], "month": [1, 2], "day": [3, 2]})
    pbio.write(rows, tmp_path, partitionColumns="month,day", **options)
    assert folders(tmp_path) == ["month=01/day=02", "month=01/day=3", "month=2/day=02"]
    assert pbio.read_arrow(tmp_path)["day"].to_pylist() == [2, 3, 2]


def test_a_number_does_not_replace_two_folders(tmp_path):
    land(tmp_path, "day=03", 1)
    land(tmp_path, "day=3", 2)
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PARTITIONS"):
        add(tmp_path, [4], [3], **DYNAMIC)
    add(tmp_path, [4], ["3"], **DYNAMIC)
    assert (read(tmp_path), folders(tmp_path)) == ([1, 4], ["day=03", "day=3"])


def test_text_is_replaced_only_by_the_same_text(tmp_path, caplog):
    add(tmp_path, [1], ["010"])
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PARTITIONS"):
        add(tmp_path, [2], [10], **DYNAMIC)
    add(tmp_path, [2], ["10"], **DYNAMIC)
    add(tmp_path, [3], ["10"], **DYNAMIC)
    assert (pbio.read_arrow(tmp_path).to_pydict(), caplog.messages) == ({"n": [1, 3], "day": ["010", "10"]}, [])

"""A subfolder with files that a read would take is a doubt, and a file that links give two paths is read once."""

import pytest

import pbio_spark as pbio
from tests.connectors.bp5.made import make
from tests.spark.follow.test_folders_go import Query
from tests.tables.frames.test_rewrite import add, land, log, read

LEFT_OUT = pytest.raises(pbio.PbioError, match="PBIO_LEFT_OUT")


@pytest.fixture
def logs(tmp_path):
    land(tmp_path, "", 1)
    land(tmp_path, "site/old", 2)
    return tmp_path


@pytest.mark.parametrize("name", ["2.ffs", "2.log.1"])
def test_records_in_a_subfolder_stop_a_read(logs, name):
    (logs / "site/old/2.ffs").rename(logs / "site/old" / name)
    with LEFT_OUT:
        read(logs)


def test_paths_and_globs_choose(logs, caplog):
    assert read(logs / "*.ffs") == read(logs, pathGlobFilter="1*") == [1]
    assert read(logs / "*") == [1]
    assert (read([logs, logs / "site/old"]), caplog.messages) == ([1, 2], [])


def test_hidden_and_empty_folders_and_other_files_are_no_doubt(tmp_path, caplog):
    for folder in ("", "_old", ".trash", "site/_old"):
        land(tmp_path, folder, 1)
    (tmp_path / "site/empty").mkdir()
    (tmp_path / "site/plot.png").write_bytes(b"\x89PNG and more")
    (tmp_path / "site/loop").symlink_to(tmp_path / "site")
    (tmp_path / "site/latest.ffs").symlink_to(tmp_path / "1.ffs")
    assert (read(tmp_path), caplog.messages) == ([1], [])


def test_a_write_beside_a_subfolder_is_no_doubt(tmp_path, caplog):
    add(tmp_path, [1], [1])
    land(tmp_path, "old", 9)
    add(tmp_path, [2], [1])
    assert (read(tmp_path, recursiveFileLookup=False), caplog.messages) == ([1, 2], [])


def test_a_subfolder_that_appears_stops_a_stream_until_the_option_is_given(tmp_path):
    land(tmp_path, "", 1)
    query = Query(tmp_path)
    assert query.batch() == [1]
    land(tmp_path, "site", 2)
    for _ in range(2):
        with LEFT_OUT:
            query.batch()
        query.restart()
    query.options["recursiveFileLookup"] = "true"
    query.restart()
    assert query.batch() == [2]


def test_a_lenient_stream_warns_once(logs, caplog):
    query = Query(logs, strict="false")
    assert query.batch() == [1]
    log(logs / "3.ffs", 3)
    assert (query.batch(), [record.code for record in caplog.records]) == ([3], ["PBIO_LEFT_OUT"])


def test_a_run_of_bp5_in_a_subfolder_stops_a_read(tmp_path):
    (tmp_path / "old").mkdir()
    make(tmp_path / "a.bp", [{"n": 1}])
    make(tmp_path / "old/b.bp", [{"n": 2}])
    with LEFT_OUT:
        pbio.read_bp5(tmp_path)
    assert [len(pbio.read_bp5(tmp_path, recursiveFileLookup=enters)) for enters in (False, True)] == [1, 2]


def test_a_file_that_links_give_several_paths_is_read_once(tmp_path):
    land(tmp_path, "logs", 1)
    (tmp_path / "logs/latest.ffs").symlink_to(tmp_path / "logs/1.ffs")
    (tmp_path / "link").symlink_to(tmp_path / "logs")
    assert read(tmp_path / "logs") == read([tmp_path / "link", tmp_path / "logs"]) == [1]


def test_a_file_is_not_in_two_partitions(tmp_path):
    add(tmp_path, [1], [1])
    (tmp_path / "day=2").symlink_to(tmp_path / "day=1")
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PARTITIONS"):
        read(tmp_path)


def test_many_folders_of_other_files_hide_no_records(tmp_path):
    for name in (*(f"notes{number}" for number in range(17)), "z"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "README.txt").write_text("notes")
    log(tmp_path / "a.ffs", 1)
    log(tmp_path / "z/b.dat", 2)
    with pytest.raises(pbio.PbioError, match="PBIO_LEFT_OUT"):
        read(tmp_path)

"""Which client opens HDFS, and what the ones do that no package has a real server or library for."""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import fsspec
import pyarrow as pa
import pyarrow.fs
import pytest
from fsspec.implementations.ftp import FTPFileSystem
from fsspec.implementations.memory import MemoryFileSystem

import pbio_spark as pbio
from pbio_spark.storage.files import move_file
from pbio_spark.storage.hdfs.libhdfs import LibHdfs
from pbio_spark.storage.locations import locate
from tests.storage.test_locations import located

URL = "hdfs://127.0.0.1:1"
ROWS = pa.table({"n": [1]})


@pytest.fixture
def libhdfs(tmp_path, monkeypatch):
    """A folder in its place; returns the arguments of its connections."""
    connections = []

    def connect(**arguments):
        connections.append(arguments)
        return pyarrow.fs.LocalFileSystem()

    monkeypatch.setattr(pyarrow.fs, "HadoopFileSystem", connect)
    LibHdfs.clear_instance_cache()
    yield connections
    LibHdfs.clear_instance_cache()


@pytest.fixture
def without_the_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "hdfs_native", None)


@pytest.mark.usefixtures("without_the_extra", "libhdfs")
def test_libhdfs_reads_and_writes_files_and_names_the_remedy_for_channels(tmp_path):
    for name in ("orders", "orders?draft"):
        pbio.write(pa.table({"name": [name]}), f"{URL}{tmp_path}/{name}", mode="overwrite")
    assert list(pbio.read(f"{URL}{tmp_path}/orders")) == [{"name": "orders"}]
    assert sorted(path.name for path in tmp_path.iterdir()) == ["orders", "orders?draft"]
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_CANNOT_CREATE.*hdfs-native"):
        pbio.ChannelSpace.create(f"{URL}{tmp_path}/space")
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_MISSING_EXTRA.*hdfs-native"):
        pbio.read_arrow("viewfs://co/data")


@pytest.mark.parametrize("given", [{"kerb_ticket": "/ticket"}, {"extra_conf": {"dfs.replication": "5"}}])
def test_its_own_arguments_choose_libhdfs_which_gets_the_settings_and_warns_of_its_account(
    libhdfs, tmp_path, caplog, given
):
    user = f"owner-of-{tmp_path.name}"
    url = located(f"{URL}{tmp_path}/t", {"dfs.replication": "2", "user.name": user})
    pbio.write(ROWS, url, storage=given)
    expected = {"replication": 0, "user": None, "extra_conf": {"dfs.replication": "2"}, **given}
    assert libhdfs[0].items() >= expected.items()
    assert caplog.text.count(f"but the job runs as {user}") == 1


@pytest.mark.usefixtures("without_the_extra")
def test_a_missing_libhdfs_names_the_extra(monkeypatch):
    def fail(**_):
        raise OSError("Unable to load libhdfs")

    monkeypatch.setattr(pyarrow.fs, "HadoopFileSystem", fail)
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_FILE_SYSTEM.*Unable to load.*pip install 'hdfs-native"):
        pbio.read_arrow(f"{URL}/data")


def test_a_class_that_the_user_has_registered_is_kept(monkeypatch):
    own = type("Own", (MemoryFileSystem,), {"__module__": __name__})
    monkeypatch.setitem(sys.modules["fsspec.registry"]._registry, "hdfs", own)
    assert isinstance(locate(located(f"{URL}/data", {"dfs.replication": "2"}))[0], own)


@pytest.mark.parametrize("name", ["orders?draft", "orders?", "orders#", "a#b?c"])
def test_the_url_of_any_other_server_keeps_its_question_marks_and_hashes(name, monkeypatch):
    monkeypatch.setattr(FTPFileSystem, "_connect", lambda self: None)
    monkeypatch.setattr(FTPFileSystem, "__del__", lambda self: None)
    fs, path = locate(f"ftp://127.0.0.1:1/{name}", skip_instance_cache=True)
    assert (type(fs), fs.port, path) == (fsspec.get_filesystem_class("ftp"), 1, f"/{name}")
    del fs


class _Refusing(BaseHTTPRequestHandler):
    """As HttpFS, which knows no options of a rename. Every file exists, and cannot be renamed or removed."""

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"boolean": false, "FileStatus": {"type": "FILE", "length": 1}}')

    do_PUT = do_DELETE = do_GET  # noqa: N815

    def log_message(self, *said):
        pass


def test_a_rename_that_is_answered_with_false_is_an_error():
    with HTTPServer(("127.0.0.1", 0), _Refusing) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            fs, path = locate(f"webhdfs://127.0.0.1:{server.server_port}/a")
            with pytest.raises(OSError, match="refused to rename"):
                move_file(fs, path, "/b")
            with pytest.raises(FileExistsError):
                fs.pipe_file(path, b"", mode="create")
        finally:
            server.shutdown()

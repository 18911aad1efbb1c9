"""HDFS without Spark, on a real cluster with permissions on: names, users, Hadoop's settings, and failures."""

import os
import random
import socket
import subprocess
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import pyarrow as pa
import pytest
import requests
from hdfs_native import Client

import pbio_spark as pbio
from pbio_spark.storage.atomic import create_file
from pbio_spark.storage.hadoop import process_user
from pbio_spark.storage.hdfs import process, web
from pbio_spark.storage.locations import locate
from tests.hadoop.fixtures import unused_url
from tests.hadoop.servers import SUPERUSER, configure

both_clients = pytest.mark.parametrize("protocol", ["hdfs", "webhdfs"])


def write(url, *numbers, **options):
    pbio.write(pa.table({"n": numbers}), url, **options)


def read(url, **options):
    return sorted(pbio.read_arrow(url, **options)["n"].to_pylist())


def path_of(url):
    return "/" + url.split("/", 3)[3]


def statuses(hdfs, url):
    """What the name node says of a folder and of everything below it."""
    client = Client(f"hdfs://{hdfs.rpc}")
    return [client.get_file_info(path_of(url)), *client.list_status(path_of(url), recursive=True)]


def administer(hdfs, url, op, **parameters):
    parameters |= {"op": op, "user.name": SUPERUSER}
    requests.put(f"http://{hdfs.web}/webhdfs/v1{path_of(url)}", params=parameters, timeout=60).raise_for_status()


def run_python(program, *arguments, **environment):
    """The output of a process of its own, since each one serves only one user."""
    program = f"import os, sys, pyarrow as pa, pbio_spark as pbio\nrows = pa.table({{'n': [1]}})\n{program}"
    command = [sys.executable, "-c", program, *arguments]
    ran = subprocess.run(command, env=os.environ | environment, capture_output=True, text=True, timeout=300)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


@pytest.fixture
def site(tmp_path, monkeypatch):
    """Writes Hadoop's settings into the files of this machine."""
    monkeypatch.setenv("HADOOP_CONF_DIR", str(tmp_path / "conf"))
    return lambda settings: configure(tmp_path / "conf", settings)


@pytest.mark.more
@both_clients
@pytest.mark.release_cases("webhdfs")
def test_question_marks_and_hashes_are_ordinary_characters(hdfs, protocol):
    root = unused_url(hdfs, protocol)
    for number, name in enumerate(("orders", "orders?draft", "orders#2", "orders1", "orders%31", "orders?")):
        write(f"{root}/{name}", -1)
        write(f"{root}/{name}", number, mode="overwrite")
    found = [read(f"{root}/{name}") for name in ("orders", r"orders\?draft", "orders#2", "orders%31", "x/../orders1")]
    assert found == [[0], [1], [2], [4], [3]]
    assert read(f"{root}/order??") == [3, 5]
    assert not [status.path for status in statuses(hdfs, root) if "_staging" in status.path or ".tmp" in status.path]


@pytest.mark.more
@both_clients
def test_one_of_racing_writers_creates_a_file(hdfs, protocol):
    root, start = unused_url(hdfs, protocol), Barrier(4)

    def create(number):
        fs, folder = locate(root)
        start.wait()
        return [create_file(fs, f"{folder}/{race}", [bytes([number])]) for race in range(5)]

    with ThreadPoolExecutor(4) as pool:
        races = list(zip(*pool.map(create, range(4)), strict=True))
    fs, folder = locate(root)
    assert [sum(race) for race in races] == [1] * 5
    assert [fs.cat_file(f"{folder}/{race}")[0] for race in range(5)] == [race.index(True) for race in races]
    assert len(fs.ls(folder)) == 5


@pytest.mark.more
@both_clients
def test_an_index_replaces_the_earlier_one(hdfs, protocol, pbio):
    import pbio_spark

    root = unused_url(hdfs, protocol)
    with pbio_spark.open_writer(f"{root}/a.ffs", {"r": {"n": "int64"}}, checksums=False) as writer:
        writer.write(pa.table({"n": range(20_000)}))
    fs, folder = locate(root)
    assert pbio("index", root).code == 0
    plain = fs.cat_file(f"{folder}/.a.ffs.outline")
    assert pbio("index", "--checksums", root).code == 0
    assert fs.cat_file(f"{folder}/.a.ffs.outline") != plain
    assert not [status.path for status in statuses(hdfs, root) if status.path.endswith(".tmp")]


@pytest.mark.release
@both_clients
@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, (0o755, 0o644, 1, 128 << 20)),
        ({"fs.permissions.umask-mode": "077", "dfs.replication": 2, "dfs.blocksize": "64k"}, (0o700, 0o600, 2, 65536)),
        ({"fs.permissions.umask-mode": "u=rwx,g=rx,o="}, (0o750, 0o640, 1, 128 << 20)),
    ],
)
def test_files_follow_the_settings_or_else_the_cluster(hdfs, protocol, site, settings, expected):
    site(settings)
    root = unused_url(hdfs, protocol)
    pbio.write(pa.table({"n": range(30_000), "k": [1] * 30_000}), f"{root}/a/b", partitionColumns="k")
    pbio.open_writer(f"{root}/c/d.ffs", {"r": {"n": "int64"}}).close()
    pbio.ChannelSpace.create(f"{root}/space").create_channel("c", {"r": {"n": "int64"}}).submit({"n": 1})
    found = statuses(hdfs, root)
    assert {status.permission for status in found if status.isdir} == {expected[0]}
    assert {(file.permission, file.replication, file.blocksize) for file in found if not file.isdir} == {expected[1:]}
    assert read(f"{root}/a/b") == list(range(30_000))


@pytest.mark.more
@pytest.mark.parametrize("setting", [{"fs.permissions.umask-mode": "999"}, {"dfs.blocksize": "large"}])
def test_a_setting_that_hadoop_would_refuse_is_named(hdfs, site, setting):
    site(setting)
    with pytest.raises(pbio.PbioError, match=rf"PBIO_BAD_OPTION.*{next(iter(setting))}"):
        write(unused_url(hdfs), 1)


@pytest.mark.more
def test_a_file_is_read_in_any_order_across_its_blocks(hdfs, site):
    site({"dfs.blocksize": "1m"})
    chance = random.Random(1)
    fs, path = locate(unused_url(hdfs))
    fs.pipe_file(path, data := chance.randbytes(6_000_000))
    with fs.open(path, spans=[range(100, 2_000_000)]) as file:
        for _ in range(200):
            step = chance.choice([0, 0, -10, 300, 200_000, -100_000, chance.randrange(-len(data), len(data))])
            start, length = (file.tell() + step) % len(data), chance.choice([1, 5000, 700_000])
            file.seek(start)
            assert file.read(length) == data[start : start + length]


@pytest.mark.more
def test_a_name_service_leads_past_a_dead_name_node(hdfs, site):
    nodes = {"dfs.namenode.rpc-address.lake.a": "127.0.0.1:1", "dfs.namenode.rpc-address.lake.b": hdfs.rpc}
    site({"fs.defaultFS": "hdfs://lake", "dfs.nameservices": "lake", "dfs.ha.namenodes.lake": "a,b", **nodes})
    path = path_of(url := unused_url(hdfs))
    write(f"hdfs://lake{path}", 1)
    assert read(url) == read(f"hdfs://{path}") == [1]
    assert (
        pbio.read_arrow(f"hdfs://lake{path}", metadataColumn="at")["at"][0]["file_path"]
        .as_py()
        .startswith(f"hdfs://lake{path}/part")
    )


@pytest.mark.more
def test_viewfs_follows_an_included_mount_table(hdfs, site, tmp_path):
    first, second = unused_url(hdfs), unused_url(hdfs)
    links = {"./lake/a": first, "./lake/b": "${second}", "./far": "s3a://bucket/far"}
    table = {f"fs.viewfs.mounttable.co.link{point}": url for point, url in links.items()}
    configure(tmp_path / "conf", {**table, "second": second}, ["mounts"])
    include = '<xi:include xmlns:xi="http://www.w3.org/2001/XInclude" href="mounts-site.xml"/>'
    (tmp_path / "conf/core-site.xml").write_text(f"<configuration>{include}</configuration>")
    write("viewfs://co/lake/a/t", 1), write("viewfs://co/lake/b/t", 2)
    assert (read(f"{first}/t"), read(f"{second}/t"), read("viewfs://co/lake/*/t")) == ([1], [2], [1, 2])
    for url, said in {"co/far/t": "not on HDFS", "other/t": "no mount table", "co/none": "PATH_NOT_FOUND"}.items():
        with pytest.raises(pbio.PbioError, match=said):
            read(f"viewfs://{url}")
    with pytest.raises(pbio.PbioError, match="mount table"):
        write("viewfs://co/none/t", 1)


@pytest.mark.more
@both_clients
@pytest.mark.parametrize(
    ("options", "environment", "owner"),
    [
        ({}, {"SPARK_USER": "ann"}, "ann"),
        ({}, {"SPARK_USER": "ann", "HADOOP_USER_NAME": "bob"}, "bob"),
        ({"storage.user": "eve"}, {"HADOOP_USER_NAME": "bob"}, "eve"),
    ],
)
@pytest.mark.release_cases("*-webhdfs")
def test_the_user_is_the_given_one_or_else_that_of_the_job(hdfs, protocol, options, environment, owner):
    run_python(f"pbio.write(rows, sys.argv[1], **{options})", url := unused_url(hdfs, protocol), **environment)
    assert {status.owner for status in statuses(hdfs, url)} == {owner}


@pytest.mark.more
@pytest.mark.parametrize("environment", [{}, {"HADOOP_USER_NAME": "bob"}])
def test_the_user_of_a_url_reaches_neither_children_nor_other_clients(hdfs, environment):
    program = """
import hdfs_native
url, server, other = sys.argv[1:]
pbio.write(rows, url)
os.system("echo ${HADOOP_USER_NAME-nobody}")
with pbio.open_writer(f"{url}/open.ffs", {"record": {"n": "int64"}}) as writer:
    writer.write({"n": 2})
    writer.flush()
    os.system("echo ${HADOOP_USER_NAME-nobody}")
    hdfs_native.Client(server).mkdirs(other, 0o755, True)
if not os.fork():
    pbio.write(rows, url, mode="append")
    sys.exit()
assert os.wait()[1] == 0
"""
    url, other = unused_url(hdfs), unused_url(hdfs)
    output = run_python(program, url.replace("://", "://ann@"), f"hdfs://{hdfs.rpc}", path_of(other), **environment)
    assert output.split() == [environment.get("HADOOP_USER_NAME", "nobody")] * 2
    assert {status.owner for status in statuses(hdfs, url)} == {"ann"}
    assert statuses(hdfs, other)[0].owner == environment.get("HADOOP_USER_NAME", process_user())
    assert read(url) == [1, 1, 2]


@pytest.mark.more
def test_a_process_refuses_a_second_user(hdfs):
    write(url := unused_url(hdfs), 1)
    with pytest.raises(pbio.PbioError, match=rf"PBIO_BAD_OPTION.*as '{process_user()}'.*also act as 'ann'"):
        write(url, 2, mode="append", storage={"user": "ann"})
    assert read(url) == [1]


@pytest.mark.release
def test_webhdfs_continues_the_folders_of_its_anonymous_user(hdfs, site):
    write(url := unused_url(hdfs, "webhdfs"), 1, storage={"user": "dr.who"})
    administer(hdfs, url, "SETPERMISSION", permission=700)
    write(url, 2, mode="append")
    assert read(url) == [1, 2]
    with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):
        read(url, storage={"user": "ann"})


@pytest.mark.more
@both_clients
def test_a_missing_right_names_the_user_and_changes_nothing(hdfs, protocol):
    write(url := unused_url(hdfs, protocol), 1)
    administer(hdfs, url, "SETOWNER", owner="ann")
    for mode in ("append", "overwrite"):
        with pytest.raises(pbio.PbioError, match=rf"PBIO_NO_PERMISSION.*user={process_user()}") as raised:
            write(url, 2, mode=mode)
    assert "setfacl" in raised.value.hint
    assert "\tat " not in str(raised.value)
    assert read(url) == [1]
    administer(hdfs, url, "SETPERMISSION", permission=700)
    with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):
        read(url)


@pytest.mark.more
@both_clients
def test_an_overwrite_does_not_pass_over_a_partition_that_it_cannot_list(hdfs, protocol):
    pbio.write(pa.table({"n": [1], "k": [1]}), url := unused_url(hdfs, protocol), partitionColumns="k")
    administer(hdfs, f"{url}/k=1", "SETPERMISSION", permission=700)
    administer(hdfs, f"{url}/k=1", "SETOWNER", owner="ann")
    with pytest.raises(pbio.PbioError, match="PBIO_NO_PERMISSION"):
        pbio.write(pa.table({"n": [2], "k": [2]}), url, mode="overwrite", partitionColumns="k")


@pytest.mark.more
@both_clients
@pytest.mark.parametrize("quota", [{"storagespacequota": 1000}, {"namespacequota": 1}])
def test_a_full_quota_is_no_room_and_changes_nothing(hdfs, protocol, quota):
    write(url := unused_url(hdfs, protocol), 1)
    administer(hdfs, url, "SETQUOTA", **quota)
    with pytest.raises(pbio.PbioError, match=r"PBIO_NO_ROOM.*quota") as raised:
        write(url, 2, mode="overwrite")
    assert "-count -q" in raised.value.hint
    assert read(url) == [1]


@pytest.mark.more
def test_a_block_that_is_reported_late_fails_a_write_that_can_be_repeated(hdfs, monkeypatch):
    def refuse(*_):
        raise RuntimeError('RPCError("org.apache.hadoop.hdfs.server.namenode.NotReplicatedYetException", "Not yet")')

    def call_or_refuse(connection, function, *arguments):
        return call(connection, refuse if function.__name__ == "write" else function, *arguments)

    call = process.NameNodeConnection.call
    write(url := unused_url(hdfs), 1)
    with monkeypatch.context() as patch:
        patch.setattr(process.NameNodeConnection, "call", call_or_refuse)
        with pytest.raises(pbio.PbioError, match=r"PBIO_FILE_SYSTEM.*NotReplicatedYet") as raised:
            write(url, 2, mode="append")
    assert "busy data node" in raised.value.hint
    write(url, 2, mode="append")
    assert sorted(read(url)) == [1, 2]


@pytest.mark.more
@both_clients
def test_impossible_paths_are_clear_errors(hdfs, protocol):
    pbio.open_writer(file := f"{unused_url(hdfs, protocol)}/a.ffs", {"r": {"n": "int64"}}).close()
    with pytest.raises(pbio.PbioError, match="PBIO_PATH_NOT_FOUND"):
        read(f"{file}/b")
    with pytest.raises(pbio.PbioError, match="PBIO_PATH_NOT_FOUND"):
        write(f"{file}/b", 1)
    with pytest.raises(pbio.PbioError, match="colon"):
        write(f"{file}:b", 1)
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PATH"):
        write(file.partition("/tmp")[0] + "/tmp/..", 1)


@pytest.mark.parametrize("client", ["native", "web"])
@pytest.mark.parametrize("is_listening", [False, True])
def test_a_dead_name_node_is_named(client, is_listening, monkeypatch):
    """It refuses connections, or takes them and never answers."""
    for name, value in {"PATIENCE": 0.1, "SILENCE": 0.5 if is_listening else 60, "_PAUSE_MS": 1}.items():
        monkeypatch.setattr(process, name, value)
    monkeypatch.setattr(web, "TIMEOUTS", 0.5)
    with socket.socket() as node:
        node.bind(("127.0.0.1", 0))
        if is_listening:
            node.listen()
        address = f"127.0.0.1:{node.getsockname()[1]}"
        with pytest.raises(pbio.PbioError, match=rf"PBIO_FILE_SYSTEM.*{address} does not answer") as raised:
            read(f"{'hdfs' if client == 'native' else 'webhdfs'}://{address}/data")
    assert "name node" in raised.value.hint


@pytest.mark.release
def test_a_forked_child_reads_beside_its_parent(hdfs):
    write(url := unused_url(hdfs), *range(1000))
    program = """
first = pbio.read_arrow(sys.argv[1])
child = os.fork()
assert all(pbio.read_arrow(sys.argv[1]) == first for _ in range(5))
assert not child or os.waitpid(child, 0)[1] == 0
print("done")"""
    assert run_python(program, url).split() == ["done", "done"]


@pytest.mark.release
@both_clients
def test_the_commands_work_there(hdfs, protocol, pbio, monkeypatch):
    for check in ("check_java", "check_spark", "check_workers", "check_adapter"):
        monkeypatch.setattr(f"pbio_spark.cli.doctor.{check}", str)
    write(url := unused_url(hdfs, protocol), 41, 42)
    assert "files and channels can be read and written" in pbio("doctor", url).out
    assert "42" in pbio("cat", url).out
    write(f"{url}#1", 43)
    assert pbio("diff", f"{url}#1", f"{url}#record").code == 0


@pytest.mark.more
def test_a_flushed_log_outlives_its_writer(hdfs):
    url = f"{unused_url(hdfs)}/{uuid.uuid4().hex}.ffs"
    program = "log = pbio.open_writer(sys.argv[1], rows.schema); log.write(rows); log.flush(); os._exit(0)"
    run_python(program, url)
    client = Client(f"hdfs://{hdfs.rpc}")
    with pytest.raises(pbio.PbioError, match=r"PBIO_FILE_CHANGED.*still has the file open"):
        read(url)
    assert any(client.recover_lease(path_of(url)) or time.sleep(5) for _ in range(20))
    assert read(url) == [1]

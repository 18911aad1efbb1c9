"""The tests of `make test-cluster`: jobs on YARN, and Kerberos. With this file's name, no other run collects them."""

import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from tests.conftest import ROOT
from tests.hadoop import kerberos, servers
from tests.hadoop.yarn import SPARK, yarn
from tests.packaging.conftest import wheel  # noqa: F401 - a fixture
from tests.pages.manual import DOCS, README, blocks, code, printed_lines

pytestmark = pytest.mark.timeout(1800)

PACK, SUBMIT = (text for language, text in blocks(DOCS / "operating.md", "Installing") if language == "sh")

IN_PYTHON = """
import sys, pyarrow, pbio_spark as pbio
pbio.write(pyarrow.table({"n": [0, 1, 2]}), sys.argv[1])
print(sorted(pbio.read_arrow(sys.argv[1])["n"].to_pylist()))
"""
IN_SPARK = """
import sys, pbio_spark as pbio
spark = pbio.spark_session()
spark.range(3).write.format("pbio").save(sys.argv[1])
print(sorted(row.id for row in spark.read.format("pbio").load(sys.argv[1]).collect()))
"""


@pytest.fixture(scope="module")
def realm(tmp_path_factory):
    with kerberos.realm(tmp_path_factory.mktemp("realm"), "ann") as started:
        yield started


@pytest.fixture(scope="module")
def trusting(tmp_path_factory):
    with servers.hdfs(tmp_path_factory.mktemp("trusting")) as started:
        yield started


@pytest.fixture(scope="module")
def secured(tmp_path_factory, realm):
    with servers.hdfs(tmp_path_factory.mktemp("secured"), realm) as started:
        yield started


@pytest.fixture(scope="module")
def shipped(tmp_path_factory, wheel):  # noqa: F811
    """The folder in which the manual's commands have packed an environment, with the pinned dependencies."""
    folder, pinned = tmp_path_factory.mktemp("shipped"), {"PIP_CONSTRAINT": str(ROOT / "conf/requirements.txt")}
    subprocess.run(["sh", "-ec", PACK.replace("WHEEL", str(wheel))], cwd=folder, env=of_a_user(pinned), check=True)
    return folder


def of_a_user(variables):
    """An environment with `spark-submit`, and without the tests' settings for Python, Spark and Hadoop."""
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("PYTHON", "PYSPARK", "SPARK", "HADOOP"))}
    return kept | {"PATH": os.pathsep.join((str(SPARK / "bin"), kept["PATH"]))} | variables


def list_owners(hdfs, folder):
    """The owner of everything below a folder, by its path there."""
    lines = map(str.split, hdfs.shell("-ls", "-R", folder).splitlines())
    return {line[-1].removeprefix(f"{folder}/"): line[2] for line in lines}


def find_pythons(*folders):
    """For each Python process that works below the folders, whether it has a JVM, within it or as a child."""
    pythons, parents_of_jvms = {}, set()
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if any(map((process / "cwd").readlink().is_relative_to, folders)):
                program = (process / "exe").readlink().name
                if program.startswith("python"):
                    pythons[process.name] = "libjvm" in (process / "maps").read_text()
                elif program == "java":
                    parents_of_jvms.add((process / "stat").read_text().rpartition(")")[2].split()[1])
    return {(process, has_jvm or process in parents_of_jvms) for process, has_jvm in pythons.items()}


def run_job(hdfs, user, mode, variables, shipped, folder):
    """Submits the README's examples and yarn_job.py, and checks what they print and leave."""
    hdfs.shell("-mkdir", home := f"/user/{user}")
    hdfs.shell("-chown", user, home)
    sections = ("Read every version as one table", "Stream to an older subscriber")
    examples = code(README, "python", *sections)
    for call in ('open_writer("', 'ChannelSpace.create("'):
        examples = examples.replace(call, f"{call}hdfs://{hdfs.rpc}{home}/")
    (shipped / "job.py").write_text(examples + (servers.HERE / "yarn_job.py").read_text("utf-8"), "utf-8")
    command, pythons = ["sh", "-ec", SUBMIT.replace("--deploy-mode cluster", f"--deploy-mode {mode}")], set()
    with yarn(folder, hdfs) as site, (folder / "stdout").open("w") as out, (folder / "stderr").open("w") as err:
        job = subprocess.Popen(command, cwd=shipped, env=of_a_user(site | variables), stdout=out, stderr=err)
        while job.poll() is None:
            pythons |= find_pythons(shipped, folder)
            with suppress(subprocess.TimeoutExpired):
                job.wait(0.5)
    driver = folder if mode == "client" else min(folder.glob("logs/*/container_*"), default=folder)
    printed, logged = ((driver / name).read_text("utf-8") for name in ("stdout", "stderr"))
    assert job.returncode == 0, printed[-5000:] + logged[-5000:]
    tables_and_events = [line for line in printed_lines(printed) if line.startswith(("+", "|", "{'id'"))]
    assert tables_and_events == printed_lines(code(README, "text", *sections))
    assert "ExecutorLostFailure" in logged
    assert {has_jvm for _, has_jvm in pythons} == {False}
    owners = list_owners(hdfs, home)
    assert {"sensor-3.ffs", "state/schema", "table", "pbio/day=1", "parquet/day=1", "space"} <= set(owners)
    assert {path: owner for path, owner in owners.items() if owner != user} == {}


@pytest.mark.parametrize(("mode", "user"), [("client", "ann"), ("cluster", "bob")])
def test_a_job_on_yarn_acts_as_its_user(trusting, shipped, tmp_path, mode, user):
    run_job(trusting, user, mode, {"HADOOP_USER_NAME": user}, shipped, tmp_path)


def test_a_job_on_yarn_with_kerberos_needs_no_ticket_in_its_containers(realm, secured, shipped, tmp_path):
    run_job(secured, "ann", "cluster", realm.log_in("ann"), shipped, tmp_path)


def run_locally(script, hdfs, folder, variables):
    """Runs a script that writes and reads a folder in /tmp, named like the local one in which it runs."""
    site = {"HADOOP_CONF_DIR": str(hdfs.conf), "SPARK_CONF_DIR": str(ROOT / "conf"), "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-c", script, f"hdfs://{hdfs.rpc}/tmp/{folder.name}"]
    return subprocess.run(command, cwd=folder, env=os.environ | site | variables, capture_output=True, text=True)


@pytest.mark.parametrize("script", [IN_PYTHON, IN_SPARK], ids=["python", "spark"])
def test_a_ticket_names_the_user(realm, secured, tmp_path, script):
    ran = run_locally(script, secured, tmp_path, realm.log_in("ann"))
    assert ran.stdout == "[0, 1, 2]\n", ran.stderr[-5000:]
    assert set(list_owners(secured, f"/tmp/{tmp_path.name}").values()) == {"ann"}


def test_a_delegation_token_stands_in_for_a_ticket(realm, secured, tmp_path):
    secured.fetch_token(tmp_path / "token", realm.log_in("ann"))
    variables = realm.without_ticket() | {"HADOOP_TOKEN_FILE_LOCATION": str(tmp_path / "token")}
    ran = run_locally(IN_PYTHON, secured, tmp_path, variables)
    assert ran.stdout == "[0, 1, 2]\n", ran.stderr[-5000:]
    assert set(list_owners(secured, f"/tmp/{tmp_path.name}").values()) == {"ann"}


def test_a_process_without_a_ticket_is_refused(realm, secured, tmp_path):
    assert "PBIO_NO_PERMISSION" in run_locally(IN_PYTHON, secured, tmp_path, realm.without_ticket()).stderr

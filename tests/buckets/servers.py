"""MinIO, fake-gcs-server and Hadoop's mini cluster: fetched once, and run on loopback until their parent ends."""

import fcntl
import os
import shutil
import subprocess
import time
from contextlib import contextmanager, suppress

import requests

from tests.conftest import ROOT
from tests.kafka.broker import FEW_THREADS, free_ports
from tests.kafka.maven import NoMavenError, jars, java
from tests.selection import missing
from tests.tiers import need

MINIO, FAKE_GCS, HADOOP = "2025.01.20.14.49.07", "v1.56.1", "3.5.0"
MINIO_LOGIN = {"key": "dummy", "secret": "the-dummy-secret-of-minio"}
_WITH_PARENT = 'exec 3<&0; (read _ <&3; kill -9 $$) & exec "$@"'

_CLUSTER = """
public class Cluster {
    public static void main(String[] arguments) throws Exception {
        var settings = new org.apache.hadoop.hdfs.HdfsConfiguration();
        settings.setBoolean("dfs.permissions.enabled", false);
        new org.apache.hadoop.hdfs.MiniDFSCluster.Builder(settings, new java.io.File("data").getAbsoluteFile())
            .nameNodeHttpPort(Integer.parseInt(arguments[0])).build()
            .getFileSystem().mkdirs(new org.apache.hadoop.fs.Path("/ready"));
        Thread.sleep(Long.MAX_VALUE);
    }
}"""


def _fetch(program, tool, *arguments, **environment):
    need(program.name)
    (ROOT / "build").mkdir(exist_ok=True)
    with open(ROOT / "build" / f"{program.name}.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            if shutil.which(tool) is None:
                missing(f"there is no {tool}, which fetches {program.name}")
            ran = subprocess.run([tool, *arguments], env=os.environ | environment, capture_output=True, text=True)
            if ran.returncode:
                missing(f"{tool} cannot fetch {program.name}: {ran.stderr[-300:]}")
    return program


@contextmanager
def _running(command, folder, ready, **environment):
    """Yields when the URL `ready` answers."""
    command, log = ["sh", "-c", _WITH_PARENT, "sh", *map(str, command)], folder / "server.log"
    streams = {"stdin": subprocess.PIPE, "stderr": subprocess.STDOUT, "env": os.environ | environment}
    with log.open("wb") as output, subprocess.Popen(command, cwd=folder, stdout=output, **streams) as server:
        while True:
            assert server.poll() is None, log.read_text("utf-8")[-2000:]
            with suppress(requests.RequestException):
                if requests.get(ready, timeout=60).ok:
                    break
            time.sleep(0.05)
        yield


@contextmanager
def minio(folder):
    home, (port,) = ROOT / "build" / f"minio-{MINIO}", free_ports(1)
    create = ("create", "-qy", "-p", home, "--override-channels", "-c", "conda-forge", f"minio-server={MINIO}")
    tool = next(filter(shutil.which, ("micromamba", "mamba", "conda")), "micromamba")
    (folder / "data/bucket").mkdir(parents=True)
    command = [_fetch(home / "bin/minio", tool, *create), "server", "data", "--address", f"127.0.0.1:{port}"]
    settings = dict.fromkeys(("MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"), "off") | {"HOME": str(folder)}
    settings |= {"MINIO_ROOT_USER": MINIO_LOGIN["key"], "MINIO_ROOT_PASSWORD": MINIO_LOGIN["secret"]}
    with _running([*command, "--quiet"], folder, f"http://127.0.0.1:{port}/minio/health/cluster", **settings):
        yield f"http://127.0.0.1:{port}"


@contextmanager
def fake_gcs(folder):
    home, (port,) = ROOT / "build" / f"fake-gcs-{FAKE_GCS}", free_ports(1)
    module, url = f"github.com/fsouza/fake-gcs-server@{FAKE_GCS}", f"http://127.0.0.1:{port}"
    (folder / "data/bucket").mkdir(parents=True)
    command = [_fetch(home / "fake-gcs-server", "go", "install", module, GOBIN=str(home)), "-backend", "memory"]
    command += ["-scheme", "http", "-host", "127.0.0.1", "-port", port, "-external-url", url, "-data", "data"]
    with _running(command, folder, f"{url}/storage/v1/b/bucket"):
        yield url


@contextmanager
def hdfs(folder):
    """The address of its WebHDFS. The other client, libhdfs, is in no package."""
    (port,) = free_ports(1)
    (folder / "Cluster.java").write_text(_CLUSTER, "utf-8")
    needs = (f"org.apache.hadoop:hadoop-client-minicluster:{HADOOP}", "org.junit.jupiter:junit-jupiter-api:5.10.2")
    try:
        classes = os.pathsep.join(jars((*needs, "org.mockito:mockito-core:4.11.0"), transitive=True))
    except NoMavenError as error:
        missing(str(error))
    command = [java(), *FEW_THREADS, "-cp", classes, "Cluster.java", port]
    with _running(command, folder, f"http://127.0.0.1:{port}/webhdfs/v1/ready?op=GETFILESTATUS"):
        yield f"127.0.0.1:{port}"

"""MinIO and fake-gcs-server: fetched once, and run on loopback until their parent ends."""

import fcntl
import os
import shutil
import subprocess
import time
from contextlib import contextmanager

import requests

from tests.conftest import ROOT
from tests.connectors.kafka.broker import free_ports
from tests.selection import missing, need

MINIO, FAKE_GCS = "2025.01.20.14.49.07", "v1.56.1"
MINIO_LOGIN = {"key": "dummy", "secret": "the-dummy-secret-of-minio"}
_WITH_PARENT = 'exec 3<&0; (read _ <&3; kill -9 $$) & exec "$@"'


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


def _answers(url):
    try:
        return requests.get(url, timeout=60).ok
    except requests.RequestException:
        return False


@contextmanager
def running(command, folder, is_ready, **environment):
    """Yields when the server is ready, and kills it afterwards, or when this process ends."""
    command, log = ["sh", "-c", _WITH_PARENT, "sh", *map(str, command)], folder / "server.log"
    streams = {"stdin": subprocess.PIPE, "stderr": subprocess.STDOUT, "env": os.environ | environment}
    with log.open("wb") as output, subprocess.Popen(command, cwd=folder, stdout=output, **streams) as server:
        while not is_ready():
            assert server.poll() is None, log.read_text("utf-8")[-2000:]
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
    url = f"http://127.0.0.1:{port}"
    with running([*command, "--quiet"], folder, lambda: _answers(f"{url}/minio/health/cluster"), **settings):
        yield url


@contextmanager
def fake_gcs(folder):
    home, (port,) = ROOT / "build" / f"fake-gcs-{FAKE_GCS}", free_ports(1)
    module, url = f"github.com/fsouza/fake-gcs-server@{FAKE_GCS}", f"http://127.0.0.1:{port}"
    (folder / "data/bucket").mkdir(parents=True)
    command = [_fetch(home / "fake-gcs-server", "go", "install", module, GOBIN=str(home)), "-backend", "memory"]
    command += ["-scheme", "http", "-host", "127.0.0.1", "-port", port, "-external-url", url, "-data", "data"]
    with running(command, folder, lambda: _answers(f"{url}/storage/v1/b/bucket")):
        yield url

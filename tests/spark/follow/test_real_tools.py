"""A strict job looks at its folder while the real rsync, curl and logrotate are at work, and gets each record once."""

import os
import shutil
import signal
import subprocess
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from tests.selection import missing
from tests.spark.follow.months_job import Ingest
from tests.spark.follow.months_logs import encoding_of

pytestmark = pytest.mark.more


def find_tool(name):
    path = shutil.which(name) or shutil.which(name, path="/usr/sbin")
    return path or missing(f"{name} is not installed; `make test-more` installs it where it can")


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def to_log(numbers):
    return encoding_of("ffs").encode(numbers)


@pytest.fixture
def job(tmp_path):
    (tmp_path / "in").mkdir(0o700)
    return Ingest(tmp_path, tmp_path / "in", strict="all")


def test_a_killed_rsync_leaves_a_shorter_file_that_waits(tmp_path, job):
    original, mirrored = tmp_path / "a.ffs", job.folder / "a.ffs"
    command = [find_tool("rsync"), "--times", "--partial", "--whole-file", original, mirrored]
    original.write_bytes(to_log(range(100_000)))
    subprocess.run(command, check=True)
    job.run()
    size = mirrored.stat().st_size

    original.write_bytes(to_log(range(110_000)))
    with subprocess.Popen([*command, "--bwlimit=200"], start_new_session=True) as rsync:
        try:
            wait_until(lambda: any(path.stat().st_size for path in job.folder.glob(".a.ffs.*")))
        finally:
            os.killpg(rsync.pid, signal.SIGTERM)  # its own group, which has the receiver too
    wait_until(lambda: not any(job.folder.glob(".a.ffs.*")))
    assert 0 < mirrored.stat().st_size < size
    job.run()

    subprocess.run(command, check=True)
    job.run()
    assert job.table == Counter(range(110_000))


def test_curl_writes_a_grown_log_again_in_place(job):
    log, grown, may_finish = job.folder / "a.ffs", to_log(range(12_000)), threading.Event()
    quarter = len(grown) // 4

    class Device(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Length", str(len(grown)))
            self.end_headers()
            self.wfile.write(grown[:quarter])
            may_finish.wait(60)
            self.wfile.write(grown[quarter:])

    log.write_bytes(to_log(range(10_000)))
    job.run()
    command = [find_tool("curl"), "--disable", "--silent", "--noproxy", "*", "--no-buffer", "-o", log]
    with HTTPServer(("127.0.0.1", 0), Device) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        with subprocess.Popen([*command, f"http://127.0.0.1:{server.server_port}/a.ffs"]) as curl:
            try:
                wait_until(lambda: log.stat().st_size == quarter)
                job.run()
            finally:
                may_finish.set()
    assert curl.returncode == 0
    job.run()
    assert job.table == Counter(range(12_000))


@pytest.mark.parametrize("directives", ["compress", "compress\ndelaycompress"])
def test_logs_that_logrotate_rotates_on_a_device_are_mirrored_file_by_file(tmp_path, job, directives):
    (device := tmp_path / "device").mkdir(0o700)
    (config := tmp_path / "conf").write_text(f"{device}/a.ffs {{\nrotate 9\n{directives}\n}}\n")
    config.chmod(0o600)
    rotate = [find_tool("logrotate"), "--force", "--state", tmp_path / "state", config]
    for day in range(4):
        (device / "a.ffs").write_bytes(to_log(range(100 * day, 100 * day + 50)))
        for path in sorted(device.iterdir(), reverse=day % 2 == 1):
            subprocess.run([find_tool("rsync"), "--times", "--checksum", path, job.folder], check=True)
            job.run()
        (device / "a.ffs").write_bytes(to_log(range(100 * day, 100 * day + 100)))
        subprocess.run(rotate, check=True)
    subprocess.run([find_tool("rsync"), "-rt", "--checksum", "--delete", f"{device}/", job.folder], check=True)
    job.run()
    assert job.table == Counter(range(400))

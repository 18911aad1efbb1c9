"""The examples of live channels and senders run."""

from __future__ import annotations

import os
import socket
import subprocess
import sys

import pytest

from tests.channels.live.conftest import runtime  # noqa: F401
from tests.pages.manual import DOCS, EXAMPLES, assert_shown, blocks, code
from tests.pages.test_eager_handlers import examples


def test_the_examples_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = {}
    exec(compile(examples((EXAMPLES / "live.md").read_text(encoding="utf-8")), "live.md", "exec"), names)
    assert names["archive"].info.events == 1001


@pytest.mark.more
def test_the_two_machines_of_the_guide_exchange_an_event(tmp_path, monkeypatch):
    """Each machine is a folder of sockets and a port on loopback."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", os.path.dirname(sys.executable), prepend=os.pathsep)

    def start(program, machine):
        with socket.create_server(("127.0.0.1", 0)) as free:
            program = program.replace("7000", str(free.getsockname()[1]))
        program = program.replace("192.0.2.1", "127.0.0.1").replace("192.0.2.2", "127.0.0.1")
        patient = "from pbio_spark.channels.live import node; node.PATIENCE = 60\n"
        command = [sys.executable, "-uc", patient + program.replace("/shared", str(tmp_path))]
        environment = os.environ | {"PBIO_RUNTIME_DIR": os.environ["PBIO_RUNTIME_DIR"] + machine}
        return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)

    commands = code("machines.md", "sh").replace("/shared", str(tmp_path)).replace("chgrp lab", f"chgrp {os.getgid()}")
    subprocess.run(["sh", "-ec", commands], check=True)
    subscribing, submitting, shown = (text for _, text in blocks(DOCS / "machines.md", "The first event"))
    with start(subscribing, "b") as subscriber:
        try:
            first_line = subscriber.stdout.readline()
            with start(submitting, "a") as source:
                assert source.wait() == 0
            assert_shown(first_line + subscriber.stdout.read(), shown)
        finally:
            subscriber.kill()
    assert (tmp_path / "team" / "_log").stat().st_mode & 0o070 == 0o070

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile

import pytest

from pbio_spark.channels.live import node
from tests.conftest import ROOT

SAMPLE = {"sample": {"n": "int64", "text": "string"}}


def sample(n, size=1):
    return {"n": n, "text": "x" * size}


def numbers(events):
    return [event.values["n"] for event in events]


@pytest.fixture(autouse=True)
def runtime(monkeypatch):
    """A folder of sockets, and nobody is given up for being slow."""
    with tempfile.TemporaryDirectory(prefix="live") as folder:
        monkeypatch.setenv("PBIO_RUNTIME_DIR", f"{folder}/run")
        monkeypatch.setattr(node, "PATIENCE", 60.0)
        yield f"{folder}/run"
        monkeypatch.setattr(node, "PATIENCE", 0.5)
        for one in list(node._nodes.values()):
            one.close()


@pytest.fixture
def live(space):
    return space.create_channel("live", SAMPLE, live=True)


class Peer:
    """Another process, which runs lines of Python with the open `space` and its channel `live`."""

    def __init__(self, root, opening="", prefix=(), code=ROOT, **environment):
        command = [*prefix, sys.executable, "-m", "tests.channels.live.peer", root, opening]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self.process = subprocess.Popen(command, cwd=code, env=os.environ | environment, text=True, **pipes)

    def start(self, line):
        print(json.dumps(line), file=self.process.stdin, flush=True)

    def result(self):
        return json.loads(self.process.stdout.readline())

    def __call__(self, line):
        self.start(line)
        return self.result()

    def end(self):
        self.process.stdin.close()
        return self.process.wait()


@pytest.fixture
def peer(space, live, runtime):
    made = []

    def start(*arguments, **environment):
        made.append(Peer(space.root, *arguments, **environment))
        return made[-1]

    yield start
    for one in made:
        with one.process:
            one.process.kill()

"""Starts, pauses and kills the programs of the hosts, and reads their journals."""

from __future__ import annotations

import json
import math
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.hosts.journal import Entry, Journal, list_flows
from tests.hosts.network import HOSTS, SWITCH, Host

PORT = 7000
PATIENCE = 90.0
"""The seconds that a start or a recovery may take."""


class Cluster:
    """One peer on each host, and their space. They share a folder, which also keeps their journals.

    Attributes:
        journals: those of all peers that were started.
        running: the journal of each host's present peer.
    """

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.journals: list[Journal] = []
        self.running: dict[Host, Journal] = {}
        self._folder = folder
        self._cleanup = cleanup
        self._processes: dict[Host, subprocess.Popen] = {}
        self._space = {"root": str(folder / "space"), "storage": {}}

    def use_bucket(self) -> None:
        """Keep the space in an object store, which faults of the network affect too."""
        store = self._launch(SWITCH, "store.py", SWITCH.address, str(PORT), stdout=subprocess.PIPE)
        assert store.stdout.readline(), "the object store has not started"
        storage = {"endpoint_url": f"http://{SWITCH.address}:{PORT}", "key": "dummy", "secret": "dummy"}
        self._space = {"root": "s3://bucket/space", "storage": storage}

    def start(self, host: Host, /, port: int = PORT, **tcp: object) -> None:
        """Start a host's peer with some arguments of `LiveTcp`, and wait until it has subscribed."""
        others = [other.name for other in HOSTS if other != host]
        settings = {**self._space, "tcp": {"host": host.address, "port": port, **tcp}, "others": others}
        output = self._folder / "starting"
        with output.open("ab") as file:
            self._processes[host] = self._launch(host, "peer.py", json.dumps(settings), stdout=file)
        journal = self.running[host] = Journal(host, self._processes[host].pid, port)
        output.rename(self._folder / f"{journal}.jsonl")
        self.journals.append(journal)
        assert not self.outwait(lambda: [f"{journal} has not started"] if journal.ready == math.inf else [])

    def _launch(self, host: Host, script: str, *arguments: str, stdout: object) -> subprocess.Popen:
        private = f"/run/{host.name}"
        os.makedirs(private, 0o700, exist_ok=True)
        env = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        env |= {"PBIO_RUNTIME_DIR": private, "AWS_EC2_METADATA_DISABLED": "true"}
        command = host.to_command(self._folder, sys.executable, str(Path(__file__).with_name(script)), *arguments)
        # Without a session of its own, a paused peer gets SIGHUP if the shell that has started the tests ends.
        process = subprocess.Popen(
            command, bufsize=0, stdin=subprocess.PIPE, stdout=stdout, cwd=self._folder, env=env, start_new_session=True
        )
        self._cleanup.enter_context(process)
        self._cleanup.callback(process.kill)
        return process

    def tell(self, command: str) -> None:
        """Tell all peers to `send` or to `rest`."""
        for process in self._processes.values():
            process.stdin.write(f"{command}\n".encode())

    def kill(self, host: Host) -> None:
        self.running.pop(host).killed = time.monotonic()
        process = self._processes.pop(host)
        process.kill()
        process.wait()

    @contextmanager
    def paused(self, host: Host) -> Iterator[None]:
        self._processes[host].send_signal(signal.SIGSTOP)
        yield
        self._processes[host].send_signal(signal.SIGCONT)

    def watch(self, seconds: float) -> None:
        """Let some time pass, and read what the journals have gained."""
        time.sleep(seconds)
        for host, process in self._processes.items():
            assert process.poll() is None, f"{self.running[host]} has ended with an error"
        for journal in self.journals:
            lines = (self._folder / f"{journal}.jsonl").read_text().split("\n")
            journal.entries += [Entry(**json.loads(line)) for line in lines[len(journal.entries) : -1]]

    def outwait(self, find_breaches: Callable[[], Iterable[str]]) -> list[str]:
        """Wait until a function finds nothing; returns what it still finds after `PATIENCE`."""
        deadline = time.monotonic() + PATIENCE
        while True:
            self.watch(1)
            breaches = list(find_breaches())
            if not breaches or time.monotonic() > deadline:
                return breaches

    def find_stopped_flows(self, since: float) -> Iterator[str]:
        """Name the flows between running peers in which no event since a time has succeeded."""
        for journal in self.running.values():
            if not any(submit.began > since and not submit.text for submit in journal.select("submit", "stored")):
                yield f"{journal} publishes no durable events"
        for flow in list_flows(list(self.running.values())):
            numbers = {submit.number for submit in flow.submits if submit.began > since and not submit.text}
            if numbers.isdisjoint(flow.arrivals):
                yield f"{flow}: no event succeeds"

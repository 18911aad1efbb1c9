"""Azurite, Microsoft's emulator of Azure's blob store, from npm, in a process that ends with its parent."""

from __future__ import annotations

import base64
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.conftest import ROOT
from tests.selection import missing, need

VERSION = "3.38.0"
ACCOUNTS = {name: base64.b64encode(f"the dummy key of {name}".encode()).decode() for name in ("ann", "bob")}

_HOME = ROOT / "build" / f"azurite-{VERSION}"
_MAIN = _HOME / "node_modules/azurite/dist/src/blob/main.js"
_WITH_PARENT = "data:text/javascript,process.stdin.on('end', () => process.exit()).resume()"


def _install() -> None:
    npm = shutil.which("npm")
    if npm is None:
        missing("there is no npm, which fetches Azurite")
    _HOME.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=_HOME.parent) as scratch:
        folder = f"{scratch}/azurite"
        command = [npm, "install", "--prefix", folder, "--no-audit", "--no-fund", "--ignore-scripts"]
        ran = subprocess.run([*command, f"azurite@{VERSION}"], capture_output=True, text=True, check=False)
        if ran.returncode:
            missing(f"npm cannot install Azurite: {ran.stderr[-300:]}")
        with suppress(OSError):  # another process of the tests was faster
            os.rename(folder, _HOME)


@contextmanager
def running(folder: Path) -> Iterator[str]:
    """The address, `host:port`, of a server with the accounts `ACCOUNTS`."""
    need("Azurite")
    if not _MAIN.exists():
        _install()
    command = ["node", "--import", _WITH_PARENT, str(_MAIN), "--blobHost", "127.0.0.1", "--blobPort", "0"]
    command += ["--disableTelemetry", "--inMemoryPersistence", "--skipApiVersionCheck", "--silent"]
    environment = {**os.environ, "AZURITE_ACCOUNTS": ";".join(map(":".join, ACCOUNTS.items()))}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=folder, env=environment, stdin=pipe, stdout=pipe, text=True) as server:
        try:
            found = next(filter(None, (re.search(r"listens on http://(\S+)", line) for line in server.stdout)), None)
            if found is None:
                raise RuntimeError("Azurite does not start")
            yield found[1]
        finally:
            server.kill()

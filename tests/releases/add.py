"""Adds the fixtures of a release: `python -m tests.releases.add [SOURCE_TREE]`, by default those of this checkout."""

import os
import re
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from tests.connectors.kafka.broker import running

HERE = Path(__file__).parent


def anonymous(member):
    return None if member.name.endswith(".crc") else member.replace(uid=0, gid=0, uname="", gname="", deep=False)


def version_of(tree):
    """Releases up to 0.10.0 have it in pyproject.toml."""
    texts = "".join((tree / name).read_text() for name in ("pbio_spark/__init__.py", "pyproject.toml"))
    return re.search(r'^(?:__version__|version) = "(.+)"$', texts, re.MULTILINE)[1]


def add(tree):
    release = version_of(tree)
    if (HERE / release).exists() or "dev" in release:
        sys.exit(f"{release} is no new release, and fixtures never change; set __version__ in pbio_spark/__init__.py")

    # The script imports the packages of the release, and nothing of this checkout.
    environment = {**os.environ, "PYTHONPATH": str(tree), "PYSPARK_PYTHON": sys.executable}
    with tempfile.TemporaryDirectory() as scratch, running(Path(scratch)) as (broker, _):
        print(f"Storing data with release {release} ...", flush=True)
        stored = Path(scratch, "stored").resolve()
        command = [sys.executable, "-P", HERE / "store.py", stored, broker]
        subprocess.check_output(command, env=environment, cwd=scratch)
        (HERE / release).mkdir()
        with tarfile.open(HERE / release / "stored.tar.xz", "w:xz") as archive:  # it keeps the times that sidecars name
            archive.add(stored, ".", filter=anonymous)


if __name__ == "__main__":
    add(Path(sys.argv[1]).resolve() if sys.argv[1:] else HERE.parents[1])

"""`make test-arm`: the README's examples without Spark, from an installed wheel, on emulated ARM Linux.

It needs no root. QEMU comes from the `PATH` or from Debian's package, Python for ARM from conda-forge, and the pinned
libraries from the package index. Emulation does not show ARM's weaker order of memory.
"""

import ast
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pyarrow.parquet

from tests.conftest import ROOT
from tests.pages.manual import README, blocks, code

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "pbio-spark-tests" / "arm"
PYTHON, GLIBC = "3.14", "2.28"
"""No Python 3.15 for ARM could be had from conda-forge yet, so pip is told to ignore that the package requires it."""
PLATFORMS = ("manylinux2014_aarch64", *(f"manylinux_2_{minor}_aarch64" for minor in range(17, 29)))
SPARK_NAMES = {"spark", "stream", "sink"}
"""A statement of the README that uses one of these needs Spark."""

CHECKS = """
import pathlib, platform

assert platform.machine() == "aarch64"
assert pbio.read_arrow("sensor-*.ffs", readerFormat="sensor@1").to_pydict() == {
    "id": [1, 2, 3], "rh": [0.5, 0.75, 0.4], "temp": [212.0, 68.0, 77.0]
}
rows = [(1, 0.5, 100.0), (2, 0.75, 20.0), (3, 0.4, 25.0)]
assert list(frame.itertuples(index=False)) == rows
sensors = pbio.scan("sensor-*.ffs", readerFormat=v2)
assert sensors.to_polars().collect().rows() == sensors.to_duckdb().fetchall() == rows
pbio.write(frame[frame.temp < 50], "mild", writeFormat=v2, strict="all")
assert pbio.read_arrow("mild")["id"].to_pylist() == [2, 3]

channel.submit(pbio.read_arrow("sensor-3.ffs"))  # in place of Spark's stream
received = []
channel.subscribe({"sensor@1": received.append}, start="earliest").run()
assert [event.values for event in received] == [{"id": 3, "rh": 0.4, "temp": 77.0}]

pathlib.Path("log.bin").write_bytes(bytes([0xF6]))
for machine, celsius in (("native", 246), ("x86-64", -10)):
    log = pbio.read_arrow("log.bin", cHeader="struct sample { char celsius; };", machine=machine)
    assert log["celsius"].to_pylist() == [celsius]
"""


def run(*command, **how):
    subprocess.run(list(map(str, command)), check=True, **how)


def find_qemu():
    """The emulator. If the machine has none, Debian's package is unpacked into the cache."""
    if installed := shutil.which("qemu-aarch64-static") or shutil.which("qemu-aarch64"):
        return installed
    qemu = CACHE / "qemu-aarch64-static"
    if not qemu.exists():
        if not shutil.which("apt-get"):
            sys.exit("install qemu-user-static, and run make again")
        with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
            run("apt-get", "download", "qemu-user-static", cwd=scratch)
            run("dpkg-deb", "-x", next(Path(scratch).glob("*.deb")), scratch)
            Path(scratch, "usr", "bin", qemu.name).resolve().rename(qemu)
    return qemu


def find_environment():
    """The folder with Python and the C library for ARM, which is created once for all checkouts."""
    folder = CACHE / f"python-{PYTHON}"
    if not (complete := folder / ".complete").exists():
        tool = next(filter(shutil.which, ("micromamba", "mamba", "conda")), None)
        if tool is None:
            sys.exit("install micromamba or conda, and run make again")
        shutil.rmtree(folder, ignore_errors=True)
        create = (tool, "create", "--yes", "--quiet", "--prefix", folder, "--platform", "linux-aarch64")
        packages = ("--override-channels", "-c", "conda-forge", f"python={PYTHON}", f"sysroot_linux-aarch64={GLIBC}")
        run(*create, *packages, env=os.environ | {"CONDA_OVERRIDE_GLIBC": GLIBC})
        complete.touch()
    return folder


def install_wheel(site):
    """Build the wheel of this checkout, and install it with the libraries of the README."""
    pip = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
    run(*pip, "wheel", "--no-deps", "--no-build-isolation", "--wheel-dir", site.parent, ROOT)
    wheel = next(site.parent.glob("*.whl"))
    for_arm = ("--only-binary=:all:", "--python-version", PYTHON, *(f"--platform={name}" for name in PLATFORMS))
    pinned = ("--ignore-requires-python", "--constraint", ROOT / "conf" / "requirements.txt")
    run(*pip, "install", "--no-compile", "--target", site, *for_arm, *pinned, f"{wheel}[viz,polars,c]", "duckdb")


def write_launchers(folder, site):
    """Write the commands `python` and `pbio`. Child processes start through the first one, so they are emulated too."""
    environment = find_environment()
    libraries = ("-L", environment / "aarch64-conda-linux-gnu" / "sysroot", "-E", f"LD_LIBRARY_PATH={environment}/lib")
    python = folder / "python"
    commands = {
        python: (find_qemu(), "-cpu", "neoverse-n1", *libraries, environment / "bin" / f"python{PYTHON}"),
        folder / "pbio": (python, site / "bin" / "pbio"),
    }
    folder.mkdir()
    for path, command in commands.items():
        path.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, command))} "$@"\n')
        path.chmod(0o755)
    (site / "sitecustomize.py").write_text(f"import sys\nsys.executable = {str(python)!r}\n")


def remove_spark(program):
    """A program without the statements that need Spark."""

    def needs_spark(statement):
        return any(isinstance(node, ast.Name) and node.id in SPARK_NAMES for node in ast.walk(statement))

    return "\n".join(ast.unparse(statement) for statement in ast.parse(program).body if not needs_spark(statement))


def run_examples(scratch):
    site, commands, work = scratch / "site", scratch / "bin", scratch / "work"
    install_wheel(site)
    write_launchers(commands, site)
    work.mkdir()
    variables = {
        "PATH": f"{commands}{os.pathsep}{os.environ['PATH']}",
        "PYTHONPATH": str(site),
        "ECODE_CACHE_DIR": str(scratch / "kernels"),
    }
    how = {"cwd": work, "env": os.environ | variables}
    run(commands / "python", "-c", remove_spark(code(README, "python")) + CHECKS, **how)
    _, shell_examples = (text for language, text in blocks(README) if language == "sh")
    run("sh", "-ec", shell_examples, **how)
    assert pyarrow.parquet.read_table(work / "sensors.parquet")["temp"].to_pylist() == [212.0, 68.0, 77.0]
    assert "sensor@3" in (work / "report.html").read_text(encoding="utf-8")


if __name__ == "__main__":
    CACHE.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as temporary:
        run_examples(Path(temporary))
    print("The README's examples without Spark pass on emulated ARM Linux.")

"""The C compilers that are the oracle of these tests."""

from __future__ import annotations

import platform
import shutil
import subprocess
import tempfile
from functools import cache
from pathlib import Path

from tests.selection import missing, need

STRICT = ("-Wall", "-Wextra", "-Werror", "-pedantic")


def needed(program: str, *flags: str) -> list[str]:
    """The command of a compiler; skips the test if this machine cannot run it with these flags."""
    if program not in ("cc", "gcc", "g++") or "-m32" in flags:
        need(" ".join((program, *flags)))
    if shutil.which(program) is None:
        missing(f"they need {program}, which `make test-more` could not install")
    if "-m32" not in flags:
        return [program, *flags]
    # The package with 32-bit libraries serves the system's compiler, which need not be the first on the PATH.
    for compiler in (program, f"x86_64-linux-gnu-{'gcc' if program == 'cc' else program}"):
        if _runs_32_bits(compiler):
            return [compiler, *flags]
    return missing(f"they need `{program} -m32` (gcc-multilib), and an x86 that runs its programs")


@cache
def _runs_32_bits(program: str) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        try:
            return platform.machine() == "x86_64" and not run([program, "-m32"], "int main(){return 0;}", Path(folder))
        except AssertionError, OSError:
            return False


def compiled(command: list[str], source: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """Compile a source in a folder to the file `out`."""
    (folder / "main.c").write_text(source)
    return subprocess.run([*command, "main.c", "-o", "out"], cwd=folder, capture_output=True, text=True, check=False)


def run(command: list[str], source: str, folder: Path, *arguments: str) -> bytes:
    """What a program prints."""
    made = compiled(command, source, folder)
    assert made.returncode == 0, made.stderr[:3000]
    ran = subprocess.run([folder / "out", *arguments], cwd=folder, capture_output=True, check=False)
    assert ran.returncode == 0, ran.stderr[:3000]
    return ran.stdout

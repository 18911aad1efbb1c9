"""Setting up on machines of many kinds, played with stand-ins for their commands."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from pathlib import Path
from subprocess import PIPE, STDOUT

import pytest

SCRIPTS = Path(__file__).parents[2] / "scripts"

Ran = subprocess.CompletedProcess[str]


@pytest.fixture
def commands(tmp_path: Path) -> Path:
    """A folder that is the whole PATH: the machine has the commands put there."""
    folder = tmp_path / "bin"
    folder.mkdir()
    for name in ("sh", "awk", "cat", "dirname", "env", "grep", "ls"):
        (folder / name).symlink_to(str(shutil.which(name)))
    return folder


@pytest.mark.more
def test_help_does_not_run_the_demo(tmp_path: Path) -> None:
    demo = [sys.executable, str(SCRIPTS.parent / "demo" / "monitor.py"), "--help"]
    shown = subprocess.run(demo, cwd=tmp_path, capture_output=True, text=True, check=True).stdout
    assert "build/demo" in shown
    assert list(tmp_path.iterdir()) == []


def put(folder: Path, name: str, text: str) -> Path:
    command = folder / name
    command.parent.mkdir(parents=True, exist_ok=True)
    command.unlink(missing_ok=True)  # it may be a link to the machine's own command
    command.write_text(f"#!/bin/sh\n{text}\n")
    command.chmod(0o755)
    return command


def java(home: Path, version: str) -> str:
    return (
        f"printf '%s\\n' 'Property settings:' '    java.home = {home}' '    java.specification.version = {version}' >&2"
    )


def run(commands: Path, script: str, *arguments: str, **environment: str) -> Ran:
    return subprocess.run(
        ["sh", SCRIPTS / script, *arguments],
        env={"PATH": str(commands), **environment},
        capture_output=True,
        text=True,
        check=False,
    )


def test_java_home_wins(commands: Path, tmp_path: Path) -> None:
    put(tmp_path / "home" / "bin", "java", java(tmp_path / "home", "25"))
    put(commands, "java", java(tmp_path / "other", "26"))
    ran = run(commands, "find-java.sh", JAVA_HOME=str(tmp_path / "home"))
    assert (ran.returncode, ran.stdout) == (0, f"{tmp_path / 'home'}\n")


def test_a_java_that_is_too_old_is_passed_over(commands: Path, tmp_path: Path) -> None:
    put(tmp_path / "old" / "bin", "java", java(tmp_path / "old", "21"))
    put(commands, "java", java(tmp_path / "new", "25"))
    ran = run(commands, "find-java.sh", JAVA_HOME=str(tmp_path / "old"))
    assert ran.stdout == f"{tmp_path / 'new'}\n"


def test_an_old_spark_gets_an_old_java(commands: Path, tmp_path: Path) -> None:
    put(tmp_path / "new" / "bin", "java", java(tmp_path / "new", "25"))
    put(commands, "java", java(tmp_path / "old", "21"))
    ran = run(commands, "find-java.sh", "--for-old-spark", JAVA_HOME=str(tmp_path / "new"))
    assert ran.stdout == f"{tmp_path / 'old'}\n"


def test_without_java_home_the_java_on_the_path_wins(commands: Path, tmp_path: Path) -> None:
    put(commands, "java", java(tmp_path / "old", "21"))
    assert run(commands, "find-java.sh", "--for-old-spark").stdout == f"{tmp_path / 'old'}\n"


def test_python_of_any_name_is_found(commands: Path) -> None:
    put(commands, "python3", "exit 1")  # too old
    put(commands, "python3.15", "exit 0")
    assert run(commands, "find-python.sh").stdout == "python3.15\n"


@pytest.fixture
def debian(commands: Path) -> Path:
    """Root on a machine with apt-get, which says on standard error what it is asked for."""
    put(commands, "id", "echo 0")
    put(commands, "uname", "echo Linux x86_64")
    put(commands, "apt-get", 'echo "RAN $*" >&2')
    put(commands, "apt-cache", '[ "$2" = openjdk-21-jre-headless ] || echo "Package: $2"')  # as on Debian 12
    return commands


def test_root_installs_the_first_package_that_there_is(debian: Path) -> None:
    ran = run(debian, "install.sh", "old-java")
    assert (ran.returncode, "apt-get install -y openjdk-17-jre-headless  # Java 17" in ran.stdout) == (0, True)
    assert ran.stderr.splitlines() == ["RAN update -qq", "RAN install -y openjdk-17-jre-headless"]


def test_others_are_told_what_to_type(debian: Path) -> None:
    put(debian, "id", "echo 1000")
    ran = run(debian, "install.sh", "zstd")
    assert (ran.returncode, ran.stderr) == (1, "")
    assert "    sudo apt-get install -y zstd  #" in ran.stdout


def test_a_failed_installation_is_reported(debian: Path) -> None:
    put(debian, "apt-get", '[ "${3:-}" != zstd ]')
    ran = run(debian, "install.sh", "zstd", "npm")
    missing = ran.stdout.partition("are missing")[2]
    assert (ran.returncode, "zstd" in missing, "npm" in missing) == (1, True, False)


def test_where_no_manager_is_known_that_is_said(commands: Path) -> None:
    ran = run(commands, "install.sh", "java")
    assert ran.returncode == 1
    assert "are missing. Install them, and run make again:\n\n    # Java 25 or later; if" in ran.stdout


PACKAGES = (
    *(
        "python3.15-venv",
        "openjdk-25-jre-headless",
        "openjdk-17-jre-headless",
        "maven",
        "g++",
        "clang",
        "zstd",
        "logrotate",
    ),
    *("rsync", "curl", "chromium", "gcc-multilib"),
)
"""What a machine with nothing but npm and Go lacks."""


def make(commands: Path, *arguments: str) -> str:
    """All output of make, in a copy of the project that has no environment."""
    checkout = commands.parent / "checkout"
    shutil.copytree(SCRIPTS, checkout / "scripts", dirs_exist_ok=True)
    shutil.copytree(SCRIPTS.parent / "conf", checkout / "conf", dirs_exist_ok=True)
    for name in ("Makefile", "pyproject.toml"):
        shutil.copy(SCRIPTS.parent / name, checkout)
    put(commands, "npm", "exit 0")
    put(commands, "go", "exit 0")
    put(commands, "awk", "exit 1")  # by which no Java of this machine is recognised
    command = [str(shutil.which("make")), *arguments]
    env = {"PATH": str(commands)}
    return subprocess.run(command, cwd=checkout, env=env, stdout=PIPE, stderr=STDOUT, text=True, check=False).stdout


@pytest.mark.more
def test_make_test_needs_python_java_and_a_compiler(debian: Path) -> None:
    output = make(debian, "test", "PBIO_NO_INSTALL=1")
    assert set(re.findall(r"apt-get install -y (\S+)", output)) == {*PACKAGES[:2], "g++"}


@pytest.mark.more
def test_make_test_more_names_all_packages_before_it_installs_one(debian: Path) -> None:
    before, _, after = make(debian, "test-more").partition("RAN install")
    assert re.findall(r"apt-get install -y (\S+)", before) == list(PACKAGES)
    assert "PBIO_NO_INSTALL=1" in before
    assert re.findall(r"^(?:RAN install)? -y (\S+)", after, re.MULTILINE)[: len(PACKAGES)] == list(PACKAGES)


@pytest.mark.more
def test_a_variable_turns_installing_off(debian: Path) -> None:
    output = make(debian, "test-more", "PBIO_NO_INSTALL=1")
    assert set(re.findall(r"apt-get install -y (\S+)", output)) == set(PACKAGES)
    java_alone = run(debian, "find-java.sh", PBIO_NO_INSTALL="1")
    assert (java_alone.returncode, "apt-get install -y openjdk" in java_alone.stderr) == (1, True)
    assert "RAN" not in output + java_alone.stderr

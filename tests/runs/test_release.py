"""`make test-release` runs the parts that are asked for, and every run ends with its time."""

import os
import re
import subprocess
import sys

import pytest

from tests.conftest import ROOT
from tests.runs import release
from tests.runs.release import Suite

SHOW = [sys.executable, "-c", "import os, sys; print('RAN', os.environ['SUITE'], *sys.argv[1:], sep='|')"]
FAIL = [sys.executable, "-c", "raise SystemExit(1)"]


@pytest.fixture
def run(monkeypatch, capfd):
    """Runs small suites, and returns the exit status, the commands that ran, and all output."""
    suites = {
        "broken": Suite(FAIL),
        "unready": Suite(SHOW, environment={"SUITE": "unready"}, set_up=FAIL),
        "sparks": Suite(SHOW, {"old": ["4.0"], "new": ["4.3"]}, {"SUITE": "sparks"}),
        "hosts": Suite(SHOW, environment={"SUITE": "hosts"}, picks_by_name=True),
    }
    monkeypatch.setattr(release, "SUITES", suites)

    def run(*arguments):
        status = release.main(arguments)
        output = capfd.readouterr().out
        return status, re.findall(r"^RAN\|(.*)", output, re.MULTILINE), output

    return run


def test_a_failure_stops_no_other_part_and_is_named_last(run):
    status, commands, output = run()
    assert (status, commands) == (1, ["sparks|4.0", "sparks|4.3", "hosts"])
    assert output.endswith("These parts failed: broken unready\n")
    assert "Part sparks-new passed in 0 min" in output


@pytest.mark.parametrize(
    ("arguments", "commands"),
    [
        (["sparks"], ["sparks|4.0", "sparks|4.3"]),
        (["hosts", "sparks-new"], ["hosts", "sparks|4.3"]),
        (["sparks", "--pick", "4.1 4.2"], ["sparks|4.1|4.2"]),
        (["sparks", "--pick=--lf"], ["sparks|--lf"]),
        (["hosts", "--pick", "not drawn"], ["hosts|-k|not drawn"]),
    ],
)
def test_only_picks_suites_parts_or_tests(run, arguments, commands):
    assert run(*arguments)[:2] == (0, commands)


def test_a_misspelled_part_runs_nothing_and_lists_the_parts(run, capfd):
    with pytest.raises(SystemExit, match="2"):
        run("hosts", "spark")
    output, errors = capfd.readouterr()
    assert "RAN" not in output
    assert "the parts are broken, unready, sparks-old, sparks-new, hosts" in errors


def make(*arguments):
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "ONLY")}
    return subprocess.check_output(["make", *arguments], cwd=ROOT, env=environment, text=True)


@pytest.mark.parametrize(
    "target",
    [
        "test-against",
        "test-sparks",
        "test-lakehouse",
        "test-cluster",
        "test-hosts",
        "test-arm",
        "kills",
        "soak",
    ],
)
def test_a_short_form_runs_its_suite_and_is_not_in_the_help(target):
    (suite,) = re.findall(r'tests\.runs\.release (\S+) --pick="a b"', make("--dry-run", target, "ONLY=a b"))
    assert suite in release.SUITES
    assert target.endswith(suite)
    assert f"make {target} " not in make("help")


@pytest.mark.parametrize(
    ("goal", "status", "lines"),
    [
        ("2", 0, ["make test passed in 1 min 1 s."]),
        ("none", 3, ["make test FAILED in 1 min 1 s."]),
        ("1", 0, ["make test passed in 1 min 1 s.", "Warning: that is over its goal of 1 min"]),
    ],
)
def test_a_run_ends_with_its_time_and_is_not_failed_by_it(tmp_path, goal, status, lines):
    clock = tmp_path / "date"
    clock.write_text("#!/bin/sh\n[ -e ended ] && echo 161 || echo 100\n")
    clock.chmod(0o755)
    command = [ROOT / "scripts/timed.sh", goal, "make test", "sh", "-c", f"touch ended; exit {status}"]
    environment = {"PATH": f"{tmp_path}{os.pathsep}{os.environ['PATH']}"}
    ran = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert ran.returncode == status
    assert [line.partition(" on two cores")[0] for line in ran.stdout.splitlines()] == lines

"""A run says what it left out."""

import json
import re

import pytest

from tests.conftest import ROOT
from tests.tiers import BUDGET, COVERING, DURATIONS, LONGEST

SUITE = """
import pytest
def test_plain(): pass
def test_topic(broker): pass
@pytest.mark.long
def test_campaign(): pass
"""


@pytest.fixture
def run(pytester, monkeypatch):
    """Runs a small suite on a machine without Java."""
    pytester.makepyfile(SUITE)
    for name, value in {"PYTHONPATH": ROOT, "JAVA_HOME": pytester.path, "PBIO_LONG": "", "CI": ""}.items():
        monkeypatch.setenv(name, str(value))
    return lambda *flags: pytester.runpytest_subprocess(
        "-ptests.selection", "-ptests.tiers", "-ptests.connectors.kafka.fixtures", *flags
    )


def test_the_last_lines_count_what_was_left_out(run):
    run().stdout.fnmatch_lines(["*left out*", "*1 tests:*Java*", "*1 tests:*LONG=1*", "*1 passed, 2 skipped*"])


def test_a_missing_broker_fails_in_ci(run, monkeypatch):
    monkeypatch.setenv("CI", "true")
    run().assert_outcomes(passed=1, skipped=1, errors=1)


TIMED = """
import pytest, time
from tests.tiers import BUDGET, need
def test_new(): time.sleep(BUDGET)
@pytest.mark.parametrize("seed", range(3))
def test_campaign(seed): pass
@pytest.mark.essential
@pytest.mark.parametrize("seed", range(2))
def test_model(seed): pass
@pytest.mark.spark
def test_query(): pass
@pytest.mark.more
def test_server(): need("a server")
def test_unmarked(): need("a server")
"""


def test_tiers_follow_durations_and_leave_no_test_out(run, pytester):
    pytester.makepyfile(test_timed=TIMED)
    pytester.mkdir("tests")
    seconds = {"test_campaign": BUDGET, "test_model": 99, "test_query": LONGEST}
    (durations := pytester.path / DURATIONS).write_text(json.dumps({"test_timed.py": seconds}))
    (pytester.path / COVERING).write_text("test_timed.py::test_campaign[1]\n")
    outputs = [str(run("test_timed.py", "-v", "--tier", tier).stdout) for tier in ("check", "test", "more")]
    assert [re.findall(r"::test_(\S+) PASSED", output) for output in outputs] == [
        ["new", "campaign[0]", "model[0]"],
        ["new", "campaign[0]", "campaign[1]", "model[0]", "query"],
        ["campaign[2]", "model[1]", "server"],
    ]
    assert "mark this test `more`" in outputs[1]
    run("test_timed.py", "--store-durations").assert_outcomes(passed=9)
    assert "test_new" in json.loads(durations.read_text())["test_timed.py"]
    durations.write_text(json.dumps({"test_timed.py": {"test_query": LONGEST + 1}}))
    run("test_timed.py::test_query", "--tier", "more").assert_outcomes(passed=1)


SIGNS = """
def sign(x):
    if x < 0:
        return -1
    return 1
"""
TESTS_OF_SIGNS = """
from signs import sign
def test_fast(): assert sign(1) == 1
def test_same_branch(): assert sign(2) == 1
def test_slowest(): assert sign(-2) == -1
def test_new_branch(): assert sign(-1) == -1
"""


def test_the_cheapest_test_of_a_branch_that_fast_tests_miss_is_chosen(run, pytester, monkeypatch):
    monkeypatch.setenv("COVERAGE_RCFILE", str(ROOT / "pyproject.toml"))
    pytester.makepyfile(signs=SIGNS, test_signs=TESTS_OF_SIGNS)
    pytester.mkdir("tests")
    seconds = {"test_same_branch": 1, "test_slowest": 3, "test_new_branch": 2}
    (pytester.path / DURATIONS).write_text(json.dumps({"test_signs.py": seconds}))
    run("test_signs.py", "-n1", "--dist=loadgroup", "--cov=signs", "--cov-branch", "--cov-context=test")
    run("test_signs.py", "--collect-only", "-ptests.covering")
    assert (pytester.path / COVERING).read_text() == "test_signs.py::test_new_branch\n"

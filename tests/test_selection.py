"""Markers decide which command runs a test and how it reads, and a run says what it left out."""

import re

import pytest

from tests.conftest import ROOT

pytestmark = pytest.mark.more

SUITE = """
import pytest
def test_plain(): pass
def test_topic(broker): pass
@pytest.mark.release
def test_campaign(): pass
"""


@pytest.fixture
def run(pytester, monkeypatch):
    """Runs a small suite on a machine without Java."""
    pytester.makepyfile(SUITE)
    unset = dict.fromkeys(("PBIO_LONG", "PBIO_MACHINE_CODE", "CI"), "")
    for name, value in {"PYTHONPATH": ROOT, "JAVA_HOME": pytester.path, **unset}.items():
        monkeypatch.setenv(name, str(value))
    return lambda *flags: pytester.runpytest_subprocess(
        "-ptests.selection", "-ptests.machine_code", "-ptests.connectors.kafka.fixtures", *flags
    )


def list_passed(result):
    return re.findall(r"::test_(\S+) PASSED", str(result.stdout))


def test_the_last_lines_count_what_was_left_out(run):
    lines = ["*left out*", "*1 tests:*Java*", "*those of `make test-release`.", "*1 passed, 1 skipped, 1 deselected*"]
    run("--tier", "test", "--tier", "more").stdout.fnmatch_lines(lines)


def test_a_missing_broker_fails_in_ci(run, monkeypatch):
    monkeypatch.setenv("CI", "true")
    run().assert_outcomes(passed=2, errors=1)


MARKED = """
import pytest
from tests.selection import need, sample
def test_new(): pass
@pytest.mark.parametrize("seed", [*sample(range(3), in_ci=2), 99])
def test_model(seed): pass
@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(2), in_ci=1))
def test_slow_model(seed): pass
@pytest.mark.release_cases("big-*", "*-old")
@pytest.mark.parametrize("age", ["old", "new"])
@pytest.mark.parametrize("order", ["big", "little"])
def test_pair(order, age): pass
@pytest.mark.more
def test_server(): need("a server")
def test_unmarked(): need("a server")
"""


def test_tiers_follow_markers_and_leave_no_test_out(run, pytester):
    pytester.makepyfile(test_marked=MARKED)
    results = [run("test_marked.py", "-v", "--tier", tier) for tier in ("test", "more", "release")]
    assert list(map(list_passed, results)) == [
        ["new", "model[0]", "model[99]", "pair[little-new]"],
        ["model[1]", "slow_model[0]", "server"],
        ["model[2]", "slow_model[1]", "pair[big-old]", "pair[big-new]", "pair[little-old]"],
    ]
    assert "mark this test `more`" in str(results[0].stdout)
    assert list_passed(run("test_marked.py", "-v", "-m", "release")) == list_passed(results[2])


def test_the_long_forms_leave_no_seed_to_a_release(run, pytester, monkeypatch):
    pytester.makepyfile(test_marked=MARKED)
    monkeypatch.setenv("PBIO_LONG", "1")
    run("test_marked.py", "--tier", "test", "--tier", "more").assert_outcomes(passed=13, deselected=0)


READS = """
import pytest
import pbio_spark as pbio
from ecode.native import lazy
from tests.selection import sample

@pytest.mark.parametrize("seed", [7, *sample(range(2), in_ci=2)])
def test_compiles(seed, tmp_path, monkeypatch):
    with pbio.open_writer(tmp_path / "a.ffs", {"r": {"n": "int64"}}) as writer:
        writer.write({"n": seed})
    in_python, run = [], lazy.LazyKernel.run
    monkeypatch.setattr(lazy.LazyKernel, "run", lambda *arguments: in_python.append(1) or run(*arguments))
    assert pbio.read_arrow(tmp_path).to_pylist() == [{"n": seed}]
    assert not in_python
"""


@pytest.mark.parametrize(("everywhere", "compiling"), [("", [0]), ("1", [7, 0, 1])], ids=["marked", "everywhere"])
def test_a_small_read_runs_machine_code_only_on_request(run, pytester, monkeypatch, everywhere, compiling):
    pytester.makepyfile(test_reads=READS)
    monkeypatch.setenv("PBIO_MACHINE_CODE", everywhere)
    result = run("test_reads.py", "-v", "--tb=line")
    assert list_passed(result) == [f"compiles[{seed}]" for seed in compiling]
    assert str(result.stdout).count("E   assert not [1") == 3 - len(compiling)

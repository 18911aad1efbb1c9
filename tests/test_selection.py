"""A run says what it left out."""

import pytest

from tests.conftest import ROOT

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
    return lambda *flags: pytester.runpytest_subprocess("-ptests.selection", "-ptests.kafka.fixtures", *flags)


@pytest.mark.parametrize(("flags", "why"), [((), "Java"), (("--quick",), "broker")])
def test_the_last_lines_count_what_was_left_out(run, flags, why):
    run(*flags).stdout.fnmatch_lines(["*left out*", f"*1 tests:*{why}*", "*1 tests:*LONG=1*", "*1 passed, 2 skipped*"])


def test_a_missing_broker_fails_in_ci(run, monkeypatch):
    monkeypatch.setenv("CI", "true")
    run().assert_outcomes(passed=1, skipped=1, errors=1)

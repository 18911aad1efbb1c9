"""Which tests a run leaves out, and its last lines, which say so: the suite never shrinks in silence."""

import os
from collections import Counter

import pytest

from tests.corpus import CORPUS

LONG = bool(os.environ.get("PBIO_LONG"))

OTHER_TIERS = {"check": "`make test` and `make test-more`", "test": "`make test-more`", "more": "`make test`"}

LONG_TIMEOUT = 6 * 3600
"""The seconds after which a long form counts as hanging; pyproject.toml has those of other tests."""


def sample(values, every):
    """The parameters of a campaign: one in `every` always runs, and the others are `long`."""
    return [pytest.param(value, marks=pytest.mark.long if n % every else ()) for n, value in enumerate(values)]


def missing(reason):
    """Skips a test for something that this machine lacks, or fails it in CI, which must have everything."""
    if os.environ.get("CI", "").lower() in ("true", "1"):
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason)


@pytest.hookimpl(tryfirst=True)  # so that -m and xdist see the markers
def pytest_collection_modifyitems(items):
    from pbio_spark.spark.compat import VERSION

    for item in items:
        for fixture, marker in (("spark", "spark"), ("brokers", "broker")):
            if fixture in item.fixturenames:
                item.add_marker(marker)
        # One worker starts the session and the broker; the tests of another file share their kernels and fixtures.
        is_jvm = not {"spark", "brokers"}.isdisjoint(item.fixturenames)
        item.add_marker(pytest.mark.xdist_group("jvm" if is_jvm else item.location[0]))
        if LONG or "PBIO_KILLS" in os.environ:
            item.add_marker(pytest.mark.timeout(LONG_TIMEOUT))
        if item.get_closest_marker("long") and not LONG:
            item.add_marker(pytest.mark.skip("they are long campaigns; `make test-more LONG=1` runs them"))
        if item.get_closest_marker("triggers") and VERSION < (4, 2):
            item.add_marker(pytest.mark.skip("they need the triggers of Spark 4.2"))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_terminal_summary(terminalreporter):
    yield
    skipped = Counter(report.longrepr[2].removeprefix("Skipped: ") for report in terminalreporter.getreports("skipped"))
    terminalreporter.section("left out")
    for reason, count in skipped.most_common():
        terminalreporter.line(f"{count:5} tests: {reason}")
    if others := OTHER_TIERS.get(terminalreporter.config.getoption("tier", None)):
        terminalreporter.line(f"The other tests are those of {others}.")
    if not CORPUS.is_dir():
        terminalreporter.line("With the corpus, its tests become about 1,000, and mutation tests get more inputs.")
    if not LONG:
        terminalreporter.line("Property, mutation and kill tests ran in their short form; LONG=1 runs the long one.")

"""Which command runs a test, and the last lines of a run, which say what it left out.

A test shows its tier by a marker on its module, its function or its case. If it has both markers, `release` counts.

    no marker    make test            It takes about half a second, or is the one slower test of its feature.
    more         make test-more       It takes longer, or needs more than Python, Java and gcc.
    release      make test-release    It repeats a check of CI with another seed, input, system or deployment.

`release_cases("*-be32")` on a function gives the marker `release` to the cases whose ID matches one of its patterns.
It names what CI leaves out, so a case that is added later runs in CI unless it matches too.
"""

import os
from collections import Counter
from fnmatch import fnmatchcase

import pytest

from tests.corpus import CORPUS

LONG = bool(os.environ.get("PBIO_LONG"))

COMMANDS = {"test": "`make test`", "more": "`make test-more`", "release": "`make test-release`"}
"""The command that runs each tier."""

LONG_TIMEOUT = 6 * 3600
"""The seconds after which a long form counts as hanging; pyproject.toml has those of other tests."""

_chosen_tiers = []


def sample(values, in_ci):
    """Return the seeds of a model, or other parameters that repeat one check, with the markers of their tiers.

    CI runs the first `in_ci` values. The very first runs on machine code, and in the tier of its function. For example,
    `sample(range(4), in_ci=2)` marks 0 as `machine_code`, 1 as `more`, and 2 and 3 as `release`.

    A seed that has found a fault must always run, so list it beside the sample.
    """
    first, *others = values
    return [
        pytest.param(first, marks=pytest.mark.machine_code),
        *marked(pytest.mark.more, others[: in_ci - 1]),
        *marked(pytest.mark.release, others[in_ci - 1 :]),
    ]


def marked(marker, values):
    """Return the values of one parameter, each with the marker."""
    return [pytest.param(value, marks=marker) for value in values]


def need(tool):
    """Fail a test of `make test`. Call this before the use of anything but Python, Java and gcc."""
    if _chosen_tiers == ["test"]:
        pytest.fail(f"only `make test-more` has {tool}: mark this test `more`", pytrace=False)


def missing(reason):
    """Skips a test for something that this machine lacks, or fails it in CI, which must have everything."""
    if os.environ.get("CI", "").lower() in ("true", "1"):
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason)


def mark_release_case(item):
    patterns = [pattern for marker in item.iter_markers("release_cases") for pattern in marker.args]
    if any(fnmatchcase(item.callspec.id, pattern) for pattern in patterns):
        item.add_marker("release")


def tier_of(item):
    if item.get_closest_marker("release"):
        # Whoever asks `make test test-more` for the long forms wants all of their seeds.
        return "more" if LONG else "release"
    return "more" if item.get_closest_marker("more") else "test"


def pytest_addoption(parser):
    parser.addoption("--tier", action="append", choices=COMMANDS, help="run only this tier; it may be repeated")


def pytest_configure(config):
    _chosen_tiers[:] = config.option.tier or COMMANDS


@pytest.hookimpl(tryfirst=True)  # so that -m and xdist see the markers
def pytest_collection_modifyitems(config, items):
    from pbio_spark.spark.compat import VERSION

    for item in items:
        mark_release_case(item)
    config.hook.pytest_deselected(items=[item for item in items if tier_of(item) not in _chosen_tiers])
    items[:] = [item for item in items if tier_of(item) in _chosen_tiers]
    for item in items:
        for fixture, marker in (("spark", "spark"), ("brokers", "broker")):
            if fixture in item.fixturenames:
                item.add_marker(marker)
        # One worker starts the session and the broker; the tests of another file share their kernels and fixtures.
        is_jvm = not {"spark", "brokers"}.isdisjoint(item.fixturenames)
        item.add_marker(pytest.mark.xdist_group("jvm" if is_jvm else item.location[0]))
        if LONG or "PBIO_KILLS" in os.environ:
            item.add_marker(pytest.mark.timeout(LONG_TIMEOUT))
        if item.get_closest_marker("triggers") and VERSION < (4, 2):
            item.add_marker(pytest.mark.skip("they need the triggers of Spark 4.2"))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_terminal_summary(terminalreporter):
    yield
    skipped = Counter(report.longrepr[2].removeprefix("Skipped: ") for report in terminalreporter.getreports("skipped"))
    lines = [f"{count:5} tests: {reason}" for reason, count in skipped.most_common()]
    if others := [command for tier, command in COMMANDS.items() if tier not in _chosen_tiers]:
        lines.append(f"The other tiers are those of {' and '.join(others)}.")
    if not CORPUS.is_dir():
        lines.append("With the corpus, its tests become about 1,000, and mutation tests get more inputs.")
    if not LONG:
        lines.append("Property, mutation and kill tests ran in their short form; LONG=1 runs the long one.")
    if lines:
        terminalreporter.section("left out")
        terminalreporter.line("\n".join(lines))

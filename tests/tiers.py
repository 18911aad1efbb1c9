"""Which tests belong to `make check`, `make test` and `make test-more`.

A test function has a budget of seconds, by the times in durations.json; one that is not in that file counts as fast.

    make check      the first cases of each function that fit the budget, but none in Spark
    make test       those, the cases in Spark that fit, and the slower tests in covering.txt, which add coverage
    make test-more  all others
"""

import json
import re
from collections import Counter, defaultdict
from pathlib import Path
from statistics import mean

import pytest

CHECK, TEST, MORE = TIERS = ("check", "test", "more")
BUDGET = 0.25
SPARK_BUDGET = 2.0
LONGEST = 15.0
"""A test that takes more seconds is in `make test` only if it is marked `essential`."""
DURATIONS = "tests/durations.json"
COVERING = "tests/covering.txt"

OF_TEXT = ("tests/pages/test_docs.py", "tests/test_layers.py", "tests/releases/test_surface.py")
"""These check the text of the project, which coverage does not see. `make test` runs them whole."""

SERVERS = ("brokers", "azure", "minio", "gcs", "hdfs", "webhdfs", "browser")
"""A test that has one of these as a fixture or a parameter is marked `more`."""

_running = []
_seconds = Counter()


def need(tool):
    """Call this before the use of anything but Python, Java and gcc."""
    if _running and _running[-1] in (CHECK, TEST):
        pytest.fail(f"only `make test-more` has {tool}: mark this test `more`", pytrace=False)


def pytest_addoption(parser):
    parser.addoption("--tier", choices=TIERS, help="run only the tests of `make check`, `test` or `test-more`")
    parser.addoption("--store-durations", action="store_true", help=f"write {DURATIONS} from this run")


def pytest_configure(config):
    _running.append(config.option.tier)


def without_group(nodeid):
    """xdist appends the group to an ID."""
    return re.sub(r"@[^\]]*$", "", nodeid)


def split_id(nodeid):
    """The file and the function."""
    return tuple(without_group(nodeid).partition("[")[0].split("::", 1))


def needs_more(item):
    parameters = item.callspec.id.split("-") if hasattr(item, "callspec") else ()
    has_server = any(name in SERVERS for name in (*item.fixturenames, *parameters))
    return has_server or any(map(item.get_closest_marker, ("more", "broker", "kills", "long")))


def assign_tiers(items, durations, covering):
    """The first tier of each test."""
    tiers = dict.fromkeys(items, MORE)
    cases = Counter()
    spark_tests = defaultdict(dict)
    for item in items:
        if needs_more(item):
            continue
        file, function = split_id(item.nodeid)
        cases[file, function] += 1
        seconds = cases[file, function] * durations.get(file, {}).get(function, 0)
        is_essential = item.get_closest_marker("essential") and cases[file, function] == 1
        if file in OF_TEXT or without_group(item.nodeid) in covering:
            tiers[item] = TEST
        if item.get_closest_marker("spark"):
            spark_tests[file][item] = seconds
            if is_essential or seconds <= SPARK_BUDGET:
                tiers[item] = TEST
        elif is_essential or seconds <= BUDGET:
            tiers[item] = CHECK
    # Coverage does not see Spark's workers, so each file runs at least its fastest test in Spark.
    for times in spark_tests.values():
        fastest = min(times, key=times.get)
        if times[fastest] <= LONGEST:
            tiers[fastest] = TEST
    return tiers


def pytest_collection_modifyitems(config, items):
    if tier := config.option.tier:
        durations = json.loads((config.rootpath / DURATIONS).read_text())
        covering = set((config.rootpath / COVERING).read_text().splitlines())
        tiers = assign_tiers(items, durations, covering)
        wanted = (CHECK, TEST) if tier == TEST else (tier,)
        config.hook.pytest_deselected(items=[item for item in items if tiers[item] not in wanted])
        items[:] = [item for item in items if tiers[item] in wanted]


def pytest_runtest_logreport(report):
    if report.when == "call":
        _seconds[report.nodeid] += report.duration


def pytest_terminal_summary(config):
    if config.option.store_durations and not hasattr(config, "workerinput"):
        store_durations(_seconds, config.rootpath / DURATIONS)


def store_durations(seconds, path: Path):
    """The mean of each function's cases, unless all of them fit every budget."""
    functions, durations = defaultdict(list), defaultdict(dict)
    for nodeid, duration in seconds.items():
        functions[split_id(nodeid)].append(duration)
    for (file, function), times in functions.items():
        if sum(times) > BUDGET:
            durations[file][function] = float(f"{mean(times):.2g}")
    path.write_text(json.dumps(durations, indent=0, sort_keys=True) + "\n")

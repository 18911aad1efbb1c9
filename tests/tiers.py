"""Which tests belong to `make check`, `make test` and `make test-more`.

A test function has a budget of seconds in each of the first two. Its first cases that fit run there, by the times in
durations.json, and `make test-more` runs the others. A function that is not in that file runs whole.
"""

import json
from collections import Counter, defaultdict
from pathlib import Path
from statistics import mean

import pytest

CHECK, TEST, MORE = TIERS = ("check", "test", "more")
BUDGETS = {CHECK: 0.25, TEST: 2.0}
LONGEST = 15.0
"""A file's fastest test is in `make test` even beyond the budget, if it takes at most these seconds."""
DURATIONS = "tests/durations.json"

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


def split_id(nodeid):
    """The file and the function. xdist appends the group to an ID."""
    return tuple(nodeid.partition("[")[0].partition("@")[0].split("::", 1))


def needs_more(item):
    parameters = item.callspec.id.split("-") if hasattr(item, "callspec") else ()
    has_server = any(name in SERVERS for name in (*item.fixturenames, *parameters))
    return has_server or any(map(item.get_closest_marker, ("more", "broker", "kills", "long")))


def assign_tiers(items, durations):
    """The first tier of each test. Each file's fastest test in Spark, and its fastest other one, are in `make test`
    unless they take longer than `LONGEST`."""
    tiers, cases, files = dict.fromkeys(items, MORE), Counter(), defaultdict(dict)
    for item in items:
        if needs_more(item):
            continue
        file, function = split_id(item.nodeid)
        cases[file, function] += 1
        seconds = cases[file, function] * durations.get(file, {}).get(function, 0)
        in_spark, pinned = bool(item.get_closest_marker("spark")), item.get_closest_marker("essential")
        fitting = TIERS if pinned and cases[file, function] == 1 else [t for t in BUDGETS if seconds <= BUDGETS[t]]
        tiers[item] = next((tier for tier in fitting if tier != CHECK or not in_spark), MORE)
        files[file, in_spark][item] = seconds
    for times in files.values():
        fastest = min(times, key=times.get)
        if tiers[fastest] == MORE and times[fastest] <= LONGEST:
            tiers[fastest] = TEST
    return tiers


def pytest_collection_modifyitems(config, items):
    if tier := config.option.tier:
        tiers = assign_tiers(items, json.loads((config.rootpath / DURATIONS).read_text()))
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
        if sum(times) > BUDGETS[CHECK]:
            durations[file][function] = float(f"{mean(times):.2g}")
    path.write_text(json.dumps(durations, indent=0, sort_keys=True) + "\n")

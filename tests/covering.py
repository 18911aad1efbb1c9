"""Chooses the slow tests that `make test` needs for its coverage. `make coverage` loads this as a plugin of pytest.

The choice is a greedy set cover. It starts with the branches that the fast tests reach, and adds the test with the most
new branches per second, until no test adds any. Coverage sees neither Spark's workers nor compiled kernels.
"""

import json
import sqlite3
from collections import defaultdict
from contextlib import closing

from tests.tiers import COVERING, DURATIONS, LONGEST, MORE, assign_tiers, needs_more, split_id, without_group


def read_branches(path):
    """The jumps from line to line that each test has made. The API of coverage.py needs a query per test and file."""
    branches = defaultdict(set)
    interned = {}  # There are tens of millions of rows, but few different jumps.
    with closing(sqlite3.connect(path)) as database:
        contexts = database.execute("SELECT id, context FROM context")
        tests = {number: without_group(context.rpartition("|")[0]) for number, context in contexts}
        for row in database.execute("SELECT context_id, file_id, fromno, tono FROM arc"):
            branch = row[1:]
            branches[tests[row[0]]].add(interned.setdefault(branch, branch))
    return branches


def choose(branches, seconds, reached):
    """Choose among the tests in `seconds`, until they reach all of their branches that are not `reached` yet."""
    gains = {test: branches[test] - reached for test in seconds}
    chosen = []
    while gains := {test: gain for test, gain in gains.items() if gain}:
        best = max(gains, key=lambda test: len(gains[test]) / seconds[test])
        chosen.append(best)
        gains = {test: gain - gains[best] for test, gain in gains.items()}
    return sorted(chosen)


def pytest_collection_finish(session):
    root = session.config.rootpath
    durations = json.loads((root / DURATIONS).read_text())
    branches = read_branches(root / ".coverage")
    reached = set(branches[""])  # These are reached by imports.
    seconds = {}
    for item, tier in assign_tiers(session.items, durations, covering=()).items():
        file, function = split_id(item.nodeid)
        if tier != MORE:
            reached |= branches[item.nodeid]
        elif not needs_more(item) and durations[file][function] <= LONGEST:
            seconds[item.nodeid] = durations[file][function]
    (root / COVERING).write_text("".join(f"{test}\n" for test in choose(branches, seconds, reached)))

"""Draws SQL in which some scans end early while others must run to their end.

Each query has the columns `n` and `k`, and one right answer. Spark may choose any rows for a limit, so those rows are
replaced with a constant, and with whether they are rows that the limit could have got. For example:

    SELECT -1 AS n, bigint(k = n % 100) AS k
    FROM (SELECT * FROM (SELECT /*+ COALESCE(1) */ n, k FROM {parts}) WHERE sqrt(n) > 1 LIMIT 5)
    UNION ALL SELECT n, k FROM {large}
"""

import random

ROWS = {"large": 400_000, "parts": 300_000, "events": 200_000, "small": 1000}
"""The tables. Each has the numbers `n` from 0, and `k = n % 100`."""

PUSHED = ("n > 10", "n >= 150000", "k < 50", "k IN (3, 7, 99)")
NOT_PUSHED = ("sqrt(n) > 1", "n % 3 = 1", "hash(n) % 5000 = 0", "string(n) LIKE '%77'", "sqrt(n) > 500")


class QueryDrawer:
    def __init__(self, seed):
        self.random = random.Random(seed)

    def draw(self):
        """Return a query whose tables are named in braces."""
        return self.random.choice([*[self._union] * 3, self._join, self._subquery, self._limit])(depth=2)

    def _any(self, depth):
        kinds = [self._scan, self._scan, self._limit]
        if depth > 0:
            kinds += [self._union, self._join, self._subquery]
        return self.random.choice(kinds)(depth)

    def _scan(self, depth=0, filters=(None, None, None, *PUSHED, *NOT_PUSHED)):
        table = self.random.choices(list(ROWS), [3, 3, 2, 1])[0]
        hint = self.random.choice(["", "", "", "/*+ COALESCE(1) */ ", "/*+ COALESCE(2) */ "])
        scan = f"SELECT {hint}n, k FROM {{{table}}}"
        condition = self.random.choice(filters)
        return scan if condition is None else f"SELECT * FROM ({scan}) WHERE {condition}"

    def _limit(self, depth):
        rows = self._scan(filters=(None, PUSHED[0], *NOT_PUSHED, *NOT_PUSHED[:2] * 3))
        if self.random.random() < 0.25:
            rows = f"{rows} UNION ALL {self._scan()}"
        if self.random.random() < 0.75:
            # A limit of one partition needs no shuffle, so its task runs beside those of the other scans.
            rows = f"SELECT /*+ COALESCE(1) */ * FROM ({rows})"
        count = self.random.choice([1, 5, 5, 3000])
        return f"SELECT -1L AS n, bigint(k = n % 100) AS k FROM (SELECT * FROM ({rows}) LIMIT {count})"

    def _union(self, depth):
        parts = [self._limit(depth), self._scan()]
        if self.random.random() < 0.5:
            parts.append(self._any(depth - 1))
        self.random.shuffle(parts)
        return " UNION ALL ".join(f"({part})" for part in parts)

    def _join(self, depth):
        strategy = self.random.choice(["BROADCAST", "MERGE", "SHUFFLE_HASH"])
        kind = self.random.choice(["INNER", "LEFT", "LEFT SEMI", "LEFT ANTI"])
        few = self.random.choice([self._limit(depth), f"SELECT * FROM ({self._scan()}) ORDER BY n DESC LIMIT 20"])
        joined = f"({self._any(depth - 1)}) a {kind} JOIN (SELECT DISTINCT k FROM ({few})) b ON a.k = b.k"
        return f"SELECT /*+ {strategy}(b) */ a.n, a.k FROM {joined}"

    def _subquery(self, depth):
        inner = self._any(depth - 1)
        conditions = [
            f"EXISTS (SELECT 1 FROM ({inner}) WHERE sqrt(k) >= 1)",
            f"k IN (SELECT k FROM ({inner}) WHERE k < 20)",
            f"k < (SELECT count(*) % 90 + 5 FROM ({inner}))",
        ]
        return f"SELECT * FROM ({self._any(depth - 1)}) WHERE {self.random.choice(conditions)}"

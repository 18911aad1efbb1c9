"""`Prepared`: the one batch type of events on their way into a data file."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

import numpy as np

from pbio_spark.channels.commits.groups import Groups
from pbio_spark.columns import (
    Encoded,
)
from pbio_spark.formats import Format


@dataclass(frozen=True, slots=True)
class Prepared:
    """Events of one format, encoded as items of a file, with their groups.

    Attributes:
        groups: where they are, as if `encoded` were the file.
    """

    format: Format
    encoded: Encoded
    groups: Groups

    def without(self, firsts: Mapping[int, int]) -> Prepared:
        """Leave out the first events of some groups: `firsts` maps the index of a group to how many."""
        if not firsts:
            return self
        rows = self.groups.rows.copy()
        sequences, times = dict(self.groups.sequences), dict(self.groups.event_times)
        for i, count in firsts.items():
            row = rows[i]
            row["count"] -= count
            row["ordinal"] += count
            row["start"] = self.encoded.offsets[row["ordinal"]]
            row["sequence"] += count
            if row["count"]:
                for name, known in (("sequence", sequences), ("event_time", times)):
                    if i in known:
                        known[i] = known[i][count:]
                        row[name] = known[i][0]
        groups = replace(self.groups, rows=rows, sequences=sequences, event_times=times)
        return replace(self, groups=groups.take(np.flatnonzero(rows["count"])))

"""A publisher's first event on a channel with many versions, for `channels`."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from tempfile import TemporaryDirectory

from benchmarks import Row, clock
from pbio_spark import ChannelSpace, evolve

VERSIONS, FIELDS, SECONDS = 50, 20, 1.0
CHANGES = "added fields", "added fields with transforms", "renames"


def time_first_events() -> Iterator[Row]:
    """A new process opens the space and submits one row, without naming its version; first with no cached kernel."""
    for change in CHANGES:
        with TemporaryDirectory() as folder:
            rows = write_versions(folder, change)
            for age, row in (("oldest", rows[0]), ("latest", rows[-1])):
                with TemporaryDirectory() as cache:
                    command = [sys.executable, "-m", __name__, folder, json.dumps(row)]
                    environment = os.environ | {"ECODE_CACHE_DIR": cache}
                    cold, warm = (float(subprocess.check_output(command, env=environment)) for _ in range(2))
                yield Row(f"first event, {age} of {VERSIONS} versions, {change}", "the goal", warm, SECONDS, goal=1)
                yield Row("the same with an empty kernel cache", "", cold, None)


def write_versions(folder: str, change: str) -> list[dict[str, int]]:
    """Returns a row of each version."""
    space, fields = ChannelSpace.create(folder), {f"f{number}": "int32" for number in range(FIELDS)}
    channel, rows = space.create_channel("rows", {"row": fields}), [dict.fromkeys(fields, 1)]
    for number in range(1, VERSIONS):
        changes = {fields.popitem()[0]: f"v{number}"} if change == "renames" else {}
        fields[f"v{number}"] = "int32" if changes else "*int32"
        bare = {"row": fields}
        space.evolve_channel(channel, bare if change == CHANGES[0] else evolve(channel.format, bare, changes=changes))
        rows.append(dict.fromkeys(fields, 1))
    return rows


if __name__ == "__main__":
    start = clock()
    ChannelSpace.open(sys.argv[1]).channel("rows").submit(json.loads(sys.argv[2]))
    print(clock() - start)

"""The first answer: small jobs in a new process, against the same rows as Parquet by pyarrow.

The times are the CPU time of whole processes, as medians. A new container has an empty kernel cache, but has bytecode.
"""

from __future__ import annotations

import os
import resource
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from benchmarks import Row

REPEATS = 5

OURS = "import pbio_spark as pbio\n"
THEIRS = "import pyarrow.parquet as pq\n"
COMMAND = "import sys, pbio_spark.cli as cli\nsys.argv[1:] = {!r}.split()\ncli.main()"
TRIPS = """import pyarrow as pa
def trip(n):
    return {"trip": n, "fare": n / 4 if n % 10 else None, "zone": f"zone {n % 7}", "stops": [1.5] * (n % 3)}
trips = pa.Table.from_pylist([trip(n) for n in range(1000)])
"""
EVOLVE = """
old = {"disk": {"free": "int64", "size": {"type": "float64", "units": "GB"}}}
new = {"disk": {"total": "int64", "used": "int64", "size": {"type": "float64", "units": "MB"}}}
with pbio.open_writer("disk-1.ffs", old) as writer:
    writer.write({"free": 1, "size": 2.0})
with pbio.open_writer("disk-2.ffs", pbio.evolve(old, new, changes={"free": "total - used"})) as writer:
    writer.write({"total": 3, "used": 1, "size": 500.0})
"""
WRITE_PARQUET = THEIRS + TRIPS + "pq.write_table(trips, 'trips.parquet')"
READ_PARQUET = THEIRS + "pq.read_table('trips.parquet')"

JOBS = {
    "write 1,000 rows": (OURS + TRIPS + "pbio.write(trips, 'trips', mode='overwrite')", WRITE_PARQUET),
    "read them": (OURS + "pbio.read_arrow('trips')", READ_PARQUET),
    "read them with a predicate": (OURS + "pbio.read_arrow('trips', predicate='fare > 200')", READ_PARQUET),
    "read them with a filter": (OURS + "pbio.read_arrow('trips', filter='{ return input.trip > 9; }')", READ_PARQUET),
    "pbio convert": (COMMAND.format("convert trips -o converted.parquet"), READ_PARQUET),
    "evolve a type, and write both versions": (OURS + EVOLVE, WRITE_PARQUET),
    "read both as the oldest": (OURS + "pbio.read_arrow('disk-*.ffs', readerFormat='oldest')", READ_PARQUET),
    "pbio cat": (COMMAND.format("cat disk-2.ffs"), READ_PARQUET),
}
"""Our job and its peer. A job may read what an earlier one has written."""


def rows() -> Iterator[Row]:
    with TemporaryDirectory() as name:
        folder = Path(name)
        for what, (ours, theirs) in JOBS.items():
            run(ours, folder)  # which writes the bytecode
            turns = []
            for _ in range(REPEATS):
                shutil.rmtree(folder / "cache", ignore_errors=True)
                turns.append((run(ours, folder), run(theirs, folder), run(ours, folder)))
            cold, peer, warm = map(median, zip(*turns, strict=True))
            yield Row(f"{what}, empty cache", "Parquet", cold, peer, goal=1 / 2)
            yield Row(f"{what}, full cache", "Parquet", warm, peer, goal=1 / 1.6)


def run(job: str, folder: Path) -> float:
    """Return the CPU seconds of a job."""
    (folder / "converted.parquet").unlink(missing_ok=True)
    environment = os.environ | {"ECODE_CACHE_DIR": str(folder / "cache"), "PYTHONDONTWRITEBYTECODE": ""}
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([sys.executable, "-c", job], cwd=folder, env=environment, stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

"""Long histories: the CPU time of a new process that reads a file of each version, against as many of one version.

A version has about 20 fields, and each file has one record. The kernel cache is full. The bound reads the files of one
version, and only compiles and analyses each step of the history, as any planner must.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pbio_spark as pbio
from benchmarks import Row
from benchmarks.records.first_answer import run

VERSIONS = 100
FEW, MANY = 50, 500
READERS = {"oldest": {"readerFormat": "oldest"}, "newest": {"readerFormat": f"reading@{VERSIONS}"}, "a plain read": {}}

READ = """
import logging, pbio_spark as pbio
logging.getLogger("pbio_spark").addHandler(logging.NullHandler())
pbio.read_arrow({folder!r}, **{options})
"""
CHECK_STEPS = """
from pbio_spark.formats.formats_to_graph import formats_to_graph
graph = formats_to_graph(pbio.read_formats({folder!r}))
for step in graph.transforms:
    graph.effects([step.invert() if {is_inverted} else step])
"""

Fields = dict[str, Any]


def rows() -> Iterator[Row]:
    with TemporaryDirectory() as name:
        root = Path(name)
        write_history(root / "single", VERSIONS, "single")
        read_single = READ.format(folder="single", options={})
        single = measure(read_single, root)
        for kind in ("renames", "mixed"):
            write_history(root / kind, VERSIONS, kind)
            for reader, options in READERS.items():
                if kind == "mixed" and not options:  # It is refused, since `length` has had several units.
                    continue
                seconds = measure(READ.format(folder=kind, options=options), root)
                yield Row(f"{VERSIONS} versions, {kind}, {reader}", "one version", seconds, single, goal=1 / 1.5)
            for steps, is_inverted in (("steps", False), ("steps and inverses", True)):
                bound = measure(read_single + CHECK_STEPS.format(folder=kind, is_inverted=is_inverted), root)
                yield Row(f"the bound: only the {steps}", "one version", bound, single)
        entries = write_history(root / "bare", VERSIONS, "renames", is_declared=False)
        seconds = measure(READ.format(folder="bare", options={"transforms": json.dumps(entries)}), root)
        yield Row(f"{VERSIONS} layouts, renames in short entries", "one version", seconds, single, goal=1 / 1.5)

        for count in (FEW, MANY):
            write_history(root / str(count), count, "renames")
        few, many = (measure(READ.format(folder=str(n), options=READERS["oldest"]), root) for n in (FEW, MANY))
        yield Row(f"{MANY} versions, renames, oldest", f"{FEW} versions", many, few, goal=FEW / MANY)


def measure(job: str, root: Path) -> float:
    """Return the CPU seconds of the better of two runs. The first also fills the cache."""
    return min(run(job, root) for _ in range(2))


def write_history(folder: Path, count: int, kind: str, *, is_declared: bool = True) -> list[dict[str, Any]]:
    """Write a file of each version, and return the entries of `transforms` that link them."""
    folder.mkdir()
    fields: Fields = {"length": {"type": "float64", "units": "cm"}, **{f"field_{n}": "float64" for n in range(19)}}
    version: Any = {"reading": fields}
    entries = []
    for number in range(count):
        if number and kind != "single":
            fields, changes = change(fields, number, is_mixed=kind == "mixed")
            entries.append({"changes": changes})
            version = pbio.evolve(version, {"reading": fields}, changes=changes) if is_declared else {"reading": fields}
        with pbio.open_writer(folder / f"{number:03}.ffs", version) as writer:
            writer.write(dict.fromkeys(fields, 1.0))
    return entries


def change(fields: Fields, number: int, *, is_mixed: bool) -> tuple[Fields, dict[str, str | None]]:
    """Return the next version's fields and its changes. A mixed history renames, adds, drops and converts in turn."""
    names = list(fields)
    match number % 4 if is_mixed else 0:
        case 0:
            old, new = names[1 + number % 10], f"name_{number}"
            return {new if name == old else name: type_ for name, type_ in fields.items()}, {old: new}
        case 1:
            return {**fields, f"added_{number}": "float64"}, {}
        case 2:
            return {name: fields[name] for name in names if name != names[-2]}, {names[-2]: None}
    return {**fields, "length": {"type": "float64", "units": ("km", "m", "ft")[number % 3]}}, {}

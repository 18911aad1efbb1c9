"""A state machine over two folders: a sender ships versions to one, and jobs read, compute and write in both.

The model knows the true quantities of each record, and how each version shows them. It has no rule of writing: after a
write that neither fails nor warns, every reader must get the true quantities.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from random import Random

import pyarrow as pa
import pyarrow.compute as pc

import pbio_spark as pbio
from morph import MorphError
from tests.evolution.model import UNITS
from tests.spark import local

LANDING, TABLE = "landing", "table"
KEEP_METADATA = ("scan", "arrow", "spark")
ERRORS = (pbio.PbioError, MorphError)


@dataclass(frozen=True)
class Column:
    """How a version shows a quantity."""

    name: str
    type: str = field(default="float64", compare=False)
    scale: int = 1
    unit: str | None = None

    def show(self, value):
        _, factor, offset = UNITS.get(self.unit, (None, 1, 0))
        shown = None if value is None else (value - offset) / factor * self.scale
        return shown if shown is None or self.type == "float64" else int(shown)


ADDED = {"shop": Column("shop")}
"""What jobs add. No version has it."""


def draw_first(random):
    """A version maps quantities to their columns."""
    return {
        "id": Column("id", "int64"),
        "speed": Column("speed"),
        "temp": Column("temp", unit=random.choice([None, "degF"])),
        "count": Column("count", random.choice(["int32", "uint16"])),
    }


def draw_next(random, old):
    speed, temp = old["speed"], old["temp"]
    changes = [
        {"speed": replace(speed, scale=speed.scale * 100)},
        {"speed": replace(speed, name=f"{speed.name}_")},
        {"temp": replace(temp, unit={"degF": "degC", "degC": "degF"}.get(temp.unit))},
        {"count": replace(old["count"], type="int64")},
        {"gear": Column("gear", "int32")},
    ]
    new = old | random.choice(changes) | random.choice([{}, *changes])
    return new if repr(new) != repr(old) else draw_next(random, old)


def versions_to_format(versions):
    *earlier, new = versions
    type_ = {"trip": {c.name: {"type": c.type, "units": c.unit} if c.unit else c.type for c in new.values()}}
    if not earlier:
        return pbio.Format.of(type_)
    before, after = earlier[-1]["speed"], new["speed"]
    changes = {before.name: after.name + " / 100.0" * (before.scale != after.scale)}
    return pbio.evolve(versions_to_format(earlier), type_, changes=changes)


@dataclass(frozen=True)
class Delivery:
    """The files of one write. They hold the history at least up to the version with the index `newest`."""

    rows: list
    newest: int
    files: frozenset = frozenset()


@dataclass(frozen=True)
class Folder:
    """`first` is the index of the version that has the number 1 here: a bare frame starts its own history."""

    deliveries: tuple = ()
    first: int = 0

    @property
    def rows(self):
        return [row for delivery in self.deliveries for row in delivery.rows]

    @property
    def newest(self):
        return max((delivery.newest for delivery in self.deliveries), default=-1)

    def list_readers(self):
        """Each `readerFormat`, with the index of its version."""
        numbered = {f"trip@{index - self.first + 1}": index for index in range(self.first, self.newest + 1)}
        return {None: self.first, "oldest": self.first, "latest": self.newest, **numbered}

    def find_faults(self, path, versions):
        """What is wrong, by reader."""
        faults = {}
        for reader, index in self.list_readers().items():
            meanings = versions[index:] if reader in (None, "latest") else [versions[index]]
            try:
                table = pbio.read_arrow(path, readerFormat=reader)
            except ERRORS as error:
                faults[reader] = str(error)
                continue
            missing = {"id", "temp", "count"} | {"shop" for row in self.rows if "shop" in row and reader is None}
            wrong = [name for name in table.column_names if not self._is_true(table, name, [*meanings, ADDED])]
            if wrong or not missing <= {*table.column_names}:
                faults[reader] = f"{wrong} of {table.to_pylist()}, but the truth is {self.rows}"
        return faults

    def _is_true(self, table, name, meanings):
        def sort(pairs):
            return sorted((id_, -math.inf if value is None else round(value, 5)) for id_, value in pairs)

        read = sort(zip(table["id"].to_pylist(), table[name].to_pylist(), strict=True))
        unit = (table.field(name).metadata or {}).get(b"units", b"").decode()
        return any(
            read == sort((row["id"], column.show(row.get(quantity))) for row in self.rows)
            for version in meanings
            for quantity, column in version.items()
            if column.name == name and unit in ("", column.unit)
        )


@dataclass(frozen=True)
class Job:
    """It takes the rows with one `id`, and appends them; or without one, it rewrites its folder."""

    source: str
    target: str
    reader: str | None
    engine: str
    action: str
    id: int | None
    names_version: bool

    def run(self, root, spark=None, meanwhile=lambda: None):
        """Returns the names of the columns that it wrote."""
        reading = {"readerFormat": self.reader, "predicate": None if self.id is None else f"id = {self.id}"}
        writing = {"writeFormat": self.reader} if self.names_version else {"formatName": "trip"}
        mode = "overwrite" if self.id is None else "append"
        if self.engine == "spark":
            reading = {name: value for name, value in reading.items() if value}
            frame = self._compute_in_spark(spark.read.format("pbio").options(**reading).load(str(root / self.source)))
            # Spark logs in another process, so the same plan is made here for its warning.
            local.source(root / self.target, **writing).writer(frame.schema, False).job.placement.warn("Spark")
            frame.coalesce(1).write.format("pbio").mode(mode).options(**writing).save(str(root / self.target))
            return frame.columns
        frame = pbio.scan(root / self.source, **reading)
        meanwhile()
        frame = frame if self.engine == "scan" else self._compute(frame.to_arrow())
        names = frame.schema.names
        if self.engine == "pandas":
            frame = frame.to_pandas()
        elif self.engine == "polars":
            import polars as pl

            frame = pl.from_arrow(frame)
        pbio.write(frame, root / self.target, mode=mode, **writing)
        return names

    def _compute(self, table):
        computed = {
            "double": {name: pc.multiply(table[name], 2.0) for name in table.column_names if "speed" in name},
            "touch": {"temp": pc.add(table["temp"], 0.0)},
            "widen": {"count": table["count"].cast("int64")},
            "null": {"count": pa.nulls(len(table), table["count"].type)},
            "add": {"shop": pa.array([7.0] * len(table))},
        }
        for name, values in computed.get(self.action, {}).items():
            index = table.schema.get_field_index(name)
            table = table.append_column(name, values) if index < 0 else table.set_column(index, name, values)
        return table

    def _compute_in_spark(self, frame):
        from pyspark.sql.functions import expr

        computed = {
            "double": {name: f"{name} * 2" for name in frame.columns if "speed" in name},
            "touch": {"temp": "temp + 0"},
            "widen": {"count": "bigint(count)"},
            "null": {"count": "nullif(count, count)"},
            "add": {"shop": "7.0D"},
        }
        return frame.withColumns({name: expr(text) for name, text in computed.get(self.action, {}).items()})

    def compute_truth(self, row, names):
        changed = {"double": {"speed": row["speed"] * 2}, "null": {"count": None}, "add": {"shop": 7.0}}
        row = row | changed.get(self.action, {})
        return {quantity: value for quantity, value in row.items() if quantity in ("speed", *names)}


class Pipeline:
    def __init__(self, root, seed, engines=("scan", "arrow", "arrow", "pandas", "pandas", "polars")):
        self.root, self.random, self.engines = root, Random(seed), engines
        self.versions, self.folders = [draw_first(self.random)], {LANDING: Folder(), TABLE: Folder()}
        self.log, self._sent = [], 0
        (root / LANDING).mkdir(parents=True)
        self.send()

    def send(self):
        """The sender may ship a new version, and old senders live on."""
        index = self.random.randrange(len(self.versions))
        if self._sent and len(self.versions) < 4 and self.random.random() < 0.8:
            index = len(self.versions)
            self.versions.append(draw_next(self.random, self.versions[-1]))
        id_ = self._sent = self._sent + 1
        version, truth = self.versions[index], {"id": id_, "speed": id_ + 0.5, "temp": 5.0 * id_, "count": 3, "gear": 4}
        with pbio.open_writer(
            self.root / LANDING / f"{id_}.ffs", versions_to_format(self.versions[: index + 1])
        ) as file:
            file.write({column.name: column.show(truth[quantity]) for quantity, column in version.items()})
        self.log.append(f"sent {id_} as version {index + 1}: {[*version.values()][1:]}")
        self._deliver(LANDING, [{quantity: truth[quantity] for quantity in version}], index)

    def expire(self, name):
        oldest, *others = self.folders[name].deliveries or [None]
        if others:
            for file in oldest.files:
                (self.root / name / file).unlink()
            self.folders[name] = replace(self.folders[name], deliveries=tuple(others))
            self.log.append(f"the oldest files of {name} expire")

    def _deliver(self, name, rows, newest):
        folder = self.folders[name]
        files = {path.name for path in (self.root / name).glob("*.ffs")}.difference(
            *(d.files for d in folder.deliveries)
        )
        self.folders[name] = replace(folder, deliveries=(*folder.deliveries, Delivery(rows, newest, frozenset(files))))

    def draw_job(self):
        choose = self.random.choice
        source = choose([LANDING, LANDING, TABLE if self.folders[TABLE].deliveries else LANDING])
        target, engine = choose([source, TABLE]), choose(self.engines)
        reader = choose(["latest", *self.folders[source].list_readers()])
        action = "keep" if engine == "scan" else choose(["keep", "double", "touch", "widen", "null", "add"])
        rewrites = source == target and engine != "spark" and self.random.random() < 0.3
        id_ = None if rewrites else choose(self.folders[source].rows)["id"]
        job = Job(source, target, reader, engine, action, id_, "@" in (reader or "") and self.random.random() < 0.7)
        return job if self._can_be_known(job) else self.draw_job()

    def _can_be_known(self, job):
        """Nothing can tell that bare rows mean something which their target has never heard of, or the reverse."""
        source, target = self.folders[job.source], self.folders[job.target]
        index = source.list_readers()[job.reader]
        if source is target:
            return True
        if job.reader is None and len(self.versions) > 1:
            return job.engine in KEEP_METADATA and target.first == 0
        is_bare = job.engine not in KEEP_METADATA
        return not target.deliveries or (target.first <= index and (index <= target.newest or not is_bare))

    def run(self, job, spark=None):
        """Run a job, and note what it has written. The sender goes on beside a compaction."""
        self.log.append(job)
        source, target = self.folders[job.source], self.folders[job.target]
        is_compaction = (job.id, job.engine, job.target) == (None, "scan", LANDING)
        names = job.run(self.root, spark, self.send if is_compaction else lambda: None)
        index = source.list_readers()[job.reader]
        if job.id is None:
            self.folders[job.target] = replace(
                target, deliveries=self.folders[job.target].deliveries[len(target.deliveries) :]
            )
        if job.engine not in KEEP_METADATA and not job.names_version:
            if target.deliveries:
                index = self.versions.index(self.versions[index], target.first)  # which looks and means the same
            else:
                self.folders[job.target] = replace(target, first=index)
        self._deliver(
            job.target, [job.compute_truth(row, names) for row in source.rows if job.id in (None, row["id"])], index
        )

    def find_faults(self, name):
        return self.folders[name].find_faults(self.root / name, self.versions) if self.folders[name].deliveries else {}

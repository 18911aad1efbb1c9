"""A state machine over folders and channels: a sender ships versions to one, and jobs read, compute and write in all.

The model knows the true quantities of each record, and how each version shows them. It has no rule of writing: after a
job that does not fail, every reader must get the true quantities.

For example, a record has the speed 1.5, which version 2 shows as 150. A job reads it as version 2, doubles it, and
appends it. A reader of version 1 must then get 1.5 and 3.0.
"""

from __future__ import annotations

import json
import math
import re
import shutil
from dataclasses import dataclass, field, replace
from functools import cache
from random import Random

import pyarrow as pa
import pyarrow.compute as pc

import pbio_spark as pbio
from pbio_spark.spark.arrow import spark_to_arrow
from tests.evolution.model import UNITS
from tests.evolution.places import ERRORS, QUIET, collect_warnings, drop_unset
from tests.spark import by_hand, local

LANDING, TABLE, NEW = "landing", "table", "new"
"""The sender writes to the first place. The last is a folder that no job finds in existence."""

CHANNEL = "trips"
"""A place that is a channel is a space of its own, with one channel of this name."""

SPARK_ENGINES = ("spark", "spark without a JVM")
KEEP_METADATA = ("scan", "arrow", *SPARK_ENGINES)
ENGINES = ("scan", "arrow", "arrow", "pandas", "pandas", "polars", "spark without a JVM")

GEAR = 4
"""The gear of every record that has one."""

HISTORIES = 16
"""The number of histories from which runs draw. They are few, so that runs share their plans and kernels."""


# Versions


@dataclass(frozen=True)
class Column:
    """How a version shows a quantity. Columns that compare equal have one meaning."""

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


def versions_to_formats(versions):
    """Make the format of each version, by evolving it from the one before."""
    formats = []
    for index, version in enumerate(versions):
        fields = {c.name: {"type": c.type, "units": c.unit} if c.unit else c.type for c in version.values()}
        if not formats:
            formats.append(pbio.Format.of({"trip": fields}))
            continue
        before, after = versions[index - 1]["speed"], version["speed"]
        changes = {before.name: after.name + " / 100.0" * (before.scale != after.scale)}
        formats.append(pbio.evolve(formats[-1], {"trip": fields}, changes=changes))
    return formats


@cache
def draw_history(number):
    """Return the four versions of one history of the pool, and their formats."""
    random = Random(f"history {number}")
    versions = [draw_first(random)]
    while len(versions) < 4:
        versions.append(draw_next(random, versions[-1]))
    return versions, versions_to_formats(versions)


def has_two_meanings(versions):
    """Whether the name of a column has different meanings in some of these versions."""
    columns = {column for version in versions for column in version.values()}
    return len({column.name for column in columns}) < len(columns)


# What a place holds


@dataclass(frozen=True)
class Delivery:
    """The rows of one write. In a folder, its files hold the history at least up to the version with index `newest`."""

    rows: list
    newest: int
    files: frozenset = frozenset()


@dataclass(frozen=True)
class Contents:
    """What the model knows of a folder or a channel. Versions are given by their index in the history.

    Attributes:
        first: the version that has the number 1 here. Rows without a history start their own.
        adopted: the type of a channel; None for a folder.
        is_whole: whether the place began with the sender's history, and not with a plain type.
        is_export: whether it began with a plain copy of a channel. Later rows may then be converted to that version.
        is_reshaped: whether a job that names no version has added or widened a column, which is no part of the history.
    """

    deliveries: tuple = ()
    first: int = 0
    adopted: int | None = None
    is_whole: bool = True
    is_export: bool = False
    is_reshaped: bool = False

    @property
    def is_channel(self):
        return self.adopted is not None

    @property
    def is_new(self):
        return not (self.deliveries or self.is_channel)

    @property
    def has_history(self):
        return self.is_whole and not self.is_new

    @property
    def rows(self):
        return [row for delivery in self.deliveries for row in delivery.rows]

    @property
    def latest(self):
        """The last version in which any rows have been written."""
        return max((delivery.newest for delivery in self.deliveries), default=-1)

    @property
    def newest(self):
        """The last version that the place is sure to have."""
        if self.is_channel:
            return self.adopted
        return self.first if self.is_export else self.latest

    def has_version(self, index):
        return self.first <= index <= self.newest

    def list_readers(self):
        """Each `readerFormat`, with the index of its version."""
        numbered = {f"trip@{index - self.first + 1}": index for index in range(self.first, self.newest + 1)}
        plain = self.newest if self.is_channel else self.first
        return {None: plain, "oldest": self.first, "latest": self.newest, **numbered}

    def find_fault(self, path, versions, reader):
        """Read the place, and describe what differs from the true quantities; None if nothing does."""
        index = self.list_readers()[reader]
        meanings = versions[index:] if reader in (None, "latest") else [versions[index]]
        if self.is_channel and reader is None:
            meanings = [versions[index]]
        try:
            table = pbio.read_arrow(path, readerFormat=reader, channel=CHANNEL if self.is_channel else None)
        except ERRORS as error:
            return None if self._must_name_version(versions, reader, error) else str(error)
        needed = {"id", "temp", "count"}
        if reader is None and not self.is_channel and any("shop" in row for row in self.rows):
            needed.add("shop")
        table = table.drop_columns({"part"} & {*table.column_names})  # a copy of a field, by which a job partitions
        wrong = [name for name in table.column_names if not self._is_true(table, name, [*meanings, ADDED])]
        if wrong or not needed <= {*table.column_names}:
            return f"{wrong} of {table.to_pylist()}, but the truth is {self.rows}"
        return None

    def _must_name_version(self, versions, reader, error):
        """Whether a read is rightly refused, since it does not say which of several things it means."""
        if error.code == "PBIO_TWO_MEANINGS":
            return reader in (None, "latest") and has_two_meanings(versions[: max(self.latest, self.newest) + 1])
        if error.code == "PBIO_UNSTABLE_NUMBER":  # Plain types of other columns have no numbers.
            return self.is_reshaped and not self.is_whole
        return error.code == "PBIO_SEVERAL_FORMATS" and reader == "latest" and self.is_reshaped

    def _is_true(self, table, name, meanings):
        # Rows that were converted to a version without `gear` have lost it.
        unsure = {row["id"] for row in self.rows if row.get("may_lack_gear")} if name == "gear" else set()

        def sort(pairs):
            numbers = ((id_, -math.inf if value is None else round(value, 5)) for id_, value in pairs)
            return sorted((id_, -math.inf if id_ in unsure and value == GEAR else value) for id_, value in numbers)

        read = sort(zip(table["id"].to_pylist(), table[name].to_pylist(), strict=True))
        unit = (table.field(name).metadata or {}).get(b"units", b"").decode()
        return any(
            read == sort((row["id"], column.show(row.get(quantity))) for row in self.rows)
            for version in meanings
            for quantity, column in version.items()
            if column.name == name and unit in ("", column.unit)
        )


# Jobs


@dataclass(frozen=True)
class Job:
    """It takes the rows with one `id`, and appends them; or without one, it rewrites its folder.

    Attributes:
        names_version: whether its write names the version that its read names.
    """

    source: str
    target: str
    reader: str | None
    engine: str
    action: str
    id: int | None
    names_version: bool

    @property
    def is_frame(self):
        """Whether its rows pass through pandas or Polars, which keep neither units nor version tags."""
        return self.engine not in KEEP_METADATA

    @property
    def may_need_hint(self):
        """Whether its rows are not simply those of the version that it names."""
        return self.names_version and self.action in ("add", "partition")

    def read(self, path, options, spark=None):
        """Read and compute the rows. The result is a scan, an Arrow table, or a frame of Spark."""
        predicate = None if self.id is None else f"id = {self.id}"
        options = drop_unset({"readerFormat": self.reader, "predicate": predicate, **QUIET, **options})
        if self.engine not in SPARK_ENGINES:
            scan = pbio.scan(path, **options)
            return scan if self.engine == "scan" else self._compute(scan.to_arrow())
        # Spark logs in other processes, so for its doubts even a job with a session first reads here.
        source = local.source(path, **options)
        schema = source.schema()
        rows = [row for batch in local.batches(source.reader(schema)) for row in batch.to_pylist()]
        if spark is None:
            return self._compute(pa.Table.from_pylist(rows, spark_to_arrow(schema)))
        return self._compute_in_spark(spark.read.format("pbio").options(**options).load(str(path)))

    def write(self, rows, path, options):
        """Write what `read` has returned. For a channel, the options are those of Spark's writer."""
        mode = "overwrite" if self.id is None else "append"
        if self.engine == "spark":
            rehearsal = path.with_name(f"{path.name}-rehearsal")
            shutil.rmtree(rehearsal, ignore_errors=True)
            if path.exists():
                shutil.copytree(path, rehearsal)
            table = pa.Table.from_pylist([row.asDict() for row in rows.collect()], spark_to_arrow(rows.schema))
            replace(self, engine="spark without a JVM").write(table, rehearsal, options)
            rows.coalesce(1).write.format("pbio").mode(mode).options(**options).save(str(path))
        elif self.engine == "spark without a JVM":
            write = by_hand.write if "channel" in options else by_hand.save
            write(path, *rows.combine_chunks().to_batches(), **options)
        elif "channel" in options:
            space = pbio.ChannelSpace.open(path, concentrator="off", strict=options.get("strict"))
            space.channel(CHANNEL).submit(self._to_frame(rows), format=options.get("writeFormat"))
        else:
            pbio.write(self._to_frame(rows), path, mode=mode, **options)

    def follow_hint(self, hint, rows, options):
        """Return the rows and the options that an error asks for; None if it spells none out."""
        if re.search('nulls="?mask', hint) and "nulls" not in options and "channel" not in options:
            return rows, options | {"nulls": "mask"}
        if not self.may_need_hint:
            return None
        if self.action == "add" and "writeFormat" in options and (step := re.search(r"transforms=(\[.*\])", hint)):
            options = dict(options)
            version = options.pop("writeFormat")
            if "FORMAT" in step[1]:  # the hint stands for the result of `evolve` that the job holds
                options["transforms"] = [
                    entry | {"to": version} for entry in json.loads(step[1].replace("FORMAT", "0"))
                ]
            else:
                options["transforms"] = step[1] if self.engine in SPARK_ENGINES else json.loads(step[1])
            return rows, options | dict(re.findall(r"(formatName)=(\w+)", hint))
        if self.action == "partition" and "copy" in hint and "part" not in rows.column_names:
            return rows.append_column("part", rows["count"]), options | {"partitionColumns": "part"}
        return None

    def _to_frame(self, rows):
        if self.engine == "polars":
            import polars as pl

            return pl.from_arrow(rows)
        return rows.to_pandas() if self.engine == "pandas" else rows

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
        return {quantity: value for quantity, value in row.items() if quantity in ("speed", "may_lack_gear", *names)}


@dataclass
class Report:
    """What the user of a job hears.

    Attributes:
        error: what has ended the job, if anything has.
    """

    read_warnings: list = field(default_factory=list)
    write_warnings: list = field(default_factory=list)
    error: Exception | None = None

    @property
    def warnings(self):
        return self.read_warnings + self.write_warnings

    @property
    def outcome(self):
        return "refused" if self.error else "silent"


# The state machine


class Pipeline:
    """
    Attributes:
        root: the folder of all places. It changes when a job is undone.
        shipped: how many versions the sender has used.
        log: what has happened, for the report of a failure.
    """

    def __init__(self, root, seed, engines=ENGINES, history=None, channels=None):
        """`history` is a list of versions, and `channels` has the names of places. By default both are drawn."""
        self.random, self.engines, self.log = Random(seed), engines, []
        self.root = root / "0"
        self._sent = self._copies = self.shipped = 0
        if history is None:
            self.versions, self.formats = draw_history(self.random.randrange(HISTORIES))
        else:
            self.versions, self.formats = history, versions_to_formats(history)
        if channels is None:
            channels = self.random.choice([(), (), (), (LANDING,), (TABLE,), (LANDING, TABLE)])
        self.places = dict.fromkeys((LANDING, TABLE, NEW), Contents())
        (self.root / LANDING).mkdir(parents=True)
        for name in channels:
            pbio.ChannelSpace.create(self.root / name)
            self.open_channel(name, 0)
        self.send(0)

    def open_channel(self, name, index):
        """Open a channel as a program of one version does. A later version evolves it."""
        contents = self.places[name]
        if not contents.is_channel or contents.adopted < index:
            self.log.append(f"the channel {name} adopts version {index + 1}")
            self.places[name] = replace(contents, adopted=index)
        space = pbio.ChannelSpace.open(self.root / name, concentrator="off")
        return space.create_channel(CHANNEL, self.formats[index], exist_ok=True)

    def send(self, index=None):
        """Send one record. The sender may ship a new version, and old senders live on."""
        if index is None:
            is_new = self.shipped < len(self.versions) and self.random.random() < 0.8
            index = self.shipped if is_new else self.random.randrange(self.shipped)
        self.shipped = max(self.shipped, index + 1)
        id_ = self._sent = self._sent + 1
        version = self.versions[index]
        truth = {"id": id_, "speed": id_ + 0.5, "temp": 5.0 * id_, "count": 3, "gear": GEAR}
        row = {column.name: column.show(truth[quantity]) for quantity, column in version.items()}
        if self.places[LANDING].is_channel:
            self.open_channel(LANDING, index).submit(row)
        else:
            with pbio.open_writer(self.root / LANDING / f"sent-{id_}.ffs", self.formats[index]) as file:
                file.write(row)
        self.log.append(f"sent {id_} as version {index + 1}: {row}")
        self._deliver(LANDING, [{quantity: truth[quantity] for quantity in version}], index)

    def age(self, name):
        """The oldest files of a folder expire. A channel adopts the next version that the sender has shipped."""
        contents = self.places[name]
        if contents.is_channel:
            self.open_channel(name, min(contents.adopted + 1, self.shipped - 1))
        elif len(contents.deliveries) > 1:
            oldest, *others = contents.deliveries
            for file in oldest.files:
                (self.root / name / file).unlink()
            self.places[name] = replace(contents, deliveries=tuple(others))
            self.log.append(f"the oldest files of {name} expire")

    def _deliver(self, name, rows, newest):
        contents = self.places[name]
        files = {path.name for path in (self.root / name).glob("*.ffs")}
        files = files.difference(*(delivery.files for delivery in contents.deliveries))
        delivery = Delivery(rows, newest, frozenset(files))
        self.places[name] = replace(contents, deliveries=(*contents.deliveries, delivery))

    def draw_job(self):
        choose = self.random.choice
        source = choose([LANDING, TABLE if self.places[TABLE].deliveries else LANDING, LANDING])
        contents, engine = self.places[source], choose(self.engines)
        reader = choose(["latest", *contents.list_readers()])
        names_version = "@" in (reader or "") and self.random.random() < 0.7
        target = choose([source, TABLE, NEW] if names_version else [source, TABLE])
        actions = ["keep", "double", "touch", "widen", "null", "add"]
        if target == NEW and engine != "spark":
            actions += ["partition"] * 2
        action = "keep" if engine == "scan" else choose(actions)
        may_rewrite = source == target and not contents.is_channel and engine not in SPARK_ENGINES
        id_ = None if may_rewrite and self.random.random() < 0.3 else choose(contents.rows)["id"]
        job = Job(source, target, reader, engine, action, id_, names_version)

        # The model does not know which version these readers get, if rows of a later one may have been converted.
        is_unclear = contents.latest > contents.newest and (reader == "latest" or contents.is_export)
        if is_unclear or not self.can_write_tell(job):
            return self.draw_job()
        return job

    def can_write_tell(self, job):
        """Whether the rows, the options or the target of a write have enough to tell which version the rows are.

        This is the one limit that the rules admit: a frame has only names and types, and a number means something only
        in its own history. So nothing can tell that a frame is of a version which its target has never heard of.
        """
        source, target = self.places[job.source], self.places[job.target]
        if job.source == job.target:
            return True
        if job.reader is None and not source.is_channel and self.shipped > 1:  # the columns are of several versions
            return not job.is_frame and target.first == 0
        if target.is_new or not job.is_frame:
            return True
        if job.names_version:
            return source.first == target.first and (target.is_whole or target.has_version(self._find_index(job)))
        return target.has_version(self._find_index(job))

    def is_right_way(self, job):
        """Whether a job names its version in its read and its write, and both places have the sender's history."""
        places = self.places[job.source], self.places[job.target]
        return job.names_version and all(place.is_whole and not place.is_reshaped for place in places)

    def makes_own_table(self, job):
        """Whether a job's rows may become a new type, which the model cannot follow as a version of the history."""
        source, target = self.places[job.source], self.places[job.target]
        if job.names_version or target.is_channel:
            return False
        is_of_several_versions = job.reader is None and not source.is_channel and self.shipped > 1
        replaces_type = job.is_frame and job.id is None
        return is_of_several_versions or replaces_type or (job.action == "widen" and not target.has_history)

    def exceeds_channel(self, job):
        """Whether a job gives a channel more than the format that it names can hold: a further column, or a null.

        Only a folder makes a wider format for such rows.
        """
        if not self.places[job.target].is_channel:
            return False
        has_gear = "gear" in self.versions[self._find_index(job)]
        rows = [row for row in self.places[job.source].rows if row["id"] == job.id]
        has_gaps = any(
            row["count"] is None or (has_gear and ("gear" not in row or "may_lack_gear" in row)) for row in rows
        )
        return has_gaps or job.action in ("add", "null")

    def _find_index(self, job):
        return self.places[job.source].list_readers()[job.reader]

    def _list_write_options(self, job):
        target, index = self.places[job.target], self._find_index(job)
        options = {"channel": CHANNEL} if target.is_channel else {}
        if job.action == "partition":
            options["partitionColumns"] = "count"
        if not job.names_version:
            return options if target.is_channel else options | {"formatName": "trip"}
        # A place knows only its own numbers. A job that brings no history gives it the result of `evolve` instead.
        brings_history = job.engine in SPARK_ENGINES or not (job.is_frame or target.is_channel)
        is_number_known = brings_history or target.has_version(index) or not self.places[job.source].is_whole
        return options | {"writeFormat": job.reader if is_number_known else self.formats[index]}

    def run(self, job, strict=True, spark=None):
        """Run a job, note what it has written, and return its report. The sender goes on beside a compaction."""
        self.log.append(f"{job}, strict" if strict else job)
        source, target, report = self.places[job.source], self.places[job.target], Report()
        index = self._find_index(job)
        strictness = {} if strict else {"strict": False}
        reading = strictness | ({"channel": CHANNEL} if source.is_channel else {})
        writing = strictness | self._list_write_options(job)
        try:
            with collect_warnings() as report.read_warnings:
                rows = job.read(self.root / job.source, reading, spark)
            if (job.id, job.engine, job.target) == (None, "scan", LANDING):
                self.send()
            with collect_warnings() as report.write_warnings:
                self._write(job, rows, writing)
        except ERRORS as error:
            report.error = error
        else:
            truths = [job.compute_truth(row, rows.schema.names) for row in source.rows if job.id in (None, row["id"])]
            self._note_written(job, truths, index, target)
        self.log += [*report.warnings, report.error or report.outcome]
        return report

    def _write(self, job, rows, options):
        try:
            job.write(rows, self.root / job.target, options)
        except ERRORS as error:
            advice = job.follow_hint(str(error), rows, options) if job.names_version else None
            if advice is None:
                raise
            self.log.append(f"the job follows the hint of {error}")
            self._write(job, *advice)

    def _note_written(self, job, truths, index, before):
        """Note the rows of a job, which it read as the version `index`. `before` is its target at its start."""
        source, target = self.places[job.source], self.places[job.target]
        if job.id is None:
            target = replace(target, deliveries=target.deliveries[len(before.deliveries) :])
        is_bare = job.is_frame and not job.names_version
        is_export = source.is_channel and "@" not in (job.reader or "")
        if before.is_new and (is_bare or is_export):
            target = Contents(first=index, is_whole=False, is_export=not is_bare)
        elif before.is_new and job.names_version and not source.is_whole:
            target = Contents(first=source.first, is_whole=False)
        elif is_bare and self.versions[index] in self.versions[target.first :]:
            index = self.versions.index(self.versions[index], target.first)  # which looks and means the same
        if (target.is_channel or target.is_export) and not target.has_version(index):
            truths = [row | {"may_lack_gear": True} for row in truths]
        if source.is_reshaped or (job.action in ("add", "widen") and not job.names_version):
            target = replace(target, is_reshaped=True)
        self.places[job.target] = target
        self._deliver(job.target, truths, index)

    def describe_stored(self, name):
        """Describe what jobs have stored in a place, so that any change shows."""
        if self.places[name].is_channel:
            info = pbio.ChannelSpace.open(self.root / name, concentrator="off").channel(CHANNEL).info
            return info.format, info.last
        files = (path for path in (self.root / name).rglob("*") if path.is_file())
        return {(path.name, path.stat().st_size) for path in files if not path.name.startswith("sent-")}

    def save(self):
        """Copy all places, and return the function that goes on from that copy."""
        self._copies += 1
        copy = shutil.copytree(self.root, self.root.with_name(str(self._copies)))
        places, shipped = dict(self.places), self.shipped

        def restore():
            self.log.append("the job is undone")
            self.root, self.places, self.shipped = copy, places, shipped

        return restore

    def find_faults(self, name, readers):
        """Return what is wrong with a place, by reader."""
        contents = self.places[name]
        faults = {reader: contents.find_fault(self.root / name, self.versions, reader) for reader in readers}
        return {reader: fault for reader, fault in faults.items() if fault}

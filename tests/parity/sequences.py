"""Draws what a user does in one session, on two folders and two channels whose paths are used again and again.

A job runs, then its source or target changes, and then the same job or a similar one runs. A process that remembers too
much shows that in the second run. Steps are plain values, so a sequence can be printed, and can run in several trees.
"""

import json
import re
import shutil
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from random import Random
from typing import NamedTuple

from py4j.protocol import Py4JJavaError
from pyspark.errors import PySparkException

import pbio_spark as pbio

FOLDERS, CHANNELS = ("logs", "archive"), ("sensors", "outside")
PLACES = FOLDERS + CHANNELS
SPACE = "space"
CHANGES = {"unit": {}, "scale": {"load": "load / 100"}, "rename": {"rh": "humidity"}, "add": {}}
"""The evolutions, each with its `changes`."""


class Version(NamedTuple):
    """A version of the record `sensor`: its first unit of `temp`, its type of `id`, and its evolutions since."""

    unit: str = "degF"
    integer: str = "int64"
    changes: tuple[str, ...] = ()

    @property
    def label(self):
        return f"sensor@{len(self.changes) + 1}"

    def evolve(self, change):
        return self._replace(changes=(*self.changes, change))

    def list_history(self):
        """Return the versions from the first to this one."""
        return [self._replace(changes=self.changes[:count]) for count in range(len(self.changes) + 1)]

    def list_columns(self):
        humidity = "humidity" if "rename" in self.changes else "rh"
        return ("id", "temp", "load", humidity, *["wind"] * ("add" in self.changes))

    def to_type(self):
        other_unit = "degC" if self.unit == "degF" else "degF"
        temp = {"type": "float64", "units": other_unit if self.changes.count("unit") % 2 else self.unit}
        return {"sensor": dict.fromkeys(self.list_columns(), "float64") | {"id": self.integer, "temp": temp}}


@cache
def format_of(version):
    if not version.changes:
        return pbio.Format.of(version.to_type())
    parent = format_of(version.list_history()[-2])
    return pbio.evolve(parent, version.to_type(), changes=CHANGES[version.changes[-1]])


def make_rows(columns, number):
    """Return three rows that no other step has."""
    ids = range(10 * number, 10 * number + 3)
    return [{name: n + place / 4 if place else n for place, name in enumerate(columns)} for n in ids]


def to_ddl(columns):
    return ", ".join(f"{name} {'long' if name == 'id' else 'double'}" for name in columns)


def locate(root, place):
    """Return the path of a place, and the options that select it there."""
    return (str(root / SPACE), {"channel": place}) if place in CHANNELS else (str(root / place), {})


@dataclass(frozen=True)
class Create:
    """Makes a folder or a channel with three rows, after deleting the one that has its name."""

    place: str
    version: Version

    def run(self, root, number):
        if self.place in FOLDERS:
            shutil.rmtree(root / self.place, ignore_errors=True)
            (root / self.place).mkdir()
        else:
            space = pbio.ChannelSpace.open(root / SPACE)
            space.drop_channel(self.place)
            space.create_channel(self.place, format_of(self.version))
        send(root, self.place, self.version, number)


@dataclass(frozen=True)
class CreateSpace:
    """Makes the space with both channels, after deleting the one at its path."""

    version: Version

    def run(self, root, number):
        shutil.rmtree(root / SPACE, ignore_errors=True)
        space = pbio.ChannelSpace.create(root / SPACE)
        for name in CHANNELS:
            space.create_channel(name, format_of(self.version))
            send(root, name, self.version, number)


@dataclass(frozen=True)
class Evolve:
    """Moves a folder or a channel to its next version, and adds three rows of that version."""

    place: str
    version: Version

    def run(self, root, number):
        if self.place in CHANNELS:
            pbio.ChannelSpace.open(root / SPACE).evolve_channel(self.place, format_of(self.version))
        send(root, self.place, self.version, number)


def send(root, place, version, number):
    """Store rows without Spark. The files of a new folder have the names, and often the sizes, of the old ones."""
    rows = make_rows(version.list_columns(), number)
    if place in CHANNELS:
        pbio.ChannelSpace.open(root / SPACE).channel(place).submit(rows, format=format_of(version))
    else:
        with pbio.open_writer(root / place / f"{len(version.changes)}.ffs", format_of(version)) as writer:
            for row in rows:
                writer.write(row)


class Outcome(NamedTuple):
    """What a step has given to its user. Only a job that reads has a schema, with the units in its metadata."""

    error: str | None = None
    schema: dict | None = None
    rows: tuple = ()


@dataclass(frozen=True)
class Job:
    """A query of Spark.

    Attributes:
        source: a place, or the columns of new rows, which state neither a unit nor a version.
        target: a place, or None if the user collects the rows.
        how: `append` or `overwrite` for a batch query, and `sink` or `foreachBatch` for a stream.
        schema: the columns for `.schema()`.
        query: the SQL between the source and the target.
        limit: how many rows the user takes. Any rows are right, so only their number counts.
        checkpoint: the name of a stream's checkpoint.
    """

    source: str | tuple[str, ...]
    target: str | None = None
    how: str = "append"
    reading: dict = field(default_factory=dict)
    writing: dict = field(default_factory=dict)
    schema: tuple[str, ...] = ()
    query: str = ""
    limit: int = 0
    checkpoint: str = ""

    def __repr__(self):
        return f"Job({', '.join(f'{name}={value!r}' for name, value in vars(self).items() if value)})"

    @property
    def is_stream(self):
        return self.how in ("sink", "foreachBatch")

    def run(self, spark, root, number):
        """Return the outcome, which for a failure is its code."""
        try:
            frame = self._load(spark, root, number)
            rows = self._run_stream(frame, root) if self.is_stream else self._run_batch(frame, root)
        except (PySparkException, Py4JJavaError) as error:
            code = re.search(r"\[((?:PBIO|MORPH|ECODE)_\w+)\]", str(error))
            if code is None:
                raise
            return Outcome(code[1])
        schema = frame.schema.jsonValue() if self.source in PLACES else None
        return Outcome(None, schema, ("any",) * len(rows) if self.limit else tuple(sorted(map(repr, rows))))

    def _load(self, spark, root, number):
        if self.source not in PLACES:
            return self._load_new_rows(spark, root, number)
        path, options = locate(root, self.source)
        if self.is_stream:
            options |= {"startingOffsets": "earliest"} if self.source in CHANNELS else {"schemaInference": True}
        reader = (spark.readStream if self.is_stream else spark.read).format("pbio").options(**options, **self.reading)
        frame = (reader.schema(to_ddl(self.schema)) if self.schema else reader).load(path)
        return spark.sql(self.query, rows=frame) if self.query else frame

    def _load_new_rows(self, spark, root, number):
        inbox = root / "inboxes" / (self.checkpoint or str(number))
        inbox.mkdir(parents=True, exist_ok=True)
        (inbox / f"{number}.json").write_text("\n".join(map(json.dumps, make_rows(self.source, number))))
        return (spark.readStream if self.is_stream else spark.read).schema(to_ddl(self.source)).json(str(inbox))

    def _run_batch(self, frame, root):
        if self.target is None:
            return frame.take(self.limit) if self.limit else frame.collect()
        path, options = locate(root, self.target)
        frame.write.save(path, "pbio", "append" if self.is_stream else self.how, **options, **self.writing)
        return []

    def _run_stream(self, frame, root):
        rows = []
        checkpoint = str(root / "checkpoints" / self.checkpoint)
        writer = frame.writeStream.trigger(availableNow=True).option("checkpointLocation", checkpoint)
        if self.how == "foreachBatch":
            query = writer.foreachBatch(lambda batch, _: rows.extend(self._run_batch(batch, root))).start()
        else:
            path, options = locate(root, self.target)
            query = writer.start(path, "pbio", **options, **self.writing)
        try:
            query.awaitTermination()
        finally:
            query.stop()
        return rows


def read_as_stored(part, options):
    """Read a channel by its options, and a file as the version of its records."""
    if not options:
        origins = [row["origin"] for row in pbio.read(part, metadataColumn="origin", columns=["origin"])]
        options = {"readerFormat": origins[0]["format_id"]} if origins else {}
    return pbio.read(part, metadataColumn="origin", **options)


def read_stored(root):
    """Return the rows of each place, each with the ID of its format, which covers the units and the transforms."""
    stored = {}
    for place in PLACES:
        path, options = locate(root, place)
        if not Path(path).exists():
            continue
        if place in CHANNELS:
            parts = [path]
            options["readerFormat"] = pbio.ChannelSpace.open(path).channel(place).format
        else:
            parts = Path(path).glob("*.ffs")  # each alone, since they may have no common table
        rows = [row for part in parts for row in read_as_stored(part, options)]
        stored[place] = sorted(repr(row | {"origin": row["origin"]["format_id"]}) for row in rows)
    return stored


QUERIES = (
    "SELECT * FROM {rows} ORDER BY id DESC LIMIT 4",
    "SELECT id, temp FROM {rows} WHERE temp > 11",
    "SELECT count(*), max(temp), min(id) FROM {rows}",
)


class _Drawing:
    """The steps so far, and the version that each place has after them."""

    def __init__(self, seed):
        self.random = Random(seed)
        self.versions = dict.fromkeys(PLACES, Version())
        self.steps = [CreateSpace(Version()), *(Create(folder, Version()) for folder in FOLDERS)]
        self.jobs = []

    def add_round(self):
        """Add a job, a change of one of its places, and the job again."""
        is_known = self.jobs and self._happens(0.2)
        job = self._rewrite(self.random.choice(self.jobs)) if is_known else self._draw_job()
        self._add_job(job)
        places = [place for place in (job.source, job.target) if place in PLACES]
        changes = [self._add_change(self.random.choice(places)) for _ in range(self.random.choice([1, 1, 1, 2]))]
        # Spark ends a worker after an error, so jobs that can only fail are rare.
        names_version = job.source in PLACES or set(job.writing) - {"strict"}
        is_stale = names_version and not all(isinstance(change, Evolve) for change in changes)
        self._add_job(self._rewrite(job) if self._happens(0.85 if is_stale else 0.3) else job)

    def _happens(self, chance):
        return self.random.random() < chance

    def _add_job(self, job):
        self.steps.append(job)
        self.jobs.append(job)

    def _add_change(self, place):
        """Add a step that evolves a place or makes it again, and return that step."""
        version = self.versions[place]
        if self._happens(0.7):
            once = [change for change in ("scale", "rename", "add") if change not in version.changes]
            self.versions[place] = version.evolve(self.random.choice(["unit", "unit", *once]))
            self.steps.append(Evolve(place, self.versions[place]))
            return self.steps[-1]
        others = [Version(unit, integer) for unit in ("degF", "degC") for integer in ("int64", "int32")]
        new = self.random.choice([other for other in others if other != version])
        is_whole_space = place in CHANNELS and self._happens(0.5)
        self.versions |= dict.fromkeys(CHANNELS if is_whole_space else [place], new)
        self.steps.append(CreateSpace(new) if is_whole_space else Create(place, new))
        return self.steps[-1]

    def _draw_job(self):
        choose = self.random.choice
        kind = choose(["read", "read", "write", "write", "copy", "stream in", "stream in", "stream out", "stream on"])
        source, target = self.random.sample(PLACES, 2)
        if kind in ("write", "stream in"):
            source, target = (), choose([target, *CHANNELS])
        if kind in ("read", "stream out"):
            target = None
        if kind.startswith("stream"):
            how = choose(["sink", "foreachBatch"]) if target else "foreachBatch"
            return self._draw_options(Job(source, target, how, checkpoint=f"c{len(self.steps)}"))
        return self._draw_options(
            Job(source, target, choose(["append", "overwrite"]) if target in FOLDERS else "append")
        )

    def _rewrite(self, job):
        """Return a job with options for its places as they are now. A stream may get a new checkpoint."""
        if job.is_stream and self._happens(0.8 if job.source in PLACES else 0.4):
            job = replace(job, checkpoint=f"c{len(self.steps)}")
        return self._draw_options(job)

    def _draw_options(self, job):
        if job.target is None:
            return self._draw_reading(job)
        job = self._draw_copying(job) if job.source in PLACES else self._draw_writing(job)
        return replace(job, writing=job.writing | self._draw_strict())

    def _draw_strict(self):
        return self.random.choice([{}, {}, {}, {"strict": "false"}])

    def _draw_reading(self, job):
        choose = self.random.choice
        version = choose(self.versions[job.source].list_history())
        with_gust = {"sensor": version.to_type()["sensor"] | {"gust": "float64"}}
        temp = {"type": "float64", "units": choose(["degF", "degC"])}
        mine = {"sensor": {"id": "int64", "temp": temp, "share": "float64"}}
        entry = {"from": version.to_type(), "to": mine, "changes": {"share": f"load / {choose([2, 4])}"}}
        readings = [
            {},
            {"readerFormat": choose(["latest", "oldest", version.label, json.dumps(version.to_type())])},
            {"readerFormat": json.dumps(with_gust), "defaults": json.dumps({"gust": choose([0.0, -0.0, 1.5])})},
            {"readerFormat": json.dumps(mine), "transforms": json.dumps([entry])},
        ]
        reading = choose(readings)
        schema = () if reading else choose([(), ("id", "temp", "load"), version.list_columns()])
        job = replace(job, reading=reading | self._draw_strict(), schema=schema, query="", limit=0)
        if job.is_stream or self._happens(0.4):
            return job
        return replace(job, limit=choose([1, 2, 50])) if self._happens(0.3) else replace(job, query=choose(QUERIES))

    def _draw_copying(self, job):
        """Copy the first version if both places have it, and else compute the columns of the target."""
        source, target = (self.versions[place].list_history()[0] for place in (job.source, job.target))
        reading = {"readerFormat": self.random.choice(["oldest", source.label, format_of(source).id.hex()])}
        if source == target:
            return replace(
                job, reading=reading, query="", writing=self.random.choice([{}, {"writeFormat": "sensor@1"}])
            )
        query = "SELECT id + 0 id, temp + 1 temp, load + 1 load, rh + 1 rh FROM {rows}"
        return replace(job, reading=reading, query=query, writing={"writeFormat": format_of(target).id.hex()})

    def _draw_writing(self, job):
        choose = self.random.choice
        version, is_channel = self.versions[job.target], job.target in CHANNELS
        exact = format_of(version).id.hex() if is_channel else json.dumps(version.to_type())
        parent = choose([version.label, "latest", "sensor"]) if is_channel else version.label
        writings = [
            {"writeFormat": choose([version.label, exact])},
            {"transforms": json.dumps([{"to": parent, "changes": choose([{}, {"load": "load * 2"}])}])},
        ]
        has_two_meanings = {"unit", "scale"} & set(version.changes)
        plain = [] if is_channel and has_two_meanings else [{}, {}]
        return replace(job, source=version.list_columns(), writing=choose(writings + plain))


def draw_sequence(seed, jobs):
    """Return the steps that make all places, and then so many jobs with the changes between them."""
    drawing = _Drawing(seed)
    while len(drawing.jobs) < jobs:
        drawing.add_round()
    return drawing.steps

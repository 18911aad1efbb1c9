"""The same records take different routes, and a read as one version must give the model's values on each.

A *trial* draws a chain of versions, and then does one of four things:

    deliver   sends the same records through a folder, a durable channel, a live channel and `from_pbio`
    copy      copies a folder or a channel to another, which may know fewer versions
    export    repeats such a copy each day, while the source evolves
    unite     reads several channels at once, which are at different versions

For each record, the trial notes its *journeys*: the versions in which it may have been stored on its way. A record that
was sent as v1 with a `load` of 0.5, and copied as v2 in percent, has the journey (v1, v2). Read as v1, it must be 0.5.

A write may be refused unless its sender names a version, and then none of its rows may arrive. A write that passes
warns of nothing, and its values are the model's. A read that names no version may be refused for a column with two
meanings.
"""

from __future__ import annotations

import re
from collections import Counter
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from random import Random

import pbio_spark as pbio
from tests.evolution.chains import NAME, Spelling, draw_chain
from tests.evolution.places import ERRORS, QUIET, Channel, Folder, LiveChannel, Topic, collect_warnings
from tests.evolution.reads import flatten, is_same

MISTAKES = ("PBIO_UNKNOWN_OPTION", "PBIO_INTERNAL")
"""These errors refuse nothing: they mean that the call itself is wrong, or the product."""


@dataclass(frozen=True)
class Record:
    """
    Attributes:
        values: by path, as its sender gave them.
        journeys: each begins with the sender's version.
    """

    values: dict
    journeys: tuple

    def pass_through(self, *routes):
        """Return the record after it has been stored in the versions of any one of some routes."""
        return Record(self.values, tuple((*journey, *route) for journey in self.journeys for route in routes))


class Trial:
    """
    Attributes:
        log: what has happened, for the report of a failure.
        faults: pairs of a kind and its details.
        outcomes: how many writes were stored or refused, and how many reads were checked.
    """

    def __init__(self, path, seed, spark=None):
        self.path, self.spark, self.chance = path, spark, Random(seed)
        self.chain = draw_chain(self.chance)
        self.versions, self.types = self.chain.versions, self.chain.types
        self.log, self.faults, self.outcomes = [str(self.chain)], [], Counter()
        self._sent = self._places = 0

    def make_path(self):
        self._places += 1
        return self.path / str(self._places)

    def draw_records(self, version, count=1):
        """Draw new records of a version, and return them by ID."""
        ids = range(self._sent, self._sent + count)
        self._sent += count
        return {id_: Record(self.chain.draw_record(self.chance, version, id_, "nowhere"), ((version,),)) for id_ in ids}

    def to_rows(self, records):
        return [self.chain.to_row(record.values) for record in records.values()]

    def send(self, place, version):
        """Send a new record as a version that the sender names, and return it by its ID."""
        records = self.draw_records(version)
        self.log.append(f"{[*records]} is sent to the {place.kind} as {version}")
        place.send(self.to_rows(records), self.types[version])
        return records

    def create_channel(self, version, kind=Channel, path=None, name="readings"):
        """Create a channel of the first version, and evolve it step by step up to another."""
        self.log.append(f"the {kind.kind} {name} evolves up to {version}")
        channel = kind(path or self.make_path(), self.types[self.versions[0]], name)
        for later in self.versions[1 : version.number]:
            channel.evolve(self.types[later])
        return channel

    def fill_place(self, kind, newest):
        """Make a folder or a channel that has the versions up to one, and return it with its records."""
        place = Folder(self.make_path()) if kind is Folder else self.create_channel(newest)
        older = [version for version in self.versions[: newest.number - 1] if self.chance.random() < 0.6]
        records = {}
        for version in (*older, newest):
            records |= self.send(place, version)
        return place, records

    def name_version(self, version, newest, is_text=False):
        """Spell a version as `readerFormat`, for a place that has the versions up to `newest`."""
        names = [] if is_text else [self.types[version]]
        if version.number <= newest.number:
            if self.chain.spelling is Spelling.ONE_NAME:
                names.append(f"{NAME}@{version.number}")
            if version.number == 1:
                names.append("oldest")
            else:
                names.append(self.types[version].id.hex())
        return self.chance.choice(names)

    def note_fault(self, kind, details):
        self.faults.append((kind, details))

    def write(self, label, write, must_work=False):
        """Run a write, and return `stored` or `refused`."""
        with collect_warnings() as warnings:
            try:
                write()
            except ERRORS as error:
                warnings.append(str(error))
                outcome = "refused"
                if must_work or error.code in MISTAKES:
                    self.note_fault(f"{label}: is refused with {error.code}", str(error))
            else:
                outcome = "stored"
                if warnings:
                    self.note_fault(f"{label}: passes with a warning", warnings[0])
        self.log += [f"{label}: {outcome}", *warnings]
        self.outcomes[f"writes {outcome}"] += 1
        return outcome

    def write_in_any_mode(self, label, write):
        """Run a write with default settings, or with `strict=False`, which lets it guess no more."""
        return self.write(label, write if self.chance.random() < 0.5 else partial(write, strict=False))

    def read(self, label, read):
        """Return the rows of a read, with their values by path; None if it fails, which is a fault."""
        self.outcomes["reads"] += 1
        try:
            return [flatten(row) for row in read()]
        except ERRORS as error:
            self.note_fault(f"{label}: the read fails with {error.code}", str(error))
            return None

    def compare_column(self, rows, records, version, path, may_be_null=()):
        """Describe the first value of a column that is not the model's for a version; None if all are."""
        for row in rows:
            record = records[row["id"]]
            if row["id"] in may_be_null and row.get(path) is None:
                continue
            journeys = [[*journey, version] for journey in record.journeys]
            outcomes = [value for stops in journeys for value in self.chain.list_outcomes(record.values, stops, path)]
            if not any(is_same(path, row.get(path), outcome) for outcome in outcomes):
                return f"{path} of record {row['id']} as {version} is {row.get(path)}, not in {outcomes}"
        return None

    def has_records(self, label, rows, records):
        """Whether a read has given each record once. If not, that is a fault."""
        if rows is None:
            return False
        ids = sorted(row["id"] for row in rows)
        if ids != sorted(records):
            self.note_fault(f"{label}: other records arrive", f"{ids}, not {sorted(records)}")
        return ids == sorted(records)

    def check_version(self, label, read, records, version):
        """Compare a read as one version with the model."""
        rows = self.read(label, read)
        if self.has_records(label, rows, records):
            for path in version.fields:
                if difference := self.compare_column(rows, records, version, path):
                    self.note_fault(f"{label}: a wrong value", difference)
                    return

    def check_place(self, label, place, records, newest):
        """Read a folder or a channel as a version of any age, through any door, and compare it with the model."""
        version = self.chance.choice(self.versions)
        if place.kind == "channel" and self.chance.random() < 0.3:
            self.log.append(f"a subscriber reads the channel as {version}")
            read = partial(place.receive, self.types[version])
        else:
            reader = self.name_version(version, newest)
            self.log.append(f"the {place.kind} is read as {version}, by {describe_reader(reader)}")
            read = partial(place.read, reader)
        self.check_version(label, read, records, version)


def describe_reader(reader):
    return reader if reader is None or isinstance(reader, str) else "its type"


def note_written(stored, records, outcome):
    """Add the records of a write to those of its place."""
    if outcome == "stored":
        stored |= records


def list_offered(read):
    """Return the IDs that the hint offers if a read is refused for two meanings, and else none."""
    try:
        read()
    except pbio.PbioError as error:
        if error.code == "PBIO_TWO_MEANINGS":
            return re.findall(r'readerFormat="?([0-9a-f]{24})', error.hint)
    return []


# Delivering


def deliver(trial, kinds=(Folder, Channel, LiveChannel, Topic)):
    """Send the same records through each kind of place, and read each as the same version."""
    chance = trial.chance
    shape = chance.choice(["dicts", "plain tables", "tagged tables", "tagged tables"])
    versions = chance.sample(trial.versions, chance.randint(1, min(3, len(trial.versions))))
    batches = {version: trial.draw_records(version, 2) for version in versions}
    rows = {version: shape_rows(trial, version, records, shape) for version, records in batches.items()}
    reader, channel_version = chance.choice(trial.versions), chance.choice(trial.versions)
    opens_as_version = chance.random() < 0.3
    trial.log.append(f"{shape} of {versions} are read as {reader}")

    for kind in kinds:
        label, stored = f"{shape} through a {kind.kind}", {}
        if issubclass(kind, Channel):
            place = trial.create_channel(channel_version, kind)
        else:
            place = Topic(trial.make_path(), trial.spark) if kind is Topic else Folder(trial.make_path())
        with ExitStack() as stack:
            if kind is LiveChannel:
                received = stack.enter_context(place.listen(trial.types[reader]))
            for version, records in batches.items():
                if shape == "tagged tables":
                    outcome = write_tagged(trial, label, place, version, rows[version])
                    # A channel of an earlier version may store the rows as that.
                    records = {id_: r.pass_through((), (channel_version,)) for id_, r in records.items()}
                else:
                    send = partial(send_named, place, rows[version], trial.types[version], opens_as_version)
                    outcome = trial.write(label, send, must_work=True)
                note_written(stored, records, outcome)
        if kind is LiveChannel:
            trial.check_version(label, received.copy, stored, reader)
        elif stored:
            trial.check_version(label, partial(place.read, trial.types[reader]), stored, reader)


def shape_rows(trial, version, records, shape):
    """Return records as dicts, as a plain table, or as a table that has been read from a folder or a channel."""
    rows = trial.to_rows(records)
    if shape != "tagged tables":
        return rows if shape == "dicts" else trial.chain.to_table(version, rows)
    origin = Folder(trial.make_path()) if trial.chance.random() < 0.6 else trial.create_channel(version)
    origin.send(rows, trial.types[version])
    reader = trial.name_version(version, version)
    trial.log.append(f"{[*records]} are read from a {origin.kind} as {version}, by {describe_reader(reader)}")
    return origin.scan(reader).to_arrow()


def send_named(place, rows, type_, opens_as_version):
    """A sender on a channel names its version in each call, or once when it opens the channel."""
    if opens_as_version and isinstance(place, Channel):
        place.open(type_).submit(rows)
    else:
        place.send(rows, type_)


def write_tagged(trial, label, place, version, table):
    """Write a table whose tags alone say which version it is."""
    if isinstance(place, LiveChannel):
        return trial.write(label, partial(place.write, table))
    options = {} if isinstance(place, Channel) else {"formatName": trial.chain.get_record_name(version)}
    return trial.write_in_any_mode(label, partial(place.write, table, **options))


# Copying


def copy_rows(trial, label, source, target, means, version, reader, **reading):
    """Copy rows by one of three means: a written scan, an Arrow table, or a frame of Spark.

    If the read is refused for two meanings, it names the `version` that `reader` stands for.
    """
    if list_offered(partial(source.read, reader)):
        reader = "oldest" if version.number == 1 else trial.types[version].id.hex()
    if means == "frame":
        return trial.write_in_any_mode(label, partial(target.save, source.load(reader, **reading)))
    scan = source.scan(reader, **reading)
    return trial.write_in_any_mode(label, partial(target.write, scan if means == "scan" else scan.to_arrow()))


def note_copied(stored, records, outcome, routes):
    """Add copied records to those of their target."""
    note_written(stored, {id_: record.pass_through(*routes) for id_, record in records.items()}, outcome)


def copy(trial):
    """Copy a place, read as one version, to a place that has records of its own, and read that as any version."""
    chance = trial.chance
    source_kind, target_kind = chance.choice([Folder, Channel]), chance.choice([Folder, Channel])
    means = chance.choice(["scan", "table", "frame"])
    label = f"a {means} from a {source_kind.kind} to a {target_kind.kind}"
    newest = chance.choice([trial.versions[-1], *trial.versions[1:]])
    target_newest = chance.choice([trial.versions[0], *trial.versions])
    source, records = trial.fill_place(source_kind, newest)
    target, stored = trial.fill_place(target_kind, target_newest)

    version, reader = newest, chance.choice(["latest", None] if source_kind is Channel else ["latest"])
    if chance.random() < 0.6:
        version = chance.choice([newest, *trial.versions[: newest.number]])
        reader = trial.name_version(version, newest, is_text=means == "frame")
    trial.log.append(f"the source is read as {version}, by {describe_reader(reader)}")
    outcome = copy_rows(trial, label, source, target, means, version, reader)
    routes = [(version,), *((version, known) for known in trial.versions[: target_newest.number])]
    note_copied(stored, records, outcome, routes)
    trial.check_place(label, target, stored, target_newest)


def export(trial):
    """Copy each day's record with the same job, which names no version, while the source evolves."""
    chance = trial.chance
    source_kind, target_kind = chance.choice([Folder, Channel, Channel]), chance.choice([Folder, Folder, Channel])
    means = chance.choice(["scan", "table", "frame"])
    label = f"daily {means}s from a {source_kind.kind} to a {target_kind.kind}"
    first = chance.choice([trial.versions[0], *trial.versions[:-1]])
    source = Folder(trial.make_path()) if source_kind is Folder else trial.create_channel(first)
    target = Folder(trial.make_path()) if target_kind is Folder else trial.create_channel(first)
    reader = "latest" if source_kind is Folder else chance.choice([None, None, "latest"])

    stored, days = {}, trial.versions[first.number - 1 :]
    for version in days:
        if source_kind is Channel:
            source.evolve(trial.types[version])
        records = trial.send(source, version)
        outcome = copy_rows(trial, label, source, target, means, version, reader, predicate=f"id = {min(records)}")
        if outcome == "refused" and version is first:
            trial.note_fault(f"{label}: the first day is refused", "")
        note_copied(stored, records, outcome, [(), (first,)])

    if target_kind is Channel:
        trial.check_place(label, target, stored, first)
    elif stored:
        check_export(trial, label, target, stored, days)


def check_export(trial, label, folder, stored, days):
    """An export need not have a history, so it is read without a version. Each column keeps its first meaning.

    If a column has had two, each version that the hint offers must give the values of one version of the model.
    """
    if offered := list_offered(folder.read):
        for reader in offered:
            rows = trial.read(label, partial(folder.read, reader))
            if trial.has_records(label, rows, stored) and not any(
                fits(trial, rows, stored, one) for one in trial.versions
            ):
                trial.note_fault(f"{label}: a wrong value", f"{rows} as {reader}")
        return
    rows = trial.read(label, folder.read)
    if not trial.has_records(label, rows, stored):
        return
    for path in {path for row in rows for path in row}:
        first = next(version for version in days if path in version.fields)
        lacking = [id_ for id_, record in stored.items() if path not in record.values]
        if difference := trial.compare_column(rows, stored, first, path, may_be_null=lacking):
            trial.note_fault(f"{label}: a wrong value", difference)
            return


def fits(trial, rows, stored, version):
    return not any(trial.compare_column(rows, stored, version, path) for path in version.fields)


# Uniting


def unite(trial):
    """Read several channels of one space together, as a named version and without one."""
    chance, path = trial.chance, trial.make_path()
    current = [chance.choice(trial.versions) for _ in range(chance.randint(2, 3))]
    names, stored, channel_versions = [f"site-{number}" for number in range(len(current))], {}, {}
    for name, version in zip(names, current, strict=True):
        channel = trial.create_channel(version, path=path, name=name)
        records = trial.send(channel, chance.choice([version, *trial.versions[: version.number]]))
        stored |= records
        channel_versions |= dict.fromkeys(records, version)
    selection = chance.choice([{"channels": ",".join(names)}, {"channelPattern": "site-.*"}])

    def read(reader=None):
        return pbio.read_arrow(path, readerFormat=reader, **selection, **QUIET).to_pylist()

    version = chance.choice(trial.versions)
    reader = trial.name_version(version, max(current, key=lambda version: version.number))
    if reader == "oldest" and trial.chain.spelling is Spelling.SCHEMAS:
        reader = trial.types[version]  # `oldest` counts only stored steps, and none leads to the `event` of a schema
    trial.log.append(f"all are read as {version}, by {describe_reader(reader)}")
    trial.check_version("a union as a version", partial(read, reader), stored, version)

    label = "a union without a version"
    if list_offered(read):
        return
    rows = trial.read(label, read)
    if not trial.has_records(label, rows, stored):
        return
    for path_ in {name for version in current for name in version.fields}:
        earliest = next(version for version in trial.versions if version in current and path_ in version.fields)
        lacking = [id_ for id_, version in channel_versions.items() if path_ not in version.fields]
        if difference := trial.compare_column(rows, stored, earliest, path_, may_be_null=lacking):
            trial.note_fault(f"{label}: a wrong value", difference)
            return


ROUTES = (deliver, copy, export, unite)

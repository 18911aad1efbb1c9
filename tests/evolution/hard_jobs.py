"""The jobs that the oracle judges. Each gives the rows of a `HardHistory`, and the version of each column."""

from dataclasses import dataclass, field
from decimal import Decimal
from itertools import count

import pbio_spark as pbio
from morph import MorphError
from tests.evolution.hard_steps import NAME, HardHistory
from tests.evolution.oracle import Oracle
from tests.spark.channels.query import Query

QUIET = {"onUnfilled": "ignore"}


@dataclass
class Result:
    """
    Attributes:
        columns: for each column, its quantity and its version.
        rows: by ID; empty after an error.
        is_table: whether the job names no version, so that it shows the values that a step only limits.
        is_doubted: whether `strict` has refused the job, which then ran without it.
    """

    label: str
    columns: dict
    rows: dict = field(default_factory=dict)
    error: str = ""
    is_table: bool = False
    is_doubted: bool = False


class HardJobs:
    def __init__(self, path, seed, strict="all"):
        self.path = path
        self.strict = strict
        self.history = HardHistory(seed)
        self.oracle = Oracle(self.history)
        self.numbers = range(len(self.history.versions))
        self.records = {}
        """By ID: the version, the row as it is written, and the stored number of each quantity."""
        ids = count()
        for version, fields in enumerate(self.history.versions):
            drawn = {quantity: self.history.draw_numbers(own.storage) for quantity, own in fields.items()}
            for index in range(4):
                numbers = {quantity: drawn[quantity][index] for quantity in fields}
                self._add_record(next(ids), version, numbers)
        self.folder = self._write(path / "all", self.numbers)

    def _add_record(self, id_, version, numbers):
        """A record that ends a program is left out, since it would end the whole read."""
        bias = 3 + id_
        cases = (
            (quantity, version, older, number, bias) for quantity, number in numbers.items() for older in self.numbers
        )
        if any(self.oracle.can_fail(*case) for case in cases):
            return
        row = {"id": id_, "bias": bias} | ({"flags": [id_, 5]} if "volts" in self.history.quantities else {})
        for quantity, own in self.history.versions[version].items():
            value = own.storage.show(numbers[quantity])
            row[own.name] = [value, value] if own.storage.is_array else value
        self.records[id_] = version, row, numbers

    def list_rows(self, version):
        return [row for own, row, _ in self.records.values() if own == version]

    def _write(self, folder, versions):
        folder.mkdir(parents=True, exist_ok=True)
        for version in versions:
            with pbio.open_writer(folder / f"{version}.ffs", self.history.formats[version]) as writer:
                for row in self.list_rows(version):
                    writer.write(row)
        return folder

    def bind(self, *versions):
        """Bind each column to the first of some versions that has it."""
        columns = {}
        for version in versions:
            for quantity, own in self.history.versions[version].items():
                columns.setdefault(own.name, (quantity, version))
        return columns

    def run(self, label, columns, job, *, is_table=False):
        """Run a job under `strict`, and again without it if there is a doubt."""
        result = Result(label, columns, is_table=is_table)
        for strict in (self.strict, False):
            try:
                result.rows = {row["id"]: row for row in job(strict)}
            except (pbio.PbioError, MorphError) as error:
                result.error = f"{error.code}: {error}"
                result.is_doubted |= bool(strict)
            else:
                result.error = ""
                break
        return result

    def list_wrong(self, result):
        """List the values that the oracle refuses. A newer reader's are excused by a doubt."""
        wrong = []
        for id_, row in result.rows.items():
            writer, written, numbers = self.records[id_]
            if row.get("flags") != written.get("flags"):
                wrong.append(f"{result.label}: flags of {written} are {row.get('flags')}")
            for name, (quantity, reader) in result.columns.items():
                if reader > writer and result.is_doubted:
                    continue
                storage = self.history.versions[reader][quantity].storage
                values = row.get(name) if storage.is_array and row.get(name) else [row.get(name)]
                for value in values:
                    if not self._is_right(
                        quantity, writer, reader, numbers.get(quantity), value, written["bias"], result
                    ):
                        wrong.append(f"{result.label}: {name} of {written} of version {writer + 1} is {value!r}")
        return wrong

    def _is_right(self, quantity, writer, reader, stored, value, bias, result):
        storage = self.history.versions[reader][quantity].storage
        found = None if value is None else storage.store(value)
        candidates = [found]
        if isinstance(found, Decimal):  # a table's column may have more decimals than its version
            candidates = [found, int(found), round(found)] * result.is_table
        return any(
            self.oracle.is_right(quantity, writer, reader, stored, one, bias, is_table=result.is_table)
            for one in candidates
        )

    # The jobs

    def read_versions(self):
        for version in self.numbers:
            name = f"{NAME}@{version + 1}"

            def read(strict, name=name):
                return pbio.read_arrow(self.folder, readerFormat=name, strict=strict, **QUIET).to_pylist()

            yield self.run(f"read as {name}", self.bind(version), read)

    def read_table(self):
        def read(strict):
            try:
                return pbio.read_arrow(self.folder, strict=strict, **QUIET).to_pylist()
            except pbio.PbioError as error:
                if error.code != "PBIO_TWO_MEANINGS":
                    raise
            # The tags of the inferred schema bind each column, as those of a catalog table do.
            tagged = pbio.scan(self.folder).schema
            return pbio.read_arrow(self.folder, schema=tagged, strict=strict, **QUIET).to_pylist()

        with_records = sorted({version for version, _, _ in self.records.values()})
        yield self.run("plain read", self.bind(*with_records), read, is_table=True)

    def subscribe(self):
        """Senders of all versions publish to one channel, and a subscriber of each version gets their events."""
        formats = self.history.formats
        space = pbio.ChannelSpace.create(self.path / "space")
        channel = space.create_channel("probes", formats[0])
        for form in formats[1:]:
            channel = space.evolve_channel("probes", form)
        for version, row, _ in self.records.values():
            channel.submit(row, format=formats[version])
        for version in self.numbers:

            def receive(strict, form=formats[version]):
                opened = pbio.ChannelSpace.open(space.root, strict=strict)
                handle = opened.create_channel("probes", form, exist_ok=True)
                with handle.subscribe(start="earliest", on_unfilled="ignore") as subscription:
                    return [dict(event.values) for event in subscription.events()]

            yield self.run(f"subscriber of version {version + 1}", self.bind(version), receive)

    def ingest(self):
        """A stream with a stored schema begins with one version, and then gets the files of the others."""
        first = self.history.chance.choice([version for version in self.numbers if self.list_rows(version)])

        def stream(strict):
            place = self.path / f"ingest {strict}"
            options = {"schemaLocation": str(place / "schema"), "strict": str(strict).lower(), **QUIET}
            query = Query(self._write(place / "in", [first]), **options)
            rows = query.batch()
            others = [version for version in self.numbers if version != first]
            return rows + (Query(self._write(place / "in", others), query.offset, **options).batch() or [])

        yield self.run(f"ingest from version {first + 1}", self.bind(first), stream, is_table=True)

    def write_back(self):
        """The records of one version are copied, without naming it, to a folder that has those of another."""
        source, target = self.history.chance.sample(self.numbers, 2)

        def copy(strict):
            place = self.path / f"copy {strict}"
            scan = pbio.scan(self._write(place / "source", [source]), readerFormat=f"{NAME}@{source + 1}")
            pbio.write(scan, self._write(place / "target", [target]), mode="append", strict=strict)
            reader = self.history.formats[target]
            return pbio.read_arrow(place / "target", readerFormat=reader, strict=strict, **QUIET).to_pylist()

        yield self.run(f"copy of version {source + 1} to {target + 1}", self.bind(target), copy)

    def read_in_spark(self, spark):
        for version in self.numbers:
            name = f"{NAME}@{version + 1}"

            def read(strict, name=name):
                pbio.scan(self.folder, readerFormat=name, strict=strict, **QUIET).to_arrow()  # raises the doubt
                frame = spark.read.format("pbio").options(readerFormat=name, **QUIET).load(str(self.folder))
                return frame.toArrow().to_pylist()

            yield self.run(f"read in Spark as {name}", self.bind(version), read)


JOBS = ("read_versions", "read_table", "subscribe", "ingest", "write_back")

"""What the jobs read and write: the shop's files, and the same rows from the model in Parquet."""

import json
from dataclasses import dataclass, field
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import SparkSession

import pbio_spark as pbio
from tests.everyday.shop import CHANGES, FORMATS, TYPES, VERSIONS, land, orders

SENDERS = {"orders": VERSIONS, "early": [1, 2], "late": [5, 6], "undeclared": [1, 2, 3, 4]}
"""The versions in each folder. Those of `undeclared` were made without `evolve`."""


@dataclass
class Run:
    """One run of a job in an empty folder.

    Attributes:
        pasted: options from a hint. Reads take its `readerFormat`, and writes the others.
    """

    spark: SparkSession
    folder: Path
    pasted: dict = field(default_factory=dict)

    def path(self, name):
        return str(self.folder / name)

    def _read_options(self, version):
        name = f"order@{version}" if isinstance(version, int) else version
        name = self.pasted.get("readerFormat", name)
        return {"readerFormat": name} if name else {}

    def _land(self, source):
        if not Path(self.path(source)).exists():
            land(self.path(source), SENDERS[source], TYPES if source == "undeclared" else FORMATS)
        return self.path(source)

    def read(self, version=None, source="orders"):
        reader = self.spark.read.format("pbio")
        if source == "undeclared":
            reader = reader.option("transforms", json.dumps([{"changes": CHANGES[2]}]))
            version = version and json.dumps(TYPES[version])
        return reader.options(**self._read_options(version)).load(self._land(source))

    def scan(self, version=None):
        return pbio.scan(self._land("orders"), **self._read_options(version))

    def save(self, rows, mode=None, target="out", **options):
        """The folder that the rows were written to."""
        options |= {name: value for name, value in self.pasted.items() if name != "readerFormat"}
        rows.write.format("pbio").save(self.path(target), mode=mode, **options)
        return self.folder / target

    def customers(self):
        return self.spark.sql("VALUES (0, 'Ann'), (1, 'Bo'), (2, 'Cy') AS customers(cust, name)")

    def stream(self, version, **options):
        return self.spark.readStream.format("pbio").load(self.path("in"), **self._read_options(version), **options)

    def drain(self, rows, sink, target, **options):
        writer = rows.writeStream.format(sink).trigger(availableNow=True)
        writer.start(self.path(target), checkpointLocation=self.path("checkpoint"), **options).awaitTermination()


class ParquetRun(Run):
    """A read gives the rows of the model, and a write stores nothing."""

    def read(self, version=None, source="orders"):
        senders = SENDERS[source]
        if version is None:  # each field of any version, as the oldest one has it
            by_version = zip(*(orders(sender, senders) for sender in reversed(senders)), strict=True)
            rows = [{name: value for row in same for name, value in row.items()} for same in by_version]
            for row, newest in zip(rows, orders(max(senders), senders), strict=True):
                row["status"] = newest["status"]  # an enumeration shows all its members
        else:
            rows = orders(version, senders)
        path = self.path(f"{source}-{version}.parquet")
        pq.write_table(pa.Table.from_pylist(rows), path)
        return self.spark.read.parquet(path)

    def save(self, rows, *_, **__):
        return rows

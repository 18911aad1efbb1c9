"""The places that records pass through, each behind the same few calls: a folder, two kinds of channel, and a topic.

Each call is what a user's program does. What Spark would do with the data source is done here without a JVM.
"""

from __future__ import annotations

import json
import logging
import re
from contextlib import contextmanager
from unittest.mock import patch

import pyarrow as pa
from pyspark.sql.types import StructType

import pbio_spark as pbio
from morph import MorphError
from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_spark_json
from pbio_spark.spark.arrow import spark_to_arrow
from tests.spark import by_hand, local

ERRORS = (pbio.PbioError, MorphError)
QUIET = {"onUnfilled": "ignore"}


@contextmanager
def collect_warnings():
    """Yield a list that receives the text of each warning of the product."""
    warnings = []
    handler = logging.Handler(logging.WARNING)
    handler.emit = lambda record: warnings.append(record.getMessage())
    logger = logging.getLogger("pbio_spark")
    logger.addHandler(handler)
    try:
        yield warnings
    finally:
        logger.removeHandler(handler)


def list_doubts(warnings):
    """Keep the warnings that report a doubt about a meaning, which begin with a code."""
    return [warning for warning in warnings if re.match(r"\[PBIO_\w+\] ", warning)]


def drop_unset(options):
    return {name: value for name, value in options.items() if value is not None}


class Stored:
    """A place that a scan can read.

    Attributes:
        path: the folder, or that of the channel's space.
        options: what selects the place under that path.
    """

    def scan(self, reader=None, **options):
        return pbio.scan(self.path, readerFormat=reader, **self.options, **QUIET, **options)

    def read(self, reader=None, **options):
        return self.scan(reader, **options).to_arrow().to_pylist()

    def load(self, reader=None, **options):
        """Read as Spark does, and return one batch whose schema is that of the frame."""
        options = drop_unset({"readerFormat": reader, **self.options, **QUIET, **options})
        schema = local.source(self.path, **options).schema()
        rows = local.load(self.path, schema=schema, **options)
        return pa.RecordBatch.from_pylist(rows, spark_to_arrow(schema))


class Folder(Stored):
    kind = "folder"

    def __init__(self, path):
        self.path, self.options = path, {}
        path.mkdir(parents=True)

    def send(self, rows, type_):
        """Store dicts or a table as a type that the sender names."""
        with pbio.open_writer(self.path / f"{len(list(self.path.iterdir()))}.ffs", type_) as writer:
            writer.write(rows)

    def write(self, rows, **options):
        pbio.write(rows, self.path, mode="append", **drop_unset(options))

    def save(self, batch, **options):
        """Write a frame as Spark does."""
        by_hand.save(self.path, batch, **drop_unset(options))


class Channel(Stored):
    """A durable channel.

    Attributes:
        handle: that of the program which has created the channel, or last evolved it.
    """

    kind = "channel"

    def __init__(self, path, type_, name="readings"):
        self.path, self.name, self.options = path, name, {"channel": name}
        self.space = pbio.ChannelSpace.create(path, exist_ok=True, concentrator="off")
        self.handle = self.space.create_channel(name, type_, live=self.kind == "live channel")

    def evolve(self, type_):
        self.handle = self.space.evolve_channel(self.name, type_)

    def open(self, type_=None, strict=None):
        """Return the handle of a new program, which may be written for one version."""
        space = pbio.ChannelSpace.open(self.path, concentrator="off", **drop_unset({"strict": strict}))
        return space.channel(self.name) if type_ is None else space.create_channel(self.name, type_, exist_ok=True)

    def send(self, rows, type_):
        self.handle.submit(rows, format=type_)

    def write(self, rows, strict=None):
        self.open(strict=strict).submit(rows)

    def save(self, batch, **options):
        by_hand.write(self.path, batch, **self.options, **drop_unset(options))

    def receive(self, type_):
        """Return the rows that a subscriber of one version gets."""
        rows = []
        handlers = {to_key(type_): lambda event: rows.append(event.values)}
        with self.open().subscribe(handlers, start="earliest", on_unfilled="ignore") as subscription:
            subscription.run()
        return rows


class LiveChannel(Channel):
    """All programs share one open space, so each handler has run when `submit` returns."""

    kind = "live channel"

    def open(self, type_=None, strict=None):
        assert strict is None, "only the opening of the space takes it"
        if type_ is None:
            return self.space.channel(self.name)
        return self.space.create_channel(self.name, type_, exist_ok=True, live=True)

    @contextmanager
    def listen(self, type_):
        """Yield a list that receives the rows of a subscriber of one version."""
        rows = []
        handlers = {to_key(type_): lambda event: rows.append(event.values)}
        with self.open().subscribe(handlers, on_unfilled="ignore") as subscription:
            yield rows
            subscription.run()


def to_key(type_):
    """Spell a type so that it can be a key among handlers."""
    return pbio.Format.of(type_) if isinstance(type_, dict) else type_


class Topic:
    """Records in binary values, whose formats are in a store. `from_pbio` decodes them.

    Without a session, the functions that `from_pbio` and `to_pbio` would hand to Spark are called directly.
    """

    kind = "from_pbio"

    def __init__(self, path, spark=None):
        path.mkdir(parents=True)
        self.store, self.options = pbio.FolderStore(path), {"formatStore": str(path)}
        self.spark, self.values = spark, []

    def send(self, rows, type_):
        rows = rows.to_pylist() if isinstance(rows, pa.Table) else rows
        self.values += list(map(pbio.PbioSerializer(type_, self.store), rows))

    def write(self, table, **options):
        schema = StructType.fromJson(json.loads(arrow_to_spark_json(table.schema)))
        options = self.options | drop_unset(options)
        structs = table.to_struct_array().combine_chunks()
        self.values += self._apply(lambda: pbio.to_pbio("value", schema, options), structs)

    def read(self, reader):
        options = self.options | QUIET | {"readerFormat": reader}
        schema = pbio.schema_of_pbio(options=options)
        values = pa.array(self.values, pa.binary())
        return self._apply(lambda: pbio.from_pbio("value", schema, options=options), values)

    def _apply(self, make_column, values):
        if self.spark is None:
            with patch("pbio_spark.functions.arrow_function", lambda function, *_: function):
                return make_column()(values).to_pylist()
        frame = self.spark.createDataFrame(pa.table({"value": values})).coalesce(1)
        results = frame.select(make_column().alias("result")).collect()
        return [row.asDict(recursive=True)["result"] for row in results]

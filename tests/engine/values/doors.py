"""Every way in for a value, and every way out. A way in leaves a file of records, or events on a channel."""

import asyncio
import json
import re
from decimal import Decimal
from itertools import count

import pyarrow.parquet as pq

import pbio_spark as pbio
from pbio_spark.connectors.gateways.evpath import Stone, ThinSettings
from pbio_spark.wire import ItemKind, Scanner
from pbio_spark.wire.writer import FileWriter
from tests.connectors.gateways.evpath.streams import running, thin_stream
from tests.connectors.gateways.grid.spaces import serving


def to_json(value):
    """JSON as a person would write it: decimals are numbers."""
    if isinstance(value, dict):
        return "{" + ", ".join(f'"{name}": {to_json(part)}' for name, part in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(to_json, value)) + "]"
    if isinstance(value, bytes):
        return f'"{value.hex()}"'
    return str(value) if isinstance(value, Decimal) else json.dumps(value, default=lambda one: one.isoformat())


def records_of(path):
    with open(path, "rb") as file:
        scanner = Scanner(file, str(path))
        return [scanner.read(item) for item in scanner.items() if item.kind is ItemKind.DATA]


class Doors:
    """Rows in the format `sent` go in, and come out as the type of `wanted`."""

    def __init__(self, folder, command, sent, wanted):
        self.folder, self._command, self.sent, self.wanted, self._numbers = folder, command, sent, wanted, count()
        self.space = pbio.ChannelSpace.create(folder / "space")
        self.store = self.space.formats
        for form in (sent, wanted):
            self.store.put(form)
        self.like = f"{self.file([])}#{sent.id.hex()}"
        self._as_sent = "--reader-format", sent.id.hex()
        self.reading = {"readerFormat": pbio.record_to_json(wanted.record), "formatStore": self.space.root}

    def command(self, *arguments):
        ran = self._command(*arguments)
        if ran.code:
            raise pbio.PbioError(re.search(r"PBIO_\w+", ran.err)[0], ran.err)
        return ran.out

    def path(self, suffix=".ffs"):
        return self.folder / f"{next(self._numbers)}{suffix}"

    def channel(self, form):
        return self.space.create_channel(f"c{next(self._numbers)}", form)

    def file(self, records):
        with FileWriter(path := self.path()) as writer:
            writer.describe(self.sent)
            for record in records:
                writer.data(self.sent, bytes(record))
        return path

    def lines(self, rows):
        (path := self.path(".jsonl")).write_text("".join(f"{to_json(row)}\n" for row in rows))
        return path

    def read(self, place):
        """The rows that a way in has left."""
        if isinstance(place, pbio.Channel):
            return [event.values for event in place.subscribe({self.wanted: print}, start="earliest").events()]
        return list(pbio.read(place, **self.reading))

    # ways in

    def writer(self, rows):
        with pbio.open_writer(path := self.path(), self.sent) as writer:
            writer.write(rows)
        return path

    def serializer(self, rows):
        return self.file(map(pbio.PbioSerializer(self.sent, self.store), rows))

    def submit(self, rows):
        (channel := self.channel(self.wanted)).submit(rows, format=self.sent)
        return channel

    def convert(self, rows):
        self.command("convert", self.lines(rows), "-o", path := self.path(), "--like", self.like)
        return path

    def publish_lines(self, rows):
        self.command("space", "publish", self.space.root, (channel := self.channel(self.sent)).name, self.lines(rows))
        return channel

    def publish_file(self, rows):
        self.command(
            "space", "publish", self.space.root, (channel := self.channel(self.wanted)).name, self.writer(rows)
        )
        return channel

    def thin_gateway(self, rows):
        stream, channel = thin_stream(self.sent, records_of(self.writer(rows))), self.channel(self.wanted)
        with running(self.space, ThinSettings(stones={3: Stone(channel.name)})) as gateway:
            gateway.send(stream)
        return channel

    def grid_gateway(self, rows):
        async def send():
            producer = pbio.GridProducer({channel.name: self.sent.record})
            async with serving(self.space, archive="*") as address, await producer.connect(address) as connection:
                subscription = await connection.subscribe(channel.name)
                for row in rows:
                    await producer.publish(channel.name, row)
                assert await subscription.unsubscribe() is None

        channel = self.channel(self.sent)
        asyncio.run(send())
        return channel

    WAYS_IN = (writer, serializer, submit, convert, publish_lines, publish_file, thin_gateway, grid_gateway)

    # ways out; text is compared by taking it in again

    def of_lines(self, lines):
        (source := self.path(".jsonl")).write_text("\n".join(lines))
        self.command("convert", source, "-o", path := self.path(), "--like", self.like)
        return self.read(path)

    def deserializer(self, rows):
        return list(map(pbio.PbioDeserializer(self.store, self.wanted), records_of(self.writer(rows))))

    def plain_deserializer(self, rows):
        return self.read(self.writer(map(pbio.PbioDeserializer(self.store), records_of(self.writer(rows)))))

    def json_lines(self, rows):
        self.command("convert", self.writer(rows), "-o", path := self.path(".jsonl"), *self._as_sent)
        return self.of_lines([path.read_text()])

    def parquet(self, rows):
        self.command("convert", self.writer(rows), "-o", path := self.path(".parquet"), *self._as_sent)
        return self.read(self.writer(pq.read_table(path)))

    def tail(self, rows):
        lines = self.command("space", "tail", self.space.root, self.publish_lines(rows).name).splitlines()
        return self.of_lines(json.dumps(json.loads(line)["event"], allow_nan=False) for line in lines)

    def grid_consumer(self, rows):
        async def receive():
            async with serving(self.space) as address, await pbio.GridConsumer.connect(address, types) as consumer:
                events = await consumer.subscribe(name, {"After": "earliest", "Count": len(rows)})
                return [event.values async for event in events]

        name = self.submit(rows).name
        types = {name: self.wanted.record}
        return asyncio.run(receive())

    WAYS_OUT = (deserializer, plain_deserializer, json_lines, parquet, tail, grid_consumer)

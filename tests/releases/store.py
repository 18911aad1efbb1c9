"""Stores some data of every stored format with the release that is imported: `store.py FOLDER BROKER`.

Every release can run it. To cover a new format, add to it; what it stores already is what `test_stored` expects.
"""

import json
import os
import socket
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from importlib.util import find_spec
from pathlib import Path

import pyarrow as pa

import pbio_spark
from pbio_spark.channels import ChannelSpace, Columns, Submission
from pbio_spark.formats.evolve import evolve
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.record_json import json_to_record
from pbio_spark.wire import FileWriter

IS_FIRST_RELEASE = find_spec("pbio_spark.kafka") is None
IS_SINCE_1_0 = hasattr(ChannelSpace, "evolve_channel")
IS_SINCE_1_2 = find_spec("morph.history") is not None
IS_SINCE_1_3 = IS_SINCE_1_2 and find_spec("morph.planning.pins") is not None
IS_SINCE_1_4 = find_spec("pbio_spark.formats.versioning") is not None
IS_SINCE_1_7 = hasattr(pbio_spark, "CodedError")
IS_SINCE_1_8 = IS_SINCE_1_7 and find_spec("pbio_spark.tables.file_stream.forgotten") is not None
IS_SINCE_2_0 = IS_SINCE_1_8 and find_spec("pbio_spark.tables.files.folder_types") is not None
ROOT = "@ROOT@"
"""Stands for the folder of the data in the offsets of streams."""

METER = record_to_format(json_to_record({"meter": {"n": "int64", "site": "string"}}), "sparc")
LATER = evolve(
    METER,
    record_to_format(json_to_record({"meter": {"tenths": "int64", "site": "string"}}), "x86-64"),
    "{ old.n = new.tenths / 10; old.site = new.site; }",
)
SCHEMA = pa.schema([("n", pa.int64()), ("5 min", pa.list_(pa.float64()))])
TYPED = {"at": datetime(2026, 1, 2, tzinfo=UTC), "price": Decimal("19.99"), "raw": b"\0\xff", "v": [0.5]}
SLOW = "{ int i; double s = 0; for (i = 0; i < input.n; i++) s += i * 0.5 + s / 3e9; return 1 / input.n >= 0; }"
WIDE, PRODUCERS = 12_000, 2_000
SENSOR = {"sensor": {"n": "int64", "rh": "float64"}}
LATER_SENSOR = {"sensor": {"n": "int64", "humidity": "float64", "site": "string"}}
RECORD_HIGH = "{ if (input.n <= param.most) return 0; param.most = input.n; return 1; }"
EVEN = "{ return input.n % 2 == 0; }"
PLAIN_DEPTH = {"probe": {"depth": "float64"}}


def in_unit(unit):
    return {"probe": {"depth": {"type": "float64", "units": unit}}}


def meters(*numbers):
    return [{"n": n, "site": f"s{n}"} for n in numbers]


def append(path, *numbers, **options):
    path.parent.mkdir(parents=True, exist_ok=True)
    with FileWriter(path, append=path.exists(), **options) as writer:
        for row in meters(*numbers):
            writer.data(METER, row)


def feed(root, source, *numbers):
    """More rows for one of the streams."""
    if source == "folder":
        append(root / "folder/day=1/a.ffs", *numbers)
    elif source == "channel":
        space = ChannelSpace.create(str(root / source), exist_ok=True)
        space.create_channel("meters", METER, exist_ok=True).submit(meters(*numbers))
    else:
        import adios2

        with adios2.Stream(str(root / source), "a" if (root / source).exists() else "w") as run:
            for n in numbers:
                run.begin_step()
                run.write("n", n)
                run.end_step()


def copy_stream(spark, root, source):
    """Copies what is new in a source into a channel of its name."""
    reader = spark.readStream.format("bp5" if source == "run.bp" else "pbio").schema("n BIGINT")
    if source == "channel":
        reader = reader.options(channel="meters", startingOffsets="earliest")
    writer = reader.load(str(root / source)).writeStream.format("pbio").trigger(availableNow=True)
    writer = writer.options(channel=source, checkpointLocation=str(root / "checkpoints" / source))
    writer.start(str(root / "sink")).awaitTermination()


def copy_to_folder(spark, root):
    """Copies what is new in `unsunk` into the folder `sunk`."""
    writer = spark.readStream.format("pbio").schema("n BIGINT").load(str(root / "unsunk")).writeStream.format("pbio")
    writer = writer.trigger(availableNow=True).option("checkpointLocation", str(root / "sinking/checkpoint"))
    writer.start(str(root / "sunk")).awaitTermination()


def copy_racks(spark, root):
    """Copies what is new in all channels of `racks` into the folder `merged`."""
    reader = spark.readStream.format("pbio").options(channelPattern="rack-.*", startingOffsets="earliest")
    writer = reader.schema("depth DOUBLE").load(str(root / "racks")).writeStream.trigger(availableNow=True)
    writer = writer.format("pbio").option("checkpointLocation", str(root / "merging/checkpoint"))
    writer.start(str(root / "merged")).awaitTermination()


def index(path, *flags):
    command = [sys.executable, "-c", "from pbio_spark.cli import main; main()", "index", path, *flags]
    subprocess.run(command, check=True)


def store_files(root):
    append(root / "indexed.ffs", 0, 1, indexed=True)
    with FileWriter(root / "large.ffs") as writer:
        for n in range(50):
            writer.data(METER, {"n": n, "site": "s" * 100_000})
        writer.data(LATER, {"tenths": 500, "site": ""})
    index(root / "large.ffs", *([] if IS_FIRST_RELEASE else ["--checksums"]))


def store_space(root):
    space = ChannelSpace.create(str(root / "space"))
    channel = space.create_channel("meters", METER)
    space.derive_channel("high", "meters", filter="{ return input.n >= param.least; }", parameters={"least": 90})
    space.create_channel("schema", SCHEMA).submit({"n": 1, "5 min": [0.5]})
    space.derive_channel("slow", "schema", filter=SLOW)
    for n in range(200):
        channel.submit(meters(n), producer="p", sequence=n)
        if n == 99:
            space.set_parameters("high", {"least": 198})
            channel.subscribe(lambda _: None, start="earliest", name="audit", expire_after=timedelta(99_999)).run()
    space.compact()
    space.vacuum(grace=timedelta(0), linger=timedelta(0))
    space.set_parameters("high", {"least": 300})  # after the last checkpoint
    space.publish([Submission("meters", [{"tenths": 2000, "site": "s200"}], format=LATER)], transaction=("job", 1))


def store_wide_commit(root):
    """So many events and producers that the data file has a footer, and groups, numbers and states have files."""
    space = ChannelSpace.create(str(root / "wide"))
    channel = space.create_channel("meters", METER)
    if not IS_FIRST_RELEASE:
        space.derive_channel("seventh", "meters", filter="{ return ++state.seen == 7; }", state={"seen": 0})
    rows = [{"n": n, "site": "", "by": f"producer {n % PRODUCERS}", "number": n // PRODUCERS * 2} for n in range(WIDE)]
    channel.submit(pa.Table.from_pylist(rows), columns=Columns(producer="by", sequence="number"))


def store_with_spark(root):
    from pyspark.sql import SparkSession

    spark = SparkSession.builder.getOrCreate()
    rows, options = ([TYPED], {}) if IS_FIRST_RELEASE else ([TYPED, dict.fromkeys(TYPED)], {"nulls": "mask"})
    frame = spark.createDataFrame(rows, "at TIMESTAMP, price DECIMAL(9,2), raw BINARY, v ARRAY<DOUBLE>").coalesce(1)
    frame.write.format("pbio").mode("append").options(**options).save(str(root / "typed"))
    sink = ChannelSpace.create(str(root / "sink"))
    for source in ("folder", "channel") if IS_FIRST_RELEASE else ("folder", "channel", "run.bp"):
        sink.create_channel(source, pa.schema([("n", pa.int64())]))
        for numbers in ((0, 1), (2, 3)):
            feed(root, source, *numbers)
            copy_stream(spark, root, source)
    hide_root(root, "checkpoints")


def hide_root(root, checkpoints):
    for path in root.glob(f"{checkpoints}/*/offsets/[0-9]"):
        path.write_text(path.read_text().replace(str(root), ROOT))
        path.with_name(f".{path.name}.crc").unlink(missing_ok=True)


def store_evolution(root):
    """Since 1.0: an upgrade, the summary of compressed files, an evolved channel, a writable block, a live channel."""
    later = evolve(SENSOR, LATER_SENSOR, changes={"rh": "humidity"}, upgrade={"site": 'n < 1 ? "roof" : "cellar"'})
    old_row, new_row = {"n": 0, "rh": 0.25}, {"n": 1, "humidity": 0.5, "site": "hall"}
    (root / "sensors").mkdir()
    for name, type_, row in (("old.ffs.zst", SENSOR, old_row), ("new.ffs.gz", later, new_row)):
        with pbio_spark.open_writer(root / "sensors" / name, type_) as writer:
            writer.write(row)
    index(root / "sensors")
    space = ChannelSpace.create(str(root / "evolved"))
    space.create_channel("now", SENSOR, live=True)
    sensors = space.create_channel("sensors", SENSOR)
    space.create_parameters("best", {"most": -1}, writable=True)
    space.derive_channel("highs", "sensors", parameters="best", filter=RECORD_HIGH)
    sensors.submit(old_row)
    space.evolve_channel("sensors", later)
    space.history.checkpoint()
    sensors.submit(new_row)


def store_swap(root):
    """Since 1.2: notes of version 2, in a format with the type of an ancestor and another meaning."""
    first = {"fix": {"lat": "float64", "lon": "float64"}}
    second = evolve(first, {"fix": {"tmp": "float64", "lat": "float64"}}, changes={"lat": "tmp", "lon": "lat"})
    with pbio_spark.open_writer(root / "swapped.ffs", evolve(second, first, changes={"tmp": "lon"})) as writer:
        writer.write({"lat": 47.0, "lon": 8.0})


def store_finite(root):
    """Since 1.3: notes of version 3, for a step that earlier releases cannot run."""
    old, new = {"probe": {"level": "float64"}}, {"probe": {"depth": "float64"}}
    step = evolve(old, new, "#include <math.h>\n{ old.level = isnan(new.depth) ? -1 : new.depth; }")
    with pbio_spark.open_writer(str(root / "finite.ffs"), step) as writer:
        writer.write({"depth": float("nan")})


def store_fee(root):
    """Since 1.7: notes of version 4, for the default of a decimal that has a fraction."""
    sale = {"sale": {"id": "int64", "fee": {"type": "decimal(10,2)", "default": 1.5}}}
    with pbio_spark.open_writer(root / "fee.ffs", sale) as writer:
        writer.write({"id": 1, "fee": Decimal("0.25")})


def store_schema(root):
    """Since 1.3: the stored schema of a stream, whose file is gone."""
    from pbio_spark.spark.datasource import PbioDataSource

    append(path := root / "landing/a.ffs", 0)
    PbioDataSource({"path": str(path.parent), "schemalocation": str(root / "schema")}).schema()
    path.unlink()


def store_forgotten(root):
    """Since 1.8: the offset of a stream that has forgotten a file, which its stored schema's folder still lists."""
    from pbio_spark.spark.datasource import PbioDataSource

    options = {"path": str(root / "moved"), "schemalocation": str(root / "moved-schema"), "maxfileage": "1h"}
    offset = None
    for day in (1, 2):
        append(path := root / f"moved/{day}.ffs", day)
        os.utime(path, (86400 * day,) * 2)
        stream = PbioDataSource(options)
        reader = stream.streamReader(stream.schema())
        offset = reader.latestOffset(offset or reader.initialOffset(), reader.getDefaultReadLimit())
        path.unlink()
    (root / "moved-offset.json").write_text(json.dumps(offset).replace(str(root), ""))


def store_skipped(root):
    """Since 1.3: a channel whose earlier version came second, with code for that version."""
    space = ChannelSpace.create(str(root / "skipped"))
    old, new = {"sale": {"euros": "float64"}}, {"sale": {"cents": "float64"}}
    space.create_channel("sales", evolve(old, new, changes={"euros": "cents / 100"}))
    sales = space.create_channel("sales", old, exist_ok=True)
    space.derive_channel("large", sales, filter="{ return input.euros > 2; }")
    sales.submit({"euros": 3.0})
    space.history.checkpoint()


def store_origin(root):
    """Since 1.4: the export of a channel, which notes its version."""
    space = ChannelSpace.create(str(root / "exported"))
    space.create_channel("sales", {"sale": {"price": "float64"}}).submit({"price": 2.5})
    pbio_spark.write(pbio_spark.scan(space.root, channel="sales"), str(root / "export"))


def store_senders(root):
    """Since 1.4: a stored schema in which a sender without a unit keeps the first of two columns."""
    from pyspark.sql import SparkSession

    (root / "depths").mkdir()
    spark = SparkSession.builder.getOrCreate()
    reader = spark.readStream.format("pbio").options(schemaLocation=str(root / "depth-schema"), strict=False)
    for day in ({"km": in_unit("km"), "plain": PLAIN_DEPTH}, {"m": in_unit("m")}):
        for name, type_ in day.items():
            with pbio_spark.open_writer(root / f"depths/{name}.ffs", type_) as writer:
                writer.write({"depth": 1.0})
        rows = reader.load(str(root / "depths"))
        rows.writeStream.format("noop").trigger(availableNow=True).start().awaitTermination()
    for path in root.glob("depths/*.ffs"):
        path.unlink()


def store_returned(root):
    """Since 1.4: a subscriber that has come back with a modulator, and has not yet caught up in the parent."""
    channel = ChannelSpace.create(str(root / "returned")).create_channel("meters", METER)
    named = {"name": "pager", "expire_after": timedelta(99_999)}
    channel.subscribe(**named).close()
    channel.submit(meters(1, 2))
    channel.subscribe(modulator=pbio_spark.Modulator(filter=EVEN), **named).close()
    channel.submit(meters(3, 4))


def store_folder_types(root):
    """Since 2.0: the types of partitions, in the names of files."""
    rows = pa.table({"n": [1], "fw": ["1.10"], "day": pa.array([3], pa.int8())})
    pbio_spark.write(rows, root / "firmwares", partitionColumns="fw,day")


def store_union(root):
    """Since 1.4: the offset of a stream of several channels, which has the version of each column."""
    from pyspark.sql import SparkSession

    space = ChannelSpace.create(str(root / "racks"))
    for name in ("rack-1", "rack-2"):
        space.create_channel(name, in_unit("km")).submit({"depth": 1.0})
    copy_racks(SparkSession.builder.getOrCreate(), root)
    hide_root(root, "merging")


def store_receipt(root):
    """Since 1.0: a stream that writes to a folder."""
    from pyspark.sql import SparkSession

    for numbers in ((0, 1), (2, 3)):
        append(root / "unsunk/a.ffs", *numbers)
        copy_to_folder(SparkSession.builder.getOrCreate(), root)
    hide_root(root, "sinking")


def store_in_kafka(root, broker):
    from confluent_kafka.admin import AdminClient, NewTopic

    from pbio_spark.connectors.kafka.address import Address
    from pbio_spark.connectors.kafka.client import Client
    from pbio_spark.connectors.kafka.log_reader import TopicReader
    from pbio_spark.connectors.kafka.outward import RelayOut

    admin = AdminClient({"bootstrap.servers": broker})
    admin.create_topics([NewTopic("released", 1, 1)])["released"].result()
    RelayOut(ChannelSpace.open(str(root / "channel")).channel("meters"), Address(broker, "released")).run()
    topics = {"released": [], "pbio-formats": [], "pbio-relays": []}
    for topic, messages in topics.items():
        TopicReader(Client(broker, {}), topic).read(messages.append)
    (root / "kafka.json").write_text(
        json.dumps(topics, default=lambda one: [(one.key() or b"").hex(), one.value().hex()])
    )


if __name__ == "__main__":
    socket.gethostname = lambda: "host"  # commits name their source
    for store in (store_files, store_space, store_wide_commit, store_with_spark):
        store(Path(sys.argv[1]))
    for store in (store_evolution, store_receipt) if IS_SINCE_1_0 else ():
        store(Path(sys.argv[1]))
    if IS_SINCE_1_2:
        store_swap(Path(sys.argv[1]))
    if IS_SINCE_1_3:
        store_finite(Path(sys.argv[1]))
        store_schema(Path(sys.argv[1]))
        store_skipped(Path(sys.argv[1]))
    for store in (store_origin, store_senders, store_returned, store_union) if IS_SINCE_1_4 else ():
        store(Path(sys.argv[1]))
    if IS_SINCE_1_7:
        store_fee(Path(sys.argv[1]))
    if IS_SINCE_1_8:
        store_forgotten(Path(sys.argv[1]))
    if IS_SINCE_2_0:
        store_folder_types(Path(sys.argv[1]))
    if not IS_FIRST_RELEASE:
        store_in_kafka(Path(sys.argv[1]), sys.argv[2])

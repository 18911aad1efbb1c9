"""The effect of every option, seen through a public entry: `pbio_spark.read_arrow`, `open_writer`, or Spark itself."""

import os
import shutil
import threading
import time
from dataclasses import fields
from datetime import datetime

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pb
from pbio_spark.connectors.bp5.table.options import Bp5Options
from pbio_spark.spark.bp5 import Bp5DataSource
from pbio_spark.tables.options.options import Options, option_name
from tests.connectors.bp5.made import Maker, make
from tests.connectors.bp5.rows.test_differing_runs import write_depth
from tests.connectors.bp5.series import write_series
from tests.storage.webhdfs import serving

SEEN = {Options: set(), Bp5Options: set()}


def sees(names, table=Options):
    """Marks a test that fails if any of these options is ignored."""
    SEEN[table].update(names.split())
    return lambda test: test


@pytest.mark.parametrize("table", SEEN)
def test_every_option_has_a_test_of_its_effect(table):
    assert {option_name(entry.name) for entry in fields(table)} == SEEN[table]


def form(name="r", **types):
    return pb.Format.of(pb.parse_record({name: types}))


N, WIDE, TEXT = form(n="long"), form(n="long", m="long"), form(n="string")
M = pa.schema([("m", pa.int64())])
ABOVE = "{ return input.n > 1; }"


def save(path, *records):
    """A file of records: numbers, or formats with values."""
    path.parent.mkdir(exist_ok=True)
    with pb.FileWriter(path) as writer:
        for one in records:
            writer.data(*one) if isinstance(one, tuple) else writer.data(N, {"n": one})
    return path


def without_format(path):
    record = pb.encode(N, {"n": 1})
    path.write_bytes(save(path).read_bytes() + (3 << 56 | len(record)).to_bytes(8) + record)
    return path


def outcome(path, **options):
    try:
        return pb.read_arrow(path, **options).to_pydict()
    except pb.PbioError as error:
        return error.code


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    root = tmp_path_factory.mktemp("files")
    os.utime(save(root / "versions/a", 1), (1e9, 1e9))
    save(root / "versions/b", (WIDE, {"n": 2, "m": 7}))
    save(root / "narrower", (WIDE, {"n": 2, "m": 7}), 1)
    save(root / "names", 1, (form("other", n="long"), {"n": 2}))
    save(root / "late", *[1] * 100_000, (WIDE, {"n": 2, "m": 7}))
    save(root / "nested/a", 1), save(root / "nested/below/a", 2)
    save(root / "latin", (TEXT, {"n": b"\xfc"}), (TEXT, {"n": "a"}))
    save(root / "chars", (form(n="char[2]"), {"n": [97, 0]}))
    save(root / "unsigned", (form(n="uint64"), {"n": 1}))
    save(root / "list", (form(n="long", next="*r"), {"n": 1, "next": None}))
    one, data = save(root / "one", 1).read_bytes(), save(root / "four", 1, 2, 3, 4).read_bytes()
    (root / "raw").write_bytes(b"\0\1")
    (root / "n.h").write_text(BYTE)
    (root / "cut").write_bytes(data[:-1])
    (root / "damaged").write_bytes(one + b"\xff" * 16 + data[len(one) :])
    return root


BYTE = "struct r { int8_t n; };"
TO_M = [{"from": N.record, "to": form(m="long").record, "ecode": "{ old.m = 5 * new.n; }"}]
READS = {
    "formatName": ("other", "names", {}, {"n": [2]}),
    "formatId": (N.id.hex(), "versions", {}, {"n": [1]}),
    "mode": ("DROPMALFORMED", "latin", {}, {"n": ["a"]}),
    "columnNameOfCorruptRecord": ("bad", "one", {"mode": "PERMISSIVE"}, {"n": [1], "bad": [None]}),
    "mergeSchema": (False, "narrower", {}, {"n": [2, 1]}),
    "pathGlobFilter": ("a", "versions", {}, {"n": [1]}),
    "recursiveFileLookup": (True, "nested", {}, {"n": [1, 2]}),
    "modifiedBefore": ("2020-01-01T00:00:00", "versions", {}, {"n": [1]}),
    "modifiedAfter": ("2020-01-01T00:00:00", "versions", {}, {"n": [2], "m": [7]}),
    "ignoreCorruptFiles": (True, "damaged", {}, {"n": [1]}),
    "resync": (True, "damaged", {"mode": "DROPMALFORMED"}, {"n": [1, 2, 3, 4]}),
    "truncatedTail": ("ignore", "cut", {}, {"n": [1, 2, 3]}),
    "scanLimit": (1, "late", {"filter": ABOVE}, "PBIO_LEFT_OUT"),
    "recursiveFieldMaxDepth": (1, "list", {}, {"n": [1]}),
    "charArraysAs": ("binary", "chars", {}, {"n": [b"a\0"]}),
    "unsignedLongAs": ("binary", "unsigned", {}, {"n": [bytes(7) + b"\1"]}),
    "encoding": ("ISO-8859-1", "latin", {}, {"n": ["ü", "a"]}),
    "fieldAliases": ({"k": "n"}, "one", {}, {"k": [1]}),
    "defaults": ({"m": 3}, "versions", {}, {"n": [1, 2], "m": [3, 7]}),
    "readerFormat": (N.record, "versions", {}, {"n": [1, 2]}),
    "diffThreshold": (0, "versions", {"readerFormat": N.record}, "PBIO_REJECTED"),
    "mismatchThreshold": (0, "versions", {"readerFormat": WIDE.record}, "PBIO_REJECTED"),
    "fieldWeights": ({"m": 9}, "versions", {"readerFormat": WIDE.record}, "PBIO_REJECTED"),
    "transforms": (TO_M, "one", {"readerFormat": form(m="long").record}, {"m": [5]}),
    "onReject": ("drop", "versions", {"readerFormat": N.record, "diffThreshold": 0}, {"n": [1]}),
    "onUnfilled": ("ignore", "one", {"schema": M}, {"m": [None]}),
    "filter": (ABOVE, "four", {}, {"n": [2, 3, 4]}),
    "columns": (["m"], "versions", {}, {"m": [None, 7]}),
    "predicate": ("n IN (1, 4)", "four", {}, {"n": [1, 4]}),
    "timeZone": ("+02:00", "versions", {"modifiedBefore": "2001-09-09T02:00:00"}, "PBIO_NO_SCHEMA"),
    "transform": ("{ output.m = -input.n; }", "one", {"schema": M}, {"m": [-1]}),
    "cHeader": (BYTE, "raw", {}, {"n": [0, 1]}),
    "cStruct": ("r", "raw", {"cHeader": BYTE + "struct other { int m; };"}, {"n": [0, 1]}),
    "cDefines": ("T=int8_t", "raw", {"cHeader": "struct r { T n; };"}, {"n": [0, 1]}),
    "cUnionMembers": ("n", "raw", {"cHeader": "union r { int8_t m, n; };"}, {"n": [0, 1]}),
    "cSkipFields": ("m", "raw", {"cHeader": "struct r { int8_t m, n; };"}, {"n": [1]}),
    "cEnumsAs": ("number", "raw", {"cHeader": "struct r { enum { A } n; };", "machine": "cortex-m"}, {"n": [0, 1]}),
    "skipBytes": (1, "raw", {"cHeader": BYTE}, {"n": [1]}),
    "recordCount": (1, "raw", {"cHeader": BYTE}, {"n": [0]}),
    "cFileHeader": ("r", "raw", {"cHeader": BYTE}, {"n": [1]}),
    "cSync": ("n == 1", "raw", {"cHeader": BYTE, "mode": "DROPMALFORMED"}, {"n": [1]}),
    "cTrailer": (1, "raw", {"cHeader": BYTE, "cSync": "n < 2"}, {"n": [0]}),
    "cShortRecords": (
        "null",
        "raw",
        {"cHeader": "struct r { int8_t n, m; };", "cLength": "1"},
        {"n": [0, 1], "m": [None, None]},
    ),
    "cChecksum": ({"algorithm": "xor", "width": 8}, "raw", {"cHeader": BYTE, "cLength": "2"}, "PBIO_BAD_ITEM"),
    "cLength": ("2", "raw", {"cHeader": BYTE}, {"n": [0]}),
    "cTag": ("n", "raw", {"cHeader": BYTE, "cStruct": {1: "r"}, "cFrame": "r", "cLength": "1"}, {"n": [1]}),
    "cFrame": ("r", "raw", {"cHeader": BYTE, "cStruct": {1: "r"}, "cTag": "n", "cLength": "1"}, {"n": [1]}),
}
"""By option: its value, the path, other options, and the outcome."""


@sees("formatBodies")
def test_an_id_may_name_a_format_that_only_an_option_describes(tmp_path):
    save(tmp_path / "a.ffs", (WIDE, {"n": 1, "m": 2}))
    bodies = f"{N.id.hex()}:{N.body.hex()}"
    assert list(pb.read(tmp_path, readerFormat=N.id.hex(), formatBodies=bodies)) == [{"n": 1}]


@sees("basePath partitionTypeInference")
def test_the_base_path(tmp_path):
    assert outcome(save(tmp_path / "day=3/a", 1), basePath=tmp_path) == {"n": [1], "day": [3]}
    assert outcome(tmp_path, partitionTypeInference=False) == {"n": [1], "day": ["3"]}


@pytest.mark.more
@sees(" ".join(READS))
@pytest.mark.parametrize("name", READS)
def test_reading_files(files, name):
    value, path, others, wanted = READS[name]
    assert outcome(files / path, **others, **{name: value}) == wanted != outcome(files / path, **others)


@pytest.mark.more
@sees("cIncludePath")
def test_the_folders_of_headers(files):
    options = {"cHeader": '#include "n.h"'}
    assert outcome(files / "raw", **options, cIncludePath=files) == {"n": [0, 1]} != outcome(files / "raw", **options)


@pytest.mark.more
@sees("metadataColumn recordsPerBatch maxBatchBytes")
def test_batches(files):
    assert [row["at"]["ordinal"] for row in pb.read(files / "four", metadataColumn="at")] == [0, 1, 2, 3]
    assert [len(batch) for batch in pb.read_batches(files / "four", recordsPerBatch=3)] == [3, 1]
    assert max(map(len, pb.read_batches(files / "late", maxBatchBytes=100_000))) < 10_000


@sees("ignoreMissingFiles")
def test_a_file_that_vanishes(tmp_path):
    save(tmp_path / "a", 1), save(tmp_path / "b", 2)
    strict, lenient = pb.read_batches(tmp_path), pb.read_batches(tmp_path, ignoreMissingFiles=True)
    (tmp_path / "a").unlink()
    assert lenient.read_all().to_pydict() == {"n": [2]}
    with pytest.raises(pb.PbioError):
        strict.read_all()


@pytest.mark.more
@sees("formatStore formatWait")
def test_a_format_that_reaches_the_store_late(tmp_path):
    path, store = without_format(tmp_path / "a"), pb.FolderStore(tmp_path / "store")
    store.put(TEXT)
    options = {"formatStore": store, "schema": pa.schema([("n", pa.int64())])}
    assert outcome(path, **options) == "PBIO_UNKNOWN_FORMAT"
    threading.Timer(0.3, store.put, [N]).start()
    assert outcome(path, **options, formatWait="10m") == {"n": [1]}


@pytest.mark.more
@sees("kafka")
def test_a_store_that_wants_a_login(tmp_path, brokers, topic):
    pb.KafkaStore(f"kafka://{brokers[0]}/{topic}").put(N)
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
    login |= {"sasl.username": "ann", "sasl.password": "a secret"}
    options = {f"kafka.{name}": value for name, value in login.items()}
    assert outcome(without_format(tmp_path / "a"), formatStore=f"kafka://{brokers[1]}/{topic}", **options) == {"n": [1]}


@sees("machine byteOrder pointerSize nulls nullValue writeFormat")
@pytest.mark.parametrize(
    ("options", "wanted"),
    [
        ({"machine": "be32", "nulls": "mask"}, ("big", 4, None)),
        ({"byteOrder": "big", "pointerSize": 4, "nullValue": -1}, ("big", 4, -1)),
        ({"machine": "le64", "writeFormat": form(m="*int").record}, ("little", 8, None)),
    ],
)
def test_writing_a_file(tmp_path, options, wanted):
    with pb.open_writer(tmp_path / "a", M, **options) as writer:
        writer.write({"m": None})
    (found,) = pb.read_formats(tmp_path)
    assert (found.byte_order, found.pointer_size, next(pb.read(tmp_path))["m"]) == wanted


def write(spark, path, count, *columns, mode="append", **options):
    rows = spark.range(count, numPartitions=1).selectExpr("id n", *columns)
    rows.write.format("pbio").mode(mode).save(str(path), **options)


def micro_batches(reader, checkpoint, column="n"):
    found = []
    stream = reader.writeStream.foreachBatch(lambda rows, _: found.append([row[column] for row in rows.collect()]))
    stream.trigger(availableNow=True).start(checkpointLocation=str(checkpoint)).awaitTermination()
    return list(filter(None, found))


@pytest.mark.more
@sees("partitionColumns maxRecordsPerFile index partitionOverwriteMode")
def test_writing_folders(spark, tmp_path):
    write(spark, tmp_path, 4, "id % 2 k", partitionColumns="k", maxRecordsPerFile=1, index="none")
    assert [len(list(pb.read(path))) for path in (tmp_path / "k=1").iterdir()] == [1, 1]
    write(spark, tmp_path, 1, "0 k", mode="overwrite", partitionColumns="k", partitionOverwriteMode="dynamic")
    assert sorted(outcome(tmp_path)["n"]) == [0, 1, 3]


@pytest.mark.more
@sees("checksums maxPartitionBytes")
def test_outlines(spark, tmp_path):
    write(spark, tmp_path, 300_000, checksums=True)
    assert spark.read.format("pbio").load(str(tmp_path), maxPartitionBytes="2m").rdd.getNumPartitions() > 2
    (path,) = tmp_path.glob("part-*")
    before = path.stat()
    path.write_bytes(path.read_bytes().replace(pb.encode(N, {"n": 290_000})[-8:], bytes(8)))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert outcome(tmp_path) == "PBIO_CHECKSUM"


@pytest.mark.more
@sees("compression")
def test_compression(spark, tmp_path):
    write(spark, tmp_path, 5, compression="gzip")
    write(spark, tmp_path, 600_000, compression="ZSTD", checksums=True)
    assert sorted(path.suffix for path in tmp_path.glob("part-*")) == [".gz", ".zst"]
    assert sum(path.stat().st_size for path in tmp_path.glob("part-*")) < 600_000 * 4
    frame = spark.read.format("pbio").load(str(tmp_path), maxPartitionBytes="2m")
    assert frame.rdd.getNumPartitions() > 2
    assert frame.selectExpr("sum(n)").first()[0] == sum(range(600_000)) + 10


@pytest.mark.more
@sees("skipBlocks")
def test_a_block_that_is_skipped_is_not_read(tmp_path, pbio):
    path = save(tmp_path / "a", *range(200_000))
    assert pbio("index", path).code == 0
    before = path.stat()
    path.write_bytes(path.read_bytes().replace(pb.encode(N, {"n": 190_000}), pb.encode(N, {"n": -1})))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert outcome(path, filter="{ return input.n < 1; }") == {"n": [0]}
    assert outcome(path, filter="{ return input.n < 1; }", skipBlocks=False) == {"n": [0, -1]}


@sees("columnNotes")
def test_the_notes_of_columns(tmp_path):
    path = save(tmp_path / "a", (form(n={"type": "long", "units": "m"}), {"n": 5}))
    assert pb.read_arrow(path, columnNotes="units").field("n").metadata == {b"units": b"m"}


@sees("pbio.schemaLocation")
def test_a_stored_schema(spark, tmp_path):
    reader = spark.readStream.format("pbio").option("pbio.schemaLocation", str(tmp_path / "schema"))
    path = save(tmp_path / "a", (WIDE, {"n": 5, "m": 5}))
    assert reader.load(str(path)).columns == reader.load(str(save(tmp_path / "b", 1))).columns == ["n", "m"]


@pytest.mark.more
@sees("schemaInference maxFilesPerTrigger maxBytesPerTrigger maxFileAge acceptDoubts onNewFormat")
@pytest.mark.triggers
def test_streams_of_files(spark, tmp_path):
    def run(**options):
        reader = spark.readStream.format("pbio").load(str(tmp_path), schemaInference=True, **options)
        return micro_batches(reader, tmp_path / "_checkpoint")

    save(tmp_path / "a", 1), save(tmp_path / "b", 2)
    assert run(maxFilesPerTrigger=1) == [[1], [2]]
    os.utime(save(tmp_path / "old", 0), (time.time() - 7200,) * 2)
    save(tmp_path / "c", 3, 4)
    assert run(maxBytesPerTrigger=1, maxFileAge="1h") == [[3], [4]]
    save(tmp_path / "copy", 3, 4)
    with pytest.raises(Exception, match="PBIO_READ_AGAIN"):
        run(strict="all", maxFileAge="1h")
    assert run(strict="all", maxFileAge="1h", acceptDoubts="repeats") == [[3, 4]]
    save(tmp_path / "d", (WIDE, {"n": 5, "m": 5}))
    with pytest.raises(Exception, match="PBIO_NEW_FORMAT"):
        run(onNewFormat="fail")


@pytest.fixture
def space(tmp_path):
    space = pb.ChannelSpace.create(tmp_path / "space")
    for name in "abc":
        space.create_channel(name, N)
    return space


def events(space, name):
    return list(space.channel(name).subscribe(start="earliest").events())


@pytest.mark.more
@sees("channelColumn producer producerColumn sequenceColumn eventTimeColumn services")
def test_publishing(spark, space):
    space.derive_channel("timed", "a", filter="{ return clock() > 0; }", services=["clock"])
    columns = "if(id = 0, 'a', 'b') c", "if(id = 0, 'own', null) p", "id + 5 s", "timestamp_seconds(id) t"
    names = {"channelColumn": "c", "producerColumn": "p", "sequenceColumn": "s", "eventTimeColumn": "t"}
    write(spark, space.root, 2, *columns, **names, producer="other", services="clock")
    found = [(e.producer, e.sequence, e.event_time.second) for name in "ab" for e in events(space, name)]
    assert found == [("own", 5, 0), ("other", 6, 1)]
    assert len(events(space, "timed")) == 1


@pytest.mark.more
@sees("channel txnAppId txnVersion failOnDataLoss delivery syncTimeout")
def test_numbered_and_synchronous_writes(spark, space):
    space.channel("a").subscribe(name="slow")
    numbered = {"channel": "a", "txnAppId": "job", "txnVersion": 3}
    with pytest.raises(Exception, match=r"PBIO_NOT_DELIVERED.*\b1 s"):
        write(spark, space.root, 1, **numbered, delivery="sync", syncTimeout="1s")
    write(spark, space.root, 2, **numbered, failOnDataLoss=False)
    assert space.publish([pb.Submission("a", [{"n": 0}])], transaction=("job", 3)).known == len(events(space, "a")) == 1


@pytest.mark.more
@sees("channels channelPattern startingOffsets startingTimestamp endingOffsets")
def test_reading_channels(spark, space):
    def read(**options):
        return sorted(row.n for row in spark.read.format("pbio").load(space.root, **options).collect())

    versions = [space.channel(name).submit({"n": n}).version for n, name in enumerate("abcabc")]
    assert read(channels="a,b", startingOffsets=versions[1], endingOffsets=versions[4]) == [1, 3]
    assert read(channelPattern="[bc]", startingTimestamp=events(space, "c")[0].published.isoformat()) == [2, 4, 5]


@pytest.mark.more
@sees("modulator parameters subscriber maxRecordsPerTrigger")
@pytest.mark.triggers
def test_streams_of_channels(spark, space, tmp_path):
    options = {"channel": "a", "modulator": "{ return input.n > param.least; }", "parameters": '{"least": 1}'}
    reader = spark.readStream.format("pbio").load(space.root, **options, subscriber="s", maxRecordsPerTrigger=2)
    assert micro_batches(reader, tmp_path / "checkpoint") == []
    space.channel("a").submit([{"n": n} for n in range(5)])
    assert micro_batches(reader, tmp_path / "checkpoint") == [[2, 3], [4]]
    assert "s" in {one.name for one in space.subscribers()}


@pytest.fixture
def dataset(tmp_path):
    maker = Maker(tmp_path / "run.bp")
    attributes = {"x/unitSI": 0.5, "name 0": "p", "name 1": "q"}
    for step in range(4):
        values = {
            "u": np.uint64(step),
            "x": ((2,), [((0,), np.array([8.0]))]),
            "table": np.array([[step + 0.123, 2.0]]),
        }
        maker.step(values, None if step else attributes)
    maker.close()
    return tmp_path / "run.bp"


def read_bp5(reader, path, **options):
    return reader.format("bp5").load(str(path), **options).toArrow().to_pydict()


@pytest.mark.more
@sees("rows variables indexColumns stepColumn fromStep toStep uncovered applyUnitSI columnAttributes", Bp5Options)
def test_elements(spark, dataset):
    options = {"rows": "elements", "indexColumns": "i", "stepColumn": "s", "fromStep": 1, "toStep": 2}
    found = read_bp5(spark.read, dataset, **options, variables="x", uncovered="null", applyUnitSI=True)
    assert found == {"s": [1, 1], "i": [0, 1], "x": [4.0, None]}
    assert read_bp5(spark.read, dataset, **options, variables="table", columnAttributes="name")["q"] == [2.0]


@pytest.mark.more
@sees("columns where trustStatistics", Bp5Options)
def test_statistics(spark, dataset):
    data = dataset / "data.0"
    data.write_bytes(data.read_bytes().replace(np.float64(0.123).tobytes(), np.float64(99).tobytes()))
    options = {"rows": "elements", "variables": "table", "columns": "a,b", "where": "{ return input.a > 3; }"}
    assert read_bp5(spark.read, dataset, **options)["step"] == [0, 3]
    assert read_bp5(spark.read, dataset, **options, trustStatistics="all")["step"] == [3]


@pytest.mark.more
@sees("predicate timeZone", Bp5Options)
def test_a_predicate_on_datasets(spark, dataset):
    assert read_bp5(spark.read, dataset, predicate="step BETWEEN 1 AND 2", columns="step") == {"step": [1, 2]}
    os.utime(dataset / "md.idx", (1e9, 1e9))
    options = {"modifiedAfter": "2001-09-09T02:00:00", "timeZone": "Europe/Paris"}
    assert read_bp5(spark.read, dataset, **options)["step"] == [0, 1, 2, 3]


@pytest.mark.more
@sees("strict")
def test_a_doubt_is_an_error_unless_strict_is_false(spark, tmp_path):
    (tmp_path / "a.bin").write_bytes(b"\xf6")
    plain_char = spark.read.format("pbio").option("cHeader", "struct sample { char c; };")
    with pytest.raises(Exception, match="PBIO_AMBIGUOUS_MACHINE"):
        plain_char.load(str(tmp_path)).collect()
    assert plain_char.option("strict", False).load(str(tmp_path)).first().c in (-10, 246)


@pytest.mark.more
@sees("mode columnNameOfCorruptRecord metadataColumn unsignedLongAs onUnfilled", Bp5Options)
def test_steps(spark, dataset):
    os.truncate(dataset / "data.0", (dataset / "data.0").read_bytes().index(np.float64(3.123).tobytes()))
    options = {"mode": "PERMISSIVE", "columnNameOfCorruptRecord": "bad", "metadataColumn": "at"}
    found = read_bp5(spark.read, dataset, **options, unsignedLongAs="binary")
    assert [one is not None for one in found["bad"]] == [False, False, False, True]
    assert (found["u"][0], found["at"][2]["step"]) == (bytes(8), 2)
    assert read_bp5(spark.read.schema("absent int"), dataset, onUnfilled="ignore") == {"absent": [None] * 4}


@pytest.mark.more
@sees("startingStep maxStepsPerTrigger maxBytesPerTrigger schemaInference", Bp5Options)
@pytest.mark.triggers
def test_streams_of_steps(spark, dataset, tmp_path):
    reader = spark.readStream.format("bp5").load(
        str(dataset), schemaInference=True, startingStep=1, maxStepsPerTrigger=2
    )
    assert micro_batches(reader, tmp_path / "_checkpoint", "step") == [[1, 2], [3]]
    reader = spark.readStream.format("bp5").load(
        str(dataset), schemaInference=True, startingStep=2, maxBytesPerTrigger=1
    )
    assert micro_batches(reader, tmp_path / "_other", "step") == [[2], [3]]


@pytest.mark.more
@sees("recursiveFileLookup pathGlobFilter modifiedAfter modifiedBefore ignoreMissingFiles", Bp5Options)
def test_choosing_datasets(spark, tmp_path):
    for year, name in ((2001, "a1"), (2011, "a2"), (2012, "a3"), (2013, "b1"), (2021, "a4")):
        folder = make(tmp_path / "below" / f"{name}.bp", [{"year": year, "x": np.zeros(1)}])
        for path in (folder, *folder.iterdir()):
            os.utime(path, (datetime(year, 1, 1).timestamp(),) * 2)
    options = {"pathGlobFilter": "a*", "modifiedAfter": "2010-01-01T00:00:00", "modifiedBefore": "2020-01-01T00:00:00"}
    frame = spark.read.format("bp5").load(str(tmp_path), **options, recursiveFileLookup=True, ignoreMissingFiles=True)
    shutil.rmtree(tmp_path / "below" / "a3.bp")
    assert [row.year for row in frame.collect()] == [2011]


@pytest.mark.more
@sees("strict", Bp5Options)
def test_runs_of_different_units_are_read_only_if_strict_is_false(spark, tmp_path):
    write_depth(tmp_path / "a.bp", 1.0, units="m")
    write_depth(tmp_path / "b.bp", 100.0, units="cm")
    with pytest.raises(Exception, match="PBIO_TWO_MEANINGS"):
        spark.read.format("bp5").load(str(tmp_path)).collect()
    assert len(spark.read.format("bp5").load(str(tmp_path), strict=False).collect()) == 2


@sees("species mesh applyPositionOffset basePath ignoreCorruptFiles partitionTypeInference", Bp5Options)
def test_a_series(spark, tmp_path):
    series = write_series(tmp_path / "seed=3", "file")
    (tmp_path / "seed=3" / "openpmd_000020.bp" / "md.idx").write_bytes(b"")
    options = {"basePath": str(tmp_path), "ignoreCorruptFiles": True}
    particles = {"species": "electrons", "applyPositionOffset": True, "applyUnitSI": True}
    frame = spark.read.format("bp5").load(series, **options, **particles)
    assert "positionOffset_x" not in frame.columns
    counted = frame.groupBy("seed", "iteration").count().collect()
    assert sorted(map(tuple, counted)) == [(3, 5, 7), (3, 100, 102)]
    cells = spark.read.format("bp5").load(series, **options, mesh="rho").where("iteration = 5 AND index2 = 1")
    assert [row.rho for row in cells.collect()] == [1.0, 5.0, 9.0, 13.0, 17.0, 21.0]
    assert (
        spark.read.format("bp5").load(series, **options, mesh="rho", partitionTypeInference=False).first().seed == "3"
    )


@sees("storage")
@sees("storage", Bp5Options)
def test_arguments_of_the_file_system(tmp_path):
    save(tmp_path / "files/a", 1), make(tmp_path / "a.bp", [{"x": np.zeros(1)}])
    with serving(tmp_path) as port:
        options = {"storage.port": str(port)}
        assert outcome("webhdfs://127.0.0.1:1/files", **options) == {"n": [1]}
        assert "x" in Bp5DataSource({"path": "webhdfs://127.0.0.1:1/a.bp", **options}).schema().names


@sees("maxPartitionBytes recordsPerBatch maxBatchBytes", Bp5Options)
def test_batches_of_elements(tmp_path):
    """Spark hides batches from a query, so this calls the data source as Spark does."""

    def sizes(**options):
        source = Bp5DataSource({"path": str(tmp_path), "rows": "elements", "variables": "x", **options})
        reader = source.reader(source.schema())
        return [[len(batch) for batch in reader.read(partition)] for partition in reader.partitions()]

    make(tmp_path / "a.bp", [{"x": np.zeros(10_000)}] * 2)
    assert len(sizes(maxPartitionBytes="80000")) > len(sizes())
    assert max(sizes(recordsPerBatch="700")[0]) == 700
    assert max(sizes(maxBatchBytes="8000")[0]) <= 1000

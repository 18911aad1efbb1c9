"""The tables that we write have checksums: a flipped bit is an error, and never a wrong value."""

import gzip
import os
import shutil
from collections import Counter
from random import Random

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.storage.locations import locate
from pbio_spark.tables.file_stream import stat, walks
from pbio_spark.wire import ItemKind, Scanner, block_check
from pbio_spark.wire.checksums import BLOCK, read_sums
from pbio_spark.wire.indexes.sidecar import load_sidecar
from tests import command
from tests.selection import LONG
from tests.spark import by_hand
from tests.spark.channels.query import Query, columns

run = command.pbio

SCHEMA = pa.schema({"n": pa.int64(), "amount": pa.float64(), "text": pa.string()})
STREAMED = columns(*zip(SCHEMA.names, SCHEMA.types, strict=True))


def make_rows(count, width=5):
    texts = [f"{n:0{width}}" for n in range(count)]
    return pa.record_batch([np.arange(count), np.arange(count) + 1234.5, texts], schema=SCHEMA)


SMALL, LARGE = make_rows(200), make_rows(20_000, 450)


def in_folder(**options):
    return lambda rows, folder: pbio.write(pa.table(rows), folder, mode="append", **options)


def in_one_file(name):
    return lambda rows, folder: pbio.write(pa.table(rows), folder / name)


def with_writer(**options):
    def write(rows, folder):
        with pbio.open_writer(folder / "log.ffs", rows.schema, **options) as writer:
            for start in range(0, len(rows), 1 + len(rows) // 3):
                writer.write(rows.slice(start, 1 + len(rows) // 3))
                writer.flush()

    return write


PLAIN = {
    "pbio.write": in_folder(),
    "several files": in_folder(maxRecordsPerFile=70),
    "index=ffs": in_folder(index="ffs"),
    "index=none": in_folder(index="none"),
    "one file": in_one_file("a.ffs"),
    "open_writer": with_writer(),
    "open_writer with an index": with_writer(indexed=True),
    "Spark": lambda rows, folder: by_hand.save(folder, rows),
    "a stream's sink": lambda rows, folder: by_hand.stage(folder, 0, rows)(),
}
COMPRESSED = {codec: in_folder(compression=codec) for codec in ("zstd", "lz4", "gzip", "bzip2", "xz")}


def flip(path, offset, bit=0):
    """Flip a bit, and keep the size and the time, as a bad disk does."""
    times = path.stat()
    with path.open("r+b") as file:
        file.seek(offset % times.st_size)
        byte = file.read(1)[0]
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte ^ 1 << bit]))
    os.utime(path, ns=(times.st_atime_ns, times.st_mtime_ns))


def write(folder, rows=SMALL, way="pbio.write"):
    """Returns the first data file."""
    folder.mkdir(exist_ok=True)
    (PLAIN | COMPRESSED)[way](rows, folder)
    return min(folder.glob("[!._]*.ffs*"))


def collect(batches):
    """The rows that come before the end or an error, and the code of that."""
    delivered = []
    try:
        for batch in batches():
            delivered.append(batch)
    except pbio.PbioError as error:
        return delivered, error.code
    return delivered, None


def stream(folder, **options):
    query = Query(folder, schema=STREAMED, **options)
    while (rows := query.batch()) is not None:
        yield pa.RecordBatch.from_pylist(rows, SCHEMA)


def check_rows(batches, rows):
    """All rows come, or an error after only right ones. Returns its code."""
    delivered, code = collect(batches)
    if delivered or code is None:
        table = pa.Table.from_batches(delivered).sort_by("n")
        expected = pa.table(rows) if code is None else pa.table(rows).take(table["n"])
        assert table.schema.names == SCHEMA.names
        assert table.cast(SCHEMA).equals(expected)
    return code


def check_counts(folder, rows):
    for options, expected in (({}, len(rows)), ({"predicate": "n >= 150"}, len(rows) - 150)):
        counts, code = collect(lambda options=options: [pbio.scan(folder, **options).count()])
        assert code or counts == [expected]


FLIPS = [
    *((way, SMALL, 120) for way in PLAIN | COMPRESSED),
    *((way, LARGE, 80) for way in list(PLAIN)[:5] if " files" not in way),
]
assert sum(count for _, _, count in FLIPS) == 2000


@pytest.mark.more
@pytest.mark.parametrize(("way", "rows", "count"), FLIPS, ids=[f"{way}-{len(rows)}" for way, rows, _ in FLIPS])
def test_no_flipped_bit_gives_a_wrong_value(tmp_path, way, rows, count):
    folder, copy, random, outcomes = tmp_path / "in", tmp_path / "copy", Random(way), Counter()
    write(folder, rows, way)
    files = sorted(path for path in folder.rglob("*") if path.is_file() and path.stat().st_size)
    data = [path for path in files if path.parent == folder and not path.name.startswith((".", "_"))]
    for number in range(count if LONG else 3):
        path = random.choice(files if random.random() < 0.3 else data)
        size = path.stat().st_size
        offset = random.choice(
            [random.randrange(size)] * 2 + [random.randrange(min(size, 300)), -random.randint(1, min(size, 150))]
        )
        flip(path, offset, bit := random.randrange(8))
        place = shutil.copytree(folder, copy, copy_function=shutil.copy) if number % 3 == 2 else folder
        code = check_rows(lambda place=place: pbio.read_batches(place), rows)
        assert code or path not in data or way in COMPRESSED, (offset, bit)
        check_counts(place, rows)
        limits = {"maxBytesPerTrigger": data[0].stat().st_size // 3 + 2000} if number % 2 else {}
        # A frame with a damaged length looks unfinished, so by default a stream would wait for its rest.
        limits |= {"truncatedTail": "error"} if way in COMPRESSED else {}
        check_rows(lambda place=place, limits=limits: stream(place, **limits), rows)
        outcomes[code] += 1
        shutil.rmtree(copy, ignore_errors=True)
        flip(path, offset, bit)
    print(dict(outcomes))
    assert check_rows(lambda: pbio.read_batches(folder), rows) is None


@pytest.mark.parametrize("way", PLAIN)
def test_every_writer_stores_checksums(tmp_path, run, way):
    path = write(tmp_path / "in", way=way)
    assert "checksums: 1" in run("verify", path).out
    flip(path, path.read_bytes().index(np.float64(1234.5).tobytes()) + 7)
    assert collect(lambda: pbio.read_batches(path.parent))[1] == "PBIO_CHECKSUM"
    assert collect(lambda: stream(path.parent, maxBytesPerTrigger=100)) == ([], "PBIO_CHECKSUM")
    for verb in (["verify"], ["cat"], ["cat", "--columns", "amount"], ["index"]):
        ran = run(*verb, path)
        assert (ran.code, ran.out, "PBIO_CHECKSUM" in ran.err) == (1, "", True)
    assert pbio.read_arrow(path, checksums=False)["amount"][0].as_py() == 80904192.0
    assert "80904192" in run("cat", "--columns", "amount", "--checksums", "false", path).out
    assert "80904192" in run("cat", "--skip-bad", path).out


@pytest.mark.more
@pytest.mark.parametrize("codec", ["lz4", "gzip"])
def test_a_limit_delivers_no_row_of_a_frame_that_its_codec_has_not_checked(tmp_path, codec):
    random = Random(0)
    rows = make_rows(4000).set_column(2, "text", pa.array([random.randbytes(400).hex() for _ in range(4000)]))
    path = write(tmp_path, rows, codec)
    flip(path, 2000)
    assert collect(lambda: stream(tmp_path, maxBytesPerTrigger=10_000)) == ([], "PBIO_BAD_COMPRESSION")


def test_converted_json_lines_have_checksums(tmp_path, run):
    (source := tmp_path / "a.json").write_text('{"n": 1}\n')
    assert run("convert", source, "-o", tmp_path / "a.ffs").code == 0
    assert "checksums: 1" in run("verify", tmp_path / "a.ffs").out


@pytest.mark.parametrize("mode", ["PERMISSIVE", "DROPMALFORMED"])
def test_no_mode_passes_a_damaged_block(tmp_path, mode):
    flip(write(tmp_path), -500)
    assert collect(lambda: pbio.read_batches(tmp_path, mode=mode)) == ([], "PBIO_CHECKSUM")
    assert collect(lambda: pbio.read_batches(tmp_path, ignoreCorruptFiles=True)) == ([], None)


@pytest.mark.more
@pytest.mark.machine_code
@pytest.mark.parametrize("has_library", [True, False])
def test_only_the_blocks_that_are_read_are_compared(tmp_path, monkeypatch, has_library):
    if not has_library:
        monkeypatch.setattr(block_check, "_find_library", lambda: None)
    path = write(tmp_path, LARGE)
    assert check_rows(lambda: pbio.read_batches(tmp_path), LARGE) is None
    flip(path, path.read_bytes().index(b"0000", BLOCK + BLOCK // 2))
    assert check_rows(lambda: pbio.read_batches(tmp_path, recordsPerBatch=1000), LARGE) == "PBIO_CHECKSUM"
    delivered, code = collect(lambda: stream(tmp_path, maxBytesPerTrigger=BLOCK // 3))
    assert (len(delivered), code) == (2, "PBIO_CHECKSUM")
    assert pbio.scan(tmp_path).count() == len(LARGE)
    assert pbio.read_arrow(tmp_path, predicate="n < 10 OR n >= 19990").num_rows == 20


@pytest.mark.more
@pytest.mark.machine_code
def test_a_scan_hashes_what_it_reads_and_fetches_nothing_twice(tmp_path, monkeypatch):
    write(tmp_path, LARGE)
    fetched, catch_up = [], block_check.BlockCheck.catch_up

    def note(self, offset):
        fetched.append(max(offset - self.position, 0))
        catch_up(self, offset)

    monkeypatch.setattr(block_check.BlockCheck, "catch_up", note)
    assert pbio.read_arrow(tmp_path).num_rows == len(LARGE)
    assert fetched
    assert sum(fetched) < 1000


@pytest.mark.parametrize("way", ["pbio.write", "index=ffs"])
def test_a_file_that_was_appended_to_or_replaced_is_no_damage(tmp_path, run, caplog, way):
    path = write(tmp_path, way=way)
    form, size = pbio.read_formats(path)[0], path.stat().st_size
    with pbio.FileWriter(path, append=True, indexed=way == "index=ffs") as writer:
        writer.data(form, {"n": 200, "amount": 1434.5, "text": "00200"})
    assert check_rows(lambda: pbio.read_batches(tmp_path), make_rows(201)) is None
    assert "its values were not checked" in run("verify", path).out
    other = SMALL.set_column(1, "amount", pa.array(np.zeros(200)))
    shutil.copyfile(write(tmp_path / "_other", other, way), path)
    assert path.stat().st_size == size
    assert check_rows(lambda: pbio.read_batches(tmp_path), other) is None
    assert check_rows(lambda: stream(tmp_path), other) is None
    assert not caplog.messages


@pytest.mark.parametrize("rows", [SMALL, pytest.param(LARGE, marks=pytest.mark.more)], ids=len)
@pytest.mark.parametrize("indexed", [False, True])
def test_our_own_append_keeps_the_checksums_and_hides_no_damage(tmp_path, run, rows, indexed):
    path = tmp_path / "a.ffs"
    for start, stop in ((0, len(rows) - 50), (len(rows) - 50, len(rows) - 1), (0, 0), (len(rows) - 1, len(rows))):
        with pbio.open_writer(path, SCHEMA, append=True, indexed=indexed) as writer:
            writer.write(rows.slice(start, stop - start))
        assert ": valid" in run("verify", path).out
    assert check_rows(lambda: pbio.read_batches(path), rows) is None
    flip(path, path.read_bytes().rindex(np.float64(len(rows) + 1200.5).tobytes()))
    with pytest.raises(pbio.PbioError, match="PBIO_CHECKSUM"):
        pbio.open_writer(path, SCHEMA, append=True, indexed=indexed)


def test_the_checksums_of_a_file_inside_the_last_record_are_not_those_of_the_outer_one(tmp_path):
    inner = write(tmp_path / "inner").read_bytes()
    with pbio.FileWriter(outer := tmp_path / "outer.ffs") as writer:
        writer.data(pbio.Format.of({"r": {"bytes": f"uint8[{len(inner)}]"}}), {"bytes": list(inner)})
    assert outer.read_bytes().endswith(inner)
    assert pbio.read_arrow(outer).num_rows == 1


def test_verify_says_when_values_were_not_checked(tmp_path, run):
    pbio.write(pa.table(SMALL), plain := tmp_path / "a.ffs", checksums=False)
    assert ItemKind.COMMENT not in {item.kind for item in Scanner(plain.read_bytes()).items()}
    ran = run("verify", plain)
    assert (ran.code, "its values were not checked" in ran.out) == (0, True)
    assert "checksums: in its frames" in run("verify", write(tmp_path / "in", way="zstd")).out


def test_a_stream_compares_the_checksums_of_a_sidecar(tmp_path, run):
    pbio.write(pa.table(SMALL), path := tmp_path / "a.ffs", checksums=False)
    assert run("index", "--checksums", path).code == 0
    assert check_rows(lambda: stream(tmp_path), SMALL) is None
    flip(path, path.read_bytes().index(np.float64(1400.5).tobytes()))
    assert collect(lambda: stream(tmp_path, maxBytesPerTrigger=100)) == ([], "PBIO_CHECKSUM")


def test_a_stream_does_not_wait_for_the_rest_of_a_complete_file(tmp_path):
    path = write(tmp_path)
    last = [item for item in Scanner(path.read_bytes()).items() if item.kind is ItemKind.DATA][-1]
    flip(path, last.offset + 5)
    assert collect(lambda: stream(tmp_path))[1] == "PBIO_BAD_ITEM"


def test_a_restarted_stream_does_not_read_a_finished_file_again(tmp_path, monkeypatch):
    monkeypatch.setattr(stat, "SETTLED", 0)
    write(tmp_path, way="one file")
    query = Query(tmp_path, schema=STREAMED)
    assert query.numbers() == [list(range(200))]
    monkeypatch.delattr(walks.FileWalk, "run")
    assert Query(tmp_path, query.offset, STREAMED).batch() is None


def test_blocks_end_where_the_index_splits_a_file(tmp_path):
    path = write(tmp_path, LARGE)
    with path.open("rb") as file:
        ends = [block.end for block in read_sums(file, "")]
    points = load_sidecar(*locate(path)).points
    assert ends[:-1] == [point.offset for point in points] != []


def test_verify_finds_a_flip_from_before_a_compression(tmp_path, run):
    flip(path := write(tmp_path / "in"), 3000)
    (packed := tmp_path / "a.ffs.gz").write_bytes(gzip.compress(path.read_bytes()))
    assert "PBIO_CHECKSUM" in run("verify", packed).err


@pytest.mark.more
def test_our_own_append_to_an_indexed_file_fails_no_task_that_reads_it(tmp_path):
    with pbio.open_writer(path := tmp_path / "a.ffs", SCHEMA, indexed=True) as writer:
        writer.write(pa.table(make_rows(10_002, 4000)))
    query = Query(tmp_path, schema=STREAMED, maxBatchBytes="1m")
    (task,) = query.planner.partitions(query.offset, query.end())
    batches = query.planner.read(task)
    count = next(batches).num_rows
    with pbio.open_writer(path, SCHEMA, indexed=True, append=True) as writer:
        writer.write(pa.table(make_rows(1)))
    assert count + sum(batch.num_rows for batch in batches) == 10_002


def test_a_short_file_that_is_restored_after_its_batch_has_failed_comes_once(tmp_path):
    data = (path := write(tmp_path, make_rows(2))).read_bytes()
    flip(path, data.index(np.float64(1234.5).tobytes()))
    query = Query(tmp_path, schema=STREAMED)
    end = query.end()
    with pytest.raises(pbio.PbioError, match="PBIO_CHECKSUM"):
        query.tasks(end)
    path.write_bytes(data)
    query = Query(tmp_path, query.offset, STREAMED)
    rows = [row for task in query.tasks(end) for row in task]
    query.offset = end
    assert rows + [row for batch in query.batches() for row in batch] == make_rows(2).to_pylist()

"""Files and values of raw records, through every entry."""

from __future__ import annotations

import bz2
import gzip
import io
import json
import os
import pickle
import struct
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pyarrow as pa
import pytest

import pbio_spark as pb
from pbio_spark import PbioError
from pbio_spark.tables.base import TriggerLimits
from tests.spark.local import batches, plan, source

V1 = "typedef struct { uint32_t seq; int16_t temp; /* unit: dK */ } frame_t;"
V2 = "struct frame2 { uint32_t seq; uint8_t ok : 1, level : 3; float kelvin; /* unit: K */ };"
VERSIONS = {"v1/*": {"cHeader": V1, "machine": "sparc"}, "v2/**": {"cHeader": V2, "skipBytes": 3}}
UPGRADE = [
    {"from": "v1/*", "to": "frame2", "ecode": "{ to.seq = from.seq; to.kelvin = from.temp / 10.0; to.level = 0; }"}
]
SPARC = {"cHeader": V1, "machine": "sparc"}


def v1(numbers) -> bytes:
    return b"".join(struct.pack(">Ih2x", n, 5 * n % 3000) for n in numbers)


def v2(numbers) -> bytes:
    return b"LOG" + b"".join(struct.pack("<IB3xf", n, 0xF0 | n % 8 << 1, n + 0.25) for n in numbers)


def save(path: Path, data: bytes) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    return path


def seqs(path, **options) -> list[int]:
    return pb.read_arrow(path, **options)["seq"].to_pylist()


def refusal(path, **options) -> PbioError:
    with pytest.raises(PbioError) as caught:
        pb.read_arrow(path, **options)
    return caught.value


@pytest.fixture
def logs(tmp_path) -> Path:
    save(tmp_path / "logs/v1/a.bin", v1([1, 2]))
    save(tmp_path / "logs/v2/day/b.bin.gz", gzip.compress(v2([3, 4])))
    return tmp_path / "logs"


def test_files_split_between_records(tmp_path) -> None:
    path = save(tmp_path / "a", v2(range(1000)))
    reader = plan(path, cHeader=V2, skipBytes=3, maxPartitionBytes=1000, recordsPerBatch=50, metadataColumn="at")
    assert len(reader.partitions()) in (12, 13)
    rows = pa.Table.from_batches(batches(reader)).to_pylist()
    assert [(row["seq"], row["ok"], row["level"]) for row in rows] == [(n, 0, n % 8) for n in range(1000)]
    places = [(row["at"]["ordinal"], row["at"]["offset"], row["at"]["length"]) for row in rows]
    assert places == [(n, 3 + 12 * n, 12) for n in range(1000)]


@pytest.mark.more
def test_a_length_that_does_not_fit_shows_both_and_what_would(tmp_path) -> None:
    header = "struct a { char c; double x; };"
    error = refusal(save(tmp_path / "a", bytes(36)), cHeader=header, machine="x86-64")
    assert (error.code, error.offset) == ("PBIO_TRUNCATED", 32)
    assert "has 36 bytes, which is no multiple of the record's 16 bytes" in error.reason
    assert '9 bytes (packed) or 12 bytes (machine="i386")' in error.hint
    assert "fewer than the 64 of skipBytes" in refusal(tmp_path, cHeader=header, machine="x86-64", skipBytes=64).reason


def test_a_torn_last_record_follows_truncated_tail_and_mode(tmp_path, caplog) -> None:
    save(tmp_path / "a", v1(range(3))[:-3]), save(tmp_path / "empty", b"")
    assert seqs(tmp_path, **SPARC, truncatedTail="ignore", maxPartitionBytes=8) == [0, 1]
    assert "leaves out its last 5 bytes" in caplog.text
    *_, torn = pb.read(tmp_path, **SPARC, mode="PERMISSIVE")
    assert (torn["seq"], torn["_corrupt_record"]["offset"]) == (None, 16)
    assert torn["_corrupt_record"]["bytes"] == v1([2])[:5]


def test_a_bad_record_is_named_with_its_place_and_bytes(tmp_path) -> None:
    header = "struct a { uint8_t n : 4; char text[2]; enum __attribute__((packed)) { A } e; };"
    path = save(tmp_path / "a", b"\1ab\0" + b"\2\xff\xff\0" + b"\3ab\7")
    error = refusal(path, cHeader=header)
    assert (error.code, error.record, error.offset, error.field) == ("PBIO_BAD_STRING", 1, 4, "$.text")
    bad = [row["_corrupt_record"] for row in pb.read(path, cHeader=header, mode="PERMISSIVE")]
    assert [one and one["bytes"] for one in bad] == [None, b"\2\xff\xff\0", b"\3ab\7"]
    assert "has no name" in bad[2]["reason"]
    assert 'cEnumsAs="number"' in bad[2]["reason"]


def test_several_members_of_a_union_are_read_side_by_side(tmp_path) -> None:
    header = "struct a { char *p; union { uint16_t word; struct { uint16_t high : 4, low : 12; } bits; } u[2]; };"
    path = save(tmp_path / "a", bytes(4) + b"\x12\x34\xff\x00")
    (row,) = pb.read(path, cHeader=header, machine="sparc", cUnionMembers="u.word,u.bits", cSkipFields="p")
    assert [(one["word"], *one["bits"].values()) for one in row["u"]] == [(0x1234, 1, 0x234), (0xFF00, 15, 0xF00)]


def test_versions_make_one_table(logs) -> None:
    options = {"cHeader": VERSIONS, "recursiveFileLookup": True}
    union = pb.read_arrow(logs, **options).to_pydict()
    assert (union["temp"], union["kelvin"]) == ([5, 10, None, None], [None, None, 3.25, 4.25])
    options |= {"readerFormat": "v2/**", "transforms": UPGRADE}
    assert pb.read_arrow(logs, **options)["kelvin"].to_pylist() == [0.5, 1.0, 3.25, 4.25]
    assert list(pb.read(logs, **options, columns=["seq"], predicate="kelvin > 0.7 AND level < 4")) == [
        {"seq": 2},
        {"seq": 3},
    ]
    assert seqs(logs, **options, filter="{ return input.level == 4 || input.kelvin < 0.7; }") == [1, 4]
    for folder, wanted in (("v1", [1, 2]), ("v2", [3, 4])):  # the other version need not have files
        assert seqs(logs / folder, **options) == wanted


def test_another_unit_is_never_mixed_in(logs) -> None:
    versions = {**VERSIONS, "v1/*": {"cHeader": V1.replace("temp", "kelvin"), "machine": "sparc"}}
    assert "dK" in refusal(logs, cHeader=versions, recursiveFileLookup=True).reason


def test_ffs_files_join_only_on_request(tmp_path) -> None:
    save(tmp_path / "a.bin", v1([1]))
    with pb.open_writer(tmp_path / "b.ffs", pb.Format.from_c(V1)) as writer:
        writer.write({"seq": 2, "temp": 0})
    assert "this is an FFS file" in refusal(tmp_path, **SPARC).reason
    assert seqs(tmp_path, cHeader={"*.ffs": None, "*": V1}, machine="sparc") == [1, 2]


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"cHeader": {"v1/*": V1, "v2/*": V2}}, "no pattern of the option 'cHeader' fits the file: v1/*, v2/*"),
        ({"cHeader": {"*": {"cHeader": V1, "mashine": "arm"}}}, "did you mean 'machine'?"),
        ({"cHeader": {"*": {"cHeader": V1, "machine": "sprac"}}}, "did you mean 'sparc'?"),
        ({"cHeader": {"*": {"cStruct": "a"}}}, "'*' has no header"),
        ({"cHeader": {"*": None}}, "has no header"),
        ({"cHeader": {"[": V1}}, "a bracket is not closed"),
        ({"cHeader": "{'*': PosixPath('a.h')}"}, "json.dumps"),
        ({"cHeader": {"v1/*": V1, "v2/**": "struct a { real x; };"}}, "at: header of v2/**:1"),
        ({"cHeader": VERSIONS, "cSkipFields": "tmp"}, "did you mean 'temp'?"),
        ({"cHeader": V1, "channel": "a"}, "does not apply to channels"),
        ({"skipBytes": 4}, "option 'skipBytes' needs cHeader"),
        ({"machine": "sparc"}, "option 'machine' does not apply to read without cHeader"),
    ],
)
def test_wrong_options_say_why(logs, options, said) -> None:
    more = {} if "channel" in options else {"recursiveFileLookup": True}
    assert said in str(refusal(logs, **options, **more))


def zstd_frames(data: bytes) -> bytes:
    return b"".join(
        pa.compress(data[at : at + 1_100_001], "zstd", asbytes=True) for at in range(0, len(data), 1_100_001)
    )


@pytest.mark.more
@pytest.mark.parametrize("limit", [1, "1g"])
@pytest.mark.parametrize(("suffix", "compress"), [("gz", gzip.compress), ("bz2", bz2.compress), ("zst", zstd_frames)])
def test_compressed_logs(tmp_path, suffix, compress, limit) -> None:
    path = save(tmp_path / f"x.bin.{suffix}", packed := compress(v1(range(5000))))
    options = {"cHeader": {"*.bin": V1}, "machine": "sparc", "scanLimit": limit}
    assert seqs(tmp_path, **options) == [*range(5000)]
    save(path, packed[:-2])
    assert "the compressed file is truncated" in refusal(tmp_path, **options).reason
    save(path, compress(v1(range(5000))[:-1]))
    with pytest.raises(PbioError, match="39999 bytes, which is no multiple of the record's 8"):
        next(pb.read(tmp_path, **options, recordsPerBatch=10))
    assert seqs(tmp_path, **options, truncatedTail="ignore") == [*range(4999)]


def test_a_compressed_log_splits_at_its_frames(tmp_path) -> None:
    path = save(tmp_path / "a.zst", zstd_frames(v1(range(400_000))))
    reader = plan(path, **SPARC, maxPartitionBytes="1m")
    assert len(reader.partitions()) == 3
    assert pa.Table.from_batches(batches(reader))["seq"].to_pylist() == [*range(400_000)]


@pytest.mark.more
def test_a_stream_follows_growing_and_rotated_logs(logs) -> None:
    options = {"cHeader": json.dumps(VERSIONS), "recursiveFileLookup": True, "readerFormat": "v2/**"}
    options["transforms"] = json.dumps(UPGRADE)
    offset = None

    def batch() -> list[float]:
        """The next batch of a query that starts anew."""
        nonlocal offset
        made = source(logs, **options)
        follower = made.table.stream(made.table.schema(), is_projection=False)
        start = offset or follower.initial_offset()
        offset = json.loads(json.dumps(follower.latest_offset(start, TriggerLimits())))
        tasks = pickle.loads(pickle.dumps(follower.tasks(start, offset)))
        return sorted(value for task in tasks for part in task() for value in part["kelvin"].to_pylist())

    assert batch() == [0.5, 1.0, 3.25, 4.25]
    save(logs / "v1/a.bin", v1([1, 2, 5, 6])[:-1]), save(logs / "v2/c.bin", b"LO")
    assert batch() == [2.5]
    save(logs / "v1/a.bin", v1([1, 2, 5, 6])).rename(logs / "v1/a.bin.1"), save(logs / "v2/c.bin", v2([7]))
    assert batch() == [3.0, 7.25]
    assert batch() == []


@pytest.mark.more
def test_tasks_need_no_libclang(logs) -> None:
    reader = plan(logs, cHeader=json.dumps(VERSIONS), recursiveFileLookup=True)
    task = """
import pickle, sys
sys.modules["clang"] = None
reader, partitions = pickle.load(sys.stdin.buffer)
print([n for partition in partitions for batch in reader.read(partition) for n in batch["seq"].to_pylist()])
"""
    given = pickle.dumps((reader, reader.partitions()))
    assert subprocess.check_output([sys.executable, "-c", task], input=given) == b"[1, 2, 3, 4]\n"


def test_the_command_line(pbio, logs, tmp_path) -> None:
    flags = (logs / "v1", "--c-header", save(tmp_path / "v1.h", V1.encode()), "--machine", "sparc")
    assert [json.loads(line) for line in pbio("cat", *flags).out.splitlines()] == list(pb.read(logs / "v1", **SPARC))
    assert pbio("count", *flags).out == "2\n"
    assert pbio("count", *flags, "--predicate", "temp > 5").out == "1\n"
    assert pbio("schema", *flags, "--c-skip-fields", "seq").out.lower().replace("`", "").startswith("temp smallint")
    versions = save(tmp_path / "versions.json", json.dumps(VERSIONS).encode())
    more = ("--c-header", f"@{versions}", "--reader-format", "frame2", "--transforms", json.dumps(UPGRADE))
    assert pbio("convert", logs / "v1", logs / "v2/day", *more, "-o", tmp_path / "a.jsonl").code == 0
    assert [json.loads(line)["kelvin"] for line in (tmp_path / "a.jsonl").read_text().splitlines()] == [
        0.5,
        1,
        3.25,
        4.25,
    ]


@pytest.mark.more
def test_spark_reads_and_streams(spark, logs, tmp_path) -> None:
    options = {"cHeader": json.dumps(VERSIONS), "recursiveFileLookup": "true"}
    frame = spark.read.format("pbio").options(**options).load(str(logs))
    assert [row.seq for row in frame.where("level = 4 OR temp = 5").orderBy("seq").collect()] == [1, 4]
    stream = spark.readStream.format("pbio").options(**options).load(str(logs)).writeStream
    query = stream.format("memory").queryName("raw_logs").start(checkpointLocation=str(tmp_path / "checkpoint"))
    try:
        query.processAllAvailable()
    finally:
        query.stop()
    assert sorted(spark.table("raw_logs").collect()) == sorted(frame.collect())


@pytest.mark.more
def test_from_pbio_decodes_a_struct_in_each_value(spark) -> None:
    from pbio_spark.functions import from_pbio, schema_of_pbio

    options = {"cHeader": V2, "skipBytes": 3, "mode": "PERMISSIVE"}
    schema = schema_of_pbio(options=options).add(
        "_corrupt_record", spark.range(0).selectExpr("struct('' reason)").schema[0].dataType
    )
    values = spark.createDataFrame([(v2([3]),), (None,), (b"short",), (v2([6]),)], "value binary").coalesce(1)
    first, null, short, last = (row[0] for row in values.select(from_pbio("value", schema, options=options)).collect())
    assert ((first.level, first.kelvin), null, (last.level, last.kelvin)) == ((3, 3.25), None, (6, 6.25))
    assert "the value has 5 bytes, but the record has 12 after the 3 of skipBytes" in short._corrupt_record.reason
    with pytest.raises(PbioError, match="values have no paths"):
        from_pbio("value", schema, options={"cHeader": VERSIONS})


def test_a_file_may_grow_but_not_shrink_after_planning(tmp_path) -> None:
    path = save(tmp_path / "a", v1(range(3)))
    growing, shrinking = (pb.read_batches(path, **SPARC) for _ in range(2))
    save(path, v1(range(5))[:-1])
    assert growing.read_all()["seq"].to_pylist() == [0, 1, 2]
    save(path, v1(range(2)))
    with pytest.raises(PbioError, match="PBIO_ROWS_GONE"):
        shrinking.read_all()


def test_a_new_stream_refuses_a_layout_that_finished_files_do_not_fit(tmp_path) -> None:
    def rows(**options) -> int:
        made = source(tmp_path, **SPARC, acceptDoubts="repeats", **options)
        follower = made.table.stream(made.table.schema(), is_projection=False)
        start = follower.initial_offset()
        tasks = follower.tasks(start, follower.latest_offset(start, TriggerLimits()))
        return sum(part.num_rows for task in tasks for part in task())

    first, second = (save(tmp_path / name, bytes(18)) for name in "ab")
    os.utime(first, (0, first.stat().st_mtime - 3600))
    assert rows() == 4  # one is torn, the other grows
    os.utime(second, (0, first.stat().st_mtime))
    with pytest.raises(PbioError, match=r"fits records of 6 bytes \(packed, machine=avr\)"):
        rows()
    assert rows(truncatedTail="wait") == 4


def test_archives_are_not_taken_for_records(tmp_path) -> None:
    data = v1(range(100))
    with zipfile.ZipFile(tmp_path / "a.zip", "w") as archive:
        archive.writestr("a.bin", data)
    with tarfile.open(tmp_path / "a.tar.gz", "w:gz") as tape:
        tape.addfile(tarfile.TarInfo("a.bin"), io.BytesIO())
    for name in ("a.zip", "a.tar.gz"):
        with pytest.raises(PbioError, match="this is an archive"):
            pb.read_arrow(tmp_path / name, **SPARC, truncatedTail="ignore")
    assert pb.read_arrow(save(tmp_path / "empty", gzip.compress(b"")), cHeader="struct a { int n; };").num_rows == 0


def test_the_base_path_keeps_the_columns_of_folders(tmp_path) -> None:
    paths = [save(tmp_path / f"site=a%2Fb/day={day}/n=1.bin", v1([day])) for day in (1, 2)]
    for path in (paths[1], paths[1].parent, f"{tmp_path}/*/day=[2]"):
        rows = pb.read_arrow(path, **SPARC, basePath=tmp_path).to_pylist()
        assert rows == [{"seq": 2, "temp": 10, "site": "a/b", "day": 2}]
    with pytest.raises(PbioError, match="not below the basePath"):
        pb.read_arrow(paths[1], **SPARC, basePath=paths[0].parent)

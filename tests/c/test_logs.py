"""Logs with frames, file headers and trailers."""

import gzip
import json
import random
import struct

import pytest

import pbio_spark as pb
from pbio_spark.engine.reading.walking import raw_frames
from tests.c.logs import FRAMES, HEADER, UBX, framed, position, sky, ubx_log
from tests.corpus import CORPUS, needs_corpus
from tests.selection import LONG, sample
from tests.spark.channels.query import Query
from tests.spark.local import plan

POSITIONS = {**UBX, "formatName": "position"}
LENIENT = {**POSITIONS, "mode": "DROPMALFORMED"}


@pytest.fixture
def read(tmp_path):
    def read_bytes(data, **options):
        (tmp_path / "log").write_bytes(data)
        return pb.read_arrow(tmp_path / "log", **options)

    return read_bytes


def times(table):
    return table["time"].to_pylist()


@pytest.mark.more
def test_each_struct_is_a_format_and_other_tags_are_counted(read, caplog):
    log = ubx_log(6) + framed(1028, "größe".encode())
    assert read(log, **POSITIONS).select(["time", "lon"]).to_pydict() == {
        "time": [*range(6)],
        "lon": [*range(0, -6, -1)],
    }
    assert "6 records with other tags left out" in caplog.text
    skies = read(log, **UBX, formatName="sky", predicate="time > 0")["satellites"].to_pylist()
    assert skies == [[{"number": k, "quality": k, "used": 0} for k in range(n % 5)] for n in range(1, 6)]
    assert read(log, **UBX, cTrailer=2, formatName="note")["text"].to_pylist() == ["größe"]
    assert times(read(log, **UBX, formatName="position,sky")) == [n for n in range(6) for _ in "ps"]
    assert times(read(log, **POSITIONS, filter="{ return input.lat % 2; }")) == [1, 3, 5]
    with pytest.raises(pb.PbioError, match=r"SEVERAL_FORMATS.*position, sky, note"):
        read(log, **UBX)


def test_corruption_by_mode(read, caplog):
    log = position(0) + b"$GPGGA,1*00\r\n" + position(1) + b"\xff" * 3_000_000
    with pytest.raises(pb.PbioError, match=r"(?s)BAD_ITEM.*13 bytes are no record.*offset 24"):
        read(log, **POSITIONS)
    assert times(read(log, **LENIENT)) == times(read(log, **POSITIONS, ignoreCorruptFiles=True)) == [0, 1]
    assert "3000013 bytes between records left out" in caplog.text.replace(",", "")
    rows = read(log, **POSITIONS, mode="PERMISSIVE")
    assert times(rows) == [0, None, 1, None, None, None]
    assert rows["_corrupt_record"][1]["bytes"].as_py() == b"$GPGGA,1*00\r\n"


@pytest.mark.parametrize(
    ("log", "wanted"),
    [
        (position(0) + position(1)[:15] + ubx_log(2, 2), [0, 2, 3]),  # a power cut, and the logger goes on
        (position(0) + position(1)[:9] + b"\xff" * 100, [0]),  # half written into erased flash
        (position(0) + b"\xb5\x62\x01\x02\xff\xff" + ubx_log(2, 1), [0, 1, 2]),  # a length beyond the file
        (position(0) + b"x\xb5\x62\x07\x07\x20\x00" + ubx_log(2, 1), [0, 1, 2]),  # sync bytes by chance
        (framed(999, position(7)) + b"text" + position(1), [1]),  # a record that carries another
        (position(0) + framed(999, position(7) + position(8)[:-2]) + b"x" + position(1), [0, 1]),
        (position(0) + framed(258, b"short") + position(1), [0, 1]),
    ],
    ids=range(7),
)
def test_only_whole_records_become_rows(read, log, wanted):
    assert times(read(log, **LENIENT)) == wanted
    with pytest.raises(pb.PbioError, match=r"PBIO_BAD_(ITEM|RECORD)"):
        read(log, **POSITIONS)


@pytest.mark.parametrize("size", [3, 10])
def test_a_torn_last_record(read, size):
    log = ubx_log(2) + position(2)[:size]
    with pytest.raises(pb.PbioError, match=rf"PBIO_TRUNCATED.*after {size} of its bytes"):
        read(log, **POSITIONS)
    assert times(read(log, **POSITIONS, truncatedTail="ignore")) == [0, 1]


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(100 if LONG else 8), in_ci=3))
def test_random_logs_read_alike_in_any_parts(tmp_path, monkeypatch, seed):
    chance, parts, wanted = random.Random(seed), [], []
    for n in range(3000):
        if chance.random() < 0.02:
            parts.append(chance.choice([chance.randbytes(chance.randrange(1, 300)), position(n)[:12], b"\xb5"]))
        parts += [position(n), sky(n), framed(999, chance.randbytes(chance.choice([0, 50, 50, 900])))]
        wanted.append(n)
    (tmp_path / "log").write_bytes(b"".join(parts))
    monkeypatch.setattr(raw_frames, "FIRST_WINDOW", 64)
    for options in ({}, {"maxBatchBytes": 700, "recordsPerBatch": 999}, {"maxPartitionBytes": 50_000}):
        assert times(pb.read_arrow(tmp_path, **LENIENT, **options)) == wanted
    assert len(plan(tmp_path, **LENIENT, maxPartitionBytes=50_000).partitions()) > 10


@pytest.mark.more
def test_big_endian_bit_fields_without_sync_split_by_a_walk(tmp_path):
    header = """#pragma pack(1)
    struct primary { unsigned short version : 3, kind : 2, apid : 11, count, length; };
    struct samples { struct primary primary; short values[]; };"""
    options = {"cHeader": header, "machine": "sparc", "cFrame": "primary", "cTag": "apid", "cLength": "length + 7"}
    options |= {"cStruct": '{"1029": "samples"}', "maxPartitionBytes": 2000}
    packets = (
        struct.pack(f">3H{n % 3 + 1}h", 0x1C04 + n % 2, n, n % 3 * 2 + 1, *[-n] * (n % 3 + 1)) for n in range(999)
    )
    (tmp_path / "log").write_bytes(b"".join(packets))
    table = pb.read_arrow(tmp_path, metadataColumn="at", **options)
    assert table["values"].to_pylist() == [[-n] * (n % 3 + 1) for n in range(1, 999, 2)]
    assert [at["ordinal"] for at in table["at"].to_pylist()] == [*range(1, 999, 2)]
    assert len(plan(tmp_path, **options).partitions()) > 3


@pytest.mark.more
def test_one_struct_with_a_magic_number_ends_at_erased_flash(read):
    options = {"cHeader": "struct r { char magic[2]; short time; };", "cSync": "magic[0] == 'O' && magic[1] == 'K'"}
    assert times(read(b"OK\1\0OK\2\0" + b"\xff" * 64, **options, mode="DROPMALFORMED")) == [1, 2]


POINTS = {
    "cHeader": "struct top { int start, count; }; struct point { int time; };",
    "cStruct": "point",
    "cFileHeader": "top",
    "skipBytes": "start",
    "recordCount": "count",
}


def points(start, values, count=None):
    top = struct.pack("<ii", start, len(values) if count is None else count)
    return top.ljust(start, b"#") + struct.pack(f"<{len(values)}i", *values)


@pytest.mark.parametrize("more", [{}, {"cSync": "time >= 0"}])
def test_each_file_says_where_its_records_are(tmp_path, read, more):
    (tmp_path / "a").write_bytes(points(8, range(500)) + b"a trailer")
    (tmp_path / "b.gz").write_bytes(gzip.compress(points(21, [500, 501]) + b"a longer trailer"))
    (tmp_path / "c").touch()
    for options in ({}, {"maxPartitionBytes": 300}):
        assert times(pb.read_arrow(tmp_path, **POINTS, **more, **options)) == [*range(502)]
    assert Query(tmp_path, **POINTS, **more).batches() == [[{"time": n} for n in range(502)]]
    for damaged, code in ((points(8, [1], 2), "TRUNCATED"), (b"abc", "TRUNCATED"), (points(-4, []), "NOT_FFS")):
        with pytest.raises(pb.PbioError, match=code):
            read(damaged, **POINTS, **more)


@pytest.mark.more
def test_no_hint_turns_a_trailer_into_rows(read):
    with pytest.raises(pb.PbioError, match="recordCount") as caught:
        read(bytes(8) + b"trailer", cHeader="struct r { int a; };")
    assert "truncatedTail" not in str(caught.value)


@pytest.mark.more
@pytest.mark.parametrize("limit", [{}, pytest.param({"maxBytesPerTrigger": 40}, marks=pytest.mark.triggers)])
def test_a_stream_follows_a_growing_log_across_restarts(tmp_path, limit):
    chance, options = random.Random(1), {**POSITIONS, "mode": "PERMISSIVE", **limit}
    log = b"".join(ubx_log(1, n) + b"$GPTXT,text*00\r\n" * (n % 3 == 0) for n in range(30))
    (tmp_path / "log").touch()
    offset, rows, written = None, [], 0
    while written < len(log):
        with (tmp_path / "log").open("ab") as file:
            written += file.write(log[written : written + chance.randrange(1, 90)])
        query = Query(tmp_path, offset, **options)
        rows += [row for batch in query.batches() for row in batch]
        offset = query.offset
    assert [row["time"] for row in rows] == [time for n in range(30) for time in ([n, None] if n % 3 == 0 else [n])]


@pytest.mark.parametrize("mode", ["FAILFAST", "DROPMALFORMED"])
def test_a_stream_waits_for_a_record_that_carries_others(tmp_path, mode):
    log = position(1) + framed(999, ubx_log(3, 97) + bytes(9)) + position(2)
    (tmp_path / "log").write_bytes(log[:-30])
    query = Query(tmp_path, **POSITIONS, mode=mode)
    assert [row["time"] for row in query.batch()] == [1]
    (tmp_path / "log").write_bytes(log)
    assert [row["time"] for row in query.batch()] == [2]


def test_a_log_is_not_split_inside_records_that_carry_others(read):
    log = b"".join(position(n) + framed(999, ubx_log(6, 1000)) for n in range(300))
    assert times(read(log, **POSITIONS, maxPartitionBytes=20_000)) == [*range(300)]


@pytest.mark.more
def test_lone_records_among_other_tags_of_unknown_length(read):
    options = {**LENIENT, "cLength": None, "cStruct": '{"258": "position"}'}
    log = b"".join(position(n)[:-2] + sky(n) for n in range(9))
    assert times(read(log, **options)) == [*range(9)]


@pytest.mark.more
def test_a_long_magic_number_is_enough_to_resume(read):
    options = {"cHeader": "struct r { int magic, time; };", "cSync": "magic == 0x1A2B3C4D", "mode": "DROPMALFORMED"}
    assert times(read(b"".join(b"x" + struct.pack("<ii", 0x1A2B3C4D, n) for n in range(6)), **options)) == [*range(6)]


def test_a_misspelled_struct(read):
    with pytest.raises(pb.PbioError, match="did you mean 'position'"):
        read(ubx_log(1), **UBX, formatName="positon")


def test_a_strict_stream_does_not_wait_behind_corruption(tmp_path):
    (tmp_path / "log").write_bytes(position(0) + b"not a frame")
    with pytest.raises(pb.PbioError, match="11 bytes are no record"):
        Query(tmp_path, **POSITIONS).batch()


@pytest.mark.more
def test_versions_and_a_transform(tmp_path):
    (tmp_path / "a.v1").write_bytes(ubx_log(1, 1))
    (tmp_path / "b.v2").write_bytes(ubx_log(1, 2))
    versions = {"*.v1": HEADER, "*.v2": HEADER.replace("lon, lat, height", "lon, lat, millimetres")}
    options = {**POSITIONS, "cHeader": versions, "readerFormat": "*.v2"}
    transforms = [{"from": "*.v1", "to": "*.v2", "changes": {"millimetres": "height * 1000"}}]
    assert pb.read_arrow(tmp_path, **options, transforms=transforms)["millimetres"].to_pylist() == [7000, 7]


@pytest.mark.more
def test_spark(on, tmp_path):
    (tmp_path / "log").write_bytes(ubx_log(5000) + b"trailer")
    rows = on.read.format("pbio").load(str(tmp_path), **LENIENT, maxPartitionBytes=60_000)
    assert rows.where("lat >= 10").selectExpr("count(*)", "sum(time)").first() == (4990, sum(range(10, 5000)))


def test_describe_and_the_command_line(tmp_path, pbio):
    (path := tmp_path / "log").write_bytes(ubx_log(2) + b"trailer")
    assert all(word in str(pb.describe(path, **UBX)) for word in ("position", "sky", "7 of its bytes"))
    flags = [part for name, value in UBX.items() for part in (f"--c-{name[1:].lower()}", value)]
    assert pbio("count", path, *flags, "--name", "sky", "--skip-bad").out == "2\n"
    lines = pbio("cat", path, *flags, "--name", "position", "--skip-bad", "--columns", "lon").out.splitlines()
    assert list(map(json.loads, lines)) == [{"lon": 0}, {"lon": -1}]
    assert "--name" in pbio("cat", path, *flags).err


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"cLength": "sise + 8"}, "sise.*members of head: a, b, group, id, size"),
        ({"cSync": "a = 1"}, "option 'cSync' cannot be"),
        ({"cSync": "1); while (1) (1"}, "one expression"),
        ({"cTag": None}, "need each other"),
        ({"cFrame": None}, "needs cFrame"),
        ({"cFrame": "position"}, "sky has 10 bytes, fewer than the frame"),
        ({"cStruct": '{"1": "position", "0x1": "sky"}'}, "given twice"),
        ({"skipBytes": "size"}, "without cFileHeader"),
        ({**dict.fromkeys(FRAMES), "cFrame": "head", "cStruct": "position"}, "needs cSync, cLength or cTag"),
    ],
)
def test_mistakes_in_the_options(read, options, reason):
    with pytest.raises(pb.PbioError, match=f"(?s)PBIO_BAD_OPTION.*{reason}"):
        read(b"", **POSITIONS | options)


@pytest.mark.more
def test_a_frame_whose_expression_fails_is_corruption(read):
    log = ubx_log(2) + b"\xb5\x62" + bytes(4) + ubx_log(2, 2)
    assert times(read(log, **LENIENT | {"cLength": "size + 8 + 0 / group"})) == [0, 1, 2, 3]


@pytest.mark.more
@needs_corpus
def test_a_receiver_beside_its_own_reader():
    from pyubx2 import UBX_PROTOCOL, UBXReader

    path = CORPUS / "logs" / "ubx" / "pygpsdata-MIXED.log"
    with path.open("rb") as file:
        messages = [message for _, message in UBXReader(file, protfilter=UBX_PROTOCOL)]
    wanted = [(m.iTOW, round(m.lat * 1e7), m.height) for m in messages if m.identity == "NAV-POSLLH"]
    table = pb.read_arrow(path, **LENIENT).select(["time", "lat", "height"])
    assert ([tuple(row.values()) for row in table.to_pylist()], len(wanted)) == (wanted, 21)


@pytest.mark.more
@needs_corpus
def test_points_and_trades():
    las = """#pragma pack(1)
    struct top { char before[96]; unsigned start; char between[7]; unsigned count; };
    struct point { int x, y, z; unsigned short intensity; unsigned char turn : 3, turns : 3; char rest[19]; };"""
    options = {"cHeader": las, "cStruct": "point", "cFileHeader": "top", "cSkipFields": "rest,before,between"}
    table = pb.read_arrow(CORPUS / "logs/las/simple.las", **options, skipBytes="start", recordCount="count")
    assert (len(table), *table.to_pylist()[0].values()) == (1065, 63701224, 84902831, 43166, 143, 1, 1)  # by laspy
    dbn = """struct top { char magic[4]; unsigned length; };
    struct head { unsigned char words, kind; unsigned short publisher; unsigned instrument; long long at; };
    struct trade { struct head head; long long price; unsigned size; };"""
    options = {"cHeader": dbn, "cFileHeader": "top", "skipBytes": "length + 8", "cFrame": "head", "cTag": "kind"}
    table = pb.read_arrow(
        CORPUS / "logs/dbn", **options, cLength="4 * words", cStruct={0: "trade"}, pathGlobFilter="t*"
    )
    assert table.select(["price", "size"]).to_pydict() == {"price": [3720250000000] * 4, "size": [5, 21] * 2}

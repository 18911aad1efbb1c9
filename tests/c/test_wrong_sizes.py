"""The bytes of a log show a wrong header, and a wrong reading of its lengths. Both are named, and neither is mended."""

import gzip
import json
import random
import re
import struct

import numpy as np
import pytest

import pbio_spark as pbio
from tests.c.fleets import HEADERS, draw_framed_log, pack_log
from tests.c.logs import UBX
from tests.corpus import CORPUS, needs_corpus
from tests.spark.ingest.job import Job
from tests.spark.local import load

V1, V2, V3 = HEADERS.values()


@pytest.fixture
def read(tmp_path):
    def read_bytes(data, **options):
        (tmp_path / "log").write_bytes(data)
        return pbio.read_arrow(tmp_path / "log", **{"strict": "all", **options})

    return read_bytes


@pytest.mark.parametrize(("header", "version"), [(V2, 1), (V3, 1), (V3, 2), (V2, 3), (V1, 3)])
@pytest.mark.parametrize("options", [{}, {"cSync": "seq != 0xFFFFFFFF"}, {"scanLimit": 1}])
@pytest.mark.parametrize("compress", [bytes, gzip.compress])
def test_a_log_of_another_size_is_a_doubt_whose_hint_names_that_size(read, header, version, options, compress):
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT") as doubt:
        read(compress(pack_log(version, 0, 240)), cHeader=header, **options)
    assert f"the records seem to have {8 * version} bytes" in doubt.value.hint


def test_a_folder_of_three_firmwares_fails_or_warns_once(tmp_path, caplog):
    for number in range(9):
        (tmp_path / f"{number}.bin").write_bytes(pack_log(number % 3 + 1, 0, 240))
    assert pbio.read_arrow(tmp_path, cHeader=V2, strict=False).num_rows == 2160
    (warning,) = caplog.messages
    assert re.search(r"16 bytes, but .* every 8 bytes in .*0.bin and 2 more, and every 24 bytes in .*2.bin", warning)
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT"):
        pbio.scan(tmp_path, cHeader=V2).count()


def test_a_batch_accepts_the_doubt_as_its_hint_says(tmp_path, caplog):
    (tmp_path / "log.bin").write_bytes(pack_log(1, 0, 240))
    with pytest.raises(pbio.PbioError, match='acceptDoubts="lengths"'):
        pbio.read_arrow(tmp_path, cHeader=V2)
    assert pbio.read_arrow(tmp_path, cHeader=V2, acceptDoubts="lengths").num_rows == 120

    with pytest.raises(pbio.PbioError, match="acceptDoubts=lengths"):
        load(tmp_path, cHeader=V2)
    assert len(load(tmp_path, cHeader=V2, acceptDoubts="lengths")) == 120
    assert not caplog.messages


@pytest.mark.parametrize(
    ("header", "draw"),
    [
        ("struct s { unsigned time, value; };", lambda rng: np.c_[:300, rng.integers(999, size=300)].astype("u4")),
        ("struct s { long a; int b; short c, d; };", lambda rng: rng.integers(256, size=4800, dtype="u1")),
    ],
    ids=["pairs", "noise"],
)
def test_one_wrong_log_among_many_small_ones_is_found(tmp_path, header, draw):
    rng = np.random.default_rng(1)
    for number in range(100):
        (tmp_path / f"{number}.bin").write_bytes(draw(rng).tobytes())
    (tmp_path / "z.bin").write_bytes(np.c_[:400, rng.integers(999, size=400), [77] * 400].astype("u4").tobytes())
    with pytest.raises(pbio.PbioError, match=r"every 12 bytes in .*z.bin"):
        pbio.read_arrow(tmp_path, cHeader=header, strict="all")


def test_the_error_about_the_length_of_a_log_names_the_size_of_its_records(read):
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_TRUNCATED.*hint: the records seem to have 24 bytes"):
        read(pack_log(3, 0, 241), cHeader=V2)


@pytest.mark.parametrize(
    "data",
    [
        random.Random(1).randbytes(8000),
        b"\x07" * 8000,
        bytes(8000),
        pack_log(3, 0, 4),
        b"".join(struct.pack("<IHhfI", n, 900 * (n % 3), n % 3, 2.5 ** (n % 3), n % 3) for n in range(500)),
    ],
    ids=["noise", "constant", "zeros", "tiny", "alternating"],
)
def test_bytes_that_the_struct_can_explain_are_no_doubt(read, data):
    assert read(data, cHeader=V2).num_rows == len(data) // 16


@pytest.mark.parametrize("members", [6, 10, 14])
def test_a_counter_shows_records_that_would_pass_for_alternating_ones(read, members):
    chance = random.Random(0)
    log = b"".join(struct.pack("<IHHHHI", n, *chance.choices(range(400, 410), k=4), 2) for n in range(840))
    with pytest.raises(pbio.PbioError, match="the records seem to have 16 bytes"):
        read(log, cHeader=f"struct s {{ unsigned {', '.join(f'x{n}' for n in range(members))}; }};")


@pytest.mark.parametrize("cycle", [16, 20, 32, 40, 50, 64])
@pytest.mark.parametrize("noise", [0, 3])
def test_the_three_phases_of_a_current_are_no_doubt(read, cycle, noise):
    waves = 1000 * np.sin(2 * np.pi * (np.arange(2000)[:, None] / cycle - np.arange(3) / 3))
    log = np.random.default_rng(0).normal(waves, noise).round().astype("<i2").tobytes()
    assert read(log, cHeader="struct s { short a, b, c; };").num_rows == 2000


ORDER = "#pragma pack(1)\nstruct order { unsigned short length, zero; int id; short amount; char shop[3]; };"


def pack_orders(count, length=13, order="<"):
    return b"".join(struct.pack(f"{order}HHih3s", length, 0, n, 7, b"abc") for n in range(count))


@pytest.mark.parametrize("count", [100, 1000, 1024])
@pytest.mark.parametrize("options", [{}, {"truncatedTail": "ignore"}])
def test_lengths_in_the_other_byte_order_are_a_doubt(read, count, options):
    log = pack_orders(count, order=">")
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_DOUBTFUL_LAYOUT.*other byte order.*such as ppc64"):
        read(log, cHeader=ORDER, cLength="length", **options)
    assert read(log, cHeader=ORDER, cLength="length", machine="ppc64")["id"].to_pylist() == [*range(count)]


def test_another_byte_order_is_never_applied_and_the_error_does_not_offer_to_ignore_the_tail(read, caplog):
    assert read(pack_orders(1024, order=">"), cHeader=ORDER, cLength="length", strict=False).num_rows == 4
    assert "other byte order" in caplog.text
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_TRUNCATED.*other byte order") as error:
        read(pack_orders(1000, order=">"), cHeader=ORDER, cLength="length", strict=False)
    assert "truncatedTail" not in error.value.hint


@pytest.mark.parametrize(("stored", "wanted"), [(9, "length + 4"), (12, "length + 1"), (15, "length - 2")])
def test_the_hint_of_a_failed_walk_names_the_meaning_of_the_length(read, stored, wanted):
    log = pack_orders(200, stored)
    with pytest.raises(pbio.PbioError, match=re.escape(f'the lengths fit with cLength="{wanted}"')) as error:
        read(log, cHeader=ORDER, cLength="length", strict=False)
    assert error.value.code != "PBIO_DOUBTFUL_LAYOUT"
    assert read(log, cHeader=ORDER, cLength=wanted).num_rows == 200


def test_lengths_in_words_are_named(read):
    log = b"".join(struct.pack(f"<HH{n % 5 + 1}I", 0xA5A5, n % 5 + 2, *range(n % 5 + 1)) for n in range(99))
    options = {"cHeader": "struct s { unsigned short magic, words; int rest[]; };", "cSync": "magic == 0xA5A5"}
    with pytest.raises(pbio.PbioError, match=r'cLength="words \* 4"'):
        read(log, **options, cLength="words", strict=False)


def test_a_struct_may_declare_only_the_first_members_of_long_records(read):
    chance = random.Random(2)
    for payload in (bytes(3315), b"\x0d\0" * 1657 + b"\0", chance.randbytes(3315)):
        log = b"".join(struct.pack("<HHih3s", 3328, 0, n, 7, b"abc") + payload for n in range(40))
        assert read(log, cHeader=ORDER, cLength="length")["id"].to_pylist() == [*range(40)]


@pytest.mark.parametrize("count", [5, 17, 500])
def test_an_array_of_small_numbers_does_not_pass_for_lengths(read, count):
    log = b"".join(struct.pack("<514H", 1028, n, *np.arange(512) % 7 + 4) for n in range(count))
    assert read(log, cHeader="struct s { unsigned short size, seq, v[]; };", cLength="size").num_rows == count


def test_the_hint_serves_a_log_whose_lengths_alone_have_the_other_order(read):
    log = b"".join(struct.pack(">HH", 13, 0) + struct.pack("<ih3s", n, 7, b"abc") for n in range(100))
    with pytest.raises(pbio.PbioError, match="declare its members as __be16"):
        read(log, cHeader=ORDER, cLength="length")
    header = "#include <linux/types.h>\n" + ORDER.replace("unsigned short", "__be16")
    assert read(log, cHeader=header, cLength="length")["id"].to_pylist() == [*range(100)]


@pytest.mark.parametrize(("length", "order", "hint"), [(13, ">", "other byte order"), (9, "<", r"length \+ 4")])
def test_a_stream_names_the_reading_that_fits(tmp_path, length, order, hint):
    (tmp_path / "log").write_bytes(pack_orders(1024, length, order))
    with pytest.raises(pbio.PbioError, match=hint):
        Job(tmp_path, cHeader=ORDER, cLength="length", strict="all").run()


@pytest.mark.more
@pytest.mark.parametrize("has_sync", [False, True])
def test_drawn_framed_logs_get_the_right_reading_or_none(read, has_sync):
    named = 0
    for seed in range(40):
        shape = {"has_sync": has_sync, "is_flexible": seed % 2 == 1}
        log = draw_framed_log(np.random.default_rng(seed), 100, **shape)
        assert read(log.data, **log.options, cShortRecords="null" if seed % 2 == 0 else "fail").num_rows == 100
        swapped = draw_framed_log(np.random.default_rng(seed), 100, **shape, order=">", length="size")
        with pytest.raises(pbio.PbioError) as error:
            read(swapped.data, **swapped.options)
        if "the lengths fit" in error.value.hint:
            named += 1
            assert 'such as ppc64, and give cLength="size + 4"' in error.value.hint
    assert named >= 38


SCOPE = {
    "cHeader": "struct head { int channels; }; struct sample { short values[0]; };",
    "cFileHeader": "head",
    "cStruct": "sample",
    "cLength": "2 * file.channels",
}


def test_a_record_may_be_only_an_array_whose_length_the_file_header_gives(tmp_path):
    rows = {"a": [[-1], [0], [-1], [3]], "b": [[-1] * 5, [-1] * 5, [0] * 5, [1, 2, 3, 4, 5]], "c": []}
    for name, values in rows.items():
        channels = len(values[0]) if values else 2
        (tmp_path / name).write_bytes(struct.pack("<i", channels) + np.array(values, "<i2").tobytes())
    assert pbio.read_arrow(tmp_path, **SCOPE, strict="all")["values"].to_pylist() == rows["a"] + rows["b"]
    assert sorted(json.dumps(row["values"]) for row in Job(tmp_path, **SCOPE).run()) == sorted(
        map(json.dumps, rows["a"] + rows["b"])
    )


@pytest.mark.parametrize("short", ["null", "zero"])
def test_a_record_that_is_only_an_array_is_never_short(read, short):
    table = read(struct.pack("<i4h", 2, *range(4)), **SCOPE, cShortRecords=short)
    assert table["values"].to_pylist() == [[0, 1], [2, 3]]


def test_a_record_that_is_only_an_array_must_not_end_inside_an_element(read):
    with pytest.raises(pbio.PbioError, match=r"PBIO_BAD_RECORD.*cLength is 3, so the array ends inside an element"):
        read(struct.pack("<i6h", 3, *range(6)), **{**SCOPE, "cLength": "file.channels"}, strict=False)


@pytest.mark.parametrize(("channels", "code"), [(0, "PBIO_BAD_ITEM"), (-1, "PBIO_BAD_ITEM"), (4, "PBIO_TRUNCATED")])
def test_an_array_of_an_impossible_length_is_an_error(read, channels, code):
    with pytest.raises(pbio.PbioError, match=code):
        read(struct.pack("<i6h", channels, *range(6)), **SCOPE)


LAS = """#pragma pack(1)
struct top { char before[96]; unsigned start; char between[5]; unsigned short size; unsigned count; char more[136];
             unsigned long long long_count; };
struct first { int x, y, z; };
struct point3 { int x, y, z; unsigned short intensity; unsigned char bits, kind; signed char angle; unsigned char user;
                unsigned short source; double time; unsigned short rgb[3]; };
struct point6 { int x, y, z; unsigned short intensity; unsigned char turns, bits, kind, user; short angle;
                unsigned short source; double time; };"""
OF_LAS = {"cHeader": LAS, "cFileHeader": "top", "cSkipFields": "before,between,more", "skipBytes": "start"}
DBN = {
    "cHeader": "struct top { char magic[4]; unsigned length; }; struct head { unsigned char words, kind; };",
    "cFileHeader": "top",
    "cStruct": "head",
    "skipBytes": "length + 8",
    "cLength": "4 * words",
}
CCSDS = {"machine": "ppc64", "cLength": "length + 7"}
PACKET = "struct packet { unsigned short version : 3, type : 2, apid : 11, sequence, length; %s };"
ARDUPILOT = {
    "cHeader": """#pragma pack(1)
    struct head { unsigned char a, b, type; };
    struct fmt { struct head head; unsigned char type, length; char name[4], format[16], labels[64]; };""",
    "cFrame": "head",
    "cSync": "a == 0xA3 && b == 0x95",
    "cTag": "type",
    "cStruct": {128: "fmt"},
    "mode": "DROPMALFORMED",
    "truncatedTail": "ignore",
}


@pytest.mark.more
@needs_corpus
@pytest.mark.parametrize(
    ("path", "options", "rows"),
    [
        ("las/simple.las", {**OF_LAS, "cStruct": "point3", "recordCount": "count"}, 1065),
        ("las/simple.las", {**OF_LAS, "cStruct": "first", "recordCount": "count", "cLength": "file.size"}, 1065),
        ("las/1_4_w_evlr.las", {**OF_LAS, "cStruct": "point6", "recordCount": "long_count+0"}, 1000),
        ("dbn/trades.dbn", DBN, 2),
        ("dbn/trades.v3.dbn.zst", DBN, 2),
        ("ccsds/cygnss.tlm", {**CCSDS, "cHeader": PACKET % ""}, 101),
        ("ccsds/cygnss.tlm", {**CCSDS, "cHeader": PACKET % "unsigned char first;"}, 101),
        ("ccsds/cygnss.tlm", {**CCSDS, "cHeader": PACKET % "unsigned char data[];"}, 101),
        ("ubx/pygpsdata-MIXED.log", {**UBX, "formatName": "position", "mode": "DROPMALFORMED"}, 21),
        ("ardupilot/test.BIN", ARDUPILOT, 132),
    ],
)
def test_no_real_log_gets_a_false_doubt(path, options, rows):
    assert pbio.read_arrow(CORPUS / "logs" / path, **options, strict="all").num_rows == rows


@pytest.mark.more
@needs_corpus
def test_real_logs_show_their_header_and_their_lengths():
    headers = [{"cHeader": LAS, "cStruct": name} for name in ("point3", "point6")]
    counted = {**OF_LAS, "cHeader": headers, "pathGlobFilter": "*.las"}
    choices = pbio.describe(CORPUS / "logs/las", **counted).headers
    assert {row["file"]: row["header"] for row in choices} == {"simple.las": "header 1", "1_4_w_evlr.las": "header 2"}
    packets = {"cHeader": PACKET % "unsigned char data[];", "strict": "all"}
    with pytest.raises(pbio.PbioError, match=r'fit with cLength="length \+ 7"'):
        pbio.read_arrow(CORPUS / "logs/ccsds/cygnss.tlm", **packets, machine="ppc64", cLength="length")
    with pytest.raises(pbio.PbioError, match="other byte order"):
        pbio.read_arrow(CORPUS / "logs/ccsds/cygnss.tlm", **packets, machine="x86-64", cLength="length + 7")

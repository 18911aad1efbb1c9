"""Logs from serial lines and flash give no wrong row, and lose no sound one in silence."""

import random
import struct
import zlib
from binascii import crc_hqx

import pytest
from pyubx2 import calc_checksum

import pbio_spark as pb
from tests.selection import LONG, sample

HEADER = """#pragma pack(1)
#define MARK 0x62B5
enum { FIX = 0x201 };
struct head { uint16_t mark, kind, size; };
struct fix { struct head head; uint32_t time; };
struct tail { struct head head; uint32_t time; uint8_t rest[]; };
struct payload { uint32_t time, lat; };"""
FRAMED = {"cHeader": HEADER, "cFrame": "head", "cSync": "mark == MARK", "cLength": "size + sizeof(head) + sizeof(kind)"}
FRAMED |= {"cTag": "kind", "cStruct": {"FIX": "fix"}}


def record(time, rest=bytes(20)):
    data = struct.pack("<HHHI", 0x62B5, 0x201, 4 + len(rest), time) + rest
    return data + crc_hqx(data, 0xFFFF).to_bytes(2)


@pytest.fixture
def read(tmp_path):
    def read(data, column="time", **options):
        (tmp_path / "log").write_bytes(data)
        return pb.read_arrow(tmp_path, **options)[column].to_pylist()

    return read


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(200 if LONG else 6), in_ci=3))
def test_with_a_crc_exactly_the_untouched_records_are_read_in_any_parts(read, seed):
    chance, parts, untouched = random.Random(seed), [], []
    for time in range(400):
        data = sound = record(time, rest := time.to_bytes(2) + chance.randbytes(chance.randrange(30)))
        at = chance.randrange(len(data) - 2)
        if chance.random() < 0.1:
            flipped = bytes([data[at] ^ 1 << chance.randrange(8)])
            data = data[:at] + chance.choice([flipped, b"", chance.randbytes(5) + data[at : at + 1]]) + data[at + 1 :]
        parts.append(data)
        untouched += [list(rest)] * (sound in data)
    options = FRAMED | {"cStruct": {"FIX": "tail"}, "cChecksum": "ccsds"}
    for size in (None, 700, 3000):
        assert read(b"".join(parts), "rest", **options, mode="DROPMALFORMED", maxPartitionBytes=size) == untouched
    with pytest.raises(pb.PbioError, match="PBIO_BAD_ITEM"):
        read(b"".join(parts), **options)


@pytest.mark.more
def test_long_junk_and_a_torn_end_with_a_checksum(read):
    options = FRAMED | {"cChecksum": "ccsds"}
    data = record(1) + random.Random(1).randbytes(5 << 20) + record(2) * 200_000
    assert read(data, **options, mode="DROPMALFORMED") == [1] + [2] * 200_000
    with pytest.raises(pb.PbioError, match="PBIO_TRUNCATED"):
        read(record(1) + record(2)[:-1], **options)


@pytest.mark.more
def test_a_record_that_is_torn_after_its_checksum_does_not_swallow_the_next(read):
    options = FRAMED | {"cChecksum": {"name": "ccsds", "at": -4}, "cLength": "size + 10", "mode": "DROPMALFORMED"}
    assert read(record(0) + b"\r" + record(1) + b"\r\n" + record(2) + b"\r\n", **options) == [1, 2]


DIGITS = b"123456789"
CRC = {"algorithm": "crc", "order": "big"}


@pytest.mark.more
@pytest.mark.parametrize(
    ("checksum", "data"),
    [
        ("ubx", DIGITS + calc_checksum(DIGITS[2:])),
        ("sbf", b"$@" + crc_hqx(DIGITS, 0).to_bytes(2, "little") + DIGITS),
        ("novatel", DIGITS + struct.pack("<I", zlib.crc32(DIGITS, 0xFFFFFFFF) ^ 0xFFFFFFFF)),
        (CRC | {"width": 24, "poly": "0x864CFB", "init": "0xB704CE", "xorout": 1}, DIGITS + b"\x21\xcf\x03"),
        (CRC | {"width": 16, "poly": 0x1021, "init": 0xB2AA, "reflected": True}, DIGITS + b"\x63\xd0"),
        ({"algorithm": "fletcher", "width": 16, "order": "big"}, b"abcdefgh\x06\x27"),
        ({"algorithm": "sum", "width": 16, "at": -3}, DIGITS + b"\xdd\x01\n"),
        ({"algorithm": "xor", "width": 8}, DIGITS + b"\x31"),
    ],
)
def test_algorithms_give_their_published_values(read, checksum, data):
    options = {"cHeader": "struct r { uint8_t time; };", "cTrailer": len(data) - 1, "cChecksum": checksum}
    assert read(data * 2, **options) == [data[0]] * 2
    with pytest.raises(pb.PbioError, match="PBIO_BAD_ITEM"):
        read(data[:5] + b"?" + data[6:], **options)


def test_a_checksum_with_a_key_twice_is_refused(read):
    with pytest.raises(pb.PbioError, match="duplicate key 'name'"):
        read(record(1), **FRAMED, cChecksum='{"name": "ubx", "name": "ccsds"}')


@pytest.mark.parametrize("checksum", ["crc", {"algorithm": "crc", "width": 16}, {"name": "ubx", "begin": 1}])
def test_a_checksum_that_says_too_little_is_refused(read, checksum):
    with pytest.raises(pb.PbioError, match=r"PBIO_BAD_OPTION.*cChecksum"):
        read(record(1), **FRAMED, cChecksum=checksum)


@pytest.mark.more
def test_without_a_checksum_text_and_a_wrong_length_cost_no_other_record(read, caplog):
    with_text = b"".join(b"$TXT\r\n" + record(n) for n in range(9))
    assert read(with_text, **FRAMED, mode="DROPMALFORMED", strict=False) == list(range(9))
    data = bytearray(b"".join(map(record, range(40))))
    data[32 + 5] = 2
    with pytest.raises(pb.PbioError, match="PBIO_BAD_ITEM"):
        read(data, **FRAMED)
    assert read(data, **FRAMED, mode="DROPMALFORMED") == [0, *range(2, 40)]
    read(data, **FRAMED | {"cStruct": {"FIX": "tail"}}, strict=False)
    assert "offset 32 covers sound ones" in caplog.text
    strict = FRAMED | {"cStruct": {"FIX": "tail"}, "strict": "all"}
    with pytest.raises(pb.PbioError, match=r'PBIO_BAD_ITEM(?s:.*)mode="DROPMALFORMED"'):
        read(data, **strict)
    assert read(data, **strict, mode="DROPMALFORMED") == [0, 1, *range(18, 40)]


@pytest.mark.more
def test_records_of_one_size_keep_their_places_in_flash(read, caplog):
    pages = [b"".join(struct.pack("<Iff", n, 1, 2) for n in range(first, first + 99)) for first in (0, 99)]
    data, header = b"".join(page + b"\xff" * 1200 for page in pages), "struct r { uint32_t time; float a, b; };"
    for size in (None, 500):
        rows = read(data, cHeader=header, cSync="time != 0xFFFFFFFF", mode="DROPMALFORMED", maxPartitionBytes=size)
        assert rows == list(range(198))
    for length in ("sizeof(r)", "3 * (1 << 2)"):
        spelled = {"cSync": "!(time == 0xFFFFFFFF) /* == */", "cLength": length}
        assert read(data, cHeader=header, **spelled, mode="DROPMALFORMED") == rows
    read(data, cHeader=header)
    assert "ends with records of only 0xFF" in caplog.text


@pytest.mark.more
@pytest.mark.parametrize("sync", ["mark == 0xA55A", "!(mark != 0xA55A)"])
def test_records_with_a_sync_word_are_found_at_any_offset(read, sync):
    records = b"".join(struct.pack("<HH", 0xA55A, n) for n in range(9))
    options = {"cHeader": "struct r { uint16_t mark, time; };", "cSync": sync, "mode": "DROPMALFORMED"}
    assert read(b"?" + records, **options) == list(range(9))


@pytest.mark.more
def test_a_struct_without_its_frame_gets_a_warning(read, caplog):
    read(record(1), **FRAMED)
    assert not caplog.text
    read(record(1), **FRAMED | {"cStruct": {"FIX": "payload"}})
    assert "make head its first member" in caplog.text


@pytest.mark.more
def test_sizes_and_byte_orders_are_the_compilers(read):
    header = """#include <linux/types.h>
    #include <math.h>
    #pragma pack(1)
    typedef __be16 port_t;
    typedef struct { char version; float_t rate; } top_t;
    struct r { __be32 size; port_t ports[]; };"""
    data = bytes(5) + struct.pack(">IHHI", 4, 53, 80, 4) * 2
    options = {"cHeader": header, "cStruct": "r", "cLength": "size + 8", "cTrailer": 4, "machine": "cortex-m"}
    for more in ({}, {"cFileHeader": "top_t"}):
        assert read(data, "ports", **options, **more, skipBytes="sizeof(top_t)") == [[53, 80]] * 2
    with pytest.raises(pb.PbioError, match="no value for"):
        read(data, **options, skipBytes="sizeof(nothing)")


@pytest.mark.more
@pytest.mark.parametrize(
    "text",
    [
        "struct r {\n int t; /* air,\n  unit: @ K */\n};",
        "struct r {\n int t; ///< air\n  ///< unit: @ K\n};",
        "struct r {\n /* air,\n unit: @ K */\n int t;\n};",
        "typedef int heat; // unit: @ K\nstruct r { heat t[2]; };",
        "struct r { int t /* unit: 0,@ K */; };",
    ],
)
def test_check_sees_a_unit_in_any_comment(tmp_path, pbio, text):
    for scale in "12":
        (tmp_path / f"{scale}.h").write_text(text.replace("@", scale), encoding="utf-8")
    assert "LOSS" in pbio("check", tmp_path / "1.h", tmp_path / "2.h").out


@pytest.mark.more
def test_single_records_between_lines_of_text(tmp_path):
    (tmp_path / "a").write_bytes(b"".join(b"ready\r\n" * 3 + bytes([0xAB, 0xCD, 6, 0, n, 0]) for n in range(9)))
    options = {"cHeader": "struct s { unsigned short sync, size, n; };", "cSync": "sync == 0xCDAB", "cLength": "size"}
    assert pb.read_arrow(tmp_path, mode="DROPMALFORMED", strict=False, **options)["n"].to_pylist() == list(range(9))

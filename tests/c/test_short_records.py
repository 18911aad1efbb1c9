"""Records that are shorter than their struct, and the doubt about a struct that does not fit its records."""

import gzip
import json
import random
import struct

import pytest

import pbio_spark as pbio
from tests.c.compilers import needed, run
from tests.c.logs import FRAMES, HEADER, framed, position, sky
from tests.spark.channels.query import Query

GPS = """#include <stdint.h>
#pragma pack(1)
struct head1 { uint8_t magic, len, seq, system, component, id; };
struct head2 { uint8_t magic, len, incompatible, compatible, seq, system, component; uint32_t id : 24; };
struct gps_raw_int {
    uint64_t time_usec; int32_t lat, lon, alt; uint16_t eph, epv, vel, cog; uint8_t fix_type, satellites_visible;
    int32_t alt_ellipsoid; uint32_t h_acc, v_acc, vel_acc, hdg_acc; uint16_t yaw;
};
struct gps1 { struct head1 head; struct gps_raw_int gps; };
struct gps2 { struct head2 head; struct gps_raw_int gps; };
"""
EXTENSIONS = ("alt_ellipsoid", "h_acc", "v_acc", "vel_acc", "hdg_acc", "yaw")
SENDER = f"""{GPS}
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
static unsigned add(unsigned crc, uint8_t byte) {{
    crc ^= byte;
    for (int bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (crc & 1 ? 0x8408 : 0);
    return crc;
}}
int main(int argc, char **argv) {{
    for (int n = 0; n < 3000; n++) {{
        uint8_t payload[sizeof(struct gps_raw_int)] = {{0}}, packet[99];
        int len = 30, size;
        for (int at = 0; at <= n % 52; at++) payload[at] = rand();
        if (argv[1][0] == '1') {{
            memcpy(packet, &(struct head1) {{0xFE, len, n, 1, 1, 24}}, size = sizeof(struct head1));
        }} else {{
            for (len = sizeof payload; len > 1 && !payload[len - 1];) len--;
            memcpy(packet, &(struct head2) {{0xFD, len, 0, 0, n, 1, 1, 24}}, size = sizeof(struct head2));
        }}
        memcpy(packet + size, payload, len);
        unsigned crc = 0xFFFF;
        for (int at = 1; at < size + len; at++) crc = add(crc, packet[at]);
        crc = add(crc, 24);
        fwrite(packet, 1, size + len, stdout);
        putchar(crc & 255);
        putchar(crc >> 8);
    }}
}}"""
MAVLINK = {
    1: {"cSync": "magic == 0xFE", "cLength": "len + 8", "cShortRecords": "null"},
    2: {"cSync": "magic == 0xFD && incompatible == 0", "cLength": "len + 12", "cShortRecords": "zero"},
}
POSITIONS = {"cHeader": HEADER, "cStruct": '{"258": "position"}', "cChecksum": "ubx", **FRAMES}


@pytest.fixture(scope="module", params=[1, 2])
def flight(request, tmp_path_factory):
    """A log of a version of MAVLink, its options, and the messages that pymavlink finds in it."""
    from pymavlink.dialects.v20.common import MAVLink

    version, folder = request.param, tmp_path_factory.mktemp("mavlink")
    log = run(needed("cc"), SENDER, folder, str(version))
    (folder / "log").write_bytes(log)
    messages = [{name: getattr(one, name) for name in one.fieldnames} for one in MAVLink(None).parse_buffer(log)]
    assert len(messages) == 3000
    if version == 1:  # pymavlink has zeros for the extensions
        messages = [message | dict.fromkeys(EXTENSIONS) for message in messages]
    options = {"cHeader": GPS, "cFrame": f"head{version}", "cTag": "id", "cStruct": json.dumps({24: f"gps{version}"})}
    return folder / "log", {**options, **MAVLINK[version], "cTrailer": 2, "strict": "all"}, messages


@pytest.fixture
def read(tmp_path):
    def read_bytes(data, **options):
        (tmp_path / "log").write_bytes(data)
        return pbio.read_arrow(tmp_path / "log", **options)

    return read_bytes


@pytest.mark.more
def test_mavlink_equals_pymavlink(flight):
    path, options, messages = flight
    assert pbio.read_arrow(path, **options)["gps"].to_pylist() == messages
    assert pbio.read_arrow(path, **options, maxPartitionBytes=9000, maxBatchBytes=2000)["gps"].to_pylist() == messages


@pytest.mark.more
def test_mavlink_in_tasks_of_spark(on, flight):
    path, options, messages = flight
    rows = on.read.format("pbio").load(str(path), **options, maxPartitionBytes=40_000)
    assert rows.rdd.getNumPartitions() > 1
    assert rows.toArrow()["gps"].to_pylist() == messages


@pytest.mark.more
def test_mavlink_in_a_stream_that_restarts(flight, tmp_path):
    path, options, messages = flight
    offset, rows = None, []
    for size in (7, 5001, None):
        (tmp_path / "log").write_bytes(path.read_bytes()[:size])
        query = Query(tmp_path, offset, **options)
        rows += query.batch() or []
        offset = query.offset
    assert [row["gps"] for row in rows] == messages


@pytest.mark.more
def test_mavlink_resumes_after_noise(flight, read):
    path, options, messages = flight
    log = path.read_bytes()
    noise = random.Random(1).randbytes(50_000).replace(b"\xfe", b"\xfe\xff")
    assert read(log + b"x" + noise + log, **options, mode="DROPMALFORMED")["gps"].to_pylist() == messages * 2


KINDS = """#include <stdint.h>
#pragma pack(1)
struct pair { uint8_t low : 4, high : 4; __be16 big; };
struct row { uint8_t size; struct pair pair; enum : uint8_t { ON = 1 } state; char text[2]; struct pair pairs[2]; };
"""


@pytest.mark.more
@pytest.mark.parametrize("machine", ["x86-64", "sparc"])
def test_each_kind_of_member_is_null_unless_the_record_has_all_of_it(read, machine):
    body = b"\x55\x01\x02" + b"\x01" + "é".encode() + b"\x33\x00\x07" * 2
    log = b"".join(bytes([size + 3]) + body[:size] + b"\xee\xee" for size in range(len(body) + 1))
    options = {"cHeader": "#include <linux/types.h>\n" + KINDS, "cStruct": "row", "cLength": "size", "cTrailer": 2}
    assert read(log, **options, machine=machine, cShortRecords="null").to_pylist() == [
        {
            "size": size + 3,
            "pair": {"low": 5, "high": 5, "big": 258 if size >= 3 else None} if size else None,
            "state": "ON" if size >= 4 else None,
            "text": "é" if size >= 6 else None,
            "pairs": [{"low": 3, "high": 3, "big": 7}] * 2 if size == 12 else None,
        }
        for size in range(len(body) + 1)
    ]


@pytest.mark.more
def test_a_flexible_array_of_a_short_record(read):
    options = {**POSITIONS, "cStruct": '{"0x135": "sky"}', "columns": ["time", "satellites"]}
    log = sky(1) + framed(0x135, b"\x09") + framed(0x135, struct.pack("<IB", 2, 8))
    first = {"time": 1, "satellites": [{"number": 0, "quality": 0, "used": 0}]}
    nulls = [first, {"time": None, "satellites": None}, {"time": 2, "satellites": []}]
    assert read(log, **options, cShortRecords="null").to_pylist() == nulls
    zeros = [first, {"time": 9, "satellites": []}, {"time": 2, "satellites": [{"number": 8, "quality": 0, "used": 0}]}]
    assert read(log, **options, cShortRecords="zero").to_pylist() == zeros


@pytest.mark.more
def test_a_counted_array_of_a_short_record(read):
    header = "struct r { unsigned char size, n, values[] __attribute__((counted_by(n))); };"
    options = {"cHeader": header, "cLength": "size", "cShortRecords": "null"}
    assert read(bytes([4, 1, 7, 9, 2, 0, 1]), **options)["values"].to_pylist() == [[7], [], None]
    with pytest.raises(pbio.PbioError, match=r"BAD_RECORD.*n is 2"):
        read(bytes([1, 3, 2, 7]), **options)


@pytest.mark.more
def test_predicates_programs_and_transforms_see_the_nulls(read):
    log = position(1) + framed(258, struct.pack("<Iii", 2, 0, 0)) + position(3)
    options = {**POSITIONS, "cShortRecords": "null"}
    assert read(log, **options, predicate="height IS NULL")["time"].to_pylist() == [2]
    assert read(log, **options, filter="{ return present(input.height); }")["time"].to_pylist() == [1, 3]
    metres = {"position": {"time": "uint32", "metres": "float64"}}
    step = [{"from": "position", "to": metres, "changes": {"metres": "height / 1000.0"}}]
    assert read(log, **options, readerFormat=metres, transforms=step)["metres"].to_pylist() == [0.007, None, 0.007]


@pytest.mark.more
def test_bad_short_records_are_explained(read):
    options = {"cHeader": "struct r { char size; enum { ON = 1 } state; };", "machine": "x86-64", "cLength": "size"}
    with pytest.raises(pbio.PbioError, match=r"(?s)BAD_RECORD.*too few for its frame and a trailer of 2"):
        read(b"\2\0", **options, cTrailer=2, cShortRecords="null")
    with pytest.raises(pbio.PbioError, match=r"(?s)state.*cEnumsAs"):
        read(b"\5\0\0\0\7", **options, cShortRecords="zero")
    with pytest.raises(pbio.PbioError, match=r"BAD_OPTION.*needs cLength"):
        read(b"", **options | {"cLength": None}, cShortRecords="zero")


def record(length):
    """A record for the struct `position`, which has 22 bytes, and so fills those of 24 up to their checksum."""
    return framed(258, bytes(length - 8))


@pytest.mark.more
@pytest.mark.parametrize(
    ("lengths", "is_doubted"),
    [([24], False), ([22], True), ([25, 32], False), ([23], True), ([24, 32], True), ([22, 24], True)],
    ids=str,
)
def test_lengths_that_suggest_a_wrong_struct_are_a_doubt(tmp_path, caplog, lengths, is_doubted):
    for length in lengths:
        (tmp_path / f"{length}.gz").write_bytes(gzip.compress(record(length) * 2))
    assert len(pbio.read_arrow(tmp_path, **POSITIONS, strict=False)) == 2 * len(lengths)
    assert caplog.text.count("PBIO_DOUBTFUL_LAYOUT") == is_doubted
    assert len(pbio.read_arrow(tmp_path, **POSITIONS, cShortRecords="null", strict="all")) == 2 * len(lengths)


@pytest.mark.more
def test_the_end_of_a_large_log_is_sampled_for_the_structs_that_are_read(read):
    log = sky(1) + record(24) * 9000 + record(32)
    options = {**POSITIONS, "cStruct": '{"258": "position", "0x135": "sky"}', "strict": "all"}
    with pytest.raises(pbio.PbioError, match=r"DOUBTFUL_LAYOUT.*24 bytes, but others have 32"):
        read(log, **options, formatName="position")
    assert len(read(log, **options, formatName="sky")) == 1


@pytest.mark.more
@pytest.mark.parametrize("restarts", [False, True])
def test_a_stream_doubts_a_longer_record_of_a_later_batch(tmp_path, restarts):
    (tmp_path / "1").write_bytes(record(24))
    query = Query(tmp_path, **POSITIONS, strict="all")
    assert len(query.batch()) == 1
    (tmp_path / "2").write_bytes(record(32))
    if restarts:
        query = Query(tmp_path, query.offset, **POSITIONS, strict="all")
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT"):
        query.batch()

"""ULog files give what pyulog reads of them."""

import gzip
import json
import random
import re
import struct
from collections import Counter
from itertools import pairwise

import pyarrow as pa
import pytest
from pyulog import ULog

import pbio_spark as pb
from tests.conftest import ROOT
from tests.spark.channels.query import Query, columns

GPS = "vehicle_gps_position"
OLD, NEW = ("int32_t lat", "i"), ("double latitude_deg", "d")


def message(letter, body):
    return struct.pack("<Hc", len(body), letter.encode()) + body


def subscribe(tag, topic, instance=0):
    return message("A", struct.pack("<BH", instance, tag) + topic.encode())


def inform(key, value):
    return message("I", bytes([len(key)]) + key.encode() + value)


def make_log(latitude=OLD, tag=0, more="", appended=0, count=50):
    """Two receivers, of which the second comes late, and motors with a nested type."""
    flags = message("B", struct.pack("<8xQQ16x", bool(appended), appended))
    types = [
        "motors:uint64_t timestamp;motor[2] motor;char[4] name;bool armed;uint8_t[3] _padding0;",
        "motor:float amps;int16_t[2] rpm;uint8_t state;uint8_t[3] _padding0;",
        f"{GPS}:uint64_t timestamp;{latitude[0]};{more}uint8_t[4] _padding0;",
    ]
    parts = [b"ULog\x01\x12\x35\x01", bytes(8), flags, *(message("F", text.encode()) for text in types)]
    parts.append(inform("uint32_t ver_sw_release", struct.pack("<I", 0x010D00FF if latitude is OLD else 0x010F00FF)))
    parts += [
        inform("char[4] ver_hw", b"SITL"),
        subscribe(tag, GPS),
        subscribe(tag + 1, "motors"),
        message("L", b"6" + bytes(8) + b"take-off"),
    ]
    for n in range(count):
        parts += [subscribe(tag + 300, GPS, 1)] * (n == 40)
        value = 475_000_000 if latitude is OLD else 47.5
        parts.append(message("D", struct.pack(f"<HQ{latitude[1]}{len(more) and 1}x", tag + 300 * (n >= 40), n, value)))
        parts.append(
            message("D", struct.pack("<HQ" + "fhhB3x" * 2 + "4s?", tag + 1, n, *(0.5, n, -n, 200) * 2, b"quad", 1))
        )
    return b"".join(parts)


def flatten(value, path=""):
    if isinstance(value, str | list):
        items = enumerate(value.encode() if isinstance(value, str) else value)
        return [pair for number, item in items for pair in flatten(item, f"{path}[{number}]")]
    if isinstance(value, dict):
        return [pair for name, item in value.items() for pair in flatten(item, f"{path}.{name}".lstrip("."))]
    return [(path, value)]


def times(path, **options):
    return pb.read_arrow(path, formatName=GPS, **options)["timestamp"].to_pylist()


@pytest.fixture
def flights(tmp_path):
    (folder := tmp_path / "flights").mkdir()
    (folder / "a.ulg").write_bytes(make_log())
    (folder / "b.ulg.gz").write_bytes(gzip.compress(make_log(tag=7, more="uint8_t fix;")))
    (folder / "c").write_bytes(make_log(NEW, 1))
    return folder


@pytest.mark.more
@pytest.mark.parametrize("options", [{}, {"recordsPerBatch": 7}, {"scanLimit": 1}])
def test_each_topic_equals_pyulog(tmp_path, options):
    (path := tmp_path / "a.ulg").write_bytes(make_log())
    topics = ULog(str(path)).data_list
    assert len(topics) == 3
    for topic in topics:
        table = pb.read_arrow(path, formatName=topic.name, predicate=f"multi_id = {topic.multi_id}", **options)
        rows = [dict(flatten(row)) for row in table.drop_columns("multi_id").to_pylist()]
        wanted = {name: values.tolist() for name, values in topic.data.items() if "_padding" not in name}
        assert {name: [row[name] for row in rows] for name in rows[0]} == wanted
        assert table["timestamp"].type == "int64"


@pytest.mark.more
def test_the_examples_of_the_page(flights, spark, pbio, monkeypatch):
    for name, latitude in (("a.ulg", OLD), ("c", NEW)):
        (flights / name).write_bytes(make_log(latitude, more="uint8_t satellites_used;"))
    (flights / "b.ulg.gz").write_bytes(gzip.compress(make_log(tag=7, more="uint8_t satellites_used;")))
    monkeypatch.chdir(folder := flights.parent)
    page = (ROOT / "docs" / "c-logs.md").read_text(encoding="utf-8")
    page = page.partition("## PX4 flight logs")[2].partition("\n## ")[0]
    page, known = re.sub(r'"(?=(flights|tables|state)/)', f'"{folder}/', page), {"spark": spark}
    for language, code in re.findall(r"```(\w+)\n(.*?)```", page, re.DOTALL):
        if language == "bash":
            assert pbio(*code.split()[1:]).code == 0
        else:
            exec(code, known)
    assert tuple(known["positions"].selectExpr("count(*)", "count(lat)", "sum(multi_id)").first()) == (150, 100, 30)
    assert known["gps"]["latitude_deg"].tolist() == [47.5] * 150
    assert known["satellites"].to_dict() == {(1, 13): 0, (1, 15): 0}
    assert spark.read.parquet(f"{folder}/tables/arriving").count() == 150


def test_a_torn_end_and_appended_data(tmp_path):
    (path := tmp_path / "a.ulg").write_bytes(torn := make_log()[:-50])
    with pytest.raises(pb.PbioError, match="PBIO_TRUNCATED"):
        times(path)
    assert times(path, truncatedTail="ignore") == list(range(49))
    path.write_bytes(make_log(appended=len(torn))[:-50] + message("D", struct.pack("<HQi", 0, 99, 0)))
    assert times(path) == [*range(49), 99]


def test_a_log_that_is_torn_among_its_declarations(flights):
    (flights / "d").write_bytes(make_log()[:160])
    assert len(pb.read_arrow(flights, formatName="motors", truncatedTail="ignore")) == 150
    with pytest.raises(pb.PbioError, match="PBIO_TRUNCATED"):
        pb.read_arrow(flights, formatName="motors")


def test_verify_does_not_call_a_torn_log_valid(tmp_path, pbio):
    (tmp_path / "a.ulg").write_bytes(make_log()[:-5])
    result = pbio("verify", tmp_path / "a.ulg")
    assert (result.code, result.out) == (1, "")


def test_a_number_that_is_used_again(tmp_path):
    again = subscribe(1, GPS, 2) + message("D", struct.pack("<HQi", 1, 99, 0))
    (tmp_path / "a").write_bytes(make_log() + again)
    assert times(tmp_path) == [*range(50), 99]


@pytest.mark.more
def test_corrupt_bytes_are_bad_records_or_coded_errors(tmp_path):
    chance, log, path = random.Random(1), make_log(), tmp_path / "a.ulg"
    path.write_bytes(log[: -59 * 5] + bytes(99) + log[-59 * 5 :])
    with pytest.raises(pb.PbioError, match="PBIO_BAD_ITEM"):
        times(path)
    assert times(path, mode="DROPMALFORMED") == list(range(50))
    outcomes = Counter()
    for _ in range(200):
        at = chance.randrange(500)
        path.write_bytes(log[:at] + chance.choice([b"", chance.randbytes(1) + log[at + 1 :]]))
        try:
            outcomes[len(pb.read_arrow(path, formatName="motors", mode="PERMISSIVE"))] += 1
        except pb.PbioError as error:
            outcomes[error.code] += 1
    assert outcomes[50] > 0 < outcomes["PBIO_BAD_BODY"]


def test_describe_the_commands_and_mistakes(flights, pbio):
    assert [row["records"] for row in pb.describe(flights, formatName=GPS).versions] == [50] * 3
    assert pbio("count", flights / "c").out == "100\n"
    assert pbio("formats", flights).out.count(GPS) == 3
    assert pbio("verify", flights).code == 0
    assert "47.5" in pbio("cat", flights / "c", "-n", "1").out
    assert json.loads(pbio("cat", flights, "--name", "motors", "-n", "1").out)["name"] == "quad"
    for options, words in (({}, "PBIO_SEVERAL_FORMATS"), ({"formatName": "motrs"}, "did you mean 'motors'")):
        with pytest.raises(pb.PbioError, match=words):
            pb.read_arrow(flights, **options)


@pytest.mark.parametrize(
    "head",
    [
        struct.pack("<HcH", 59 * 3 + 39, b"D", 1),
        struct.pack("<Hc", 59 * 3 + 39, b"L"),
        b"\xff\xffX",
        subscribe(0, "none"),
    ],
)
def test_a_corrupt_message_of_another_topic_hides_no_row(tmp_path, head):
    log, at = make_log(), -59 * 5 - 42
    (tmp_path / "a").write_bytes(log[:at] + head + log[at + len(head) :])
    with pytest.raises(pb.PbioError, match="PBIO_BAD_ITEM"):
        times(tmp_path)
    assert times(tmp_path, mode="DROPMALFORMED") == list(range(50))


@pytest.mark.more
def test_a_bad_sector_costs_only_its_own_rows(tmp_path):
    chance, log = random.Random(0), make_log(count=9000)
    for size in [512] * 30 + [150_000]:
        at = chance.randrange(5000, 300_000)
        (tmp_path / "a").write_bytes(log[:at] + chance.randbytes(size) + log[at + size :])
        assert 0 <= len(times(tmp_path, mode="DROPMALFORMED", maxBatchBytes=1 << 16)) - (9000 - size // 59 - 1) <= 1


def test_information_is_read_only_by_its_name(tmp_path):
    more = inform("int32_t offset", struct.pack("<i", -3)) + inform("float mass", struct.pack("<f", 1.5))
    (path := tmp_path / "a").write_bytes(make_log() + more)
    rows = pb.read(path, formatName="ulog_info")
    assert {row["key"]: row["value"] for row in rows} == {k: str(v) for k, v in ULog(str(path)).msg_info_dict.items()}
    assert {form.name for form in pb.read_formats(path)} == {GPS, "motors"}


@pytest.mark.more
@pytest.mark.parametrize("topic", [GPS, "ulog_info"])
@pytest.mark.parametrize("restarts", [False, True])
def test_a_stream_reads_each_row_of_two_uploads_once(tmp_path, topic, restarts):
    schema = columns(*[("timestamp", pa.int64()), ("multi_id", pa.int32())] if topic == GPS else [("key", pa.string())])
    options = {"formatName": topic, "acceptDoubts": "repeats"}
    log, rows, query = make_log(), [], Query(tmp_path, None, schema, **options)
    for start, end in pairwise([0, 3, 9, 16, *range(30, len(log), 97), len(log)]):
        for name in "ab":
            with (tmp_path / name).open("ab") as file:
                file.write(log[start:end])
        query = Query(tmp_path, query.offset, schema, **options) if restarts else query
        rows += query.batch() or []
    assert sorted(rows, key=str) == sorted(pb.read(tmp_path, formatName=topic, columns=schema.names), key=str)


@pytest.mark.more
@pytest.mark.triggers
def test_a_stored_schema_grows_with_a_firmware(flights, tmp_path):
    options = {
        "formatName": GPS,
        "schemaLocation": str(tmp_path / "schema"),
        "maxBytesPerTrigger": 2000,
        "strict": False,
    }
    query = Query(flights, **options)
    assert sum(map(len, query.batches())) == 150
    (flights / "d").write_bytes(make_log(more="uint8_t jamming;"))
    with pytest.raises(pb.PbioError, match="PBIO_NEW_COLUMNS"):
        query.batches()
    rows = [row for batch in Query(flights, query.offset, **options).batches() for row in batch]
    assert [(row["timestamp"], row["jamming"]) for row in rows] == [(n, 0) for n in range(50)]


def test_a_layout_that_is_only_declared_has_a_number(flights):
    (flights / "a2").write_bytes(
        make_log(more="uint8_t idle;", count=0).replace(subscribe(0, GPS), b"") + make_log()[-42:]
    )
    versions = [row for row in pb.describe(flights).versions if row["version"].startswith(GPS)]
    assert [row["version"][-1] for row in versions] == ["1", "3", "4"]
    with pytest.raises(pb.PbioError, match="PBIO_UNSTABLE_NUMBER") as raised:
        pb.read_arrow(flights, formatName=GPS, readerFormat=f"{GPS}@1")
    assert all(f"{row['format_id']} ({row['version']}" in raised.value.hint for row in versions)

"""Logs whose file header says which struct their records have, how long these are, or how they begin."""

import gzip
import json
import shutil
import struct

import pytest

import pbio_spark as pbio
from tests.c.compilers import needed, run
from tests.spark.channels.query import Query

HEADER = """#include <stdint.h>
struct top { char magic[4]; uint16_t version, samples; };
struct old { uint32_t seq; int16_t temp; /* unit: dK */ };
struct new { uint32_t seq; int64_t energy; double temp; /* unit: K */ };
"""
LOGGER = f"""{HEADER}
#include <stdio.h>
#include <stdlib.h>
int main(int argc, char **argv) {{
    struct top top = {{"LOG", atoi(argv[1]), 0}};
    fwrite(&top, sizeof top, 1, stdout);
    for (int n = atoi(argv[2]); n < atoi(argv[3]); n++) {{
        struct old old = {{n, 2935}};
        struct new new = {{n, -n, 300.25}};
        top.version == 1 ? fwrite(&old, sizeof old, 1, stdout) : fwrite(&new, sizeof new, 1, stdout);
    }}
}}"""
BY_VERSION = {"cHeader": HEADER, "cFileHeader": "top", "cTag": "file.version", "cStruct": '{"1": "old", "2": "new"}'}
STEP = [{"from": "new", "to": "old", "changes": {"temp": "round(temp * 10)"}}]
BOTH = {**BY_VERSION, "formatName": "old,new", "readerFormat": "new", "transforms": json.dumps(STEP)}
ROWS = [{"seq": n, "energy": None, "temp": 293.5} for n in range(3000)]
ROWS += [{"seq": n, "energy": -n, "temp": 300.25} for n in range(3000, 6000)]


@pytest.fixture(scope="module")
def logs(tmp_path_factory):
    """The folder has a log of each known version, and beside it lies `3.bin`, of an unknown one."""
    root = tmp_path_factory.mktemp("firmwares")
    (root / "logs").mkdir()
    for version, path in enumerate(("logs/1.bin", "logs/2.bin", "3.bin"), 1):
        bounds = (version, 3000 * version - 3000, 3000 * version)
        (root / path).write_bytes(run(needed("cc"), LOGGER, root, *map(str, bounds)))
    return root / "logs"


def top(version=0, samples=0):
    return struct.pack("<4sHH", b"LOG", version, samples)


@pytest.mark.more
@pytest.mark.parametrize("framing", [{}, {"cSync": "seq < 6000"}, {"cLength": "file.version == 1 ? 8 : 24"}])
def test_the_header_chooses_the_struct(logs, framing):
    assert pbio.read_arrow(logs, **BOTH, **framing, maxPartitionBytes=10_000, strict="all").to_pylist() == ROWS
    assert pbio.read_arrow(logs, **BY_VERSION, **framing, formatName="old")["temp"].to_pylist() == [2935] * 3000


@pytest.mark.more
def test_a_log_whose_version_has_no_sync_is_split_between_records(logs):
    options = {**BY_VERSION, "formatName": "old", "cSync": "file.version == 1 || seq == 7", "maxPartitionBytes": 9001}
    assert pbio.read_arrow(logs / "1.bin", **options)["seq"].to_pylist() == [*range(3000)]


@pytest.mark.more
def test_letters_in_the_header_choose_the_struct(logs):
    options = BY_VERSION | {"cTag": "file.magic", "cStruct": {"LOG": "old"}}
    assert pbio.read_arrow(logs / "1.bin", **options)["seq"].to_pylist() == [*range(3000)]


@pytest.mark.more
def test_compressed_and_empty_files_and_a_torn_header(logs, tmp_path):
    for path in logs.iterdir():
        (tmp_path / f"{path.name}.gz").write_bytes(gzip.compress(path.read_bytes()))
    (tmp_path / "empty").touch()
    (tmp_path / "no_records").write_bytes(top(2))
    assert pbio.read_arrow(tmp_path, **BOTH).to_pylist() == ROWS
    (tmp_path / "torn").write_bytes(top(2)[:5])
    with pytest.raises(pbio.PbioError, match="PBIO_TRUNCATED"):
        pbio.read_arrow(tmp_path, **BOTH)


@pytest.mark.more
def test_spark_splits_the_files(on, logs):
    rows = on.read.format("pbio").load(str(logs), **BOTH, maxPartitionBytes=20_000)
    assert rows.rdd.getNumPartitions() > 2
    assert rows.toArrow().sort_by("seq").to_pylist() == ROWS


@pytest.mark.more
@pytest.mark.parametrize("framing", [{}, {"cSync": "seq < 9000"}])
def test_an_unknown_version_is_corruption(logs, framing):
    paths = [logs, logs.parent / "3.bin"]
    with pytest.raises(pbio.PbioError, match="cTag is 3") as refusal:
        pbio.read_arrow(paths, **BOTH, **framing)
    assert (refusal.value.code, refusal.value.file) == ("PBIO_BAD_ITEM", str(paths[1]))
    for lenient in ({"mode": "DROPMALFORMED"}, {"ignoreCorruptFiles": True}):
        assert pbio.read_arrow(paths, **BOTH, **framing, **lenient).to_pylist() == ROWS
    assert pbio.read_arrow(paths, **BOTH, **framing, mode="PERMISSIVE")["seq"].null_count == 1


@pytest.mark.more
@pytest.mark.parametrize("is_stored", [False, True])
def test_a_stream_meets_new_firmwares(logs, tmp_path, is_stored):
    (folder := tmp_path / "logs").mkdir()
    options = BOTH | ({"readerFormat": None, "pbio.schemaLocation": str(tmp_path / "schema")} if is_stored else {})
    options = {name: value for name, value in options.items() if value is not None}
    shutil.copy(logs / "1.bin", folder)
    query = Query(folder, **options)
    rows = query.batch()
    newer = (logs / "2.bin").read_bytes()
    for size in (5, 1000, len(newer)):
        (folder / "2.bin").write_bytes(newer[:size])
        query = Query(folder, query.offset, **options)
        rows += query.batch() or []
    if is_stored:  # it has a column for each meaning
        rows = [{"seq": row["seq"], "energy": row["energy"], "temp": row["temp_2"]} for row in rows]
    assert rows == ROWS
    shutil.copy(logs.parent / "3.bin", folder)
    with pytest.raises(pbio.PbioError, match="cTag is 3"):
        query.batch()
    options["cStruct"] = '{"1": "old", "2": "new", "3": "new"}'
    assert [row["seq"] for row in Query(folder, query.offset, **options).batch()] == [*range(6000, 9000)]


def test_describe_compares_the_structs_of_one_table(logs):
    options = {**BY_VERSION, "formatName": "old,new"}
    description = pbio.describe([logs, logs.parent / "3.bin"], **options)
    assert [(row["version"], row["records"]) for row in description.versions] == [("old@1", 3000), ("new@1", 3000)]
    assert ("temp", "dK", "K") in [(row["field"], row["before"], row["after"]) for row in description.changes]
    assert "cTag is 3" in description.problems[0]
    steps = description.suggest_transforms()
    assert pbio.read_arrow(logs, **options, readerFormat="new", transforms=steps).to_pylist() == ROWS


@pytest.mark.more
def test_the_header_gives_the_length_also_after_corruption(tmp_path):
    header = HEADER + "struct trace { int32_t seq; int16_t values[]; };"
    options = {"cHeader": header, "cStruct": "trace", "cFileHeader": "top", "cLength": "4 + 2 * file.samples"}
    for samples in (3, 5):
        traces = (struct.pack(f"<i{samples}h", -7 if n == 50 else n, *range(samples)) for n in range(900))
        (tmp_path / f"{samples}.bin").write_bytes(top(2, samples) + b"".join(traces))
    wanted = [{"seq": n, "values": [*range(samples)]} for samples in (3, 5) for n in range(900) if n != 50]
    assert (
        pbio.read_arrow(
            tmp_path, **options, cSync="file.version == 2", predicate="seq >= 0", maxPartitionBytes=999
        ).to_pylist()
        == wanted
    )
    options |= {"cSync": "file.version == 2 && seq >= 0", "mode": "DROPMALFORMED"}
    assert pbio.read_arrow(tmp_path, **options, maxPartitionBytes=999).to_pylist() == wanted


@pytest.mark.more
def test_the_header_and_the_frame_choose_together(tmp_path):
    header = f"""{HEADER} struct head {{ uint8_t sync, kind; }};
    struct narrow {{ struct head head; int16_t n; }}; struct wide {{ struct head head; int32_t n; }};"""
    options = {"cHeader": header, "cFileHeader": "top", "cFrame": "head", "cSync": "sync == file.samples"}
    options |= {"cTag": "file.version * 256 + kind", "cStruct": {0x107: "narrow", 0x207: "wide"}}
    (tmp_path / "1").write_bytes(top(1, 0xAA) + struct.pack("<BBh", 0xAA, 7, -1))
    (tmp_path / "2").write_bytes(top(2, 0xBB) + struct.pack("<BB2xi", 0xBB, 7, 70_000))
    assert pbio.read_arrow(tmp_path, **options, formatName="narrow,wide")["n"].to_pylist() == [-1, 70_000]


@pytest.mark.more
def test_a_member_called_file_keeps_its_meaning(tmp_path):
    header = HEADER + "struct row { struct { uint16_t samples; } file; };"
    (tmp_path / "log").write_bytes(top(1, 2) + struct.pack("<3H", 4, 0, 2))
    table = pbio.read_arrow(tmp_path, cHeader=header, cStruct="row", cFileHeader="top", cLength="file.samples")
    assert table["file"].to_pylist() == [{"samples": 4}, {"samples": 2}]


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"cTag": "file.versoin"}, "versoin.*file.magic, file.version"),
        ({"cTag": "file.version + seq"}, "seq.*cFrame"),
        ({"cFileHeader": None}, "needs cFrame.*cFileHeader"),
        ({"cFileHeader": None, "cFrame": "old"}, "file.*cFileHeader"),
    ],
)
def test_a_mistake_in_the_tag_is_explained(logs, options, words):
    with pytest.raises(pbio.PbioError, match=f"(?s)PBIO_BAD_OPTION.*{words}"):
        pbio.read_arrow(logs, **BOTH | options)

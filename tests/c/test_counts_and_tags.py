"""Flexible arrays with `counted_by`, tags of several letters, and versions in namespaces."""

import json
from unittest.mock import patch

import pytest

import pbio_spark as pb
from pbio_spark.formats.c_parser import process
from tests.c.compilers import needed, run

RADAR = """#include <stdint.h>
#ifndef COUNTED
#define COUNTED(n) __attribute__((counted_by(n)))
#endif
struct head { char type[4]; uint32_t size; };
struct point { int16_t x, y; };
struct sweep { struct head head; int32_t n; struct point points[] COUNTED(n); };
struct note { struct head head; int32_t code; };
"""
WRITER = """#include <stdio.h>
#include <stdlib.h>
int main(int count, char **said) {
    for (int i = 0; i < atoi(said[1]); i++) {
        struct sweep sweep = {{"RAW3", sizeof sweep + 4 * (i % 3) + 8}, i == atoi(said[2]) ? 99 : i % 3};
        struct point points[] = {{i, 0}, {i, 1}};
        struct note note = {{"#MRZ", sizeof note}, i};
        fwrite(&sweep, sizeof sweep, 1, stdout);
        fwrite(points, sizeof *points, i % 3, stdout);
        fwrite("a block.", 8, 1, stdout);
        fwrite(&note, sizeof note, 1, stdout);
    }
}
"""
TAGS = json.dumps({"RAW3": "sweep", "#MRZ": "note"})
FRAMES = {"cHeader": RADAR, "cFrame": "head", "cTag": "type", "cLength": "size", "cStruct": TAGS}
SWEEPS = {**FRAMES, "formatName": "sweep"}


def write_log(folder, sweeps, overcounted=-1):
    (folder / "logs").mkdir()
    data = run(needed("gcc", "-w"), RADAR + WRITER, folder, str(sweeps), str(overcounted))
    (folder / "logs" / "radar.bin").write_bytes(data)
    return folder / "logs"


def points_of(*sweeps):
    return [[{"x": i, "y": y} for y in range(i % 3)] for i in sweeps]


@pytest.fixture(scope="module")
def log(tmp_path_factory):
    return write_log(tmp_path_factory.mktemp("radar"), 300)


@pytest.mark.more
@pytest.mark.parametrize(
    ("header", "options"),
    [
        (RADAR, {}),
        (RADAR, {"cSkipFields": "n"}),
        (RADAR + "namespace is_cpp {}", {}),
        (RADAR.replace("COUNTED(n); }", "__counted_by(n); }"), {"machine": "aarch64"}),
        (RADAR.replace("int32_t n;", "struct { uint32_t n : 7; } a;").replace("COUNTED(n);", "__counted_by(a.n);"), {}),
        (RADAR.replace("int16_t x, y;", "int16_t x : 16, y : 16;"), {}),
    ],
    ids=["macro", "skipped count", "C++", "Linux", "nested bit field", "unpacked elements"],
)
def test_a_counted_array_ends_before_the_rest_of_its_record(log, header, options):
    table = pb.read_arrow(log, **{**SWEEPS, "cHeader": header}, **options)
    assert table["points"].to_pylist() == points_of(*range(300))


@pytest.mark.more
def test_counted_by_changes_no_format(log):
    def read_ids(**options):
        return pb.read_arrow(log, **SWEEPS, **options, metadataColumn="at")["at"][0]["format_id"]

    assert read_ids() == read_ids(cDefines="COUNTED(n)=")


def test_a_count_beyond_the_record_makes_a_bad_record(tmp_path):
    log = write_log(tmp_path, 4, overcounted=2)
    with pytest.raises(pb.PbioError, match=r"PBIO_BAD_RECORD.*n is 99.* 4 elements"):
        pb.read_arrow(log, **SWEEPS, columns=["n"])
    assert pb.read_arrow(log, **SWEEPS, mode="DROPMALFORMED")["points"].to_pylist() == points_of(0, 1, 3)


def test_a_count_that_is_no_member_is_a_doubt(log):
    header = RADAR.replace("COUNTED(n); }", "__counted_by(2 * n); }")
    with pytest.raises(pb.PbioError, match="PBIO_DOUBTFUL_LAYOUT"):
        pb.read_arrow(log, **{**SWEEPS, "cHeader": header}, strict="all")


@pytest.mark.more
@pytest.mark.parametrize("member", ["char type[4]", "uint8_t type[4]", "uint32_t type", "__be32 type"])
def test_letters_are_the_bytes_of_the_tag_in_the_order_of_the_file(log, member):
    header = "#include <linux/types.h>\n" + RADAR.replace("char type[4]", member)
    table = pb.read_arrow(log, **{**FRAMES, "cHeader": header}, formatName="note")
    assert table["code"].to_pylist() == list(range(300))


@pytest.mark.more
def test_the_letters_of_a_file_s_header_choose_its_struct_and_digits_take_quotes(tmp_path):
    header = "struct top { char magic[4]; }; struct one { short n; }; struct two { int n; };"
    writer = """#include <stdio.h>
    int main(int count, char **said) {
        struct one one = {1};
        struct two two = {2};
        fwrite(said[1], sizeof(struct top), 1, stdout);
        return !(*said[1] == 'L' ? fwrite(&one, sizeof one, 1, stdout) : fwrite(&two, sizeof two, 1, stdout));
    }"""
    for magic in ("LOG1", "2024"):
        (tmp_path / f"{magic}.log").write_bytes(run(needed("gcc"), f"{header}\n{writer}", tmp_path, magic))
    options = {"cHeader": header, "cFileHeader": "top", "cTag": "file.magic", "formatName": "one,two"}
    table = pb.read_arrow(tmp_path / "*.log", **options, cStruct={"LOG1": "one", "'2024'": "two"})
    assert table["n"].to_pylist() == [2, 1]


@pytest.mark.more
def test_a_constant_takes_precedence_over_its_letters(log):
    header = "#define NOTE 0x5A524D23\n" + RADAR.replace("char type[4]", "uint32_t type")
    assert len(pb.read_arrow(log, **{**FRAMES, "cHeader": header, "cStruct": {"NOTE": "note"}})) == 300


@pytest.mark.parametrize(
    "tags", [{"RAW33": "note"}, {"1234": "note"}, {"RAW3": "note", "'RAW3'": "sweep"}, {"€€": "note"}]
)
def test_letters_that_cannot_be_a_tag_are_refused(log, tags):
    with pytest.raises(pb.PbioError, match="PBIO_BAD_OPTION"):
        pb.read_arrow(log, **{**FRAMES, "cStruct": tags})


MESSAGES = """
#define TEXT "text"
#define OPEN {
#define NEXT(n) (n + 1)
enum { LONG_SIZE = 100 + sizeof(long) };
struct head { unsigned short id; };
struct wanted { struct head head; short n; };
struct other { struct head head; short m; };
""" + "".join(f"#define ID_{number} {number}\n" for number in range(40))
OTHERS = {f"ID_{number}": "other" for number in range(40)}


def read_messages(folder, tags, **options):
    """Return the values of a log whose records hold their own tags, and how often the compiler ran."""
    log = folder / "messages.bin"
    log.write_bytes(b"".join(2 * tag.to_bytes(2, "little") for tag in (3, 40, 104, 108, 0x4241)))
    options |= {"cHeader": f"{MESSAGES}// {folder}", "cFrame": "head", "cTag": "id", "cLength": "4"}
    with patch.object(process, "parse_headers", wraps=process.parse_headers) as compiler:
        table = pb.read_arrow(log, **options, cStruct=tags, formatName="wanted")
    return table["n"].to_pylist(), compiler.call_count


@pytest.mark.more
@pytest.mark.parametrize(("machine", "long_tag"), [("native", 108), ("esp32", 104)])
def test_all_named_tags_take_one_more_compilation(tmp_path, machine, long_tag):
    tags = OTHERS | {"LONG_SIZE": "wanted", "NEXT(ID_39)": "wanted"}
    assert read_messages(tmp_path, tags, machine=machine) == ([40, long_tag], 2)


@pytest.mark.more
def test_letters_among_constants_are_not_compiled_one_by_one(tmp_path):
    values, runs = read_messages(tmp_path, OTHERS | {f"A{letter}": "wanted" for letter in "ABCDEFGH"})
    assert values == [0x4241]
    assert runs <= 4


@pytest.mark.more
@pytest.mark.parametrize("bad", ["MISSING", "TEXT", "OPEN"])
def test_the_error_names_the_one_bad_constant(tmp_path, bad):
    with pytest.raises(pb.PbioError, match=f"PBIO_BAD_OPTION.*'{bad}'"):
        read_messages(tmp_path, {"ID_1": "other", "ID_2": "other", bad: "wanted", "ID_3": "other"})


@pytest.mark.more
def test_counts_and_letters_in_the_tasks_of_spark_and_in_a_stream(spark, log, tmp_path):
    frame = spark.read.format("pbio").options(**SWEEPS, maxPartitionBytes=8000).load(str(log))
    assert frame.rdd.getNumPartitions() > 1
    assert frame.toArrow()["points"].to_pylist() == points_of(*range(300))
    stream = spark.readStream.format("pbio").options(**SWEEPS).load(str(log))
    writer = stream.writeStream.option("checkpointLocation", str(tmp_path / "state")).trigger(availableNow=True)
    writer.start(str(tmp_path / "out")).awaitTermination()
    streamed = spark.read.parquet(str(tmp_path / "out")).toArrow()["points"].to_pylist()
    assert sorted(streamed, key=str) == sorted(points_of(*range(300)), key=str)


VERSIONS = """#include <cstdint>
struct Head { std::uint32_t version; };
namespace dbn::v1 { struct StatMsg { Head head; std::int32_t quantity; }; }
namespace dbn::v3 { struct StatMsg { Head head; std::int32_t flags; std::int64_t quantity; }; }
"""


@pytest.mark.more
def test_versions_of_one_name_are_named_with_their_namespaces(tmp_path):
    writer = """#include <cstdio>
    int main() {
        dbn::v1::StatMsg old[] = {{{1}, 5}, {{1}, INT32_MAX}};
        dbn::v3::StatMsg now[] = {{{3}, 0, 7}, {{3}, 0, INT64_MAX}};
        std::fwrite(old, sizeof old, 1, stdout);
        std::fwrite(now, sizeof now, 1, stdout);
    }"""
    (tmp_path / "log").write_bytes(run(needed("g++"), VERSIONS + writer, tmp_path))
    options = {
        "cHeader": VERSIONS,
        "cFrame": "Head",
        "cTag": "version",
        "cStruct": {1: "v1::StatMsg", 3: "v3::StatMsg"},
    }
    step = {"from": "v3::StatMsg", "to": "dbn::v1::StatMsg"}
    step["changes"] = {"quantity": "quantity == INT64_MAX ? INT32_MAX : quantity"}
    table = pb.read_arrow(tmp_path / "log", **options, readerFormat="v1::StatMsg", transforms=[step])
    assert table.column_names == ["head", "quantity"]
    assert table["quantity"].to_pylist() == [5, 2**31 - 1, 7, 2**31 - 1]


@pytest.mark.more
def test_a_transform_tells_equal_structs_of_two_namespaces_apart(tmp_path):
    header = "struct H { int v; };" + "".join(f"namespace v{n} {{ struct S {{ H h; int q; }}; }}" for n in (1, 2))
    writer = "#include <cstdio>\nint main() { v1::S s[] = {{{1}, 5}, {{2}, 7000}}; fwrite(s, sizeof s, 1, stdout); }"
    (tmp_path / "log").write_bytes(run(needed("g++"), f"{header}\n{writer}", tmp_path))
    options = {"cHeader": header, "cFrame": "H", "cTag": "v", "cStruct": {1: "v1::S", 2: "v2::S"}}
    options["transforms"] = [{"from": "v2::S", "to": "v1::S", "changes": {"q": "q / 1000"}}]
    assert pb.read_arrow(tmp_path / "log", **options, readerFormat="v1::S")["q"].to_pylist() == [5, 7]
    assert pb.read_arrow(tmp_path / "log", **options, readerFormat="v2::S", onUnfilled="ignore")["q"].to_pylist() == [
        None,
        7000,
    ]

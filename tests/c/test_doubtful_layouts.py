"""A struct that may lack members is read as before, with a doubt whose hint gives the right rows."""

import gzip
import re
import struct

import pytest

import pbio_spark as pbio
from tests.spark.channels.query import Query

HEADER = "struct head { unsigned count; }; struct point { int x, y; };"
COUNTED = {"cStruct": "point", "cFileHeader": "head", "recordCount": "count", "machine": "x86-64"}


def pack_points(count, members):
    return struct.pack(f"<I{count * members}i", count, *sorted([*range(count)] * members))


@pytest.mark.parametrize(("name", "compress"), [("a.bin", bytes), ("a.bin.gz", gzip.compress)])
def test_records_that_are_larger_than_their_struct_are_a_doubt(tmp_path, caplog, name, compress):
    (tmp_path / name).write_bytes(compress(pack_points(16, 3)))
    assert len(pbio.read_arrow(tmp_path, cHeader=HEADER, strict=False, **COUNTED)) == 16
    assert caplog.text.count("if it had 12") == 1
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT"):
        Query(tmp_path, cHeader=HEADER, strict="all", **COUNTED).batch()
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT") as refusal:
        pbio.read_arrow(tmp_path, cHeader=HEADER, strict="all", **COUNTED)
    header = HEADER.replace("y;", "y;" + re.search("`(.*)`", refusal.value.hint)[1])
    assert pbio.read_arrow(tmp_path, cHeader=header, strict="all", **COUNTED)["x"].to_pylist() == [*range(16)]


@pytest.mark.parametrize(("count", "trailer"), [(16, 0), (16, 50), (15, 60)])
def test_a_trailer_is_no_doubt(tmp_path, count, trailer):
    (tmp_path / "a.bin").write_bytes(pack_points(count, 2) + bytes(trailer))
    assert pbio.read_arrow(tmp_path, cHeader=HEADER, strict="all", **COUNTED)["x"].to_pylist() == [*range(count)]


@pytest.mark.more
@pytest.mark.parametrize(("text", "encoding", "newline"), [("表", "shift_jis", "\r\n"), ("功", "big5", "\n")])
def test_a_comment_that_swallows_a_member_is_a_doubt_for_its_struct_alone(tmp_path, caplog, text, encoding, newline):
    def read(comment, name, strict):
        header = f"struct row {{\n int a; // {comment}\n int b;\n}};\nstruct other {{ int c, d; }};\n"
        (tmp_path / "log.h").write_text(header, encoding, newline=newline)
        return list(pbio.read(tmp_path / "a.bin", cHeader=tmp_path / "log.h", cStruct=name, strict=strict))

    (tmp_path / "a.bin").write_bytes(struct.pack("2i", 1, 2))
    assert read(text, "row", False) == [{"a": 1}, {"a": 2}]
    assert re.search(r"log\.h:2 .*`int b;`", caplog.text)
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT"):
        read(text, "row", "all")
    assert read(text, "other", "all") == [{"c": 1, "d": 2}]
    assert read(f"{text}.", "row", "all") == [{"a": 1, "b": 2}]


@pytest.mark.more
def test_a_member_across_the_start_of_the_trailer_is_a_doubt(tmp_path):
    def read(members):
        header = f"#pragma pack(1)\nstruct r {{ unsigned char size; {members} }};"
        return pbio.read_arrow(tmp_path, cHeader=header, machine="x86-64", cLength="size", cTrailer=2, strict="all")

    (tmp_path / "a.bin").write_bytes(struct.pack("<BHH", 5, 7, 0xABCD))
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT") as refusal:
        read("unsigned v;")
    assert refusal.value.hint.startswith("check the type of v")
    for members in ("unsigned short v;", "unsigned short v, crc;", "unsigned short v; unsigned char crc[2];"):
        assert read(members)["v"].to_pylist() == [7]

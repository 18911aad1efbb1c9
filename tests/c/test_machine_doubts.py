"""A read says where the values of a C struct depend on a machine that it has not been told."""

import struct

import pytest

import pbio_spark as pbio

CODE = "PBIO_AMBIGUOUS_MACHINE"
POINT = "struct point { char x; };"


@pytest.fixture
def log(tmp_path):
    (tmp_path / "log.bin").write_bytes(b"\xf6\x07\x01\x00")
    return tmp_path / "log.bin"


def count_doubts(caplog):
    return sum(CODE in message for message in caplog.messages)


@pytest.mark.more
@pytest.mark.parametrize(
    ("members", "options"),
    [
        ("char c, d; short n;", {}),
        ("char c : 3; short n;", {}),
        ("struct point a, b; short n;", {"columns": ["a"]}),
        ("struct point a[2]; short n;", {}),
        ("char c; short n;", {"columns": ["n"], "cSync": "c != 0"}),
        ("char c; short n;", {"columns": ["n"], "filter": "{ return input.c != 0; }"}),
        ("char c; short n;", {"columns": ["n"], "predicate": "c <> 0"}),
        ("char c; short n;", {"columns": ["d"], "fieldAliases": {"d": "c"}}),
    ],
)
def test_a_plain_char_needs_a_machine(log, caplog, members, options):
    options = {"cHeader": f"{POINT} struct sample {{ {members} }};", "cStruct": "sample", **options}
    assert (len(pbio.read_arrow(log, **options, strict=False)), count_doubts(caplog)) == (1, 1)
    with pytest.raises(pbio.PbioError, match=CODE):
        pbio.read_arrow(log, **options)
    assert len(pbio.read_arrow(log, **options, machine="native")) == 1


@pytest.mark.more
@pytest.mark.parametrize(
    ("members", "options"),
    [
        ("signed char c; unsigned char d; short n;", {}),
        ("short n; char text[2];", {}),
        ("char c; short n;", {"columns": ["n"]}),
        ("char c; short n;", {"cSkipFields": "c"}),
        ("unsigned char c; char d; short n;", {}),
        ("struct point { char x; } a, b; short n;", {"columns": ["b"]}),
    ],
)
def test_values_that_are_the_same_everywhere_need_none(log, members, options):
    assert len(pbio.read_arrow(log, cHeader=f"struct sample {{ {members} }};", **options)) == 1


@pytest.mark.parametrize("place", range(4))
def test_one_byte_above_127_among_letters_stops_a_read_of_many_files(tmp_path, caplog, place):
    header = "struct pair { char x, y; }; struct sample { int n; struct pair a, b; };"
    for number in range(20):
        (tmp_path / f"{number:02}.bin").write_bytes(struct.pack("<i4s", number, b"ABC\x7f"))
    options = {"cHeader": header, "cStruct": "sample"}
    assert pbio.read_arrow(tmp_path, **options)["b"].to_pylist() == [{"x": 67, "y": 127}] * 20
    assert not caplog.messages
    (tmp_path / "11.bin").write_bytes(struct.pack("<i4B", 11, *(128 if at == place else 65 for at in range(4))))
    with pytest.raises(pbio.PbioError, match=rf"(?s){CODE}. {['a.x', 'a.y', 'b.x', 'b.y'][place]} of .*11.bin"):
        pbio.read_arrow(tmp_path, **options)


@pytest.mark.parametrize(("machine", "value"), [("x86-64", -10), ("aarch64", 246)])
def test_the_machine_of_a_pattern_decides_the_sign(log, machine, value):
    header = {"*.bin": {"cHeader": "struct sample { char c; short n; };", "machine": machine}}
    assert pbio.read_arrow(log, cHeader=header, strict=True).to_pylist() == [{"c": value, "n": 1}]


@pytest.mark.more
@pytest.mark.parametrize("machine", ["riscv64", "ppc64le"])
def test_a_processor_has_linux_if_the_header_needs_its_types(log, machine):
    log.write_bytes(struct.pack("<qqI4x", -1, 2, 3))
    header = "#include <sys/types.h>\nstruct sample { off_t at; int_fast16_t n; uid_t user; };"
    assert pbio.read_arrow(log, cHeader=header, machine=machine, strict=True).to_pylist() == [
        {"at": -1, "n": 2, "user": 3}
    ]


@pytest.mark.more
def test_a_layout_that_depends_on_the_system_is_a_doubt(log, caplog):
    header = "#include <stdint.h>\nstruct sample { int_fast16_t n; };"
    rows = pbio.read_arrow(log, cHeader=header, machine="riscv64", strict=False)
    assert rows == pbio.read_arrow(log, cHeader=header, machine="riscv64-none-elf")
    assert count_doubts(caplog) == 1

"""A header means what it means to its compiler, or it is refused by the name of what is not understood."""

from __future__ import annotations

import os
import struct
import subprocess

import pytest

import pbio_spark
from pbio_spark import Format, PbioError
from pbio_spark.formats.c_parser import process
from tests.c.compilers import needed, run

PADDED = "{ char c; int x; }"
BY_ORDER = "struct a {{\n#if {}\nshort big;\n#else\nshort little;\n#endif\n}};"


def offsets(*given, **more) -> dict[str, int]:
    form = Format.from_c(*given, **more)
    return form.offsets()[form.name]


def refusal(*given, **more) -> str:
    with pytest.raises(PbioError) as caught:
        Format.from_c(*given, **more)
    assert caught.value.code == "PBIO_BAD_HEADER"
    return str(caught.value)


@pytest.mark.more
@pytest.mark.parametrize(
    ("include", "condition"),
    [
        ("sys/types.h", "__BYTE_ORDER == __BIG_ENDIAN"),
        ("stdlib.h", "BYTE_ORDER != LITTLE_ENDIAN"),
        ("asm/byteorder.h", "defined __BIG_ENDIAN_BITFIELD"),
        ("stdint.h", "__WORDSIZE == 32 && UINTPTR_MAX == 0xffffffff"),
    ],
)
def test_the_macros_of_the_library_are_those_of_the_machine(include, condition) -> None:
    header = f"#include <{include}>\n" + BY_ORDER.format(condition)
    assert [[*offsets(header, machine=name)] for name in ("sparc", "x86-64")] == [["big"], ["little"]]


@pytest.mark.more
@pytest.mark.parametrize(
    ("header", "more", "said"),
    [
        (BY_ORDER.format("__BYTE_ORDER == __BIG_ENDIAN"), {}, "depends on __B"),
        (BY_ORDER.format("!defined __LITTLE_ENDIAN__"), {"machine": "arm"}, "disagree on __LITTLE_ENDIAN__"),
        ("#if VERSION > 1 // late\n#define N 2\n#else\n#define N 1\n#endif\nstruct a { int x[N]; };", {}, "VERSION"),
        (f"struct a {PADDED} tight;", {}, "macro tight"),
        (f"#define N 1\n#pragma pack(N)\nstruct a {PADDED};", {}, "macro N in #pragma pack"),
        (f"#define N 1\n#pragma pack(push, N)\nstruct a {PADDED};\n#pragma pack(pop)", {}, "macro N in #pragma pack"),
        ("struct a { int x; } boundary(8);", {}, "boundary"),
        ("struct a { int x; } aligned16;", {}, "macro aligned16"),
        (f"typedef struct {PADDED} WIRE a;", {"struct": "a"}, "WIRE"),
        (f"PACKED(struct a {PADDED});", {"struct": "a"}, "PACKED"),
        (f"typedef wire struct {PADDED} a;", {"struct": "a"}, "wire"),
        ("using T = char; namespace n { using T = real; struct a { T x; }; }", {}, "'real'"),
        ("struct __attribute__((gcc_struct)) a { int x; };", {"machine": "i686-w64-mingw32"}, "gcc_struct"),
        (f"struct a {PADDED} WIRE();", {}, "macro WIRE"),
        (f"typedef struct attr_packed {PADDED} a;", {}, "macro attr_packed"),
        (f"struct a {{ struct {PADDED} attr_packed; }};", {}, "macro attr_packed"),
        ("enum e { A } small; struct a { enum e x; };", {}, "macro small"),
        (f"WIRE_FORMAT;\nstruct a {PADDED};", {}, "macro WIRE_FORMAT"),
        (f"WIRE\nstruct b {PADDED};\nstruct a {PADDED};", {"struct": "a"}, "WIRE"),
        (f"BEGIN_WIRE(1)\nvoid f();\nstruct a {PADDED};", {"struct": "a"}, "BEGIN_WIRE"),
        (f"namespace n {{ struct a {PADDED} tight; }}", {}, "macro tight"),
        (f"namespace n {{\nWIRE\nstruct b {PADDED};\nstruct a {PADDED}; }}", {"struct": "a"}, "WIRE"),
        (f"#pragma PACK 1\nstruct a {PADDED};", {}, "PACK may change the layout"),
        ("struct a { COMMON; int x; };", {}, "header:1"),
        ("struct h { int t; }; struct a { struct h; int x; };", {"struct": "a"}, "member struct h, which has no name"),
        ("struct a { enum { A } e; };", {"machine": "thumbv6m-none-eabi"}, "size of enums"),
        ("#pragma pack(2)\nstruct a { char c; short x; };", {"machine": "avr"}, "AVR disagree"),
        ("class a { FIELD(int, c); int x; };", {}, "header:1"),
        ("class a { field(c); int x; };", {}, "header:1"),
        ("class a { char BITS(c); int x; };", {}, "header:1"),
        ("class a { COMMON\nvoid f(); int x; };", {}, "COMMON"),
        ("class a { COMMON\na(); int x; };", {}, "header:"),
        ("struct a { virtual void f(); int x; };", {}, "virtual functions"),
        ("struct a { virtual Unknown f(); int x; };", {}, "'Unknown'"),
        ("struct b { int x; }; struct c { int y; }; struct a : b, c {};", {}, "several bases"),
        (
            "struct b { int x; }; template <class T> struct t : b { T y; }; struct a { t<int> z; };",
            {"struct": "a"},
            "a base",
        ),
        ("#include <string>\nstruct a { std::string s; };", {"machine": "esp32"}, "'std::string'"),
        ("namespace m { struct a { int x; }; } namespace n { struct a { int y; }; }", {"struct": "a"}, "m::a, n::a"),
    ],
)
def test_what_may_change_the_layout_is_refused_by_name(header, more, said) -> None:
    assert said in refusal(header, **more)


@pytest.mark.more
@pytest.mark.parametrize(
    ("header", "more"),
    [
        (f"struct a {PADDED};\n#if VERSION > 1\nvoid f(void);\n#endif", {}),
        (f"#if GPS || _MSC_VER > 1200 || defined V && V > 1\n#pragma pack(1)\n#endif\nstruct a {PADDED};", {}),
        (f"#if VERSION > 1\n#pragma pack(1)\n#endif\nstruct a {PADDED};", {"defines": "VERSION=0"}),
        (f"#ifdef __LITTLE_ENDIAN__\n#pragma pack(1)\n#endif\nstruct a {PADDED};", {"defines": "-U__LITTLE_ENDIAN__"}),
        (f"struct b {PADDED} tight; struct a {PADDED};", {"struct": "a"}),
        ("struct a { int c, x; } tight;", {}),
        (f"#pragma pack(push, wire, 8)\nstruct a {PADDED};\n#pragma pack(pop, wire)", {}),
        (f"struct a {PADDED} tight;", {"defines": "tight="}),
        (f"struct sample {PADDED} last_sample;", {}),
        (f"static struct a {PADDED} state;", {}),
        (f"typedef struct a_packed {PADDED} a_packed_t;", {}),
        (f"static inline hal_t f(port_t p) {{ return p; }}\nstruct a {PADDED};", {}),
        ("typedef struct { char c; } h; struct a { h; int x; };", {"machine": "win32", "struct": "a"}),
    ],
)
def test_what_does_not_change_the_layout_is_no_obstacle(header, more) -> None:
    assert offsets(header, **more) == {"c": 0, "x": 4}


CPP = """
#pragma once
#include <array>
#include <cstdint>
#include <string>
#include <vector>
namespace robot { inline namespace v2 {
constexpr int kAxes = 3;
enum class Mode : std::uint8_t { Idle, Run = 4 };
template <class T> struct Pair { T low, high; };
struct Stamp { std::uint16_t ms = 0; };
class Logger { public: virtual ~Logger(); std::vector<std::string> names; };
struct alignas(16) Motion : Stamp {
    static constexpr int kVersion = 2;
    using Level = signed char;
    struct Flags { bool armed : 1; unsigned count : 4; } flags;
    Mode mode = Mode::Idle;
    std::array<float, kAxes> tilt{};
    Pair<Level> range;
    char16_t sign;
    bool is_moving() const { return tilt[0] > 0; }
};
static_assert(sizeof(Motion) == 32);
} }
"""


@pytest.mark.more
@pytest.mark.parametrize(("flags", "machine"), [((), "native"), (("-funsigned-char",), "aarch64")])
def test_the_plain_structs_of_cpp_are_read(tmp_path, flags, machine) -> None:
    (tmp_path / "log.h").write_text(CPP)
    source = """#include "log.h"
    #include <cstdio>
    int main() {
        robot::Motion m{{7}, {true, 9}, robot::Mode::Run, {1, 2, 3}, {-1, 1}, u'A'};
        return fwrite(&m, sizeof m, 1, stdout) != 1;
    }"""
    (tmp_path / "a.bin").write_bytes(run(needed("g++", "-std=c++17", *flags), source, tmp_path))
    row = {"ms": 7, "flags": {"armed": True, "count": 9}, "mode": "Run", "tilt": [1, 2, 3]}
    for name in ("Motion", "robot::v2::Motion"):
        table = pbio_spark.read_arrow(tmp_path / "a.bin", cHeader=tmp_path / "log.h", cStruct=name, machine=machine)
        assert table.to_pylist() == [{**row, "range": {"low": -1, "high": 1}, "sign": 65}]


def test_functions_and_initial_values_of_a_class_may_use_unknown_names() -> None:
    header = """#include <Arduino.h>
    struct a { byte c = LED_PIN; int x; a(Wire &w); void print(Stream &out) const; String text(); };"""
    assert offsets(header, machine="esp32") == {"c": 0, "x": 4}


@pytest.mark.more
@pytest.mark.parametrize(
    ("machine", "packing"),
    [
        ("avr", "<Bhhlf"),
        ("esp32", "<Bxhil4xd"),
        ("win32", "<Bxhil4xd"),
        ("msp430", "<Bxhhld"),
        ("mips64-linux-gnuabi64", ">Bxhiqd"),
    ],
)
def test_a_machine_is_any_target(tmp_path, machine, packing) -> None:
    header = "struct a { unsigned char c; short s; int i; long l; double d; };"
    (tmp_path / "a.bin").write_bytes(struct.pack(packing, 1, -2, 3, -4, 0.5))
    table = pbio_spark.read_arrow(tmp_path / "a.bin", cHeader=header, machine=machine)
    assert table.to_pylist() == [{"c": 1, "s": -2, "i": 3, "l": -4, "d": 0.5}]


def test_a_bit_field_of_avr_crosses_bytes(tmp_path) -> None:
    (tmp_path / "a.bin").write_bytes((1 | 30 << 5 | 33 << 10).to_bytes(2, "little"))
    table = pbio_spark.read_arrow(tmp_path / "a.bin", cHeader="struct a { uint8_t a:5, b:5, c:6; };", machine="avr")
    assert table.to_pylist() == [{"a": 1, "b": 30, "c": 33}]


@pytest.mark.parametrize("machine", ["z80", "i686-windwos", "arm -I/"])
def test_a_target_that_clang_lacks_is_unknown(machine) -> None:
    with pytest.raises(PbioError, match="PBIO_UNKNOWN_MACHINE"):
        Format.from_c("struct a { int x; };", machine=machine)


@pytest.mark.more
def test_this_machine_has_the_headers_of_its_system(tmp_path) -> None:
    header = "#include <stdio.h>\n#include <stdlib.h>\n#include <math.h>\n#include <sys/stat.h>\n"
    header += "struct a { char line[BUFSIZ]; ino_t file; };\n"
    size = run(needed("gcc"), header + 'int main() { printf("%zu", sizeof(struct a)); }', tmp_path)
    assert Format.from_c(header).base_length == int(size)


@pytest.mark.more
def test_a_quoted_include_is_the_file_beside_the_header_as_it_is_now(tmp_path) -> None:
    folders = [tmp_path / "v1", tmp_path / "v2"]
    for folder, kind in zip(folders, ("char", "short"), strict=True):
        folder.mkdir()
        (folder / "kinds.h").write_text(f"typedef {kind} level;")
        (folder / "log.h").write_text('#include "kinds.h"\nstruct a { level x; };')
    assert [Format.from_c(one / "log.h", include_path=folders).base_length for one in folders] == [1, 2]
    (folders[1] / "kinds.h").write_text("typedef double level;")
    assert Format.from_c(folders[1] / "log.h", include_path=folders).base_length == 8


def test_other_files_beside_the_header_are_not_quoted(tmp_path) -> None:
    (tmp_path / "notes").write_text("private words;")
    (tmp_path / "log.h").write_text('#include "notes"\nstruct a { int x; };')
    assert "private" not in (said := refusal(tmp_path / "log.h"))
    assert "not named like a header" in said


@pytest.mark.more
@pytest.mark.parametrize("end", ["\r", "\r\n"])
def test_units_do_not_depend_on_line_ends(end) -> None:
    form = Format.from_c(
        end.join(["struct a {", "int x; // a count", "// unit: m", "int y;", "int z; // unit: s", "};"])
    )
    assert [field.notes.units for field in form.record.fields] == [None, "m", "s"]


def test_the_id_of_a_struct_is_that_of_release_0_10() -> None:
    header = "struct v { float x; }; struct a { int adc : 4; enum { BAD = -1 } e; struct v g; /* unit: g */ };"
    assert Format.from_c(header, machine="x86-64").id.hex() == "02000030392ba5d67948d3ce"


def test_all_structs_of_a_header_take_one_process(monkeypatch) -> None:
    started, real = [], subprocess.run
    monkeypatch.setattr(subprocess, "run", lambda *given, **more: started.append(given) or real(*given, **more))
    header = "".join(f"struct each{n} {{ uint8_t x[{n}]; }};" for n in range(1, 51))
    assert [Format.from_c(header, f"each{n}").base_length for n in range(1, 51)] == list(range(1, 51))
    assert len(started) == 1


MACROS = "#define M0 1+1\n" + "".join(f"#define M{n + 1} {'+'.join([f'M{n}'] * 8)}\n" for n in range(14))


@pytest.mark.more
@pytest.mark.parametrize(
    ("header", "limits"),
    [
        ("struct a { int x[" + "~" * 50_000 + "1]; };", {}),
        (MACROS + "#if M14\n#endif\n", {"CPU_SECONDS": 1}),
        (MACROS + "#define SAME(x) x\nint x[] = {SAME(M14)};", {"MEMORY": 400 << 20}),
    ],
    ids=["stack", "time", "memory"],
)
def test_a_header_cannot_harm_the_process(monkeypatch, header, limits) -> None:
    for name, value in limits.items():
        monkeypatch.setattr(process, name, value)
    assert "libclang fails on the header" in refusal(header)


@pytest.mark.more
def test_a_header_cannot_wait_for_ever(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr(process, "WALL_SECONDS", 1)
    os.mkfifo(tmp_path / "pipe.h")
    assert "no end after 1 s" in refusal("#include <pipe.h>", include_path=[tmp_path])


def test_a_class_of_the_cpp_library_is_skipped_by_its_member(tmp_path) -> None:
    (tmp_path / "string").write_text("namespace std { struct string { long size; }; }")
    header = "#include <string>\nstruct a { std::string name; int x; };"
    with pytest.raises(PbioError, match=r"(?s)name is of type std::string.*cSkipFields: name"):
        Format.from_c(header, include_path=[tmp_path])
    assert [*offsets(header, include_path=[tmp_path], skip_fields="name")] == ["x"]

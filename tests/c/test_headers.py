"""`Format.from_c`: what real headers contain, and what is refused."""

from __future__ import annotations

import json
import sys

import pytest

from pbio_spark import Format, PbioError

FIRMWARE = """
#ifndef FRAME_H
#define FRAME_H
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#ifdef __cplusplus
extern "C" {
#endif
#define AXES 3
#define NAME_LENGTH (2 * AXES + 1)
typedef uint16_t millivolt_t;
typedef enum { IDLE, RUN = 4, RUNNING = RUN, FAULT } state_t;
typedef struct vector { float x, y; /* unit: m/s */ } vector_t;
#pragma pack(push, 2)
typedef struct {
    char name[NAME_LENGTH];
    int64_t at; millivolt_t supply; ///< of the board, unit: mV.
    state_t state;
    // @unit rad
    double angle;
    struct { bool armed; int8_t grid[2][AXES]; };
    vector_t speed[AXES];
} frame_t;
#pragma pack(pop)
_Static_assert(sizeof(vector_t) == 8, "two floats");
extern UART_HandleTypeDef uart;
HAL_StatusTypeDef frame_send(UART_HandleTypeDef *port, const frame_t *frame, FILE *log);
static inline int frame_is_armed(const frame_t *frame) { return HAL_READ(frame->armed); }
#ifdef __cplusplus
}
#endif
#endif
"""

TAGGED = "struct a { int kind; union { float t; struct { short lat, lon; } gps; } load; union { int i; float f; }; };"


def fields(form: Format) -> list[str]:
    return [f"{field} {field.notes.units or ''}".strip() for field in form.record.fields]


def refusal(*given, **more) -> PbioError:
    with pytest.raises(PbioError) as caught:
        Format.from_c(*given, **more)
    return caught.value


def test_a_header_of_firmware() -> None:
    form = Format.from_c(FIRMWARE, machine="sparc")
    assert (form.name, form.machine, form.base_length) == ("frame_t", "be32", 62)
    assert fields(form) == [
        *("name: char[7]", "at: int64", "supply: uint16 mV", "state: enumeration32", "angle: float64 rad"),
        *("armed: boolean8", "grid: int8[2][3]", "speed: vector[3]"),
    ]
    assert list(form.offsets()["frame_t"].values()) == [0, 8, 16, 18, 22, 30, 31, 38]
    assert form.record.fields[3].notes.symbols == (("IDLE", 0), ("RUN", 4), ("FAULT", 5))
    assert [field.notes.units for field in form.record.struct("vector").fields] == ["m/s", "m/s"]


@pytest.mark.more
@pytest.mark.parametrize("name", ["vector_t", "vector", "struct vector"])
def test_a_struct_is_named_by_its_typedef_or_its_tag(name) -> None:
    assert fields(Format.from_c(FIRMWARE, name)) == ["x: float32 m/s", "y: float32 m/s"]


@pytest.mark.more
@pytest.mark.parametrize(
    ("machine", "types"),
    [
        ("x86-64", "int8 int64 enumeration32"),
        ("win64", "int8 int32 enumeration32"),
        ("arm", "uint8 int32 enumeration32"),
        ("cortex-m", "uint8 int32 enumeration8"),
        ("be64", "uint8 int64 enumeration32"),
    ],
)
def test_the_machine_decides_the_types(machine, types) -> None:
    form = Format.from_c("struct a { char c; long l; enum { A } e; };", machine=machine)
    assert " ".join(str(field.type) for field in form.record.fields) == types


def test_enums_are_integers_on_request_and_with_negative_values() -> None:
    header = "struct a { enum { A, B } plain; enum { BAD = -1, GOOD } status; };"
    assert fields(Format.from_c(header)) == ["plain: enumeration32", "status: int32"]
    assert fields(Format.from_c(header, enums_as="number")) == ["plain: uint32", "status: int32"]


@pytest.mark.more
def test_the_types_of_stdint_need_no_include_and_may_be_the_header_s_own() -> None:
    assert fields(Format.from_c("struct a { uint16_t n; bool b; };")) == ["n: uint16", "b: boolean8"]
    assert fields(Format.from_c("typedef short bool; struct a { bool b; };")) == ["b: int16"]


@pytest.mark.more
@pytest.mark.parametrize(
    ("comment", "unit"),
    [
        ("// unit: 0.1 K", "0.1 K"),
        ("/** Speed. Unit = m/s^2. */", "m/s^2"),
        ("// of the board (units: deg C)", "deg C"),
        ("/* @unit W/(m*K), raw */", "W/(m*K)"),
        ("/*unit:%*/", "%"),
        ("// the unit: it sent this", None),
    ],
)
def test_a_comment_names_the_unit(comment, unit) -> None:
    form = Format.from_c(f"struct a {{\nint x; {comment}\nint y;\n}};")
    assert [field.notes.units for field in form.record.fields] == [unit, None]


@pytest.mark.more
def test_a_header_sees_gcc() -> None:
    header = "#if __GNUC__ >= 5 && !defined __clang__\n#pragma pack(1)\n#endif\nstruct a { char c; int x; };"
    assert [Format.from_c(header, machine=name).base_length for name in ("cortex-m", "win64")] == [5, 8]


def test_members_of_unions_are_chosen_or_skipped() -> None:
    chosen = Format.from_c(TAGGED, union_members=["load.gps", "f"])
    assert (chosen.offsets()["a"], chosen.offsets()["load"]) == ({"kind": 0, "load": 4, "f": 8}, {"gps": 0})
    skipped = Format.from_c(TAGGED, skip_fields=["load", "f"])
    assert (skipped.offsets(), skipped.base_length) == ({"a": {"kind": 0, "i": 8}}, 12)


def test_one_struct_may_have_other_members_in_each_place() -> None:
    header = "typedef union { int i; float f; } any; struct a { any x, y, z; };"
    record = Format.from_c(header, union_members=["x.i", "y.f", "z.i"]).record
    assert [record.struct(field.type.name).fields[0].name for field in record.fields] == ["i", "f", "i"]


@pytest.mark.more
@pytest.mark.parametrize(
    ("header", "reason", "hint"),
    [
        (TAGGED, "load is a union of load.t, load.gps", "such as load.t; or leave it out with cSkipFields"),
        ("struct a { union { int i; float f; }; };", "a union of i, f", ": i,f"),
        ("struct a { struct { char *names[2]; } in; };", "in.names is a pointer", ": in.names"),
        ("struct a { int n; void (*call)(void); };", "call is a pointer", ": call"),
        ("struct a { int n; char rest[]; };", "rest is an array of no fixed length", ": rest"),
        ("struct a { long double x; };", "x is of type long double", ": x"),
    ],
)
def test_what_a_record_cannot_hold_is_refused_by_name(header, reason, hint) -> None:
    error = refusal(header, machine="x86-64")
    assert (error.code, error.file) == ("PBIO_UNSUPPORTED_TYPE", "header:1")
    assert reason in error.reason
    assert hint in error.hint


@pytest.mark.more
@pytest.mark.parametrize(
    ("header", "more", "said"),
    [
        ("\nstruct a { real x; };", {}, "unknown type name 'real'\n  at: header:2"),
        ("struct a { int x; }; struct b { int y; };", {}, "several structs: a, b"),
        (FIRMWARE, {"struct": "frame"}, "did you mean 'frame_t'?"),
        (FIRMWARE, {"skip_fields": ["speed.z"]}, "no such member to choose or skip: 'speed.z'"),
        (FIRMWARE, {"union_members": ["at"]}, "no such member to choose or skip: 'at'"),
        ("struct a; int f(void);", {}, "defines no struct"),
        ("struct a { };", {}, "no member to read"),
        ("struct a { char c; int x; } PACKED;", {}, "the macro PACKED is not defined"),
        ("typedef struct ATTR_PACKED { char c; int x; } a;", {}, "the macro ATTR_PACKED is not defined"),
        ("typedef __packed struct { char c; int x; } a;", {}, "compilers disagree on __packed"),
        ("typedef P struct { char c; int x; } a;", {"defines": "P=__attribute__((packed))"}, "disagree on P"),
        ("PACK_BEGIN\nvoid f(void);\nstruct a { char c; int x; };", {"struct": "a"}, "PACK_BEGIN"),
        ("struct b { real x; }; struct a { int x; };", {}, "with cStruct, other structs may use unknown names"),
        ("struct b { real x; }; struct a { struct b in; };", {"struct": "a"}, "unknown type name 'real'"),
        ("typedef struct { real x; } a;", {"struct": "a"}, "unknown type name 'real'"),
        ("struct b { real x; }; typedef struct b a;", {"struct": "a"}, "unknown type name 'real'"),
        ("typedef real b; struct a { b x; };", {"struct": "a"}, "unknown type name 'real'"),
        ("enum { N = M }; struct a { char x[N + 1]; };", {"struct": "a"}, "undeclared identifier 'M'"),
        ("#include <time.h>\ntypedef short time_t; struct a { time_t t; };", {"struct": "a"}, "redefinition"),
        ("#pragma pack(3)\nstruct a { char c; int x; };", {}, "#pragma pack"),
        ("#pragma scalar_storage_order big-endian\nstruct a { int x; };", {}, "scalar_storage_order"),
        ('struct __attribute__((scalar_storage_order("big-endian"))) a { int x; };', {}, "scalar_storage_order"),
        ('struct a { long x; }; _Static_assert(sizeof(struct a) == 4, "");', {"machine": "ppc64"}, "name the machine"),
        ("struct a { char c;\n#pragma pack(1)\nint x; };", {}, "disagree on #pragma pack inside a struct"),
        ("struct a { char c; int x : 4 __attribute__((aligned(8))); };", {}, "aligned bit field x"),
        ("typedef int wide __attribute__((aligned(8))); struct a { wide x : 4; };", {}, "aligned bit field x"),
        (b"struct a { int x; };", {}, "cannot be of type bytes"),
    ],
)
def test_a_bad_header_says_why(header, more, said) -> None:
    error = refusal(header, **more)
    assert error.code == "PBIO_BAD_HEADER"
    assert said in str(error)


@pytest.mark.more
def test_include_reads_only_the_folders_that_are_named(tmp_path) -> None:
    named, other = tmp_path / "named é", tmp_path / "other"
    for folder in (named / "sub", other):
        folder.mkdir(parents=True)
        (folder / "types.h").write_bytes(b"typedef struct { short t; /* unit: \xb0C */ } part;")
    header = named / "a.h"
    header.write_text('#include "sub/types.h"\nstruct a { part p; };')
    form = Format.from_c(header, include_path=[named])
    assert (form.name, form.record.struct("part").fields[0].notes.units) == ("a", "°C")
    assert Format.from_c(header) == form
    assert "cIncludePath" in refusal(header.read_text()).hint
    for path in ("../other/types.h", other / "types.h", named / ".." / "other" / "types.h"):
        assert "file not found" in refusal(f'#include "{path}"\nstruct a {{ part p; }};', include_path=[named]).reason
    assert refusal(header, include_path=[tmp_path / "none"]).code == "PBIO_PATH_NOT_FOUND"
    assert refusal(str(tmp_path / "none.h")).code == "PBIO_PATH_NOT_FOUND"


def test_without_libclang_the_error_names_the_extra(monkeypatch) -> None:
    monkeypatch.setitem(sys.modules, "clang.cindex", None)
    assert "pip install 'libclang>=" in refusal("struct never_parsed { int x; };").hint


@pytest.mark.more
@pytest.mark.parametrize(
    "header",
    [
        "struct a { __IO uint8_t c; __I uint32_t x; } __packed;",
        "typedef struct __packed { char c; int x; } a;",
        "typedef struct { char c; int x; } __PACKED a;",
        'typedef __PACKED_STRUCT { char c; int x; } a; static_assert(sizeof(a) == 5, "");',
    ],
)
def test_the_macros_of_vendors_need_no_definition(header) -> None:
    assert Format.from_c(header, machine="cortex-m").offsets() == {"a": {"c": 0, "x": 1}}


def test_macros_are_defined(pbio, tmp_path) -> None:
    header = "struct a { char c[N];\n#if GPS\nint lat;\n#endif\n} PACKED(1, 2);"
    defines = ["N=3", "GPS", "PACKED(a, b)=__attribute__((packed))"]
    assert Format.from_c(header, defines=defines).offsets() == {"a": {"c": 0, "lat": 3}}
    assert refusal(header, define=defines).hint == "did you mean 'defines'?"
    assert refusal(header, defines=["-I/"]).code == "PBIO_BAD_OPTION"
    (tmp_path / "a.h").write_text(header)
    assert pbio("check", tmp_path / "a.h", tmp_path / "a.h", "--c-defines", json.dumps(defines)).code == 0


@pytest.mark.more
def test_other_declarations_may_use_unknown_names(tmp_path) -> None:
    (tmp_path / "driver.h").write_bytes(b"struct port { /* M\xfcller */ UART *uart;\n#define N 3\n};\r\n")
    header = """#include <pthread.h>
        #include "driver.h"
        typedef struct { struct port port; pthread_mutex_t lock; } driver_t;
        typedef status_t (*callback_t)(driver_t *);
        static const float LARGEST = FLT_MAX;
        struct a { char c[N]; /* unit: m */ };"""
    assert fields(Format.from_c(header, "a", include_path=[tmp_path])) == ["c: char[3] m"]


@pytest.mark.more
def test_the_types_of_posix() -> None:
    header = "#include <sys/types.h>\nstruct a { off_t size; uid_t owner; };"
    assert fields(Format.from_c(header, machine="i386")) == ["size: int32", "owner: uint32"]
    assert fields(Format.from_c(header, machine="i386", defines="_FILE_OFFSET_BITS=64"))[0] == "size: int64"

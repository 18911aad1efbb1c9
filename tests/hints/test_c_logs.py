"""The hints about C headers and raw records."""

import json
import struct
from functools import partial
from pathlib import Path

import pytest

from tests.c.test_ulog import make_log
from tests.hints.following import SUGGESTED, Hint, put, read

BODY = "{ unsigned char a; int b; }"
HEADER = f"struct r {BODY};"
PACKED, PADDED = struct.pack("<Bi", 1, 2), struct.pack("<B3xi", 1, 2)
ROW = {"a": [1], "b": [2]}
DEFINE = r"cDefines=\1"
UNION = "struct r { unsigned char a; union { int b; float c; }; };"
BY_ORDER = f"#ifdef __LITTLE_ENDIAN__\n#pragma pack(1)\n#endif\n{HEADER}"
AFTER_MACROS = [f"{macro}\nvoid f(void);\n{HEADER}" for macro in ("PACK_BEGIN;", "PACK_BEGIN();")]
ENUM = "enum e { ONE = 1 }; struct r { unsigned char a; enum e b; };"
SIZED = "struct head { unsigned char size; }; struct r { unsigned char size, a, b; };"
BY_SIZE = {"cFrame": "head", "cStruct": "r", "cLength": "size"}


def read_log(header, data, text="", **options):
    Path("in").mkdir(exist_ok=True)
    Path("in/log.bin").write_bytes(data)
    Path("log.h").write_text(header)
    return read(text, cHeader="log.h", **options)


def log(header, data=PADDED, **options):
    return partial(read_log, header, data, **options)


def write_include():
    Path("include").mkdir()
    Path("include/own.h").write_text("#pragma pack(1)\n")


def read_versions(mapping):
    Path("in/v1").mkdir(parents=True, exist_ok=True)
    Path("in/v1/log.v1.bin").write_bytes(PADDED)
    return read(path="in/v1", cHeader=json.dumps(eval(mapping, {"header": HEADER})))


def read_flights(text):
    flight = make_log(count=2)
    Path("1.ulg").write_bytes(flight)
    Path("2.ulg").write_bytes(flight.replace(b"float amps", b"flaot amps"))
    return read(text, path=".", formatName="motors")["timestamp"]


HINTS = [
    Hint(
        log("struct r { unsigned char a; void *p; int b; };", b"\1" + bytes(7) + PADDED[4:], machine="arm"),
        r"(cSkipFields)\W+(p)\b",
        ROW,
        remedy=r"\1=\2",
    ),
    Hint(
        log(f"#ifdef __linux__\n#pragma pack(1)\n#endif\n{HEADER}", PACKED * 8, recordCount=1),
        r'machine="\S+-gnu"',
        ROW,
        "machine=riscv64",
    ),
    Hint(log(HEADER, struct.pack(">B3xi", 1, 2)), r'"(be32)"', ROW, "machine=be16", r"machine=\1"),
    Hint(log(f"struct r {BODY} PACKED;", PACKED), "such as (.*); or", ROW, remedy=DEFINE),
    Hint(log(f"struct r {BODY} PACKED;"), r"as nothing, (\S+)", ROW, remedy=DEFINE),
    Hint(log(f"PACK(struct r {BODY});", PACKED), "such as (.*)", ROW, remedy=DEFINE),
    *(Hint(log(header, PACKED, cStruct="r"), "such as (.*); or", ROW, remedy=DEFINE) for header in AFTER_MACROS),
    *(Hint(log(header, cStruct="r"), r"as nothing, (\S+)", ROW, remedy=DEFINE) for header in AFTER_MACROS),
    Hint(
        log(f"struct r {BODY} ALIGN16;", PADDED + bytes(8)), r"such as (.*?\()n(\)+)", ROW, remedy=r"cDefines=\g<1>16\2"
    ),
    Hint(log(HEADER, PADDED + b"\1nd", cSync="a == 1"), r'truncatedTail="\w+"', ROW),
    Hint(log(f"#if VERSION > 2\n#pragma pack(1)\n#endif\n{HEADER}"), r"(\w+=0) if", ROW, remedy=DEFINE),
    Hint(log(BY_ORDER, PACKED), r"give (\w+) with", ROW, remedy=DEFINE),
    Hint(log(BY_ORDER), r"otherwise (\S+)", ROW, remedy=DEFINE),
    Hint(partial(read_log, data=PACKED), "write `(.*)`", ROW, f"__packed {HEADER}", rf"\1 r {BODY};"),
    Hint(
        log(f'#include "own.h"\n{HEADER}', PACKED), r"folder to (\w+)", ROW, remedy=r"\1=include", given=write_include
    ),
    Hint(log(HEADER + "struct s { int c; };"), r"one with (\w+)", ROW, remedy=r"\1=r"),
    Hint(log(UNION), r"choose with (\w+), such as (\w+)", ROW, remedy=r"\1=\2"),
    Hint(log(UNION), r"out with (\w+): (\S+)", {"a": [1]}, remedy=r"\1=\2"),
    Hint(log(ENUM), r'cEnumsAs="\w+"', ROW),
    Hint(log(ENUM, b"\1\2", cEnumsAs="number"), r"(machine) (\S+) for gcc", ROW, "machine=arm-none-eabi", r"\1=\2"),
    Hint(log(HEADER, struct.pack(">B3xi", 1, 2)), SUGGESTED, ROW, "machine=sprac", r"machine=\1"),
    Hint(log("struct r { char a : 8; };", b"\xff"), 'machine="aarch64"', {"a": [255]}),
    Hint(log(HEADER, PADDED + b"end"), r"trailer needs (\w+)", ROW, remedy=r"\1=1"),
    Hint(log(HEADER, b"\7" * 8 + PADDED, cSync="a == 1"), r'mode="\w+"', ROW),
    Hint(
        log("struct r { unsigned time; };", bytes(4) + b"\xff" * 4096),
        r'(mode="\w+") and a (\w+) .* "(.*)"',
        {"time": [0]},
        remedy=r"\1 and \2=\3",
    ),
    Hint(
        log(
            "struct position { int kind; }; struct status { int kind; };",
            b"\1\0\0\0",
            cFrame="position",
            formatName="position",
        ),
        r'(cTag)="(\w+)" (and .*\})',
        {"kind": [1]},
        "cTag=kind",
        r"\1=\2 \3",
    ),
    Hint(
        log(HEADER),
        r"null: (.*)header\}",
        {"a": [3, 1], "b": [4, 2]},
        remedy=r'cHeader=\1"log.h"}',
        given=partial(put, {"r": {"a": "uint8", "b": "int32"}}, {"a": 3, "b": 4}),
    ),
    Hint(
        log("struct head { char a; int b; };", cSync="a == 1", machine="x86-64"),
        "such as (.*)",
        ROW,
        "cLength=sizeof(haed)",
        r"cLength=\1",
    ),
    *(
        Hint(read_versions, pattern, ROW, '{"v1": header}', r'{"\1": header}')
        for pattern in (r"such as (\S+)", r" or (\S+),")
    ),
    Hint(read_versions, "json.dumps: (.*)", ROW, '{"v1/*": 5}'),
    Hint(log(SIZED, b"\3\1\2\2\1", **BY_SIZE), r'cShortRecords="null"', {"size": [3, 2], "a": [1, 1], "b": [2, None]}),
    Hint(
        log(SIZED, b"\2\1" * 2, cStruct="r", cLength="size"),
        r'cShortRecords="zero"',
        {"size": [2, 2], "a": [1, 1], "b": [0, 0]},
    ),
    Hint(log(SIZED, b"\2\1", **BY_SIZE), r'cShortRecords="zero"', {"size": [2], "a": [1], "b": [0]}),
    Hint(log(SIZED, b"\4\1cc", **BY_SIZE, cTrailer=2), r'cShortRecords="null"', {"size": [4], "a": [1], "b": [None]}),
    Hint(log(SIZED, b"\3\1\2\4\1\2\3", **BY_SIZE), r'cShortRecords="null"', {"size": [3, 4], "a": [1, 1], "b": [2, 2]}),
    Hint(
        log(SIZED, b"\7\3\1\2", cFileHeader="head", cTag="file.size", cStruct='{"1": "r"}'),
        r"add the tag (\d+)",
        {"size": [3], "a": [1], "b": [2]},
        remedy=r'cStruct={"\1": "r"}',
    ),
    Hint(read_flights, r"ignoreCorruptFiles=\w+", [0, 1]),
]


@pytest.mark.more
@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_for_a_log_gives_the_right_rows(hint, caplog):
    assert hint.follow(caplog) == hint.expected

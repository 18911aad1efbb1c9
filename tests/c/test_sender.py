"""`pbio generate c`: its header compiles cleanly, and we, a gateway and the FFS library read what it writes."""

from __future__ import annotations

import io
import json
import math
from dataclasses import replace
from itertools import chain
from typing import Any

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

import pbio_spark
from ecode.types import Array, Basic, Kind, Pointer, Record, Ref, Type, item_type, references, referring_to
from pbio_spark import ChannelSpace, Format, evolve, parse_record
from pbio_spark.testing.strategies import Limits, record_types, values
from pbio_spark.wire import FileWriter
from tests.c.compilers import STRICT, compiled, needed, run
from tests.channels.spaces import values as published
from tests.connectors.gateways.evpath.streams import running
from tests.ffs_library import read_file
from tests.selection import LONG

LOAD = {
    "Load": {"host": "string", "up": "boolean", "temp": "*float32", "values": "float64[]", "disks": "disk[]"},
    "disk": {"id": "char[4]", "free": "uint64", "tags": "string[2]"},
}
RECORDS = """
#include "load.h"
static int write_loads(struct pbio_writer *writer) {
    static const double values[] = {1.5, -2.0, 1e300};
    static const struct Load_disk disks[] = {{"sda", 7, {"boot", NULL}}, {"sdb", 1099511627776u, {"", "slow"}}};
    const float temp = 36.5f;
    const struct Load full = {"a", true, &temp, 3, values, 2, disks}, empty = {NULL, false, NULL, 0, NULL, 0, NULL};
    return Load_write(writer, &full) || Load_write(writer, &empty);
}
"""
TO_FILE = "int main(void) { struct pbio_writer w; return pbio_open(&w, pbio_to_file, stdout) || write_loads(&w); }\n"
DISKS = [{"id": "sda", "free": 7, "tags": ["boot", None]}, {"id": "sdb", "free": 2**40, "tags": ["", "slow"]}]
ROWS = [
    {"host": "a", "up": True, "temp": 36.5, "values": [1.5, -2.0, 1e300], "disks": DISKS},
    {"host": None, "up": False, "temp": None, "values": [], "disks": []},
]


@pytest.fixture
def generate(pbio, tmp_path):
    def to_file(type_: Any, name: str, *flags: Any) -> None:
        said = json.dumps(type_) if isinstance(type_, dict) else type_
        ran = pbio("generate", "c", said, "-o", tmp_path / name, *flags)
        assert (ran.code, ran.err) == (0, "")

    return to_file


@pytest.mark.more
@pytest.mark.parametrize(
    ("compiler", "machine"),
    [
        ("gcc -std=c99 -O2 -Wconversion -Wshadow", "native"),
        pytest.param("gcc -std=c99 -m32", "i386", marks=pytest.mark.more),
        ("g++ -std=c++11 -O2", "native"),
        pytest.param("clang -std=c99 -DPBIO_BUFFER=3", "native", marks=pytest.mark.more),
        pytest.param("clang++ -xc++ -std=c++20", "native", marks=pytest.mark.more),
    ],
)
def test_we_and_the_library_read_what_c_and_cpp_write(generate, tmp_path, compiler, machine) -> None:
    generate(LOAD, "load.h", "--machine", machine)
    path = tmp_path / "loads.ffs"
    path.write_bytes(run(needed(*compiler.split(), *STRICT), RECORDS + TO_FILE, tmp_path))
    assert list(pbio_spark.read(path)) == ROWS
    full, empty = (item["value"] for item in read_file(path) if item["kind"] == "data")
    assert (full["host"], full["temp"], full["values"]) == ("a", 36.5, [1.5, -2.0, 1e300])
    assert [(disk["free"], disk["tags"]) for disk in full["disks"]] == [(d["free"], d["tags"]) for d in DISKS]
    assert (empty["host"], empty["temp"], empty["values_count"]) == (None, None, 0)


def literal(form: Format, type_: Type, value: Any, name: str) -> str:
    """The initializer of a value, with compound literals for what it points to."""

    def declared(of: Type) -> str:
        match of:
            case Ref(struct):
                return f"struct {name}" + ("" if struct == form.name else f"_{struct}")
            case Array(element) if not of.is_dynamic:
                return declared(element)
            case Array(inner) | Pointer(inner):
                return f"{declared(inner)} const *"
            case Basic(Kind.FLOAT, size):
                return "float" if size == 4 else "double"
            case Basic(Kind.STRING | Kind.CHAR | Kind.BOOLEAN as kind, 0 | 1):
                return {Kind.STRING: "char const *", Kind.CHAR: "char", Kind.BOOLEAN: "bool"}[kind]
        return f"{'' if of.kind is Kind.INTEGER else 'u'}int{8 * of.size}_t"

    def row(of: Type, part: Any) -> list[str]:
        if not isinstance(of, Array) or of.is_dynamic:
            return [literal(form, of, part, name)]
        return elements(of, part)

    def elements(of: Array, part: Any) -> list[str]:
        for _ in of.dims[1:]:
            part = list(chain.from_iterable(part))
        return [text for one in part for text in row(of.element, one)]

    match type_:
        case _ if value is None:
            return "NULL"
        case Ref(struct):
            fields = form.record.struct(struct).fields
            return "{" + ", ".join(literal(form, field.type, value[field.name], name) for field in fields) + "}"
        case Array() if not type_.is_dynamic:
            return "{" + ", ".join(literal(form, item_type(type_), one, name) for one in value) + "}"
        case Pointer(target):
            return f"({declared(target)} const []){{{', '.join(row(target, value))}}}"
        case Array(element):
            return f"({declared(element)} const []){{{', '.join(elements(type_, value))}}}"
        case Basic(Kind.STRING):
            return '"' + "".join(f"\\{byte:03o}" for byte in value.encode()) + '"'
        case Basic(Kind.FLOAT):
            return value.hex() if math.isfinite(value) else f"{math.copysign(1, value)} / 0.0"
    return f"({declared(type_)}){int(value) % 2**64}u"


def plain(type_: Record) -> Record:
    """A record type whose structures have names of C."""
    names = {struct.name: f"s{number}" for number, struct in enumerate(type_.structs)}

    def renamed(field: Any) -> Any:
        inner = next(references(field.type), None)
        return field if inner is None else replace(field, type=referring_to(field.type, names[inner]))

    return Record(tuple(replace(s, name=names[s.name], fields=tuple(map(renamed, s.fields))) for s in type_.structs))


def has_nan(value: Any) -> bool:
    parts = value.values() if isinstance(value, dict) else value if isinstance(value, list) else None
    return value != value if parts is None else any(map(has_nan, parts))


@pytest.mark.more
@pytest.mark.parametrize(
    ("flags", "machine"), [("-fsanitize=undefined", "native"), pytest.param("-m32", "i386", marks=pytest.mark.more)]
)
def test_records_of_any_type_are_the_bytes_of_our_own_writer(generate, tmp_path, flags, machine) -> None:
    command = needed("gcc", "-std=c99", flags, *STRICT, "-fsanitize-undefined-trap-on-error")
    drawn = []

    @settings(phases=[Phase.generate], database=None, max_examples=200 if LONG else 15)
    @given(record_types(Limits(recursive=False, long_double=False)), st.data())
    def draw(record, data) -> None:
        form = Format.of(plain(record), machine)
        drawn.append((form, data.draw(values(form).filter(lambda value: not has_nan(value)))))

    draw()
    includes, calls, expected = [], [], b""
    for number, (form, value) in enumerate(drawn):
        file, name = io.BytesIO(), f"t{number}"
        with FileWriter(file) as writer:
            writer.data(form, value)
        expected += file.getvalue()
        (tmp_path / f"{name}.ffs").write_bytes(file.getvalue())
        generate(tmp_path / f"{name}.ffs", f"{name}.h", "--name", name, "--machine", machine)
        includes.append(f'#include "{name}.h"\n')
        record = literal(form, Ref(form.name), value, name)
        calls.append(
            f"if (pbio_open(&w, pbio_to_file, stdout) || {name}_write(&w, &(struct {name}){record})) return 1;"
        )
    source = f"{''.join(includes)}int main(void) {{ struct pbio_writer w;\n" + "\n".join(calls) + "\nreturn 0; }\n"
    assert run(command, source, tmp_path) == expected


@pytest.mark.more
def test_a_gateway_takes_the_thin_stream(generate, tmp_path) -> None:
    generate(LOAD, "load.h")
    space = ChannelSpace.create(str(tmp_path / "space"))
    space.create_channel("counts", parse_record(LOAD))
    main = """
    #include <arpa/inet.h>
    #include <stdlib.h>
    int main(int count, char **words) {
        struct pbio_writer writer;
        struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(atoi(words[count - 1]))};
        int link = socket(AF_INET, SOCK_STREAM, 0);
        char end;
        to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        if (connect(link, (struct sockaddr *)&to, sizeof to)) return 2;
        if (pbio_open_stream(&writer, pbio_to_socket, &link, 3) || write_loads(&writer)) return 1;
        return shutdown(link, SHUT_WR) || recv(link, &end, 1, 0);
    }
    """
    with running(space) as gateway:
        run(needed("gcc", "-DPBIO_SOCKETS", *STRICT), RECORDS + main, tmp_path, str(gateway.address[1]))
    assert [event["values"] for event in published(space.channel("counts"))] == [row["values"] for row in ROWS]


@pytest.mark.more
def test_the_format_carries_its_transforms_and_the_file_their_targets(generate, tmp_path) -> None:
    first, second, third = ({"T": {name: "int64"}} for name in ("s", "ms", "us"))
    old, middle = (Format.of(parse_record(one)) for one in (first, second))
    middle = evolve(old, middle, "{ old.s = new.ms / 1000; /* ??/ */ }")
    pbio_spark.open_writer(tmp_path / "middle.ffs", middle, beside=[old]).close()
    older = f"{tmp_path}/middle.ffs#{middle.id.hex()}"
    generate(third, "t.h", "--older", older, "--transform", "{ old.ms = new.us / 1000; }")
    generate(older, "middle.h", "--name", "Middle")
    source = """
    #include "t.h"
    #include "middle.h"
    int main(void) {
        struct pbio_writer w;
        struct T t = {7000000};
        struct Middle m = {8000};
        return pbio_open(&w, pbio_to_file, stdout) || T_write(&w, &t) || Middle_write(&w, &m) || T_write(&w, &t)
            || pbio_append(&w, pbio_to_file, stdout) || Middle_write(&w, &m);
    }
    """
    path = tmp_path / "t.ffs"
    path.write_bytes(run(needed("gcc", "-std=c99", *STRICT), source, tmp_path))
    assert [row["s"] for row in pbio_spark.read(path, readerFormat=first)] == [7, 8, 7, 8]
    assert middle in pbio_spark.read_formats(path)
    theirs = [item["value"] for item in read_file(path) if item["kind"] == "data"]
    assert theirs == [{"us": 7000000}, {"ms": 8000}] * 2


def test_a_bad_record_writes_nothing_and_a_failed_sink_ends_the_output(generate, tmp_path) -> None:
    generate({"List": {"c": "char", "n": "int8", "v": "int64[n]", "next": "*List"}}, "list.h")
    source = """
    #include <assert.h>
    #include <string.h>
    #include "list.h"
    static int fails(void *calls, const void *bytes, size_t size) { (void)bytes, (void)size; return ++*(int *)calls; }
    int main(void) {
        struct pbio_writer w;
        struct List tail = {'b', 0, NULL, NULL}, head;
        int64_t v = 5;
        int calls = 0;
        memset(&head, 0xee, sizeof head);
        head.c = 'a', head.n = -1, head.v = &v, head.next = &tail;
        assert(pbio_open(&w, pbio_to_file, stdout) == PBIO_OK && List_write(&w, &head) == PBIO_BAD_RECORD);
        head.n = 1, tail.next = &head;
        assert(List_write(&w, &head) == PBIO_BAD_RECORD);
        tail.next = NULL;
        assert(List_write(&w, &head) == PBIO_OK);
        assert(pbio_open(&w, fails, &calls) == PBIO_SINK_FAILED && List_write(&w, &head) == PBIO_SINK_FAILED);
        return calls - 1;
    }
    """
    path = tmp_path / "list.ffs"
    path.write_bytes(run(needed("gcc", "-std=c99", *STRICT), source, tmp_path))
    (row,) = pbio_spark.read(path, recursiveFieldMaxDepth=2)
    assert (row["v"], row["next"]["c"]) == ([5], ord("b"))
    assert b"\xee\xee" not in path.read_bytes()  # padding is zeros, whatever the stack held


@pytest.mark.parametrize("machine", ["cortex-m", "sparc", "s390x", "win64"])
@pytest.mark.more
def test_the_layout_is_asserted_without_any_library(generate, tmp_path, machine) -> None:
    generate(LOAD, "load.h", "--machine", machine)
    for target in (machine, "i386"):
        flags = (*pbio_spark.MACHINES[target].flags, "-std=c99", "-ffreestanding", "-nostdlibinc", "-fsyntax-only")
        made = compiled(needed("clang", *flags, *STRICT), '#include "load.h"\n', tmp_path)
        assert (made.returncode, "_layout" in made.stderr) == ((0, False) if target == machine else (1, True))


def test_names_and_notes_stay_text(generate, tmp_path) -> None:
    odd = "*/ int x; /* \\\n#error ??/"
    fields = dict.fromkeys(("class", "unit price", "unit-price", "EOF", "__x", "int8_t", "größe", "1"), "int8")
    noted = {"type": "enumeration", "units": odd, "comment": odd, "symbols": {odd: 1, "write": 2}}
    generate({"a b": {**fields, odd: noted}}, "odd.h")
    source = """
    #include "odd.h"
    int main(void) {
        struct pbio_writer w;
        struct a_b record = {1, 2, 3, 4, 5, 6, 7, 8, 1};
        return pbio_open(&w, pbio_to_file, stdout) || a_b_write(&w, &record) || record.unit_price_2 != 3;
    }
    """
    path = tmp_path / "odd.ffs"
    path.write_bytes(run(needed("g++", "-std=c++11", *STRICT), source, tmp_path))
    assert list(pbio_spark.read(path)) == [{**dict(zip(fields, range(1, 9), strict=True)), odd: odd}]


FIRMWARES = {
    "v1": ("int seconds; int mv;", "{7, 7000}"),
    "v2": ("long long ms; int mv;", "{8000, 7200}"),
    "v3": ("long long ms; int cells[2];", "{9000, {3700, 3700}}"),
}
TO_V2 = ("--older", "v2.h", "--transform", '{"changes": {"mv": "cells[0] + cells[1]"}}')
TO_V1 = (
    "--older",
    "v1.h",
    "--transform",
    '{"changes": {"seconds": "trunc(ms / 1000.0)"}, "upgrade": {"ms": "seconds * 1000LL"}}',
)


@pytest.fixture
def firmwares(request, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    for version, (members, _) in FIRMWARES.items():
        (tmp_path / f"{version}.h").write_text(f"struct {getattr(request, 'param', '')} s {{ {members} }};")


@pytest.mark.more
@pytest.mark.usefixtures("firmwares")
@pytest.mark.parametrize("firmwares", ["", "__attribute__((packed))"], indirect=True)
def test_a_chain_is_read_as_each_version_alone_and_beside_the_older_senders(generate, tmp_path) -> None:
    (tmp_path / "logs").mkdir()
    for version, flags in {"v1": (), "v2": TO_V1, "v3": ("--chain", *TO_V2, *TO_V1)}.items():
        generate(f"{version}.h", "sender.h", *flags)
        source = f"""
        #include "{version}.h"
        #include "sender.h"
        int main(void) {{
            struct pbio_writer w;
            struct s record = {FIRMWARES[version][1]};
            return pbio_open(&w, pbio_to_file, stdout) || s_write(&w, &record);
        }}
        """
        (tmp_path / "logs" / f"{version}.ffs").write_bytes(run(needed("gcc", "-std=c99", *STRICT), source, tmp_path))
    expected = {
        "s@1": {"seconds": [7, 8, 9], "mv": [7000, 7200, 7400]},
        "s@2": {"ms": [7000, 8000, 9000], "mv": [7000, 7200, 7400]},
        "s@3": {"ms": [7000, 8000, 9000], "cells": [None, None, [3700, 3700]]},
    }
    for version, columns in expected.items():
        table = pbio_spark.read_arrow("logs", readerFormat=version, strict="all")
        assert table.to_pydict() == columns
        assert (
            pbio_spark.read_arrow("logs/v3.ffs", readerFormat=version, strict="all").to_pylist()
            == table.to_pylist()[2:]
        )
    assert {row["version"] for row in pbio_spark.describe("logs").versions} == set(expected)


@pytest.mark.usefixtures("firmwares")
def test_only_a_chain_starts_a_transform_at_the_previous_older_type(pbio) -> None:
    assert "nothing fills the old field 'mv'" in pbio("generate", "c", "v3.h", *TO_V2, *TO_V1).err
    assert pbio("generate", "c", "v3.h", "--chain", *TO_V2, *TO_V1).out.count("Its transform to") == 1
    for flags in ((), TO_V2):
        assert pbio("generate", "c", "v3.h", "--chain", *flags).out == pbio("generate", "c", "v3.h", *flags).out != ""


def test_a_type_may_be_a_header_which_is_never_replaced(pbio, tmp_path) -> None:
    header = tmp_path / "frame.h"
    header.write_text(text := "typedef struct { char id[4]; float t; /* unit: K */ } frame_t;")
    out = pbio("generate", "c", header, "--name", "frame_t").out
    assert "struct frame_t {\n    char id[4];\n    float t; /* unit: K */\n};\n\ntypedef struct frame_t frame_t;" in out
    assert "PBIO_BAD_PATH" in pbio("generate", "c", header, "-o", header).err
    assert header.read_text() == text
    assert pbio("generate", "c", header, "--older", header).code == 2


def test_the_output_is_a_path_as_in_other_commands(pbio, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert "PBIO_BAD_PATH" in pbio("generate", "c", '{"r": {"n": "int8"}}', "-o", "dbfs:/mnt/r.h").err
    assert pbio("generate", "c", '{"r": {"n": "int8"}}', "-o", f"file:{tmp_path}/r.h").code == 0
    assert "struct r {" in (tmp_path / "r.h").read_text()


OWN = """
#include <stdint.h>
#include <axes.h>
#pragma pack(push, 1)
struct pack {
    uint8_t armed : 1; int level : 5;
    void *next;
    enum { OFF, ON = 7 } state;
    struct { char name[3]; int16_t mv[2][AXES]; } cells[2];
    union { float volts; uint32_t raw; };
};
#pragma pack(pop)
"""


@pytest.mark.more
@pytest.mark.parametrize("compiler", ["gcc -std=c11 -Wconversion -Wshadow", "g++ -std=c++11"])
@pytest.mark.parametrize("has_guard", [False, True])
def test_the_sender_of_a_header_writes_its_own_struct(generate, tmp_path, compiler, has_guard) -> None:
    (tmp_path / "include").mkdir()
    (tmp_path / "include/axes.h").write_text("#define AXES 2\n")
    (tmp_path / "log.h").write_text(f"/* log */\n#ifndef LOG_H\n#define LOG_H\n{OWN}#endif\n" if has_guard else OWN)
    flags = ("--c-include-path", tmp_path / "include", "--c-skip-fields", "next", "--c-union-members", "volts")
    generate(tmp_path / "log.h", "sender.h", *flags)
    source = """#include "sender.h"
    static struct pack one;
    int main(void) {
        struct pbio_writer w;
        one.armed = 1; one.level = -3; one.cells[1].name[0] = 'b'; one.cells[1].mv[1][0] = -9; one.volts = 1.5f;
        return pbio_open(&w, pbio_to_file, stdout) || pack_write(&w, &one);
    }"""
    source = source if has_guard else f'#include "log.h"\n{source}'
    (tmp_path / "a.ffs").write_bytes(run(needed(*compiler.split(), "-Iinclude", *STRICT), source, tmp_path))
    cells = [{"name": "", "mv": [[0, 0], [0, 0]]}, {"name": "b", "mv": [[0, 0], [-9, 0]]}]
    row = {"armed": 1, "level": -3, "state": "OFF", "cells": cells, "volts": 1.5}
    assert pbio_spark.read_arrow(tmp_path / "a.ffs").to_pylist() == [row]


@pytest.mark.more
def test_the_sender_of_a_struct_in_a_namespace(generate, tmp_path) -> None:
    header = "namespace gps { enum class Mode : char { A, B }; struct Fix { Mode mode = Mode::B; int lat = 5; }; }\n"
    (tmp_path / "fix.hpp").write_text(header)
    generate(tmp_path / "fix.hpp", "sender.h")
    source = """#include "fix.hpp"
    #include "sender.h"
    int main() { gps::Fix fix; pbio_writer w; return pbio_open(&w, pbio_to_file, stdout) || Fix_write(&w, &fix); }"""
    (tmp_path / "a.ffs").write_bytes(run(needed("g++", *STRICT), source, tmp_path))
    assert pbio_spark.read_arrow(tmp_path / "a.ffs").to_pylist() == [{"mode": "B", "lat": 5}]


@pytest.mark.more
@pytest.mark.parametrize("name", ["iovec", "key_t", "EINTR"])
def test_names_of_the_c_library_are_avoided(generate, tmp_path, name) -> None:
    generate({name: dict.fromkeys(("EAGAIN", "SOCK_RAW", "BIG_ENDIAN", "MSG_ID", "linger"), "int8")}, "made.h")
    source = f'#define PBIO_SOCKETS\n#include "made.h"\nint main() {{ {name}_ r{{}}; return r.MSG_ID + r.linger; }}'
    assert run(needed("g++", *STRICT), source, tmp_path) == b""


@pytest.mark.more
def test_structs_that_share_others_are_generated_once(pbio, tmp_path) -> None:
    levels = {f"s{n}": dict.fromkeys("xy", f"s{n + 1}") for n in range(24)}
    assert pbio("generate", "c", json.dumps({**levels, "s24": {"x": "int8"}})).out.count("\n") < 1000
    text = "".join(f"struct s{n + 1} {{ struct s{n} x, y; }};" for n in range(20))
    (tmp_path / "a.h").write_text("struct s0 { char x; };" + text)
    assert "members to copy" in pbio("generate", "c", tmp_path / "a.h").err

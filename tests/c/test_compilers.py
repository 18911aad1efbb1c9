"""The compiler is the oracle: random structs, as gcc writes them and as clang lays them out for other machines."""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

import pbio_spark
from pbio_spark import Format
from tests.c.compilers import compiled, needed, run
from tests.selection import LONG

STRUCTS, RECORDS = 150 if LONG else 12, 2

INTEGERS = {f"{sign}int{bits}_t": (bits, not sign) for sign in ("", "u") for bits in (8, 16, 32, 64)}
INTEGERS |= {"long": (32, True), "unsigned short": (16, False), "size_t": (32, False), "char": (7, False)}
ARRAYS = list(INTEGERS)[:-1] if LONG else ["uint8_t", "int64_t"]
"""The elements of arrays, each of which needs a kernel of its own."""

Maker = Callable[[], tuple[str, Any]]
"""Makes a random value: its initializer, and what a table shows of it."""


@dataclass
class Drawn:
    """A struct in the header, and some records of it."""

    name: str
    initializers: list[str]
    rows: list[dict[str, Any]]


class Header:
    """A random header."""

    def __init__(self, seed: int, *, has_bits: bool = True) -> None:
        self.random, self.has_bits, self.names = random.Random(seed), has_bits, 0
        self.text = "#include <stdint.h>\n#include <stddef.h>\n#include <stdbool.h>\n#define TWO 2\n"
        self.text += "typedef enum { RED, GREEN = 3 } colour_t;\nenum wide { NEAR = 1, FAR = 70000 };\n"
        self.structs = [self._top() for _ in range(STRUCTS)]

    def _top(self) -> Drawn:
        name, make = self._typedef(2)
        made = [make() for _ in range(RECORDS)]
        return Drawn(name, [text for text, _ in made], [row for _, row in made])

    def _typedef(self, depth: int) -> tuple[str, Maker]:
        body, make = self._struct(depth)
        name, pack = self._name("s"), self.random.choice([0, 0, 0, 1, 2, 4])
        text = f"typedef {body} {name};\n"
        self.text += f"#pragma pack(push, {pack})\n{text}#pragma pack(pop)\n" if pack else text
        return name, make

    def _struct(self, depth: int) -> tuple[str, Maker]:
        members = [self._member(depth) for _ in range(self.random.randint(1, 6))]
        attribute = self.random.choice(["", "", "", "__attribute__((packed))", "__attribute__((aligned(16)))"])

        def make() -> tuple[str, Any]:
            texts, row = [], {}
            for _, name, one in members:
                text, value = one()
                texts.append(text)
                row |= {name: value} if name else value
            return "{" + ", ".join(texts) + "}", row

        return f"struct {{ {' '.join(text for text, _, _ in members)} }} {attribute}", make

    def _member(self, depth: int) -> tuple[str, str, Maker]:
        choice, name = self.random.choice, self._name("m")
        kind = choice(
            ["scalar"] * 3 + ["array", "text"] + ["bits"] * 3 * self.has_bits + ["struct", "anonymous"] * depth
        )
        if kind == "anonymous":
            body, make = self._struct(depth - 1)
            return f"{body};", "", make
        if kind == "bits":
            type_ = choice([*list(INTEGERS)[:8], "bool"])
            bits, is_signed = INTEGERS.get(type_, (1, False))
            width = self.random.randint(1, bits)
            make = self._one_of(True, False) if type_ == "bool" else self._integer(width, is_signed)
            return f"{type_} {name} : {width};" + choice(["", "", "", " unsigned : 3;", " int : 0;"]), name, make
        if kind == "text":
            return f"char {name}[TWO + 1];", name, self._one_of("", "a", "abc")
        if kind == "struct":
            type_, make = self._typedef(depth - 1)
        elif kind == "array":
            type_ = choice(ARRAYS)
            make = self._integer(*INTEGERS[type_])
        else:
            type_, make = self._scalar()
        dims = choice({"array": [[3], [2, 1]], "struct": [[], [2]]}.get(kind, [[]]))
        attribute = choice([""] * 8 + ["__attribute__((packed))", "__attribute__((aligned(8)))"])
        return f"{type_} {name}{''.join(f'[{dim}]' for dim in dims)} {attribute};", name, _array(make, dims)

    def _scalar(self) -> tuple[str, Maker]:
        others = {
            **dict.fromkeys(("float", "double"), self._one_of(0.5, -1024.25, 3.0)),
            "bool": self._one_of(True, False),
            "colour_t": lambda: (self.random.choice(["RED", "GREEN"]),) * 2,
            "enum wide": lambda: (self.random.choice(["NEAR", "FAR"]),) * 2,
        }
        type_ = self.random.choice([*INTEGERS, *others])
        return type_, others.get(type_) or self._integer(*INTEGERS[type_])

    def _integer(self, bits: int, is_signed: bool) -> Maker:
        def make() -> tuple[str, int]:
            value = self.random.getrandbits(bits) - (is_signed << bits - 1)
            return f"{value}ULL" if value >= 0 else f"({value + 1}LL - 1)", value

        return make

    def _one_of(self, *values: Any) -> Maker:
        def make() -> tuple[str, Any]:
            value = self.random.choice(values)
            return f'"{value}"' if isinstance(value, str) else str(value).lower(), value

        return make

    def _name(self, prefix: str) -> str:
        self.names += 1
        return f"{prefix}{self.names}"


def _array(make: Maker, dims: list[int]) -> Maker:
    def array() -> tuple[str, Any]:
        made = [_array(make, dims[1:])() for _ in range(dims[0])]
        return "{" + ", ".join(text for text, _ in made) + "}", [value for _, value in made]

    return array if dims else make


def check(header: Header, struct: Drawn, path, machine: str) -> None:
    rows = pbio_spark.read_arrow(path, cHeader=header.text, cStruct=struct.name, machine=machine).to_pylist()
    assert rows == struct.rows, struct.name


@pytest.mark.parametrize(
    ("flags", "machine"), [((), "native"), pytest.param(("-m32",), "i386", marks=pytest.mark.more)]
)
def test_what_gcc_writes_is_read(tmp_path, flags, machine) -> None:
    header = Header(len(flags))
    writes = [
        f'{{ {one.name} records[] = {{{", ".join(one.initializers)}}}; FILE *file = fopen("{one.name}", "wb");'
        "fwrite(records, sizeof records, 1, file); fclose(file); }"
        for one in header.structs
    ]
    run(needed("gcc", "-w", *flags), f"{header.text}#include <stdio.h>\nint main() {{ {' '.join(writes)} }}", tmp_path)
    for struct in header.structs:
        check(header, struct, tmp_path / struct.name, machine)


TARGETS = {
    "sparc": "--target=sparc-unknown-linux-gnu",
    "s390x": "--target=s390x-unknown-linux-gnu",
    "ppc64": "--target=powerpc64-unknown-linux-gnu",
    "aarch64": "--target=aarch64-unknown-linux-gnu",
    "arm": "--target=arm-unknown-linux-gnueabi",
    "cortex-m": "--target=arm-none-eabi -mcpu=cortex-m0 -fshort-enums",
    "riscv32": "--target=riscv32-unknown-elf",
    "win64": "--target=x86_64-pc-windows-msvc",
}


@pytest.mark.parametrize("machine", TARGETS if LONG else ["sparc", "cortex-m"])
@pytest.mark.more
def test_the_data_of_a_cross_compiler_is_read(tmp_path, machine) -> None:
    header, source = Header(list(TARGETS).index(machine) + 2), ""
    for one in header.structs:
        size = f"{{sizeof({one.name}) / 256, sizeof({one.name}) % 256}}"
        source += (
            f"const struct {{ char mark[62]; unsigned char size[2]; {one.name} records[{RECORDS}]; }} of_{one.name}"
        )
        source += f' = {{"<{one.name}>", {size}, {{{", ".join(one.initializers)}}}}};\n'
    made = compiled(
        needed("clang", *TARGETS[machine].split(), "-ffreestanding", "-fintegrated-as", "-c"),
        header.text + source,
        tmp_path,
    )
    assert made.returncode == 0, made.stderr
    data = (tmp_path / "out").read_bytes()
    for struct in header.structs:
        start = data.index(f"<{struct.name}>".encode()) + 64
        (tmp_path / struct.name).write_bytes(data[start : start + RECORDS * int.from_bytes(data[start - 2 : start])])
        check(header, struct, tmp_path / struct.name, machine)


@pytest.mark.parametrize("machine", TARGETS)
@pytest.mark.more
def test_offsets_are_those_of_a_cross_compiler(tmp_path, machine) -> None:
    header, claims = Header(list(TARGETS).index(machine), has_bits=False), []
    for struct in header.structs:
        form = Format.from_c(header.text, struct.name, machine=machine)
        for layout in form.structs:
            claims.append(f"sizeof({layout.name}) == {layout.record_length}")
            claims += [f"offsetof({layout.name}, {field.name}) == {field.offset}" for field in layout.fields]
    source = header.text + "".join(f'_Static_assert({claim}, "");\n' for claim in claims)
    made = compiled(needed("clang", *TARGETS[machine].split(), "-ffreestanding", "-fsyntax-only"), source, tmp_path)
    assert made.returncode == 0, made.stderr

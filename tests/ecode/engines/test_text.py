"""`<text.h>` gives the same in the interpreter and in a kernel."""

import math
import struct
from random import Random

import pyarrow as pa

import pbio_spark as pbio
from morph import compile_transform

SENT = {"r": {"s": "string", "x": "float64", "n": "int64", "c": "char[4]"}}
MADE = {"r": {"parsed": "float64", "whole": "int64", **dict.fromkeys(("l", "u", "d", "f", "copy"), "string")}}
PROGRAM = """#include <text.h>
{
    old.parsed = atof(new.s); old.whole = atol(new.s); old.l = ltoa(new.n);
    old.u = ultoa((unsigned long) new.n);
    old.d = dtoa(new.x); old.f = ftoa(new.x); old.copy = strndup(new.c + 1, new.n);
}"""
KNOWN = [
    (("-12.5", 0.1, 2, "abcd"), (-12.5, -12, "2", "2", "0.1", "0.1", "bc")),
    ((" +007", 100.0, 9, "abcd"), (7.0, 7, "9", "9", "100", "100", "bcd")),
    (("12 V", 1 / 3, 3, "ab"), (math.nan, 12, "3", "3", "0.3333333333333333", "0.33333334", "b")),
    (("", -math.nan, -(2**63), "ab"), (math.nan, 0, str(-(2**63)), str(2**63), "nan", "nan", "")),
    ((str(2**64 - 1), -1e300, 0, ""), (2.0**64, -1, "0", "0", "-1e+300", "-inf", "")),
]


def test_both_engines_convert_alike(tmp_path):
    chance, rows = Random(1), [dict(zip(SENT["r"], sent, strict=True)) for sent, _ in KNOWN]
    for _ in range(300):
        x, n = struct.unpack("dq", chance.randbytes(16))
        text = "".join(chance.choices("0123456789" * 3 + ".e- x", k=chance.choice([2, 5, 70])))
        rows.append({"s": text, "x": chance.choice([x, n / 1e15]), "n": n >> chance.randrange(64), "c": text[:3]})
    form = pbio.evolve(MADE, SENT, PROGRAM)
    with pbio.open_writer(tmp_path / "a.ffs", form) as writer:
        writer.write(rows)
    table = pbio.read_arrow(tmp_path, readerFormat="oldest")
    compiled = table.to_pylist()
    assert repr([tuple(row.values()) for row in compiled[: len(KNOWN)]]) == repr([made for _, made in KNOWN])
    program = compile_transform(PROGRAM, form.record, form.history[0].record)
    outputs = [program.run({"new": {**row, "c": [*row["c"].encode().ljust(4, b"\0")]}}).outputs["old"] for row in rows]
    assert repr(pa.Table.from_pylist(outputs, table.schema).to_pylist()) == repr(compiled)

"""`python -m tests.engine.columns.guarded.sweeps SEED FILES`: sweeps whose every buffer ends at a guard page.

Each file is read by the machine code of the loop, by its text as plain Python, and by the plain-Python codec. The
windows have many sizes, so that headers, numbers and strings come to lie at their ends.
"""

from __future__ import annotations

import ctypes
import os
import sys
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from unittest.mock import patch

import pyarrow as pa

import pbio_spark as pbio
from ecode.native import plain
from pbio_spark.engine.reading import planner, small_files
from pbio_spark.engine.reading.walking import chunks, sweep, sweep_loop
from pbio_spark.wire import ItemKind, Scanner, decode
from tests.guarded.memory import Guards

FIELDS = {"n": "int64", "text": "string", "name": "char[5]", "last": "int8"}
FORMATS = [pbio.Format.of({"row": FIELDS}), pbio.Format.of({"row": {"more": "int64", **FIELDS}})]
FIXED = pbio.Format.of({"row": {"n": "int64", "name": "char[5]", "a": "int16", "last": "int8"}})


def call_kernel(entry, count, table):
    word = ctypes.c_int64
    result, exception = word(), ctypes.c_void_p()
    function = ctypes.CFUNCTYPE(ctypes.c_int32, ctypes.c_void_p, ctypes.c_void_p, word, word)(entry)
    assert not function(ctypes.byref(result), ctypes.byref(exception), count, table)
    return result.value


def read_at(descriptor, to, size, offset):
    data = os.pread(descriptor, size, offset)
    ctypes.memmove(to, data, len(data))
    return len(data)


def make_plain_loop():
    memory = {**plain._define_raw_memory(), "call_kernel": call_kernel, "read_at": read_at}
    entry = plain.to_function(sweep_loop.SOURCE, memory)
    return lambda count, table: entry(count, table.address)


def write(path, random):
    formats = random.choice([FORMATS[:1], FORMATS, [FIXED], [*FORMATS, FIXED]])
    with path.open("wb") as file, pbio.FileWriter(file) as writer:
        for number in range(400):
            form, text = random.choice(formats), random.choice("té") * random.randrange(40)
            row = {
                "n": number,
                "text": random.choice([text, text, None]),
                "name": list(b"abcde"[: random.randrange(6)].ljust(5, b"\0")),
            }
            row |= {"last": random.randrange(9), "more": 1, "a": 2}
            writer.data(form, {field.name: row[field.name] for field in form.record.fields})


def decode_plainly(path):
    scanner = Scanner(data := path.read_bytes())
    for item in scanner.items(len(data)):
        if item.kind is ItemKind.DATA:
            row = decode(scanner.formats[item.format_id], data[item.offset + 8 : item.end])
            name = bytes(row["name"]).rstrip(b"\0").decode()
            yield {"n": row["n"], "text": row.get("text"), "name": name, "last": row["last"]}


def main(seed, count):
    random, guards, swept, run = Random(seed), Guards(), [], sweep.Sweeper.sweep
    schema = pa.schema({"n": pa.int64(), "text": pa.string(), "name": pa.string(), "last": pa.int8()})

    def note_sweeps(*given, **named):
        for result in run(*given, **named):
            swept.append(result.records)
            yield result

    planner.LEAST_SWEPT, sweep.Sweeper.sweep = 0, note_sweeps
    pa.allocate_buffer = lambda size: pa.py_buffer(guards.memory(size, at_end=True))
    loops = [sweep_loop.sweep_kernel(), make_plain_loop()]
    with TemporaryDirectory() as folder:
        for number in range(count):
            write(path := Path(folder, f"{number}.ffs"), random)
            sweep.WINDOW = chunks.WINDOW = chunks.FIRST_WINDOW = small_files.FIRST_WINDOW = random.randrange(1024, 2048)
            least = random.choice([0, 5])
            expected = [row for row in decode_plainly(path) if row["last"] >= least]
            options = {"schema": schema, "onUnfilled": "ignore", "recordsPerBatch": random.choice([70, 1000])}
            for loop in loops:
                with patch.object(planner, "sweep_kernel", return_value=loop):
                    rows = pbio.read_arrow(path, predicate=f"last >= {least}", **options).to_pylist()
                assert rows == expected, (seed, number)
            guards.take_back()
    assert sum(swept) > 2 * 300 * count
    print(f"{count} files")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))

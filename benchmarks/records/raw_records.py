"""A log of C structs to an Arrow table, beside `numpy.fromfile` and the conversion of each field to Arrow.

Our time includes parsing the header and planning the read. Both sides make the same table, with the types of Spark.
A framed log stands beside the records that are read from it, as fixed records, and beside pyubx2.
"""

from __future__ import annotations

import struct
import tempfile
from binascii import crc_hqx
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import redirect_stdout
from functools import partial
from itertools import islice
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from pyubx2 import calc_checksum
from pyulog import ULog

import pbio_spark
from benchmarks import Row, side_by_side
from pbio_spark.cli import app

SIZE = 128 << 20

NUMBERS = "int64_t at; uint32_t seq; int16_t temp; uint8_t state; float x, y, z; double value;"
FIELDS = [("at", "i8"), ("seq", "u4"), ("temp", "i2"), ("state", "u1"), *((n, "f4") for n in "xyz"), ("value", "f8")]
SHAPES = {
    "numbers": (NUMBERS, FIELDS, "x86-64"),
    "numbers, big-endian": (NUMBERS, FIELDS, "sparc"),
    "with char[8] and float[8]": (NUMBERS + "char id[8]; float v[8];", [*FIELDS, ("id", "S8"), ("v", "8f4")], "x86-64"),
    "with three bit fields": (NUMBERS + "uint16_t a : 1, b : 4, c : 11;", [*FIELDS, ("bits", "u2")], "x86-64"),
}
BITS = {"a": (0, 1), "b": (1, 4), "c": (5, 11)}


def with_numpy(path: Path, dtype: np.dtype, schema: pa.Schema) -> pa.Table:
    records = np.fromfile(path, dtype)

    def column(field: pa.Field) -> pa.Array:
        if field.name in BITS:
            shift, width = BITS[field.name]
            return pa.array((records["bits"] >> shift & (1 << width) - 1).astype(np.int32))
        values = records[field.name]
        if pa.types.is_string(field.type):
            return pa.array(values).cast(pa.string())
        if pa.types.is_list(field.type):
            offsets = np.arange(0, values.size + 1, values.shape[1], dtype=np.int32)
            return pa.ListArray.from_arrays(offsets, values.reshape(-1), field.type)
        return pa.array(values.astype(field.type.to_pandas_dtype()))

    return pa.table(list(map(column, schema)), schema)


def rows() -> Iterator[Row]:
    pa.set_cpu_count(1)
    random = np.random.default_rng(0)
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "frames.bin")
        for what, (members, fields, machine) in SHAPES.items():
            dtype = np.dtype(fields, align=True).newbyteorder(">" if machine == "sparc" else "<")
            records = np.zeros(SIZE // dtype.itemsize, dtype)
            for name, _ in fields:
                records[name] = b"node-7" if name == "id" else random.integers(0, 250, records[name].shape)
            records.tofile(path)
            header = f"#include <stdint.h>\nstruct frame {{ {members} }};"
            ours: Callable[[], pa.Table] = partial(pbio_spark.read_arrow, path, cHeader=header, machine=machine)
            table = ours()
            theirs = partial(with_numpy, path, dtype, table.schema)
            assert table.equals(theirs())
            del table
            yield Row(f"{dtype.itemsize} B, {what}", "numpy", *side_by_side(ours, theirs), len(records), goal=0.8)
        yield from framed(path)
        yield from checked(path)
        yield from flights(Path(folder, "flights"))


UBX = """#pragma pack(1)
struct head { unsigned char a, b, group, id; unsigned short size; };
struct position { struct head head; unsigned time; int lon, lat, height, msl; unsigned h_error, v_error; short sum; };
struct dilution { struct head head; unsigned time; unsigned short dop[7]; short sum; };"""
FRAMES = {"cFrame": "head", "cSync": "a == 0xB5 && b == 0x62", "cLength": "size + 8", "cTag": "group * 256 + id"}
PARSED = 20_000
"""How many messages pyubx2 reads; its time is scaled to the whole log."""


def checked(path: Path) -> Iterator[Row]:
    plain = partial(pbio_spark.read_arrow, path, cHeader=UBX, cStruct={0x102: "position"}, **FRAMES)
    for name in ("ubx", "ccsds"):
        messages = [b"\xb5\x62" + struct.pack("<BBH7I", 1, 2, 28, *range(n, n + 7)) for n in range(1000)]
        sums = (calc_checksum(m[2:]) if name == "ubx" else crc_hqx(m, 0xFFFF).to_bytes(2) for m in messages)
        path.write_bytes(b"".join(map(bytes.__add__, messages, sums)) * (repeats := SIZE // 36_000))
        ours = partial(plain, cChecksum=name)
        assert ours().equals(plain())
        yield Row(f"cChecksum={name}", "no checksum", *side_by_side(ours, plain), 1000 * repeats, goal=0.5)


def flights(folder: Path) -> Iterator[Row]:
    """Logs of 2 MB with 60 topics, in five layouts."""

    def message(letter: bytes, body: bytes) -> bytes:
        return struct.pack("<Hc", len(body), letter) + body

    folder.mkdir()
    for firmware in range(5):
        fields = "uint64_t timestamp;" + "".join(f"float x{n};" for n in range(14 + firmware))
        head = b"".join(message(b"F", f"topic{n}:{fields}".encode()) for n in range(60))
        head += b"".join(message(b"A", struct.pack("<BH", 0, n) + f"topic{n}".encode()) for n in range(60))
        data = b"".join(message(b"D", struct.pack(f"<HQ{56 + 4 * firmware}x", n % 60, n)) for n in range(27_000))
        for flight in range(40):
            (folder / f"{firmware}-{flight}.ulg").write_bytes(b"ULog\x01\x12\x35\x01" + bytes(8) + head + data)
    ours = partial(pbio_spark.read_arrow, folder, formatName="topic7", onUnfilled="ignore")
    seconds = side_by_side(ours, lambda: [ULog(str(path), ["topic7"]) for path in folder.iterdir()], 3)
    yield Row("one topic of 200 ULog files", "pyulog", *seconds, goal=10)
    seconds = side_by_side(partial(convert_all, folder), partial(convert_with_pyulog, folder), 1)
    yield Row("all topics of them to Parquet", "pyulog and pyarrow", *seconds, goal=1)


def convert_all(folder: Path) -> None:
    with tempfile.TemporaryDirectory() as output, redirect_stdout(None):
        app(["convert", str(folder), "--all", "-o", output], standalone_mode=False)


def convert_with_pyulog(folder: Path) -> None:
    topics = defaultdict(list)
    for path in sorted(folder.iterdir()):
        for topic in ULog(str(path)).data_list:
            count = len(topic.data["timestamp"])
            origin = {"multi_id": pa.repeat(topic.multi_id, count), "file_path": pa.repeat(str(path), count)}
            topics[topic.name].append(pa.table(topic.data | origin))
    with tempfile.TemporaryDirectory() as output:
        for name, tables in topics.items():
            pq.write_table(pa.concat_tables(tables, promote_options="permissive"), f"{output}/{name}.parquet")


def framed(path: Path) -> Iterator[Row]:
    from pyubx2 import GET, UBX_PROTOCOL, VALNONE, UBXMessage, UBXReader

    def messages(kind: str) -> list[bytes]:
        return [UBXMessage("NAV", kind, GET, iTOW=n).serialize() for n in range(1000)]

    positions, dilutions = messages("NAV-POSLLH"), messages("NAV-DOP")
    options = {"cHeader": UBX, "cStruct": {0x102: "position", 0x104: "dilution"}, "formatName": "position", **FRAMES}
    ours = partial(pbio_spark.read_arrow, path, **options)
    fixed_path = path.with_name("fixed.bin")
    fixed_path.write_bytes(b"".join(positions) * (repeats := SIZE // len(b"".join(positions))))
    fixed = partial(pbio_spark.read_arrow, fixed_path, cHeader=UBX, cStruct="position")

    def with_pyubx2() -> None:
        with path.open("rb") as file:
            reader = UBXReader(file, protfilter=UBX_PROTOCOL, validate=VALNONE)
            [message.lat for _, message in islice(reader, PARSED) if message.identity == "NAV-POSLLH"]

    mixed = [position + dilution for position, dilution in zip(positions, dilutions, strict=True)]
    for what, epochs in (("framed, one tag", positions), ("framed, two tags in turns, one read", mixed)):
        path.write_bytes(b"".join(epochs) * repeats)
        assert ours().equals(fixed())
        yield Row(what, "fixed records", *side_by_side(ours, fixed), 1000 * repeats, goal=0.5)
    seconds, theirs = side_by_side(ours, with_pyubx2, 3)
    yield Row(what, "pyubx2", seconds, theirs * 2000 * repeats / PARSED, 2000 * repeats, goal=50)

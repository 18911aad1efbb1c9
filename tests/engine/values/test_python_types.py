"""Dataclasses, numpy, ctypes and data frames as types and as rows, for files and channels."""

from __future__ import annotations

import ctypes as c
import math
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum, IntEnum
from typing import Any

import duckdb
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import pbio_spark as pb
from tests.pages.manual import DOCS, blocks, run_examples

needs_scan = pytest.mark.skipif(not hasattr(pl, "scan_arrow_c_stream"), reason="this Polars cannot scan a stream")


class Mode(IntEnum):
    OFF = 0
    ON = 7


class Colour(Enum):
    RED = "red"


@dataclass(frozen=True, slots=True)
class Point:
    x: np.float32
    tags: list[str]


@dataclass
class Everything:
    at: datetime
    day: date | None
    took: timedelta
    price: Decimal
    raw: bytes | None
    mode: Mode
    colour: Colour
    here: Point
    track: list[Point]
    grid: list[list[int]]
    pair: tuple[int | None, int | None]
    named: dict[str, Point | None]
    ok: bool = True


@dataclass
class Load:
    host: str
    load: float = field(metadata={"units": "%"})
    spare: float | None = None
    cpus: int | None = None


class Inner(c.Structure):
    _fields_ = (("a", c.c_uint8), ("b", c.c_double))


class Frame(c.Structure):
    _fields_ = (("tag", c.c_char * 4), ("n", c.c_uint32), ("m", c.c_int16 * 2 * 2), ("parts", Inner * 2))


class Packed(c.BigEndianStructure):
    _pack_, _layout_ = 1, "ms"
    _fields_ = (("a", c.c_uint8), ("b", c.c_double))


class Derived(Inner):
    _fields_ = (("bits", c.c_int, 3), ("text", c.c_char_p), ("names", c.c_char * 3 * 1), ("on", c.c_bool))


FRAME = {"tag": "ab", "n": 2**32 - 1, "m": [[1, 2], [3, 4]], "parts": [{"a": 1, "b": 0.5}, {"a": 2, "b": 1.5}]}
LOADS = [{"host": "a", "load": 0.5, "spare": 1.0, "cpus": 8}, {"host": "b", "load": 1.5, "spare": None, "cpus": None}]


@pytest.fixture(params=["file", "channel"])
def stored(request, tmp_path):
    """The rows that are read after some were given to a writer, or to a channel."""

    def store(type_: Any, *given: Any) -> list[dict[str, Any]]:
        if request.param == "file":
            with pb.open_writer(tmp_path / "a.ffs", type_) as writer:
                for rows in given:
                    writer.write(rows)
            return list(pb.read(tmp_path / "a.ffs"))
        space = pb.ChannelSpace.create(tmp_path / "space")
        channel = space.create_channel("events", type_)
        assert space.create_channel("events", type_, exist_ok=True).format == channel.format
        for rows in given:
            channel.submit(rows)
        return [event.values for event in channel.subscribe(start="earliest").events()]

    return store


@pytest.mark.more
@needs_scan
@pytest.mark.parametrize("page", ["python.md", "reference/python.md"])
def test_the_page_runs(page, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert "pbio" in run_examples(blocks(DOCS / page), {"__name__": __name__})


@pytest.mark.more
def test_a_dataclass(stored) -> None:
    point, seen = Point(np.float32(0.5), ["a"]), {"x": 0.5, "tags": ["a"]}
    plain = {"at": datetime(2026, 1, 2, tzinfo=UTC), "day": None, "took": timedelta(1), "price": Decimal("1.5")}
    plain |= {"raw": b"\0\1", "grid": [[1], []]}
    one = Everything(
        **plain, mode=Mode.ON, colour=Colour.RED, here=point, track=[point], pair=(1, None), named={"p": point}
    )
    read = {"mode": "ON", "colour": "red", "here": seen, "track": [seen], "pair": [1, None], "ok": True}
    found = stored(Everything, one, [one], vars(one))
    assert [{**row, "named": dict(row["named"])} for row in found] == [{**plain, **read, "named": {"p": seen}}] * 3


def test_names_notes_and_defaults() -> None:
    assert (pb.Format.of(Load).name, pb.Format.of(Load).record.fields[1].notes.units) == ("Load", "%")
    assert pb.Format.of(Everything, "sparc").record.fields[-1].notes.default is True


@pytest.mark.more
def test_a_ctypes_structure_and_its_dtype(stored) -> None:
    frame = Frame(b"ab", 2**32 - 1, ((1, 2), (3, 4)), ((1, 0.5), (2, 1.5)))
    dtype = np.dtype([("tag", "S4"), ("n", "u4"), ("m", "i2", (2, 2)), ("parts", np.dtype(Inner), 2)], align=True)
    array = np.frombuffer(bytes(frame) * 4, dtype)
    assert stored(Frame, frame, (Frame * 2)(frame, frame), array[0], array[::2], list(array[:1])) == [FRAME] * 7


@pytest.mark.more
def test_base_classes_bit_fields_and_strings(stored) -> None:
    one = Derived(1, 0.5, -2, b"text", on=True)
    one.names[0].value = b"xy"
    assert stored(Derived, one) == [{"a": 1, "b": 0.5, "bits": -2, "text": "text", "names": ["xy"], "on": True}]


@pytest.mark.more
def test_a_dtype_of_other_kinds(stored) -> None:
    dtype = np.dtype([("u", "U3"), ("t", "M8[ns]"), ("d", "M8[D]"), ("s", "m8[m]"), ("n", ">u8"), ("h", "f2")])
    array = np.array([("äb", "2026-01-02T03:04", "2026-01-02", 2, 2**64 - 1, 0.5)], dtype)
    row = {"u": "äb", "t": datetime(2026, 1, 2, 3, 4), "d": date(2026, 1, 2), "s": timedelta(minutes=2)}
    assert stored(dtype, array, array[0]) == [{**row, "n": 2**64 - 1, "h": 0.5}] * 2


@pytest.mark.parametrize("type_", [Inner, Packed, np.dtype(Packed), np.dtype([("a", "u1"), ("b", "<f8")])])
def test_the_layout_is_that_of_the_type(type_) -> None:
    form, image = pb.Format.of(type_), np.zeros(1, np.dtype(type_))
    image["a"], image["b"] = 1, 0.5
    assert pb.encode(form, {"a": 1, "b": 0.5})[form.header_size :] == image.tobytes()
    assert pb.Format.of(type_, "sparc").base_length == 16


@pytest.mark.more
def test_an_instance_may_be_used_again_after_write(tmp_path) -> None:
    one, array = Packed(), np.zeros(1, np.dtype(Packed))
    with pb.open_writer(tmp_path / "a.ffs", Packed) as writer:
        for number in range(3):
            one.a = array["a"] = number
            writer.write([one, array[0]])
    assert pb.read_arrow(tmp_path / "a.ffs")["a"].to_pylist() == [0, 0, 1, 1, 2, 2]


@pytest.mark.more
def test_frames_and_streams(stored) -> None:
    table = pa.Table.from_pylist(LOADS)
    frame = pd.DataFrame(LOADS, index=[5, 9])
    given = frame, frame.set_index("host"), pl.DataFrame(LOADS), duckdb.from_arrow(table), table.to_reader(1)
    assert stored(Load, *given, frame[:0]) == LOADS * 5


@pytest.mark.more
def test_what_pandas_makes_of_instances(stored) -> None:
    type_ = make_dataclass("Mixed", [("at", datetime), ("x", np.float32), ("mode", Mode), ("v", list[int])])
    frame = pd.DataFrame([type_(datetime(2026, 1, 2), 0.5, Mode.ON, [])])
    row = {"at": datetime(2026, 1, 2, tzinfo=UTC), "x": 0.5, "mode": "ON", "v": []}
    assert stored(type_, frame) == [row]


@pytest.mark.more
def test_nan_stays_where_it_cannot_be_null(stored) -> None:
    (row,) = stored(Load, pd.DataFrame([{**LOADS[1], "load": math.nan, "spare": math.nan}]))
    assert (math.isnan(row["load"]), row["spare"]) == (True, None)


@pytest.mark.more
@pytest.mark.parametrize(
    ("rows", "said"),
    [
        (pd.DataFrame([{**LOADS[0], "cpus": 1.5}]), r"\$.cpus"),
        (pd.DataFrame({"host": ["a", 1], "load": [1.0, 2.0]}), r"\$.host"),
        (pl.Series([1]), "not a table"),
        (Load("a", "much"), r"\$.load"),
        (Load("a", None), "'load' is None"),
        (Inner(), "unknown field 'a'"),
    ],
    ids=range(6),
)
def test_what_does_not_fit_is_refused(stored, rows, said) -> None:
    with pytest.raises(pb.PbioError, match=said):
        stored(Load, rows)


@pytest.mark.parametrize("part", [complex, int | str, list, Any, "Unknown", c.c_void_p, c.POINTER(c.c_int), c.Union])
def test_a_field_without_a_counterpart_is_named(part) -> None:
    with pytest.raises(pb.PbioError, match="PBIO_UNSUPPORTED_TYPE") as caught:
        pb.Format.of(make_dataclass("Outer", [("inner", make_dataclass("Bad", [("x", part)]))]))
    assert caught.value.field == ("$.inner" if part == "Unknown" else "$.inner.x")


@pytest.mark.parametrize("engine", ["duckdb", pytest.param("polars", marks=needs_scan)])
def test_engines_read_only_the_batches_that_they_need(tmp_path, engine) -> None:
    """The end of the file is truncated, which only a query that reads all of it meets."""
    path = tmp_path / "a.ffs"
    with pb.open_writer(path, {"r": {"n": "long"}}) as writer:
        writer.write(pa.table({"n": np.arange(300_000)}))
    path.write_bytes(path.read_bytes()[:-1])

    def query(most: int) -> list[int]:
        reader = pb.read_batches(path, recordsPerBatch=2048)
        if engine == "polars":
            return pl.scan_arrow_c_stream(reader).head(most).collect(engine="streaming")["n"].to_list()
        with duckdb.connect(config={"threads": 1}) as connection:
            return [n for (n,) in connection.from_arrow(reader).limit(most).fetchall()]

    assert query(2) == [0, 1]
    with pytest.raises(Exception, match="PBIO_TRUNCATED"):
        query(10**6)


def test_an_optional_enum(stored) -> None:
    type_ = make_dataclass("Switch", [("mode", Mode | None)])
    assert stored(type_, type_(Mode.ON), type_(None)) == [{"mode": "ON"}, {"mode": None}]


def test_a_single_char_is_a_number(stored) -> None:
    type_ = type("Tag", (c.BigEndianStructure,), {"_fields_": [("tag", c.c_char)]})
    assert stored(type_, [type_(b"a"), type_(), type_(b"\xff")]) == [{"tag": 97}, {"tag": 0}, {"tag": 255}]


@pytest.mark.more
def test_categories_of_polars(stored) -> None:
    types = {"host": pl.Categorical, "modes": pl.List(pl.Enum(["ON", "OFF"]))}
    rows = [{"host": "a", "modes": ["OFF", "ON"]}, {"host": None, "modes": []}]
    assert stored(make_dataclass("Host", [("host", str), ("modes", list[Mode])]), pl.DataFrame(rows, types)) == rows


@pytest.mark.more
@pytest.mark.parametrize("kind", ["S4", "U4"])
def test_text_of_numpy_is_not_cut_at_a_nul(stored, kind) -> None:
    rows = np.array([("ab",), ("a\0b",)], [("name", kind)])
    with pytest.raises(pb.PbioError, match="NUL"):
        stored(rows.dtype, rows)


def test_serializers_take_a_dataclass() -> None:
    store = pb.MemoryStore()
    record = pb.PbioSerializer(Load, store)(Load(**LOADS[1]))
    assert pb.PbioDeserializer(store, Load)(record) == pb.PbioDeserializer(store)(record) == LOADS[1]

"""The real library writes the same bytes as this package, and reads the same values from its files."""

from __future__ import annotations

import json
import os
import tempfile
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ecode.types import (
    BOOLEAN,
    CHAR,
    ENUMERATION,
    FLOAT32,
    FLOAT64,
    INT16,
    INT32,
    INT64,
    STRING,
    UINT8,
    UINT64,
    Array,
    Field,
    Notes,
    Pointer,
    Record,
    Ref,
    Struct,
)
from pbio_spark.formats import Format
from pbio_spark.formats.body.opt_info import FormatTransform, transform_to_opt_info
from pbio_spark.formats.layout import record_to_format
from pbio_spark.wire import FileWriter, Scanner, attribute, encode, items_to_json, record_to_json
from tests.ffs.native import NativeField, NativeStruct
from tests.ffs.strategies import Nested, records
from tests.ffs_library import Context, Item, read_file, write_file

LONG = 20 if os.environ.get("PBIO_LONG") == "1" else 1
Drawn = tuple[Record, list[dict[str, Any]]]


def native(made: Format) -> tuple[NativeStruct, ...]:
    """The structures of a format of this machine, as a program hands them to the library."""
    return tuple(
        NativeStruct(
            layout.name,
            tuple(NativeField(f.name, f.type, f.size, f.offset) for f in layout.fields),
            layout.record_length,
            tuple((block.type, block.data) for block in layout.opt_info),
        )
        for layout in made.structs
    )


def our_values(path: Path) -> list[Any]:
    """The values of the records of a file as our decoder reads them."""
    with open(path, "rb") as file:
        return [line["value"] for line in map(json.loads, items_to_json(Scanner(file))) if line["kind"] == "data"]


def their_values(path: Path) -> list[Any]:
    """The same as the library reads them."""
    return [item["value"] for item in read_file(path) if item["kind"] == "data"]


@pytest.mark.more
@given(records())
@settings(max_examples=100 * LONG)
def test_bodies_and_records_are_the_librarys_own(drawn: Drawn) -> None:
    type_, values = drawn
    made = record_to_format(type_, "le64")
    context = Context()
    registered = context.register(native(made))
    assert (made.body.hex(), made.id) == (registered.body.hex(), registered.id)
    for value in values:
        record = encode(made, value)
        assert record.hex() == context.encode(registered, value).hex()
        assert json.loads(record_to_json(made, record)) == context.decode(record)


@pytest.mark.more
@given(st.lists(records(), min_size=1, max_size=3), st.booleans())
@settings(max_examples=50 * LONG)
def test_files_are_the_librarys_own(drawn: list[Drawn], indexed: bool) -> None:
    with tempfile.TemporaryDirectory() as folder:
        theirs, ours = Path(folder) / "theirs.ffs", Path(folder) / "ours.ffs"
        items: list[Item | str] = ["a comment"]
        with FileWriter(ours, indexed=indexed) as writer:
            writer.comment("a comment")
            for type_, values in drawn:
                made = record_to_format(type_, "le64")
                for number, value in enumerate(values * 3):
                    attributes: dict[str, int | float | str] = {"n": number, "x": 0.5, "s": "text"} if indexed else {}
                    items.append(Item(native(made), value, attributes))
                    writer.data(made, value, [attribute(*named) for named in attributes.items()] if indexed else None)
        write_file(theirs, items, indexed)
        assert ours.read_bytes().hex() == theirs.read_bytes().hex()
        assert len(our_values(theirs)) == sum(isinstance(item, Item) for item in items)


# The library misreads records of 32-bit senders where a structure in the record is larger here than it was there: what
# follows in it is read from elsewhere. So these senders' structures hold no pointers, and those of le32, which aligns
# 8-byte numbers to 4, are left out. It is the reason for defect 7 too (spec/ffs.md 12).
READABLE: dict[str, tuple[bool, Nested]] = {
    "le64": (True, "any"),
    "be64": (True, "any"),
    "be32": (False, "flat"),
    "arm": (False, "flat"),
    "le32": (False, "none"),
}


@pytest.mark.more
@given(st.data(), st.sampled_from(sorted(READABLE)), st.booleans())
@settings(max_examples=15 * LONG)
def test_the_library_reads_files_of_every_machine(data: st.DataObject, machine: str, indexed: bool) -> None:
    # Among formats of one name the library takes `*integer` for `integer`: each has a name of its own.
    count = data.draw(st.integers(1, 8))
    drawn = [data.draw(records(*READABLE[machine], name=f"record {number}")) for number in range(count)]
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "ours.ffs"
        expected = []
        with FileWriter(path, indexed=indexed) as writer:
            for type_, values in drawn:
                made = record_to_format(type_, machine)
                for value in values:
                    record = encode(made, value)
                    writer.data(made, record)
                    expected.append(json.loads(record_to_json(made, record)))
        items = read_file(path, seek=range(len(expected)) if indexed else ())
        assert [item["value"] for item in items if item["kind"] == "data"] == expected
        assert [item["value"] for item in items if item["kind"] == "sought"] == (expected if indexed else [])


def noted(machine: str) -> Format:
    """A format with every kind of field, our notes on them, and a transform."""
    inner = Struct(
        "inner", (Field("k", INT16), Field("u", UINT64, Notes(units="kPa", accuracy="0.1")), Field("c", CHAR))
    )
    fields = (
        Field("t", INT64, Notes(logical="timestamp")),
        Field("ok", BOOLEAN, Notes(default=True)),
        Field("colour", ENUMERATION, Notes(symbols=(("red", 0), ("grün", 1)))),
        Field("x", FLOAT32, Notes(default=float("nan"), weight=2.5)),
        Field("y", FLOAT64),
        Field("name", STRING, Notes(default="-")),
        Field("code", Array(CHAR, (4,))),
        Field("grid", Array(UINT8, (2, 3))),
        Field("v_count", INT32, Notes(hidden=True)),
        Field("v", Array(FLOAT64, ("v_count",))),
        Field("names", Array(STRING, ("v_count",))),
        Field("rows", Array(INT16, ("v_count", 2))),
        Field("in", Ref("inner")),
        Field("ins", Array(Ref("inner"), ("v_count",))),
    )
    transform = transform_to_opt_info(FormatTransform(bytes.fromhex("0200001b54f71865393441e7"), "old.y = new.y;"))
    return record_to_format(Record((Struct("noted", fields), inner)), machine, opt_info=[transform])


def noted_value(number: int) -> dict[str, Any]:
    inner = {"k": -number, "u": 2**64 - 1 - number, "c": 200}
    return {
        "t": -(2**63) + number,
        "ok": number % 2 == 1,
        "colour": number % 2,
        "x": number / 4,
        "y": -number / 3,
        "name": [None, "", "ümlaut"][number % 3],
        "code": [65, 0, 255, 10],
        "grid": [[1, 2, 3], [4, 5, number]],
        "v_count": number % 3,
        "v": [1.5] * (number % 3) or None,
        "names": [f"n{number}"] * (number % 3) or None,
        "rows": [[1, -1]] * (number % 3) or None,
        "in": inner,
        "ins": [inner] * (number % 3) or None,
    }


@pytest.mark.more
@pytest.mark.parametrize("machine", ["le64", "be64", "be32", "arm"])
@pytest.mark.parametrize("indexed", [False, True])
def test_the_library_reads_files_with_our_notes_in_them(tmp_path: Path, machine: str, indexed: bool) -> None:
    path, made, values = tmp_path / "noted.ffs", noted(machine), [noted_value(number) for number in range(9)]
    with FileWriter(path, indexed=indexed) as writer:
        writer.comment("with notes")
        for value in values:
            writer.data(made, value, [attribute("n", value["v_count"])] if indexed else None)
    items = read_file(path)
    assert [item["text"] for item in items if item["kind"] == "comment"] == ["with notes"]
    assert [(item["id"], item["body"]) for item in items if item["kind"] == "format"] == [
        (made.id.hex(), made.body.hex())
    ]
    assert [item["value"] for item in items if item["kind"] == "data"] == values
    assert our_values(path) == values
    if machine == "le64":
        registered = Context().register(native(made))
        assert (registered.id, registered.body) == (made.id, made.body)


LIST = Record((Struct("list", (Field("v", INT32), Field("label", STRING), Field("next", Pointer(Ref("list"))))),))
NODES = {
    "$nodes": [
        {"v": 0, "label": "head", "next": {"$node": 1}},
        {"v": 1, "label": None, "next": {"$node": 2}},
        {"v": 2, "label": "", "next": {"$node": 1}},
    ]
}


def test_cycles_go_both_ways(tmp_path: Path) -> None:
    theirs, ours, made = tmp_path / "theirs.ffs", tmp_path / "ours.ffs", record_to_format(LIST, "le64")
    write_file(theirs, [Item(native(made), NODES)])
    assert our_values(theirs) == their_values(theirs) == [NODES]

    last: dict[str, Any] = {"v": 2, "label": ""}
    middle: dict[str, Any] = {"v": 1, "label": None, "next": last}
    last["next"] = middle
    with FileWriter(ours) as writer:
        writer.data(made, {"v": 0, "label": "head", "next": middle})
    assert ours.read_bytes() == theirs.read_bytes()


@pytest.mark.more
@pytest.mark.parametrize("machine", ["le64", "be64"])
def test_the_library_reads_on_where_we_appended_to_its_index(tmp_path: Path, machine: str) -> None:
    path, first, then = tmp_path / "file.ffs", record_to_format(LIST, "le64"), noted(machine)
    write_file(path, [Item(native(first), NODES)] * 20, indexed=True)
    with FileWriter(path, indexed=True, append=True) as writer:
        for number in range(20):
            writer.data(then, noted_value(number))
    expected = [NODES] * 20 + [noted_value(number) for number in range(20)]
    items = read_file(path, seek=[39, 0, 20])
    assert [item["value"] for item in items if item["kind"] == "data"] == expected
    assert [item["value"] for item in items if item["kind"] == "sought"] == [expected[39], expected[0], expected[20]]
    assert our_values(path) == expected

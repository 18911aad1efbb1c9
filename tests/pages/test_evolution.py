"""The examples of the page on schema evolution run, and each row of its table of changes is a transform."""

from __future__ import annotations

import ast
import doctest
import re

import pytest

import pbio_spark as pbio
from tests.pages.manual import DOCS, EXAMPLES, blocks, run_examples

REFERENCE = DOCS / "reference" / "versions.md"


@pytest.mark.more
@pytest.mark.parametrize("page", [DOCS / "versions.md", REFERENCE], ids=["guide", "reference"])
def test_the_page_prints_what_it_shows(page, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert "pbio" in run_examples(blocks(page))


def test_the_concepts_print_what_they_show_and_log_nothing(tmp_path, monkeypatch, caplog) -> None:
    monkeypatch.chdir(tmp_path)
    page = DOCS / "concepts.md"
    run_examples(blocks(page))
    assert not caplog.messages


def test_the_longer_examples_run() -> None:
    results = doctest.testfile(str(EXAMPLES / "evolution.md"), module_relative=False)
    assert (results.failed, results.attempted > 20) == (0, True)


def states(*names):
    return {"type": "enumeration32", "symbols": {name: number for number, name in enumerate(names)}}


GPS = {"at": {"lat": "double"}}
XY = {"x": "double", "y": "double"}
TYPES = [
    ({"a": "int32"}, {"a": "int64", "b": "double"}),
    ({"a": "char[4]"}, {"a": "char[9]"}),
    ({"a": "int"}, {"a": "int", "roll": "double", "side": "string", "tags": "int[]"}),
    ({"rh": "double"}, {"humidity": "double"}),
    ({"a": "int", "flag": "int"}, {"a": "int"}),
    ({"a": "int", "serial": "int"}, {"a": "int"}),
    ({"total": "int", "free": "int"}, {"total": "int", "used": "int"}),
    ({"lat": "int32"}, {"deg": "double"}),
    ({"ms": "int64"}, {"us": "int64"}),
    ({"t": "double"}, {"t": "double"}),
    (XY, XY),
    ({"n": "uint8"}, {"n": "uint32"}),
    ({"p": "int"}, {"p": "*int32"}),
    ({"flags": "uint32"}, {"armed": "bool"}),
    ({"s": states("IDLE")}, {"s": states("IDLE", "HOLD")}),
    ({"a": "string", "b": "string"}, {"name": "string"}),
    (XY, {"at": "double[]"}),
    ({"t": "int16"}, {"t": "int16[4]"}),
    ({"at": "double[2]"}, XY),
    ({"lat": "double"}, {"gps": "at"}, {}, GPS),
    ({"gps": "at"}, {"lat": "double"}, GPS, {}),
    ({"hosts": "host[]"}, {"nodes": "node[]"}, {"host": {"name": "string"}}, {"node": {"label": "string"}}),
    (
        {"tags": "tag[]"},
        {"tags": {"type": "entry[]", "logical": "map"}},
        {"tag": {"name": "string", "value": "int"}},
        {"entry": {"key": "string", "value": "int"}},
    ),
    ({"volts": "double[]"}, {"raw": "double[]", "gain": "double"}),
    ({"temp F": "double"}, {"temp C": "double"}),
]
"""For each example of `changes` in the table: the old and the new fields, and the structures that they use."""

VALUES = {
    "us / 1000": ({"us": 1999}, {"ms": 1}),
    "t + 1e9": ({"t": 7}, {"t": 1_000_000_007}),
    "armed << 8": ({"armed": True}, {"flags": 256}),
    "raw * gain": ({"raw": [2, 4], "gain": 0.5}, {"volts": [1, 2]}),
}
"""For each expression whose row states values: a new record, and what an old reader gets."""


@pytest.mark.more
def test_the_table_of_changes(tmp_path) -> None:
    table = REFERENCE.read_text(encoding="utf-8").partition("| change | `changes` |")[2].partition("\n\n")[0]
    rows = [
        [[ast.literal_eval(text) for text in re.findall(r"`(\{.*?\})`", cell)] for cell in row.split("|")[2:4]]
        for row in table.splitlines()[2:]
    ]
    examples = [(changes, upgrades[0] if upgrades else None) for cell, upgrades in rows for changes in cell]
    formats = {}
    for (changes, upgrade), (old, new, *structures) in zip(examples, TYPES, strict=True):
        inner_old, inner_new = structures or ({}, {})
        evolved = pbio.evolve({"r": old, **inner_old}, {"r": new, **inner_new}, changes=changes, upgrade=upgrade)
        assert {name for name in old if name not in evolved.transforms[0].ecode} == {"flag"} & set(old)
        formats |= dict.fromkeys(changes.values(), evolved)
    for number, (expression, (record, expected)) in enumerate(VALUES.items()):
        path = tmp_path / f"{number}.ffs"
        with pbio.open_writer(path, formats[expression]) as writer:
            writer.write(record)
        assert pbio.read_arrow(path, readerFormat="r@1").to_pylist() == [expected]

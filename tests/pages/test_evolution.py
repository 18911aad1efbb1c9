"""The examples of the page on schema evolution run, and each row of its table of changes is a transform."""

from __future__ import annotations

import ast
import doctest
import re

import pbio_spark as pbio
from tests.test_layers import ROOT

PAGE = ROOT / "docs" / "programs" / "evolution.md"


def test_the_examples_run() -> None:
    results = doctest.testfile(str(PAGE), module_relative=False)
    assert (results.failed, results.attempted > 20) == (0, True)


def test_the_table_of_changes() -> None:
    table = PAGE.read_text(encoding="utf-8").partition("| change | `changes` |")[2].partition("\n\n")[0]
    numbers = ("humidity", "total", "used", "u", "v", "lat", "gain", "temp C")
    fields = dict.fromkeys(numbers, "double") | {"gps": "at", "nodes": "node[]", "raw": "int[]"}
    new = {"r": fields, "at": {"lat": "double"}, "node": {"label": "string"}}
    types = {"gps": "at", "hosts": "host[]", "volts": "double[]"}
    inner = {"gps": {"at": {"lat": "double"}}, "hosts": {"host": {"name": "string"}}}
    examples = [ast.literal_eval(text) for text in re.findall(r"`(\{.+?\})`", table.replace("`{}`", ""))]
    assert len(examples) == 9
    for changes in examples:
        name = next(iter(changes)).partition(".")[0]
        old = {"r": {name: types.get(name, "double")}, **inner.get(name, {})}
        assert (name in pbio.evolve(old, new, changes=changes).transforms[0].ecode) == (name != "flag")

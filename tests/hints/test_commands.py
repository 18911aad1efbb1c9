"""The hints of the command line."""

import re
import shlex
from pathlib import Path

import pyarrow.parquet as pq
import pytest

from tests.hints.following import measured, put, read

PLAIN = {"r": {"x": "float64"}}


@pytest.mark.parametrize(
    ("command", "pattern", "remedy", "output", "values"),
    [
        ("in/1.ffs -o in", r"such as (\S+)", r"-o \1", "in/records.parquet", [1]),
        ("in/1.ffs -o out.qqq", r"(--\w+) chooses", r"\1 parquet", "out.qqq", [1]),
        ("in/1.ffs other.ffs -o out.parquet", r"with (?:the option )?(--\w+)", r"\1 s", "out.parquet", [7]),
        ("torn.ffs -o out.parquet", r"--truncated-tail[ =]\w+", r"\g<0>", "out.parquet", [1]),
        ("in other.ffs -o out --all", r"(--\w+), such as (.*)EXPRESSION(.*);", r"\1 '\2x / 1000.0\3'", "out/r", [1, 5]),
    ],
)
def test_the_hint_of_convert_gives_the_right_table(pbio, command, pattern, remedy, output, values):
    put(measured("km"), {"x": 1})
    put(measured("m"), {"x": 5000}, path="in/2.ffs")
    put({"s": PLAIN["r"]}, {"x": 7}, path="other.ffs")
    put(PLAIN, {"x": 1}, {"x": 2}, path="torn.ffs")
    Path("torn.ffs").write_bytes(Path("torn.ffs").read_bytes()[:-3])
    error = pbio("convert", *command.split()).err
    found = re.search(pattern, error)
    assert found, error
    ran = pbio("convert", *command.split(), *shlex.split(found.expand(remedy)))
    assert ran.code == 0, ran.err
    assert pq.read_table(output)["x"].to_pylist() == values


@pytest.mark.parametrize("number", [2**63, -(2**70)])
def test_the_type_suggested_for_a_line_of_json_keeps_its_number(pbio, number):
    Path("in.jsonl").write_text(f'{{"x": {number}}}\n')
    command = "convert", "in.jsonl", "-o", "out.ffs"
    flag, type_ = re.search(r'(--\w+), such as (".*")', pbio(*command).err).groups()
    pbio(*command, flag, f'{{"r": {{"x": {type_}}}}}')
    assert read(path="out.ffs") == {"x": [number]}

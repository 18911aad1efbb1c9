"""The hints of the command line."""

import json
import re
import shlex
import subprocess
import sys
from dataclasses import replace
from decimal import Decimal
from pathlib import Path

import fsspec
import numpy as np
import pyarrow.parquet as pq
import pytest

from pbio_spark import ChannelSpace, PbioError, evolve
from pbio_spark.channels import LiveTcp
from pbio_spark.engine.values.inference import MOST_FIELDS
from pbio_spark.storage.version import FileVersion
from pbio_spark.wire.indexes.sidecar import read_sidecar, write_sidecar
from tests.connectors.bp5.made import Maker
from tests.hints.following import measured, put, read

PLAIN = {"r": {"x": "float64"}}


@pytest.mark.more
@pytest.mark.parametrize(
    ("command", "pattern", "remedy", "output", "values"),
    [
        ("in/1.ffs -o in", r"such as (\S+)", r"-o \1", "in/records.parquet", [1]),
        ("in/1.ffs -o out.qqq", r"(--\w+) chooses", r"\1 parquet", "out.qqq", [1]),
        ("in/1.ffs other.ffs -o out.parquet", r"with (?:the option )?(--\w+)", r"\1 s", "out.parquet", [7]),
        ("torn.ffs -o out.parquet", r"--truncated-tail[ =]\w+", r"\g<0>", "out.parquet", [1]),
        ("in -o out.parquet", r"--\w+='\[.*?\]'", r"\g<0> --reader-format=oldest", "out.parquet", [1, 5]),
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


@pytest.mark.more
@pytest.mark.parametrize("numbers", [[2**63], [-(2**70)], [2**60 + 1, Decimal("0.5")]])
def test_the_type_suggested_for_a_line_of_json_keeps_its_number(pbio, numbers):
    Path("in.jsonl").write_text("".join(f'{{"x": {number}}}\n' for number in numbers))
    command = "convert", "in.jsonl", "-o", "out.ffs"
    flag, type_ = re.search(r'(--\w+), such as (".*")', pbio(*command).err).groups()
    pbio(*command, flag, f'{{"r": {{"x": {type_}}}}}')
    assert read(path="out.ffs") == {"x": numbers}


@pytest.fixture
def files():
    put(measured("km"), {"x": 7})
    put(evolve(measured("km"), measured("m"), changes={}), {"x": 5000}, path="in/2.ffs")
    put({"r": {"gps": "gps"}, "gps": {"lat": "float64", "lon": "float64"}}, path="old.ffs")
    put({"r": {"gps": "gps"}, "gps": {"lon": "float64"}}, path="new.ffs")
    put({"s": PLAIN["r"]}, {"x": 9}, path="other.ffs")
    Path("empty").mkdir()
    Path("null.jsonl").write_text('{"x": null}\n')
    ChannelSpace.create("space").create_channel("loads", PLAIN).submit({"x": 7})
    maker = Maker(Path("run.bp"))
    maker.step({"table": np.zeros((1, 1))}, {"label 0": "pressure"})
    maker.close()


QUOTED = "`pbio (.*?)`"
DERIVE = "space derive space d --from loads --filter '{ return input.x > param.least; }'"


@pytest.mark.more
@pytest.mark.usefixtures("files")
@pytest.mark.parametrize(
    ("command", "pattern", "remedy", "shown"),
    [
        ("cat space", QUOTED, r"\1 space loads -n 1", "7"),
        ("cat space", ", `pbio (.*?)` lists", r"\1 space", "loads"),
        ("space tail space zzz", QUOTED, r"\1 space", "loads"),
        ("space ls in/1.ffs", QUOTED, r"\1 in/1.ffs", "7"),
        *(
            (
                f"space ls {wrong}",
                QUOTED,
                rf"\1 {new} && space create {new} fresh --like in/1.ffs && space ls {new}",
                "fresh",
            )
            for wrong, new in (("empty", "empty"), ("absent", "absent"), ("in", "empty"))
        ),
        ("cat run.bp/md.0", QUOTED, r"\1 run.bp", "table"),
        ("bp5 cat run.bp --rows elements -v table -o columnAttributes=zzz", QUOTED, r"\1 run.bp", "label 0"),
        ("check old.ffs new.ffs --allow zzz", r"(--\w+) takes paths: (\S+)", r"check old.ffs new.ffs \1 \2", "gps.lat"),
        (
            """check in other.ffs --transform '{"changes": {}}'""",
            "(#)NAME(@)VERSION",
            r"""check in\1r\g<2>1 in/2.ffs --transform '{"changes": {}}'""",
            "lose nothing",
        ),
        (
            """check in/1.ffs in/2.ffs --transform '{"x": "x"}'""",
            r"give (.*)old field(.*)expression(.*\}),",
            r"check in/1.ffs in/2.ffs --transform '\1x\2x / 1000\3'",
            "lose nothing",
        ),
        (
            f"{DERIVE} --parameters least=3",
            r"(--\w+) NAME=VALUE",
            rf"{DERIVE} \1 least=3 && space describe space d",
            "least",
        ),
        (
            "space publish space loads null.jsonl",
            "such as '(.*)'",
            r"""space create space n --type '{"n": {"x": "\1"}}' """
            "&& space publish space n null.jsonl && space tail space n -n 1",
            "null",
        ),
    ],
)
def test_the_command_in_a_hint_shows_what_was_asked_for(pbio, command, pattern, remedy, shown):
    error = pbio(*shlex.split(command)).err
    found = re.search(pattern, error)
    assert found, error
    for step in found.expand(remedy).split("&&"):
        ran = pbio(*shlex.split(step))
        assert ran.code == 0, ran
    assert shown in ran.out


@pytest.mark.more
@pytest.mark.parametrize(
    ("lines", "type_", "remedy", "expected"),
    [
        ("[1]", None, r"\1", {"x": [1]}),
        ('{"x": "zz"}', "binary", r'{"x": \1}', {"x": [b"\0\xff"]}),
        (json.dumps({f"k{n}": 1 for n in range(MOST_FIELDS + 1)}), None, r"\1", {"key": ["a"], "value": [1]}),
    ],
    ids=["no object", "bytes", "keys"],
)
def test_the_json_in_a_hint_is_converted(pbio, lines, type_, remedy, expected):
    command = ["convert", "in.jsonl", "-o", "out.ffs", *(["--type", json.dumps({"r": {"x": type_}})] if type_ else [])]
    Path("in.jsonl").write_text(lines)
    Path("in.jsonl").write_text(re.search("(?:such as|values:) (.*)", pbio(*command).err).expand(remedy))
    pbio(*command)
    assert read(path="out.ffs") == expected


def test_the_hinted_command_makes_the_key_of_a_live_channel(pbio):
    ChannelSpace.create("space").create_channel("c", PLAIN, live=True)
    with pytest.raises(PbioError) as caught:
        ChannelSpace.open("space", tcp=LiveTcp("127.0.0.1", "absent")).channel("c").subscribe()
    command, key = re.search(rf"{QUOTED} makes (\S+),", caught.value.hint).groups()
    pbio(*command.split())
    channel = ChannelSpace.open("space", tcp=LiveTcp("127.0.0.1", key)).channel("c")
    with channel.subscribe() as subscription:
        channel.submit({"x": 7})
        assert next(subscription.events()).values == {"x": 7}


def test_the_hinted_command_replaces_a_wrong_sidecar_index(pbio, tmp_path):
    path, disk = tmp_path / "in/1.ffs", fsspec.filesystem("file")
    put(PLAIN, {"x": 1}, {"x": 5})
    pbio("index", path)
    index = read_sidecar(disk, str(path), FileVersion.of_stat(path.stat()))
    (ranges,) = index.ranges
    write_sidecar(disk, str(path), replace(index, ranges=(replace(ranges, most=ranges.least),)))
    pbio(*re.search(QUOTED, pbio("verify", path).err)[1].split(), path)
    assert pbio("verify", path).code == 0
    assert read(predicate="x > 1") == {"x": [5]}


def test_the_error_of_a_value_in_all_tables_says_how_to_get_it(pbio):
    narrow = {"r": {"n": "int32"}}
    put(narrow, {"n": 1})
    put(evolve(narrow, {"r": {"count": "int64"}}, changes={"n": "count"}), {"count": 2**40}, path="in/2.ffs")
    put({"other": {"n": "int32"}}, {"n": 7}, path="in/3.ffs")
    assert "read the record as its own version" in pbio("convert", "in", "-o", "out", "--all").err
    error = pbio("convert", "in", "-o", "out.parquet", "--name", "r").err
    flag = re.search(r"its own version with ([\w-]+)", error)[1]
    pbio("convert", "in", "-o", "out.parquet", "--name", "r", flag, "r@2")
    assert pq.read_table("out.parquet")["count"].to_pylist() == [1, 2**40]


@pytest.mark.more
def test_a_conversion_that_fails_among_its_rows_ends_with_its_hint():
    put({"r": {"s": "string"}}, {"s": "café"}, path="latin.ffs")
    Path("latin.ffs").write_bytes(Path("latin.ffs").read_bytes().replace("é".encode(), b"\xe9e"))
    command = [sys.executable, "-c", "from pbio_spark.cli import main; main()", "convert", "latin.ffs", "-o", "out.csv"]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ran.stderr.splitlines()[-1].startswith("  hint: ")

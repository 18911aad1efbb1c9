"""The hints of reads, and the defaults that the reference prints."""

import re
import struct
import subprocess
from ast import literal_eval
from dataclasses import fields
from functools import partial
from pathlib import Path

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.connectors.bp5.table.options import Bp5Options
from pbio_spark.tables.options.options import Options, Scope, option_name
from pbio_spark.tables.options.parse import parse_table
from tests.c.compilers import needed
from tests.conftest import ROOT
from tests.hints.following import SUGGESTED, Hint, measured, put, read, to_options

PLAIN, KM, METRES = {"r": {"x": "float64"}}, measured("km"), measured("m")
BOTH, LARGE = {"x": [1.0, 5.0]}, {"x": [5.0]}
STEP = '[{"from": "r@2", "to": "r@1", "changes": {}}]'
UPGRADE = '[{"from": "r@2", "to": "r@1", "changes": {"x": "x / 1000"}, "upgrade": {"x": "x * 1000"}}]'
WIDER = '{"r": {"x": "float64", "a": "int32", "b": "int32"}}'


def read_bad_records(text):
    """Takes an option and a column, and tells for each row whether that column reports it."""
    option, column = text.split()
    schema = pa.schema({"n": pa.int32(), column: pa.struct({"reason": pa.string()})})
    return pbio.read_arrow("in", schema=schema, **to_options(option))[column].is_valid().to_pylist()


def plain(path="in/1.ffs"):
    put(PLAIN, {"x": 1}, {"x": 5}, path=path)


def edited(edit, write=plain):
    def write_and_edit():
        write()
        path = Path("in/1.ffs")
        path.write_bytes(edit(path.read_bytes()))

    return write_and_edit


def two(first, second, value=5000):
    put(first, {"x": 1})
    put(second, {"x": value}, path="in/2.ffs")


def unlinked():
    two(KM, METRES)


def linked():
    two(KM, pbio.evolve(KM, METRES, changes={}))


def without_inverse():
    whole = {"r": {"x": "int32", "n": "*int32"}}
    two(whole, pbio.evolve(whole, whole, changes={"x": "x / 1000"}))


def with_two_steps():
    for number, divisor in enumerate(("1000.0", "100.0")):
        put(pbio.evolve(KM, METRES, changes={"x": f"x / {divisor}"}), {"x": 5000}, path=f"in/{number}.ffs")


def with_stored_step():
    put(pbio.evolve(PLAIN, {"r": {"y": "float64"}}, changes={"x": "y / 1000.0"}), {"y": 5000})


def renamed():
    put({"r": {"x_m": {"type": "float64", "units": "m"}}}, {"x_m": 5000})


def with_plain_copy():
    linked()
    put(PLAIN, {"x": 7}, path="in/3.ffs")


def recursive():
    Path("in").mkdir()
    with pbio.FileWriter("in/1.ffs") as writer:
        writer.data(pbio.Format.of({"r": {"x": "float64", "next": "*r"}}), {"x": 1.0, "next": None})


def two_channels():
    space = pbio.ChannelSpace.create("in")
    space.create_channel("a", KM).submit({"x": 1})
    space.create_channel("b", pbio.evolve(KM, METRES, changes={})).submit({"x": 5000})


def read_compressed(command):
    plain("1.ffs")
    packed = subprocess.check_output(command.split(), input=Path("1.ffs").read_bytes())
    Path("1.ffs.zst").write_bytes(packed)
    return read(path="1.ffs.zst")


def read_with(name, **options):
    return lambda value: read(**{name: value}, **options)


def read_where(condition):
    return read(filter=f"{{ return {condition}; }}")


def read_with_metadata(text):
    return read(schema=pa.schema([pa.field("x", pa.float64(), metadata=literal_eval(text))]))


def with_late_column():
    put({"r": {"x": "float64", "text": "string"}}, {"x": 1, "text": "long" * 500_000})
    with pbio.open_writer("in/1.ffs", {"r": {"x": "float64", "y": "int32"}}, append=True) as writer:
        writer.write({"x": 5, "y": 7})


def write_summed():
    Path("in").mkdir()
    pbio.write(pa.table({"x": [1.0, 3.0]}), "in/1.ffs")


flipped = edited(
    lambda data: data.replace(struct.pack("d", 3), struct.pack("d", 5)),
    write_summed,
)
latin = edited(lambda data: data.replace(b"word", b"w\xf6rd"), partial(put, {"r": {"s": "string"}}, {"s": "word"}))
pair = partial(put, {"r": {"x": "float64", "X": "float64"}}, {"x": 1, "X": 2})
nested_pair = partial(put, {"r": {"p": "p"}, "p": {"x": "float64", "X": "float64"}}, {"p": {"x": 1, "X": 2}})
OfPlain = partial(Hint, given=plain)
PROGRAM = r"\{ return .*; \}"

OPTIONS = [
    OfPlain(read, "(predicate)=(.*)", LARGE, "filter=x > 1 AND x <> 7", r"\1=\2"),
    OfPlain(read, r"called '(\w+)'", LARGE, "where=x > 1", r"\1=x > 1"),
    OfPlain(read, r"the option (\w+)$", LARGE, "predicate={ return input.x > 1; }", r"\1={ return input.x > 1; }"),
    OfPlain(read, SUGGESTED, BOTH, "mode=failfst", r"mode=\1"),
    OfPlain(read, SUGGESTED, LARGE, "predicat=x > 1", r"\1=x > 1"),
    OfPlain(read_with("predicate"), "such as (.*)", LARGE, True),
    OfPlain(
        lambda text: read(columns=literal_eval(text), metadataColumn="m").keys(), r"list: (.*)", {"x", "m"}, "'x, m'"
    ),
    OfPlain(lambda name: read(**{name: ["x"]}), r"with (\w+)=", BOTH, "schema"),
    Hint(lambda name: read(**{name: STEP}, readerFormat=KM), r"option (\w+)", BOTH, "transform", given=linked),
    Hint(
        lambda name: read(**{name: literal_eval(STEP)}, readerFormat=KM),
        r"option (\w+)",
        BOTH,
        "transform",
        given=linked,
    ),
]
PROGRAMS = [
    OfPlain(read_with("filter"), "is a '(;)' missing", LARGE, "{ return input.x > 1 }", r"{ return input.x > 1\1 }"),
    *(OfPlain(read_with("filter"), PROGRAM, LARGE, text) for text in (True, "{}", "x > 1 && x", "input.x > 1")),
    OfPlain(read_with("filter"), PROGRAM, LARGE, "input.x > 1 && " * 3 + "input.x*9 < 0+1000"),
    OfPlain(read_where, SUGGESTED, LARGE, "x > 1", r"\1 > 1"),
    OfPlain(read_where, r"writes (\S+) for 'and'", LARGE, "1 and input.x > 1", r"1 \1 input.x > 1"),
    OfPlain(read_where, r"writes (\S+) for 'or'", LARGE, "0 or input.x > 1", r"0 \1 input.x > 1"),
    OfPlain(read_where, r"writes (\S+) for 'not'", LARGE, "not (input.x < 2)", r"\1(input.x < 2)"),
    OfPlain(read_where, r"writes (\S+) for <>", LARGE, "input.x <> 1", r"input.x \1 1"),
    OfPlain(read_where, r"to compare, write (\S+)", LARGE, "input.x = 5", r"input.x \1 5"),
    *(OfPlain(read_where, r"present\(.*?\)", BOTH, text) for text in ("input.x is not None", "input.x != None")),
    *(
        OfPlain(read_where, r": a (.*) a (.*)", {"x": [1.0]}, text, r"input.x \1 input.x \2")
        for text in ("input.x in (1, 2)", "input.x between 1 and 2")
    ),
    OfPlain(
        read_with("filter"),
        "add '(.*)' after",
        LARGE,
        "{ while (input.x > 1) return 1; }",
        r"{ while (input.x > 1) return 1; \1 }",
    ),
    OfPlain(
        read_with("filter"),
        r"(strstr).*(#include <.*>)",
        BOTH,
        '{ return "ab" like "a%"; }',
        r'\2\n{ return \1("ab", "a") != NULL; }',
    ),
]
FILES = [
    Hint(read, r"checksums=\w+", BOTH, given=flipped),
    Hint(lambda text: read(text)["y"], r"(scanLimit=\S+), so", [None, 7], "scanLimit=1", given=with_late_column),
    OfPlain(lambda path: read(path=path), r"such as (\S+),", BOTH, "", r"in/\1"),
    *(
        Hint(
            partial(read, resync=True), pattern, BOTH, given=edited(lambda data: data[:-32] + b"\x7f" * 40 + data[-32:])
        )
        for pattern in (r"or (\S+), it does",)
    ),
    OfPlain(lambda path: read(path=path), SUGGESTED, BOTH, "in/1.fs", r"in/\1"),
    Hint(
        lambda text: read(text, path="in" if text else "in/**/*.ffs"),
        r"folder before it, and give (.*)",
        BOTH,
        given=partial(plain, "in/a/b/1.ffs"),
    ),
    Hint(
        lambda text: [row["at"].year for row in pbio.read("in", **to_options(text))],
        "(mode)='(.*)'",
        [1970],
        remedy=r"\1=\2",
        given=lambda: pbio.write(pa.table({"at": pa.array([0, 2**62], "timestamp[us]")}), "in"),
    ),
    Hint(
        read,
        r"partitionTypeInference=\w+",
        BOTH | {"zip": ["02134"] * 2},
        given=partial(plain, "in/zip=02134/1.ffs"),
    ),
    OfPlain(lambda text: read(text).keys(), r"another name with (\w+)", {"x", "m"}, "metadataColumn=x", r"\1=m"),
    Hint(
        read,
        r"ignoreCorruptFiles=\w+",
        BOTH,
        given=lambda: (plain(), Path("in/2.ffs.gz").write_bytes(b"\x1f\x8b\x08\0" + b"\xff" * 40)),
    ),
    Hint(
        read_bad_records,
        r"use (\S+), and add the column (\w+)",
        [False, True],
        "badRecordsPath=bad bad",
        r"\1 \2",
        given=lambda: put({"r": {"n": "int64"}}, {"n": 1}, {"n": 2**40}),
    ),
    Hint(read, r'truncatedTail="\w+"', {"x": [1.0]}, given=edited(lambda data: data[:-3])),
    *(
        Hint(read, pattern, BOTH, given=edited(lambda data: data + bytes(64)))
        for pattern in (r'truncatedTail="\w+"', r'resync=\w+ with mode="\w+"')
    ),
    Hint(read, r'resync=\w+ and mode="\w+"', BOTH, given=edited(lambda data: data + b"\x7f" * 40)),
    Hint(read, r"option (\w+)", {"s": ["wörd"]}, remedy=r"\1=ISO-8859-1", given=latin),
    Hint(read, r"recursiveFileLookup=\w+", BOTH, given=partial(plain, "in/deep/1.ffs")),
    Hint(
        read,
        r"recursiveFileLookup=\w+",
        {"x": [1.0, 5.0] * 2},
        given=lambda: (plain("in/a=1/1.ffs"), plain("in/b=1/1.ffs")),
    ),
    Hint(
        read,
        r"option (\w+), (\{.*?\})",
        {"other name": [1.0, 5.0], "x": [3, 3]},
        remedy=r"\1=\2",
        given=partial(plain, "in/x=3/1.ffs"),
    ),
    Hint(
        lambda text: sorted(read(text).values()),
        r"option (\w+), (\{.*?\})",
        [[1.0], [2.0]],
        remedy=r"\1=\2",
        given=pair,
    ),
    Hint(read, r"option (\w+): (\d)", {"x": [1.0]}, remedy=r"\1=\2", given=recursive),
    Hint(
        lambda text: sorted(read(text)["p"][0].values()),
        r"option (\w+), (\{.*?\})",
        [1, 2],
        remedy=r"\1=\2",
        given=nested_pair,
    ),
    Hint(read, r"option (formatName)", {"x": [1.0]}, remedy=r"\1=r", given=partial(two, PLAIN, {"s": PLAIN["r"]})),
]
VERSIONS = [
    Hint(
        partial(read, readerFormat="r@1"),
        r"wins: give (transforms=.*\])",
        {"x": [50.0]},
        'transforms=[{"changes": {"x": "y / 100.0"}}]',
        given=with_stored_step,
    ),
    OfPlain(
        partial(read, schema=pa.schema({"x": pa.float64()})),
        r'onUnfilled="\w+"',
        BOTH,
        'defaults={"xx": 1}',
        r'defaults={"xx": 1} and \g<0>',
    ),
    *(
        Hint(partial(read, readerFormat=KM), pattern, {"x": values}, given=with_two_steps)
        for pattern, values in ((r"(transforms=\[.*?\]);", [5.0, 5.0]), (r".*(transforms=\[.*\])", [50.0, 50.0]))
    ),
    Hint(partial(read, readerFormat=KM), r"to r@1, give (transforms=\[.*\])", BOTH, given=unlinked),
    OfPlain(read, r"a version, (\w+) or", BOTH, "readerFormat=zzz", r"readerFormat=\1"),
    Hint(read, r'for km, give ([\w=@"]+)', BOTH, given=linked),
    Hint(read, r'for m, give ([\w=@"]+)', {"x": [1000.0, 5000.0]}, given=linked),
    Hint(read, r'for m, give \S+ or ([\w="]+)', {"x": [1000.0, 5000.0]}, given=linked),
    Hint(read, r"(\w{24}) \(r@1", {"x": [1.0]}, "readerFormat=r@1", r"readerFormat=\1 and onReject=drop", unlinked),
    *(
        Hint(
            partial(read, readerFormat="r@2", columns=["x"]),
            pattern,
            {"x": values},
            remedy=remedy,
            given=without_inverse,
        )
        for pattern, remedy, values in (
            (r'readerFormat="r@1"', "", [1, 5]),
            (r'onUnfilled="ignore"', "", [None, 5000]),
            (r"with (defaults)", r'\1={"x": 0}', [0, 5000]),
            (r"an `upgrade`", f"transforms={UPGRADE}", [1000, 5000]),
        )
    ),
    Hint(read_with_metadata, r"put (\{.*?\})", BOTH, "{}", given=linked),
    Hint(read, SUGGESTED, BOTH, "readerFormat=oldst", r"readerFormat=\1", linked),
    Hint(partial(read, readerFormat="r@1"), r"for r@1, give (.*\])", {"x": [1.0, 5.0, 7.0]}, given=with_plain_copy),
    Hint(read, r"one version with (\w+)", {"x": [1.0]}, remedy=rf"\1={pbio.Format.of(KM).id.hex()}", given=unlinked),
    Hint(partial(read, readerFormat=KM), r'"changes": \{.*?\}', LARGE, remedy=r"transforms=[{\g<0>}]", given=renamed),
    OfPlain(partial(read, readerFormat=WIDER), r"mismatchThreshold=[\d.]+", BOTH | {"a": [None] * 2, "b": [None] * 2}),
    OfPlain(partial(read, schema=pa.schema({"xx": pa.float64()})), r'onUnfilled="\w+"', {"xx": [None] * 2}),
    Hint(
        partial(read, channels="a,b", filter="{ return input.x < 3; }"),
        r'readerFormat="[\w@]+"',
        {"x": [1]},
        given=two_channels,
    ),
    Hint(
        lambda name: read(transforms=[{"from": "r@2", "to": name, "changes": {"x": "x / 1000.0"}}], readerFormat="r@1"),
        r"versions as ([\w@]+)",
        BOTH,
        "r@2",
        given=linked,
    ),
]


@pytest.mark.parametrize("hint", [*OPTIONS, *PROGRAMS, *FILES, *VERSIONS], ids=str)
def test_the_hint_of_a_read_gives_the_right_rows(hint, caplog):
    assert hint.follow(caplog) == hint.expected


@pytest.mark.parametrize(
    ("predicate", "values"), [("x = 9", [1, 5]), ("x = 5", []), ("y > 1", [5]), ("x = 1 OR y = 5", [5])]
)
def test_a_field_that_is_renamed_as_hinted_stays_apart_from_the_folder_of_its_name(predicate, values):
    pbio.write(pa.table(BOTH), "in/x=9")
    assert read(fieldAliases={"y": "x"}, predicate=predicate) == {"y": values, "x": [9] * len(values)}


@pytest.mark.parametrize("table", [Options, Bp5Options])
def test_each_documented_default_is_accepted_and_means_the_default(table):
    page = (ROOT / "docs/reference/options.md").read_text(encoding="utf-8")
    documented = dict(re.findall(r"^\| `(\S+)` \| [^|]* \| `(.*?)` \|", page, re.MULTILINE))
    defaults = {field.name: field.default for field in fields(table) if isinstance(field.default, str | int | float)}
    given = {name: documented[name] for name in map(option_name, defaults)}
    assert parse_table(table, given, *Scope) == defaults


@pytest.mark.more
def test_the_hinted_window_of_zstd_is_within_the_limit(caplog):
    needed("zstd")
    assert Hint(read_compressed, "such as (.*)", BOTH, "zstd --long=28").follow(caplog) == BOTH

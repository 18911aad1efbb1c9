"""The hints about types, values and the options of writes."""

import json
from collections import namedtuple
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from functools import partial

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.connectors.kafka.serializers import PbioDeserializer, PbioSerializer
from tests.hints.following import SUGGESTED, Hint, evaluating, measured, put, read, to_options

NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)
FAR = np.datetime64("12026-01-31", "s")
WITH_NULL = {"x": [None, 1.0]}
WIDE = {letter * 100: 1 for letter in "abc"}
PLAIN, KM = {"r": {"x": "float64"}}, measured("km")


def store(value, type_):
    put({"r": {"x": type_}}, {"x": value})
    return read()["x"][0]


def store_time(value):
    put({"r": {"x": "timestamp"}}, {"x": value})
    return pbio.read_arrow("in")["x"].to_numpy()[0]


def store_row(row, description):
    put(description, row)
    return next(iter(pbio.read("in")))


def serialise(type_):
    return PbioDeserializer("store")(PbioSerializer(type_, "store")({"load": 1.5}))


def of_type(wrong, pattern, value):
    return Hint(partial(store, value), pattern, value, wrong)


def of_json_type(wrong, value):
    return Hint(lambda text: store(value, json.loads(text) if text else wrong), "name the type, (.*)", value)


def of_description(wrong, row):
    return Hint(partial(store_row, row), r"\{.*\}", row, wrong)


def of_value(type_, value, pattern, expected):
    """The remedy is Python over `value`."""
    names = {"value": value, "text": value, "date": date}
    return Hint(lambda code: store(eval(code, names), type_), pattern, expected, "value")


def of_row(row, pattern):
    names = {"row": row, "line": row, "json": json}
    return Hint(lambda code: store_row(eval(code, names), PLAIN), pattern, {"x": 1}, "row")


def write(text, columns=None, **options):
    pbio.write(pa.table(columns or {"x": [5.0]}), "in", **options | to_options(text))
    return read()


def append_metres(text, **more):
    """The lengths of the folder in kilometres, after a row of 5000."""
    pbio.write(pa.table({"x": [5000.0], **more}), "in", mode="append", **to_options(text))
    return sorted(read(readerFormat="r@1")["x"])


def write_null(text):
    with pbio.open_writer("1.ffs", pa.schema({"x": pa.float64()}), **to_options(text)) as writer:
        writer.write(pa.table(WITH_NULL))
    return read(path="1.ffs")["x"]


def continue_file(text):
    with pbio.open_writer("in/1.ffs", PLAIN, append=True, **to_options(text)) as writer:
        writer.write({"x": 5})
    return read()["x"]


def write_partitioned(text):
    return sorted(write(text, {"x": [5.0], "k": [2]}, mode="append")["x"])


def write_indexed(text):
    with pbio.open_writer("1.ffs.gz", PLAIN, indexed=True, **to_options(text)) as writer:
        writer.write({"x": 1})
    return read(path="1.ffs.gz")["x"]


def append_to_one_of_two(text):
    pbio.write(pa.table({"x": [5.0]}), "in", mode="append", **to_options(text))
    return sorted(read(text)["x"])


def two_names():
    for name in "rs":
        put({name: PLAIN["r"]}, {"x": 1}, path=f"in/{name}.ffs")


def create_file(append):
    with pbio.FileWriter("1.ffs", append=append == "True") as writer:
        writer.data(pbio.Format.of(PLAIN), {"x": 5.0})
    return read(path="1.ffs")["x"]


def linked():
    put(KM, {"x": 1})
    put(pbio.evolve(KM, measured("m"), changes={}), {"x": 2000}, path="in/2.ffs")


def append_other_name(text):
    put({"s": PLAIN["r"]}, {"x": 5}, path="s.ffs")
    pbio.write(pbio.scan("s.ffs"), "in", mode="append", writeFormat="s@1", **to_options(text))
    return read(formatName="s")["x"]


def add_column(text):
    options = to_options(text)
    for name in options.keys() - {"formatName"}:
        options[name] = eval(options[name], {"FORMAT": pbio.evolve(KM, measured("m"), changes={})})
    pbio.write(pa.table({"x": [5000.0], "y": [1]}), "in", **options)
    return read(readerFormat=KM)["x"]


def linked_by_scale():
    put(PLAIN, {"x": 1})
    later = pbio.evolve(PLAIN, {"r": {"x": "float64", "y": "int64"}}, changes={"x": "x / 100.0"})
    put(later, {"x": 200, "y": 0}, path="in/2.ffs")


def overwrite_metres(text):
    pbio.write(pa.table({"x": [5000.0]}), "in", mode="overwrite", **to_options(text))
    return read(readerFormat="r@1")["x"]


def append_hundredths(text):
    pbio.write(pa.table({"x": [500.0], "y": [0]}), "in", mode="append", **to_options(text))
    return sorted(read(readerFormat="r@1")["x"])


def append_later_version(version):
    """The stored rows have no origin, so they may be of either version."""
    put(pbio.evolve(PLAIN, PLAIN, changes={"x": "x / 100.0"}), {"x": 500}, path="2.ffs")
    pbio.write(pbio.scan("2.ffs", readerFormat=version), "in", mode="append")
    return sorted(read()["x"])


def append_third_version(text):
    """The folder holds the second version of the rows' history as its own first."""
    second = pbio.evolve({"r": {"w": "float64"}}, PLAIN, changes={"w": "x * 2"})
    put(pbio.evolve(second, {"r": {"z": "float64"}}, changes={"x": "z / 1000.0"}), {"z": 5000}, path="3.ffs")
    pbio.write(pbio.read_arrow("3.ffs"), "in", mode="append", **to_options(text))
    return sorted(read(readerFormat="r@1")["x"])


def backfill(format_):
    pbio.write(pa.table({"x": [5.0]}), "in", mode="append", writeFormat=format_)
    return sorted(read(readerFormat="oldest")["x"])


plain = partial(put, PLAIN, {"x": 1})

TYPES = [
    of_type("float64[200000000]", r"such as (\S+),", [1.5]),
    Hint(partial(store, ["ab"]), r"write (\w+)\[n\]", ["ab"], "binary[1]", r"\1[1][2]"),
    *(of_json_type(type(value), value) for value in (2**60 + 1, "a", NOON, NOON.date(), timedelta(1), Decimal("0.1"))),
    of_json_type("interval", timedelta(1)),
    of_type(["float64"], 'length is "(.*)"', [1.5]),
    *(of_type(text, r"pointer: (\S+)", 1.5) for text in ("float64?", "optional<double>")),
    of_type("array<double>", r"array as (\S+),", [1.5]),
    of_type("unsigned long", SUGGESTED, 2**63),
    of_type("flaot64", SUGGESTED, 0.1),
    of_type("float64", r"such as '(.*?)'", None),
    of_description({"r": {"at": {"x": "double"}}}, {"at": {"x": 1.5}}),
    of_description({"r": {"at": "struct<x:double>"}}, {"at": {"x": 1.5}}),
    of_description({"r": {"rows": "float64[][]"}}, {"rows": [{"values": [1.5]}]}),
    of_description({"r": 5}, {"host": "a", "values": [1.5]}),
    of_description({"name": "r", "fields": [{"name": name, "type": "long"} for name in WIDE]}, WIDE),
    of_description({"r": {"at": dict.fromkeys(WIDE, "long")}}, {"at": WIDE}),
    Hint(serialise, r"\{.*\}", {"load": 1.5}, 5),
    of_description(5, {"load": 1.5}),
]
VALUES = [
    Hint(
        evaluating(lambda value: store_row({"at": value}, {"r": {"at": "p"}, "p": PLAIN["r"]})),
        "such as (.*)",
        {"at": {"x": 1}},
        "5",
    ),
    Hint(evaluating(store_time, value=pd.Timestamp(FAR)), "give (.*)", FAR, "value"),
    of_value("int64", "12", "number: (.*)", 12),
    of_value("float64", b"1.5", "number: (.*)", 1.5),
    of_value("string", 12, "give (.*)", "12"),
    of_value("date", 5, "give (.*) or", NOON.date()),
    of_value("date", 5, " or ('.*')", NOON.date()),
    of_value("date", NOON, "the date: (.*)", NOON.date()),
    of_value("timestamp_ntz", NOON, "remove it: (.*)", NOON.replace(tzinfo=None)),
    *(of_value("float64[]", value, r": (\S*value\S*)", [1.5]) for value in (1.5, iter([1.5]), {1.5})),
    Hint(partial(store, type_="timestamp"), "such as (.*)", NOON, 5),
    Hint(partial(store, type_={"type": "int64", "logical": "interval"}), "such as (.*)", timedelta(1, 90.5), 5),
    of_row(namedtuple("Row", "x")(1), "by (.*)"),
    of_row('{"x": 1}', "by (.*)"),
    of_row(1, "such as (.*)"),
]
OPTIONS = [
    Hint(
        append_third_version,
        r"stored fields follow.*(transforms=.*\{)\.\.\.(.*\])",
        [1, 5],
        "writeFormat=r@3",
        r'\1"x": "z / 1000.0"\2',
        partial(put, {"r": {"x": "float64"}}, {"x": 1}),
    ),
    Hint(create_file, r"append=(\w+)", [5], "True"),
    Hint(
        write_partitioned,
        r"set (\w+) to (\w+)",
        [1, 5],
        remedy=r"\1=\2",
        given=partial(put, PLAIN, {"x": 1}, path="in/k=1/1.ffs"),
    ),
    Hint(append_to_one_of_two, r'formatName="\w+"', [1, 5], given=two_names),
    Hint(write_indexed, r'compression="\w+"', [1]),
    Hint(lambda text: sorted(write(text)["x"]), 'add rows with (mode)="(.*?)"', [1, 5], remedy=r"\1=\2", given=plain),
    Hint(write, 'replace them with (mode)="(.*?)"', {"x": [5]}, remedy=r"\1=\2", given=plain),
    Hint(write, r"JSON list, (.*)", {"x": [5]}, "formatName=a,b", r"formatName=\1"),
    Hint(write_null, "(nulls)='(.*)'", [None, 1], remedy=r"\1=\2"),
    *(
        Hint(partial(write, columns=WITH_NULL), pattern, WITH_NULL, "nulls=refuse")
        for pattern in ('nulls="mask"', 'nulls="pointer"')
    ),
    Hint(write_null, r"keep nulls with (\S+)", [None, 1], "nulls=value"),
    Hint(write_null, r"(\w+) alone", [7, 1], "nulls=mask and nullValue=7", r"\1=7"),
    Hint(
        partial(write, columns={"x": pa.array([None], pa.int8())}),
        r"(nullValue=\{.*)\.\.\.",
        {"x": [7]},
        "nullValue=999",
        r"\1 7}",
    ),
    Hint(continue_file, r"indexed=\w+", [1, 5], "indexed=True", given=plain),
    Hint(append_metres, r'writeFormat="r@2"', [1, 2, 5], given=linked),
    *(
        Hint(partial(append_metres, y=[1]), r'transforms=\[\{"to": "r@2".*?\]', [1, 2, 5], wrong, given=linked)
        for wrong in ("", "writeFormat=r@2")
    ),
    Hint(
        partial(write, mode="append"), r"NAME@N, (\w+)", {"x": [1, 5]}, "writeFormat=none.ffs", r"writeFormat=\1", plain
    ),
    Hint(overwrite_metres, r'give (writeFormat="[\w@]+")', [5], given=linked),
    Hint(
        partial(write, columns={"x": [None, "ab"]}, mode="overwrite", writeFormat="r@1"),
        r'use (nulls="\w+")',
        {"x": [None, "ab"]},
        "nulls=pointer",
        given=partial(put, {"r": {"x": "char[4]"}}, {"x": "a"}),
    ),
    Hint(append_other_name, r"new name with (\S+)", [5], given=plain),
    Hint(
        add_column, r'(formatName="\w+" and transforms=.*)FORMAT(.*\]), where', [5], "writeFormat=FORMAT", r"\1FORMAT\2"
    ),
    Hint(append_hundredths, r"confirm the version with (\S+)", [1, 2, 5], given=linked_by_scale),
    Hint(append_later_version, r'readerFormat="(.*?)"', [1, 5], "r@2", given=plain),
    Hint(
        backfill,
        r"as the ID (\w+)",
        [1, 5],
        pbio.evolve(measured("mm"), KM, changes={}),
        given=partial(put, KM, {"x": 1}),
    ),
]


@pytest.mark.more
@pytest.mark.parametrize("hint", [*TYPES, *VALUES, *OPTIONS], ids=str)
def test_the_hint_of_a_write_stores_the_right_value(hint, caplog):
    assert hint.follow(caplog) == hint.expected

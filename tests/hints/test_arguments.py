"""The hints for an argument of the wrong kind, whose remedies are Python."""

from functools import partial
from pathlib import Path

import duckdb
import fsspec
import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

import pbio_spark as pbio
from ecode.types import FLOAT64, Field
from pbio_spark.connectors.kafka.serializers import PbioDeserializer, PbioSerializer
from pbio_spark.explore.given import given_to_versions
from pbio_spark.explore.values_plot import values_plot
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.record_json import record_to_json
from pbio_spark.wire.attributes import Attribute
from tests.hints.following import Hint, evaluating, put, read

PLAIN = '{"r": {"x": "float64"}}'
FORMAT, ROW = pbio.Format.of(PLAIN), {"x": 5.0}
NAMES = {"pbio": pbio, "pbio_spark": pbio, "pyarrow": pa, "duckdb": duckdb, "path": "in/1.ffs", "json": PLAIN}
NAMES |= {"format": FORMAT, "record": FORMAT.record, "name": "r", "fields": [Field("x", FLOAT64)]}
NAMES |= {name: getattr(pbio, name) for name in ("Format", "read_formats", "FolderStore", "MemoryStore")}


def of_argument(call, wrong, pattern, expected=(5,), remedy="", **names):
    return Hint(evaluating(call, **NAMES | names), pattern, list(expected), wrong, remedy, partial(put, PLAIN, ROW))


def store_as(type_):
    put(type_, ROW)
    return read()["x"]


def encode(format_=FORMAT, row=ROW, comment="", attributes=None, **options):
    with pbio.FileWriter("in/1.ffs", **options) as writer:
        writer.comment(comment)
        writer.data(format_, row, attributes=attributes)
    return read()["x"]


def encode_array(type_, value):
    return encode(pbio.Format.of({"r": {"x": type_}}), {"x": value})


def write_to_memory(file):
    with pbio.FileWriter(file) as writer:
        writer.data(FORMAT, ROW)
    file.close()
    return read(path="memory://hinted.ffs")["x"]


def append(writer):
    with writer:
        writer.write({"x": 7})
    return read()["x"]


def filter_by_file(program):
    return read(filter=program)["x"]


def serialise(store):
    return [PbioDeserializer(store)(PbioSerializer(PLAIN, store)(ROW))["x"]]


def write_filter():
    put(PLAIN, {"x": 1}, ROW)
    Path("filter.ecode").write_text("{ return input.x > 1; }")


HINTS = [
    Hint(lambda machine: pbio.Format.of(PLAIN, machine).byte_order, r"clang, such as ([\w-]+)", "big", "zzz"),
    of_argument(store_as, "frame", "Arrow: (.*)", frame=pd.DataFrame([ROW])),
    of_argument(store_as, "table", "schema: (.*)", table=pa.Table.from_pylist([ROW])),
    of_argument(encode, "record", r", (\S+) makes"),
    of_argument(encode, "record", r"(\S+) gives", remedy=r"\1[0]"),
    *(
        of_argument(lambda record: encode(record_to_format(record)), "5", pattern)
        for pattern in ("with (.*?) or", r"or (\S+),")
    ),
    of_argument(lambda record: store_as(record_to_json(record)), "format", r"is (\S+)"),
    of_argument(lambda record: store_as(given_to_versions({"a": record})["a"]), "format", r"type: (\S+),"),
    of_argument(lambda given: store_as(given_to_versions(given)["r@1"]), "5", r"such as (\S+)"),
    of_argument(lambda comment: encode(comment=comment), "value", "it: (.*)", value=5),
    of_argument(
        lambda options: encode(attributes=[Attribute(1, "int4", 7)], **options),
        "{}",
        r"indexed=\w+",
        remedy=r"dict(\g<0>)",
    ),
    of_argument(partial(encode_array, "char[2]"), "'ab'", r"\[97.*?\]", ["ab"]),
    of_argument(partial(encode_array, "int32[2]"), "value", r"list: (\S+),", [[0, 1]], value=range(2)),
    of_argument(partial(encode_array, "int32[2]"), "value", r"or (\S+) for", [[0, 1]], value=np.arange(2)),
    of_argument(
        write_to_memory,
        "path",
        r"pass (.*)\.\.\.(.*?),",
        remedy=r"\1path, 'wb'\2",
        fsspec=fsspec,
        path="memory://hinted.ffs",
    ),
    of_argument(
        append,
        "pbio.write(pbio.read_arrow(path), path, mode='append')",
        r"(open_writer\()(.*?\))",
        [5, 7],
        r"pbio.\1path, json, \2",
    ),
    *(of_argument(serialise, "5", pattern, path="store") for pattern in (r"Folder\S+\)", r"Memory\S+\)")),
    of_argument(
        lambda connection: list(pbio.scan("in").to_duckdb(connection).fetchall()[0]),
        "5",
        r"duckdb\.\w+",
        remedy=r"\g<0>()",
    ),
    Hint(evaluating(filter_by_file, path=Path("filter.ecode")), "text: (.*)", [5], "path", given=write_filter),
]


@pytest.mark.more
@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_for_an_argument_gives_the_right_value(hint, caplog):
    assert hint.follow(caplog) == hint.expected


def test_the_call_in_the_hint_of_a_plot_lists_the_fields(caplog):
    put({"r": {"host": "string"}}, {"host": "a"})
    hint = Hint(evaluating(str, **NAMES, values_plot=values_plot), "`(.*)` lists", None, "values_plot(path, 'host')")
    assert "host" in hint.follow(caplog)

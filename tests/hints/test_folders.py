"""The hints about subfolders, partitions, and overwrites of a folder by its own rows."""

from functools import partial
from pathlib import Path

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.hints.following import Hint, put, read, to_options
from tests.tables.frames.test_rewrite import land
from tests.tables.frames.test_unread import LOAD, SPLIT, put_loads

IN = Path("in")


def with_subfolder():
    land(IN, "", 1)
    land(IN, "site", 2)


def with_firmwares():
    land(IN, "fw=1.1", 1)
    land(IN, "fw=1.10", 2)


def read_firmwares(type_):
    return read(schema=pa.schema({"fw": type_}))["fw"]


def with_added_field():
    put(LOAD, {"n": 1, "load": 0.5})
    later = pbio.evolve(LOAD, {"node": {"n": "int64", "load": "float64", "site": "string"}}, changes={})
    put(later, {"n": 2, "load": 1.0, "site": "a"}, path="in/2.ffs")


def compact(text, **options):
    pbio.write(pbio.scan(IN, **options | to_options(text)), IN, mode="overwrite")
    return read()


def compact_by(option):
    if option == "readerFormat":
        return compact("", readerFormat="latest")
    for form in pbio.read_formats(IN):
        pbio.write(pbio.scan(IN, **{option: form.id.hex()}), "new", mode="append")
    return read(path="new", readerFormat=LOAD)["load"], read(path="new", readerFormat=SPLIT)["user"].count(1.0)


def compact_without(option):
    options = {"mode": "DROPMALFORMED", "readerFormat": "latest"}
    return compact("", **{name: value for name, value in options.items() if name != option})["n"]


HINTS = [
    Hint(read, r"give (\S+) to read all", {"n": [1, 2]}, given=with_subfolder),
    Hint(read, r"give (\S+) to leave", {"n": [1]}, given=with_subfolder),
    Hint(read_firmwares, "the column is a (string)", ["1.1", "1.10"], "double", given=with_firmwares),
    Hint(
        lambda text: compact(text)["site"],
        r"all fields, with (\w+)",
        [None, "a"],
        "readerFormat=oldest",
        r"\1=latest",
        with_added_field,
    ),
    Hint(
        lambda option: (sorted((found := compact_by(option))[0]), found[1]),
        r"records of each (\w+)",
        ([0.5, 1.25], 1),
        "readerFormat",
        given=partial(put_loads, IN),
    ),
    Hint(compact_without, r"leave (\w+) out", [1, 2], given=with_added_field),
    Hint(
        compact,
        r"without (\w+)=True",
        {"n": [1], "day": [3]},
        "recursiveFileLookup=True",
        r"\1=False",
        partial(land, IN, "day=3", 1),
    ),
]


@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_about_a_folder_reaches_its_values(hint, caplog):
    assert hint.follow(caplog) == hint.expected

"""The hints of `evolve`, and suggestions that would change a quantity."""

import json
from decimal import Decimal
from functools import partial

import pytest

import pbio_spark as pbio
from morph import MorphError
from tests.hints.following import SUGGESTED, Hint, measured, put, read

NEW = {"r": {"a": "int64", "b": "int64"}}


def read_as_old(old, new, row, **step):
    put(pbio.evolve(old, new, **step), row)
    ((value,),) = read(readerFormat="oldest").values()
    return value


def compute(type_, expression):
    return read_as_old({"r": {"x": type_}}, NEW, {"a": 1250, "b": 100}, changes={"x": expression})


def convert(target, source):
    return pytest.approx(read_as_old(measured(target), measured(source), {"x": 1}, changes={}))


def change(type_, text):
    new = {"r": dict.fromkeys("xyz", "int64")}
    return read_as_old({"r": {"v": type_}}, new, {"x": 1, "y": 2, "z": 3}, changes=json.loads(text))


def add_loads(program):
    new = {"r": {"user": "int64", "system": "int64"}}
    return read_as_old({"r": {"load": "int64"}}, new, {"user": 1, "system": 2}, ecode=program)


def read_null(type_, expression="x"):
    old, new = {"r": {"v": f"{type_}[2]"}}, {"r": {"x": "*float64"}}
    return read_as_old(old, new, {"x": None}, changes={"v": f"{{{expression}, 1}}"})


def choose(expression):
    row = {"a": 1, "b": 0, "x": 3, "y": 4}
    return read_as_old({"r": {"v": "int64"}}, {"r": dict.fromkeys(row, "int64")}, row, changes={"v": expression})


UNITS = [
    ("Km", "m", 1000),
    ("Kg", "g", 1000),
    ("KW", "W", 1000),
    ("hpa", "Pa", 100),
    ("kmh", "m/s", 1 / 3.6),
]
HINTS = [
    *(Hint(partial(convert, target), SUGGESTED, factor, typed) for typed, target, factor in UNITS),
    Hint(partial(convert, "W"), "between '(MW)' and 'mW'", 1e6, "mw"),
    Hint(partial(convert, "gallon"), r"\w+_barrel", 42, "bbl"),
    Hint(partial(convert, "km/h"), r"kPa, (.*?)\)", 3.6, "metres a second!"),
    Hint(
        partial(compute, "decimal(10,2)"), "'([^']*)' if the expression gives the amount", Decimal("12.5"), "a / 100.0"
    ),
    Hint(partial(compute, "decimal(10,2)"), "'([^']*)' if it gives the stored", Decimal("1.25"), "a / 10.0"),
    Hint(partial(compute, "int64"), r"(round)\(\.", 13, "a / 100.0", r"\1(a / 100.0)"),
    Hint(partial(compute, "float64"), r"write (\S+) for 100", 12.5, "a / 100", r"a / \1"),
    Hint(partial(compute, "float64"), r"or (\(double.*?);", 12.5, "a / b"),
    Hint(partial(compute, "float64"), r"trunc\(.*\)", 12, "a / b"),
    Hint(partial(compute, expression="a > b ? NULL : a"), 'as in "(.*?)"', None, "int64"),
    Hint(partial(change, "int64[3]"), "an array: (.*)", [1, 2, 3], '{"v[0]": "x"}'),
    Hint(partial(change, "int64"), r"did you mean (\{.*\})", 2, '{"y": "v"}'),
    Hint(partial(change, "int64"), r"changes=(.*)\.\.\.\}", 3, "{}", r'\1"z"}'),
    Hint(add_loads, 'as a string: "(.*)"', 3, None),
    Hint(read_null, r'elements, as in "(.*?)\[', [None, 1], "float64"),
    Hint(partial(read_null, "float64"), 'a value, as in "(.*?)"', [0, 1], "x"),
    Hint(choose, "as in C: (.*)", 3, "a > 0 ? x"),
]


@pytest.mark.more
@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_of_evolve_gives_the_right_value(hint, caplog):
    assert hint.follow(caplog) == hint.expected


@pytest.mark.parametrize(
    ("call", "texts"),
    [
        (partial(convert, "m"), ["kilometr", "NM"]),
        (partial(convert, "B"), ["Kb"]),
        (partial(convert, "J"), ["Cal"]),
        (partial(pbio.Format.of, NEW), ["stm32", "esp8266", "cortex-a", "be16"]),
        (lambda name: read(machine=name), ["stm32"]),
        (lambda name: read(encoding=name), ["UTF-64", "ISO-8859-12"]),
        (lambda name: pbio.Format.of({"r": {"x": name}}), ["int128", "uint24"]),
        (
            lambda name: pbio.evolve(NEW, {"r": {"way_m": "int", "load1": "int"}}, changes={"a": name}),
            ["way_km", "load5"],
        ),
    ],
)
def test_the_nearest_spelling_is_not_suggested_if_it_means_something_else(call, texts):
    for text in texts:
        with pytest.raises((pbio.PbioError, MorphError), match=text) as caught:
            call(text)
        assert "did you mean" not in str(caught.value)

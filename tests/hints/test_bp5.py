"""The hints of reads of BP5."""

from functools import partial
from pathlib import Path

import numpy as np
import pytest

import pbio_spark as pbio
from tests.connectors.bp5.made import Local, Maker, make
from tests.hints.following import Hint, to_options


def read(column, text, **options):
    return sorted(pbio.read_bp5("run.bp", **options | to_options(text))[column].to_pylist())


HINTS = [
    Hint(partial(read, "t"), r"(rows=steps)", [2], "rows=blocks and variables=t"),
    Hint(partial(read, "t", variables="t,later"), r"onUnfilled=\w+", [2]),
    Hint(partial(read, "t"), r"with (stepColumn)", [2], "stepColumn=t", r"\1=n"),
    Hint(partial(read, "x", rows="elements"), r'option\("(.*)", "(.*)"\)', [1, 5], remedy=r"\1=\2"),
    Hint(partial(read, "variable"), r"(rows=\w+) lists", ["id", "t", "x", "y"], "rows=elements"),
    Hint(partial(read, "variable"), r"(rows=\w+) lists", ["id", "t", "x", "y"], "variables=pressure"),
    Hint(partial(read, "x", where="{ return input.x > 1; }"), r"rows=\w+ and variables=\w+", [5]),
    Hint(partial(read, "t", where="{ return !present(input.later); }"), r"onUnfilled=\w+", [2]),
    Hint(partial(read, "t"), r"called '(\w+)'", [], "filter={ return 0; }", r"\1={ return 0; }"),
    Hint(partial(read, "t"), r"\{ return .*; \}", [2], "where=input.t > 1", r"where=\g<0>"),
    Hint(partial(read, "t", variables="t"), r"it with (rows=\w+)", [2], "rows=elements"),
]


@pytest.mark.more
@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_for_a_dataset_gives_the_right_values(hint, caplog):
    make(Path("run.bp"), [dict.fromkeys(("x", "y", "id"), np.array([1.0, 5.0])) | {"t": 2.0}])
    assert hint.follow(caplog) == hint.expected


PAIR = np.array([1.0, 5.0])
SPARSE = {"x": ((2**40,), [((0,), PAIR)])}
X, Y = "/data/1/meshes/E/x", "/data/1/meshes/E/y"
OPENPMD = {"/openPMD": "1.1.0", "/basePath": "/data/%T/", "/meshesPath": "meshes/"}


def write(values, attributes=None, path="run.bp"):
    maker = Maker(Path(path))
    maker.step(values, attributes)
    maker.close()


def of_mesh(column, pattern, expected, values, attributes=None, remedy="", mesh="E"):
    return Hint(
        partial(read, column),
        pattern,
        expected,
        f"mesh={mesh}",
        remedy,
        partial(write, values, OPENPMD | (attributes or {})),
    )


def read_runs(path, text=""):
    return pbio.read_bp5(path, **to_options(text))["t"].to_pylist()


def write_two_runs():
    write({"t": 1.0}, path="openpmd_000001.bp")
    write({"t": 2.0}, path="openpmd_1.bp")


def write_dead_run():
    write_two_runs()
    Path("openpmd_1.bp/md.idx").write_bytes(b"")


def write_statistics():
    """The wheel of ADIOS2 derives no variables, so the location of a block is replaced by the mark of none."""
    write({"before": np.zeros(777), "x": PAIR})
    metadata = Path("run.bp/md.0")
    metadata.write_bytes(metadata.read_bytes().replace((777 * 8).to_bytes(8, "little"), b"\xff" * 8))


NAMING_X = rf"\g<0> and variables={X}"
UNUSUAL = [
    Hint(partial(read, "max", variables="x"), r"statistics with (.*)", [5], given=write_statistics),
    *(
        Hint(partial(read, "count", variables="x"), r"with (rows=\w+)", [[2]], wrong, given=partial(write, SPARSE))
        for wrong in ("", "rows=elements")
    ),
    of_mesh("E_x", r"mesh=\S+", [1, 5], {X: PAIR, Y: np.zeros(3)}),
    of_mesh(X, "rows=elements", [1, 5], {X: PAIR, Y: np.zeros(3)}, remedy=NAMING_X),
    of_mesh(X, "rows=elements", [1, 5], {X: PAIR}, {"/openPMD": "9.0.0"}, NAMING_X),
    of_mesh(X, "rows=elements", [1, 5], {X: PAIR}, {"/data/1/meshes/E/gridSpacing": "wide"}, NAMING_X),
    of_mesh(X, "rows=elements", [1, 5], {X: PAIR, "/data/1/meshes/E_x": PAIR}, remedy=NAMING_X, mesh="E,E_x"),
    of_mesh("count", "rows=blocks", [[2]], {X: Local([PAIR])}),
    Hint(read_runs, "such as (.*)", [1], "openpmd_%T.bp", given=write_two_runs),
    Hint(partial(read_runs, "."), r"ignoreCorruptFiles=\w+", [1], given=write_dead_run),
    Hint(
        partial(read, "a-b"),
        r'(input\[")name("\])',
        [2],
        "where={ return input.a_b == 2; }",
        r"where={ return \1a-b\2 == 2; }",
        partial(write, {"a b": 1, "a-b": 2}),
    ),
    Hint(
        lambda text: read("variable", text) if text else pbio.read_arrow("run.bp"),
        r"read_bp5; their option (\S+)",
        ["t"],
        given=partial(write, {"t": 1}),
    ),
]


@pytest.mark.parametrize("hint", UNUSUAL, ids=str)
def test_the_hint_for_an_unusual_dataset_gives_the_right_values(hint, caplog):
    assert hint.follow(caplog) == hint.expected


@pytest.mark.parametrize("limit", ["bp5.data.arrays.MOST_BYTES", "values.lists.MOST"])
def test_an_array_that_is_too_large_for_a_row_is_read_by_its_elements(monkeypatch, caplog, limit):
    write({"x": np.arange(500_000.0)})
    monkeypatch.setattr(f"pbio_spark.{limit}", 400_000)
    assert Hint(partial(read, "x", variables="x"), "rows=elements", None).follow(caplog) == list(range(500_000))

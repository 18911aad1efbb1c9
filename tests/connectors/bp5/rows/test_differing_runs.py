"""Runs that differ in the names of their columns or in their units, and arrays that cannot share rows."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.connectors.bp5.made import Local, Maker, make

TABLE = {"rows": "elements", "variables": "atoms", "columnAttributes": "column"}


def write_run(path: Path, values: dict[str, Any], attributes: dict[str, Any]) -> None:
    """A run of one step; it is appended if the folder exists."""
    maker = Maker(path, append=path.exists())
    maker.step(values, attributes)
    maker.close()


def write_table(path: Path, **row: int) -> None:
    write_run(path, {"atoms": np.array([list(row.values())])}, {f"column {i}": name for i, name in enumerate(row)})


def write_depth(path: Path, depth: float, **attributes: Any) -> None:
    write_run(path, {"depth": np.array([depth]), "n": 1}, {f"depth/{name}": unit for name, unit in attributes.items()})


@pytest.fixture
def tables(tmp_path: Path) -> Path:
    write_table(tmp_path / "a.bp", x=1, y=2)
    write_table(tmp_path / "a.bp", y=4, x=3)
    write_table(tmp_path / "b.bp", X=5, z=6)
    write_table(tmp_path / "c.bp", z=9, y=8, x=7)
    return tmp_path


def test_each_run_names_its_own_columns(tables: Path, caplog: pytest.LogCaptureFixture) -> None:
    table = pbio.read_bp5(tables, **TABLE).drop_columns(["step", "index"])
    assert table.to_pydict() == {"x": [1, 3, 5, 7], "y": [2, 4, None, 8], "z": [None, None, 6, 9]}
    assert pbio.read_bp5(tables / "a.bp", fromStep=1, **TABLE)["x"].to_pylist() == [3]
    assert not caplog.text


@pytest.mark.more
@pytest.mark.parametrize(
    ("selection", "xs"),
    [
        ({"predicate": "x = 3"}, [3]),
        ({"predicate": "y > 2"}, [3, 7]),
        ({"predicate": "z = 6"}, [5]),
        ({"predicate": "z IS NULL"}, [1, 3]),
        ({"predicate": "y IS NOT NULL AND y < 5"}, [1, 3]),
        ({"where": "{ return input.y > 2; }"}, [3, 7]),
        ({"where": "{ return !present(input.y); }"}, [5]),
    ],
)
def test_filters_use_the_names_of_each_run(tables: Path, selection: dict[str, str], xs: list[int]) -> None:
    assert pbio.read_bp5(tables, **TABLE, **selection)["x"].to_pylist() == xs


def test_a_name_may_move_to_an_array_of_another_type(tmp_path: Path) -> None:
    values = {"ids": np.array([[1, 2]], "i4"), "u": np.array([0.5])}
    for run, names in (("a.bp", "xyz"), ("b.bp", "zyx")):
        write_run(tmp_path / run, values, {f"column {i}": name for i, name in enumerate(names)})
    options = TABLE | {"variables": "ids,u"}
    assert pbio.read_bp5(tmp_path, **options)["x"].to_pylist() == [1.0, 0.5]
    assert pbio.read_bp5(tmp_path, where="{ return input.x == 0.5; }", **options)["z"].to_pylist() == [1.0]


def test_a_run_without_names_gets_the_first_ones_with_a_doubt(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    make(tmp_path / "a.bp", [{"atoms": np.array([[3, 4]])}])
    write_table(tmp_path / "b.bp", x=1, y=2)
    monkeypatch.setenv("PBIO_STRICT", "false")
    assert pbio.read_bp5(tmp_path, **TABLE)["x"].to_pylist() == [3, 1]
    assert caplog.text.count(f"[PBIO_UNFILLED] {tmp_path / 'a.bp'}") == 1
    monkeypatch.setenv("PBIO_STRICT", "all")
    with pytest.raises(pbio.PbioError, match="PBIO_UNFILLED"):
        pbio.read_bp5(tmp_path, **TABLE)
    assert pbio.read_bp5(tmp_path / "a.bp", rows="elements", variables="atoms", columns="x,y")["x"].to_pylist() == [3]


@pytest.mark.parametrize("second", ["a.bp", "b.bp"])
@pytest.mark.parametrize(("attribute", "units"), [("units", ("m", "cm")), ("unitSI", (1.0, 0.01))])
@pytest.mark.parametrize(
    "options",
    [{}, {"rows": "elements", "variables": "depth"}, {"schema": pa.schema([("depth", pa.list_(pa.float64()))])}],
)
def test_different_units_are_a_doubt(
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
    second: str,
    attribute: str,
    units: tuple[Any, Any],
    options: dict[str, Any],
) -> None:
    write_depth(tmp_path / "a.bp", 1.0, **{attribute: units[0]})
    write_depth(tmp_path / second, 100.0, **{attribute: units[1]})
    monkeypatch.setenv("PBIO_STRICT", "false")
    table = pbio.read_bp5(tmp_path, **options)
    assert np.ravel(table["depth"].to_pylist()).tolist() == [1.0, 100.0]
    assert attribute not in str(table.schema.field("depth").metadata)
    assert caplog.text.count("PBIO_TWO_MEANINGS") == 1
    monkeypatch.setenv("PBIO_STRICT", "all")
    with pytest.raises(pbio.PbioError) as raised:
        pbio.read_bp5(tmp_path, **options)
    assert (raised.value.code, raised.value.field) == ("PBIO_TWO_MEANINGS", "$.depth")


def test_units_that_a_query_does_not_mix_are_no_doubt(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for run in ("run=1", "run=2"):
        (tmp_path / run).mkdir()
    write_depth(tmp_path / "run=1/a.bp", 1.0, units="m", unitSI=1.0)
    write_depth(tmp_path / "run=2/a.bp", 100.0, units="cm", unitSI=0.01)
    monkeypatch.setenv("PBIO_STRICT", "all")
    assert pbio.read_bp5(tmp_path, applyUnitSI=True)["depth"].to_pylist() == [[1.0], [1.0]]
    assert pbio.read_bp5(tmp_path, predicate="run = 2")["depth"].to_pylist() == [[100.0]]
    assert pbio.read_bp5(tmp_path, columns="n")["n"].to_pylist() == [1, 1]


def test_a_local_array_beside_a_global_one_is_called_local(tmp_path: Path) -> None:
    run = make(tmp_path / "run.bp", [{"density": np.arange(3.0), "potential": Local([np.arange(3.0)])}])
    with pytest.raises(pbio.PbioError, match=r"'potential' is a local array.*global array 'density'") as raised:
        pbio.read_bp5(run, rows="elements", variables="density,potential")
    assert raised.value.code == "PBIO_INCOMPATIBLE_TYPE"
    assert pbio.read_bp5(run, rows="elements", variables="potential")["potential"].to_pylist() == [0.0, 1.0, 2.0]


@pytest.mark.parametrize("factor", [0.001, 1.0])
def test_converting_only_some_runs_is_a_doubt_if_it_changes_them(tmp_path, monkeypatch, factor):
    write_depth(tmp_path / "a.bp", 5.0, units="mm", unitSI=factor)
    write_depth(tmp_path / "b.bp", 5.0, units="mm")
    monkeypatch.setenv("PBIO_STRICT", "false")
    assert pbio.read_bp5(tmp_path, applyUnitSI=True)["depth"].to_pylist() == [[5.0 * factor], [5.0]]
    monkeypatch.setenv("PBIO_STRICT", "all")
    if factor == 1:
        assert pbio.read_bp5(tmp_path, applyUnitSI=True).num_rows == 2
    else:
        with pytest.raises(pbio.PbioError, match=r"TWO_MEANINGS.*applied in .*a\.bp, but missing in .*b\.bp"):
            pbio.read_bp5(tmp_path, applyUnitSI=True)

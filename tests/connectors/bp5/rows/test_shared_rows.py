"""Arrays that share their first dimension; many arrays; slices of arrays."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pyarrow as pa
import pytest

from pbio_spark import PbioError, read_bp5
from tests.connectors.bp5.made import Local, make

POINTS = np.arange(12.0).reshape(4, 3)
ARRAYS = {"p": POINTS, "u": POINTS[:, :1] * 10, "id": np.arange(4), "t": np.arange(16).reshape(4, 2, 2), "v": -POINTS}


@pytest.fixture(scope="module", params=["global", "local", "compressed"])
def run(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    step = {name: Local([one[:1], one[1:]]) if request.param == "local" else one for name, one in ARRAYS.items()}
    operator = {"operator": "null"} if request.param == "compressed" else {}
    return make(tmp_path_factory.mktemp("shared") / "run.bp", [{**step, "step": 0.5}], **operator)


def test_the_rows_of_arrays_become_columns(run: Path) -> None:
    table = read_bp5(run, rows="elements", variables="p,u,id,t", maxBatchBytes=150)
    assert table.column_names == ["_step", "index", "p_0", "p_1", "p_2", "u", "id", "t_0_0", "t_0_1", "t_1_0", "t_1_1"]
    whole = np.hstack([ARRAYS[name].reshape(4, -1) for name in ("p", "u", "id", "t")])
    assert table.to_pandas().to_numpy()[:, 2:].tolist() == whole.tolist()


def test_many_small_arrays_and_datasets_with_names_of_their_own(tmp_path: Path) -> None:
    """Arrays of one type are read together, and the rows of such datasets share batches."""
    wanted = []
    for run in range(4):
        steps = [{f"r{run}v{i}": np.arange(i + step) + run for i in range(1, 5) if i != step} for step in range(3)]
        make(tmp_path / f"{run}.bp", [{**step, "all": run} for step in steps])
        wanted += [{"step": n, "all": run, **{k: v.tolist() for k, v in one.items()}} for n, one in enumerate(steps)]
    for options in ({}, {"recordsPerBatch": 2}, {"maxBatchBytes": 700}):
        for where, kept in (("1", (0, 1, 2)), ("input.step != 1", (0, 2))):
            rows = read_bp5(tmp_path, where=f"{{ return {where}; }}", **options).to_pylist()
            found = [{name: value for name, value in row.items() if value is not None} for row in rows]
            assert found == [row for row in wanted if row["step"] in kept]


def test_the_columns_can_be_named_tested_and_chosen(run: Path) -> None:
    options = {"rows": "elements", "variables": "p,u", "columns": "x,y,z,index"}
    found = read_bp5(run, **options, where="{ return input.y > 4; }", predicate="index < 90").to_pylist()
    assert [(row["z"], row["index"]) for row in found] == [(8.0, 60.0)]
    schema = pa.schema([("step", pa.float64()), ("p_2", pa.float64()), ("id", pa.int64())])
    found = read_bp5(run, rows="elements", variables="p,u", schema=schema).to_pylist()
    assert found[-1] == {"step": 0.5, "p_2": 11.0, "id": 3}


def test_arrays_of_one_shape_share_rows_on_request(run: Path) -> None:
    assert read_bp5(run, rows="elements", variables="p,v").num_rows == 12
    assert read_bp5(run, rows="elements", variables="p,v", indexColumns="point")["v_1"].to_pylist() == [-1, -4, -7, -10]


def test_an_array_that_is_split_is_not_one_column(run: Path) -> None:
    with pytest.raises(PbioError, match=r"(?s)PBIO_BAD_PROGRAM.*p_0, p_1, p_2"):
        read_bp5(run, rows="elements", variables="p,u", where="{ return input.p > 4; }")
    with pytest.raises(PbioError, match=r"(?s)PBIO_INCOMPATIBLE_TYPE.*p_0, p_1, p_2"):
        read_bp5(run, rows="elements", variables="p,u", schema=pa.schema([("p", pa.float64())]))


@pytest.mark.parametrize("later", [{"p": POINTS[:3]}, {"p": POINTS[:, :2]}])
def test_arrays_that_differ_otherwise_are_errors(tmp_path: Path, later: dict[str, object]) -> None:
    run = make(tmp_path / "run.bp", [ARRAYS, {**ARRAYS, **later}])
    with pytest.raises(PbioError, match=r"PBIO_INCOMPATIBLE_TYPE.*step 1"):
        read_bp5(run, rows="elements", variables="p,u")


@pytest.mark.parametrize("layout", ["whole", "bricks", "gaps", "compressed"])
def test_slices_along_every_axis(tmp_path: Path, layout: str) -> None:
    cube = np.arange(24 * 20 * 18.0).reshape(24, 20, 18)
    corners = [(i, j, k) for i in (0, 12) for j in (0, 10) for k in (0, 9)][layout == "gaps" :]
    bricks = [((i, j, k), cube[i : i + 12, j : j + 10, k : k + 9]) for i, j, k in corners]
    operator = {"operator": "null"} if layout == "compressed" else {}
    run = make(tmp_path / "run.bp", [{"c": cube if layout == "whole" else (cube.shape, bricks)}], **operator)
    options = {"rows": "elements", "variables": "c", "uncovered": "null"}
    frame = read_bp5(run, **options).to_pandas()
    for test in ("index2 == 3", "index1 == 12", "index0 > 10 and index1 < 2 and index2 > 7", "index2 > 99"):
        for most in (2000, "16m"):
            found = read_bp5(run, **options, predicate=test.replace("==", "="), maxBatchBytes=most).to_pandas()
            assert found.equals(frame.query(test).reset_index(drop=True)), test

"""An openPMD series as one table. openPMD-api writes the series, and says what is in them."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import openpmd_api as io
import pyarrow as pa
import pytest
from typer.testing import CliRunner

from pbio_spark import PbioError, read_bp5
from pbio_spark.cli.bp5 import app
from tests.connectors.bp5.made import Maker, make
from tests.connectors.bp5.series import ENCODINGS, SCALAR, constant, open_series, store, write_iteration, write_series
from tests.spark.bp5.test_stream import Stream
from tests.spark.schemas import convert_with_metadata


@pytest.fixture(scope="module")
def paths(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return {encoding: write_series(tmp_path_factory.mktemp(encoding), encoding) for encoding in ENCODINGS}


def iterations(path: str) -> Iterator[tuple[int, Any, Any]]:
    series = io.Series(path, io.Access.read_only)
    for number, iteration in series.iterations.items():
        yield number, iteration.open(), series
    series.close()


def loaded(series: Any, component: Any, *, unit_si: bool) -> Any:
    values = component.load_chunk()
    series.flush()
    return (values.astype("f8") * component.unit_SI if unit_si and component.unit_SI != 1 else values).reshape(-1)


def same(table: pa.Table, parts: list[dict[str, Any]]) -> None:
    assert set(table.column_names) == set(parts[0])
    for name in parts[0]:
        assert table[name].to_pylist() == [value for part in parts for value in part[name].tolist()], name


@pytest.mark.more
@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("unit_si", [False, True])
@pytest.mark.parametrize("offsets", [False, True])
@pytest.mark.usefixtures("doubts_warn")
def test_a_species_has_the_values_of_the_oracle(
    paths: dict[str, str], encoding: str, unit_si: bool, offsets: bool
) -> None:
    parts = []
    for number, iteration, series in iterations(paths["file"]):
        species = iteration.particles["electrons"]
        if not (count := species["id"][SCALAR].shape[0]):
            continue
        time = iteration.time * (iteration.time_unit_SI if unit_si else 1)
        part = {"iteration": np.full(count, number), "time": np.full(count, time), "index": np.arange(count)}
        for name, record in species.items():
            for axis, component in record.items():
                part[name if axis == SCALAR else f"{name}_{axis}"] = loaded(series, component, unit_si=unit_si)
        for axis in "xz" if offsets else ():
            ratio = 1 if unit_si else species["positionOffset"][axis].unit_SI / species["position"][axis].unit_SI
            part[f"position_{axis}"] = part[f"position_{axis}"] + part.pop(f"positionOffset_{axis}") * float(ratio)
        parts.append(part)
    options = {"species": "electrons", "applyUnitSI": unit_si, "applyPositionOffset": offsets}
    table = read_bp5(paths[encoding], **options)
    same(table, parts)
    assert table.equals(
        read_bp5(paths["file"], **options, maxPartitionBytes=999, maxBatchBytes=999), check_metadata=True
    )


@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize(("mesh", "position"), [("rho", (0.5, 0.5, 0.5)), ("E", (0.5, 0, 0)), ("E/x", (0.5, 0, 0.5))])
def test_a_mesh_has_the_values_of_the_oracle_and_coordinates(
    paths: dict[str, str], encoding: str, mesh: str, position: tuple[float, ...]
) -> None:
    name, _, only = mesh.partition("/")
    parts = []
    for number, iteration, series in iterations(paths["file"]):
        if name not in iteration.meshes:
            continue
        record = iteration.meshes[name]
        part = {"iteration": np.full(24, number), "time": np.full(24, iteration.time * iteration.time_unit_SI)}
        for i, index in enumerate(np.indices((2, 3, 4)).reshape(3, -1)):
            place = record.grid_global_offset[i] + (index + position[i]) * record.grid_spacing[i]
            part |= {f"index{i}": index, record.axis_labels[i]: place * record.grid_unit_SI}
        for axis, component in record.items():
            if only in ("", axis):
                part[name if axis == SCALAR else f"{name}_{axis}"] = loaded(series, component, unit_si=True)
        parts.append(part)
    same(read_bp5(paths[encoding], mesh=mesh, applyUnitSI=True), parts)


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_what_an_iteration_lacks_is_absent(paths: dict[str, str], encoding: str) -> None:
    ions = read_bp5(paths[encoding], species="ions", columns="iteration,charge").to_pydict()
    assert ions == {"iteration": [5] * 3 + [10] * 3 + [100] * 3, "charge": [1.0] * 9}
    both = read_bp5(paths[encoding], mesh="E,rho", predicate="iteration = 20")
    assert (both["E_y"].null_count, both["rho"].null_count, both.num_rows) == (24, 0, 24)


@pytest.mark.parametrize(
    ("where", "predicate"),
    [
        ("input.iteration >= 20 && input.rho > 20", "iteration >= 20 AND rho > 20"),
        ("input.index2 == 1 && input.y > 1.0", "index2 = 1 AND y > 1.0"),
        ("input.time < 2.0 && input.x == 6.0", "time < 2.0 AND x = 6.0"),
    ],
)
def test_programs_and_predicates_select_rows(paths: dict[str, str], where: str, predicate: str) -> None:
    frame = read_bp5(paths["variable"], mesh="rho").to_pandas()
    wanted = frame.query(where.replace("input.", "").replace("&&", "and")).to_dict("records")
    assert wanted
    assert read_bp5(paths["variable"], mesh="rho", where=f"{{ return {where}; }}").to_pylist() == wanted
    assert read_bp5(paths["variable"], mesh="rho", predicate=predicate).to_pylist() == wanted


@pytest.mark.usefixtures("doubts_warn")
def test_columns_have_attributes_and_take_other_types(paths: dict[str, str]) -> None:
    schema = convert_with_metadata(read_bp5(paths["file"], species="electrons").schema)
    assert schema.names[:4] == ["iteration", "time", "index", "id"]
    assert (schema["mass"].metadata["unitSI"], len(schema["mass"].metadata["unitDimension"])) == (9e-31, 7)
    narrow = pa.schema([("Iteration", pa.int32()), ("id", pa.int64())])
    assert read_bp5(paths["group"], species="electrons", schema=narrow).to_pylist()[0] == {"Iteration": 5, "id": 2**60}


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"species": "electron"}, "PBIO_UNFILLED.*did you mean 'electrons'.*has: electrons, ions"),
        ({"mesh": "B"}, "PBIO_UNFILLED.*has: E, rho"),
        ({"mesh": "E", "species": "ions"}, "exclude each other"),
        ({"mesh": "E", "rows": "blocks"}, "does not apply to rows=blocks"),
        ({"mesh": "E", "variables": "x"}, "does not apply to an openPMD series"),
        ({"mesh": "E", "applyPositionOffset": True}, "needs the option species"),
        ({"mesh": "E", "schema": pa.schema([("E_x", pa.string())])}, "PBIO_INCOMPATIBLE_TYPE"),
    ],
)
def test_requests_that_make_no_sense_are_errors(paths: dict[str, str], options: dict[str, Any], said: str) -> None:
    with pytest.raises(PbioError, match=f"(?s){said}"):
        read_bp5(paths["file"], **options)


def test_a_pattern_matches_numbers_only_and_in_their_order(tmp_path: Path) -> None:
    for name in ("a_10.bp", "a_9.bp", "a_9_old.bp", "b_1.bp"):
        make(tmp_path / name, [{"name": name}])
    for pattern in ("a_%T.bp", "a_%06T.%E/"):
        assert read_bp5(f"{tmp_path}/{pattern}")["name"].to_pylist() == ["a_9.bp", "a_10.bp"]
    with pytest.raises(PbioError, match=r"(?s)PBIO_PATH_NOT_FOUND.*c_%T.bp"):
        read_bp5(tmp_path / "c_%T.bp")
    with pytest.raises(PbioError, match="not an openPMD series"):
        read_bp5(tmp_path / "a_%T.bp", species="e")


def test_an_iteration_with_two_paddings_is_not_read_twice(tmp_path: Path) -> None:
    for name in ("a_10.bp", "b_10.bp", "b_000010.bp"):
        make(tmp_path / name, [{"name": name}])
    with pytest.raises(PbioError, match=r"PBIO_BAD_PATH.*iteration 10: b_000010.bp and b_10.bp"):
        read_bp5(tmp_path / "b_%T.bp")
    make(tmp_path / "c_10.bp", [{"name": "c"}])
    assert read_bp5(tmp_path / "[ac]_%T.bp")["name"].to_pylist() == ["a_10.bp", "c"]


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_restart_replaces_the_iterations_that_it_writes_again(tmp_path: Path, encoding: str) -> None:
    for access, counts in ((io.Access.create, {1: 2, 2: 5}), (io.Access.append, {2: 3, 3: 1})):
        series, path = open_series(tmp_path, encoding, access)
        for number, count in counts.items():
            iteration = series.write_iterations()[number]
            store(iteration.particles["e"]["time"][SCALAR], np.full(count, float(count)))
            constant(iteration.particles["e"]["mass"][SCALAR], 1.0, [count])
            iteration.close()
        series.close()
    found = read_bp5(path, species="e").to_pydict()
    assert (found["iteration"], found["time"]) == ([1, 1, 2, 2, 2, 3], [2.0, 2.0, 3.0, 3.0, 3.0, 1.0])
    assert (found["_time"], found["mass"]) == ([0.0] * 6, [1.0] * 6)


@pytest.mark.parametrize(
    ("geometry", "order", "shape", "last"),
    [
        (io.Geometry.thetaMode, "C", (3, 2, 4), {"index0": 2, "r": 1.0, "z": 30.0}),
        (io.Geometry.cartesian, "F", (2, 4), {"z": 10.0, "r": 3.0}),
    ],
)
def test_axes_of_modes_and_of_fortran(
    tmp_path: Path, geometry: Any, order: str, shape: tuple[int, ...], last: dict[str, float]
) -> None:
    series, path = open_series(tmp_path, "group")
    for number in (1, 2):  # without steps
        mesh = series.iterations[number].meshes["B"]
        mesh.geometry, mesh.data_order, mesh.axis_labels, mesh.grid_spacing = geometry, order, ["r", "z"], [1.0, 10.0]
        store(mesh["t"], np.ones(shape))
    series.close()
    rows = read_bp5(path, mesh="B").to_pylist()
    assert len(rows) == 2 * np.prod(shape)
    assert rows[-1].items() >= last.items()


@pytest.fixture(scope="module")
def lines(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Meshes along an axis called `time`: two arrays, and constants of their shape and of another."""
    series, path = open_series(tmp_path_factory.mktemp("lines"), "file")
    iteration = series.write_iterations()[1]
    iteration.time = 9.0
    for name in ("a", "time", "same", "longer"):
        mesh = iteration.meshes[name]
        mesh.axis_labels, mesh.grid_spacing, mesh.grid_global_offset = ["time"], [1.0], [5.0]
        if name in ("a", "time"):
            store(mesh[SCALAR], np.arange(2.0))
        else:
            constant(mesh[SCALAR], 3.0, [2 if name == "same" else 5])
    series.close()
    return path


def test_an_axis_does_not_replace_an_added_column(lines: str) -> None:
    found = read_bp5(lines, mesh="a").to_pydict()
    assert (found["_time"], found["time"], found["a"]) == ([9.0, 9.0], [5.0, 6.0], [0.0, 1.0])
    with pytest.raises(PbioError, match=r"PBIO_NAME_COLLISION.*an axis and a record component"):
        read_bp5(lines, mesh="time")


def test_a_constant_mesh_is_not_cut_to_the_shape_of_another(lines: str) -> None:
    assert read_bp5(lines, mesh="a,same")["same"].to_pylist() == [3.0, 3.0]
    with pytest.raises(PbioError, match=r"'longer' differ in shape: \(2,\) and \(5,\)"):
        read_bp5(lines, mesh="a,longer")


def test_attributes_may_be_variables(tmp_path: Path) -> None:
    """The layout of variable-based series in openPMD-api 0.15."""
    at = "/data/meshes/E"
    step = {f"{at}/x/__data__": np.array([1.0, 2.0]), f"{at}/x/unitSI": 1e3, f"{at}/gridSpacing": np.array([0.5])}
    step[f"{at}/axisLabels"] = np.array([[ord("z"), 0]], "i1")
    run = make(tmp_path / "run.bp", [{"/openPMD": "1.1.0", **step, "/data/snapshot": n} for n in (4, 8)])
    found = read_bp5(run, mesh="E", applyUnitSI=True, columns="iteration,z,E_x").to_pydict()
    assert found == {"iteration": [4, 4, 8, 8], "z": [0.0, 0.5] * 2, "E_x": [1e3, 2e3] * 2}


@pytest.mark.triggers
def test_an_iteration_may_grow_over_several_steps(tmp_path: Path) -> None:
    maker = Maker(tmp_path / "run.bp")
    for n in range(2):
        maker.step({"/data/7/particles/e/w": ((2 * n + 2,), [((2 * n,), np.arange(2) + 2 * n)])})
    maker.close()
    assert read_bp5(tmp_path / "run.bp", species="e")["w"].to_pylist() == [0, 1, 2, 3]
    stream = Stream(tmp_path, schema=pa.schema([("w", pa.int64())]), species="e", maxStepsPerTrigger="1")
    assert stream.batch("w") == [0, 1]
    with pytest.raises(PbioError, match="iteration 7: it continues after the stream has read it"):
        stream.batch("w")


@pytest.mark.more
@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_stream_reads_each_iteration_once(tmp_path: Path, encoding: str) -> None:
    series, path = open_series(tmp_path, encoding)
    schema = pa.schema([("iteration", pa.int64()), ("mass", pa.float64())])
    stream = Stream(Path(path if encoding == "file" else f"{path}*"), schema=schema, species="electrons")
    for number, count in ((1, 3), (10, 0), (20, 22)):
        assert stream.batch("iteration") == []
        write_iteration(series, number)
        assert stream.batch("iteration") == [number] * count
    series.close()
    assert stream.batch("iteration") == []


@pytest.mark.usefixtures("doubts_warn")
def test_a_corrupt_iteration_costs_only_its_rows(tmp_path: Path) -> None:
    path = write_series(tmp_path, "file", (1, 2, 3, 4))
    os.truncate(tmp_path / "openpmd_000002.bp" / "data.0", 0)
    os.truncate(tmp_path / "openpmd_000003.bp" / "md.0", 9)
    with pytest.raises(PbioError, match="PBIO_BAD_BP5"):
        read_bp5(path, species="electrons")
    for options in ({"mode": "DROPMALFORMED"}, {"ignoreCorruptFiles": True}):
        assert read_bp5(path, species="electrons", **options)["iteration"].to_pylist() == [1] * 3 + [4] * 6
    rows = read_bp5(path, species="electrons", mode="PERMISSIVE").to_pylist()
    assert [row["iteration"] for row in rows if row["_corrupt_record"]] == [2, None]


def test_the_commands_read_a_series(paths: dict[str, str]) -> None:
    said = CliRunner().invoke(app, ["cat", "--species", "ions", "-n", "1", paths["file"]]).stdout
    assert json.loads(said) == {"iteration": 5, "time": 1.25, "index": 0, "charge": 1.0}
    said = CliRunner().invoke(app, ["schema", "--mesh", "E/x", "-o", "applyUnitSI=true", paths["variable"]]).stdout
    assert said.endswith("z DOUBLE, y DOUBLE, x DOUBLE, E_x DOUBLE\n")


def test_a_constant_in_the_order_of_fortran_has_the_shape_of_its_labels(tmp_path: Path) -> None:
    at = "/data/meshes/B"
    step = {"/openPMD": "1.1.0", f"{at}/dataOrder": "F", f"{at}/gridSpacing": np.ones(2)}
    step |= {f"{at}/axisLabels": np.array([[ord("x"), 0], [ord("y"), 0]], "i1"), f"{at}/y/__data__": np.ones((2, 3))}
    run = make(tmp_path / "run.bp", [{**step, f"{at}/x/value": 2.0, f"{at}/x/shape": np.array([3, 2], "u8")}])
    for mesh in ("B", "B/x", "B/y"):
        table = read_bp5(run, mesh=mesh)
        assert [len(table[axis].unique()) for axis in "xy"] == [3, 2]


@pytest.mark.usefixtures("doubts_warn")
def test_units_that_change_are_converted_or_reported(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    series, path = open_series(tmp_path, "file")
    for number, unit in enumerate((1e-6, 1e-3)):
        iteration = series.write_iterations()[number]
        iteration.time_unit_SI = unit
        mesh = iteration.meshes["E"]
        mesh.axis_labels, mesh.grid_unit_SI = ["r"], unit
        store(mesh["x"], np.array([1e-3 / unit]), unit)
        store(mesh["y"], np.ones(1), 2.0)
    series.close()
    assert read_bp5(path, mesh="E", applyUnitSI=True)["E_x"].to_pylist() == pytest.approx([1e-3, 1e-3])
    assert not caplog.text
    read_bp5(path, mesh="E")
    assert sorted(re.findall(r"PBIO_TWO_MEANINGS\] the unit of '(\w+)'", caplog.text)) == ["E_x", "r", "time"]


@pytest.mark.parametrize("options", [{}, {"mode": "DROPMALFORMED"}, {"ignoreCorruptFiles": True}])
def test_an_unknown_major_version_is_refused(tmp_path: Path, options: dict[str, Any]) -> None:
    run = make(tmp_path / "run.bp", [{"/openPMD": "10.0.0", "/data/meshes/E/x/__data__": np.ones(2)}])
    with pytest.raises(PbioError, match=r"PBIO_UNSUPPORTED_BP5.*10\.0\.0"):
        read_bp5(run, mesh="E", **options)


def test_a_limit_is_not_corruption(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    run = make(tmp_path / "run.bp", [{"/openPMD": "1.1.0", "/data/meshes/never_seen/__data__": np.ones(2)}])
    monkeypatch.setattr("pbio_spark.formats.body.layouts.MAX_BODY", 50)
    for options in ({}, {"mesh": "E"}, {"rows": "blocks"}):
        with pytest.raises(PbioError, match="more than the 50 allowed"):
            read_bp5(run, ignoreCorruptFiles=True, **options)


@pytest.mark.triggers
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.usefixtures("doubts_warn")
def test_a_stream_reports_a_unit_that_changes_between_batches(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, restarts: bool
) -> None:
    series, path = open_series(tmp_path, "file")
    for number, unit in enumerate((1e-6, 1e-3)):
        store(series.write_iterations()[number].meshes["E"]["x"], np.array([float(number)]), unit)
    series.close()
    options: dict[str, Any] = {"schema": pa.schema([("E_x", pa.float64())]), "mesh": "E", "maxStepsPerTrigger": "1"}
    stream = Stream(Path(path), **options)
    assert (stream.batch("E_x"), caplog.text) == ([0.0], "")
    if restarts:
        stream = Stream(Path(path), offset=stream.offset, **options)
    assert stream.batch("E_x") == [1.0]
    assert caplog.text.count("PBIO_TWO_MEANINGS") == 1


def test_each_read_warns_of_a_species_that_no_iteration_has(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    path = write_series(tmp_path, "file", (1,))
    for _ in range(2):
        caplog.clear()
        assert read_bp5(path, species="muons", onUnfilled="warn").num_rows == 0
        assert [record.code for record in caplog.records] == ["PBIO_UNFILLED"]

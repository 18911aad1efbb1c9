"""Each step that `mode` leaves out is logged, and a derived variable without values hides no other one."""

import os

import numpy as np
import pytest

import pbio_spark as pbio
from tests.connectors.bp5.made import make


@pytest.mark.parametrize("options", [{}, {"rows": "elements", "variables": "u"}, {"rows": "blocks"}])
def test_each_dropped_step_is_logged_once(tmp_path, caplog, options):
    run = make(tmp_path / "run.bp", [{"u": np.arange(1000.0)}] * 4)
    os.truncate(run / "data.0", (run / "data.0").stat().st_size // 2 + 100)
    assert set(pbio.read_bp5(run, mode="DROPMALFORMED", **options)["step"].to_pylist()) == {0, 1}
    assert [f"step {step} " in message for step, message in zip((2, 3), caplog.messages, strict=True)] == [True] * 2


def write_speeds(path, kind):
    adios2 = pytest.importorskip("adios2")
    library = adios2.Adios()
    io = library.declare_io("run")
    parts = [io.define_variable(name, np.zeros(1), [1], [0], [1]) for name in ("east", "north")]
    io.define_derived_variable(
        "speed", "a=east\nb=north\nmagnitude(a,b)", getattr(adios2.bindings.DerivedVarType, kind)
    )
    engine = io.open(str(path), adios2.bindings.Mode.Write)
    engine.begin_step()
    for part, value in zip(parts, (3.0, 4.0), strict=True):
        engine.put(part, np.array([value]), adios2.bindings.Mode.Sync)
    engine.end_step()
    engine.close()


@pytest.mark.parametrize("mode", ["FAILFAST", "DROPMALFORMED"])
@pytest.mark.parametrize("kind", ["StatsOnly", "ExpressionString", "StoreData"])
def test_a_derived_variable_is_a_column_only_if_its_values_are_stored(tmp_path, caplog, kind, mode):
    write_speeds(run := tmp_path / "run.bp", kind)
    row = {"step": 0, "east": [3.0], "north": [4.0]} | ({"speed": [5.0]} if kind == "StoreData" else {})
    assert (pbio.read_bp5(run, mode=mode).to_pylist(), caplog.messages) == ([row], [])


def test_a_named_derived_variable_without_values_is_an_error(tmp_path):
    write_speeds(run := tmp_path / "run.bp", "StatsOnly")
    with pytest.raises(pbio.PbioError, match="PBIO_UNSUPPORTED_BP5"):
        pbio.read_bp5(run, variables="east,speed")

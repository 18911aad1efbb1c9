"""Runs that differ in the names of their columns or in their units, and arrays that cannot share rows."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

import pbio_spark as pbio
from tests.connectors.bp5.made import Local, make


def test_a_local_array_beside_a_global_one_is_called_local(tmp_path: Path) -> None:
    run = make(tmp_path / "run.bp", [{"density": np.arange(3.0), "potential": Local([np.arange(3.0)])}])
    with pytest.raises(pbio.PbioError, match=r"'potential' is a local array.*global array 'density'") as raised:
        pbio.read_bp5(run, rows="elements", variables="density,potential")
    assert raised.value.code == "PBIO_INCOMPATIBLE_TYPE"
    assert pbio.read_bp5(run, rows="elements", variables="potential")["potential"].to_pylist() == [0.0, 1.0, 2.0]

"""A small write compiles nothing, and stores what machine code would."""

import json
import os
import pickle
import subprocess
import sys

import pyarrow as pa
import pytest

import pbio_spark as pb
from ecode.native import Kernel, Table, lazy
from tests.tables.frames.test_write import FRAME

EXTREMES = pa.table(
    {
        "signed": [-(2**63), 2**63 - 1, None],
        "unsigned": pa.array([1, 2**64 - 1, 2**63], pa.uint64()),
        "narrow": pa.array([float("nan"), -0.0, float("-inf")], pa.float32()),
        "flag": [True, None, False],
        "text": ["", "é" * 40, None],
    }
)
JOB = """
import sys, pyarrow as pa, pbio_spark as pb
for day in range(3):
    pb.write(pa.table({"n": [*range(6_000), None]}), sys.argv[1], mode="append", nulls="mask")
    print("numba" in sys.modules)
"""


@pytest.mark.more
def test_compiling_begins_when_writes_add_up(tmp_path):
    command, env = [sys.executable, "-c", JOB, tmp_path / "t"], os.environ | {"ECODE_CACHE_DIR": ""}
    assert subprocess.check_output(command, env=env, text=True).split()[::2] == ["False", "True"]
    assert pb.read_arrow(tmp_path / "t")["n"].to_pylist() == [*range(6_000), None] * 3


@pytest.mark.more
@pytest.mark.parametrize("machine", ["le64", "be32"])
@pytest.mark.parametrize("frame", [FRAME, EXTREMES], ids=["nested", "extremes"])
def test_records_and_their_ranges_are_those_of_machine_code(tmp_path, monkeypatch, frame, machine):
    monkeypatch.setattr("pbio_spark.tables.write.staging.OUTLINED", 0)

    def write(few_values):
        monkeypatch.setattr(lazy, "FEW_VALUES", few_values)
        pb.write(frame, folder := tmp_path / str(few_values), machine=machine, nulls="mask")
        sidecar, records = (path.read_bytes() for path in sorted(folder.glob("*part*")))
        return json.loads(sidecar)["ranges"], records

    assert write(0) == write(sys.maxsize)


def test_executors_get_machine_code():
    kernel = pickle.loads(pickle.dumps(lazy.LazyKernel("def kernel(count, table):\n    return count + 1\n")))
    assert isinstance(kernel, Kernel)
    assert kernel(2, Table([0])) == 3

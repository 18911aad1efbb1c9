"""The driver of a stream into a folder is killed around its commits, while the senders change their format."""

import os
import signal
import subprocess
import sys

import pytest

import pbio_spark as pb
from tests.conftest import ROOT

pytestmark = [pytest.mark.more, pytest.mark.spark, pytest.mark.kills]

OLD = pb.Format.of(pb.parse_record({"reading": {"n": "long", "metres": "double"}}))
NEW = pb.evolve(OLD, {"reading": {"n": "long", "mm": "double"}}, changes={"metres": "mm / 1000"})


def test_every_row_is_there_once(tmp_path):
    def send(form, first):
        with pb.open_writer(tmp_path / "in" / f"{first}.ffs", form) as writer:
            length = {OLD: lambda n: {"metres": n}, NEW: lambda n: {"mm": 1000 * n}}[form]
            writer.write([{"n": n, **length(n)} for n in range(first, first + 30)])

    def run(when, batch):
        paths = os.pathsep.join(filter(None, (str(ROOT), os.environ.get("PYTHONPATH"))))
        environment = os.environ | {"PYSPARK_PYTHON": sys.executable, "PYTHONPATH": paths}
        command = [sys.executable, "-m", "tests.spark.write.dying_driver", str(tmp_path), when, str(batch)]
        with (tmp_path / "errors").open("w") as errors:
            code = subprocess.call(command, cwd=ROOT, env=environment, stderr=errors, start_new_session=True)
        assert code == (0 if when == "never" else -signal.SIGKILL), (tmp_path / "errors").read_text()[-3000:]
        files = sorted((tmp_path / "out").glob("k=*/*.ffs"))
        return sorted(tuple(row.values()) for path in files for row in pb.read_arrow(path).to_pylist())

    (tmp_path / "in").mkdir()
    send(OLD, 0)
    assert run("before", 0) == []
    send(NEW, 30)
    inside = run("inside", 1)
    assert len(set(inside)) == len(inside) == 40
    send(OLD, 60)
    assert run("after", 2) == [(n, n) for n in range(90)]
    send(NEW, 90)
    assert run("never", 3) == [(n, n) for n in range(120)]

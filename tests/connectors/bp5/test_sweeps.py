"""Many runs, of which some are dead, corrupt or of other versions; and valid data that is unusual."""

from __future__ import annotations

import os
import struct
from pathlib import Path

import numpy as np
import pyarrow as pa
import pytest
from typer.testing import CliRunner

from pbio_spark import PbioError, read_bp5
from pbio_spark.cli.bp5 import app
from pbio_spark.formats.body.lookup3 import format_id
from tests.connectors.bp5.made import Maker, make
from tests.spark.bp5.test_stream import Stream

LENIENT = [{"mode": "DROPMALFORMED"}, {"mode": "PERMISSIVE"}, {"ignoreCorruptFiles": "true"}]


def patch(path: Path, at: int, data: bytes) -> None:
    with path.open("r+b") as file:
        file.seek(at)
        file.write(data)


@pytest.fixture
def middle(tmp_path: Path) -> Path:
    """The second of three runs."""
    runs = [make(tmp_path / f"seed={seed}" / "run.bp", [{"t": seed, "x": np.arange(2.0)}]) for seed in range(3)]
    return runs[1]


@pytest.mark.more
@pytest.mark.parametrize("options", LENIENT)
@pytest.mark.parametrize("index", [b"", b"ADIOS", bytes(200)])
def test_a_dead_run_is_left_out(
    tmp_path: Path, middle: Path, options: dict[str, str], index: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    (middle / "md.idx").write_bytes(index)
    with pytest.raises(PbioError, match=r"(?s)PBIO_NOT_BP5.*ignoreCorruptFiles"):
        read_bp5(tmp_path)
    assert read_bp5(tmp_path, **options)["seed"].to_pylist() == [0, 2]
    assert str(middle) in caplog.text
    assert Stream(tmp_path, **options).batch() == [0, 2]


@pytest.mark.parametrize("version", ["BP3", "BP4", "2.8"])
def test_other_versions_are_named_and_skipped_only_on_request(tmp_path: Path, middle: Path, version: str) -> None:
    said = r'PBIO_NOT_BP5.*adios2_reorganize IN OUT BPFile "" BP5 ""'
    if version == "BP3":
        (middle.parent / "old.bp").write_bytes(b"BP3")
        (middle / "md.idx").unlink()
    elif version == "BP4":
        patch(middle / "md.idx", 37, b"\4")
    else:  # its blocks have a length of four bytes, and anything in the next four
        patch(middle / "md.idx", 33, b"8")
        assert read_bp5(tmp_path).num_rows == 3
        patch(middle / "md.0", 24 + 16, b"\1")
        said = "PBIO_UNSUPPORTED_BP5.*ADIOS2 2.8"
    for mode in ("FAILFAST", "PERMISSIVE"):
        with pytest.raises(PbioError, match=f"(?s){said}"):
            read_bp5(tmp_path, mode=mode)
    assert read_bp5(tmp_path, ignoreCorruptFiles=True)["t"].to_pylist() == [0, 2]
    assert read_bp5(middle.parent, ignoreCorruptFiles=True, schema=pa.schema([("t", pa.int64())])).num_rows == 0
    assert Stream(tmp_path, ignoreCorruptFiles="true").batch() == [0, 2]
    ran = CliRunner().invoke(app, ["verify", str(tmp_path)])
    assert (ran.exit_code, ran.stdout.count("valid")) == (1, 2)


@pytest.mark.parametrize("options", LENIENT)
@pytest.mark.parametrize("rows", ["steps", "elements", "blocks"])
@pytest.mark.parametrize("word", [-2, 5], ids=["presence bits", "dimensions"])
def test_a_corrupt_step_costs_only_its_rows(tmp_path: Path, options: dict[str, str], rows: str, word: int) -> None:
    run = make(tmp_path / "run.bp", [{"t": step + 0.5, "x": np.arange(1.0)} for step in range(3)])
    at = (run / "md.0").read_bytes().index(struct.pack("<d", 1.5))
    patch(run / "md.0", at + 8 * word, struct.pack("<Q", 100_000 if word < 0 else 2))
    found = read_bp5(run, rows=rows, variables="x", **options).to_pylist()
    assert [row["step"] for row in found if not row.get("_corrupt_record")] == [0, 2]


@pytest.mark.more
def test_ignoring_corrupt_files_hides_no_mistake_of_the_query(tmp_path: Path, middle: Path) -> None:
    os.truncate(middle / "data.0", 3)
    assert read_bp5(tmp_path, ignoreCorruptFiles=True)["t"].to_pylist() == [0, 2]
    with pytest.raises(PbioError, match="PBIO_TRAP"):
        read_bp5(tmp_path, ignoreCorruptFiles=True, where="{ return 1 / input.step; }")


def test_the_base_path_keeps_the_columns_of_folders(tmp_path: Path, middle: Path) -> None:
    assert "seed" not in read_bp5(middle).column_names
    assert read_bp5(middle, basePath=tmp_path)["seed"].to_pylist() == [1]
    assert read_bp5(f"{tmp_path}/seed=[02]/run.bp", basePath=f"file://{tmp_path}/")["seed"].to_pylist() == [0, 2]
    assert Stream(middle, schema=pa.schema([("seed", pa.int32())]), basePath=str(tmp_path)).batch("seed") == [1]
    with pytest.raises(PbioError, match="not below the basePath"):
        read_bp5(middle, basePath=tmp_path / "seed=0")


def test_attributes_have_the_step_that_set_them(tmp_path: Path) -> None:
    maker = Maker(tmp_path / "run.bp")
    for step in range(3):
        maker.step({"t": step}, {f"a{step}": "now"} if step != 1 else None)
    maker.close()
    found = read_bp5(tmp_path, rows="attributes", metadataColumn="at").to_pylist()
    assert [(row["name"], row["step"], row["at"]["step"]) for row in found] == [("a0", 0, 0), ("a2", 2, 2)]


@pytest.mark.parametrize(
    ("puts", "values"),
    [([(2, 0, [0, 1]), (3, 2, [2]), (5, 3, [3, 4])], [0, 1, 2, 3, 4]), ([(3, 0, [7, 7, 7]), (2, 0, [1, 2])], [1, 2])],
)
def test_a_flattened_array_has_its_last_shape(
    tmp_path: Path, puts: list[tuple[int, int, list[int]]], values: list[int]
) -> None:
    steps = [{"x": ((length,), [((start,), np.array(block))])} for length, start, block in puts]
    run = make(tmp_path / "run.bp", steps, FlattenSteps="on")
    assert read_bp5(run)["x"].to_pylist() == [values]
    assert read_bp5(run, rows="elements", variables="x")["x"].to_pylist() == values


def test_what_an_operator_leaves_for_an_empty_block_is_not_read(tmp_path: Path) -> None:
    run = make(tmp_path / "run.bp", [{"x": ((2,), [((0,), np.ones(2)), ((2,), np.ones(0))])}], operator="null")
    os.truncate(run / "data.0", 12 + 16)
    assert read_bp5(run)["x"].to_pylist() == [[1.0, 1.0]]
    assert read_bp5(run, rows="blocks")["value"].to_pylist() == [[1.0, 1.0], []]


def make_chars(path: Path, values: list[int]) -> Path:
    """Make a run with the `char` array x. The wheel writes only `int8`, so this changes the type's code."""
    make(path, [{"xx": np.array(values, "i1")}])
    described = (path / "mmd.0").read_bytes().replace(b"_1_1_xx", b"_1_15_x")
    old_id, body = described[16:28], described[28 : 28 + int.from_bytes(described[28:30])]
    (path / "mmd.0").write_bytes(described.replace(old_id, format_id(body)))
    (path / "md.0").write_bytes((path / "md.0").read_bytes().replace(old_id, format_id(body)))
    return path


def test_statistics_of_char_are_not_believed(tmp_path: Path) -> None:
    run = make_chars(tmp_path / "run.bp", [1, 99])
    assert read_bp5(run, rows="variables")["type"].to_pylist() == ["char"]
    (run / "md.0").write_bytes((run / "md.0").read_bytes().replace(bytes([1, 99]), bytes([0, 0])))
    patch(run / "md.idx", 33, b"9")
    assert read_bp5(run, rows="elements", variables="x", predicate="x > 3")["x"].to_pylist() == [99]
    assert read_bp5(run, rows="blocks")["max"].to_pylist() == [None]


def test_each_read_warns_of_the_steps_that_it_leaves_out(middle: Path, caplog: pytest.LogCaptureFixture) -> None:
    os.truncate(middle / "data.0", 0)
    for _ in range(2):
        caplog.clear()
        assert read_bp5(middle, ignoreCorruptFiles=True).num_rows == 0
        assert [record.code for record in caplog.records] == ["PBIO_TRUNCATED"]

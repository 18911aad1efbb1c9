"""`scanLimit` drops no column, and stops no read that needs none of those beyond it."""

import pyarrow as pa
import pytest

import pbio_spark as pbio

ROWS = 50_000


@pytest.fixture
def path(tmp_path):
    with pbio.open_writer(tmp_path / "a.ffs", {"a": {"n": "int64"}}) as writer:
        writer.write(pa.table({"n": range(ROWS)}))
    with pbio.open_writer(tmp_path / "a.ffs", {"a": {"n": "int64", "late": "int64"}}, append=True) as writer:
        writer.write({"n": 1, "late": 2})
    return tmp_path / "a.ffs"


@pytest.mark.parametrize("options", [{}, {"readerFormat": "latest"}, {"mergeSchema": False}], ids=str)
def test_a_read_whose_formats_give_the_columns_fails_with_a_hint_that_finds_them(path, options):
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_LEFT_OUT.*1000t"):
        pbio.read_arrow(path, scanLimit="1k", **options)
    assert pbio.read_arrow(path, scanLimit="1000t", **options).column_names == ["n", "late"]


def test_a_count_and_a_read_of_named_columns_pass(path, caplog):
    assert pbio.scan(path, scanLimit="1k").count() == ROWS + 1
    assert pbio.read_arrow(path, scanLimit="1k", columns=["n"]).num_rows == ROWS + 1
    assert not caplog.messages


def test_an_earlier_version_beyond_the_limit_reaches_the_latest(tmp_path):
    old = pbio.Format.of({"a": {"temp": "int64"}})
    with pbio.open_writer(
        path := tmp_path / "a.ffs", pbio.evolve(old, {"a": {"t": "int64"}}, changes={"temp": "t"})
    ) as writer:
        writer.write(pa.table({"t": range(ROWS)}))
    with pbio.open_writer(path, old, append=True) as writer:
        writer.write({"temp": 7})
    assert pbio.read_arrow(path, scanLimit="1k", readerFormat="latest")["t"][-1].as_py() == 7

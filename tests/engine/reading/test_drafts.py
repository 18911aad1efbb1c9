"""A query generates kernels only for its own columns, but its routes and misfits are those of all columns."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from ecode.columns import batch
from ecode.native import lazy
from pbio_spark.engine.columns.decode import compiled

OLD = {"disk": {"id": "int64", "name": "string", "free": "int64"}}
NEW = {"disk": {"id": "int64", "name": "string", "total": "int64", "used": "int64"}}


@pytest.fixture
def sources(monkeypatch):
    """The texts that are compiled, or taken from the cache."""
    monkeypatch.setattr(lazy, "FEW_BYTES", 0)
    seen = []
    for module in (compiled, batch, lazy):
        monkeypatch.setattr(
            module, "compile_kernel", lambda text, run=module.compile_kernel: seen.append(text) or run(text)
        )
    return seen


def write(path, version):
    with pbio.open_writer(path / "a.ffs", version) as writer:
        writer.write({"id": 1, "name": "a", "total": 9, "used": 7})


@pytest.mark.more
def test_a_scan_compiles_a_column_when_a_query_needs_it(tmp_path, sources):
    write(tmp_path, pbio.evolve(OLD, NEW, changes={"free": "total - used"}))
    sources.clear()
    scan = pbio.scan(tmp_path, readerFormat="oldest")
    assert scan.to_polars().select("id").collect().rows() == [(1,)]
    assert len(sources) == 1
    assert scan.to_arrow().to_pylist() == [{"id": 1, "name": "a", "free": 2}]
    assert any("def one_event(" in text for text in sources)
    assert scan.to_polars().select("free").collect().rows() == [(2,)]


def test_a_column_that_a_query_leaves_out_still_makes_a_misfit(tmp_path):
    write(tmp_path, NEW)
    schema = pa.schema({"id": pa.int64(), "name": pa.list_(pa.float64())})
    with pytest.raises(Exception, match="PBIO_INCOMPATIBLE_TYPE"):
        pbio.scan(tmp_path, schema=schema).to_polars().select("id").collect()


@pytest.mark.more
def test_a_step_that_python_cannot_compile_is_avoided_by_every_query(tmp_path, caplog):
    loops = "".join(f"int i{depth}; for (i{depth} = 0; i{depth} < 1; i{depth}++) {{" for depth in range(25))
    step = f"{{ old.id = new.id + 1; old.name = new.name; {loops} old.free = new.total; {'}' * 25} }}"
    write(tmp_path, pbio.evolve(OLD, NEW, step))
    options = {"readerFormat": "oldest", "mismatchThreshold": 1, "onReject": "drop", "onUnfilled": "ignore"}
    whole = pbio.read_arrow(tmp_path, **options)
    assert "cannot be compiled" in caplog.text
    assert pbio.read_arrow(tmp_path, columns=["id"], **options)["id"] == whole["id"]

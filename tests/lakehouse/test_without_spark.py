"""`deltalake` and pyiceberg."""

import deltalake
import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.lakehouse import page
from tests.spark.ingest.job import Job, typed


@pytest.mark.more
def test_the_page_keeps_values_and_units_through_both_libraries(tmp_path):
    page.run(tmp_path, page.RECORDS, "Without Spark")["catalog"].close()
    for folder in ("from-delta", "from-iceberg"):
        rows = pbio.read_arrow(tmp_path / folder, columnNotes="units").sort_by("id")
        assert rows.to_pydict() == {
            "id": [1, 2],
            "humidity": [0.5, 0.75],
            "temp": pytest.approx([100, 20]),
            "site": [None, "roof"],
        }
        assert rows.field("temp").metadata == {b"units": b"degC"}


def test_deltalake_takes_a_new_field_and_refuses_another_unit(tmp_path):
    job, first = Job(tmp_path / "landing"), typed(depth="float64 m")

    def append(version, **row):
        rows = pbio.scan(job.land(version, row), columnNotes="units")
        deltalake.write_deltalake(tmp_path / "table", rows, mode="append", schema_mode="merge")

    append(first, depth=1.0)
    append(pbio.evolve(first, typed(depth="float64 m", n="int64"), changes={}), depth=2.0, n=7)
    with pytest.raises(deltalake.exceptions.DeltaError):
        append(typed(depth="float64 km"), depth=3.0)
    stored = pa.table(deltalake.DeltaTable(tmp_path / "table").scan())
    assert stored.sort_by("depth").to_pydict() == {"depth": [1, 2], "n": [None, 7]}

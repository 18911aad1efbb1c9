"""A computed column that keeps the name of one with a unit gains no unit, unless the job or the target states it."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.hints.following import put


def parcel(unit):
    weight = {"type": "float64", "units": unit}
    return {"parcel": {"id": "int64", "city": "int64", "zone": "int64", "weight": weight, "day": "int64"}}


@pytest.fixture(params=["city", "zone"], ids=["key without history", "key with history"])
def keys(request, tmp_path):
    """The column by which a job has grouped parcels, which it read in grams."""
    row = dict.fromkeys(parcel("g")["parcel"], 2)
    put(parcel("kg"), row, path=tmp_path / "in/1.ffs")
    put(pbio.evolve(parcel("kg"), parcel("g"), changes={}), row, path=tmp_path / "in/2.ffs")
    return pbio.read_arrow(tmp_path / "in", readerFormat="parcel@2").select([request.param])[:1]


def test_a_computed_column_is_saved_without_a_unit_and_in_silence(keys, tmp_path, caplog):
    pbio.write(keys.append_column("weight", [[2000.0]]), tmp_path / "out")
    stored = pbio.read_arrow(tmp_path / "out")
    assert (stored["weight"].to_pylist(), caplog.messages) == ([2000.0], [])
    assert b"units" not in (stored.field("weight").metadata or {})


def test_a_unit_that_the_first_write_states_holds_for_later_appends(keys, tmp_path):
    grams = pa.field("weight", "double", metadata={"units": "g"})
    for column in (grams, "weight"):
        pbio.write(keys.append_column(column, [[2000.0]]), tmp_path / "out", mode="append")
    stored = pbio.read_arrow(tmp_path / "out")
    assert (stored["weight"].to_pylist(), stored.field("weight").metadata[b"units"]) == ([2000.0] * 2, b"g")

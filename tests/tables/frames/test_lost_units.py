"""A computed column that keeps the name of one with a unit does not lose the unit in silence."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.hints.following import find_first_remedy, put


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


def test_the_hint_states_the_unit_for_this_write_and_for_later_appends(keys, tmp_path):
    averages = keys.append_column("weight", [[2000.0]])
    with pytest.raises(pbio.PbioError, match="PBIO_HISTORY_LOST") as refusal:
        pbio.write(averages, tmp_path / "out", strict="all")
    pbio.write(averages, tmp_path / "out", strict="all", **find_first_remedy(refusal.value))
    pbio.write(averages, tmp_path / "out", strict="all", mode="append")
    stored = pbio.read_arrow(tmp_path / "out", strict="all")
    assert stored.field("weight").metadata[b"units"] == b"g"
    assert stored["weight"].to_pylist() == [2000.0, 2000.0]


def test_a_job_with_strict_true_is_only_warned(keys, tmp_path, caplog):
    pbio.write(keys.append_column("weight", [[2000.0]]), tmp_path / "out", strict=True)
    assert caplog.text.count("PBIO_HISTORY_LOST") == 1


@pytest.mark.more
@pytest.mark.parametrize(
    ("column", "value"),
    [("total", 2.0), ("count", 2), ("weight", "heavy"), (pa.field("weight", "double", metadata={"units": "t"}), 2.0)],
)
def test_another_name_a_text_and_a_stated_unit_are_no_doubt(keys, tmp_path, column, value):
    pbio.write(keys.append_column(column, [[value]]), tmp_path / "out", strict="all")
    assert pbio.read_arrow(tmp_path / "out")[1].to_pylist() == [value]

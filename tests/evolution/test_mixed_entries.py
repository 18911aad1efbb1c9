"""Entries of `transforms` without `from` and `to`, beside a step that is declared between two other types."""

import json

import pytest

import pbio_spark as pbio
from tests.spark.ingest.job import Job, typed

FIRST = typed(energy="float64 Wh", volt="float64 V", site="int32")
SECOND = typed(energy="float64 kWh", voltage="float64 V")
THIRD = typed(day="float64 kWh", night="float64 kWh", voltage="float64 V")
FOURTH = typed(day="float64 kWh", night="*float64 Wh", voltage="float64 mV", site="int32")
SPLIT = {"changes": {"energy": "day + night"}, "upgrade": {"day": "energy * 0.75", "night": "energy * 0.25"}}
RENAME = {"changes": {"volt": "voltage"}}


@pytest.fixture(params=["entry", "stored"])
def meters(request, tmp_path):
    """A folder of all four types, and its entries. Only the first and the last have `site`."""
    is_stored = request.param == "stored"
    job = Job(tmp_path / "meters")
    job.land(FIRST, {"energy": 1000.0, "volt": 231.0, "site": 1})
    job.land(SECOND, {"energy": 2.0, "voltage": 232.0})
    job.land(pbio.evolve(SECOND, THIRD, **SPLIT) if is_stored else THIRD, {"day": 1.0, "night": 2.0, "voltage": 233.0})
    job.land(FOURTH, *({"day": 1.0, "night": night, "voltage": 234e3, "site": 4} for night in (3000.0, None)))
    return job, [RENAME] if is_stored else [RENAME, {"from": THIRD, "to": SECOND, **SPLIT}]


def test_a_link_takes_the_step_for_a_field_that_it_cannot_fill(meters):
    job, entries = meters
    assert pbio.read_arrow(job.folder, transforms=entries, readerFormat=FIRST, strict="all").to_pydict() == {
        "energy": [1000, 2000, 3000, 4000, None],
        "volt": [231, 232, 233, 234, 234],
        "site": [1, None, None, 4, 4],
    }
    assert pbio.read_arrow(job.folder, transforms=entries, readerFormat=FIRST, predicate="energy > 3500").num_rows == 1


def test_it_does_so_on_the_way_up(meters):
    job, entries = meters
    table = pbio.read_arrow(job.folder, transforms=entries, readerFormat=FOURTH)
    assert table.to_pylist()[0] == {"day": 0.75, "night": 250, "voltage": 231e3, "site": 1}


def test_an_ingest_fills_its_first_column_for_every_later_type(meters, tmp_path):
    sent, entries = meters
    location = {"pbio.schemaLocation": str(tmp_path / "schema")}
    job = Job(tmp_path / "landing", transforms=json.dumps(entries), strict="all", **location)
    stored = []
    for file in sorted(sent.folder.glob("*.ffs")):
        file.rename(job.folder / file.name)
        stored += job.run()
        job.archive()
    assert [row["energy"] for row in stored] == [1000, 2000, 3000, 4000, None]
    assert "energy_2" not in job.schema.names


def test_an_ambiguous_expression_hides_no_doubt_about_another(tmp_path, caplog):
    job = Job(tmp_path)
    for unit in ("Wh", "kWh"):
        job.land(typed(energy=f"float64 {unit}", way="float64 m"), {"energy": 1.0, "way": 1.0})
    new = typed(day="float64 kWh", night="float64 kWh", out="float64 km", back="float64 km")
    job.land(new, dict.fromkeys(new["sensor"], 1.0))
    entries = [{"changes": {"energy": "day + night", "way": "out + back"}}]
    pbio.read_arrow(tmp_path, transforms=entries, readerFormat="oldest")
    assert "have 'energy' in Wh and in kWh" in caplog.text
    assert "for `out + back`" in caplog.text
    assert "for `day + night`" not in caplog.text

"""`describe` and `pbio check --suggest` follow a field into another structure, and take no split for a rename."""

import pytest

import pbio_spark as pbio
from tests.explore.test_findings import NOISE, PRICES, list_findings, read, write

LATITUDES = 59 + NOISE / 100


def nest(**columns):
    return [dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)]


@pytest.mark.more
@pytest.mark.parametrize("order", [1, -1], ids=["into a structure", "out of one"])
def test_a_moved_field_has_values_in_all_rows(tmp_path, order):
    versions = [{"lat": LATITUDES}, {"gps": nest(lat=LATITUDES, speed=PRICES)}][::order]
    description = write(tmp_path, *versions)
    assert [row["after"] for row in description.changes if row["change"] == "renamed"] == [["gps.lat"], ["lat"]][
        order < 0
    ]
    table = read(tmp_path)
    assert table["lat"] == [place["lat"] for place in table["gps"]] == [*LATITUDES, *LATITUDES]


def test_a_field_that_moves_and_changes_its_scale_is_not_copied(tmp_path):
    write(tmp_path, {"lat": LATITUDES}, {"gps": nest(lat=(LATITUDES * 1e7).round().astype(int))})
    assert read(tmp_path)["lat"] == pytest.approx([*LATITUDES, *LATITUDES])


@pytest.mark.more
@pytest.mark.parametrize(
    "new",
    [
        {"start": nest(lat=LATITUDES), "end": nest(lat=LATITUDES)},
        {"track": [[place] for place in nest(lat=LATITUDES)]},
        {"gps": nest(lat=PRICES)},
    ],
    ids=["two places", "an array", "other values"],
)
def test_no_move_is_suggested_without_evidence(tmp_path, new):
    assert write(tmp_path, {"lat": LATITUDES}, new).suggest_transforms() == []


@pytest.mark.parametrize("share", [0.5, 0.97])
def test_a_split_is_no_rename(tmp_path, share):
    description = write(
        tmp_path, {"cost": PRICES}, {"cost_goods": share * PRICES, "cost_freight": (1 - share) * PRICES}
    )
    assert (list_findings(description), description.suggest_transforms()) == ([("cost", "split")], [])
    assert [row["change"] for row in description.changes] == ["removed", "added", "added"]


def test_a_rename_beside_a_new_relative_is_still_one(tmp_path):
    description = write(tmp_path, {"temp": PRICES}, {"temp_inside": PRICES, "temp_outside": NOISE - 8})
    assert description.suggest_transforms() == [{"changes": {"temp": "temp_inside"}}]


def test_the_hint_of_a_rejection_follows_a_move(tmp_path):
    write(tmp_path, {"gps": nest(lat=LATITUDES)})
    with pytest.raises(pbio.PbioError) as caught:
        pbio.read_arrow(tmp_path, readerFormat={"r": {"lat": "float64"}})
    assert '{"lat": "gps.lat"}' in caught.value.hint

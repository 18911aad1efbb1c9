"""Changes that nobody declared are found in the values, and their suggestions give a right table."""

import ast
import json
import re

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pb
from tests.explore.histories import write_history
from tests.selection import LONG
from tests.spark.channels.query import Query

NOISE = np.random.default_rng(0).normal(size=300)
PRICES = (20 + 3 * NOISE).round(2)


def write(folder, *versions):
    for number, columns in enumerate(versions):
        pb.write(pa.table(columns), folder / f"{number}.ffs", formatName="r")
    return pb.describe(folder)


def read(folder, **options):
    transforms = json.loads(json.dumps(pb.describe(folder).suggest_transforms()))
    return pb.read_arrow(folder, transforms=transforms, **options).to_pydict()


def list_ids(folder):
    """No step links these types, so a read names them by their IDs."""
    return [row["format_id"] for row in pb.describe(folder).versions]


def read_oldest(folder):
    return read(folder, readerFormat=list_ids(folder)[0])


def read_latest(folder):
    return read(folder, readerFormat=list_ids(folder)[-1])


def list_findings(description):
    return [(row["field"], row["finding"]) for row in description.findings]


@pytest.mark.more
def test_nine_of_ten_planted_changes_are_found_and_no_suggestion_is_false(tmp_path):
    planted, reported, suggested = set(), set(), set()
    for seed in range(100 if LONG else 12):
        planted |= {(seed, *change) for change in write_history(tmp_path / str(seed), seed)}
        for row in pb.describe(tmp_path / str(seed)).findings:
            reported.add((seed, row["new"], row["field"]))
            changes = json.loads(row["suggestion"] or "{}").get("changes", {})  # It may be for a whole step.
            if row["field"] in changes:
                text = changes[row["field"]]
                scaled = text.rpartition(" == -9999.0 ? -9999.0 : ")[2]  # a planted marker rightly stays as it is
                suggested.add((seed, row["new"], row["field"], scaled))
    findable = {
        change[:3] for change in planted if not change[3].endswith(("0.3048", "3600.0"))
    }  # no name states these
    print(len(findable), "planted,", len(findable & reported), "found,", len(suggested), "suggested")
    assert len(findable & reported) >= 0.9 * len(findable), str(sorted(findable - reported))
    assert len(reported - {change[:3] for change in planted}) <= 0.1 * len(reported)
    assert suggested - planted == set()


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new", "convert"),
    [
        ("temp_c", "temperature_f", lambda x: x * 1.8 + 32),
        ("alt_ft", "alt_m", lambda x: x * 0.3048),
        ("dist_km", "dist_ft", lambda x: x / 0.0003048),
        ("price", "price_cents", lambda x: (x * 100).round().astype(int)),
        ("fare", "what it costs", lambda x: x),
    ],
)
def test_a_rename_with_a_unit_becomes_one_column(tmp_path, old, new, convert):
    write(tmp_path, {old: PRICES}, {new: convert(PRICES + 0.25)}, {old: PRICES, "more": NOISE})
    assert read(tmp_path)[new] == pytest.approx(convert(np.r_[PRICES, PRICES + 0.25, PRICES]))


@pytest.mark.more
def test_a_name_that_changes_its_scale_is_right_in_all_versions_and_no_other_value_is_lost(tmp_path):
    flags, cents = NOISE > 0, PRICES * 100
    versions = {"p": PRICES, "a": flags}, {"p": PRICES}, {"p": cents, "b": NOISE}, {"p": cents, "a": flags, "b": NOISE}
    assert list_findings(write(tmp_path, *versions)) == [("p", "other scale")]
    assert read(tmp_path, columns=["a", "b"]) == pb.read_arrow(tmp_path, columns=["a", "b"]).to_pydict()
    assert read_oldest(tmp_path)["p"] == pytest.approx(np.tile(PRICES, 4))
    assert read_latest(tmp_path)["p"] == pytest.approx(np.tile(cents, 4))


@pytest.mark.more
@pytest.mark.parametrize(("name", "factor"), [("rain", 1), ("rainfall", 1), ("rain", 10), ("rainfall", 10)])
def test_a_marker_becomes_null(tmp_path, name, factor):
    new = pa.array(PRICES * factor, mask=NOISE > 1)
    description = write(tmp_path, {"rain": np.where(NOISE > 1, -999, PRICES)}, {name: new, "ok": NOISE > 0})
    assert ("rain", "null marker") in list_findings(description)
    assert read_latest(tmp_path)[name] == pytest.approx(new.to_pylist() * 2)


@pytest.mark.more
@pytest.mark.parametrize("name", ["rain", "rainfall"])
@pytest.mark.parametrize("factor", [1, 10])
@pytest.mark.parametrize("kind", [float, int])
def test_a_later_marker_is_null_in_the_table(tmp_path, name, factor, kind):
    values, is_missing = (PRICES * 100).astype(kind), NOISE > 1
    old, new = pa.array(values, mask=is_missing), np.where(is_missing, -999, values * factor)
    write(tmp_path, {"rain": old}, {name: new, "ok": NOISE > 0}, {name: new, "ok": NOISE > 0, "more": NOISE})
    assert read(tmp_path, readerFormat="oldest")["rain"] == pytest.approx(old.to_pylist() * 3)
    latest = [-999 if value is None else value for value in read_latest(tmp_path)[name]]
    assert latest == pytest.approx(np.tile(new, 3))


@pytest.mark.parametrize(("change", "expected"), [("mm / 100", [("m", "still jumps")]), ("mm / 1000", [])])
def test_a_declared_transform_is_checked_in_a_channel(tmp_path, change, expected):
    space, old = pb.ChannelSpace.create(tmp_path), {"r": {"m": "double"}}
    space.create_channel("c", old).submit([{"m": x} for x in PRICES])
    space.evolve_channel("c", pb.evolve(old, {"r": {"mm": "double"}}, changes={"m": change}))
    space.channel("c").submit([{"mm": 1000 * x} for x in PRICES])
    description = pb.describe(space)
    assert (list_findings(description), description.problems) == (expected, [])


def test_position_longer_runs_and_values_that_several_fields_share_are_no_evidence(tmp_path):
    old = {"id": np.arange(300), "attendance": PRICES * 1000, "BWH": PRICES, "IWH": PRICES + 0.1}
    description = write(tmp_path, old, {"id": np.arange(300) * 10, "odds": PRICES / 10, "BWH": PRICES, "WHH": PRICES})
    assert description.suggest_transforms() == []
    assert {row["change"] for row in description.changes} == {"added", "removed"}


@pytest.mark.more
def test_a_profile_is_bounded_and_the_same_each_time(tmp_path):
    columns = {"n": np.arange(100_000), "place": [{"city": "Oslo"}, {"city": None}] * 50_000}
    number, city = write(tmp_path, columns).profiles
    assert [number, city] == list(pb.describe(tmp_path).profiles)
    assert (number["sampled"], number["median"]) == (4096, pytest.approx(50_000, rel=0.05))
    assert (city["field"], city["frequent"], city["nulls"]) == ("place.city", ["Oslo"], pytest.approx(2048, rel=0.1))


def test_check_suggests_the_same_and_the_report_shows_values_as_text(tmp_path, pbio):
    tags = ["<script>", "b", "c", "d", "e"] * 60
    description = write(tmp_path, {"p": PRICES, "tag": tags}, {"p": PRICES * 100, "label": tags})
    (entry,) = description.suggest_transforms()
    suggested = pbio("check", tmp_path / "0.ffs", tmp_path / "1.ffs", "--suggest").out
    assert json.dumps({"changes": entry["changes"]}) in suggested
    assert entry["changes"] == {"tag": "label", "p": "p / 100.0"}
    assert "&lt;script&gt;" in description.findings._repr_html_()


@pytest.mark.more
def test_a_version_that_begins_late_in_a_file_is_sampled(tmp_path):
    for name, values in (("t_s", np.tile(PRICES, 300)), ("t_ms", PRICES * 1000)):
        with pb.open_writer(tmp_path / "a.ffs", {"r": {name: "double"}}, append=True) as writer:
            writer.write(pa.table({name: values}))
    assert pb.describe(tmp_path).suggest_transforms() == [{"changes": {"t_s": "t_ms / 1000.0"}}]


def in_unit(name, values, unit):
    return pa.table([values], pa.schema([pa.field(name, pa.array(values).type, metadata={"units": unit})]))


@pytest.mark.more
@pytest.mark.parametrize("name", ["volt", "volt_mv", "battery"])
@pytest.mark.parametrize(("kind", "marker"), [(float, -999), (int, -1), (int, None)])
def test_declared_units_are_converted_around_markers(tmp_path, name, kind, marker):
    is_missing = (NOISE > 1) & (marker is not None)
    old, new = np.where(is_missing, -999, PRICES), np.where(is_missing, marker, (PRICES * 1000).round()).astype(kind)
    write(tmp_path, in_unit("volt", old, "V"), in_unit(name, new, "mV"))
    assert read_oldest(tmp_path)["volt"] == pytest.approx(np.tile(old, 2))
    assert read_latest(tmp_path)[name] == pytest.approx(np.tile(new, 2))


def test_a_name_that_returns_in_another_scale(tmp_path):
    write(tmp_path, {"fare": PRICES}, {"fare_cents": PRICES * 100}, {"fare": PRICES * 100, "more": NOISE})
    assert read_oldest(tmp_path)["fare"] == pytest.approx(np.tile(PRICES, 3))


def test_a_later_step_does_not_scale_a_marker(tmp_path):
    marked = np.where(NOISE > 1, -999, PRICES)
    write(tmp_path, {"fare": marked}, {"fare": PRICES, "more": NOISE}, {"fare_cents": PRICES * 100, "more": NOISE})
    assert read(tmp_path)["fare_cents"][:300] == pytest.approx(np.where(NOISE > 1, -999, PRICES * 100))
    description = pb.describe(tmp_path)
    assert "-999" in (suggestion := next(iter(description.findings))["suggestion"])
    assert any(json.loads(suggestion).items() <= entry.items() for entry in description.suggest_transforms())


def test_a_decimal_becomes_its_cents(tmp_path):
    dollars, cents = pa.array(PRICES).cast(pa.decimal128(10, 2)), (PRICES * 100).round().astype(int)
    write(tmp_path, {"fare": dollars}, {"fare_cents": cents})
    assert read(tmp_path) == {"fare": dollars.to_pylist() * 2, "fare_cents": [*cents] * 2}


@pytest.mark.more
def test_a_rename_inside_a_nullable_structure(tmp_path):
    old = [None, *({"dist_km": float(x), "n": 1} for x in (PRICES * 4).round())]
    new = [gps and {"dist_m": gps["dist_km"] * 1000, "n": 1} for gps in old]
    write(tmp_path, {"gps": old}, {"gps": new})
    assert read(tmp_path, readerFormat="oldest")["gps"] == old * 2
    assert read(tmp_path, readerFormat="latest")["gps"] == new * 2
    assert read(tmp_path)["gps"] == [a and a | b for a, b in zip(old, new, strict=True)] * 2


@pytest.mark.parametrize("name", ["fare", "fare_cents"])
def test_a_stream_restarts_with_the_suggestions_for_a_new_version(tmp_path, name):
    write(tmp_path, {"fare": PRICES})
    query = Query(tmp_path, schemaInference=True)
    rows = query.batch()
    pb.write(pa.table({name: PRICES * 100, "more": NOISE}), tmp_path / "1.ffs", formatName="r")
    transforms = json.dumps(pb.describe(tmp_path).suggest_transforms())
    rows += Query(tmp_path, query.offset, schemaInference=True, transforms=transforms, readerFormat="oldest").batch()
    assert [row["fare"] for row in rows] == pytest.approx(np.tile(PRICES, 2))


def test_saved_suggestions_stop_at_a_version_that_they_do_not_name(tmp_path, caplog):
    transforms = write(tmp_path, {"p": PRICES}, {"p": PRICES * 100, "a": NOISE}).suggest_transforms()
    pb.read_arrow(tmp_path, transforms=transforms, readerFormat="oldest")
    assert not caplog.text
    pb.write(pa.table({"p": PRICES * 100, "b": NOISE}), tmp_path / "2.ffs", formatName="r")
    with pytest.raises(pb.PbioError, match="PBIO_TWO_MEANINGS") as caught:
        pb.read_arrow(tmp_path, transforms=transforms, readerFormat="oldest")
    in_cents = ast.literal_eval(re.search(r"for r@2, give transforms=(\[.*?\}\])", caught.value.hint)[1])
    table = pb.read_arrow(tmp_path, transforms=transforms + in_cents, readerFormat=list_ids(tmp_path)[0])
    assert table["p"].to_pylist() == pytest.approx(np.tile(PRICES, 3))


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ({"level": PRICES}, {"level": PRICES * 1.609344}),
        ({"level_m": PRICES}, {"level_m": PRICES * 10}),
        ({"gdp_usd": PRICES}, {"gdp_eur": PRICES * 0.99}),
        ({"price": PRICES}, {"price": (PRICES * 11.5).astype(int)}),
        ({"shake": NOISE}, {"shake": NOISE * 10}),
        ({"time": PRICES, "way": PRICES}, {"time": PRICES * 10, "way": PRICES * 17}),
        ({"uptime": np.arange(1000, 1300)}, {"uptime": np.arange(1000, 1300) * 1000}),
        ({"stick": NOISE.clip(-1, 9)}, {"stick": np.where(NOISE > 1, np.nan, NOISE)}),
    ],
)
def test_other_circumstances_are_no_other_unit(tmp_path, old, new):
    assert write(tmp_path, old, new | {"more": NOISE > 0}).suggest_transforms() == []


def test_a_scale_is_doubtful_if_the_field_jumps_elsewhere_too(tmp_path):
    description = write(tmp_path, {"p": PRICES}, {"p": PRICES * 100, "a": NOISE}, {"p": PRICES * 3, "b": NOISE > 0})
    assert (list_findings(description), description.suggest_transforms()) == ([("p", "other scale")], [])


def test_a_rename_of_unknown_scale_is_shown_and_neither_copied_nor_dropped(tmp_path, pbio):
    description = write(
        tmp_path, {"n": [1] * 300, "alt": (PRICES * 400).astype(int)}, {"n": [1.0] * 300, "altitude_msl_m": PRICES}
    )
    assert (list_findings(description), description.suggest_transforms()) == ([("alt", "renamed")], [])
    assert '"alt":' not in pbio("check", tmp_path / "0.ffs", tmp_path / "1.ffs", "--suggest").out


@pytest.mark.parametrize(("old", "new"), [("rh", "humidity"), ("alt", "altitude_msl_m"), ("rate_rx", "rx_rate_avg")])
@pytest.mark.parametrize("value", [1, 1.0])
def test_a_hint_does_not_drop_a_renamed_field(tmp_path, old, new, value):
    write(tmp_path, {old: [value]}, {new: [1.0]})
    with pytest.raises(pb.PbioError, match=f'"{old}": "{new}"'):
        pb.read_arrow(tmp_path, readerFormat=list_ids(tmp_path)[0])


def test_the_report_does_not_fold_a_removal_away(tmp_path):
    added = {f"x{number}": [1] for number in range(30)}
    page = write(tmp_path, {"n": [1], "gone": ["a"]}, {"n": [1.0], **added}).changes._repr_html_()
    assert page.index(">removed<") < page.index(">retyped<") < page.index("<details")


def test_flags_lose_a_prefix(tmp_path):
    write(tmp_path, {"state_is_armed": [True], "state_is_home": [False]}, {"armed": [False], "home": [True]})
    assert read(tmp_path)["armed"] == [True, False]


@pytest.mark.more
def test_suggestions_serve_each_name_and_any_files(tmp_path):
    cents, flags = PRICES * 100, NOISE > 0
    versions = {
        "r": ({"p": PRICES}, {"p": cents, "a": flags}, {"p": cents, "b": flags}),
        "s": ({"fare": PRICES}, {"fare_cents": cents}, {"other": flags}),
        "t": ({"fare": cents}, {"fare_cents": cents}),
    }
    for name, tables in versions.items():
        for number, columns in enumerate(tables):
            pb.write(pa.table(columns), tmp_path / f"{name}{number}.ffs", formatName=name)
    options = {"transforms": json.dumps(pb.describe(tmp_path).suggest_transforms())}
    for path in tmp_path.glob("*.ffs"):
        (own,) = pb.read_formats(path)
        assert list(pb.read(path, readerFormat=own, **options)) == list(pb.read(path))
    for glob, column, values in (("r[02]*", "p", PRICES), ("s[01]*", "fare", PRICES), ("t*", "fare", cents)):
        streamed = Query(tmp_path / glob, schemaLocation=str(tmp_path / f"_{glob[0]}"), **options).batch()
        (first,) = pb.read_formats(tmp_path / f"{glob[0]}0.ffs")
        for rows in (pb.read(tmp_path / glob, readerFormat=first, onUnfilled="ignore", **options), streamed):
            assert [row[column] for row in rows] == pytest.approx(np.tile(values, 2))

"""`describe`, the report and the pictures take `transforms`. A right repair leaves no finding; a wrong one shows."""

import html
import json
import re
import shutil

import matplotlib.pyplot as plt
import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pb
from tests.explore.fleet import FIRST, HEADERS, SECOND, SOC, TEMP, VOLT, edit, write_fleet, write_log
from tests.explore.histories import write_history
from tests.explore.test_findings import NOISE, PRICES, list_findings, list_ids, write
from tests.selection import sample


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    return write_fleet(tmp_path_factory.mktemp("fleet"))


@pytest.fixture(autouse=True)
def _close_figures():
    yield
    plt.close("all")


def link(folder, changes):
    """The entry from the second type of a folder to its first."""
    old, new = list_ids(folder)
    return {"from": new, "to": old, "changes": changes}


def paste(description):
    return [json.loads(row["suggestion"]) for row in description.findings if row["suggestion"]]


def test_the_entries_of_all_findings_repair_three_firmwares(fleet):
    description = pb.describe(fleet, cHeader=HEADERS)
    assert sorted(list_findings(description)) == [("soc", "other scale"), ("temp", "renamed"), ("volt_mv", "renamed")]
    options = {"cHeader": HEADERS, "transforms": paste(description), "readerFormat": "v1/*", "strict": "all"}
    options |= {"onUnfilled": "warn", "truncatedTail": "ignore"}
    assert {(entry["from"], entry["to"]) for entry in options["transforms"]} == {("v2/*", "v1/*"), ("v3/*", "v2/*")}
    table = pb.read_arrow(fleet, recursiveFileLookup=True, **options)
    assert [table[name].to_pylist() for name in ("soc", "volt_mv", "temp")] == [[*x] * 6 for x in (SOC, VOLT, TEMP)]
    repaired = pb.describe(fleet, **options)
    assert (list_findings(repaired), repaired.suggest_transforms(), repaired.problems) == ([], [], [])
    assert "rejected" not in {row["outcome"] for row in repaired.readers}


@pytest.mark.more
def test_text_and_page_show_whole_entries(fleet):
    description = pb.describe(fleet, cHeader=HEADERS)
    printed = [json.loads(line) for line in repr(description.findings).splitlines() if line.startswith("{")]
    *single, whole = (
        json.loads(html.unescape(text)) for text in re.findall('entry">(.*?)</code>', description.to_html(), re.DOTALL)
    )
    assert single == paste(description)
    assert whole == description.suggest_transforms() == sorted(printed, key=lambda entry: entry["from"])


@pytest.mark.more
@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ([FIRST, SECOND], []),
        ([edit(FIRST, soc="round(soc / 100.0)"), SECOND], [("soc", "still jumps")]),
        ([edit(FIRST, soc="round(soc / 5.0)"), SECOND], [("soc", "still jumps")]),
        ([edit(FIRST, soc="soc * 10"), SECOND], [("soc", "still jumps")]),
        ([edit(FIRST, soc="soc / 1000"), SECOND], [("soc", "still jumps")]),
        ([FIRST | {"changes": {"fan": None}}, SECOND], [("soc", "still jumps")]),
        ([FIRST, edit(SECOND, volt_mv="ticks")], [("volt_mv", "still jumps")]),
        ([FIRST, edit(SECOND, volt_mv="round(volt_v)")], [("volt_mv", "still jumps")]),
        ([FIRST, edit(SECOND, soc="soc / 2")], [("soc", "still jumps")]),
        ([FIRST | {"upgrade": {"soc": "soc * 100"}}, SECOND], [("soc", "still jumps")]),
        ([FIRST, edit(SECOND, temp=None)], [("temp", "renamed")]),
    ],
)
def test_a_wrong_entry_for_c_logs_is_a_finding(fleet, entries, expected):
    description = pb.describe(fleet, cHeader=HEADERS, transforms=entries)
    assert (list_findings(description), description.problems) == (expected, [])


@pytest.mark.more
@pytest.mark.parametrize("headers", [HEADERS, {key: re.sub("///<.*", "", text) for key, text in HEADERS.items()}])
def test_a_header_without_logs_hides_neither_a_change_nor_a_wrong_entry(tmp_path, headers):
    shutil.rmtree(write_fleet(tmp_path) / "v2")
    options = {"cHeader": headers, "transforms": pb.describe(tmp_path, cHeader=headers).suggest_transforms()}
    table = pb.read_arrow(tmp_path, recursiveFileLookup=True, readerFormat="v1/*", strict="all", **options)
    assert [table[name].to_pylist() for name in ("soc", "volt_mv", "temp")] == [[*x] * 4 for x in (SOC, VOLT, TEMP)]
    assert list_findings(pb.describe(tmp_path, **options)) == []
    wrong = [edit(FIRST, soc="soc / 100"), edit(SECOND, volt_mv="ticks")]
    findings = list_findings(pb.describe(tmp_path, cHeader=headers, transforms=wrong))
    assert sorted(findings) == [("soc", "still jumps"), ("volt_mv", "still jumps")]


@pytest.mark.more
def test_a_rename_in_a_header_without_logs_is_weighed_by_the_logs_of_the_next(tmp_path):
    members = {"1": "int pressure_kpa;", "2": "float pressure_bar;", "3": "float pressure_bar; int more;"}
    headers = {name: f"struct s {{ unsigned seq; {text} }};" for name, text in members.items()}
    write_log(tmp_path / "1", "<Ii", range(len(SOC)), SOC + 400)
    write_log(tmp_path / "3", "<Ifi", range(len(SOC)), (SOC + 400) / 100, TEMP)
    steps = pb.describe(tmp_path, cHeader=headers).suggest_transforms()
    table = pb.read_arrow(tmp_path, cHeader=headers, transforms=steps, readerFormat="1", strict="all")
    assert table["pressure_kpa"].to_pylist() == [*SOC + 400] * 2


@pytest.mark.more
@pytest.mark.parametrize("given", [FIRST, SECOND])
def test_the_suggestions_complete_half_a_repair(fleet, given):
    (more,) = pb.describe(fleet, cHeader=HEADERS, transforms=[given]).suggest_transforms()
    assert list_findings(pb.describe(fleet, cHeader=HEADERS, transforms=[given, more])) == []


@pytest.mark.more
@pytest.mark.parametrize("order", [(0, 1, 2), (2, 1, 0), (1, 2, 0)])
@pytest.mark.parametrize(("divisor", "expected"), [(100, []), (10, [("fare", "still jumps")])])
def test_entries_without_types_are_checked_in_any_order_of_files(tmp_path, order, divisor, expected):
    versions = {"fare": PRICES}, {"fare_cents": PRICES * 100}, {"fare_cents": PRICES * 100, "tip": NOISE}
    write(tmp_path, *(versions[place] for place in order))
    description = pb.describe(tmp_path, transforms=[{"changes": {"fare": f"fare_cents / {divisor}.0"}}])
    assert (list_findings(description), description.problems) == (expected, [])
    assert f"fare = fare_cents / {divisor}" in {row["formula"] for row in description.changes}
    assert "Not used" not in description.to_html()


@pytest.mark.more
@pytest.mark.parametrize(("factor", "expected"), [(1000, []), (100, [("gps.dist_km", "still jumps")])])
def test_a_nested_member_with_nulls_is_checked(tmp_path, factor, expected):
    old = [None, *({"dist_km": x, "n": 1} for x in PRICES)]
    write(tmp_path, {"gps": old}, {"gps": [gps and {"dist_m": gps["dist_km"] * 1000, "n": 1} for gps in old]})
    entry = link(tmp_path, {"gps.dist_km": f"gps.dist_m / {factor}"})
    assert list_findings(pb.describe(tmp_path, transforms=[entry])) == expected


@pytest.mark.more
def test_a_marker_is_a_finding_until_an_entry_converts_it(tmp_path):
    new = {"rain": pa.array(PRICES, mask=NOISE > 1), "ok": NOISE > 0}
    entries = paste(write(tmp_path, {"rain": np.where(NOISE > 1, -999, PRICES)}, new))
    assert list_findings(pb.describe(tmp_path, transforms=entries)) == []
    idle = [link(tmp_path, {})]
    assert list_findings(pb.describe(tmp_path, transforms=idle)) == [("rain", "null marker")]


@pytest.mark.more
def test_a_renamed_counter_may_outgrow_its_old_type(tmp_path):
    counts = np.arange(300)
    write(tmp_path, {"cnt": (counts + 65_000).astype("uint16")}, {"count": (counts + 65_300).astype("uint32")})
    description = pb.describe(tmp_path, transforms=[link(tmp_path, {"cnt": "count"})])
    assert (list_findings(description), description.problems) == ([], [])


@pytest.mark.more
@pytest.mark.parametrize(("change", "expected"), [("mm / 100", [("m", "still jumps")]), ("mm / 1000", [])])
def test_an_entry_takes_the_place_of_a_stored_step(tmp_path, change, expected):
    space, old = pb.ChannelSpace.create(tmp_path), {"r": {"m": "double"}}
    space.create_channel("c", old).submit([{"m": x} for x in PRICES])
    space.evolve_channel("c", pb.evolve(old, {"r": {"mm": "double"}}, changes={"m": "mm / 10"}))
    space.channel("c").submit([{"mm": 1000 * x} for x in PRICES])
    description = pb.describe(space, transforms=[{"from": "r@2", "to": "r@1", "changes": {"m": change}}])
    assert (list_findings(description), description.problems) == (expected, [])


def test_entries_that_a_read_refuses_are_not_passed_over(tmp_path):
    write(tmp_path, {"fare": [1.0]}, {"cents": [100.0]})
    with pytest.raises(pb.PbioError, match="PBIO_BAD_PROGRAM"):
        pb.describe(tmp_path, transforms=[link(tmp_path, {"fare": "cent"})])
    (problem,) = pb.describe(tmp_path, transforms=[{"changes": {"fair": "cents"}}]).problems
    assert "PBIO_UNUSED_TRANSFORM" in problem


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(12), in_ci=2))
def test_pasted_entries_of_a_drawn_history_leave_no_sure_finding(tmp_path, seed):
    write_history(tmp_path / "h", seed)
    description = pb.describe(tmp_path / "h")
    for entries in (*([entry] for entry in paste(description)), paste(description)):
        assert pb.describe(tmp_path / "h", transforms=entries).problems == []
    options = {"transforms": description.suggest_transforms(), "onUnfilled": "ignore", "mismatchThreshold": 1}
    assert pb.read_arrow(tmp_path / "h", readerFormat=list_ids(tmp_path / "h")[0], **options).num_rows
    unrepaired = {(row["new"], row["field"]) for row in description.findings if not row["suggestion"]}
    repaired = pb.describe(tmp_path / "h", transforms=description.suggest_transforms())
    assert [row for row in repaired.findings if (row["new"], row["field"]) not in unrepaired] == []
    assert repaired.problems == []


@pytest.mark.more
@pytest.mark.parametrize(
    ("options", "greatest"),
    [
        ({}, [95, 950, 950]),
        ({"transforms": [FIRST, SECOND]}, [95, 95, 95]),
        ({"transforms": [FIRST, SECOND], "readerFormat": "v3/*"}, [950, 950, 950]),
    ],
)
def test_the_values_are_drawn_before_and_after_a_repair(fleet, options, greatest):
    stored, read, *_ = pb.explore.values_plot(fleet, "soc", cHeader=HEADERS, **options).axes
    assert [line.get_ydata().max() for line in stored.lines] == [95, 950, 950]
    assert [line.get_ydata().max() for line in read.lines] == greatest


@pytest.mark.more
def test_the_pictures_of_versions_show_the_entries(fleet):
    options = {"cHeader": HEADERS, "transforms": [FIRST, SECOND]}
    for draw in (pb.explore.lineage_plot, pb.explore.presence_timeline):
        words = " ".join(text.get_text() for text in draw(fleet, **options).texts).split()
        assert "f(volt_v)" in words
    assert len(pb.explore.score_map(fleet, **options).get_yticks()) == 3


@pytest.mark.parametrize("draw", [pb.explore.lineage_plot, pb.explore.presence_timeline, pb.explore.score_map])
def test_a_picture_of_formats_refuses_options(draw):
    with pytest.raises(pb.PbioError, match="PBIO_BAD_OPTION"):
        draw([pb.Format.of({"r": {"a": "int32"}})], transforms=[FIRST])


@pytest.mark.more
def test_the_report_takes_transforms(fleet, tmp_path, pbio):
    for entries, is_wrong in (([FIRST, SECOND], False), ([edit(FIRST, soc="soc / 100"), SECOND], True)):
        (tmp_path / "t.json").write_text(json.dumps(entries))
        flags = "--c-header", json.dumps(HEADERS), "--transforms", f"@{tmp_path / 't.json'}"
        page = pbio("report", fleet, "-o", "-", *flags).out
        assert ("still jumps" in page, "Transform to @2" in page) == (is_wrong, True)

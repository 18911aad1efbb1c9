"""Descriptions, pictures and notebooks show what a step does to the values of a field."""

from __future__ import annotations

import random
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pyarrow as pa
import pytest
from matplotlib import pyplot
from matplotlib.text import Text

import pbio_spark as pbio
from pbio_spark.explore import lineage_plot, presence_timeline, values_plot
from tests.explore.test_room import flaws

REAL, ODD = "float64", "<b>$a_$"
FRACTION = pbio.Format.of({"node": {"at": "timestamp", "load": REAL, "host": "string"}})
PERCENT = pbio.evolve(
    FRACTION,
    {"node": {"at": "timestamp", "busy": {"type": REAL, "units": ODD}, "host": "string"}},
    changes={"load": "busy / 100.0"},
)
EVENTS = [
    (form, {"at": datetime(2025, 1, day, tzinfo=UTC), "host": "a", **value})
    for day, (form, value) in enumerate(
        [(FRACTION, {"load": 0.25}), (PERCENT, {"busy": 50.0}), (FRACTION, {"load": 0.75})], 1
    )
]


@pytest.fixture(autouse=True)
def closed() -> Iterator[None]:
    pyplot.switch_backend("agg")
    yield
    pyplot.close("all")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    for number, (form, event) in enumerate(EVENTS):
        with pbio.open_writer(tmp_path / f"{number}.ffs", form) as writer:
            writer.write(event)
    return tmp_path


@pytest.fixture
def space(tmp_path: Path) -> pbio.ChannelSpace:
    space = pbio.ChannelSpace.create(tmp_path / "space")
    channel = space.create_channel("nodes", FRACTION)
    space.evolve_channel("nodes", PERCENT)
    for form, event in EVENTS:
        channel.submit(event, format=form)
    return space


def dots_of(figure: Any) -> list[dict[str, list[tuple[float, float]]]]:
    """For both panels, the dots of each version."""
    return [{line.get_label(): list(map(tuple, line.get_xydata())) for line in ax.lines} for ax in figure.axes[:2]]


def texts_of(drawn: Any) -> set[str]:
    return {text.get_text() for text in drawn.findobj(Text)}


def test_each_declared_change_has_a_formula() -> None:
    old = {"a": REAL, "b": REAL, "c": REAL, "lat": REAL, "free": "uint32", "sum": REAL, "lost": REAL, "n": "int32"}
    new = {"a": REAL, "b": REAL, "c": REAL, "gps": "fix", "all": "uint32", "used": "uint32", "lost": REAL, "n": "int64"}
    changes = {"a": "b", "b": "a - 273.15", "c": "c / 100.0", "lat": "gps.lat", "free": "all - used", "lost": None}
    code = "{ if (new.a > 0) old.sum = new.a + new.b; }"
    form = pbio.evolve({"r": old}, {"r": new, "fix": {"lat": REAL}}, code, changes=changes)
    rows = pbio.describe(pbio.MemoryStore([form, *form.history])).changes
    assert [(row["field"], row["change"], row["formula"]) for row in rows if row["change"] != "added"] == [
        ("a", "renamed", "a = b"),
        *[("b", kind, "b = a - 273.15") for kind in ("renamed", "shifted")],
        ("c", "rescaled", "c = c / 100"),
        ("lat", "renamed", "lat = gps.lat"),
        *[("free", "removed", None), ("free", "computed", "free = all - used")],
        *[("sum", "removed", None), ("sum", "computed", "sum = f(a, b)")],
        ("lost", "unwritten", None),
        ("n", "retyped", None),
    ]
    assert "<details>" in rows._repr_html_()


def test_pictures_of_formats_show_the_formula_and_keep_the_row_of_a_field() -> None:
    assert "load = busy / 100" in texts_of(lineage_plot([FRACTION, PERCENT]))
    ax = presence_timeline([FRACTION, PERCENT])
    assert [label.get_text() for label in ax.get_yticklabels()] == ["at", "load → busy", "host"]
    assert f"float64 in {ODD}\nload = busy / 100" in texts_of(ax)


@pytest.mark.more
def test_values_are_drawn_as_stored_and_as_a_folder_is_read(folder: Path) -> None:
    figure = values_plot(folder, "load")
    old = {"node@1": [(0, 0.25), (2, 0.75)]}
    assert dots_of(figure) == [old | {"node@2": [(1, 50)]}, old | {"node@2": [(1, 0.5)]}]
    assert f"@2: busy in {ODD}" in texts_of(figure)
    assert flaws(figure.axes[0]) == []  # which also fails for a unit that is taken for a formula
    page = pbio.describe(folder).to_html()
    assert (page.count("<svg"), ODD in page) == (2, False)
    assert "<small>node@1</small>" in (shown := pbio.scan(folder)._repr_html_())
    assert "<small>&lt;b&gt;$a_$</small><br><small>node@2</small>" in shown


@pytest.mark.more
def test_a_time_is_drawn_with_its_unit(space: pbio.ChannelSpace) -> None:
    assert [ax.get_ylabel() for ax in values_plot(space, "at").axes[:2]] == ["at in seconds since 1970"] * 2


def test_values_of_a_channel_are_drawn_in_its_current_version(space: pbio.ChannelSpace) -> None:
    stored, read = dots_of(values_plot(space, "load", "at"))
    day = 20_089  # 2025-01-01
    assert stored == {"node@1": [(day, 0.25), (day + 2, 0.75)], "node@2": [(day + 1, 50)]}
    assert read == {"node@1": [(day, 25), (day + 2, 75)], "node@2": [(day + 1, 50)]}


def test_a_rename_that_nobody_declared_leaves_the_reader_without_values(tmp_path: Path) -> None:
    pbio.write(pa.table({"temp": [[1.0, 2.0], None, [3.0]]}), tmp_path / "1.ffs", formatName="r")
    pbio.write(pa.table({"Temp_": [[4.0]]}), tmp_path / "2.ffs", formatName="r")
    figure, old = values_plot(tmp_path, "temp"), {"r@1": [(0, 1), (0, 2), (2, 3)]}
    assert dots_of(figure) == [old | {"r@2": [(3, 4)]}, old | {"r@2": []}]
    assert "No value from @2.\nNulls in the sample: 1 from @1." in texts_of(figure)


def test_what_cannot_be_drawn_is_refused(folder: Path) -> None:
    pbio.write(pa.table({"at": [1]}), folder / "other.ffs", formatName="other")
    for field, code in (("laod", "UNKNOWN_COLUMN"), ("host", "BAD_VALUE"), ("at", "SEVERAL_FORMATS")):
        with pytest.raises(pbio.PbioError) as caught:
            values_plot(folder, field)
        assert caught.value.code == f"PBIO_{code}"


def test_a_channel_and_a_space_show_types_versions_and_subscribers(space: pbio.ChannelSpace) -> None:
    channel = space.channel("nodes")
    with channel.subscribe(name=ODD, start="earliest"):
        of_channel, of_space = channel._repr_html_(), space._repr_html_()
    odd = "&lt;b&gt;$a_$"
    assert f"<td>busy</td><td></td><td>float64 in {odd}</td>" in of_channel
    assert all(text in of_channel for text in ("<th>node@1</th><th>node@2 (current)", f"<td>{odd}</td><td>3</td>"))
    assert f"<td>nodes</td><td>node@2</td><td>2</td><td>3</td><td></td><td>{odd}</td>" in of_space
    assert "<td>node@2</td><td>load = busy / 100</td>" in of_channel
    assert repr(channel) == "<Channel 'nodes'>"


def test_no_rename_is_suggested_by_its_name_if_another_field_has_the_values(tmp_path: Path) -> None:
    draw = random.Random(3)
    opened = [int(draw.lognormvariate(4, 1)) for _ in range(600)]
    net = [round(count * draw.uniform(0.7, 1)) for count in opened]
    pbio.write(pa.table({"new_open_tickets": net}), tmp_path / "1.ffs", formatName="desk")
    pbio.write(pa.table({"backlog_change": net, "new_tickets": opened}), tmp_path / "2.ffs", formatName="desk")
    description = pbio.describe(tmp_path)
    assert description.suggest_transforms() == []
    assert ["backlog_change" in row["evidence"] for row in description.findings] == [True]


@pytest.mark.more
def test_values_plot_marks_and_counts_nulls(tmp_path):
    pbio.write(pa.table({"fare": [5.0, None, 6.0, None]}), tmp_path / "trips.ffs")
    figure = values_plot(tmp_path, "fare")
    for panel in figure.axes[:2]:
        assert [stroke[0, 0] for stroke in panel.collections[0].get_segments()] == [1, 3]
        assert panel.get_xlim()[1] >= 3
        assert panel.get_ylim()[0] > 4
    assert any(text.get_text().startswith("Nulls in the sample: 2 ") for text in figure.findobj(Text))
    assert not flaws(figure)


def test_a_version_that_is_written_with_masks_is_listed_once(tmp_path):
    rows = pa.Table.from_pylist([EVENTS[1][1], EVENTS[1][1] | {"busy": None}])
    pbio.write(rows, tmp_path / "nodes", writeFormat=PERCENT, nulls="mask")
    versions = pbio.describe(tmp_path / "nodes").versions
    assert [(row["version"], row["records"]) for row in versions] == [("node@1", 0), ("node@2", 2)]

"""`describe` says what files, spaces and stores hold, and its matrix agrees with real reads."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import fsspec
import pytest

import pbio_spark as pbio
from pbio_spark import Format, PbioError
from tests.command import Ran
from tests.explore.samples import BACK, FIRST, ODD, SECOND, THIRD, many, odd, three, write


def columns(part: Any, names: str) -> list[tuple[Any, ...]]:
    return list(part.to_pandas()[names.split()].itertuples(index=False, name=None))


def form(fields: dict[str, Any], name: str = "T") -> Format:
    return Format.of(pbio.parse_record({name: fields}))


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return three(tmp_path_factory.mktemp("three"))


def test_versions_have_machines_records_and_files(folder: Path) -> None:
    """No transform links the first type, so it takes no number from the two that one links."""
    assert columns(pbio.describe(folder).versions, "version machine records found_in") == [
        ("Reading@4", "be32", 2, ["1.ffs"]),
        ("Reading@1", "le32", 3, ["2.ffs.gz"]),
        ("Reading@1", "le64", 4, ["3.ffs.zst"]),
        ("Reading@2", "le64", 5, ["later/4.ffs"]),
    ]
    assert len(pbio.describe(folder, recursiveFileLookup=False).versions) == 3
    assert columns(pbio.describe(folder / "*.gz").versions, "records found_in") == [(3, ["2.ffs.gz"])]


def test_bytes_are_those_of_pbio_formats(folder: Path, request: pytest.FixtureRequest) -> None:
    command: Callable[..., Ran] = request.getfixturevalue("pbio")
    listed = map(json.loads, command("formats", "--json", folder).out.splitlines())
    assert columns(pbio.describe(folder).versions, "format_id bytes") == [(one["id"], one["bytes"]) for one in listed]


def test_each_step_has_its_changes_and_its_transform(folder: Path) -> None:
    assert [tuple(row.values()) for row in pbio.describe(folder).changes] == [
        ("Reading@4", "Reading@1", "flag", "removed", "int16", None, None, None),
        ("Reading@4", "Reading@1", "place", "added", None, "string", None, None),
        ("Reading@1", "Reading@2", "station", "retyped", "int32", "int64", BACK, None),
        ("Reading@1", "Reading@2", "temp", "other unit", "C", "K", BACK, None),
        ("Reading@1", "Reading@2", "temp", "shifted", "float32", "float32", BACK, "temp = temp - 273"),
        ("Reading@1", "Reading@2", "place", "renamed", "place", "places", BACK, "place = places"),
    ]


def test_readers_know_what_they_lose_and_why(folder: Path) -> None:
    rows = {(row["writer"][-1], row["reader"][-1]): row for row in pbio.describe(folder).readers}
    assert [rows["2", "1"][name] for name in ("outcome", "route", "lost")] == ["lossy", ["Reading@1"], ["station"]]
    assert "station: not every int64 fits int32" in rows["2", "1"]["why"]
    assert [rows["4", "1"][name] for name in ("outcome", "lost", "ignored")] == ["lossy", ["place"], ["flag"]]
    assert [rows["1", "2"][name] for name in ("outcome", "route")] == ["complete", ["Reading@2"]]
    assert "a derived transform converts the records" in rows["1", "2"]["why"]
    assert {rows[n, n]["outcome"] for n in "412"} == {"complete"}


@pytest.mark.parametrize(
    ("sent", "outcome"),
    [
        ({"a": "int16", "b": "int32", "temp": "int32", "more": "int32"}, "complete"),
        ({"a": "int32", "b": "int32", "Temp": "int32"}, "complete"),
        ({"a": "int32", "b": "int32", "temp_k": "int64"}, "lossy"),
        ({"a": "int32", "b": "int32", "temp": "string"}, "rejected"),
        ({"a": "int32"}, "rejected"),
    ],
)
def test_the_outcome_is_that_of_a_read(tmp_path: Path, sent: dict[str, str], outcome: str) -> None:
    reader = form({"a": "int32", "b": "int32", "temp": "int32"})
    write(tmp_path / "1.ffs", reader)
    write(tmp_path / "2.ffs", form(sent))
    [row] = [row for row in pbio.describe(tmp_path).readers if (row["writer"], row["reader"]) == ("T@2", "T@1")]
    assert row["outcome"] == outcome
    if outcome == "rejected":
        with pytest.raises(PbioError):
            pbio.read_arrow(tmp_path / "2.ffs", readerFormat=reader.record)
    else:
        [got] = pbio.read(tmp_path / "2.ffs", readerFormat=reader.record, onUnfilled="ignore")
        assert row["lost"] == [name for name, value in got.items() if value is None]


def test_the_remedy_of_a_rejection_lets_the_read_succeed(tmp_path: Path) -> None:
    write(tmp_path / "1.ffs", form({"id": "int32", "temp": "int32", "rain": "int32"}))
    write(tmp_path / "2.ffs", form({"id": "int32", "temperature": "int32", "rainfall": "int32"}))
    remedies = {(row["writer"], row["reader"]): row["remedy"] for row in pbio.describe(tmp_path).readers}
    assert remedies["T@1", "T@1"] is None
    transforms = json.loads(re.search(r"\[.*?\]", remedies["T@2", "T@1"])[0])
    with pytest.raises(PbioError, match="PBIO_REJECTED"):
        pbio.read_arrow(tmp_path, readerFormat=transforms[0]["to"])
    assert list(pbio.read(tmp_path, readerFormat="T@1", transforms=transforms)) == [{"id": 1, "temp": 1, "rain": 1}] * 2


def test_types_are_spelled_as_they_were_declared() -> None:
    added = {"at": "timestamp", "data": "binary", "values": "float64[]", "day": "*date"}
    old, new = form({"price": "decimal(12,2)"}), form({"price": "decimal(14,2)", **added})
    description = pbio.describe(pbio.MemoryStore([old, new]))
    assert {row["field"]: row["after"] for row in description.changes} == {"price": "decimal(14,2)", **added}
    assert {row["field"]: row["type"] for row in description.layouts}.items() >= added.items()
    assert "not every decimal(14,2) fits decimal(12,2)" in description.to_html()


def test_a_transform_to_a_missing_format_is_named_as_unused() -> None:
    found = pbio.describe(pbio.MemoryStore([FIRST, Format.from_body(THIRD.body)]))
    [why] = [row["why"] for row in found.readers if (row["writer"], row["reader"]) == ("Reading@2", "Reading@1")]
    assert why.endswith(f"format {SECOND.id.hex()}: its description is missing; transforms lead to it from Reading@2")


def test_layouts_cover_every_byte_on_each_machine(folder: Path) -> None:
    rows = [row for row in pbio.describe(folder).layouts if row["version"] == "Reading@1"]
    assert [(row["machine"], row["field"], row["offset"], row["size"]) for row in rows] == [
        *(("le32", "station", 0, 4), ("le32", "temp", 4, 4), ("le32", "place", 8, 4)),
        *(("le64", "station", 0, 4), ("le64", "temp", 4, 4), ("le64", "place", 8, 8)),
    ]
    last = list(pbio.describe(folder / "1.ffs").layouts)[-1]
    assert (last["field"], last["offset"], last["size"]) == (None, 10, 2)


def test_a_space_is_counted_from_its_log(tmp_path: Path) -> None:
    space = pbio.ChannelSpace.create(tmp_path / "space")
    event = {"station": 1, "temp": 1, "place": "roof"}
    for name in ("roof", "gone"):
        space.create_channel(name, SECOND).submit([event] * 3, format=SECOND)
    space.drop_channel("gone")
    for given in (space, tmp_path / "space"):
        counted = [row for row in columns(pbio.describe(given).versions, "records bytes found_in") if row[0]]
        assert counted == [(3, 3 * len(pbio.encode(SECOND, event)), ["roof"])]


def test_records_whose_format_is_in_a_store_need_it(tmp_path: Path) -> None:
    write(tmp_path / "a.ffs", FIRST, 2)
    data = (tmp_path / "a.ffs").read_bytes()
    start = data.index(FIRST.id) - 8
    (tmp_path / "a.ffs").write_bytes(data[:start] + data[start + 8 + len(FIRST.id) + len(FIRST.body) :])
    with pytest.raises(PbioError, match=r"PBIO_UNKNOWN_FORMAT(.|\n)*formatStore"):
        pbio.describe(tmp_path)
    pbio.FolderStore(tmp_path).put(FIRST)
    assert columns(pbio.describe(tmp_path).versions, "records found_in") == [(2, ["a.ffs"])]


def test_a_store_has_versions_without_records(tmp_path: Path) -> None:
    store = pbio.FolderStore(tmp_path)
    store.put(Format.from_body(THIRD.body))
    assert SECOND.id.hex() in pbio.describe(store).problems[0]
    store.put(SECOND)
    for given in (store, tmp_path, tmp_path / "_formats", pbio.MemoryStore(store)):
        found = pbio.describe(given)
        assert columns(found.versions, "format_id records") == [(SECOND.id.hex(), 0), (THIRD.id.hex(), 0)]
        assert (len(found.changes), found.problems) == (4, [])
        assert "Transform to @1" in found.to_html()


def test_a_store_supplies_the_formats_that_files_lack(tmp_path: Path) -> None:
    write(tmp_path / "a.ffs", THIRD)
    pbio.FolderStore(tmp_path / "_store").put(SECOND)
    found = pbio.describe(tmp_path / "a.ffs", formatStore=str(tmp_path / "_store"))
    assert (columns(found.versions, "version records"), found.problems) == ([("Reading@1", 0), ("Reading@2", 1)], [])


def test_a_url_is_a_place(folder: Path) -> None:
    memory = fsspec.filesystem("memory")
    memory.pipe_file("/described/a.ffs.gz", (folder / "2.ffs.gz").read_bytes())
    try:
        assert columns(pbio.describe("memory://described").versions, "records found_in") == [(3, ["a.ffs.gz"])]
    finally:
        memory.rm("/described", recursive=True)


def test_what_cannot_be_read_is_a_problem(tmp_path: Path) -> None:
    (tmp_path / "notes.txt").write_text("These are no records.")
    with pytest.raises(PbioError, match="PBIO_NOT_FFS"):
        pbio.describe(tmp_path)
    write(tmp_path / "cut.ffs", FIRST, 3)
    (tmp_path / "cut.ffs").write_bytes((tmp_path / "cut.ffs").read_bytes()[:-2])
    (tmp_path / "empty.ffs").touch()
    found = pbio.describe(tmp_path)
    assert columns(found.versions, "records") == [(2,)]
    assert [problem.rpartition(" ")[2] for problem in found.problems] == ["[PBIO_TRUNCATED]", "[PBIO_NOT_FFS]"]
    assert "cut.ffs" in repr(found)
    assert "This description is incomplete" in found._repr_html_()


def test_a_transform_may_change_the_name_and_unrelated_types_are_not_compared() -> None:
    old = form({"a": "int32"}, "Old")
    new = pbio.evolve(old, form({"b": "int32"}, "New"), "{ old.a = new.b; }")
    found = pbio.describe(pbio.MemoryStore([old, form({"a": "int32"}), new]))
    assert columns(found.readers, "writer reader outcome") == [
        *(("Old@1", "Old@1", "complete"), ("Old@1", "New@1", "complete")),
        *(("New@1", "Old@1", "complete"), ("New@1", "New@1", "complete"), ("T@1", "T@1", "complete")),
    ]


def test_only_the_newest_of_very_many_versions_are_compared(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pbio_spark.explore.survey.MOST_COMPARED", 2)
    found = pbio.describe(many(tmp_path, 3))
    assert {row["writer"] for row in found.readers} == {"Telemetry@2", "Telemetry@3"}
    assert found.problems == ["only the newest 2 of the 3 versions of Telemetry are compared"]


def test_names_stay_text_in_tables_and_terminals(tmp_path: Path) -> None:
    found = pbio.describe(odd(tmp_path / "odd"))
    assert {row["field"] for row in found.layouts} == set(ODD)
    assert "\x1b" not in repr(found) + repr(found.readers) + repr(found.layouts)
    for shown in (found, found.versions, found.changes, found.readers, found.layouts):
        assert "&lt;i&gt;$a_$" in shown._repr_html_()
        assert "<img" not in shown._repr_html_()


@pytest.mark.parametrize(
    ("path", "options", "code"),
    [
        ("", {}, "PBIO_NO_SCHEMA"),
        ("nowhere", {}, "PBIO_PATH_NOT_FOUND"),
        (7, {}, "PBIO_BAD_PATH"),
        ("", {"predicate": "a > 1"}, "PBIO_BAD_OPTION"),
        ("", {"formatStor": "x"}, "PBIO_UNKNOWN_OPTION"),
    ],
)
def test_wrong_arguments_are_refused(tmp_path: Path, path: Any, options: dict[str, str], code: str) -> None:
    with pytest.raises(PbioError, match=code):
        pbio.describe(tmp_path / path if isinstance(path, str) else path, **options)


def test_only_to_pandas_needs_pandas(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pandas", None)
    found = pbio.describe(folder)
    assert "Reading@2" in found.to_html()
    with pytest.raises(PbioError, match="PBIO_MISSING_EXTRA"):
        found.versions.to_pandas()


def test_events_that_a_space_no_longer_keeps_do_not_count(tmp_path: Path) -> None:
    space = pbio.ChannelSpace.create(tmp_path / "space")
    event = {"station": 1, "temp": 1, "place": "roof"}
    for name, keep in (("kept", "always"), ("passing", timedelta(microseconds=1))):
        channel = space.create_channel(name, SECOND, keep=keep)
        for _ in range(2):
            channel.submit(event, format=SECOND)
    space.compact()
    space.vacuum(grace=0, linger=0)
    assert [row for row in columns(pbio.describe(space).versions, "records found_in") if row[0]] == [(2, ["kept"])]

"""`describe` and `pbio report` take what a table takes: raw C records, chosen channels, a format name."""

from __future__ import annotations

import gzip
import struct
from pathlib import Path

import pytest

from pbio_spark import ChannelSpace, Format, MemoryStore, PbioError, describe, parse_record
from tests.explore.samples import FIRST, SECOND, THIRD, write

OLD, NEW = "struct sample { int id; };", "struct sample { int id; short volts; unsigned flag : 1; };"
OTHER = Format.of(parse_record({"Other": {"n": "int32"}}))
EVENT = {"station": 1, "temp": 1, "place": "roof"}


def versions(place, **options):
    rows = describe(place, **options).versions
    return [(row["version"], row["records"], row["found_in"]) for row in rows]


@pytest.fixture
def logs(tmp_path):
    for name in ("v1", "v2"):
        (tmp_path / "logs" / name).mkdir(parents=True)
    (tmp_path / "logs/v1/a.bin").write_bytes(b"HEAD" + struct.pack(">3i", 1, 2, 3))
    (tmp_path / "logs/v2/b.bin.gz").write_bytes(gzip.compress(b"HEAD" + bytes(16)))
    return tmp_path / "logs"


@pytest.fixture
def space(tmp_path):
    space = ChannelSpace.create(tmp_path / "space")
    space.create_channel("north", SECOND).submit([EVENT] * 2)
    space.create_channel("south", SECOND).submit([EVENT] * 3)
    space.create_channel("newer", THIRD)
    space.create_channel("other", OTHER).submit({"n": 1})
    return space


@pytest.mark.more
def test_raw_records_have_versions_counts_and_changes(logs):
    description = describe(logs, cHeader={"v1/*": OLD, "v2/*": NEW}, machine="sparc", skipBytes=4)
    assert [(row["version"], row["machine"], row["records"], row["bytes"]) for row in description.versions] == [
        ("sample@1", "be32", 3, 12),
        ("sample@2", "be32", 2, 16),
    ]
    assert [(row["field"], row["change"]) for row in description.changes] == [("volts", "added"), ("flag", "added")]
    assert description.problems == []


@pytest.mark.more
def test_a_torn_raw_file_is_counted_as_far_as_it_goes(logs):
    description = describe(logs / "v1", cHeader=OLD, skipBytes=2)
    assert [row["records"] for row in description.versions] == [3]
    assert ["a.bin" in problem and "PBIO_TRUNCATED" in problem for problem in description.problems] == [True]


def test_channels_are_chosen_as_for_a_table(space):
    for place in (space, space.root):
        assert versions(place, channel="south") == [("Reading@1", 3, ["south"])]
        assert versions(place, channelPattern=".*th") == [("Reading@1", 5, ["north", "south"])]
        assert versions(place, channels=["newer"]) == [("Reading@1", 0, []), ("Reading@2", 0, [])]


def test_a_name_chooses_formats(tmp_path, space):
    (folder := tmp_path / "files").mkdir()
    write(folder / "1.ffs", FIRST, 2)
    write(folder / "2.ffs", OTHER, 3)
    assert versions(folder, formatName="Other") == [("Other@1", 3, ["2.ffs"])]
    assert versions(space, formatName="Other") == [("Other@1", 1, ["other"])]
    assert versions(MemoryStore([THIRD, OTHER]), formatId=THIRD.id) == [("Reading@1", 0, []), ("Reading@2", 0, [])]


def test_what_is_not_there_is_an_error(logs, space):
    for place, options, message in [
        (space, {"channel": "soutj"}, "PBIO_UNKNOWN_CHANNEL.*did you mean 'south'"),
        (space, {"channelPattern": "x"}, "PBIO_NO_SCHEMA.*no channel"),
        (space, {"formatName": "Othre"}, "PBIO_NO_SCHEMA.*did you mean 'Other'"),
        (space, {"cHeader": OLD}, "PBIO_BAD_OPTION"),
        (logs, {"channel": "south"}, "PBIO_NO_SPACE"),
        (space.formats, {"channel": "south"}, "PBIO_BAD_OPTION.*no channels"),
        (Path(__file__).parents[1] / "golden/bp5/scalars.bp", {}, "PBIO_NOT_FFS.*rows=variables"),
    ]:
        with pytest.raises(PbioError, match=f"(?s){message}"):
            describe(place, **options)


def test_the_report_takes_them_as_flags(pbio, logs, space, tmp_path):
    for arguments, summary in [
        ((logs / "v1", "--c-header", OLD, "--machine", "sparc", "--skip-bytes", "4"), "1 version, 3 records"),
        ((space.root, "--channel", "north", "--channel", "other"), "2 versions, 3 records"),
        ((space.root, "--channel-pattern", ".*th"), "1 version, 5 records"),
        ((space.root, "--name", "Other"), "1 version, 1 record"),
    ]:
        assert pbio("report", *arguments, "-o", tmp_path / "report.html").out.endswith(f": {summary}\n")

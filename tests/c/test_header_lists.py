"""With a list in `cHeader`, each log is read with the one header that fits its bytes, and never with a guess."""

import gzip
import json
import random
import struct
from itertools import permutations
from pathlib import Path

import numpy as np
import pytest

import pbio_spark as pbio
from tests.c.fleets import HEADERS, draw_fleet, draw_log, pack_log
from tests.selection import LONG

PATHS = list(HEADERS)


@pytest.fixture
def logs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for path, text in HEADERS.items():
        Path(path).write_text(text)
    (folder := tmp_path / "logs").mkdir()
    for name, version in (("a.bin", 3), ("b.bin", 1), ("c.bin", 2)):
        (folder / name).write_bytes(pack_log(version, 1000 * version, 1000 * version + 240))
    return folder


def read(logs, **options):
    return pbio.read_arrow(logs, **{"cHeader": PATHS, "strict": "all", **options}).sort_by("seq")


def refuse(logs, **options):
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION") as refusal:
        read(logs, **options)
    return refusal.value


def test_a_list_gives_the_rows_and_the_ids_that_patterns_give(logs):
    patterns = {"b.bin": "v1.h", "c.bin": "v2.h", "a.bin": "v3.h"}
    table = read(logs)
    assert table["seq"].to_pylist() == [seq for first in (1000, 2000, 3000) for seq in range(first, first + 240)]
    assert table.equals(read(logs, cHeader=patterns))
    assert list(pbio.describe(logs, cHeader=PATHS).versions) == list(pbio.describe(logs, cHeader=patterns).versions)
    assert pbio.scan(logs, cHeader=PATHS).count() == 720


@pytest.mark.parametrize(
    "spell",
    [json.dumps, repr, tuple, lambda paths: list(map(Path, paths)), lambda paths: list(map(HEADERS.get, paths))],
)
def test_a_list_has_paths_or_texts_in_any_spelling(logs, spell):
    assert read(logs, cHeader=spell(PATHS)).equals(read(logs))


def test_text_that_is_no_json_is_a_header_or_its_path(logs):
    Path("[old].h").write_text(HEADERS["v1.h"])
    attributed = "[[maybe_unused]] static int unused;\n" + HEADERS["v1.h"]
    assert [read(logs / "b.bin", cHeader=header).num_rows for header in ("[old].h", attributed)] == [240, 240]


def test_paths_name_the_versions_in_reader_format_and_transforms(logs):
    steps = [{"from": "v2.h", "to": "v1.h", "changes": {"mv": "mv * 2"}}, {"from": "v3.h", "to": "v2.h", "changes": {}}]
    table = read(logs, pathGlobFilter="[bc].bin", readerFormat="v1.h", transforms=steps, strict=False)
    assert table.column_names == ["seq", "mv", "temp"]
    assert [table["mv"][row].as_py() // 1000 for row in (0, 240)] == [12, 24]


def test_an_entry_has_its_own_options(logs):
    (logs / "d.bin").write_bytes(b"LOG!" + b"".join(struct.pack(">IHhI", 4000 + n, 9, n % 7, 1) for n in range(99)))
    own = {"cHeader": HEADERS["v1.h"].replace("temp;", "temp; unsigned more;"), "machine": "sparc", "skipBytes": 4}
    assert read(logs, cHeader=[*PATHS, own])["seq"].to_pylist()[720:] == [*range(4000, 4099)]


def test_file_headers_and_their_counts_are_left_out_of_the_evidence(tmp_path):
    for version in (1, 2):
        log = struct.pack("<IH", 100, version) + pack_log(version, 100 * version, 100 * version + 100)
        (tmp_path / str(version)).write_bytes(log + b"END OF LOG")
    top = "struct top { unsigned count; unsigned short version; } __attribute__((packed));"
    options = {"cStruct": "sample", "cFileHeader": "top", "recordCount": "count"}
    table = read(tmp_path, cHeader=[top + text for text in HEADERS.values()], **options)
    assert table["seq"].to_pylist() == [*range(100, 300)]


@pytest.mark.parametrize("lost", range(1, 24, 4))
def test_the_length_of_a_torn_log_is_no_evidence(logs, lost):
    (logs / "a.bin").write_bytes(pack_log(3, 3000, 3240)[:-lost])
    assert read(logs, truncatedTail="ignore")["seq"].to_pylist()[480:] == [*range(3000, 3239)]
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_TRUNCATED.*the record's 24 bytes.*truncatedTail"):
        read(logs)


def test_compressed_and_empty_logs_are_read(logs):
    whole = read(logs)
    (logs / "a.bin.gz").write_bytes(gzip.compress((logs / "a.bin").read_bytes()))
    (logs / "a.bin").write_bytes(b"")
    assert read(logs).equals(whole)


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (pack_log(2, 0, 3), "too few records to tell"),
        (bytes(48_000), "too few records to tell"),
        (random.Random(1).randbytes(48_000), "the size of none of these: v1.h (8 bytes), v2.h (16 bytes), v3.h (24"),
        (b"".join(struct.pack("<IIfd", n, 5, n / 3, 1.5) for n in range(2400)), "the size of none of these"),
    ],
    ids=["tiny", "zeros", "noise", "unknown"],
)
@pytest.mark.parametrize("options", [{}, {"mode": "DROPMALFORMED", "ignoreCorruptFiles": True, "strict": False}])
def test_a_log_that_no_header_fits_is_an_error_that_offers_a_pattern(logs, data, reason, options):
    (logs / "odd [1].bin").write_bytes(data)
    error = refuse(logs, **options)
    assert (reason in error.reason, error.file) == (True, str(logs / "odd [1].bin"))
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION"):
        pbio.scan(logs, cHeader=PATHS, **options).count()
    offered = error.hint.partition("cHeader=")[2].partition(";")[0]
    pasted = offered.replace("[headers]", json.dumps(PATHS)).replace(": header", ': "v2.h"')
    assert read(logs, cHeader=pasted, strict=False).num_rows == 720 + len(data) // 16


def test_the_offered_pattern_fits_no_namesake_in_another_folder(logs):
    (logs / "more").mkdir()
    (logs / "more" / "b.bin").write_bytes(pack_log(2, 0, 3))
    offered = refuse(logs, recursiveFileLookup=True).hint.partition("cHeader=")[2].partition(";")[0]
    pasted = offered.replace("[headers]", json.dumps(PATHS)).replace(": header", ': "v2.h"')
    assert read(logs, cHeader=pasted, recursiveFileLookup=True).num_rows == 723


@pytest.mark.parametrize(("first", "last"), [*permutations((1, 2, 3), 2)])
@pytest.mark.parametrize("count", [1000, 1001])
def test_a_log_to_which_another_firmware_has_appended_gets_no_header(logs, first, last, count):
    (logs / "a.bin").write_bytes(pack_log(first, 0, count) + pack_log(last, count, 2000))
    assert f"its start fits v{first}.h and its end v{last}.h" in refuse(logs, strict=False).reason


def test_equal_structs_whose_comments_give_other_units_are_not_told_apart(logs):
    headers = [f"struct s {{ unsigned seq; unsigned short mv; /**< [{unit}] */ short temp; }};" for unit in ("V", "mV")]
    assert "header 1 (8 bytes) and header 2 (8 bytes)" in refuse(logs / "b.bin", cHeader=headers, strict=False).reason


def test_a_pattern_before_the_list_shares_the_version_of_its_header(logs):
    (logs / "tiny.bin").write_bytes(pack_log(2, 2240, 2242))
    options = {"transforms": [{"from": "v2.h", "to": "v1.h", "changes": {"mv": "mv / 10"}}], "strict": False}
    table = read(
        logs, cHeader={"tiny.bin": "v2.h", "**": PATHS[:2]}, pathGlobFilter="[bct]*", readerFormat="v1.h", **options
    )
    assert {mv // 1000 for mv in table["mv"].to_pylist()[240:]} == {1}
    assert (table.num_rows, table.column_names[:3]) == (482, ["seq", "mv", "temp"])


def test_structs_of_one_size_are_not_told_apart_unless_they_are_equal(logs):
    commented = "/* only the comment is new */" + HEADERS["v2.h"]
    assert read(logs, cHeader=[*PATHS, commented]).equals(read(logs))
    error = refuse(logs, cHeader=[*PATHS, HEADERS["v2.h"].replace("float", "int")])
    assert "its bytes fit v2.h (16 bytes) and header 4 (16 bytes)" in error.reason


def test_bit_fields_of_other_widths_are_other_structs(logs):
    headers = [f"struct s {{ unsigned seq; unsigned a : {bits}, b : {32 - bits}; }};" for bits in (16, 8)]
    assert "header 1 (8 bytes) and header 2 (8 bytes)" in refuse(logs / "b.bin", cHeader=headers).reason


def test_a_log_in_a_folder_that_the_query_leaves_out_needs_no_header(logs):
    for day, data in ((1, pack_log(2, 0, 100)), (2, pack_log(2, 0, 3))):
        Path(f"days/day={day}").mkdir(parents=True)
        Path(f"days/day={day}/log").write_bytes(data)
    assert read("days", predicate="day = 1").num_rows == 100
    assert "day=2" in refuse("days").file


def test_a_file_that_is_no_log_gets_the_error_that_it_gets_with_one_header(logs):
    (logs / "d.gz").write_bytes(gzip.compress(pack_log(1, 0, 99))[:10] + b"\xff" * 99)
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_COMPRESSION"):
        read(logs)
    assert read(logs, ignoreCorruptFiles=True).num_rows == 720
    with pbio.open_writer(logs / "e.ffs", {"sample": {"seq": "int64"}}) as writer:
        writer.write({"seq": 1})
    assert "an FFS file" in refuse(logs, ignoreCorruptFiles=True).reason


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"cHeader": "[]"}, "the list is empty"),
        ({"cHeader": ["v1.h", None]}, "entry 2 has no header"),
        ({"cHeader": [["v1.h"]]}, "entry 1 has no header"),
        ({"cHeader": [{"cHeader": "v1.h", "mashine": "arm"}]}, "unknown option 'mashine'"),
        ({"cLength": "mv"}, "needs records of one struct and size"),
    ],
)
def test_a_list_that_cannot_work_is_refused(logs, options, reason):
    assert reason in refuse(logs, **options).reason


def test_describe_shows_which_header_each_log_got_and_why(logs):
    (logs / "<b>.bin").write_bytes(pack_log(2, 0, 3))
    description = pbio.describe(logs, cHeader={"c.bin": "v2.h", "**": PATHS})
    assert [tuple(row.values()) for row in description.headers] == [
        ("<b>.bin", None, "it has too few records to tell: 45 bytes, not counting zeros at the end"),
        ("a.bin", "v3.h", "its bytes repeat every 24 bytes"),
        ("b.bin", "v1.h", "its bytes repeat every 8 bytes"),
        ("c.bin", "v2.h", "its path fits the pattern c.bin"),
    ]
    assert ["no header of the list" in problem for problem in description.problems] == [True]
    assert "no header: 1 log; v3.h: 1 log" in repr(description)
    assert ("&lt;b&gt;.bin" in (page := description.to_html()), "<b>.bin" in page) == (True, False)
    assert "Headers of the logs" not in pbio.describe(logs / "b.bin", cHeader="v1.h").to_html()


@pytest.mark.more
def test_no_log_of_a_drawn_fleet_gets_a_wrong_header_or_a_false_doubt(tmp_path):
    told = []
    for seed in range(300 if LONG else 25):
        rng, folder = np.random.default_rng(seed), tmp_path / str(seed)
        fleet = draw_fleet(rng)
        folder.mkdir()
        for number, firmware in enumerate(fleet):
            log = draw_log(rng, firmware, int(rng.integers(50, 1000)))
            lost = int(rng.integers(firmware.size)) * (rng.random() < 0.3)
            (folder / str(number)).write_bytes(log[: len(log) - lost])
        headers = [firmware.header for firmware in fleet]
        labels = {header: f"header {number}" for number, header in enumerate(dict.fromkeys(headers), 1)}
        sizes = [firmware.size for firmware in fleet]
        for row, firmware in zip(pbio.describe(folder, cHeader=headers).headers, fleet, strict=True):
            assert row["header"] in (None, labels[firmware.header]), seed
            told += [row["header"] is not None] * (sizes.count(firmware.size) == 1)
        patterns = dict(zip(map(str, range(len(fleet))), headers, strict=True))
        for name, header in patterns.items():
            assert pbio.scan(folder / name, cHeader=header, truncatedTail="ignore", strict="all").count() >= 49
    print(f"{sum(told)} of {len(told)} logs whose sizes differ got their header")
    assert sum(told) >= 0.95 * len(told)

"""Units in the brackets of comments are no units of fields, but a change of them is a doubt and a finding."""

import json

import pytest

import pbio_spark as pbio
from tests.explore.fleet import SOC, write_log
from tests.spark.channels.query import Query

TENTH = {"from": "2.bin", "to": "1.bin", "changes": {"soc": "soc / 10"}}


def declare(comment, type_="unsigned short"):
    return f"struct pack {{\n{type_} soc; ///< {comment}\n}};"


def write(folder, *versions):
    """Write a log for each header, layout and list of values, and return the value of `cHeader`."""
    for number, (_, layout, values) in enumerate(versions, 1):
        write_log(folder / f"{number}.bin", layout, values)
    return {f"{number}.bin": header for number, (header, _, _) in enumerate(versions, 1)}


def read(folder, headers, **options):
    rows = pbio.read(folder, cHeader=headers, **{"strict": "all", "readerFormat": "1.bin", **options})
    return [row["soc"] for row in rows]


@pytest.fixture
def tenths(tmp_path):
    return write(tmp_path, (declare("[%]", "unsigned char"), "B", [8]), (declare("[0.1 %]"), "H", [80]))


def test_the_doubt_fails_a_read_and_an_entry_settles_it(tmp_path, tenths, caplog):
    with pytest.raises(pbio.PbioError) as raised:
        read(tmp_path, tenths)
    assert (raised.value.code, raised.value.field) == ("PBIO_UNIT_CONFLICT", "$.soc")
    assert read(tmp_path, tenths, strict=False) == [8, 80]
    assert caplog.text.count("PBIO_UNIT_CONFLICT") == 1
    assert read(tmp_path, tenths, transforms=[TENTH]) == [8, 8]


@pytest.mark.more
def test_only_an_entry_that_names_the_member_settles_it(tmp_path, tenths):
    for entry in (TENTH | {"changes": {}}, TENTH | {"formatName": "other"}):
        with pytest.raises(pbio.PbioError, match="PBIO_UNIT_CONFLICT"):
            read(tmp_path, tenths, transforms=[entry])
    assert read(tmp_path, tenths, transforms=[TENTH | {"changes": {"soc": "soc"}}]) == [8, 80]
    program = {"from": "2.bin", "to": "1.bin", "ecode": "{ old.soc = new.soc / 10; }"}
    assert read(tmp_path, tenths, transforms=[program]) == [8, 8]


@pytest.mark.more
@pytest.mark.parametrize("new", [("unsigned short", "H"), ("unsigned", "I")])
@pytest.mark.parametrize(("factor", "expected"), [(1, []), (10, ["still jumps"])])
def test_a_plain_copy_leaves_a_finding_if_the_values_follow_the_comments(tmp_path, new, factor, expected):
    headers = write(tmp_path, (declare("[%]"), "H", SOC), (declare("[0.1 %]", new[0]), new[1], SOC * factor))
    description = pbio.describe(tmp_path, cHeader=headers, transforms=[TENTH | {"changes": {"soc": "soc"}}])
    assert [row["finding"] for row in description.findings] == expected
    assert ("still jumps" in description.to_html()) == bool(expected)


@pytest.mark.more
def test_a_stream_has_the_doubt(tmp_path, tenths):
    options = {"cHeader": json.dumps(tenths), "readerFormat": "1.bin", "strict": "all"}
    with pytest.raises(pbio.PbioError, match="PBIO_UNIT_CONFLICT"):
        Query(tmp_path, **options).batch()
    assert [row["soc"] for row in Query(tmp_path, transforms=json.dumps([TENTH]), **options).batch()] == [8, 8]


def test_brackets_change_no_id():
    assert pbio.Format.from_c(declare("[0.1 %]")).id == pbio.Format.from_c(declare("")).id


@pytest.mark.more
@pytest.mark.parametrize(
    ("old", "new", "is_doubted"),
    [
        *(("[mV]", "[V]", True), ("[%]", "[0,1%]", True), ("[s]", "[1/100 s]", True), ("[%]", "[mAh]", True)),
        *(("[0..100] [%]", "[in] [0.1 %]", True), ("unit: %", "[0.1 %]", True), ("[°C]", "[K]", True)),
        *(("[0..100]", "[0..1000]", False), ("[i]", "[j]", False), ("a[N]", "a[K]", False), ("[in]", "[mm]", False)),
        *(("[in]", "[out]", False), ("[mV]", "[deprecated] [mV]", False), ("[m/s]", "[m s-1]", False)),
        *(("[%]", "[percent]", False), ("[C]", "[°C]", False), ("[deg]", "[degC]", False), ("[ms]", "[mS]", False)),
        *(("[rpm]", "[1/min]", False), ("[0.1 V]", "[100mV]", False), ("", "[0.1 %]", False), ("[8]", "[16]", False)),
        *(("[12 bit]", "[16 bit]", False), ("[3 axes]", "[4 axes]", False), ("[%]", "[deprecated]", False)),
        *(("[W]", "[RW]", False), ("a[N]", "a[2*N]", False), ("[0]", "[1]", False), ("[optional]", "[%]", False)),
    ],
)
def test_only_two_different_units_are_a_doubt(tmp_path, caplog, old, new, is_doubted):
    headers = write(tmp_path, (declare(old), "H", [1]), (declare(new), "H", [1]))
    read(tmp_path, headers, strict=False)
    assert ("PBIO_UNIT_CONFLICT" in caplog.text) == is_doubted
    assert len(pbio.describe(tmp_path, cHeader=headers).findings) == is_doubted


@pytest.mark.more
@pytest.mark.parametrize(
    "firmwares",
    [
        ((1, "H"), (10, "H")),
        ((1, "H"), (10, "H"), (10, "H")),
        ((1, "H"), (10, "H"), (1, "H")),
        ((1, "H"), (10, "H"), (10, "I")),
        ((1, "B"), (1, "H"), (10, "H")),
        ((1, "B"), (10, "H"), (100, "H")),
        ((1, "H"), (1, "I"), (10, "H")),
    ],
    ids=str,
)
def test_equal_structs_with_other_units_are_found_and_repaired(tmp_path, firmwares):
    types = {"B": "unsigned char", "H": "unsigned short", "I": "unsigned"}
    headers = write(tmp_path, *((declare(f"[{1 / n} %]", types[code]), code, SOC * n) for n, code in firmwares))
    with pytest.raises(pbio.PbioError, match="PBIO_UNIT_CONFLICT"):
        read(tmp_path, headers)
    description = pbio.describe(tmp_path, cHeader=headers)
    assert {row["field"] for row in description.findings} == {"soc"}
    assert "its comments say" in description.to_html()
    entries = description.suggest_transforms()
    assert all(json.loads(row["suggestion"]) in entries for row in description.findings)
    assert read(tmp_path, headers, transforms=entries) == [*SOC] * len(firmwares)
    assert list(pbio.describe(tmp_path, cHeader=headers, transforms=entries).findings) == []


@pytest.mark.more
def test_an_entry_does_not_settle_a_third_header_with_the_same_struct(tmp_path):
    headers = write(tmp_path, *((declare(f"[{1 / n} %]"), "H", [8 * n]) for n in (1, 10, 10)))
    with pytest.raises(pbio.PbioError, match="PBIO_UNIT_CONFLICT"):
        read(tmp_path, headers, transforms=[TENTH])
    more = pbio.describe(tmp_path, cHeader=headers, transforms=[TENTH]).suggest_transforms()
    assert read(tmp_path, headers, transforms=[TENTH, *more]) == [8, 8, 8]


@pytest.mark.more
def test_comments_of_nested_members_arrays_and_typedefs_count(tmp_path):
    text = """typedef short volt_t; // [{}]
        struct cell {{ volt_t volt; }};
        struct pack {{
            struct cell cells[1];
            /** the currents [{}] */
            short amps[1];
        }};"""
    write_log(tmp_path / "1.bin", "hh", [3], [2])
    write_log(tmp_path / "2.bin", "hh", [3000], [200])
    options = {"cHeader": {"1.bin": text.format("V", "A"), "2.bin": text.format("mV", "10 mA")}}
    description = pbio.describe(tmp_path, **options)
    assert {row["field"] for row in description.findings} == {"cells.volt", "amps"}
    options |= {"transforms": description.suggest_transforms(), "readerFormat": "1.bin", "strict": "all"}
    assert list(pbio.read(tmp_path, **options)) == [{"cells": [{"volt": 3}], "amps": [2]}] * 2


@pytest.mark.more
@pytest.mark.parametrize("comments", [("[%]", "[0.1 %]"), ("[%]", "", "[0.1 %]")])
def test_nothing_is_suggested_where_values_do_not_show_the_change(tmp_path, comments):
    types = [("unsigned char", "B"), ("unsigned short", "H"), ("unsigned", "I")]
    headers = write(
        tmp_path, *((declare(text, t), code, SOC) for text, (t, code) in zip(comments, types, strict=False))
    )
    description = pbio.describe(tmp_path, cHeader=headers)
    assert ([row["field"] for row in description.findings], description.suggest_transforms()) == (["soc"], [])

"""A hint pairs no fields against their names or units, names its guesses, and sends the user to `describe`."""

import ast
import json
import re
import shlex
import struct
from functools import partial
from pathlib import Path

import pytest

import pbio_spark as pbio
from tests.hints.following import put
from tests.spark.ingest.job import typed


def find_hint(call):
    with pytest.raises(pbio.PbioError) as caught:
        call()
    return caught.value.hint


def list_choices(hint):
    return [ast.literal_eval(text) for text in re.findall(r"transforms=(\[.*?\}\])", hint)]


def find_pairs(hint, words):
    """Return the pairs that follow some words of a hint."""
    found = re.search(rf'{words} ((?:"[^"]*": "[^"]*"(?:, )?)+)', hint)
    return json.loads(f"{{{found[1].removesuffix(', ')}}}") if found else {}


def land(old, new):
    """Write a record of each type, whose fields count from 1 and from 11. Return a strict read as the old type."""
    for number, fields in enumerate((old, new)):
        values = enumerate(fields.items(), 10 * number + 1)
        row = {name: [value] * 2 if "[" in type_ else value for value, (name, type_) in values}
        put(typed(id="int32", **fields), {"id": number, **row}, path=f"in/{number}.ffs")
    reader = typed(id="int32", **old)
    return lambda **options: pbio.read_arrow("in", readerFormat=reader, strict="all", **options).to_pylist()[-1]


def doubles(*fields):
    """Return the types of fields that are given by their names, each with an optional unit after a space."""
    return {name: f"float64 {unit}".strip() for name, _, unit in (text.partition(" ") for text in fields)}


UNPAIRED = {
    "a voltage and a counter": (doubles("pack mV"), doubles("cycles")),
    "a unit in one name": (doubles("pack_mv"), doubles("cycles")),
    "two units in names": (doubles("pack_mv"), doubles("load_ma")),
    "a note and a name": (doubles("pack mV"), doubles("load_ma")),
    "opposites": (doubles("temp_min"), doubles("temp_max")),
    "opposites in similar names": (doubles("min_cell_temp"), doubles("max_cell_temp")),
    "opposites in one unit": (doubles("rx_rate Hz"), doubles("tx_rate Hz")),
    "axes": (doubles("accel_x"), doubles("accel_y")),
    "numbers": (doubles("load1"), doubles("load5")),
    "a similar third field": (doubles("level"), {"raw_level": "float64[2]", "share": "float64"}),
    "a third field that is more similar": (doubles("ts"), {"ts_ms": "float64[2]", "share": "float64"}),
    "kinds of quantities": (doubles("voltage"), doubles("cycle_count")),
    "a name that is a unit": (doubles("mv"), doubles("share")),
    "rarer units": (doubles("t_millis"), doubles("t_micros")),
}


@pytest.mark.parametrize("name", UNPAIRED)
def test_no_list_pairs_fields_against_their_names_or_units(name):
    old, new = UNPAIRED[name]
    read = land(old, new)
    hint = find_hint(read)
    (entries,) = list_choices(hint)
    assert read(transforms=entries) == {"id": 1} | dict.fromkeys(old)
    assert "pbio.describe" in hint
    assert find_pairs(hint, "guesses") == find_pairs(hint, "in place of") == {}


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("ts", "ts_ms"),
        ("ts_ms", "ts"),
        ("ts_ms", "ts_us"),
        ("way km", "way_m"),
        ("temp_c", "temp_k"),
        ("seconds", "ms"),
    ],
)
def test_a_rename_that_may_change_the_unit_is_shown_but_left_null(old, new):
    read = land(doubles(old), doubles("count", new))
    name = old.split()[0]
    hint = find_hint(read)
    (entries,) = list_choices(hint)
    assert read(transforms=entries)[name] is None
    assert find_pairs(hint, "in place of") == {name: new}
    entries[0]["changes"][name] = f"{new} * 1000"
    assert read(transforms=entries)[name] == 12000


PAIRED = {
    "unlike names": (doubles("load"), doubles("share"), [11]),
    "letters": (doubles("x"), doubles("y"), [11]),
    "one unit in both names": (doubles("pack_mv"), doubles("cycles", "battery_mv"), [12]),
    "two spellings of a unit": (doubles("wait_s"), doubles("wait_seconds"), [11]),
    "a note and a name": (doubles("temp degC"), doubles("temp_c"), [11]),
    "a name that is the other's unit": (doubles("seconds"), doubles("uptime_s"), [11]),
    "one kind of quantity": (doubles("current_temp"), doubles("temperature"), [11]),
    "a first note": (doubles("temp"), doubles("temperature K"), [11]),
    "notes that convert": (doubles("way_km km"), doubles("way_m m"), [0.011]),
    "units in another order": (doubles("temp_c", "temp_f"), doubles("temperature_f", "temperature_c"), [12, 11]),
    "opposites in another order": (doubles("t_min", "t_max"), doubles("heat_max", "heat_min"), [12, 11]),
}


@pytest.mark.parametrize("name", PAIRED)
def test_the_first_list_pairs_other_fields_and_calls_that_a_guess(name):
    old, new, values = PAIRED[name]
    read = land(old, new)
    hint = find_hint(read)
    linked, unrelated = list_choices(hint)
    assert [read(transforms=linked)[field] for field in old] == pytest.approx(values)
    assert [read(transforms=unrelated)[field] for field in old] == [None] * len(old)
    assert find_pairs(hint, "guesses") == linked[0]["changes"]
    assert "pbio.describe" in hint


def test_a_pair_that_the_query_declares_is_no_guess():
    read = land(doubles("ts", "load"), doubles("ts_ms", "share"))
    given = [{"changes": {"ts": "ts_ms"}}]
    hint = find_hint(lambda: read(transforms=given))
    assert find_pairs(hint, "guesses") == {"load": "share"}
    assert read(transforms=given + list_choices(hint)[0]) == {"id": 1, "ts": 11, "load": 12}


def test_a_field_that_may_have_changed_its_unit_takes_no_less_similar_one():
    read = land(doubles("ts", "load"), doubles("ts_ms", "share"))  # `ts` could be the initials of `share`.
    hint = find_hint(read)
    assert find_pairs(hint, "in place of") == {"ts": "ts_ms"}
    assert read(transforms=list_choices(hint)[0])["ts"] is None


def test_a_pair_that_is_left_out_for_its_unit_does_not_shift_the_next():
    read = land(doubles("ts_ms", "load"), doubles("epoch", "usage"))
    assert read(transforms=list_choices(find_hint(read))[0]) == {"id": 1, "ts_ms": None, "load": 12}


@pytest.mark.parametrize(
    ("dropped", "added", "is_doubt"),
    [
        ({"load": "int32"}, {"site": "string"}, False),
        ({"site": "char[4]"}, {"load": "float64"}, False),
        ({"load": "int32"}, {"load_text": "string"}, True),
        ({"load": "int32"}, {"site": "float64"}, True),
        ({"load": "int32"}, {"site": "string", "cycles": "int32"}, True),
    ],
)
def test_a_dropped_and_an_added_field_are_a_doubt_unless_they_are_an_unlike_text_and_number(
    dropped, added, is_doubt, caplog
):
    for number, fields in enumerate((dropped, added)):
        row = {name: "1" if type_ in ("string", "char[4]") else 1 for name, type_ in fields.items()}
        put({"r": {"id": "int32", **fields}}, {"id": number, **row}, path=f"in/{number}.ffs")
    reader = {"r": {"id": "int32", **dropped}}
    if is_doubt:
        with pytest.raises(pbio.PbioError, match="PBIO_SPLIT_COLUMN"):
            pbio.read_arrow("in", readerFormat=reader)
    else:
        assert pbio.read_arrow("in", readerFormat=reader)[1].is_null().to_pylist() == [False, True]
        assert not caplog.text


def test_the_fields_of_opposite_structures_are_not_paired():
    old = typed(id="int32", rx={"n": "int32"})
    put(old, {"id": 0, "rx": {"n": 1}})
    put(typed(id="int32", tx={"n": "int32"}), {"id": 1, "tx": {"n": 2}}, path="in/2.ffs")
    for entries in list_choices(find_hint(lambda: pbio.read_arrow("in", readerFormat=old, strict="all"))):
        table = pbio.read_arrow("in", readerFormat=old, strict="all", transforms=entries)
        assert table.flatten()["rx.n"].to_pylist() == [1, None]


def test_a_field_of_a_renamed_structure_is_not_paired_against_its_unit():
    old = typed(id="int32", clock={"ts": "int64", "n": "int32"})
    put(old, {"id": 0, "clock": {"ts": 1, "n": 2}})
    put(
        typed(id="int32", clocks={"ts_ms": "int64", "n": "int32"}),
        {"id": 1, "clocks": {"ts_ms": 3, "n": 4}},
        path="in/2.ffs",
    )
    linked, _ = list_choices(find_hint(lambda: pbio.read_arrow("in", readerFormat=old, strict="all")))
    table = pbio.read_arrow("in", readerFormat=old, strict="all", transforms=linked)
    assert table["clock"].to_pylist() == [{"ts": 1, "n": 2}, {"ts": None, "n": 4}]


def test_enumerations_without_a_common_name_are_not_paired():
    for name, values in {"mode": "IDLE, BUSY", "colour": "RED, GREEN"}.items():
        Path(f"{name}.h").write_text(f"struct s {{ int id; enum {{ {values} }} {name}; }};")
        Path(f"{name}.bin").write_bytes(struct.pack("ii", 1, 1))
    options = {"cHeader": {"mode.bin": "mode.h", "colour.bin": "colour.h"}, "readerFormat": "mode.bin", "strict": "all"}
    (entries,) = list_choices(find_hint(lambda: pbio.read_arrow("*.bin", **options)))
    assert pbio.read_arrow("*.bin", transforms=entries, **options)["mode"].to_pylist() == [None, "BUSY"]


def find_first_id():
    return next(iter(pbio.describe("in").versions))["format_id"]


def test_a_command_names_the_report_and_takes_the_entry(pbio):
    land(doubles("way km", "ts"), doubles("trip m", "ts_ms"))
    command = ("cat", "in", "--reader-format", find_first_id())
    error = pbio(*command).err
    assert "`pbio report`" in error
    assert "pbio.describe" not in error
    ran = pbio(*command, *shlex.split(re.search(r"--transforms='.*?'", error)[0]))
    assert json.loads(ran.out.splitlines()[-1]) == {"id": 1, "way": 0.011, "ts": None}


FIRMWARES = {
    "v1/*": ("int ts; short pack_mv; short soc;", struct.pack("ihh", 7, 7600, 80)),
    "v2/*": ("int ts_ms; short cell_mv[2]; short cycles; short soc;", struct.pack("i4h", 8000, 3800, 3801, 24, 81)),
    "v3/*": (
        "int ts_ms; short cell_mv[4]; short cycles; short charge;",
        struct.pack("i6h", 9000, 3802, 3803, 3804, 3805, 25, 82),
    ),
}
LINKED = {
    "v1/*": {"ts": [7, None, None], "pack_mv": [7600, None, None], "soc": [80, 81, 82]},
    "v2/*": {
        "ts_ms": [None, 8000, 9000],
        "cell_mv": [None, [3800, 3801], [3802, 3803]],
        "cycles": [None, 24, 25],
        "soc": [80, 81, 82],
    },
    "v3/*": {
        "ts_ms": [None, 8000, 9000],
        "cell_mv": [None, [3800, 3801, None, None], [3802, 3803, 3804, 3805]],
        "cycles": [None, 24, 25],
        "charge": [80, 81, 82],
    },
}


@pytest.mark.more
@pytest.mark.parametrize("reader", FIRMWARES)
def test_each_list_leads_three_firmwares_of_c_logs_to_a_table_without_a_wrong_value(reader):
    for pattern, (_, record) in FIRMWARES.items():
        Path(pattern).parent.mkdir()
        Path(pattern).with_name("a.bin").write_bytes(record)
    headers = {pattern: f"struct pack {{ {members} }};" for pattern, (members, _) in FIRMWARES.items()}

    read = partial(pbio.read_arrow, "v*", cHeader=headers, readerFormat=reader)

    def follow(entries, hints_left):
        """Yield the table at the end of each way through the lists of the hints."""
        try:
            yield read(transforms=entries).to_pydict()
        except pbio.PbioError as error:
            if error.code == "PBIO_UNFILLED":
                yield read(transforms=entries, onUnfilled="ignore").to_pydict()
                return
            choices = list_choices(error.hint)
            if error.code == "PBIO_REJECTED" and not (choices and hints_left):  # Its entries have left all fields null.
                yield {}
                return
            if not (choices and hints_left):
                raise
            for choice in choices:
                replaced = [{entry["from"], entry["to"]} for entry in choice if "except one between" in error.hint]
                kept = [entry for entry in entries if {entry["from"], entry["to"]} not in replaced]
                yield from follow(kept + choice, hints_left - 1)

    first, *others = follow([], 3)
    assert first == LINKED[reader]
    assert others
    for table in others:
        for name, values in table.items():
            assert all(value in (None, right) for value, right in zip(values, first[name], strict=True))

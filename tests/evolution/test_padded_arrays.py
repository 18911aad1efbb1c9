"""A fixed array that a step makes longer has null for the elements that a record lacks, and never a zero or NaN."""

import pytest

import pbio_spark as pbio
from pbio_spark.connectors.kafka.serializers import PbioDeserializer, PbioSerializer
from tests.hints.following import put, read


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def pack(cells, name="cells", **structs):
    return {"pack": {"id": "int32", name: cells}, **structs}


SHORT = pack("int16[2]")
LONG = pbio.evolve(SHORT, pack("int16[3]"), changes={})


@pytest.mark.parametrize("direction", ["inverse", "step", "entry"])
@pytest.mark.parametrize(
    ("short", "long", "value", "expected"),
    [
        (SHORT, pack("int16[3]"), [4, 5], [4, 5, None]),
        (pack("float32[1]"), pack("float64[3]"), [1.5], [1.5, None, None]),
        pytest.param(pack("(*int16)[2]"), pack("int16[3]"), [None, 5], [None, 5, None], marks=pytest.mark.more),
        pytest.param(SHORT, pack("(*int16)[3]"), [4, 5], [4, 5, None], marks=pytest.mark.more),
        pytest.param(pack("*(int16[1])"), pack("*(int16[2])"), [4], [4, None], marks=pytest.mark.more),
        pytest.param(pack("string[1]"), pack("string[2]"), ["a"], ["a", None], marks=pytest.mark.more),
        pytest.param(pack("char[2]"), pack("char[4]"), "ab", "ab", marks=pytest.mark.more),
        pytest.param(
            *(pack(f"cell[{n}]", cell={"mv": "int16"}) for n in (1, 2)),
            [{"mv": 1}],
            [{"mv": 1}, None],
            marks=pytest.mark.more,
        ),
        pytest.param(
            *(pack("cell[]", cell={"mv": f"int16[{n}]"}) for n in (1, 2)),
            [{"mv": [1]}, {"mv": [2]}],
            [{"mv": [1, None]}, {"mv": [2, None]}],
            marks=pytest.mark.more,
        ),
        pytest.param(
            *(pack("*cell", cell={"mv": f"int16[{n}]"}) for n in (1, 2)),
            {"mv": [1]},
            {"mv": [1, None]},
            marks=pytest.mark.more,
        ),
    ],
)
def test_the_missing_elements_are_null(direction, short, long, value, expected):
    put(pbio.evolve(long, short, changes={}) if direction == "step" else short, {"id": 1, "cells": value})
    options = {
        "inverse": {"readerFormat": pbio.evolve(short, long, changes={})},
        "step": {"readerFormat": long},
        "entry": {"readerFormat": long, "transforms": [{"from": long, "to": short, "changes": {}}]},
    }
    assert read(**options[direction])["cells"] == [expected]


def test_later_steps_and_a_table_of_all_versions_keep_the_nulls():
    renamed = pbio.evolve(LONG, pack("int32[3]", "mv"), changes={"cells": "mv"})
    put(SHORT, {"id": 1, "cells": [4, 5]})
    put(renamed, {"id": 2, "mv": [6, 7, 8]}, path="in/2.ffs")
    assert read(readerFormat="latest")["mv"] == [[4, 5, None], [6, 7, 8]]
    assert read() == {"id": [1, 2], "cells": [[4, 5], [6, 7]], "mv": [[4, 5, None], [6, 7, 8]]}


def test_a_table_has_an_array_that_keeps_its_name_as_it_is_stored():
    put(SHORT, {"id": 1, "cells": [4, 5]})
    put(LONG, {"id": 2, "cells": [6, 7, 8]}, path="in/2.ffs")
    assert read()["cells"] == [[4, 5], [6, 7, 8]]
    assert not pbio.read_arrow("in", readerFormat="oldest").schema.field("cells").type.value_field.nullable


def test_an_entry_without_types_pads_and_cuts():
    long = {"pack": {"key": "int32", "cells": "int16[3]"}}
    put(SHORT, {"id": 1, "cells": [4, 5]})
    put(long, {"key": 2, "cells": [6, 7, 8]}, path="in/2.ffs")
    entries = [{"changes": {"id": "key"}}]
    assert read(readerFormat=long, transforms=entries)["cells"] == [[4, 5, None], [6, 7, 8]]
    assert read(readerFormat=SHORT, transforms=entries)["cells"] == [[4, 5], [6, 7]]


@pytest.mark.parametrize(
    ("elements", "expected"),
    [
        ("{temp, NULL, NULL, NULL}", [25, None, None, None]),
        ("{temp}", [25, None, None, None]),
        ("{NULL, temp > 0 ? temp : NULL, 0}", [None, 25, 0, None]),
    ],
)
def test_a_list_may_have_null(elements, expected):
    one, four = pack("int16", "temp"), pack("int16[4]", "temp")
    put(one, {"id": 1, "temp": 25})
    version = pbio.evolve(one, four, changes={"temp": "temp[0]"}, upgrade={"temp": elements})
    assert read(readerFormat=version)["temp"] == [expected]
    put(pbio.evolve(four, one, changes={"temp": elements}), {"id": 1, "temp": 25})
    assert read(readerFormat=four)["temp"] == [expected]


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("int i; if (new.id) for (i = 0; i <= 1; i++) old.cells[i] = new.cells[i]; else old.id = 9;", [1, 2, None]),
        ("int i = 0; while (i < 2) { old.cells[i] = new.cells[i]; i++; }", [1, 2, None]),
        ("int i; for (i = 1; i < 3; i++) old.cells[i] = new.cells[i - 1];", [None, 1, 2]),
        ("int i; for (i = 0; i != 2; i++) old.cells[i] = new.cells[i];", [1, 2, None]),
        ("int i, n = 1; for (i = 1; i >= 0; i--) old.cells[n++] = new.cells[i];", [None, 2, 1]),
        ("int i = 0; do { if (i == 2) break; old.cells[i] = 7; } while (++i < 3 && new.id);", [7, 7, None]),
        ("int i; for (i = 0; i < new.id; i++) old.cells[i] = 7 * new.id;", [7, None, None]),
        ("int i, n = new.id + 1; for (i = 0; i < n && i < 3; i++) { if (i) old.cells[i] = 7 * new.id; }", [0, 7, None]),
        ("int i; for (i = new.id; i > 0; i--) old.cells[i] = new.cells[i];", [None, 2, None]),
        ("int i; for (i = 0; i < 9 * new.id; i++) if (i < 3) old.cells[i] = i;", [0, 1, 2]),
        (
            "int i; for (i = 0; i < new.id; i++) old.cells[i] = 7 * new.id; for (; i < 3; i++) old.cells[i] = 0;",
            [7, 0, 0],
        ),
        ("int i; for (i = 0; i < 3; i++) { if (i >= new.id) break; old.cells[i] = 7 * new.id; }", [7, None, None]),
        ("int i; for (i = 0; i < 3; i++) if (i < new.id) old.cells[i] = 7 * new.id;", [7, None, None]),
        ("int i = 0; while (i < new.id) {old.cells[i] = 1;old.cells[i] = 7 * new.id;i++;}", [7, None, None]),
        ("int i; for (i = 0; i < 3; i++) if (i < new.id) old.cells[i] = 7 * new.id; else old.cells[i] = 9;", [7, 9, 9]),
        ("int i; for (i = 0; i < 3; i++) if (i == new.id) old.cells[i] = 7;", [0, 7, 0]),
        (
            "int i; for (i = 0; i <= new.id; i++) if (i == 5) old.id = 1; else if (i) old.cells[i] = 7 * new.id;",
            [0, 7, None],
        ),
        ("int i, k; for (i = 0; i < new.id; i++) { k = new.cells[i]; old.cells[k] = 1; }", [0, 1, 0]),
        ("int i; for (i = 0; i < 3; i++) if (new.cells[i % 2] > i) old.cells[i] = 1;", [1, 1, 0]),
        ("int i; for (i = 0; i <= new.id; i++) { if (i == 0) continue; old.cells[i] = 7 * new.id; }", [0, 7, None]),
        ("int i, k; for (i = 0; i <= new.id; i++) if (i == 0) { old.cells[k] = 7 * new.id; k++; }", [7, None, None]),
        ("old.cells[2] = new.cells[0];", [None, None, 1]),
        ("old.cells[new.cells[0]] += 1;", [0, 1, 0]),
    ],
)
def test_an_element_that_no_statement_of_a_program_can_write_is_null(code, expected):
    put(pbio.evolve(pack("int16[3]"), SHORT, f"{{ {code} }}", changes={}), {"id": 1, "cells": [1, 2]})
    assert read(readerFormat=pack("int16[3]"))["cells"] == [expected]


@pytest.mark.parametrize("nulls", ["int16[]", "(*int16)[]"])
def test_a_loop_over_a_list_leaves_the_rest_of_two_fixed_arrays_null(nulls):
    old = {"pack": {"id": "int32", "cells": "int16[3]", "twice": "int32[2]"}}
    value = "*new.cells[i]" if "*" in nulls else "new.cells[i]"
    loop = f"for (i = 0; i < new.cells_count; i++) {{ old.cells[i] = {value}; old.twice[i] = 2 * {value}; }}"
    new = pbio.evolve(old, pack(nulls), f"{{ int i; {loop} }}", changes={})
    put(new, {"id": 1, "cells": [4, 5]}, {"id": 2, "cells": [0]}, {"id": 3, "cells": []})
    columns = read(readerFormat=old)
    assert columns["cells"] == [[4, 5, None], [0, None, None], [None] * 3]
    assert columns["twice"] == [[8, 10], [0, None], [None] * 2]


def test_a_loop_leaves_the_rest_null_in_each_structure_of_a_list():
    old, new = (pack("cell[]", cell={"mv": mv}) for mv in ("int16[2]", "int16[]"))
    inner = "for (i = 0; i < new.cells[j].mv_count; i++) old.cells[j].mv[i] = new.cells[j].mv[i];"
    code = f"{{ int i, j; old.cells_count = new.cells_count; for (j = 0; j < new.cells_count; j++) {inner} }}"
    put(pbio.evolve(old, new, code, changes={}), {"id": 1, "cells": [{"mv": [1]}, {"mv": [2, 3]}]})
    assert read(readerFormat=old)["cells"] == [[{"mv": [1, None]}, {"mv": [2, 3]}]]


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("int i; old.id = new.id; for (i = 0; i < new.id; i++) old.cells[i] = new.cells[i] * 10;", [40, None]),
        ("old.id = new.id; old.cells[0] = 10;", [10, None]),
        ("old = new; old.cells[0] = 10;", [10, 5]),
    ],
)
def test_an_array_that_keeps_its_name_and_length_may_be_filled_in_part(code, expected):
    put(pbio.evolve(SHORT, SHORT, f"{{ {code} }}"), {"id": 1, "cells": [4, 5]})
    assert read(readerFormat=pbio.Format.of(SHORT))["cells"] == [expected]


def test_a_loop_without_rounds_needs_no_structure_to_fill():
    old = pack("cell[]", cell={"mv": "int16[2]"})
    loop = "for (i = 0; i < new.cells_count; i++) old.cells[0].mv[i] = new.cells[i];"
    new = pbio.evolve(old, pack("int16[]"), f"{{ int i; old.cells_count = new.cells_count > 0; {loop} }}", changes={})
    put(new, {"id": 1, "cells": []}, {"id": 2, "cells": [4]})
    assert read(readerFormat=old)["cells"] == [[], [{"mv": [4, None]}]]


def test_a_list_of_headers_gives_nulls(tmp_path):
    for n in (2, 3):
        (tmp_path / f"v{n}.h").write_text(f"struct pack {{ short cells[{n}]; }};")
    (tmp_path / "old.log").write_bytes(bytes([4, 0, 5, 0]) * 50)
    entries = [{"from": "pack@2", "to": "pack@1", "changes": {}}]
    rows = pbio.read("old.log", cHeader=["v2.h", "v3.h"], transforms=entries, readerFormat="pack@2")
    assert list(rows) == [{"cells": [4, 5, None]}] * 50


def test_subscribers_and_tables_of_a_channel_get_nulls():
    space = pbio.ChannelSpace.create("space")
    old = space.create_channel("c", SHORT)
    old.submit({"id": 1, "cells": [4, 5]})
    new = space.evolve_channel("c", LONG)
    old.submit({"id": 2, "cells": [6, 7]})
    expected = [[4, 5, None], [6, 7, None]]
    with new.subscribe(start="earliest") as subscription:
        assert [event.values["cells"] for event in subscription.events()] == expected
    assert pbio.read_arrow("space", channel="c")["cells"].to_pylist() == expected


def test_a_sender_that_is_ahead_of_its_channel_may_pad():
    channel = pbio.ChannelSpace.create("space").create_channel("c", pack("int16[3]"))
    shorter = pbio.evolve(pack("int16[3]"), SHORT, changes={})
    channel.submit({"id": 1, "cells": [1, 2, 3]})
    channel.submit({"id": 2, "cells": [4, 5]}, format=pbio.evolve(shorter, pack("int32[2]"), changes={}))
    expected = [[1, 2, 3], [4, 5, None]]
    with channel.subscribe(start="earliest") as subscription:
        assert [event.values["cells"] for event in subscription.events()] == expected
    with channel.subscribe(start="earliest") as subscription:
        assert [cells for part in subscription.deliveries() for cells in part.batch["cells"].to_pylist()] == expected
    assert pbio.read_arrow("space", channel="c")["cells"].to_pylist() == expected


def test_padded_rows_can_be_written_again():
    put(SHORT, {"id": 1, "cells": [4, 5]})
    pbio.write(pbio.scan("in", readerFormat=LONG), "copy")
    assert pbio.read_arrow("copy")["cells"].to_pylist() == [[4, 5, None]]


def test_a_table_joins_the_members_of_structures_in_a_longer_array():
    old, new = (pack(f"cell[{n}]", cell={name: "int16", "k": "int16"}) for n, name in ((1, "u"), (2, "v")))
    put(old, {"id": 1, "cells": [{"u": 1, "k": 2}]})
    row = {"id": 2, "cells": [{"v": 3, "k": 4}, {"v": 5, "k": 6}]}
    put(pbio.evolve(old, new, changes={"cells.u": "cells.v"}), row, path="in/2.ffs")
    assert read()["cells"] == [
        [{"u": 1, "k": 2, "v": 1}, None],
        [{"u": 3, "k": 4, "v": 3}, {"u": None, "k": 6, "v": 5}],
    ]


def test_a_null_element_makes_only_what_is_computed_from_it_null():
    scalars = {"pack": {"id": "int32", "x": "int16", "y": "int16", "z": "int16"}}
    put(SHORT, {"id": 1, "cells": [4, 5]})
    version = pbio.evolve(LONG, scalars, changes={"cells": "{x, y, z}"})
    assert read(readerFormat=version) == {"id": [1], "x": [4], "y": [5], "z": [None]}
    assert read(readerFormat=LONG, filter="{ return input.cells[2] == 0; }")["id"] == []
    assert read(readerFormat=LONG, filter="{ return input.cells[1] == 5; }")["id"] == [1]


@pytest.mark.parametrize("is_reader_newer", [True, False])
def test_a_deserializer_gives_nulls(is_reader_newer):
    sent, wanted = (SHORT, LONG) if is_reader_newer else (pbio.evolve(LONG.record, SHORT, changes={}), LONG.record)
    record = PbioSerializer(sent, "store")({"id": 1, "cells": [4, 5]})
    assert PbioDeserializer("store", wanted)(record) == {"id": 1, "cells": [4, 5, None]}

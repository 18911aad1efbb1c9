"""Entries of the option `transforms` for files that were written without `evolve`."""

import struct
from itertools import combinations

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.changes import spell

ENTRIES = [{"changes": {"lat": "round(deg * 1e7)"}}, {"changes": {"deg": "north"}}]
LAYOUTS = [
    "lat:int32 fix:int8",
    "lat:int32 fix:int8 sats:int8",
    "deg:float64 fix:int16",
    "north:float64 sats:int8",
    "north:float64 sats:int8 fix:int8",
]
VALUES = {"lat": 473977419, "deg": 47.39774191, "north": 47.39774191, "fix": 3, "sats": 9}


def write(folder, layouts):
    types = [spell(layout) for layout in layouts]
    for id_, type_ in enumerate(types):
        with pbio.open_writer(folder / f"{9 - id_}.ffs", type_) as writer:
            writer.write({name: VALUES.get(name, id_) for name in type_["r"]})
    return types


def read(folder, transforms=ENTRIES, **options):
    return pbio.read_arrow(folder, transforms=transforms, **options).sort_by("id").to_pydict()


@pytest.mark.more
@pytest.mark.parametrize("layouts", [LAYOUTS, *list(combinations(LAYOUTS, 3))[1:-1:2]], ids=str)
def test_entries_chain_in_both_directions_whichever_layouts_are_there(tmp_path, layouts):
    types = write(tmp_path, layouts)
    table = {name: [VALUES[name] if name in layout else None for layout in layouts] for name in ("fix", "sats")}
    degrees = [47.3977419 if "lat" in layout else VALUES["deg"] for layout in layouts]
    table |= {"id": [*range(len(types))], "lat": [VALUES["lat"]] * len(types), "deg": degrees, "north": degrees}
    for version, type_ in (("oldest", types[0]), ("latest", types[-1]), *zip(types, types, strict=True)):
        rows = read(tmp_path, readerFormat=version, onUnfilled="ignore")  # `sats` has not replaced `fix`
        assert rows == {name: table[name] for name in type_["r"]}
    assert read(tmp_path) == {name: table[name] for type_ in types for name in type_["r"]}
    assert read(tmp_path, predicate="north > 47.397741905")["id"] == [n for n in table["id"] if "lat" not in layouts[n]]


@pytest.mark.parametrize(
    "wish", [{"readerFormat": spell("north:float64")}, {"schema": pa.schema({"id": "int32", "north": "float64"})}]
)
def test_the_reader_may_be_the_first_to_have_the_new_field(tmp_path, wish):
    write(tmp_path, LAYOUTS[:2])
    assert read(tmp_path, **wish) == {"id": [0, 1], "north": [47.3977419] * 2}


def test_each_type_may_have_made_another_change(tmp_path):
    write(tmp_path, ["lat:int32 sats:int8", "deg:float64 fix:int8"])
    table = read(tmp_path, [{"changes": {"lat": "round(deg * 1e7)", "fix": "sats"}}])
    assert table == {
        "id": [0, 1],
        "lat": [VALUES["lat"]] * 2,
        "deg": [47.3977419, VALUES["deg"]],
        "sats": [9, 3],
        "fix": [9, 3],
    }


def test_a_field_that_is_dropped_later_keeps_its_values_through_renames(tmp_path):
    types = write(tmp_path, ["a:int8", "b:int8", "c:int8", "sats:int8"])
    entries = [{"changes": changes} for changes in ({"a": "b"}, {"b": "c"}, {"c": None})]
    for name, type_ in zip("abc", types, strict=False):
        assert read(tmp_path, entries, readerFormat=type_, onUnfilled="ignore")[name] == [0, 1, 2, None]


def test_an_upgrade_is_followed_by_a_rename(tmp_path):
    write(tmp_path, ["lat:int32", "fine:int64"])
    entries = [{"changes": {"lat": "nano / 100"}, "upgrade": {"nano": "lat * 100"}}, {"changes": {"nano": "fine"}}]
    assert read(tmp_path, entries, readerFormat="latest")["fine"] == [VALUES["lat"] * 100, 1]


def test_stored_steps_go_on_from_an_entry(tmp_path):
    _, degrees = write(tmp_path, ["lat:int32", "deg:float64"])
    negated = pbio.evolve(degrees, degrees, changes={"deg": "-deg"})
    with pbio.open_writer(tmp_path / "0.ffs", negated) as writer:
        writer.write({"id": 2, "deg": -1.0})
    assert read(tmp_path, ENTRIES[:1], readerFormat=negated)["deg"] == [-47.3977419, -VALUES["deg"], -1.0]
    assert read(tmp_path, ENTRIES[:1], readerFormat="oldest")["lat"] == [VALUES["lat"], VALUES["lat"], 10**7]


@pytest.mark.parametrize("changes", [{"lat": "dge"}, {"lta": "deg"}, {"x": None}], ids=str)
def test_an_entry_that_fits_no_type_is_reported(tmp_path, caplog, changes):
    write(tmp_path, LAYOUTS[1:3])
    with pytest.raises(pbio.PbioError, match=r"PBIO_UNFILLED.*fits no record type"):
        read(tmp_path, [{"changes": changes}])
    assert read(tmp_path, [{"changes": changes}], onUnfilled="warn")["lat"] == [VALUES["lat"], None]
    assert "fits no record type" in caplog.text


def test_a_new_meaning_and_a_write_need_their_types(tmp_path):
    write(tmp_path, LAYOUTS[1:3])
    with pytest.raises(pbio.PbioError, match="'fix' keeps its name"):
        read(tmp_path, [{"changes": {"lat": "deg", "fix": "fix + 1"}}])
    with pytest.raises(pbio.PbioError, match="'to' is missing"):
        pbio.open_writer(tmp_path / "a.ffs", pa.schema({"deg": "float64"}), transforms=ENTRIES)


def test_a_step_between_two_layouts_serves_their_neighbours(tmp_path):
    _, old, new = write(
        tmp_path, ["a:int8 b:int8 fix:int8", "a:int8 b:int8 fix:int8 c:int8", "a:int8 b:int8 sats:int8 c:int8"]
    )
    assert read(tmp_path, [{"from": new, "to": old, "changes": {"fix": "sats"}}], readerFormat=new)["sats"] == [3, 3, 9]


@pytest.mark.more
def test_patterns_tell_equal_structs_apart(tmp_path):
    headers = dict.fromkeys(("1.bin", "2.bin", "3.bin", "4.bin", "5.bin"), "struct r { long id, t; };")
    for id_, (name, time) in enumerate(zip(headers, (1005, 1005, 5, 5, -5), strict=True)):
        (tmp_path / name).write_bytes(struct.pack("qq", id_, time))
    changes = {5: {"t": "-t"}, 2: {}, 3: {"t": "t + 1000"}, 4: {}}
    steps = [{"from": f"{n}.bin", "to": f"{n - 1}.bin", "changes": changes[n]} for n in changes]
    for version, time in (("1.bin", 1005), ("2.bin", 1005), ("3.bin", 5), ("5.bin", -5)):
        assert read(tmp_path, steps, cHeader=headers, readerFormat=version)["t"] == [time] * 5


def test_a_type_with_both_fields_keeps_each(tmp_path):
    types = write(tmp_path, ["lat:int32 fix:int8", "lat:int32 x:float64 fix:int8 sats:int8", "x:float64 sats:int8"])
    table = read(tmp_path, [{"changes": {"lat": "round(x * 10)", "fix": "sats"}}], readerFormat=types[1])
    assert (table["lat"], table["x"]) == ([VALUES["lat"], VALUES["lat"], 20], [VALUES["lat"] / 10, 1, 2])
    assert (table["fix"], table["sats"]) == ([3, 3, 9], [3, 9, 9])


def write_rows(folder, *pairs):
    for id_, (type_, row) in enumerate(pairs):
        with pbio.open_writer(folder / f"{id_}.ffs", type_ | {"r": {"id": "int32", **type_["r"]}}) as writer:
            writer.write({"id": id_, **row})


@pytest.mark.parametrize("stride", [1, 2], ids=["all", "without the middle"])
def test_a_rename_converts_its_unit_before_an_expression(tmp_path, stride):
    stages = [("rise", "cm", 250.0), ("up", "m", 2.5), ("depth", "m", -2.5)][::stride]
    write_rows(tmp_path, *(({"r": {n: {"type": "float64", "units": unit}}}, {n: value}) for n, unit, value in stages))
    table = read(tmp_path, [{"changes": {"up": "-depth"}}, {"changes": {"rise": "up"}}])
    assert [table[name] for name, *_ in stages] == [[value] * len(stages) for *_, value in stages]


@pytest.mark.more
@pytest.mark.parametrize("stride", [1, 3], ids=["all", "only the ends"])
def test_entries_follow_a_list_and_its_fields_through_their_names(tmp_path, stride):
    stages = [("a", "x"), ("a", "y"), ("b", "z"), ("b", "w")][::stride]
    write_rows(tmp_path, *(({"r": {v: "(*s)[]"}, "s": {f: "int"}}, {v: [{f: 7}, None]}) for v, f in stages))
    entries = [{"changes": changes} for changes in ({"a": "b", "a.y": "b.z"}, {"a.x": "a.y"}, {"b.z": "b.w"})]
    for version, (outer, inner) in (("oldest", stages[0]), ("latest", stages[-1])):
        assert read(tmp_path, entries, readerFormat=version)[outer] == [[{inner: 7}, None]] * len(stages)


@pytest.mark.more
def test_scalars_become_an_array_that_is_renamed(tmp_path):
    write_rows(tmp_path, ({"r": {"x": "int", "y": "int"}}, {"x": 1, "y": 2}), ({"r": {"p": "int[2]"}}, {"p": [3, 4]}))
    table = read(tmp_path, [{"changes": {"x": "at[0]", "y": "at[1]"}}, {"changes": {"at": "p"}}])
    assert table == {"id": [0, 1], "x": [1, 3], "y": [2, 4], "p": [[1, 2], [3, 4]]}


def test_an_expression_on_the_numbers_of_an_enumeration_gives_the_readers_names(tmp_path):
    old, new = ({"r": {"id": "int32", "s": {"type": "enumeration32", "symbols": {name: 4}}}} for name in "AB")
    write_rows(tmp_path, (old, {"s": "A"}), (new, {"s": "B"}))
    step = {"from": new, "to": old, "changes": {"s": "s * 1"}, "upgrade": {"s": "s * 1"}}
    assert [read(tmp_path, [step], readerFormat=type_)["s"] for type_ in (old, new)] == [["A", "A"], ["B", "B"]]


def test_a_count_outlives_its_array(tmp_path):
    old = {"r": {"a": "int", "n": "int", "v": "int[n]"}}, {"a": 1, "n": 1, "v": [5]}
    write_rows(tmp_path, old, ({"r": {"b": "int", "n": "int"}}, {"b": 2, "n": 4}))
    assert read(tmp_path, [{"changes": {"a": "b"}}])["n"] == [1, 4]


def test_the_unit_of_a_field_that_no_file_has_is_named_as_a_guess(tmp_path, caplog):
    entries = [{"changes": {"a": "b / 1000.0"}}, {"changes": {"b": "c"}}]
    for id_, (name, unit) in enumerate({"a": "km", "b": "m", "c": "cm"}.items()):
        type_ = {"r": {"id": "int32", name: {"type": "float64", "units": unit}}}
        with pbio.open_writer(tmp_path / f"{name}.ffs", type_) as writer:
            writer.write({"id": id_, name: 2.0})
    assert read(tmp_path, entries, readerFormat="oldest")["a"] == pytest.approx([2, 2e-3, 2e-5])
    assert not caplog.text
    with pytest.raises(pbio.PbioError, match="'b', so its unit is taken to be cm"):
        read(tmp_path / "[ac].ffs", entries, readerFormat="oldest")


def test_a_format_of_a_format_says_that_it_loses_the_history(caplog):
    new = pbio.evolve(pbio.Format.of(pbio.Format.of(spell("a:int8"))), spell("b:int8"), changes={"a": "b"})
    assert not caplog.text
    assert not pbio.Format.of(new).history
    assert "leaves out the transforms" in caplog.text

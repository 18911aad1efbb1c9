"""A value that a step changes without anyone's order arrives as C and the manual say, and is a doubt."""

import json
from dataclasses import dataclass
from decimal import Decimal
from enum import IntEnum
from math import inf, nan

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.engine.reading import planner
from tests.evolution.places import Channel, Folder, LiveChannel, collect_warnings, list_doubts

BEYOND = "PBIO_VALUE_BEYOND_TYPE"


def typed(x, **others):
    return {"probe": {"id": "int32", "x": x, **others}}


def states(**symbols):
    return {"type": "enumeration32", "symbols": symbols}


def evolve_by(program, old, new):
    """Return both versions of a step whose program fills `x`."""
    old = pbio.Format.of(old)
    return old, pbio.evolve(old, new, f"{{ old.id = new.id; {program} }}", strict=False)


def send(folder, values, version):
    folder.send([{"id": number, "x": x} for number, x in enumerate(values)], version)


def read_x(place, reader, **options):
    """Return the values and the codes of the doubts. A read with default settings must agree, or fail at a doubt."""
    with collect_warnings() as warnings:
        values = [row["x"] for row in place.read(reader, strict=False, **options)]
    codes = [doubt[1:].partition("]")[0] for doubt in list_doubts(warnings)]
    if codes:
        with pytest.raises(pbio.PbioError) as raised:
            place.read(reader, **options)
        assert raised.value.code in codes
        assert raised.value.hint
    else:
        assert [row["x"] for row in place.read(reader, **options)] == values
    return values, codes


@pytest.fixture
def folder(tmp_path):
    return Folder(tmp_path / "data")


COPY = "old.x = new.x;"
EACH = "int i; old.x_count = new.x_count; for (i = 0; i < new.x_count; i++) old.x[i] = new.x[i];"
SUM = "int i; for (i = 0; i < new.x_count; i++) old.x += new.x[i];"
WRAPS = {
    "narrower": (COPY, "int16", "int32", [32767, -32768], 70000, 4464),
    "unsigned": (COPY, "uint32", "int32", [0, 2**31 - 1], -5, 2**32 - 5),
    "signed": (COPY, "int64", "uint64", [2**63 - 1], 2**63, -(2**63)),
    "float": (COPY, "int8", "float64", [127.9, -128.9], 128.0, 127),
    "nan": (COPY, "int64", "float32", [-(2.0**63), 0.5], nan, 0),
    "boolean": (COPY, "boolean", "int32", [0, 2], 256, False),
    "scaled": ("old.x = new.x / 10;", "int16", "int32", [327679], 700000, 4464),
    "product": ("old.x = new.x * 1000;", "int32", "int32", [2147483], 4294968, 704),
    "variable": ("short n = new.x; old.x = n;", "int32", "int64", [-32768], 70000, 4464),
    "branch": ("if (new.x >= 0) old.x = new.x;", "int16", "int32", [-70000], 70000, 4464),
    "pointer": ("short n; if (new.x) { n = *new.x; old.x = &n; }", "*int16", "*int32", [None, 7], 70000, 4464),
    "elements": (EACH, "int16[]", "int32[]", [[], [1, 2]], [1, 70000], [1, 4464]),
    "returned": ("return old.x = new.x;", "int16", "int32", [7], 70000, 4464),
    "character": (COPY, "char", "int32", [200, -3], 300, 44),
    "sum in a variable": ("int s = 0; s += new.x; old.x = s;", "int64", "int64", [-5], 2**40 + 7, 7),
    "corrected in part": (COPY + "if (new.x < 0) old.x = 0;", "int16", "int32", [-70000], 70000, 4464),
    "corrected too late": (COPY + "if (old.x < 0) old.x = 0;", "int16", "int32", [-3], 40000, 0),
    "sum": (SUM, "int16", "int16[]", [[30000, 2767]], [30000, 30000, 10000], 4464),
}


@pytest.mark.parametrize(
    "case", [name if name == "narrower" else pytest.param(name, marks=pytest.mark.more) for name in WRAPS]
)
def test_a_plain_assignment_is_doubted_only_where_it_changes_a_value(folder, case):
    program, old_type, new_type, fitting, large, wrapped = WRAPS[case]
    old, new = evolve_by(program, typed(old_type), typed(new_type))
    send(folder, fitting, new)
    values, codes = read_x(folder, old)
    assert codes == []
    send(folder, [large], new)
    assert read_x(folder, old) == ([*values, wrapped], [BEYOND])


@pytest.mark.more
@pytest.mark.parametrize(
    ("program", "old_type", "expected"),
    [
        ("old.x = (short) new.x;", "int16", 4464),
        ("old.x = (int) (new.x * 100000);", "int32", 7000000000 - 2**33),
        ("old.x = new.x & 255;", "uint8", 112),
        ("old.x = new.x > 255 ? 255 : new.x;", "uint8", 255),
        ("unsigned char sum = 1; sum = sum + new.x; sum += new.x; old.x = sum;", "uint8", 225),
        (COPY + "if (new.x > 32767) old.x = 32767;", "int16", 32767),
        ("short unused = new.x; old.x = 1;", "int16", 1),
    ],
)
def test_a_program_that_orders_its_result_is_not_doubted(folder, program, old_type, expected):
    old, new = evolve_by(program, typed(old_type), typed("int32"))
    send(folder, [70000], new)
    assert read_x(folder, old) == ([expected], [])


@pytest.mark.more
def test_a_null_is_no_value_that_could_wrap(folder):
    new = pa.schema({"id": pa.int32(), "x": pa.int32()})
    old = pbio.Format.of({"record": {"id": "int32", "x": "uint8"}})
    evolved = pbio.evolve(old, {"record": {"id": "int32", "x": "int32"}}, "{ old.id = new.id; old.x = new.x - 1; }")
    pbio.write(pa.table({"id": [1, 2], "x": [None, 3]}, schema=new), folder.path / "1.ffs")
    step = {"from": new, "to": old, "ecode": evolved.transforms[0].ecode}
    assert read_x(folder, old, transforms=[step]) == ([None, 2], [])


@pytest.mark.more
def test_a_null_element_is_no_value_that_could_wrap(folder):
    old, new = (pa.schema({"id": pa.int32(), "x": pa.list_(type_)}) for type_ in (pa.uint16(), pa.int32()))
    evolved = pbio.evolve(old, new, f"{{ old.id = new.id; {EACH.replace('new.x[i]', 'new.x[i] - 1900')} }}")
    send(folder, [[2001, None]], evolved)
    assert read_x(folder, evolved.history[0]) == ([[101, None]], [])
    send(folder, [[0]], evolved)
    assert read_x(folder, evolved.history[0]) == ([[101, None], [63636]], [BEYOND])


@pytest.mark.more
def test_a_correction_takes_back_only_the_mark_of_its_own_record(folder):
    old, new = evolve_by(COPY + "if (new.x < 0) old.x = 0;", typed("int16"), typed("int32"))
    send(folder, [70000, -70000], new)
    assert read_x(folder, old) == ([4464, 0], [BEYOND])


@pytest.mark.more
def test_a_copy_of_digits_that_the_program_then_corrects_is_not_doubted(folder):
    old, new = evolve_by(COPY + "old.x /= 100;", typed("decimal(10,2)"), typed("decimal(12,4)"))
    send(folder, [Decimal("1.25")], new)
    assert read_x(folder, old) == ([Decimal("1.25")], [])


@pytest.mark.more
def test_an_array_whose_count_wraps_is_doubted_without_that_count(folder):
    program = "int i; old.n = new.n; for (i = 0; i < old.n; i++) old.x[i] = new.x[i];"
    old, new = evolve_by(program, typed("int32[n]", n="uint8"), typed("int32[n]", n="int32"))
    send(folder, [list(range(258))], new)
    assert read_x(folder, old, columns=["x"]) == ([[0, 1]], [BEYOND])


@pytest.mark.more
def test_a_value_that_wraps_in_the_middle_of_a_chain_names_its_step_and_column(folder):
    first = pbio.Format.of({"probe": {"id": "int32", "n": "int64"}})
    second = pbio.evolve(first, typed("int16"), changes={"n": "x * 2"})
    third = pbio.evolve(second, typed("int32"), "{ old.id = new.id; old.x = new.x; }")
    fourth = pbio.evolve(third, {"probe": {"id": "int32", "y": "int32"}}, changes={"x": "y"})
    folder.send([{"id": 1, "y": 70000}], fourth)
    with pytest.raises(pbio.PbioError, match=r"probe@3 -> probe@2 changes the column 'n'.* x \(int16\).*70000"):
        folder.read(first, strict="all")
    assert folder.read(first, strict=False) == [{"id": 1, "n": 8928}]
    assert folder.read(third, strict="all") == [{"id": 1, "x": 70000}]


@pytest.mark.more
def test_only_what_a_query_delivers_or_tests_is_doubted(folder):
    old, new = evolve_by(COPY, typed("int16"), typed("int32"))
    send(folder, [1, 70000], new)
    assert folder.read(old, strict="all", columns=["id"]) == [{"id": 0}, {"id": 1}]
    assert read_x(folder, old, predicate="id = 0") == ([1], [])
    assert read_x(folder, old, filter="{ return input.id == 0; }") == ([1], [])
    assert read_x(folder, old, predicate="id = 1") == ([4464], [BEYOND])
    assert read_x(folder, old, predicate="x > 5000") == ([], [BEYOND])
    assert read_x(folder, old, filter="{ return input.x > 5000; }") == ([], [BEYOND])
    with pytest.raises(pbio.PbioError, match=BEYOND):
        folder.read(old, strict="all", columns=["other"], fieldAliases={"other": "x"}, mode="PERMISSIVE")


@pytest.mark.more
def test_each_column_warns_once_and_names_its_file(folder):
    old, new = evolve_by(COPY + "old.y = new.y;", typed("int16", y="int8"), typed("int32", y="int32"))
    for x, y in ((1, 1), (70000, 1), (70001, 1), (1, 300)):
        folder.send([{"id": 1, "x": x, "y": y}], new)
    with collect_warnings() as warnings:
        folder.read(old, strict=False)
    first, second = warnings
    assert all(word in first for word in ("1.ffs", "'x'", "70000"))
    assert all(word in second for word in ("3.ffs", "'y'", "300"))


@pytest.mark.more
@pytest.mark.machine_code
@pytest.mark.parametrize("predicate", [None, "id >= 0", "x < 5000"])
def test_a_long_file_is_probed_to_its_end(folder, monkeypatch, predicate):
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    old, new = evolve_by(COPY, typed("int16"), typed("int32"))
    ids = np.arange(300_000, dtype=np.int32)
    folder.send(pa.table({"id": ids, "x": ids % 100}), new)
    options = {"readerFormat": old, "predicate": predicate}
    assert pbio.read_arrow(folder.path, strict="all", **options).num_rows == len(ids)
    folder.send(pa.table({"id": ids, "x": np.where(ids == 250_000, 70000, 0).astype(np.int32)}), new)
    with pytest.raises(pbio.PbioError, match="such as 70000"):
        pbio.read_arrow(folder.path, strict="all", **options)
    with collect_warnings() as warnings:
        table = pbio.read_arrow(folder.path, strict=False, **options)
    assert (table.num_rows, table["x"][550_000].as_py(), len(warnings)) == (2 * len(ids), 4464, 1)


@pytest.mark.more
def test_a_task_of_spark_has_the_doubt(folder):
    _, new = evolve_by(COPY, typed("int16"), typed("int32"))
    send(folder, [70000], new)
    assert folder.load("probe@1", strict="false")["x"].to_pylist() == [4464]
    with pytest.raises(Exception, match=BEYOND):
        folder.load("probe@1", strict="all")


@pytest.mark.more
@pytest.mark.parametrize("count", [1, 100])
@pytest.mark.parametrize("kind", [Channel, LiveChannel])
@pytest.mark.usefixtures("doubts_warn")
def test_a_subscriber_has_the_doubt(tmp_path, kind, count):
    old, new = evolve_by(COPY, typed("int16"), typed("int32"))
    channel = kind(tmp_path / "space", old)
    channel.evolve(new)
    rows = []
    start = {"start": "earliest"} if kind is Channel else {}
    with channel.open().subscribe({old: lambda event: rows.append(event.values["x"])}, **start) as subscription:
        for x, warned in ((7, 0), (70000, 1), (70001, 0)):
            with collect_warnings() as warnings:
                channel.send([{"id": 1, "x": x}] * count, new)
                if kind is Channel:
                    subscription.run()
            assert len(list_doubts(warnings)) == warned
    assert rows == [7] * count + [4464] * count + [4465] * count


class State(IntEnum):
    IDLE = 0
    RUN = 1


@dataclass
class Pump:
    id: int
    x: State = State.IDLE


WITH_FAULT = {"Pump": {"id": "int64", "y": states(IDLE=5, RUN=1, FAULT=2)}}
RENAME = {"changes": {"x": "y"}}


@pytest.mark.more
@pytest.mark.parametrize("entries", [None, [RENAME], [{"from": WITH_FAULT, "to": Pump, **RENAME}]])
def test_the_default_of_a_class_is_doubted_only_where_it_replaces_a_name(folder, entries):
    version = WITH_FAULT if entries else pbio.evolve(Pump, WITH_FAULT, **RENAME)
    folder.send([{"id": 1, "y": "IDLE"}, {"id": 2, "y": "RUN"}], version)
    assert read_x(folder, Pump, transforms=entries) == (["IDLE", "RUN"], [])
    folder.send([{"id": 3, "y": "FAULT"}], version)
    assert read_x(folder, Pump, transforms=entries) == (["IDLE", "RUN", "IDLE"], [BEYOND])


@pytest.mark.more
def test_a_stated_default_is_an_order_for_names_and_the_option_is_not(folder):
    folder.send([{"id": 1, "y": "FAULT"}], pbio.evolve(Pump, WITH_FAULT, **RENAME))
    stated = {"id": "int64", "x": {**states(IDLE=0, RUN=1), "default": "IDLE"}}
    for reader in ({"Pump": stated}, json.dumps({"Pump?": stated})):
        assert read_x(folder, reader) == (["IDLE"], [])
    with pytest.raises(pbio.PbioError, match="cannot hold the value"):
        folder.read("Pump@1", defaults={"x": "IDLE"})


@pytest.mark.more
@pytest.mark.usefixtures("doubts_warn")
def test_a_handler_of_a_class_hears_of_its_default(tmp_path):
    channel = Channel(tmp_path / "space", Pump)
    evolved = pbio.evolve(Pump, WITH_FAULT, **RENAME)
    channel.evolve(evolved)
    channel.send([{"id": 1, "y": "FAULT"}], evolved)
    with collect_warnings() as warnings:
        assert [row["x"] for row in channel.receive(Pump)] == ["IDLE"]
    assert ["reader's class" in doubt for doubt in list_doubts(warnings)] == [True]


@pytest.mark.more
@pytest.mark.parametrize("is_of_reader", [False, True])
def test_a_default_for_a_large_float_is_doubted_unless_the_option_orders_it(folder, is_of_reader):
    with_default = typed(["decimal(6,2)", 5])
    new = pbio.evolve(typed("float64"), typed("decimal(6,2)") if is_of_reader else with_default, changes={})
    folder.send([], new)
    reader = with_default if is_of_reader else new
    send(folder, [9999.99, nan], typed("float64"))
    assert read_x(folder, reader) == ([Decimal("9999.99"), 5], [])
    send(folder, [123456.0, -inf], typed("float64"))
    assert read_x(folder, reader) == ([Decimal("9999.99"), 5, 5, 5], [BEYOND])
    assert read_x(folder, reader, defaults={"x": 7}) == ([Decimal("9999.99"), 7, 7, 7], [])


@pytest.mark.more
def test_a_float_that_becomes_null_is_a_doubt_and_an_ordinary_null_is_not(folder):
    old = typed("*float64")
    new = pbio.evolve(old, typed("*decimal(6,2)"), changes={})

    def list_warnings(*values):
        send(folder, values, old)
        with collect_warnings() as warnings:
            assert folder.read(new, strict=False)[-1]["x"] is None
        return ["too large" if "too large" in text else "NaN" if "NaN" in text else text for text in warnings]

    assert list_warnings(1.5, None) == []
    assert list_warnings(nan) == ["NaN"]
    assert list_warnings(1e9) == ["NaN", "too large"]


NULLABLE_PLACES = {
    "list": (pa.list_, lambda x: [None, x]),
    "lists": (lambda type_: pa.list_(pa.list_(type_)), lambda x: [None, [None, x]]),
    "structures": (lambda type_: pa.list_(pa.struct({"v": type_})), lambda x: [None, {"v": None}, {"v": x}]),
    "map": (lambda type_: pa.map_(pa.string(), type_), lambda x: [("a", None), ("b", x)]),
}


@pytest.mark.more
@pytest.mark.parametrize("place", NULLABLE_PLACES)
def test_a_large_float_is_a_doubt_among_the_nulls_of_a_collection(folder, place):
    to_type, to_value = NULLABLE_PLACES[place]
    old, new = (pa.schema({"x": to_type(type_)}) for type_ in (pa.float64(), pa.decimal128(6, 2)))
    evolved = pbio.evolve(old, new, changes={})
    for x, expected in ((1.5, []), (1e9, [True])):
        folder.write(pa.table({"x": [None, to_value(x)]}, schema=old))
        with collect_warnings() as warnings:
            folder.read(evolved, strict=False)
        assert ["too large for the decimal" in warning for warning in warnings] == expected


@pytest.mark.more
def test_a_channel_notices_before_it_evolves_that_a_default_would_replace_a_float(tmp_path):
    channel = Channel(tmp_path / "space", typed("float64"))
    channel.write({"id": 1, "x": 123456.0})
    new = pbio.evolve(typed("float64"), typed(["decimal(6,2)", 0]), changes={})
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_EVOLVE"):
        pbio.ChannelSpace.open(channel.path, concentrator="off", strict="all").evolve_channel(channel.name, new)


COPIES = {
    "PBIO_DOUBTFUL_CODE": (states(A=0, B=1, C=2), states(A=0, C=1, B=2), "A", "B", "C"),
    "PBIO_DOUBTFUL_SCALE": ("decimal(10,2)", "decimal(12,4)", Decimal(0), Decimal("1.25"), Decimal(125)),
}


@pytest.mark.more
@pytest.mark.parametrize("code", COPIES)
def test_a_copy_of_numbers_with_another_meaning_is_doubted_by_evolve_and_by_readers(folder, code):
    old_type, new_type, same, sent, received = COPIES[code]
    types = typed(old_type), typed(new_type)
    with pytest.raises(pbio.PbioError, match=code):
        pbio.evolve(*types, "{ old.id = new.id; old.x = new.x; }", strict="all")
    old = pbio.Format.of(types[0])
    new = pbio.evolve(old, types[1], "{ old.id = new.id; old.x = new.x; }", strict=False)
    send(folder, [same], new)
    assert read_x(folder, old) == ([same], [])
    send(folder, [sent], new)
    assert read_x(folder, old) == ([same, received], [code])
    assert read_x(folder, new)[1] == []
    send(folder, [sent], old)
    assert read_x(folder, new)[1] == [code]


@pytest.mark.more
@pytest.mark.parametrize("code", COPIES)
@pytest.mark.parametrize(
    "step", [{"changes": {}}, {"changes": {"x": "(long) x"}}, {"ecode": "{ old.id = new.id; old.x = (long) new.x; }"}]
)
def test_a_conversion_or_a_cast_is_no_such_copy(folder, code, step):
    old_type, new_type, _, sent, _ = COPIES[code]
    old = pbio.Format.of(typed(old_type))
    with collect_warnings() as warnings:
        new = pbio.evolve(old, typed(new_type), **step, strict=False)
    assert not any("gets the" in warning for warning in warnings)
    send(folder, [sent], new)
    send(folder, [sent], old)
    assert read_x(folder, old)[1] == read_x(folder, new)[1] == []


@pytest.mark.more
@pytest.mark.parametrize(
    ("field", "program"),
    [
        ("valve", "old.x = new.x;"),
        ("valve", "old.x.state = new.x.state;"),
        ("valve[1]", "old.x[0].state = new.x[0].state;"),
    ],
)
def test_such_a_copy_is_found_inside_structures(folder, field, program):
    old, new = ({**typed(field), "valve": {"state": type_}} for type_ in COPIES["PBIO_DOUBTFUL_CODE"][:2])
    with collect_warnings() as warnings:
        old, new = evolve_by(program, old, new)
    assert "'x.state' gets the number" in warnings[0]
    send(folder, [[{"state": "B"}] if "[" in field else {"state": "B"}], new)
    assert read_x(folder, old)[1] == ["PBIO_DOUBTFUL_CODE"]

"""A value that a program cannot carry makes a bad record, unless someone has ordered what becomes of it."""

import json
from dataclasses import dataclass
from decimal import Decimal
from enum import IntEnum
from math import inf, nan

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.channels import Source
from pbio_spark.engine.reading import planner
from tests.channels.derive.test_plain import UNUSED
from tests.channels.spaces import surviving
from tests.evolution.places import Channel, Folder, LiveChannel
from tests.selection import LONG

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
    return [row["x"] for row in place.read(reader, **options)]


def refuse(place, reader, **options):
    """Return the error of a read."""
    with pytest.raises(pbio.PbioError, match=BEYOND) as raised:
        place.read(reader, **options)
    assert raised.value.hint
    return raised.value


@pytest.fixture
def folder(tmp_path):
    return Folder(tmp_path / "data")


COPY = "old.x = new.x;"
EACH = "int i; old.x_count = new.x_count; for (i = 0; i < new.x_count; i++) old.x[i] = new.x[i];"
SUM = "int i; for (i = 0; i < new.x_count; i++) old.x += new.x[i];"
WRAPS = {
    "narrower": (COPY, "int16", "int32", {32767: 32767, -32768: -32768}, 32768),
    "unsigned": (COPY, "uint32", "int32", {0: 0}, -5),
    "signed": (COPY, "int64", "uint64", {2**63 - 1: 2**63 - 1}, 2**63),
    "float": (COPY, "int8", "float64", {127.9: 127, -128.9: -128}, 128.0),
    "nan": (COPY, "int64", "float32", {-(2.0**63): -(2**63), 0.5: 0}, nan),
    "scaled": ("old.x = new.x / 10;", "int16", "int32", {327679: 32767}, 327680),
    "product": ("old.x = new.x * 1000;", "int64", "int32", {2147483: 2147483000}, 2147484),
    "square": ("old.x = new.x * new.x / 2;", "int64", "int64", {2**31: 2**61}, 2**32),
    "unsigned product": ("old.x = new.x * new.x;", "uint32", "uint32", {65535: 65535**2}, 65536),
    "unsigned operand": ("old.x = new.x / 2u;", "int64", "int32", {7: 3}, -2),
    "counter": ("int n = new.x; n++; old.x = n;", "int64", "int32", {7: 8}, 2**31 - 1),
    "variable": ("short n = new.x; old.x = n;", "int32", "int64", {-32768: -32768}, 70000),
    "constant": ("if (new.x) old.x = 70000;", "int16", "int32", {0: 0}, 1),
    "pointer": ("short n; if (new.x) { n = *new.x; old.x = &n; }", "*int16", "*int32", {None: None, 7: 7}, 70000),
    "elements": (EACH, "int16[]", "int32[]", {(1, 2): [1, 2]}, [1, 70000]),
    "beside a shift": ("old.x = 1 << 8 | new.x;", "int16", "int32", {1: 257, 32768: -32512}, 70000),
    "masked beside a shift": ("old.x = 1 << 8 | new.x & ~1;", "uint16", "int32", {3: 258}, 70000),
    "under an exclusive or": ("old.x = (1 << 8 | new.x) ^ 1;", "uint16", "int32", {3: 258}, 70000),
    "returned": ("return old.x = new.x;", "int16", "int32", {7: 7}, 70000),
    "character": (COPY, "char", "int32", {200: 200}, 300),
    "corrected in part": (COPY + "if (new.x < 0) old.x = 0;", "int16", "int32", {-70000: 0}, 70000),
    "corrected too late": (COPY + "if (old.x < 0) old.x = 0;", "int16", "int32", {-3: 0}, 40000),
    "sum": (SUM, "int16", "int16[]", {(30000, 2767): 32767}, [30000, 2768]),
}


@pytest.mark.parametrize(
    "case", [name if name == "narrower" else pytest.param(name, marks=pytest.mark.more) for name in WRAPS]
)
def test_a_value_that_would_wrap_makes_a_bad_record(folder, case):
    program, old_type, new_type, fitting, large = WRAPS[case]
    old, new = evolve_by(program, typed(old_type), typed(new_type))
    send(folder, [*fitting, large], new)
    assert read_x(folder, old, mode="DROPMALFORMED") == list(fitting.values())
    refuse(folder, old, strict=False)
    assert len(read_x(folder, new)) == len(fitting) + 1


@pytest.mark.more
@pytest.mark.parametrize(
    ("program", "old_type", "expected"),
    [
        ("old.x = (short) new.x;", "int16", 4464),
        ("old.x = (int) (new.x * 100000);", "int32", 7000000000 - 2**33),
        ("old.x = new.x * new.x & 255;", "uint8", 0),
        ("old.x = ~(new.x & 255) ^ 1;", "uint8", 142),
        ("old.x = new.x << 16;", "int32", 4464 << 16),
        ("unsigned char sum = 1; sum = sum + new.x; sum += new.x; old.x = sum;", "uint8", 225),
        (COPY + "if (new.x > 32767) old.x = 32767;", "int16", 32767),
        ("short unused = new.x; old.x = new.x * new.x - new.x * 69999;", "int32", 70000),
    ],
)
def test_a_program_that_orders_its_result_gets_it(folder, program, old_type, expected):
    old, new = evolve_by(program, typed(old_type), typed("int32"))
    send(folder, [70000], new)
    assert read_x(folder, old) == [expected]


@pytest.mark.more
@pytest.mark.parametrize("value", ["#.x - 1", "#.x * #.x - 7"])
def test_a_null_is_no_value_that_could_wrap(folder, value):
    new = pa.schema({"id": pa.int32(), "x": pa.int32()})
    old = pbio.Format.of({"record": {"id": "int32", "x": "uint8"}})
    pbio.write(pa.table({"id": [1, 2], "x": [None, 3]}, schema=new), folder.path / "1.ffs")
    step = {"from": new, "to": old, "ecode": f"{{ old.id = new.id; old.x = {value.replace('#', 'new')}; }}"}
    assert read_x(folder, old, transforms=[step]) == [None, 2]
    program = f"{{ output.x = {value.replace('#', 'input')}; }}"
    assert pbio.read_arrow(folder.path, transform=program, schema=pa.schema({"x": pa.uint8()}))["x"].to_pylist() == [
        None,
        2,
    ]


@pytest.mark.more
def test_a_null_element_is_no_value_that_could_wrap(folder):
    old, new = (pa.schema({"id": pa.int32(), "x": pa.list_(type_)}) for type_ in (pa.uint16(), pa.int32()))
    evolved = pbio.evolve(old, new, f"{{ old.id = new.id; {EACH.replace('new.x[i]', 'new.x[i] - 1900')} }}")
    send(folder, [[2001, None]], evolved)
    assert read_x(folder, evolved.history[0]) == [[101, None]]
    send(folder, [[0]], evolved)
    refuse(folder, evolved.history[0])


@pytest.mark.more
def test_an_array_whose_count_would_wrap_is_refused_without_that_count(folder):
    program = "int i; old.n = new.n; for (i = 0; i < old.n; i++) old.x[i] = new.x[i];"
    old, new = evolve_by(program, typed("int32[n]", n="uint8"), typed("int32[n]", n="int32"))
    send(folder, [list(range(258))], new)
    refuse(folder, old, columns=["x"])


@pytest.mark.more
def test_the_error_in_the_middle_of_a_chain_names_its_step_and_field(folder):
    first = pbio.Format.of({"probe": {"id": "int32", "n": "int64"}})
    second = pbio.evolve(first, typed("int16"), changes={"n": "x * x"})
    third = pbio.evolve(second, typed("int32"), "{ old.id = new.id; old.x = new.x; }")
    fourth = pbio.evolve(third, {"probe": {"id": "int32", "y": "int32"}}, changes={"x": "y"})
    folder.send([{"id": 1, "y": 70000}], fourth)
    error = refuse(folder, first)
    assert "probe@3 -> probe@2 cannot read the record: x (int16) cannot hold" in error.reason
    assert error.file.endswith(".ffs")
    assert folder.read(third) == [{"id": 1, "x": 70000}]


@pytest.mark.more
@pytest.mark.parametrize("program", [COPY, "old.x = new.x * new.id;"])
def test_a_query_checks_what_it_computes(folder, program):
    old, new = evolve_by(program, typed("int16"), typed("int32"))
    send(folder, [0, 70000], new)
    assert folder.read(old, columns=["id"]) == [{"id": 0}, {"id": 1}]
    assert read_x(folder, old, predicate="id = 0") == read_x(folder, old, filter="{ return input.id == 0; }") == [0]
    assert read_x(folder, old, mode="PERMISSIVE") == [0, None]
    refuse(folder, old, predicate="x > 5000")
    refuse(folder, old, columns=["id"], filter="{ return input.x > 5000; }")


@pytest.mark.more
def test_a_part_of_a_structure_that_is_not_selected_fails_no_query(folder):
    old = {**typed("pair[1]"), "pair": {"a": "int8", "b": "int8"}}
    old, new = evolve_by("old.x[0].a = new.x; old.x[0].b = new.x % 2;", old, typed("int32"))
    send(folder, [301], new)
    assert read_x(folder, old, columns=["x.b"]) == [[{"b": 1}]]
    refuse(folder, old, columns=["x.a"])


@pytest.mark.more
def test_a_column_of_all_versions_is_not_null_for_a_value_that_it_cannot_get(folder):
    old = pbio.Format.of(typed("int16"))
    new = pbio.evolve(old, {"probe": {"id": "int32", "y": "int32"}}, changes={"x": "y * y"})
    send(folder, [1], old)
    folder.send([{"id": 1, "y": 200}], new)
    refuse(folder, None)
    assert [row["y"] for row in folder.read(None, columns=["id", "y"])] == [None, 200]


@pytest.mark.more
def test_the_programs_of_a_reader_are_checked(folder):
    send(folder, [1, 70000], typed("int32"))

    def transform(rest=""):
        program = f"{{ output.id = input.id; output.x = input.x; {rest} }}"
        schema = pa.schema({"id": pa.int32(), "x": pa.int16()})
        return pbio.scan(folder.path, transform=program, schema=schema)

    with pytest.raises(pbio.PbioError, match=rf"{BEYOND}.*x \(int16\) cannot hold"):
        transform().to_arrow()
    assert transform().to_polars().select("id").collect()["id"].to_list() == [0, 1]
    assert transform("return input.x < 100;").to_arrow().to_pydict() == {"id": [0], "x": [1]}
    assert "overflows" in refuse(folder, None, filter="{ return input.x * 40000 > 0; }").reason
    assert "!= 0" in refuse(folder, None, filter="{ return (long) input.x << 32; }").hint


@pytest.mark.more
@pytest.mark.machine_code
@pytest.mark.parametrize("predicate", [None, "x < 5000"])
def test_a_long_file_is_checked_to_its_end(folder, monkeypatch, predicate):
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    old, new = evolve_by(COPY, typed("int16"), typed("int32"))
    ids = np.arange(300_000, dtype=np.int32)
    folder.send(pa.table({"id": ids, "x": np.where(ids == 250_000, 70000, 0).astype(np.int32)}), new)
    refuse(folder, old, predicate=predicate)
    assert pbio.read_arrow(folder.path, readerFormat=old, predicate=predicate, mode="DROPMALFORMED").num_rows == 299_999


@pytest.mark.more
def test_a_task_of_spark_refuses_the_value(folder):
    _, new = evolve_by(COPY, typed("int16"), typed("int32"))
    send(folder, [70000], new)
    with pytest.raises(Exception, match=BEYOND):
        folder.load("probe@1", strict="false")


@pytest.mark.more
@pytest.mark.parametrize("count", [1, 100])
@pytest.mark.parametrize("kind", [Channel, LiveChannel])
def test_a_subscriber_gets_no_wrapped_value(tmp_path, kind, count):
    old, new = evolve_by(COPY, typed("int16"), typed("int32"))
    channel = kind(tmp_path / "space", old)
    channel.evolve(new)
    rows = []
    start = {"start": "earliest"} if kind is Channel else {}
    handlers = {old: lambda event: rows.append(event.values["x"])}
    with channel.open().subscribe(handlers, mode="DROPMALFORMED", **start) as subscription:
        for x in (7, 70000, 8):
            channel.send([{"id": 1, "x": x}] * count, new)
            if kind is Channel:
                subscription.run()
    assert rows == [7] * count + [8] * count


@pytest.mark.more
@pytest.mark.parametrize("services", [[], ["double unused(double x)"]], ids=["kernel", "interpreter"])
def test_a_derived_channel_gets_no_wrapped_value(tmp_path, caplog, services):
    old, new = evolve_by(COPY, typed("int16"), typed("int32"))
    pbio.ChannelSpace.create(tmp_path)
    space = pbio.ChannelSpace.open(tmp_path, source=Source(services=[UNUSED]))
    space.create_channel("c", old)
    program = "{ output.id = input.id; output.x = input.x; return 1; }"
    small = space.derive_channel("small", "c", transform=program, type=typed("int8"), services=services)
    space.evolve_channel("c", new).submit([{"id": 1, "x": x} for x in (65537, 257, 1)])
    assert surviving(small, "x") == [1]
    assert "cannot hold the value" in caplog.text


@pytest.mark.more
@pytest.mark.skipif(not LONG, reason="it compiles for most of a minute")
def test_checks_make_no_step_too_large_for_its_kernel(folder):
    old, new = evolve_by("old.x += new.x * new.x;" * 800, typed("int16"), typed("int32"))
    send(folder, [6, 7], new)
    assert read_x(folder, old, mode="DROPMALFORMED") == [28800]


@pytest.mark.more
def test_a_sender_of_another_version_is_refused(tmp_path):
    old, new = evolve_by(COPY, typed("int16"), typed("int32"))
    channel = pbio.ChannelSpace.create(tmp_path, strict=False).create_channel("c", old)
    with pytest.raises(pbio.PbioError, match=f"(?s){BEYOND}.*evolve the channel"):
        channel.submit({"id": 1, "x": 70000}, format=new)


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
def test_the_default_of_a_class_replaces_no_name(folder, entries):
    version = WITH_FAULT if entries else pbio.evolve(Pump, WITH_FAULT, **RENAME)
    folder.send([{"id": 1, "y": "IDLE"}, {"id": 2, "y": "RUN"}, {"id": 3, "y": "FAULT"}], version)
    assert read_x(folder, Pump, transforms=entries, mode="DROPMALFORMED") == ["IDLE", "RUN"]
    refuse(folder, Pump, transforms=entries, strict=False)


@pytest.mark.more
def test_a_stated_default_is_an_order_for_names_and_the_option_is_not(folder):
    folder.send([{"id": 1, "y": "FAULT"}], pbio.evolve(Pump, WITH_FAULT, **RENAME))
    stated = {"id": "int64", "x": {**states(IDLE=0, RUN=1), "default": "IDLE"}}
    for reader in ({"Pump": stated}, json.dumps({"Pump?": stated})):
        assert read_x(folder, reader) == ["IDLE"]
    refuse(folder, "Pump@1", defaults={"x": "IDLE"})


@pytest.mark.more
def test_a_handler_of_a_class_does_not_get_its_default_for_a_name(tmp_path):
    channel = Channel(tmp_path / "space", Pump)
    evolved = pbio.evolve(Pump, WITH_FAULT, **RENAME)
    channel.evolve(evolved)
    channel.send([{"id": 1, "y": "FAULT"}], evolved)
    with pytest.raises(pbio.PbioError, match=BEYOND):
        channel.receive(Pump)


@pytest.mark.more
@pytest.mark.parametrize("is_of_reader", [False, True])
def test_a_default_stands_for_a_large_float_only_if_the_option_orders_it(folder, is_of_reader):
    with_default = typed(["decimal(6,2)", 5])
    new = pbio.evolve(typed("float64"), typed("decimal(6,2)") if is_of_reader else with_default, changes={})
    folder.send([], new)
    reader = with_default if is_of_reader else new
    send(folder, [9999.99, nan, 123456.0, -inf], typed("float64"))
    assert read_x(folder, reader, mode="DROPMALFORMED") == [Decimal("9999.99"), 5]
    assert "defaults" in refuse(folder, reader).hint
    assert read_x(folder, reader, defaults={"x": 7}) == [Decimal("9999.99"), 7, 7, 7]


NULLABLE_PLACES = {
    "top": (lambda type_: type_, lambda x: x),
    "list": (pa.list_, lambda x: [None, x]),
    "lists": (lambda type_: pa.list_(pa.list_(type_)), lambda x: [None, [None, x]]),
    "structures": (lambda type_: pa.list_(pa.struct({"v": type_})), lambda x: [None, {"v": None}, {"v": x}]),
    "map": (lambda type_: pa.map_(pa.string(), type_), lambda x: [("a", None), ("b", x)]),
}


@pytest.mark.more
@pytest.mark.parametrize("place", NULLABLE_PLACES)
def test_a_float_that_no_decimal_holds_does_not_become_null(folder, place):
    to_type, to_value = NULLABLE_PLACES[place]
    old, new = (pa.schema({"x": to_type(type_)}) for type_ in (pa.float64(), pa.decimal128(6, 2)))
    evolved = pbio.evolve(old, new, changes={})
    folder.write(pa.table({"x": [None, *map(to_value, (1.5, 1e9, nan))]}, schema=old))
    assert read_x(folder, evolved, mode="DROPMALFORMED") == [None, to_value(Decimal("1.5"))]
    assert "too large for its decimal" in refuse(folder, evolved).reason


@pytest.mark.more
def test_a_channel_notices_before_it_evolves_that_a_float_would_be_lost(tmp_path):
    channel = Channel(tmp_path / "space", typed("float64"))
    channel.write({"id": 1, "x": 123456.0})
    new = pbio.evolve(typed("float64"), typed(["decimal(6,2)", 0]), changes={})
    with pytest.raises(pbio.PbioError, match="PBIO_CANNOT_EVOLVE"):
        pbio.ChannelSpace.open(channel.path, concentrator="off").evolve_channel(channel.name, new)


def test_a_value_that_does_not_fit_is_named_beside_a_computed_column(tmp_path):
    old = {"r": {"f": "float64", "k": "int16"}}
    new = pbio.evolve(old, {"r": {"c": "float64", "k": "int32"}}, "{ old.f = new.c * new.c; }")
    with pbio.open_writer(tmp_path / "1.ffs", new) as writer:
        writer.write({"c": 1.0, "k": 70000})
    with pytest.raises(pbio.PbioError, match="int16") as raised:
        pbio.read_arrow(tmp_path, readerFormat=old)
    assert raised.value.field == "$.k"


@pytest.mark.parametrize(
    "text",
    [
        "old.x = 1; old.x *= new.y;",
        "old.x += new.y;",
        "float own = new.y; old.x = own;",
        "old.x = (double) (new.y * 4) / 4;",
    ],
)
def test_no_assignment_makes_a_float32_infinite(tmp_path, text):
    old = {"r": {"x": "float32"}}
    with pbio.open_writer(tmp_path / "1.ffs", pbio.evolve(old, {"r": {"y": "float64"}}, text)) as writer:
        writer.write([{"y": 2.0}, {"y": 1e300}])
    assert list(pbio.read(tmp_path, readerFormat=old, mode="DROPMALFORMED")) == [{"x": 2.0}]


OVERFLOWS = {
    "scaled": ("old.x = new.x * 100;", "float64", 2.0, 200.0),
    "elements": (EACH.replace("new.x[i]", "new.x[i] * 100"), "float64[]", [2.0], [200.0]),
    "square": ("old.x = new.x * new.x;", "float64", 2.0, 4.0),
    "quotient": ("old.x = new.x / (1 / new.x);", "float64", 2.0, 4.0),
    "difference": ("old.x = new.x * new.x - new.x * new.x;", "float64", 2.0, 0.0),
    "argument": ("old.x = sqrt(new.x * new.x);", "float64", 2.0, 2.0),
    "function": ("old.x = pow(10, new.x);", "float64", 2.0, 100.0),
    "variable": ("double own = new.x; own *= new.x; old.x = own;", "float64", 2.0, 4.0),
    "function in a variable": (
        "double p; int i; for (i = 0; i < 2; i++) p += exp(new.x); old.x = p;",
        "float64",
        0.0,
        2.0,
    ),
    "limited on the other side": ("old.x = new.x * 100; if (old.x < 0) old.x = 0; return;", "float64", -2.0, 0.0),
    "after a cast": ("old.x = (double) (new.x * 10) * 10;", "float64", 2.0, 200.0),
    "divisor": ("double n = new.x * new.x; old.x = new.x / sqrt(n);", "float64", 2.0, 1.0),
    "array": ("double t[2]; t[0] = new.x * 100; t[1] = 1; old.x = t[0] * t[1];", "float64", 2.0, 200.0),
    "moving index": ("double t[1]; int i; t[0] = new.x; t[i++] *= new.x; old.x = t[0];", "float64", 2.0, 4.0),
    "moving index and term": ("double t[1]; int i; t[i++] += new.x * new.x; old.x = t[0];", "float64", 2.0, 4.0),
    "branch": ("old.x = new.x > 0 ? new.x * 100 : 0;", "float64", 2.0, 200.0),
}


@pytest.mark.parametrize(("program", "type_", "mild", "result"), OVERFLOWS.values(), ids=OVERFLOWS)
def test_a_float64_that_overflows_is_a_bad_record(folder, program, type_, mild, result):
    old = pbio.Format.of(typed(type_))
    new = pbio.evolve(old, typed(type_), f"#include <math.h>\n{{ old.id = new.id; {program} }}")
    send(folder, [mild, [1e307] if type_.endswith("]") else 1e307], new)
    refuse(folder, old)
    assert read_x(folder, old, mode="DROPMALFORMED") == [result]


@pytest.mark.parametrize(
    ("value", "given", "result"),
    [
        ("new.x * 100", inf, inf),
        ("new.x * new.x", -inf, inf),
        ("(double) (new.x * 100)", 1e307, inf),
        ("(double) (new.x * new.x)", 1e307, inf),
        ("(double) exp(new.x)", 1000.0, inf),
        ("(double) (new.x > 0 ? new.x * new.x : 0)", 1e307, inf),
        ("(double) (new.x * 100) * 2", 1e307, inf),
        ("fmod(1, new.x * 100)", 1e307, 1.0),
        ("1 / (1 + exp(new.x))", 1000.0, 0.0),
        ("1 / new.x", 0.0, inf),
        ("pow(new.x, -1)", 0.0, inf),
        ("2 * log(new.x)", 0.0, -inf),
    ],
)
def test_an_infinity_passes_if_it_is_stored_ordered_exact_or_without_effect(folder, value, given, result):
    old = pbio.Format.of(typed("float64"))
    send(folder, [given], pbio.evolve(old, old.record, f"#include <math.h>\n{{ old.id = new.id; old.x = {value}; }}"))
    assert read_x(folder, old) == [result]


@pytest.mark.parametrize("own", ["old.x", "own"])
def test_a_program_may_limit_a_float_after_it_has_overflowed(folder, own):
    program = f"double own; {own} = new.x * 100; if ({own} > 1e6) {own} = 1e6; old.x = {own};"
    old, new = evolve_by(program, typed("float64"), typed("float64"))
    send(folder, [2.0, 1e307, -inf], new)
    assert read_x(folder, old) == [200.0, 1e6, -inf]


@pytest.mark.parametrize(
    ("made", "given", "text", "expected"),
    [
        ("int64", "uint64", "old.x = new.a - new.b;", -2),
        ("uint16", "uint16", "old.x = (new.a << 14) | (new.b >> 1);", 16387),
        ("int32", "int32", "int v[1]; int *p = v; *p++ += new.a; old.x = v[0];", 5),
        ("int32", "int32", "old.x = new.a; old.x -= old.x++;", 1),
        ("uint8", "int32", "old.x = 128; old.x = (old.x << 1) ^ 0x107;", 7),
        ("int32", "int32", "int v[1]; int i; v[i++] += new.a + i; old.x = v[0];", 5),
        ("float64", "float64", "double v[1]; int i; v[0] = 2; v[i++] *= new.a + i; old.x = v[0];", 10),
    ],
)
def test_right_arithmetic_passes_the_checks(tmp_path, made, given, text, expected):
    old = {"r": {"x": made}}
    with pbio.open_writer(tmp_path / "1.ffs", pbio.evolve(old, {"r": {"a": given, "b": given}}, text)) as writer:
        writer.write({"a": 5, "b": 7})
    assert list(pbio.read(tmp_path, readerFormat=old)) == [{"x": expected}]


def test_a_stored_step_may_add_a_plain_number_to_a_cast_decimal(tmp_path):
    old = {"r": {"price": "decimal(10,2)"}}
    new = {"r": {"price": "decimal(10,2)", "cents": "int32"}}
    with pbio.open_writer(
        tmp_path / "1.ffs", pbio.evolve(old, new, "old.price = (long) new.price + new.cents;")
    ) as writer:
        writer.write({"price": Decimal("1.25"), "cents": 5})
    assert list(pbio.read(tmp_path, readerFormat=old)) == [{"price": Decimal("1.30")}]

"""A program that gives a number another scale, unit or name is a doubt, whose hint has the corrected line."""

import json
import re
from datetime import UTC, datetime
from decimal import Decimal

import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.evolution.test_tables import write

MONEY = "decimal(12,2)"


def states(*names):
    return {"type": "enumeration32", "symbols": {name: number for number, name in enumerate(names)}}


def of_unit(unit, type_="float64"):
    return {"type": type_, "units": unit}


NUMBERS = {"price": MONEY, "weight": MONEY, "fee": "decimal(12,4)", "rate": "float64", "n": "int32", "ok": "int32"}
OTHERS = {"start": "timestamp", "end": "timestamp", "m": of_unit("m"), "km": of_unit("km"), "lines": "line[2]"}
NEW = {"sale": NUMBERS | OTHERS | {"s": states("FAULT", "IDLE", "RUN")}, "line": {"price": MONEY, "weight": MONEY}}
LINE = {"price": Decimal("1.50"), "weight": Decimal("2.00")}
START, END = (datetime(2024, 5, 1, 23, minute, tzinfo=UTC) for minute in (0, 10))
ROW = LINE | {"fee": Decimal("0.25"), "rate": 19.99, "n": 40, "ok": 1, "start": START, "end": END, "m": 500.0}
NEW["sale"] |= {"k": "int32", "ways": of_unit("m", "float64[k]"), "legs": of_unit("m", "float64[3]")}
NEW["sale"] |= {"low": of_unit("degC"), "high": of_unit("degC"), "s32": of_unit("s", "int32")}
NEW["sale"] |= {"fees": "decimal(12,4)[k]", "many": of_unit("mm", "float64[10]")}
ROW |= {"k": 2, "ways": [400.0, 600.0], "legs": [250.0, 500.0, 750.0], "low": 90.0, "high": 110.0, "many": [0.0] * 10}
ROW |= {"s32": int(START.timestamp()), "fees": [Decimal("0.0049")] * 2}
ROW |= {"km": 2.0, "lines": [LINE, LINE], "s": "FAULT"}
STATE = states("IDLE", "RUN", "FAULT")
EACH = "int i; for (i = 0; i < 2; i++)"


def older(type_):
    return {"sale": {"ok": "int32", "x": type_}}


def program(text):
    return f"{{ old.ok = new.ok; {text} }}"


def paste(text, hint):
    meant, written = re.search(r"write `(.*?)` for `(.*?)`", hint).groups()
    assert written in text
    return text.replace(written, meant)


def read_x(path, type_, **options):
    return pbio.read_arrow(path, readerFormat=older(type_), **options)["x"].to_pylist()


WRONG = [
    (MONEY, "old.x = new.price * new.weight;", Decimal(3)),
    ("float64", "old.x = new.price;", 1.5),
    ("float64", "old.x = new.n / 100;", 0.4),
    (STATE, "int s = 0; if (new.ok) s = new.s; old.x = s;", "FAULT"),
    (of_unit("km"), "old.x = new.m + new.km;", 2.5),
    (MONEY, "if (new.n < 0) old.x = new.price; else old.x = 9.99;", Decimal("9.99")),
    (MONEY, "old.x = new.rate * 100;", Decimal("19.99")),
    (MONEY, "old.x = new.price > 100 ? 100 : new.price;", Decimal("1.5")),
    (of_unit("degF"), "old.x = (new.low + new.high) / 2;", 212),
]
MORE_WRONG = [
    (MONEY, "old.x = new.price + 1;", Decimal("2.5")),
    (MONEY, "old.x = new.price; if (old.x > 100) old.x = 0;", Decimal("1.5")),
    (MONEY, "old.x = new.price * 1.25 > 100 ? 0 : new.price;", Decimal("1.5")),
    (MONEY, "old.x = (new.price + new.weight) / 2 + 1;", Decimal("2.75")),
    (MONEY, "old.x = new.price > 100 ? 0 : 4.99;", Decimal("4.99")),
    (MONEY, "old.x = new.price > (new.ok ? 50 : 100) ? 0 : new.price;", Decimal("1.5")),
    (MONEY, "double tip; tip = 2.50; old.x = new.price + tip;", Decimal(4)),
    (MONEY, "double tips[2] = {5.0, 2.5}; old.x = new.price + tips[new.ok];", Decimal(4)),
    (MONEY, "double ship = new.price >= 50 ? 0 : 4.95; old.x = new.price + ship;", Decimal("6.45")),
    (MONEY, "old.x = new.price * 0.02 + 0.50;", Decimal("0.53")),
    (MONEY, "old.x = new.price + new.n * 0.10;", Decimal("5.5")),
    ("int32", "old.x = new.price / new.weight > 0.5;", 1),
    (MONEY, "old.x = new.price * 10 / 100 + 5;", Decimal("5.15")),
    (MONEY, "old.x = new.price + new.n * 10;", Decimal("401.5")),
    (MONEY, "long tip = 5; if (new.ok) tip *= 2; old.x = new.price + tip;", Decimal("11.5")),
    (MONEY, "long tip = 5; if (new.ok) tip = tip + 2; old.x = new.price + tip;", Decimal("8.5")),
    (MONEY, "long tip = 5; tip = new.n > 99 ? 0 : tip; old.x = new.price + tip;", Decimal("6.5")),
    (MONEY, "long tip = 5; old.x = new.price + tip * 2;", Decimal("11.5")),
    (MONEY, "long tips[2] = {5, 10}; old.x = tips[new.ok];", Decimal(10)),
    ("float64", "long both[2] = {new.price, new.weight}; old.x = both[1];", 2.0),
    (MONEY, "double tip = 1.5; old.x = new.price + tip;", Decimal(3)),
    (MONEY, "double least = -2.5; old.x = new.price > least ? -least : least;", Decimal("2.5")),
    (MONEY, "int cap = 100; old.x = new.price > cap ? cap : new.price;", Decimal("1.5")),
    (MONEY, "old.x = new.price; old.x -= 1;", Decimal("0.5")),
    (MONEY, "old.x = new.ok ? -0.5 : 2;", Decimal("-0.5")),
    (MONEY, "old.x = new.ok ? 5 : new.price;", Decimal(5)),
    (MONEY, "long cents = new.rate * 100; old.x = cents;", Decimal("19.99")),
    (MONEY, f"{EACH} old.x += new.fees[i];", Decimal("0.01")),
    (MONEY, f"{EACH} old.x = old.x + new.fees[i];", Decimal("0.01")),
    (MONEY, f"{EACH} {{ if (new.ok) old.x -= new.fees[i]; }}", Decimal("-0.01")),
    ("timestamp", "old.x = new.s32 * 1000;", START),
    ("timestamp", "old.x = 1000 * new.s32;", START),
    (of_unit("km"), f"{EACH} old.x += new.ways[i] / new.k;", 0.5),
    (of_unit("km"), f"double sum = 0; int n = 0; {EACH} {{ sum += new.ways[i]; n++; }} old.x = sum / n;", 0.5),
    (of_unit("km"), "double sum = 0; int i; for (i = 0; i < 3; i++) sum += new.legs[i]; old.x = sum / 3;", 0.5),
    (of_unit("km", "int32"), "int i; for (i = 0; i < 3; i++) old.x += new.legs[i % 2];", 1),
    (MONEY, "old.x = new.rate;", Decimal("19.99")),
    (MONEY, "old.x = new.n;", Decimal(40)),
    (MONEY, "old.x = new.fee;", Decimal("0.25")),
    (MONEY, "old.x = (new.price + new.fee) * 2;", Decimal("3.5")),
    (MONEY, "old.x = new.ok ? new.price : new.fee;", Decimal("1.5")),
    (MONEY, "old.x = new.price + 1.25;", Decimal("2.75")),
    (MONEY, "old.x = new.price; old.x *= new.weight;", Decimal(3)),
    (MONEY, "old.x = new.weight / new.price;", Decimal("1.33")),
    (MONEY, "long v; if (new.ok) v = new.price; else v = new.weight; old.x = v * new.weight;", Decimal(3)),
    (MONEY, f"{EACH} old.x += new.lines[i].price * new.lines[i].weight;", Decimal(6)),
    ("float64", f"double sum = 0; {EACH} sum += new.lines[i].price; old.x = sum;", 3.0),
    ("float64", "line *p = &new.lines[1]; old.x = p->price;", 1.5),
    ("float64", "line l; l = new.lines[1]; old.x = l.price;", 1.5),
    ("float64", "old.x = new.price / new.n;", 0.0375),
    ("float64", "old.x = new.price / 100;", 1.5),
    ("float64", "double v = new.ok / new.n; old.x = v * 100;", 2.5),
    ("float64", "if (new.ok) { old.x = new.price; return; } old.x = 0;", 1.5),
    ("float64", "old.x = new.price / 100.0 * new.weight;", 3.0),
    ("*float64", "double v = new.price; old.x = &v;", 1.5),
    ("date", "old.x = new.end;", END.date()),
    ("int32", "old.x = new.weight;", 2),
    ("int32", "if (new.price > new.fee) old.x = 1; else old.x = 0;", 1),
    (of_unit("s"), "old.x = new.end - new.start;", 600),
    (of_unit("km"), "old.x = new.m;", 0.5),
    (of_unit("m", "int32"), "old.x = new.km;", 2000),
    (STATE, "old.x = new.s;", "FAULT"),
    (STATE, "old.x = new.s + 0;", "FAULT"),
    (STATE, "old.x = new.ok ? new.s : 0;", "FAULT"),
    (STATE, "int s = new.s; if (s == 1) s = 0; old.x = s;", "FAULT"),
    (STATE, "old.x = new.s; if (new.s == 2) old.x = 1;", "FAULT"),
]


@pytest.mark.parametrize(
    ("type_", "text", "meant"), [*WRONG, *(pytest.param(*case, marks=pytest.mark.more) for case in MORE_WRONG)]
)
def test_evolve_refuses_a_program_and_the_line_in_the_hint_gives_what_was_meant(tmp_path, type_, text, meant):
    with pytest.raises(pbio.PbioError, match="strict=False") as caught:
        pbio.evolve(older(type_), NEW, program(text))
    write(tmp_path / "1.ffs", pbio.evolve(older(type_), NEW, program(paste(text, caught.value.hint))), ROW)
    assert read_x(tmp_path, type_) == [meant]


@pytest.mark.parametrize(
    ("type_", "text"),
    [
        (MONEY, "old.x = new.price * new.weight / 100;"),
        (MONEY, "old.x = new.price * new.weight; old.x /= 100;"),
        (MONEY, "old.x = new.price * new.n + (long) 500;"),
        (MONEY, "old.x = (new.fee + 50) / 100;"),
        (MONEY, "old.x = new.price; if ((long) new.price > 10000) old.x = 10000;"),
        (MONEY, "old.x = new.price; if (new.price / 100 >= 100 || new.price % 100 == 50) old.x = 0;"),
        (MONEY, "int half = 50, k = 100; old.x = (new.fee + half) / k;"),
        (MONEY, "double v = new.price * 1.19; v += 0.5; old.x = v;"),
        (MONEY, "long k[2] = {1, 100}; old.x = new.fee / k[new.ok];"),
        (MONEY, "double half = 0.5; if (new.price < 0) half = -half; old.x = new.price * 1.19 + half;"),
        (MONEY, "int k = 100; old.x = (new.fee + k / 2) / k;"),
        (MONEY, "old.x = new.price + 5 * 100;"),
        (MONEY, "long tip = 500; old.x = (long) (new.price + tip);"),
        (MONEY, "int cents = 100; old.x = new.fee / cents + new.n * cents;"),
        (MONEY, "long least = (long) 999999; if (new.price < least) least = new.price; old.x = least;"),
        (MONEY, "if (new.ok) old.x = new.price; else old.x = 0;"),
        (MONEY, "old.x = (long) (new.rate * 100);"),
        (MONEY, "old.x = new.rate * 100 + (new.rate < 0 ? -0.5 : 0.5);"),
        (MONEY, "double v = new.rate * 100; v += 0.5; old.x = v;"),
        (of_unit("m"), f"{EACH} old.x += new.ways[i] / new.k;"),
        (of_unit("cm"), "old.x = new.many[0] / 10;"),
        (of_unit("degF"), "old.x = (new.low + new.high) / 2 * 1.8 + 32;"),
        (MONEY, "old.x = new.price * new.rate + 0.5;"),
        (MONEY, "old.x = new.price > (long) 10000 ? (long) 10000 : new.price;"),
        (MONEY, "old.x = (long) new.n;"),
        (MONEY, "old.x = (long) (new.price + new.fee);"),
        (MONEY, "long k = 1; int i; for (i = 0; i < 2; i++) k *= 10; old.x = new.fee / k;"),
        (MONEY, "long v = new.fee; int i; for (i = 0; i < 2; i++) v /= 10; old.x = v;"),
        (MONEY, f"long sum = 0; int n = 0; {EACH} {{ sum += new.lines[i].price; n++; }} old.x = sum / n;"),
        (MONEY, f"long sum = 0; {EACH} sum = sum + new.lines[i].price * new.lines[i].weight; old.x = sum / 100;"),
        ("float64", "old.x = (double) new.price;"),
        ("float64", "double cent = 0.01; old.x = new.price * cent;"),
        ("float64", "old.x = new.price / 100.0 * 1.19 + new.fee / 10000.0;"),
        ("float64", "long v = new.fee; v = new.n; old.x = v;"),
        ("float64", "old.x = (int) (new.n / 7);"),
        ("float64", "old.x = new.n / 100 + new.n % 100 / 60.0;"),
        ("float64", "old.x = new.n / 10 * 10;"),
        ("float64", "old.x = new.lines[new.n / 40].price / 100.0;"),
        ("int64", "old.x = new.end - new.start;"),
        ("int32", "old.x = new.s;"),
        ("int32", "old.x = new.price % 100;"),
        ("int32", "old.x = new.price > 0;"),
        (STATE, "old.x = (int) new.s;"),
        (STATE, "old.x = (new.s + 2) % 3;"),
        (STATE, "old.x = new.s == 0 ? 2 : new.s - 1;"),
        (STATE, "old.x = new.s - 1; if (!new.s) old.x = 2;"),
        (STATE, "int numbers[3] = {2, 0, 1}; old.x = numbers[new.s];"),
    ],
)
def test_a_right_program_and_a_cast_are_silent(caplog, type_, text):
    pbio.evolve(older(type_), NEW, program(text))
    assert not caplog.text


def test_an_expression_that_passes_the_number_of_a_name_is_refused(tmp_path):
    with pytest.raises(pbio.PbioError, match="'FAULT' becomes 'IDLE'") as caught:
        pbio.evolve(older(STATE), NEW, changes={"x": "ok ? s : 0"})
    (meant,) = re.findall("write `(.*?)`", caught.value.hint)
    write(tmp_path / "1.ffs", pbio.evolve(older(STATE), NEW, changes={"x": meant}), ROW)
    assert read_x(tmp_path, STATE) == ["FAULT"]


def find_entries(error):
    return json.JSONDecoder().raw_decode(error.hint[error.hint.index("[{") :])[0]


@pytest.mark.parametrize(
    ("type_", "step", "meant"),
    [
        (MONEY, {"changes": {"x": "price * weight"}}, Decimal(3)),
        pytest.param(MONEY, {"changes": {"x": "round(price * weight * 1.5)"}}, Decimal("4.5"), marks=pytest.mark.more),
        *(pytest.param(t, {"ecode": program(text)}, meant, marks=pytest.mark.more) for t, text, meant in WRONG),
    ],
)
def test_a_stored_step_stops_only_the_reads_that_take_it_for_the_column(tmp_path, type_, step, meant):
    shipped = pbio.evolve(older(type_), NEW, **step, strict=False)
    write(tmp_path / "1.ffs", shipped, ROW)
    assert pbio.read_arrow(tmp_path, readerFormat=shipped, columns=["price"]).num_rows == 1
    assert pbio.read_arrow(tmp_path, readerFormat=older(type_), columns=["ok"]).to_pylist() == [{"ok": 1}]
    with pytest.raises(pbio.PbioError, match="in the stored step from sale@2 to sale@1") as caught:
        read_x(tmp_path, type_)
    assert read_x(tmp_path, type_, transforms=find_entries(caught.value)) == [meant]


@pytest.mark.parametrize(
    "step", [{"ecode": "old.x = new.price;"}, {"changes": {"x": "0"}, "upgrade": {"price": "x * 2"}}]
)
def test_the_inverse_of_a_stored_step_and_its_upgrade_are_doubted_too(tmp_path, step):
    old, new = {"sale": {"x": "decimal(12,1)"}}, {"sale": {"price": MONEY}}
    shipped = pbio.evolve(old, new, **step, strict=False)
    write(tmp_path / "1.ffs", old, {"x": Decimal("1.5")})
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.read_arrow(tmp_path, readerFormat=shipped)
    if "upgrade" in step:
        table = pbio.read_arrow(tmp_path, readerFormat=shipped, transforms=find_entries(caught.value))
        assert table["price"].to_pylist() == [Decimal(3)]


def test_the_stored_inverse_of_a_cast_is_no_doubt(tmp_path):
    old, new = {"sale": {"x": "float64"}}, {"sale": {"price": MONEY}}
    write(tmp_path / "1.ffs", old, {"x": 125.0})
    ordered = pbio.evolve(old, new, changes={"x": "(double) (price + 25)"})
    assert pbio.read_arrow(tmp_path, readerFormat=ordered)["price"].to_pylist() == [Decimal(1)]


def test_the_transform_of_a_read_is_doubted(tmp_path):
    write(tmp_path / "1.ffs", NEW, ROW)
    options = {"schema": pa.schema({"x": pa.float64()})}
    text = "{ output.x = input.price; }"
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.read_arrow(tmp_path, transform=text, **options)
    assert pbio.read_arrow(tmp_path, transform=paste(text, caught.value.hint), **options).to_pylist() == [{"x": 1.5}]


def test_a_subscriber_and_derived_channels_are_doubted(tmp_path):
    old, new = {"sale": {"x": "float64"}}, {"sale": {"price": MONEY}}
    space = pbio.ChannelSpace.create(tmp_path / "space")
    before = space.create_channel("sales", old)
    earlier = space.derive_channel("earlier", before, filter="{ return input.x > 100; }")
    after = space.evolve_channel("sales", pbio.evolve(old, new, "old.x = new.price;", strict=False))
    after.submit({"price": Decimal("1.25")})
    with pytest.raises(pbio.PbioError, match="in the stored step"):
        before.subscribe(print, start="earliest").run()
    assert [event.values for event in after.subscribe(start="earliest").events()] == [{"price": Decimal("1.25")}]
    with pytest.raises(pbio.PbioError, match="in the stored step"):
        space.derive_channel("large", before, filter="{ return input.x > 100; }")
    space.derive_channel("all", before, filter="{ return 1; }")
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        earlier.subscribe(print, start="earliest").run()
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        space.derive_channel("plain", after, transform="{ output.x = input.price; return 1; }", type=old)


@pytest.mark.parametrize(
    "text", ["price + (long) 100", "rate * 100", "ok ? price : (long) 500", "(long) price > 250 ? 250 : (long) price"]
)
def test_a_stored_expression_that_gives_the_right_number_is_silent(tmp_path, text):
    write(tmp_path / "1.ffs", pbio.evolve(older(MONEY), NEW, changes={"x": text}, strict=False), ROW)
    assert read_x(tmp_path, MONEY)[0] in (Decimal("2.5"), Decimal("19.99"), Decimal("1.5"))


@pytest.mark.parametrize(
    "step",
    [
        {"changes": {"x": "price + 1"}},
        {"changes": {"x": "price * 100 / 100 + 1"}},
        {"ecode": "old.x = new.price + 1;"},
        {"changes": {"x": "price < 2 ? 2.5 : price"}},
        {"ecode": "old.x = new.price; if (new.price < 2) old.x += 1;"},
    ],
)
def test_a_stored_step_with_a_constant_beside_a_decimal_is_doubted(tmp_path, step):
    write(tmp_path / "1.ffs", pbio.evolve(older(MONEY), NEW, **{"changes": {}} | step, strict=False), ROW)
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        read_x(tmp_path, MONEY)
    assert read_x(tmp_path, MONEY, transforms=find_entries(caught.value)) == [Decimal("2.5")]


@pytest.mark.parametrize("is_reader_newer", [False, True])
@pytest.mark.parametrize("text", ["fare + 5", "8 - fare"])
def test_the_hint_for_a_stored_step_corrects_its_inverse_too(tmp_path, text, is_reader_newer):
    old = {"trip": {"fee": MONEY}}
    new = pbio.evolve(old, {"trip": {"fare": MONEY}}, changes={"fee": text}, strict=False)
    write(tmp_path / "1.ffs", old, {"fee": Decimal("6.5")})
    write(tmp_path / "2.ffs", new, {"fare": Decimal("1.5")})
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.read_arrow(tmp_path, readerFormat=new if is_reader_newer else old)
    for reader, amount in ((old, "6.5"), (new, "1.5")):
        table = pbio.read_arrow(tmp_path, readerFormat=reader, transforms=find_entries(caught.value))
        assert table.column(0).to_pylist() == [Decimal(amount)] * 2


@pytest.mark.parametrize("value", ["new.price + 0.5", "new.price + new.price - 0.50"])
def test_a_half_beside_a_whole_stored_number_is_no_rounding(value):
    with pytest.raises(pbio.PbioError, match=r"PBIO_DOUBTFUL_SCALE(?s:.*)\(long\) 50"):
        pbio.evolve(older(MONEY), NEW, f"old.x = {value};", changes={})


def test_no_hint_scales_the_constant_that_rounds_a_quotient():
    with pytest.raises(pbio.PbioError, match="the constant 50 counts as a stored number") as caught:
        pbio.evolve(older(MONEY), NEW, changes={"x": "(price + 50) / 100 * 100"})
    assert "5000" not in caught.value.hint


@pytest.mark.parametrize(
    "test", ["price > 2", "price > 1.5", "price > 1.505", "fee > input.price", "price > input.n", "fee > 0.5"]
)
def test_a_filter_that_compares_other_scales_is_doubted(tmp_path, test):
    write(tmp_path / "1.ffs", NEW, ROW)
    text = f"{{ return input.{test}; }}"
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.read_arrow(tmp_path, filter=text)
    assert pbio.read_arrow(tmp_path, filter=paste(text, caught.value.hint)).num_rows == 0
    assert pbio.read_arrow(tmp_path, filter="{ return input.price > (long) 149; }").num_rows == 1


def test_the_filters_and_the_state_of_channels_are_doubted(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path / "space")
    sales = space.create_channel("sales", {"sale": {"price": MONEY}})
    text = "{ return input.price > 1.5; }"
    limit = "{ return input.price > param.limit; }"
    limited = [pbio.Modulator(filter=limit, parameters={"limit": number}) for number in (1.5, 2)]
    sales.submit({"price": Decimal("1.25")}, producer="till")
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        sales.subscribe(print, filter=text, start="earliest").run()
    for modulator in (pbio.Modulator(filter=text), *limited):
        with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
            sales.subscribe(modulator=modulator)
    total, kept = {"type": {"total": {"x": "float64"}}}, {"state": {"sum": 0.0, "n": 0}}
    adding, mean = "state.sum += input.price; state.n++;", "{ output.x = state.sum / state.n; return 1; }"
    for options in (
        {"filter": text},
        total | {"transform": "{ static double last = 0; output.x = last; last = input.price; return 1; }"},
        total | kept | {"transform": f"{{ {adding} return 0; }}", "period": mean, "every": 1.0},
    ):
        with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
            space.derive_channel("wrong", sales, **options)
    text = f"{{ {adding} output.x = state.sum; return 1; }}"
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        space.derive_channel("sums", sales, transform=text, **total, **kept)
    sums = space.derive_channel("sums", sales, transform=paste(text, caught.value.hint), **total, **kept)
    sales.submit({"price": Decimal("1.25")}, producer="till")
    assert [event.values for event in sums.subscribe(start="earliest").events()] == [{"x": 1.25}]


@pytest.mark.parametrize("text", ["old.x = new.n & 256;", "old.x = new.n;", "old.x |= new.n & 256;"])
def test_a_boolean_is_true_for_any_value_but_zero(tmp_path, text):
    version = pbio.evolve(older("bool"), {"sale": {"ok": "int32", "n": "int32"}}, program(text))
    for n in (0, 256):
        write(tmp_path / f"{n}.ffs", version, {"ok": 1, "n": n})
    assert read_x(tmp_path, "bool") == [False, True]


def test_the_hinted_line_refuses_a_name_that_the_old_version_lacks(tmp_path):
    old, text = states("IDLE", "RUN"), "old.x = new.s;"
    with pytest.raises(pbio.PbioError, match="makes a bad record of 'FAULT'") as caught:
        pbio.evolve(older(old), NEW, program(text))
    write(tmp_path / "1.ffs", pbio.evolve(older(old), NEW, program(paste(text, caught.value.hint))), ROW)
    with pytest.raises(pbio.PbioError, match=r"PBIO_VALUE_BEYOND_TYPE.*refuses the value in line 1"):
        read_x(tmp_path, old)


def test_a_parameter_is_a_plain_number_unless_the_code_stores_a_decimal_in_it(tmp_path):
    sale = {"sale": {"price": MONEY}}
    space = pbio.ChannelSpace.create(tmp_path / "space")
    sales = space.create_channel("sales", sale)
    tipped = "{ output.price = input.price + param.tip; return 1; }"
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        sales.subscribe(modulator=pbio.Modulator(transform=tipped, type=sale, parameters={"tip": 1}))
    space.create_parameters("best", {"top": 0}, writable=True)
    rising = "{ if (input.price <= param.top) return 0; param.top = input.price; return 1; }"
    for code, prices in (
        (pbio.Modulator(transform=paste(tipped, caught.value.hint), type=sale, parameters={"tip": 1}), [3, 2, 4]),
        (pbio.Modulator(filter=rising, parameters="best"), [2, 3]),
    ):
        with sales.subscribe(modulator=code) as subscriber:
            for price in (2, 1, 3):
                sales.submit({"price": Decimal(price)})
            assert [event.values["price"] for event in subscriber.events()] == prices


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("long y = new.price; if (y > 1) y = 1; old.x = y;", "1"),
        ("double f = new.price * 0.02; if (f < 1) f = 1; if (f > 10) f = 10; old.x = f;", "1"),
        ("double tip = 1.5; if (new.n > 9) tip = 2.5; old.x = new.price + tip;", "4"),
        ("long least = 9; if (new.price < least) least = new.price; old.x = least;", "1.5"),
    ],
)
def test_the_entry_in_a_hint_corrects_each_constant_of_a_variable(tmp_path, text, meant):
    write(tmp_path / "1.ffs", pbio.evolve(older(MONEY), NEW, program(text), strict=False), ROW)
    with pytest.raises(pbio.PbioError, match="counts as a stored number") as caught:
        read_x(tmp_path, MONEY)
    assert read_x(tmp_path, MONEY, transforms=find_entries(caught.value)) == [Decimal(meant)]


def test_rounding_a_decimal_is_doubted(tmp_path):
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.evolve(older(MONEY), NEW, changes={"x": "floor(price)"})
    (meant,) = re.findall("did you mean '(.*?)'", str(caught.value))
    write(tmp_path / "1.ffs", pbio.evolve(older(MONEY), NEW, changes={"x": meant}), ROW)
    assert read_x(tmp_path, MONEY) == [Decimal(1)]


def test_the_hint_for_a_comparison_with_a_float_is_exact(tmp_path):
    write(tmp_path / "1.ffs", NEW, ROW | {"price": Decimal("19.99")})
    text = "{ return input.price == input.rate; }"
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.read_arrow(tmp_path, filter=text)
    assert pbio.read_arrow(tmp_path, filter=paste(text, caught.value.hint)).num_rows == 1


def test_state_that_adds_decimals_starts_at_zero_or_has_a_cast(tmp_path):
    sale = {"sale": {"price": MONEY}}
    space = pbio.ChannelSpace.create(tmp_path)
    sales = space.create_channel("sales", sale)
    text = "{ state.sum += input.price; output.price = state.sum; return 1; }"
    with pytest.raises(pbio.PbioError, match=r"the first value of state\.sum counts as a stored number"):
        space.derive_channel("sums", sales, transform=text, type=sale, state={"sum": 500})
    space.create_parameters("shared", {"sum": 500}, writable=True)
    with pytest.raises(pbio.PbioError, match=r"the first value of param\.sum"):
        space.derive_channel("sums", sales, transform=text.replace("state", "param"), type=sale, parameters="shared")
    with pytest.raises(pbio.PbioError, match=r"write `input\.price > state\.most \* 100L`"):
        space.derive_channel("dear", sales, filter="{ return input.price > state.most; }", state={"most": 5})
    whole = {"transform": text.replace("input.price", "input.price / 100.0"), "type": {"sale": {"price": "float64"}}}
    space.derive_channel("whole", sales, state={"sum": 500.0}, **whole)
    text = text.replace("+= ", "+= (long) ")
    sums = space.derive_channel("sums", sales, transform=text, type=sale, state={"sum": 50000})
    sales.submit({"price": Decimal("0.99")}, producer="till")
    assert [event.values for event in sums.subscribe(start="earliest").events()] == [{"price": Decimal("500.99")}]


@pytest.mark.parametrize(
    ("condition", "meant"),
    [
        ("weight / price > 1", 1),
        ("-price / 100 < -ok", 1),
        ("price / 100 > 1", 1),
        ("price / 100 == 1", 0),
        ("1 >= price / 100", 0),
        ("fee * 2 / 10000 > 0", 1),
        ("-price / 100 < -1", 1),
        ("price * ok / 100 > ok", 1),
        ("price / 100 * n >= 50", 1),
    ],
)
def test_a_comparison_that_has_dropped_the_decimals_is_doubted(tmp_path, condition, meant):
    text = program(f"old.x = {re.sub('[a-z]+', r'new.\g<0>', condition)};")
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.evolve(older("int32"), NEW, text)
    write(tmp_path / "1.ffs", pbio.evolve(older("int32"), NEW, paste(text, caught.value.hint)), ROW)
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.evolve(older("int32"), NEW, changes={"x": condition})
    corrected = re.search("did you mean '(.*?)'", caught.value.hint)[1]
    write(tmp_path / "2.ffs", pbio.evolve(older("int32"), NEW, changes={"x": corrected}), ROW)
    assert read_x(tmp_path / "1.ffs", "int32") == read_x(tmp_path / "2.ffs", "int32") == [meant]


@pytest.mark.parametrize(
    "text",
    [
        "old.x = new.price / 100 >= 1;",
        "old.x = 2 > new.price / 100;",
        "old.x = (long) (new.price / 100) == 1;",
        "long whole = new.price / 100; old.x = whole == 1;",
        "old.x = new.price / 100 % 2 == 1;",
        "old.x = new.price / 100 * 100 != new.price;",
        "old.x = new.n / 100 == 0;",
        "old.x = (new.price + 50) / 100 == 2;",
        "old.x = (new.price + 99) / 100 > 1;",
        "old.x = new.price / 100L >= 1u;",
        "old.x = new.price / 100.0 * 15 > 22;",
        "old.x = (new.price + new.weight) / 100.0 * 15 > 52;",
        "old.x = (new.price < (long) 0 ? (new.price - 50) / 100 : (new.price + 50) / 100) == 2;",
        "long s = new.price < 0 ? -1 : 1; long n = s * (s * new.price + 50) / 100; old.x = n == 2;",
        "old.x = (new.price < 0 ? (new.price - 50) / 100 : (new.price + 50) / 100) == 2;",
        "old.x = new.price * 100 / new.weight >= 75;",
    ],
)
def test_a_quotient_whose_lost_decimals_are_meant_or_do_not_matter_is_silent(tmp_path, text):
    write(tmp_path / "1.ffs", pbio.evolve(older("int32"), NEW, program(text)), ROW)
    assert read_x(tmp_path, "int32") == [1]


@pytest.mark.parametrize(
    ("text", "constant", "values"),
    [
        ("old.x = new.weight * (? + new.fee) / 10000;", "10000", ["2.5", "20000.5"]),
        ("long f = ? + new.fee; old.x = new.weight * f / 10000;", "10000", ["2.5", "20000.5"]),
        ("old.x = new.price; if (new.price * new.weight / 100 > ?) old.x = 0;", "2", ["0", "1.5", "0"]),
        ("old.x = new.price; if (new.price / 10 > ?) old.x = 0;", "2", ["1.5", "1.5", "0"]),
        ("old.x = new.price; if (new.price * 100 > ?) old.x = 0;", "100", ["1.5", "0", "0"]),
        ("old.x = new.price; if (-new.price / 10 > ?) old.x = 0;", "-2", ["0", "0", "1.5"]),
        ("old.x = new.price; if (new.price * 10 > ?) old.x = 0;", "1 + 1", ["1.5", "0", "0"]),
        ("old.x = new.price; if (new.price * 15 / 100 > ?) old.x = 0;", "5", ["1.5", "0"]),
        ("old.x = new.price; if (7.5 * new.price / 100.0 >= ?) old.x = 0;", "5", ["1.5", "0"]),
        ("long n = (new.weight * 40 - ?) / 100; old.x = (long) n;", "50", ["0.79", "0.30"]),
        ("old.x = 20 * (new.price + ?) / 100;", "50", ["0.40", "10.30"]),
        ("old.x = new.weight / 100.0 * (? + new.price);", "100", ["5", "203"]),
        ("long c = new.fee / 100; if (c < (long) 500) c = ?; old.x = c;", "5", ["5", "500", "0.05"]),
    ],
)
def test_a_constant_that_may_mean_several_numbers_gets_a_spelling_for_each(tmp_path, text, constant, values):
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.evolve(older(MONEY), NEW, program(text.replace("?", constant)))
    for spelling, meant in zip(re.findall("`(.*?)`", caught.value.hint), values, strict=True):
        write(tmp_path / "1.ffs", pbio.evolve(older(MONEY), NEW, program(text.replace("?", spelling))), ROW)
        assert read_x(tmp_path, MONEY) == [Decimal(meant)]


@pytest.mark.parametrize(
    "text", ["price / 10 > 20", "price * 15 / 100.0 > 5", "price * weight / 100 > 250", "price * 100 > 5000"]
)
def test_an_expression_with_such_a_constant_gets_no_guess(text):
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.evolve(older("int32"), NEW, changes={"x": text})
    assert "did you mean" not in caught.value.hint


@pytest.mark.parametrize(("again", "is_same"), [("(long) 100", True), ("(long) 10000", False)])
def test_a_step_that_only_gains_a_cast_is_the_same_program(tmp_path, again, is_same):
    for name, limit in (("1.ffs", "100"), ("2.ffs", again)):
        text = program(f"old.x = new.price > {limit};")
        write(tmp_path / name, pbio.evolve(older("int32"), NEW, text, strict=False), ROW)
    if is_same:
        assert read_x(tmp_path, "int32", strict=False) == [1, 1]
    else:
        with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS"):
            read_x(tmp_path, "int32", strict=False)


def test_the_hints_for_code_with_state_that_gains_a_cast_lose_no_event(tmp_path):
    def receive(limit, strict=None):
        prices, code = [], f"{{ state.n += input.price > {limit}; return state.n % 2; }}"
        sales = pbio.ChannelSpace.open(tmp_path, strict=strict).channel("sales")
        modulator = pbio.Modulator(filter=code, state={"n": 0})
        with sales.subscribe(lambda event: prices.append(event.values["price"]), name="a", modulator=modulator) as own:
            own.run()
        return prices

    sales = pbio.ChannelSpace.create(tmp_path).create_channel("sales", {"sale": {"price": MONEY}})
    receive("100", strict=False)
    sales.submit([{"price": Decimal(price)} for price in (2, 3, 4)])
    with pytest.raises(pbio.PbioError, match=r"PBIO_EVENTS_GONE(?s:.*)subscribe as before.*strict=False"):
        receive("(long) 100")
    assert receive("100", strict=False) == [2, 4]


def test_a_derived_channel_whose_code_gains_a_cast_is_sent_to_replace_channel(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path, strict=False)
    sales = space.create_channel("sales", {"sale": {"price": MONEY}})
    space.derive_channel("large", sales, filter="{ return input.price > 100; }")
    space, cast = pbio.ChannelSpace.open(tmp_path), "{ return input.price > (long) 100; }"
    with pytest.raises(pbio.PbioError, match=r"PBIO_CHANNEL_EXISTS(?s:.*)replace_channel"):
        space.derive_channel("large", "sales", filter=cast, exist_ok=True)
    space.replace_channel("large", filter=cast)
    assert space.derive_channel("large", "sales", filter=cast, exist_ok=True).name == "large"
